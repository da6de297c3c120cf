//! Finding out that the predecessor is the only contender left ahead, without another list of the directory.
//!
//! Nobody can queue ahead of a node that exists. So all that will ever be ahead of an attempt is in the first list that has its node.
//! Once this client has held the lock by a node of its own, nobody is left ahead of that one. Only the gap between the two nodes remains:
//! a few contenders, however long the queue is.

use std::sync::Arc;

use super::LockAttempt;
use super::node_name::are_of_one_client;
use super::order::Order;
use crate::path::name_of;
use crate::session::{Names, Session, WatchEvent};

/// The largest number of contenders in a gap. Each waiting attempt keeps their names.
const MAX_OTHERS: usize = 24;

/// The contenders that must be gone for the predecessor to be the only one ahead. None, if it is.
#[derive(Debug, Default)]
pub(super) struct Gap {
    /// The name of the client's node at the far end. `None` if the gap reaches to the head of the queue.
    own: Option<Box<str>>,
    /// The names of the contenders between that node and the predecessor, the last one first.
    others: Vec<Box<str>>,
}

impl Gap {
    /// Returns the gap between `own` and the nearest node ahead that is the same client's. `None` if the gap is too long, if its
    /// names do not tell enough, or if the predecessor is that node.
    pub(super) fn ahead_of(own: &str, names: &Names) -> Option<Box<Gap>> {
        let mut ahead = names.derived(Order::new).contenders_ahead(names, own);
        let is_own = |name| are_of_one_client(own, name);
        ahead.next().filter(|predecessor| !is_own(predecessor.name) && !predecessor.may_be_succeeded())?;
        let mut others = Vec::new();
        for contender in ahead {
            if is_own(contender.name) {
                return Some(Box::new(Gap { own: Some(contender.name.into()), others }));
            }
            if others.len() == MAX_OTHERS || contender.may_be_succeeded() {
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
}

impl LockAttempt {
    /// Returns whether all contenders in the gap are gone, after this event of the last one. If not, the directory must be listed.
    pub(super) async fn is_gap_empty(&self, session: &Arc<Session>, gap: &Gap, event: WatchEvent) -> bool {
        let path = |name: &str| self.directory.child(name);
        let is_gone = event == WatchEvent::Deleted;
        let others = match (&gap.own, &*gap.others) {
            // The last one was this client's.
            (Some(own), []) => return is_gone && self.has_passed(&path(own)),
            (None, []) => return is_gone,
            (_, [_gone, others @ ..]) if is_gone => others,
            // Another client's hand-over writes to the node before it deletes it (`session/hand_over.rs`).
            (_, others) => others,
        };
        if gap.own.as_ref().is_some_and(|own| !self.has_passed(&path(own))) {
            return false;
        }
        // The server of a settled link knows of the own node, and so of all that were created before it. So a node that it does not
        // know is gone.
        let Ok(link) = session.settled_link().await else { return false };
        let paths: Vec<_> = others.iter().map(|name| path(name)).collect();
        let paths: Vec<_> = paths.iter().map(String::as_str).collect();
        link.missing(&paths).await.is_ok_and(|missing| missing.len() == paths.len())
    }

    /// Notes that the predecessor holds the lock.
    pub(super) fn note_holder(&self, predecessor: &str) {
        self.blocker.set(name_of(predecessor), 1, true);
        self.seat().inspect(|seat| seat.note_ahead(1));
    }
}
