//! Tracks a queue while its nodes are read, during which contenders may leave and others become holders.

use super::{Contender, Queue};
use crate::locks::queue::node_name::ContenderName;
use crate::path::name_of;

/// One pass over a queue: the listed contenders that still existed when their nodes were read.
pub(super) struct QueueScan {
    pub(super) queue: Queue,
    /// `false` if the holders cannot be determined from the listing, because the sequence numbers are exhausted.
    is_ordered: bool,
    has_left: bool,
    /// `true` if a holder has left that may have been downgraded, so that an unlisted read lock may have its position.
    may_have_downgraded: bool,
}

impl QueueScan {
    /// Starts a pass over a queue whose nodes have not been read yet. `holders` tells for each listed contender whether it holds
    /// the lock.
    pub(super) fn new(holders: &[bool], warnings: Vec<String>) -> QueueScan {
        let is_ordered = holders.contains(&true);
        let queue = Queue { contenders: Vec::with_capacity(holders.len()), warnings };
        QueueScan { queue, is_ordered, has_left: false, may_have_downgraded: false }
    }

    /// Records that a listed contender's node is gone. Call it in queue order, after the contenders ahead have been added.
    pub(super) fn note_left(&mut self, contender: &Contender) {
        let name = ContenderName::parse(name_of(&contender.node));
        self.has_left = true;
        self.may_have_downgraded |=
            self.queue.contenders.is_empty() && name.is_some_and(|name| name.may_be_downgraded());
    }

    /// Recomputes the holders if contenders have left since the listing. Returns `false` if that takes a new listing.
    pub(super) fn finish(&mut self) -> bool {
        if !self.is_ordered || !self.has_left {
            return true;
        }
        let contenders = &mut self.queue.contenders;
        if contenders.is_empty() || self.may_have_downgraded {
            return false;
        }
        let readers = contenders.iter().take_while(|contender| contender.is_reader).count();
        contenders.iter_mut().take(readers.max(1)).for_each(|contender| contender.is_holder = true);
        true
    }
}
