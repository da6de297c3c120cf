//! Seats: how a mutex passes from one attempt of a client to the next, without a list and without a watch.
//!
//! A directory numbers its children in the order of their creation. So if two nodes in it have the numbers N and N + 1, no contender is
//! between them, and none will ever be.
//!
//! 1. The node of an attempt takes the seat of its number. If the node before it is this client's too, the attempt waits until it is
//!    told that the lock is its own.
//! 2. The holder releases the lock by one transaction, which deletes its node and checks that the node on the next seat exists. If the
//!    server applies it, the two nodes were side by side in one directory at that moment, and the first of them held the lock. So
//!    the next attempt holds it now, and is told. The check also fails if the next node was written to: then another client may have
//!    asked for the lock.
//! 3. In all other cases, the attempt behind a seat looks at the queue for itself: when the node on the seat is deleted in another way,
//!    and when the transaction fails.
//! 4. The holder may do for the next attempts what they want the lock for, with the same request ([`Seat::call`]). It deletes their
//!    nodes with that, and tells them.
//! 5. If the client's next node is not on the next seat but [near](NEAR), the creates of further attempts are held back for a moment, as
//!    after a hand-over (`session/hand_over.rs`). They go out together then, and take seats side by side. So while several processes
//!    contend, each soon gets the lock for all its waiting threads in a row, which takes half the requests.
//! 6. An attempt that has waited for [`WATCH_AFTER`] watches its own node, or later if it is [far](FAR) back. It needs no watch on the node
//!    before it: the attempt or guard of that one learns of its end, and leaves the seat. That also tells an attempt far back in time
//!    if its own node or its session is gone.

use std::any::Any;
use std::future::Future;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, AtomicI32, AtomicU32, Ordering};
use std::sync::{Arc, OnceLock, Weak};
use std::task::Poll;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::oneshot;
use tokio::time::timeout;

use crate::context::{Context, PerClient};
use crate::path::ZnodePath;
use crate::session::{Created, Session};
use crate::util::weak_map::WeakMap;

/// The time for which an attempt waits without a watch on its node, unless it is [far](FAR) back. Meanwhile it does not notice that the
/// node was deleted, that its session has ended, or that another client asks for the lock.
pub(crate) const WATCH_AFTER: Duration = Duration::from_millis(250);

/// An attempt with more contenders ahead does not watch its node yet. Otherwise thousands of them would need as many watches, and would
/// have to set them again after each lost connection.
pub(crate) const FAR: usize = 100;

/// The time after which such an attempt looks again how many are ahead.
pub(crate) const LOOK_EVERY: Duration = Duration::from_secs(10);

/// The largest distance between two nodes of a client at which the second will have the lock soon: about as many times as a lock is
/// handed over while a create is held back.
const NEAR: i32 = 8;

/// The seats of one client, by directory and session.
#[derive(Debug, Default)]
pub(crate) struct Seats(WeakMap<(ZnodePath, i64), Row>);

impl PerClient for Seats {
    fn for_client(_: &Context) -> Seats {
        Seats::default()
    }
}

/// The seats in one directory.
#[derive(Debug, Default)]
pub(crate) struct Row {
    /// The seat that was taken last.
    last: Mutex<Weak<Seat>>,
    /// The node by which this client held the lock last, once it is released. No contender is left ahead of it, and none can take
    /// its place: only the node of a write lock can be succeeded, and that takes no seat.
    passed: Mutex<Option<Arc<str>>>,
    /// The number of the node by which this client held the lock last.
    held: AtomicI32,
    /// `true` if another attempt of this client got the lock at the last release, or will soon.
    returns_soon: AtomicBool,
    /// The client's name for the messages of all attempts.
    pub(crate) identity: OnceLock<Arc<str>>,
}

/// The seat of one node, from its creation until it is deleted or given up.
#[derive(Debug)]
pub(crate) struct Seat {
    row: Arc<Row>,
    number: i32,
    /// The number of contenders ahead, or more if some have gone meanwhile. 0 once the node holds the lock.
    ahead: AtomicU32,
    next: Mutex<Next>,
    /// `true` once the holder deletes the node.
    is_called: AtomicBool,
}

/// The purpose for which an attempt wants a lock. The recipe that uses the lock knows its type.
pub(crate) type Errand = Arc<dyn Any + Send + Sync>;

