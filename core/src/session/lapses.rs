//! Records which nodes were held when the session's lease lapsed, and which threads and tasks have observed a loss since.
//!
//! `locks/held/lapse.rs` has the rules that use this. Nothing is recorded before the first lapse.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

use parking_lot::Mutex;

use super::orphan_lists::children_in;
use super::{Session, TrackedNode, hexadecimal};
use crate::path::ZnodePath;
use crate::util::time::Instant;

#[derive(Debug, Default)]
pub(super) struct Lapses(Mutex<LapseRecord>);

#[derive(Debug, Default)]
struct LapseRecord {
    /// The nodes that were held during a lapse, by their paths.
    nodes: BTreeMap<Arc<str>, Weak<dyn TrackedNode>>,
    /// The threads and tasks that acquired those nodes, each with the time at which it last saw a loss.
    requesters: BTreeMap<u64, Option<Instant>>,
    /// The last time at which any code saw a loss.
    last_loss_seen: Option<Instant>,
}

impl Session {
    /// Records a lapse, if the lease is over while nodes are held. Call it before reporting a loss that the end of the lease has
    /// caused.
    pub(crate) fn note_lapse(&self) {
        // Lock before the checks, so that a concurrent caller does not return while the record is incomplete.
        let mut record = self.lapses.0.lock();
        if self.is_gone() || !self.lease_keeper.has_leased_nodes() || !self.lease.begin_lapse() {
            return;
        }
        let (before, leased) = (std::mem::take(&mut record.requesters), self.lease_keeper.leased());
        record.nodes.retain(|_, tracked| tracked.strong_count() > 0);
        for tracked in &leased {
            record.nodes.insert(tracked.node().clone(), Arc::downgrade(tracked));
            record.requesters.extend(
                tracked.note_lapse().map(|requester| (requester, before.get(&requester).copied().flatten())),
            );
        }
        drop(record);
        tracing::warn!(
            session = %hexadecimal(self.id),
            locks = leased.len(),
            "no server confirmed the session within its lease; its locks are lost if the program checks or listens to them now"
        );
    }

    /// Records that code with these owner ids has seen a loss that a lapse has caused.
    pub(crate) fn note_loss_seen(&self, owners: &[u64]) {
        let (mut record, now) = (self.lapses.0.lock(), Some(Instant::now()));
        record.last_loss_seen = now;
        for owner in owners {
            record.requesters.entry(*owner).and_modify(|last_loss_seen| *last_loss_seen = now);
        }
    }

    /// Returns whether the thread or task `requester` has observed a loss caused by a lapse since `time`. With `None`, returns
    /// whether anyone has.
    pub(crate) fn is_loss_seen_since(&self, requester: Option<u64>, time: Instant) -> bool {
        let record = self.lapses.0.lock();
        requester
            .map_or(record.last_loss_seen, |requester| record.requesters.get(&requester).copied().flatten())
            >= Some(time)
    }

    /// Call this before `requester` waits in the lock queue at `directory`. It notifies this client's nodes in that queue that
    /// were held during a lapse.
    pub(crate) fn note_waiter_in(&self, directory: &ZnodePath, requester: Option<u64>) {
        let record = self.lapses.0.lock();
        let nodes: Vec<_> = children_in(&record.nodes, directory.as_str())
            .filter_map(|(_, tracked)| tracked.upgrade())
            .collect();
        drop(record);
        nodes.into_iter().for_each(|tracked| tracked.note_own_waiter(requester));
    }
}
