//! Finding out that the predecessor is the only contender left ahead, without another list of the directory.
//!
//! No node can be inserted ahead of an existing one, so an attempt's first listing has every contender that will ever be ahead of
//! it. Once an earlier node of the same client has held the lock, nobody is left ahead of that node. Only the *gap* between it
//! and the predecessor needs checking, which is a few contenders however long the queue is.

use super::node_name::belong_to_same_client;
use super::order::Order;
use crate::session::{Names, WatchEvent};

/// The largest number of contenders in a gap. Each waiting attempt keeps their names.
const MAX_GAP_CONTENDERS: usize = 24;

/// The contenders that may still be ahead of the predecessor. Once they are all gone, the attempt is next in line.
#[derive(Debug, Default)]
pub(super) struct Gap {
    /// The name of this client's nearest earlier node, where the gap ends. `None` if the gap extends to the head of the queue.
    own: Option<Box<str>>,
    /// The names of the contenders between that node and the predecessor, the last one first.
    others: Vec<Box<str>>,
}

/// The known state of the contenders in a gap.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum GapStatus<'a> {
    Empty,
    /// The gap is empty if the nodes with these names are gone.
    EmptyIfDeleted(&'a [Box<str>]),
    /// The directory must be listed.
    Unknown,
}

impl Gap {
    /// Returns the gap between the predecessor of `own` and this client's nearest earlier node. Returns `None` if the gap is too
    /// long, if a write lock ahead could be downgraded to a node that is not in the listing, or if the predecessor belongs to
    /// this client.
    pub(super) fn ahead_of(own: &str, names: &Names) -> Option<Box<Gap>> {
        let mut ahead = names.derived(Order::new).contenders_ahead(names, own);
        let is_own = |name| belong_to_same_client(own, name);
        ahead.next().filter(|predecessor| !is_own(predecessor.name) && !predecessor.may_be_downgraded())?;
        let mut others = Vec::new();
        for contender in ahead {
            if is_own(contender.name) {
                return Some(Box::new(Gap { own: Some(contender.name.into()), others }));
            }
            if others.len() == MAX_GAP_CONTENDERS || contender.may_be_downgraded() {
                return None;
            }
            others.push(contender.name.into());
        }
        Some(Box::new(Gap { own: None, others }))
    }

    /// Returns whether the predecessor is the only contender ahead.
    pub(super) fn is_closed(&self) -> bool {
        self.own.is_none() && self.others.is_empty()
    }

    /// Returns what is known about the gap after `event` fired for the contender just ahead of the predecessor. `was_released`
    /// tells whether this client has held and released the lock with the node of a given name.
    pub(super) fn status(&self, event: WatchEvent, was_released: impl FnOnce(&str) -> bool) -> GapStatus<'_> {
        if !self.own.as_deref().is_none_or(was_released) {
            return GapStatus::Unknown;
        }
        match (&*self.others, event == WatchEvent::Deleted) {
            ([], true) => GapStatus::Empty,
            ([], false) => GapStatus::Unknown,
            ([_gone, others @ ..], true) => GapStatus::EmptyIfDeleted(others),
            // The watched node reported a change, but it may be gone too, so check it with the rest. A client that passes the
            // lock to its own successor writes to its node just before deleting it (`session/group_commit/succession.rs`).
            (others, false) => GapStatus::EmptyIfDeleted(others),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use WatchEvent::{Changed, Deleted};

    fn gap(own: Option<&str>, others: &[&str]) -> Gap {
        Gap { own: own.map(Box::from), others: others.iter().copied().map(Box::from).collect() }
    }

    #[test]
    fn nothing_is_known_until_the_own_node_at_the_far_end_has_held_the_lock() {
        let (short, long) = (gap(Some("a"), &[]), gap(Some("a"), &["c", "b"]));
        assert_eq!(short.status(Deleted, |name| name != "a"), GapStatus::Unknown);
        assert_eq!(long.status(Deleted, |name| name != "a"), GapStatus::Unknown);
        assert_eq!(short.status(Deleted, |name| name == "a"), GapStatus::Empty);
    }

    #[test]
    fn only_a_deletion_shows_that_the_last_contender_is_gone() {
        let (closed, long) = (gap(None, &[]), gap(None, &["c", "b"]));
        assert_eq!(closed.status(Deleted, |_| false), GapStatus::Empty);
        assert_eq!(closed.status(Changed, |_| false), GapStatus::Unknown);
        assert_eq!(long.status(Deleted, |_| false), GapStatus::EmptyIfDeleted(&["b".into()]));
        assert_eq!(long.status(Changed, |_| false), GapStatus::EmptyIfDeleted(&["c".into(), "b".into()]));
    }
}
