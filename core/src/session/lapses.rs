//! Records which nodes were held when the session's lease lapsed, and when the program last observed a loss.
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
        let leased = self.lease_keeper.leased();
        record.nodes.retain(|_, tracked| tracked.strong_count() > 0);
        for tracked in &leased {
            record.nodes.insert(tracked.node().clone(), Arc::downgrade(tracked));
            tracked.note_lapse();
        }
        drop(record);
        tracing::warn!(
            session = %hexadecimal(self.id),
            locks = leased.len(),
            "no server confirmed the session within its lease; its locks are lost if the program checks or listens to them now"
        );
    }

    /// Records that the program has seen a loss that a lapse has caused.
    pub(crate) fn note_loss_seen(&self) {
        let mut record = self.lapses.0.lock();
        record.last_loss_seen = Some(Instant::now());
    }

    /// Returns whether the program has seen a loss caused by a lapse since `time`.
    pub(crate) fn is_loss_seen_since(&self, time: Instant) -> bool {
        self.lapses.0.lock().last_loss_seen >= Some(time)
    }

    /// Call this before a call waits in the lock queue at `directory`. It notifies this client's nodes in that queue that were
    /// held during a lapse.
    pub(crate) fn note_waiter_in(&self, directory: &ZnodePath) {
        self.lapsed_in(directory).into_iter().for_each(|tracked| tracked.note_own_waiter());
    }

    /// Returns this client's nodes in `directory` that were held during a lapse.
    pub(crate) fn lapsed_in(&self, directory: &ZnodePath) -> Vec<Arc<dyn TrackedNode>> {
        let record = self.lapses.0.lock();
        children_in(&record.nodes, directory.as_str()).filter_map(|(_, tracked)| tracked.upgrade()).collect()
    }
}
