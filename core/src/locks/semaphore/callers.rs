//! Decides when the calls of one client go to the *gate*, the semaphore's internal mutex.
//!
//! Passing the gate takes about three round trips, but its holder also serves the calls of its client that are right behind it.
//!
//! 1. While a call waits at the gate behind another client, the later calls are *held back*. They then queue together, and pass
//!    the gate in one turn. Otherwise the calls of busy clients would alternate, and each would need a turn of its own.
//! 2. No call is held back once permits are known to be short, because its place among other clients' calls matters then. The
//!    first call that is held back observes the semaphore to find that out.
//! 3. A service may make a thousand *tries*, or `try_acquire` calls, for a hundred permits. So only as many go to the gate as
//!    there were free permits at the client's last count, and at least one.
//! 4. One try at a time observes the semaphore (`behind.rs`). If it or the gate's holder finds too few free permits, all tries
//!    that had started by then fail, unless they want fewer.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use tokio::sync::{Mutex, watch};

use super::behind::GateObserver;
use crate::context::{Context, PerClient};
use crate::error::Result;
use crate::locks::queue::Blocker;
use crate::path::{ZnodePath, name_of};
use crate::util::weak_map::WeakMap;

/// The calls of one client, by the path of the semaphore and its number of permits.
#[derive(Debug, Default)]
struct AllCallers(WeakMap<(ZnodePath, usize), Callers>);

impl PerClient for AllCallers {
    fn for_client(_: &Context) -> AllCallers {
        AllCallers::default()
    }
}

/// The calls of one client on one semaphore.
#[derive(Debug, Default)]
struct Callers {
    /// Held by the acquire that goes to the gate next. The others wait for it in order of arrival.
    next_acquire: Mutex<()>,
    /// The same for tries, so that no acquire waits for step 3.
    next_try: Mutex<()>,
    /// Held by the try that observes the semaphore.
    observer: Mutex<()>,
    gate: watch::Sender<Gate>,
    shortage: watch::Sender<Shortage>,
    /// The number of calls that have started so far.
    arrived: AtomicU64,
    /// The number of counts that have found enough free permits.
    grants: AtomicU64,
    /// The predecessor of the try that went to the gate last.
    blocker: parking_lot::Mutex<Arc<Blocker>>,
}

/// The client's calls at the gate, and its knowledge of the permits.
#[derive(Debug, Default)]
struct Gate {
    /// The number of calls that wait right behind another client.
    blocked: usize,
    /// The number of permits that the tries want.
    tried: usize,
    /// The number of permits that the last count has left for further calls.
    free: Option<usize>,
    /// The path of the gate's node with which this client last took permits.
    passing: Arc<str>,
}

impl Gate {
    /// Steps 1 and 2.
    fn holds_back(&self) -> bool {
        self.blocked > 0 && self.free != Some(0)
    }

    /// Step 3.
    fn admits_try(&self, wanted: usize) -> bool {
        self.tried == 0 || self.tried + wanted <= self.free.unwrap_or(0)
    }
}

/// The most recent count that found too few free permits.
#[derive(Clone, Copy, Debug, Default)]
struct Shortage {
    /// The number of calls that had started before the count. The result applies only to those.
    arrived: u64,
    wanted: usize,
    /// The number of permits that were held.
    held: usize,
}

/// One call among those of its client.
#[derive(Debug)]
pub(super) struct Caller {
    callers: Arc<Callers>,
    wanted: usize,
    is_try: bool,
    /// The number of calls that came before.
    number: u64,
    /// The value of `Callers::grants` when this call started.
    grants: u64,
    is_admitted: AtomicBool,
    is_blocked: AtomicBool,
}

impl Caller {
    pub(super) fn new(
        context: &Context,
        path: &ZnodePath,
        total: usize,
        wanted: usize,
        is_try: bool,
    ) -> Caller {
        let callers = context.shared::<AllCallers>().0.get((path.clone(), total), |_| Callers::default());
        let (number, grants) =
            (callers.arrived.fetch_add(1, Ordering::AcqRel), callers.grants.load(Ordering::Acquire));
        let (is_admitted, is_blocked) = Default::default();
        Caller { callers, wanted, is_try, number, grants, is_admitted, is_blocked }
    }

