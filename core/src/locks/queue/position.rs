//! The position of a contender in a lock's queue.

/// The position of a contender in its queue.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Position {
    /// No contender ahead excludes it.
    First,
    /// It must wait for the nearest contender ahead that excludes it.
    Behind {
        predecessor: String,
        /// The number of contenders ahead that exclude it.
        ahead: usize,
        /// `true` if the predecessor's deletion alone makes it first, so that the queue need not be read again.
        decisive: bool,
        /// The contender just ahead of the predecessor. Watching it shows early when only the predecessor is left. `None` for a
        /// reader, and if the predecessor may be downgraded.
        second: Option<String>,
    },
    /// The contender is not in the list.
    Missing,
    /// The order cannot be known, for the reason in the text.
    Ambiguous(String),
}

/// The number at which the server's counter sticks since ZooKeeper 3.6 (ZOOKEEPER-3249). Every later contender gets the
/// same number, so there is no order.
const MAX_SEQUENCE: i32 = i32::MAX;

/// Returns whether this sequence number shows that the directory's counter has reached its maximum or overflowed.
pub(super) fn is_sequence_exhausted(sequence: i32) -> bool {
    sequence < 0 || sequence == MAX_SEQUENCE
}

/// Returns the [`Position::Ambiguous`] for a directory whose sequence numbers are exhausted. `last` is the name that shows this.
pub(super) fn exhausted_position(last: &str) -> Position {
    Position::Ambiguous(why_exhausted(last))
}

pub(super) fn why_exhausted(last: &str) -> String {
    format!("the directory's sequence is used up at {last:?}; delete the directory while the lock is free")
}

#[cfg(test)]
mod tests {
    use super::super::node_name::{ContenderName, Kind};
    use super::super::order::Order;
    use super::*;

    /// A reference implementation that computes the position from its definition, without an `Order`.
    fn position_among(contenders: &[ContenderName<'_>], own: &str, kind: Kind) -> Position {
        let Some(this) = contenders.iter().find(|contender| contender.name == own) else {
            return Position::Missing;
        };
        if let Some(last) = contenders.iter().find(|other| is_sequence_exhausted(other.sequence)) {
            return exhausted_position(last.name);
        }
        let same_number = |other: &&ContenderName<'_>| {
            other.sequence == this.sequence && other.name != own && other.excludes(kind)
        };
        if let Some(other) = contenders.iter().find(same_number) {
            return Position::Ambiguous(format!("{:?} and {own:?} have the same number", other.name));
        }
        let ahead =
            || contenders.iter().filter(|other| other.sequence < this.sequence && other.excludes(kind));
        match ahead().max_by_key(|other| other.sequence) {
            None => Position::First,
            Some(nearest) => {
                let ahead = ahead().count();
                let decisive = ahead == 1 && !(kind != Kind::Read && nearest.may_be_downgraded());
                let before = |other: &&ContenderName<'_>| other.sequence < this.sequence && *other != nearest;
                let second = contenders.iter().filter(before).max_by_key(|other| other.sequence);
                let second = second.filter(|_| kind != Kind::Read && !nearest.may_be_downgraded());
                let second = second.map(|second| second.name.to_owned());
                Position::Behind { predecessor: nearest.name.to_owned(), ahead, decisive, second }
            }
        }
    }

