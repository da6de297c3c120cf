//! Keeps a crowd of *tries*, or `try_acquire` calls, from costing a node each. A service may make a thousand for a hundred permits.
//!
//! 1. Only as many tries of a client go to the gate as there were free permits at its last count, and one more. The others are
//!    *held back*. Without that one, no try might ever be refused, and the crowd would wait for its turns.
//! 2. A try that is refused answers for those that are held back, unless they want fewer permits. It does so only for those that
//!    had started before it created its node. A count may come from a lagging server, and only that write bounds its age.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use tokio::sync::{Mutex, watch};

/// The tries of one client on one semaphore.
#[derive(Debug, Default)]
pub(super) struct Tries {
    /// Held by the try that goes to the gate next. The others wait for it in order of arrival.
    next: Mutex<()>,
    room: watch::Sender<Room>,
    refusal: watch::Sender<Refusal>,
    /// The number of tries that have started so far.
    started: AtomicU64,
    /// The number of transactions that have granted permits to this client so far.
    grants: AtomicU64,
    /// `true` if the last count has left no permit for further calls.
    are_permits_short: AtomicBool,
}

#[derive(Debug, Default)]
struct Room {
    /// The number of permits that the tries at the gate want.
    tried: usize,
    /// The number of permits that were free at the last count.
    free: usize,
}

/// The most recent refusal.
#[derive(Clone, Copy, Debug, Default)]
struct Refusal {
    /// The number of tries that had started before the refused one went to the gate.
    started: u64,
    wanted: usize,
    /// The number of permits that were held.
    held: usize,
}

impl Tries {
    /// Notes how many permits a count has found free.
    pub(super) fn note_free(&self, free: usize) {
        self.room.send_if_modified(|room| std::mem::replace(&mut room.free, free) != free);
    }

    pub(super) fn set_permits_short(&self, are_short: bool) {
        self.are_permits_short.store(are_short, Ordering::Release);
    }

    pub(super) fn note_grant(&self) {
        self.grants.fetch_add(1, Ordering::AcqRel);
    }

    /// Returns whether the last count has left no permit for further calls.
    pub(super) fn are_permits_short(&self) -> bool {
        self.are_permits_short.load(Ordering::Acquire)
    }
}

/// One try among those of its client.
#[derive(Debug)]
pub(super) struct Try {
    tries: Arc<Tries>,
    wanted: usize,
    /// The number of tries that had started before this one.
    number: u64,
    /// The value of `Tries::grants` when this try started.
    grants: u64,
    /// While the try is at the gate, the number of tries that had started when it went there.
    admitted: Option<u64>,
    was_held_back: bool,
}

impl Try {
    pub(super) fn new(tries: Arc<Tries>, wanted: usize) -> Try {
        let (number, grants) =
            (tries.started.fetch_add(1, Ordering::AcqRel), tries.grants.load(Ordering::Acquire));
        Try { tries, wanted, number, grants, admitted: None, was_held_back: false }
    }

    /// Waits until the try may go to the gate (step 1). To keep its order, it must then go there without yielding.
    ///
    /// # Errors
    /// The number of held permits, if another try has answered for this one (step 2).
    pub(super) async fn admit(&mut self) -> Result<(), usize> {
        let (tries, number, wanted) = (&*self.tries, self.number, self.wanted);
        let (mut room, mut refusals) = (tries.room.subscribe(), tries.refusal.subscribe());
        let applies = |refusal: &Refusal| number < refusal.started && refusal.wanted <= wanted;
        let fits = |room: &Room| room.tried <= room.free;
        self.was_held_back = tries.next.try_lock().is_err() || !fits(&room.borrow());
        let admission = async {
            let _next = tries.next.lock().await;
            drop(room.wait_for(fits).await);
            tries.room.send_modify(|room| room.tried += wanted);
        };
        tokio::select! {
            biased;
            refusal = refusals.wait_for(applies) => return Err(refusal.map_or(0, |refusal| refusal.held)),
            () = admission => {}
        }
        self.admitted = Some(tries.started.load(Ordering::Acquire));
        Ok(())
    }

    /// Answers for the tries that are held back (step 2).
    pub(super) fn share_refusal(&self, held: usize) {
        if let Some(started) = self.admitted {
            self.tries.refusal.send_replace(Refusal { started, wanted: self.wanted, held });
        }
    }

    /// Makes room for the later tries.
    pub(super) fn end(&mut self) {
        if self.admitted.take().is_some() {
            self.tries.room.send_modify(|room| room.tried -= self.wanted);
        }
    }

    /// Returns whether the try has been held back because of contention, rather than because of a silent server.
    pub(super) fn has_met_contention(&self) -> bool {
        let has_moved = self.tries.grants.load(Ordering::Acquire) > self.grants;
        self.was_held_back && (has_moved || self.tries.are_permits_short())
    }
}