    /// Waits until the call may go to the gate (steps 1 to 3). To keep its order, it must then go there without yielding.
    /// `blocker` is its predecessor there.
    pub(super) async fn admit(&self, observer: &GateObserver, blocker: &Arc<Blocker>) {
        if self.is_admitted() {
            return;
        }
        let callers = &*self.callers;
        let _next = if self.is_try { &callers.next_try } else { &callers.next_acquire }.lock().await;
        let mut gate = callers.gate.subscribe();
        if self.is_try {
            drop(gate.wait_for(|gate| gate.admits_try(self.wanted)).await);
        }
        if gate.borrow().holds_back() {
            tokio::select! {
                biased;
                _ = gate.wait_for(|gate| !gate.holds_back()) => {}
                () = Box::pin(observer.until_short()) => callers.gate.send_modify(|gate| gate.free = Some(0)),
            }
        }
        self.is_admitted.store(true, Ordering::Relaxed);
        if self.is_try {
            *callers.blocker.lock() = blocker.clone();
            callers.gate.send_modify(|gate| gate.tried += self.wanted);
        }
    }

    fn is_admitted(&self) -> bool {
        self.is_admitted.load(Ordering::Relaxed)
    }

    /// Notes whether the call waits at the gate right behind another client.
    pub(super) fn set_blocked(&self, is_blocked: bool) {
        if self.is_blocked.swap(is_blocked, Ordering::Relaxed) != is_blocked {
            self.callers.gate.send_modify(|gate| match is_blocked {
                true => gate.blocked += 1,
                false => gate.blocked -= 1,
            });
        }
    }

    /// Makes room for the later calls, because this one has its permits or has given up.
    pub(super) fn end(&self) {
        self.set_blocked(false);
        if self.is_admitted.swap(false, Ordering::Relaxed) && self.is_try {
            self.callers.gate.send_modify(|gate| gate.tried -= self.wanted);
        }
    }

    /// Returns the number of calls that have started. Read it before a count, for [`note_shortage`](Caller::note_shortage).
    pub(super) fn arrived(&self) -> u64 {
        self.callers.arrived.load(Ordering::Acquire)
    }

    /// Notes that this call takes permits with its `node` at the gate, and leaves `free` of them.
    pub(super) fn note_grant(&self, node: &Arc<str>, free: usize) {
        self.callers.grants.fetch_add(1, Ordering::AcqRel);
        self.callers.gate.send_modify(|gate| (gate.free, gate.passing) = (Some(free), node.clone()));
    }

    /// Returns whether the gate's node with this name belongs to a call of this client that has found enough free permits.
    pub(super) fn is_passing(&self, name: &str) -> bool {
        name_of(&self.callers.gate.borrow().passing) == name
    }

    /// Notes that this call cannot get its permits without waiting, and tells the tries among the first `arrived` calls (step 4).
    pub(super) fn note_shortage(&self, arrived: u64, held: usize) {
        self.callers.shortage.send_replace(Shortage { arrived, wanted: self.wanted, held });
        self.callers.gate.send_modify(|gate| gate.free = Some(0));
    }

    /// Waits until another call finds too few free permits for this one. Returns the number of held permits.
    pub(super) async fn shortage(&self) -> usize {
        let applies = |shortage: &Shortage| self.number < shortage.arrived && shortage.wanted <= self.wanted;
        self.callers.shortage.subscribe().wait_for(applies).await.map_or(0, |shortage| shortage.held)
    }

    /// Waits until it is certain that this try, which is behind others at the gate, would have to wait for permits (step 4).
    /// Returns the number of held permits, or `None` if the semaphore cannot be observed.
    ///
    /// # Errors
    /// `INVALID_ARGUMENT` if the semaphore has another number of permits.
    pub(super) async fn observe(&self, observer: &GateObserver) -> Result<Option<usize>> {
        let observing = async {
            let _observer = self.callers.observer.lock().await;
            let arrived = self.arrived();
            let held = observer.taken().await?.map(|contention| contention.held);
            Ok(held.inspect(|held| self.note_shortage(arrived, *held)))
        };
        tokio::select! {
            biased;
            held = self.shortage() => Ok(Some(held)),
            held = observing => held,
        }
    }

    /// Returns whether the call has not gone to the gate yet because of contention, rather than because of a silent server.
    pub(super) fn is_behind(&self) -> bool {
        let callers = &*self.callers;
        let has_moved = callers.grants.load(Ordering::Acquire) > self.grants;
        !self.is_admitted()
            && (has_moved || callers.gate.borrow().blocked > 0 || callers.blocker.lock().is_known())
    }
}
