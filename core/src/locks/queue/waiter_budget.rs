//! Keeps the waiters of one client from using up its budget of ephemeral nodes (`session/link/ephemerals.rs`).
//!
//! 1. Before a call that waits creates its node, it is *admitted*. It stays so until it has the lock or gives up.
//! 2. A call is admitted at once if the admitted calls of all locks need less than half of the budget.
//! 3. It is also admitted if its lock has too few admitted calls to stay busy. So every lock has a call whose end admits the next, and no
//!    lock waits for another.
//! 4. Otherwise it is *parked*: it waits in the process, and so do all later calls for that lock. They are admitted in order.
//!
//! A parked call keeps its place in the line of `call_order.rs`. Other clients can pass it.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use crate::context::{Context, PerClient};
use crate::path::ZnodePath;
use crate::session::sequential_bytes;

/// The bytes of a contender's name before its number, rounded up.
const NAME_BYTES: usize = 50;

/// The most calls that a lock needs to stay busy, however many it admits as holders.
const MAX_TO_STAY_BUSY: usize = 64;

/// The bytes that the admitted calls of one client need.
#[derive(Debug)]
pub(super) struct WaiterBudget {
    bytes: AtomicUsize,
    max_bytes: usize,
}

impl PerClient for WaiterBudget {
    fn for_client(context: &Context) -> WaiterBudget {
        WaiterBudget { bytes: AtomicUsize::new(0), max_bytes: context.options().max_ephemeral_bytes / 2 }
    }
}

/// The admitted and the parked calls of one client for one lock.
#[derive(Debug)]
pub(super) struct Waiters {
    budget: Arc<WaiterBudget>,
    /// The bytes of one call's node.
    node_bytes: usize,
    admitted: usize,
    /// The numbers of the parked calls' tickets.
    parked: BTreeSet<u64>,
}

impl Waiters {
    pub(super) fn new(context: &Context, directory: &ZnodePath) -> Waiters {
        let node_bytes = sequential_bytes(context.options(), directory, "") + NAME_BYTES;
        Waiters { budget: context.shared(), node_bytes, admitted: 0, parked: BTreeSet::new() }
    }

    /// Admits the call with this `number`, or parks it. `holders` is the number of callers that can have the lock at the same time.
    pub(super) fn admit(&mut self, number: u64, holders: usize) -> bool {
        let has_room = self.budget.bytes.load(Ordering::Relaxed) + self.node_bytes <= self.budget.max_bytes;
        let is_needed = self.admitted < holders.saturating_add(1).min(MAX_TO_STAY_BUSY);
        let is_admitted = (has_room || is_needed) && self.first_parked().is_none_or(|first| first == number);
        if is_admitted {
            self.parked.remove(&number);
            self.admitted += 1;
            self.budget.bytes.fetch_add(self.node_bytes, Ordering::Relaxed);
        } else {
            self.parked.insert(number);
        }
        is_admitted
    }

    /// Notes that an admitted call has the lock, or has given up.
    pub(super) fn end_admitted(&mut self) {
        self.admitted -= 1;
        self.budget.bytes.fetch_sub(self.node_bytes, Ordering::Relaxed);
    }

    /// Notes that a call has left the line. Returns whether it was parked.
    pub(super) fn remove(&mut self, number: u64) -> bool {
        self.parked.remove(&number)
    }

    pub(super) fn first_parked(&self) -> Option<u64> {
        self.parked.first().copied()
    }

    /// Returns the number of calls, admitted or parked.
    pub(super) fn len(&self) -> usize {
        self.admitted + self.parked.len()
    }
}
