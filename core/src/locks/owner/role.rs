//! The owner of a lock, the role in which it asks for the lock, and the locks that it may acquire.

use crate::locks::queue::node_name::Kind;

/// The caller that a lock is acquired for, as far as it is known.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Requester {
    /// The thread or task that makes the call. It may pass the guard to another one.
    pub(crate) asker: Option<u64>,
    /// The owner, which keeps the guard until the release.
    pub(crate) owner: Option<u64>,
}

impl Requester {
    /// Returns the thread or task that asks, unless it is the owner too.
    pub(crate) fn mere_asker(self) -> Option<u64> {
        self.asker.filter(|asker| Some(*asker) != self.owner)
    }
}

/// The role in which a lock is asked for or held.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Role {
    Mutex,
    /// The mutex of an election's candidate. Other contenders see an ordinary mutex.
    Election,
    Reentrant,
    Read,
    Write,
}

impl Role {
    pub(crate) fn kind(self) -> Kind {
        match self {
            Role::Mutex | Role::Reentrant => Kind::Mutex,
            Role::Election => Kind::Election,
            Role::Read => Kind::Read,
            Role::Write => Kind::Write,
        }
    }

    /// Returns whether this is a side of a read/write lock.
    pub(crate) fn is_side(self) -> bool {
        matches!(self, Role::Read | Role::Write)
    }

    /// Returns whether an owner may hold the lock several times.
    pub(crate) fn is_reentrant(self) -> bool {
        !matches!(self, Role::Mutex | Role::Election)
    }
}

/// The decision on a request of an owner, given the roles in which it holds the lock already.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    /// The owner queues like any other contender.
    Queue,
    /// The owner gets another hold on the node that it already holds.
    Join,
    /// The owner holds the write lock, and adds a read lock at the same position.
    Downgrade,
    /// The owner would deadlock on itself. The text explains why.
    Refuse(&'static str),
}

pub(super) fn verdict(want: Role, held: &[Role]) -> Verdict {
    let holds = |role| held.contains(&role);
    if want.is_reentrant() && holds(want) {
        return Verdict::Join;
    }
    match held.first() {
        None => Verdict::Queue,
        _ if want == Role::Read && holds(Role::Write) => Verdict::Downgrade,
        _ if holds(Role::Mutex) || holds(Role::Election) => {
            Verdict::Refuse("its owner holds it already, by a lock that is not reentrant")
        }
        _ if holds(Role::Reentrant) => Verdict::Refuse("its owner holds it already, as a reentrant mutex"),
        _ if want == Role::Write => {
            Verdict::Refuse("its owner holds the read lock, which cannot become a write lock")
        }
        _ => Verdict::Refuse("its owner holds it already, as a read/write lock"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_owner_without_a_lock_queues() {
        for want in [Role::Mutex, Role::Reentrant, Role::Read, Role::Write] {
            assert_eq!(verdict(want, &[]), Verdict::Queue);
        }
    }

    #[test]
    fn an_owner_shares_with_itself_or_downgrades_or_is_refused() {
        use Role::{Election, Mutex, Read, Reentrant, Write};
        let cases = [
            (Reentrant, &[Reentrant, Reentrant][..], Verdict::Join),
            (Read, &[Read], Verdict::Join),
            (Write, &[Write], Verdict::Join),
            (Read, &[Write], Verdict::Downgrade),
            (Read, &[Write, Read], Verdict::Join),
            (Write, &[Write, Read], Verdict::Join),
        ];
        for (want, held, expected) in cases {
            assert_eq!(verdict(want, held), expected, "{want:?}, {held:?}");
        }
        let refused = [
            (Mutex, Mutex),
            (Election, Election),
            (Mutex, Election),
            (Mutex, Reentrant),
            (Mutex, Write),
            (Reentrant, Mutex),
            (Reentrant, Read),
            (Read, Mutex),
            (Write, Reentrant),
            (Write, Read),
        ];
        for (want, held) in refused {
            assert!(matches!(verdict(want, &[held]), Verdict::Refuse(_)), "{want:?}, {held:?}");
        }
    }
}
