//! The operations that a server may lack.

/// An operation that ZooKeeper has from 3.5 or 3.6. In ClickHouse Keeper each has a feature flag of its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Operation {
    CreateContainer,
    /// The variant of `create` whose response includes the node's Stat, and therefore the `czxid` that serves as the fencing token.
    Create2,
    MultiRead,
    RemoveWatches,
}

impl Operation {
    pub(crate) const ALL: [Operation; 4] =
        [Operation::CreateContainer, Operation::Create2, Operation::MultiRead, Operation::RemoveWatches];
}

/// A set of operations.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Operations(u8);

impl Operations {
    pub(crate) fn contains(self, operation: Operation) -> bool {
        self.0 & 1 << operation as u8 != 0
    }

    pub(crate) fn insert(&mut self, operation: Operation) {
        self.0 |= 1 << operation as u8;
    }
}
