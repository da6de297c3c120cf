//! The caller of an acquire, and the role in which it asks for the lock.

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