    /// Returns whether the contender holds the lock: no other contender ahead excludes it. A write lock and the read lock to which
    /// it is being downgraded do not exclude each other.
    fn is_holder(contender: &ContenderName<'_>, all: &[ContenderName<'_>]) -> bool {
        let is_first = |all: &[ContenderName<'_>]| {
            position_among(all, contender.name, contender.kind()) == Position::First
        };
        match all.iter().position(|other| other.shares_position_with(contender)) {
            None => is_first(all),
            Some(twin) => is_first(&[&all[..twin], &all[twin + 1..]].concat()),
        }
    }

    /// Computes the position with `Order` and with the reference implementation, and asserts that they agree.
    fn position(names: &[String], own: &str, kind: Kind) -> Position {
        let contenders: Vec<_> = names.iter().filter_map(|name| ContenderName::parse(name)).collect();
        let position = Order::new(names).position(names, own, kind);
        assert_eq!(position, position_among(&contenders, own, kind));
        position
    }

    fn holds_lock(names: &[String], name: &str) -> bool {
        let contenders: Vec<_> = names.iter().filter_map(|name| ContenderName::parse(name)).collect();
        let this = contenders.iter().find(|other| other.name == name).unwrap();
        let holds_lock = Order::new(names).is_holder(names, name);
        assert_eq!(holds_lock, is_holder(this, &contenders));
        holds_lock
    }

    fn names(names: &[&str]) -> Vec<String> {
        names.iter().map(|name| (*name).to_owned()).collect()
    }

    #[test]
    fn readers_wait_for_writers_only() {
        let all = names(&["a__lock__0000000001", "b-__READ__0000000002", "c__rlock__0000000003"]);
        let behind = Position::Behind {
            predecessor: "a__lock__0000000001".into(),
            ahead: 1,
            decisive: true,
            second: None,
        };
        assert_eq!(position(&all, "c__rlock__0000000003", Kind::Read), behind);
        assert_eq!(position(&all[1..], "c__rlock__0000000003", Kind::Read), Position::First);
        let behind = Position::Behind {
            predecessor: "b-__READ__0000000002".into(),
            ahead: 1,
            decisive: true,
            second: None,
        };
        assert_eq!(position(&all[1..], "c__rlock__0000000003", Kind::Write), behind);
    }

    #[test]
    fn a_contender_waits_for_the_nearest_one_ahead() {
        let all = names(&["b-lock-0000000005", "junk", "c-lock-0000000009", "a__lock__0000000002"]);
        assert_eq!(position(&all, "a__lock__0000000002", Kind::Mutex), Position::First);
        let second = Position::Behind {
            predecessor: "a__lock__0000000002".into(),
            ahead: 1,
            decisive: true,
            second: None,
        };
        assert_eq!(position(&all, "b-lock-0000000005", Kind::Mutex), second);
        let third = Position::Behind {
            predecessor: "b-lock-0000000005".into(),
            ahead: 2,
            decisive: false,
            second: Some("a__lock__0000000002".into()),
        };
        assert_eq!(position(&all, "c-lock-0000000009", Kind::Mutex), third);
        assert_eq!(position(&all, "d-lock-0000000001", Kind::Mutex), Position::Missing);
    }

    #[test]
    fn numbers_without_an_order_are_refused() {
        for other in ["a-lock-0000000002", "a-lock--2147483648", "a-lock-2147483647"] {
            let all = names(&[other, "b-lock-0000000002"]);
            assert!(
                matches!(position(&all, "b-lock-0000000002", Kind::Mutex), Position::Ambiguous(_)),
                "{other}"
            );
        }
    }

    #[test]
    fn a_writer_behind_a_reader_does_not_hold_the_lock() {
        let all = names(&["a-__READ__0000000001", "b-__WRIT__0000000002", "c-__READ__0000000003"]);
        let behind = Position::Behind {
            predecessor: "b-__WRIT__0000000002".into(),
            ahead: 1,
            decisive: true,
            second: None,
        };
        assert_eq!(position(&all, "c-__READ__0000000003", Kind::Read), behind);
        assert!(!holds_lock(&all, "b-__WRIT__0000000002"));
        assert!(holds_lock(&all, "a-__READ__0000000001"));
        assert!(holds_lock(&all[1..], "b-__WRIT__0000000002"));
    }

    #[test]
    fn every_position_in_a_long_queue_is_found() {
        let suffixes = ["-lock-", "-__READ__", "-__WRIT__", "__lock__", "__rlock__"];
        let name = |n: i32| format!("{n}{}{:010}", suffixes[(n * n % 7) as usize % 5], n / 2 * 2);
        let all: Vec<String> = (0..60).map(|n| name(n * 7 % 60)).collect();
        for own in &all {
            let kind = ContenderName::parse(own).unwrap().kind();
            position(&all, own, kind);
            holds_lock(&all, own);
        }
    }

    #[test]
    fn the_deletion_of_a_write_lock_is_not_decisive() {
        let all = names(&["a-__WRIT__0000000001", "b-lock-0000000002"]);
        assert!(matches!(
            position(&all, "b-lock-0000000002", Kind::Mutex),
            Position::Behind { decisive: false, .. }
        ));
    }
}