/// The client's next node behind a seat.
#[derive(Debug)]
enum Next {
    Free,
    Taken(Waiter),
    /// The client's next node has this seat, further back.
    Apart(Weak<Seat>),
    /// Nobody will be told any more.
    Closed,
}

/// An attempt that waits behind another of its client.
#[derive(Debug)]
pub(crate) struct Waiter {
    seat: Weak<Seat>,
    pub(crate) node: Arc<Created>,
    /// The purpose for which it wants the lock, if the holder can serve that.
    pub(crate) errand: Option<Errand>,
    told: oneshot::Sender<News>,
}

/// The news that an attempt is told.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum News {
    /// The lock is its own.
    Granted,
    /// The holder has done its errand, and deleted its node.
    Served,
    /// It must look for itself.
    Unclear,
}

/// The wait of an attempt for its [news](News).
pub(crate) struct Told {
    number: i32,
    before: Weak<Seat>,
    told: oneshot::Receiver<News>,
}

/// The next attempts, whose errands the holder does. If it is dropped, they look for themselves.
#[derive(Debug)]
pub(crate) struct Called {
    pub(crate) waiters: Vec<Waiter>,
    /// The seat behind the last of them.
    next: Next,
}

impl Seats {
    pub(crate) fn row(&self, session: &Session, directory: &ZnodePath) -> Arc<Row> {
        self.0.get((directory.clone(), session.id()), |_| Row::default())
    }
}

impl Row {
    /// Returns whether the last attempt still waits for the lock. Then the next one will have to wait too.
    pub(crate) fn any_waits(&self) -> bool {
        self.last.lock().upgrade().is_some_and(|last| last.ahead() > 0)
    }

    /// Returns whether another attempt of this client has the lock, or will have it soon.
    pub(crate) fn returns_soon(&self) -> bool {
        self.returns_soon.load(Ordering::Relaxed)
    }

    /// Returns whether `node` is the one by which this client held the lock last, and is released.
    pub(crate) fn has_passed(&self, node: &str) -> bool {
        self.passed.lock().as_deref() == Some(node)
    }

    /// Step 1. Takes the seat of `node`, which has this number. Returns the wait to be told, if there is one.
    pub(crate) fn sit(
        self: &Arc<Row>,
        node: &Arc<Created>,
        number: i32,
        errand: Option<Errand>,
    ) -> (Arc<Seat>, Option<Told>) {
        let seat = Arc::new(Seat {
            row: self.clone(),
            number,
            ahead: AtomicU32::new(1),
            next: Mutex::new(Next::Free),
            is_called: AtomicBool::new(false),
        });
        let before = std::mem::replace(&mut *self.last.lock(), Arc::downgrade(&seat)).upgrade();
        let before = before.filter(|before| before.number < number);
        let told = before.and_then(|before| {
            let distance = (number - before.number) as usize;
            seat.note_ahead(before.ahead() + distance);
            before.seat_next(&seat, node, errand)
        });
        (seat, told)
    }
}

impl Seat {
    /// Step 1. Returns `None` if there are others in between, or if this seat is being given up.
    fn seat_next(
        self: &Arc<Seat>,
        seat: &Arc<Seat>,
        node: &Arc<Created>,
        errand: Option<Errand>,
    ) -> Option<Told> {
        let mut next = self.next.lock();
        let Next::Free = *next else { return None };
        if seat.number - self.number > 1 {
            *next = Next::Apart(Arc::downgrade(seat));
            return None;
        }
        let (sender, told) = oneshot::channel();
        *next = Next::Taken(Waiter { seat: Arc::downgrade(seat), node: node.clone(), errand, told: sender });
        Some(Told { number: seat.number, before: Arc::downgrade(self), told })
    }

    /// Step 4. Calls the next attempts, up to the first whose errand is not `accepted`.
    pub(crate) fn call(&self, mut accepted: impl FnMut(&Errand) -> bool) -> Called {
        let (mut waiters, mut next) = (Vec::new(), self.close());
        while let Next::Taken(waiter) = &next
            && let Some(seat) = waiter.seat.upgrade()
            && waiter.errand.as_ref().is_some_and(&mut accepted)
        {
            seat.is_called.store(true, Ordering::Release);
            if let Next::Taken(waiter) = std::mem::replace(&mut next, seat.close()) {
                waiters.push(waiter);
            }
        }
        Called { waiters, next }
    }

    /// Step 4. Tells the attempts that were called that their errands are done. Nobody is between this seat and the one behind
    /// theirs now.
    pub(crate) fn serve(&self, called: Called) {
        *self.next.lock() = called.next;
        for waiter in called.waiters {
            let _gave_up = waiter.told.send(News::Served);
        }
    }

