//! The tries of one client on one semaphore.
//!
//! A service may make a thousand tries at once for a hundred permits. So only one try at a time goes to the gate, in order of
//! arrival. If it finds too few free permits, the tries that were waiting for it fail too, unless they want fewer.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use tokio::sync::{Mutex, OwnedMutexGuard, watch};

use crate::context::{Context, PerClient};
use crate::locks::queue::Blocker;
use crate::path::ZnodePath;
use crate::util::weak_map::WeakMap;

/// The tries of one client, by the path of the semaphore and its number of permits.
#[derive(Debug, Default)]
pub(super) struct AllTries(WeakMap<(ZnodePath, usize), Tries>);

impl PerClient for AllTries {
    fn for_client(_: &Context) -> AllTries {
        AllTries::default()
    }
}

/// The tries of one client on one semaphore.
#[derive(Debug, Default)]
struct Tries {
    turn: Arc<Mutex<()>>,
    /// The number of tries that have come so far.
    arrived: AtomicU64,
    /// The number of tries that got their permits.
    granted: AtomicU64,
    /// The contender at the gate that blocks the try whose turn it is.
    blocker: parking_lot::Mutex<Arc<Blocker>>,
    full: watch::Sender<Full>,
}

/// The latest finding that too few permits are free.
#[derive(Clone, Copy, Debug, Default)]
struct Full {
    /// The number of tries that had come before the permits were counted.
    arrived: u64,
    wanted: usize,
    /// The number of permits that were held.
    held: usize,
}

/// The place of one try among those of its client.
#[derive(Debug)]
pub(super) struct TryTicket {
    tries: Arc<Tries>,
    /// The number of tries that came before.
    number: u64,
    /// The number of tries that had got their permits when this one came.
    granted: u64,
    /// Set while the try has its turn: its lock, and the number of tries that had come by then.
    turn: Option<(OwnedMutexGuard<()>, u64)>,
}

impl TryTicket {
    pub(super) fn new(context: &Context, path: &ZnodePath, total: usize) -> TryTicket {
        let tries = context.shared::<AllTries>().0.get((path.clone(), total), |_| Tries::default());
        let (number, granted) =
            (tries.arrived.fetch_add(1, Ordering::AcqRel), tries.granted.load(Ordering::Acquire));
        TryTicket { tries, number, granted, turn: None }
    }

    /// Waits for this try's turn at the gate. `blocker` is shared with the tries behind it.
    ///
    /// # Errors
    /// The number of permits that are held, if another try finds meanwhile that fewer than `wanted` are free.
    pub(super) async fn wait_for_turn(&mut self, wanted: usize, blocker: &Arc<Blocker>) -> Result<(), usize> {
        if self.turn.is_some() {
            return Ok(());
        }
        let mut full = self.tries.full.subscribe();
        let counts = |full: &Full| self.number < full.arrived && full.wanted <= wanted;
        let turn = tokio::select! {
            biased;
            full = full.wait_for(counts) => return Err(full.map_or(0, |full| full.held)),
            turn = self.tries.turn.clone().lock_owned() => turn,
        };
        *self.tries.blocker.lock() = blocker.clone();
        self.turn = Some((turn, self.tries.arrived.load(Ordering::Acquire)));
        Ok(())
    }

    /// Ends the turn of a try that got its permits.
    pub(super) fn end_granted(&mut self) {
        self.tries.granted.fetch_add(1, Ordering::AcqRel);
        self.turn = None;
    }

    /// Tells the others that fewer than `wanted` permits are free.
    pub(super) fn end_full(&mut self, wanted: usize, held: usize) {
        if let Some((_turn, arrived)) = self.turn.take() {
            self.tries.full.send_replace(Full { arrived, wanted, held });
        }
    }

    /// Returns whether the try is waiting for other tries rather than for a server: they have got permits meanwhile, or are known
    /// to wait at the gate.
    pub(super) fn is_behind(&self) -> bool {
        let has_moved = self.tries.granted.load(Ordering::Acquire) > self.granted;
        self.turn.is_none() && (has_moved || self.tries.blocker.lock().is_known())
    }
}
