//! Tracks a queue while its nodes are read, during which contenders may leave and others become holders.

use super::{Contender, Queue};
use crate::locks::queue::node_name::ContenderName;
use crate::path::name_of;

/// One look at a queue: the contenders of a listing that were still there when their nodes were read.
pub(super) struct Look {
    pub(super) queue: Queue,
    /// `false` if the listing does not tell the holders, because the numbers are used up.
    is_ordered: bool,
    has_left: bool,
    /// `true` if a holder has left that may have been downgraded, so that an unlisted read lock may have its position.
    may_have_downgraded: bool,
}

impl Look {
    /// Begins a look at a queue whose contenders have not been read. `holders` has an entry for each.
    pub(super) fn new(holders: &[bool], warnings: Vec<String>) -> Look {
        let is_ordered = holders.contains(&true);
        let queue = Queue { contenders: Vec::with_capacity(holders.len()), warnings };
        Look { queue, is_ordered, has_left: false, may_have_downgraded: false }
    }

    /// Notes that a contender of the listing has left. Those ahead of it have been read.
    pub(super) fn note_left(&mut self, contender: &Contender) {
        let name = ContenderName::parse(name_of(&contender.node));
        self.has_left = true;
        self.may_have_downgraded |=
            self.queue.contenders.is_empty() && name.is_some_and(|name| name.may_be_downgraded());
    }

    /// Finds the holders again if contenders have left. Returns `false` if these cannot be told.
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