    /// Returns whether the holder deletes the node, and will tell the attempt.
    pub(crate) fn is_called(&self) -> bool {
        self.is_called.load(Ordering::Acquire)
    }

    pub(crate) fn row(&self) -> &Row {
        &self.row
    }

    /// Notes how many contenders are ahead: none if the node holds the lock.
    pub(crate) fn note_ahead(&self, ahead: usize) {
        if ahead == 0 {
            self.row.held.store(self.number, Ordering::Relaxed);
        }
        self.ahead.store(ahead.try_into().unwrap_or(u32::MAX), Ordering::Relaxed);
    }

    /// Returns how many contenders are ahead at most.
    pub(crate) fn ahead(&self) -> usize {
        let ahead = self.ahead.load(Ordering::Relaxed) as usize;
        // Nobody is left before the node that held the lock last, unless the directory has begun to count again.
        let behind_held = self.number.saturating_sub(self.row.held.load(Ordering::Relaxed));
        if behind_held > 0 { ahead.min(behind_held as usize) } else { ahead }
    }

    /// Lets the next attempts look for themselves at once, up to the first whose node `exists`. They may be too [far](FAR) back to notice
    /// that theirs are gone.
    pub(crate) fn close_missing(&self, exists: impl Fn(&str) -> bool) {
        let mut next = self.close();
        while let Next::Taken(waiter) = next
            && let Some(seat) = waiter.seat.upgrade()
            && !exists(&waiter.node.path)
        {
            next = seat.close();
        }
    }

    /// Step 3. Lets the next attempt look for itself, once the result is dropped.
    fn close(&self) -> Next {
        std::mem::replace(&mut *self.next.lock(), Next::Closed)
    }

    /// Step 3. Notes that the node of this seat no longer holds the lock.
    pub(crate) fn lose(&self) {
        drop(self.close());
    }

    /// Does steps 2, 3 and 5 for `node`, the node of this seat, which held the lock until now. Returns whether it is deleted.
    pub(crate) async fn pass_on(&self, session: &Session, node: &Arc<str>) -> bool {
        // Before the deletion, whose event may arrive ahead of its response.
        *self.row.passed.lock() = Some(node.clone());
        let mut returns_soon = false;
        // The next attempt looks for itself as soon as its wait is dropped, which is before the deletion: that may take long.
        match (self.close(), session.linked_now()) {
            (Next::Taken(Waiter { node: next, told, .. }), Some(link))
                if !told.is_closed() && Box::pin(link.hand_over(node, &next.path)).await.is_ok() =>
            {
                let is_told = told.send(News::Granted).is_ok();
                self.row.returns_soon.store(is_told, Ordering::Relaxed);
                if !is_told {
                    link.note_free(node);
                }
                return true;
            }
            // Without containers, no two nodes of a client are side by side (`session/group_write.rs`).
            (Next::Apart(seat), Some(link))
                if link.has_containers()
                    && seat.upgrade().is_some_and(|seat| seat.number - self.number <= NEAR) =>
            {
                returns_soon = true;
            }
            (_, Some(link)) => link.note_free(node),
            (_, None) => {}
        }
        self.row.returns_soon.store(returns_soon, Ordering::Relaxed);
        false
    }
}

impl Told {
    /// Returns how many contenders are ahead at most.
    pub(crate) fn ahead(&self) -> usize {
        self.before.upgrade().map_or(0, |before| before.ahead()) + 1
    }

    /// Waits for this time at most. Returns `None` after that.
    pub(crate) async fn within(&mut self, time: Duration) -> Option<News> {
        timeout(time, self).await.ok()
    }
}

impl Future for Told {
    type Output = News;

    fn poll(mut self: Pin<&mut Self>, cx: &mut std::task::Context<'_>) -> Poll<News> {
        Pin::new(&mut self.told).poll(cx).map(|news| news.unwrap_or(News::Unclear))
    }
}

impl Drop for Told {
    /// Frees what the seat before keeps for the attempt. Its release needs no proof then.
    fn drop(&mut self) {
        let Some(before) = self.before.upgrade() else { return };
        let mut next = before.next.lock();
        if let Next::Taken(waiter) = &*next
            && waiter.seat.upgrade().is_none_or(|seat| seat.number == self.number)
        {
            *next = Next::Closed;
        }
    }
}
