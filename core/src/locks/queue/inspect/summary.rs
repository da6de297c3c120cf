//! A summary of a queue, from the names in its directory alone.

use super::{contenders_among, holders};
use crate::locks::queue::node_name::{ContenderName, Kind};

/// The queue in a directory, or the permits of a semaphore.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Summary {
    /// The purpose of the lock. `None` if these are the permits of a semaphore.
    pub(crate) purpose: Option<Kind>,
    /// The name of the first contender, which is a holder.
    pub(crate) first: String,
    pub(crate) holders: usize,
    pub(crate) waiters: usize,
}

/// The text before the sequence number in the nodes of Curator's semaphore. `ContenderName` cannot tell these from the names of
/// ZooKeeper's own recipes, which also end in a dash.
const LEASE: &str = "-lease-";

impl Summary {
    /// Returns the queue of the contenders among the names of a directory's children, if there are any.
    pub(crate) fn of(names: &[String]) -> Option<Summary> {
        let mut parsed = contenders_among(names);
        parsed.retain(ContenderName::is_known);
        let first = parsed.first()?;
        let any = |kind| parsed.iter().any(|contender| contender.purpose() == kind);
        let purpose = match () {
            () if parsed.iter().all(|contender| contender.name.contains(LEASE)) => None,
            () if parsed.iter().all(ContenderName::is_leader_latch) || any(Kind::Election) => {
                Some(Kind::Election)
            }
            () if any(Kind::Read) || any(Kind::Write) => Some(Kind::Write),
            () if any(Kind::Load) => Some(Kind::Load),
            () => Some(Kind::Mutex),
        };
        let holders = holders(&parsed).into_iter().filter(|holds| *holds).count();
        Some(Summary { purpose, first: first.name.to_owned(), holders, waiters: parsed.len() - holders })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_purpose_of_a_queue_is_told_from_its_names() {
        let cases = [
            (&["_c_6b2ff3c8-0a5b-4f4c-9d39-0b1f0d1e2a3b-lock-0000000007"][..], Some(Kind::Mutex)),
            (&["0123456789ab4def0123456789abcdef__lock__0000000009", "x-1-0000000010"], Some(Kind::Mutex)),
            (&["a__lock__0000000009", "a__rlock__0000000010"], Some(Kind::Write)),
            (&["_c_0123456789ab82ef0123456789abcdef__lock__0000000009"], Some(Kind::Write)),
            (&["_c_6b2ff3c8-0a5b-814c-9d39-0b1f0d1e2a3b-lock-0000000007"], Some(Kind::Election)),
            (&["_c_6b2ff3c8-0a5b-4f4c-9d39-0b1f0d1e2a3b-latch-0000000007"], Some(Kind::Election)),
            (&["_c_6b2ff3c8-0a5b-834c-9d39-0b1f0d1e2a3b-lock-0000000007"], Some(Kind::Load)),
            (&["_c_6b2ff3c8-0a5b-4f4c-9d39-0b1f0d1e2a3b-lease-0000000007"], None),
        ];
        for (names, purpose) in cases {
            let names: Vec<_> = names.iter().map(|name| (*name).to_owned()).collect();
            assert_eq!(Summary::of(&names).unwrap().purpose, purpose, "{names:?}");
        }
        for other in [&[][..], &["config"], &["queue-0000000007"], &["0000000007"]] {
            let names: Vec<_> = other.iter().map(|name| (*name).to_owned()).collect();
            assert_eq!(Summary::of(&names), None, "{names:?}");
        }
    }

    #[test]
    fn holders_and_waiters_are_counted() {
        let names = ["a__rlock__0000000002", "a__rlock__0000000001", "a__lock__0000000003", "config"];
        let summary = Summary::of(&names.map(str::to_owned)).unwrap();
        assert_eq!(summary.first, "a__rlock__0000000001");
        assert_eq!((summary.holders, summary.waiters), (2, 1));
    }
}
