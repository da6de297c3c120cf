//! Coordinates the *tries*, or `try_acquire` calls, of one client on one semaphore.
//!
//! A service may make a thousand tries at once for a hundred permits. So only one try at a time queues at the gate (the
//! semaphore's internal mutex), in order of arrival. If it finds too few free permits, the tries that were waiting for it fail
//! too, unless they want fewer.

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
    /// The number of tries that have started so far.
    arrived: AtomicU64,
    /// The number of tries that got their permits.
    granted: AtomicU64,
    /// The predecessor, in the gate's queue, of the try that currently has its turn.
    blocker: parking_lot::Mutex<Arc<Blocker>>,
    full: watch::Sender<Shortage>,
}

/// The result of the most recent try that found too few free permits.
#[derive(Clone, Copy, Debug, Default)]
struct Shortage {
    /// The number of tries that had started before the permits were counted. The result applies only to those tries.
    arrived: u64,
    wanted: usize,
    /// The number of permits that were held.
    held: usize,
}

/// One try's place in the line of its client's tries.
#[derive(Debug)]
pub(super) struct TryTicket {
    tries: Arc<Tries>,
    /// The number of tries that came before.
    number: u64,
    /// The value of `Tries::granted` when this try started.
    granted: u64,
    /// Set while this try has its turn: the guard of `Tries::turn`, and the value of `Tries::arrived` when the turn began.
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
        let counts = |full: &Shortage| self.number < full.arrived && full.wanted <= wanted;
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

    /// Ends this try's turn, and tells the waiting tries that fewer than `wanted` permits are free.
    pub(super) fn end_full(&mut self, wanted: usize, held: usize) {
        if let Some((_turn, arrived)) = self.turn.take() {
            self.tries.full.send_replace(Shortage { arrived, wanted, held });
        }
    }

    /// Returns whether this try is held up by contention rather than by a silent server. That is so if it is still waiting for
    /// its turn, and earlier tries have been granted permits meanwhile or are queued behind another contender.
    pub(super) fn is_behind(&self) -> bool {
        let has_moved = self.tries.granted.load(Ordering::Acquire) > self.granted;
        self.turn.is_none() && (has_moved || self.tries.blocker.lock().is_known())
    }
}
