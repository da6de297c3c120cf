//! Succession: how a mutex passes from one attempt of a client to the next, without a list and without a watch.
//!
//! A directory numbers its children in the order of their creation. So if two nodes in it have the numbers N and N + 1, no contender is
//! between them, and none will ever be.
//!
//! 1. An attempt registers the number of its node. If the node before it is this client's too, the attempt is that one's successor, and
//!    waits for a notice that the lock is its own.
//! 2. The holder releases the lock by one transaction, which deletes its node and checks that the successor's node exists. If the
//!    server applies it, the two nodes were side by side in one directory at that moment, and the first of them held the lock. So
//!    the successor holds it now, and is notified. The check also fails if the successor's node was written to: then another client may
//!    have asked for the lock.
//! 3. In all other cases, the successor lists the queue: when the node before it is deleted in another way, and when the transaction
//!    fails.
//! 4. The holder may do the work for which its successors want the lock, with the same request ([`OwnPosition::claim`]). It deletes their
//!    nodes with that, and notifies them.
//! 5. If the client's next node does not have the next number but is [near](MAX_GAP), the creates of further attempts are deferred, as
//!    after a hand-over (`session/group_commit/succession.rs`). They go out together then, and get consecutive numbers. So while several processes
//!    contend, each soon gets the lock for all its waiting threads in a row, which takes half the requests.
//! 6. A successor that has waited for [`WATCH_AFTER`] watches its own node, or later if it is [far](FAR) back. It needs no watch on the node
//!    before it: the attempt or guard of that one learns of its end, and drops its position. That also tells an attempt far back in time
//!    if its own node or its session is gone.

use std::any::Any;
use std::future::Future;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, AtomicI32, AtomicU32, Ordering};
use std::sync::{Arc, Weak};
use std::task::Poll;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::oneshot;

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

/// The time after which such an attempt checks again how many are ahead.
pub(crate) const POLL_EVERY: Duration = Duration::from_secs(10);

/// The largest distance between two nodes of a client at which the second will have the lock soon: about as many times as a lock is
/// handed over while a create is deferred.
const MAX_GAP: i32 = 8;

/// The positions of one client's nodes, by directory and session.
#[derive(Debug, Default)]
pub(crate) struct Successions(WeakMap<(ZnodePath, i64), OwnPositions>);

impl PerClient for Successions {
    fn for_client(_: &Context) -> Successions {
        Successions::default()
    }
}

/// The positions of one client's nodes in one directory.
#[derive(Debug, Default)]
pub(crate) struct OwnPositions {
    /// The position that was registered last.
    last: Mutex<Weak<OwnPosition>>,
    /// The node by which this client held the lock last, once it is released. No contender is left ahead of it, and none can take
    /// its place: only the node of a write lock can be succeeded, and that registers no position.
    passed: Mutex<Option<Arc<str>>>,
    /// The number of the node by which this client held the lock last.
    held: AtomicI32,
    /// `true` if another attempt of this client got the lock at the last release, or will soon.
    returns_soon: AtomicBool,
}

/// The position of one node, from its creation until it is deleted or given up.
#[derive(Debug)]
pub(crate) struct OwnPosition {
    positions: Arc<OwnPositions>,
    number: i32,
    /// The data of the node, for the messages of its successor.
    identity: Arc<str>,
    /// The number of contenders ahead, or more if some have gone meanwhile. 0 once the node holds the lock.
    ahead: AtomicU32,
    next: Mutex<Next>,
    /// `true` once the holder deletes the node.
    is_claimed: AtomicBool,
}

/// The work for which an attempt wants a lock. The recipe that uses the lock knows its type.
pub(crate) type DelegatedWork = Arc<dyn Any + Send + Sync>;

/// The client's next node behind a position.
#[derive(Debug)]
enum Next {
    Free,
    Taken(Waiter),
    /// The client's next node has this position, further back.
    Apart(Weak<OwnPosition>),
    /// No successor will be notified any more.
    Closed,
}

/// An attempt that waits behind another of its client.
#[derive(Debug)]
pub(crate) struct Waiter {
    position: Weak<OwnPosition>,
    pub(crate) node: Created,
    /// The work for which it wants the lock, if the holder can do that.
    pub(crate) work: Option<DelegatedWork>,
    sender: oneshot::Sender<Notice>,
}

/// A message to a successor from the attempt before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Notice {
    /// The lock is its own.
    Granted,
    /// The holder has done the successor's work, and deleted the successor's node.
    Completed,
    /// It must list the queue.
    Unclear,
}

/// The wait of a successor for its [`Notice`].
pub(crate) struct GrantReceiver {
    number: i32,
    before: Weak<OwnPosition>,
    notice: oneshot::Receiver<Notice>,
}

/// The successors whose work the holder does. If it is dropped, they list the queue.
#[derive(Debug)]
pub(crate) struct Claimed {
    pub(crate) waiters: Vec<Waiter>,
    /// The position behind the last of them.
    next: Next,
}

impl Successions {
    pub(crate) fn positions(&self, session: &Session, directory: &ZnodePath) -> Arc<OwnPositions> {
        self.0.get((directory.clone(), session.id()), |_| OwnPositions::default())
    }
}

impl OwnPositions {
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

    /// Step 1. Registers `node`, which has this number. Returns a receiver too if the node is a successor.
    pub(crate) fn register(
        self: &Arc<OwnPositions>,
        node: &Created,
        number: i32,
        identity: Arc<str>,
        work: Option<DelegatedWork>,
    ) -> (Arc<OwnPosition>, Option<GrantReceiver>) {
        let position = Arc::new(OwnPosition {
            positions: self.clone(),
            number,
            identity,
            ahead: AtomicU32::new(1),
            next: Mutex::new(Next::Free),
            is_claimed: AtomicBool::new(false),
        });
        let before = std::mem::replace(&mut *self.last.lock(), Arc::downgrade(&position)).upgrade();
        let before = before.filter(|before| before.number < number);
        let receiver = before.and_then(|before| {
            let distance = (number - before.number) as usize;
            position.note_ahead(before.ahead() + distance);
            before.set_next(&position, node, work)
        });
        (position, receiver)
    }
}

impl OwnPosition {
    /// Step 1. Returns `None` if there are others in between, or if this position is being given up.
    fn set_next(
        self: &Arc<OwnPosition>,
        position: &Arc<OwnPosition>,
        node: &Created,
        work: Option<DelegatedWork>,
    ) -> Option<GrantReceiver> {
        let mut next = self.next.lock();
        let Next::Free = *next else { return None };
        if position.number - self.number > 1 {
            *next = Next::Apart(Arc::downgrade(position));
            return None;
        }
        let (sender, notice) = oneshot::channel();
        *next = Next::Taken(Waiter { position: Arc::downgrade(position), node: node.clone(), work, sender });
        Some(GrantReceiver { number: position.number, before: Arc::downgrade(self), notice })
    }

    /// Step 4. Claims the work of the successors, up to the first whose work is not `accepted`.
    pub(crate) fn claim(&self, mut accepted: impl FnMut(&DelegatedWork) -> bool) -> Claimed {
        let (mut waiters, mut next) = (Vec::new(), self.close());
        while let Next::Taken(waiter) = &next
            && let Some(position) = waiter.position.upgrade()
            && waiter.work.as_ref().is_some_and(&mut accepted)
        {
            position.is_claimed.store(true, Ordering::Release);
            if let Next::Taken(waiter) = std::mem::replace(&mut next, position.close()) {
                waiters.push(waiter);
            }
        }
        Claimed { waiters, next }
    }

    /// Step 4. Notifies the successors that their work is done. Nobody is between this position and the one behind theirs now.
    pub(crate) fn complete(&self, claimed: Claimed) {
        *self.next.lock() = claimed.next;
        for waiter in claimed.waiters {
            let _gave_up = waiter.sender.send(Notice::Completed);
        }
    }

    /// Returns whether the holder deletes the node, and will notify the attempt.
    pub(crate) fn is_claimed(&self) -> bool {
        self.is_claimed.load(Ordering::Acquire)
    }

    pub(crate) fn positions(&self) -> &OwnPositions {
        &self.positions
    }

    /// Notes how many contenders are ahead: none if the node holds the lock.
    pub(crate) fn note_ahead(&self, ahead: usize) {
        if ahead == 0 {
            self.positions.held.store(self.number, Ordering::Relaxed);
        }
        self.ahead.store(ahead.try_into().unwrap_or(u32::MAX), Ordering::Relaxed);
    }

    /// Returns how many contenders are ahead at most.
    pub(crate) fn ahead(&self) -> usize {
        let ahead = self.ahead.load(Ordering::Relaxed) as usize;
        // Nobody is left before the node that held the lock last, unless the directory has begun to count again.
        let behind_held = self.number.saturating_sub(self.positions.held.load(Ordering::Relaxed));
        if behind_held > 0 { ahead.min(behind_held as usize) } else { ahead }
    }

    /// Lets the successors list the queue at once, up to the first whose node `exists`. They may be too [far](FAR) back to notice
    /// that theirs are gone.
    pub(crate) fn close_missing(&self, exists: impl Fn(&str) -> bool) {
        let mut next = self.close();
        while let Next::Taken(waiter) = next
            && let Some(position) = waiter.position.upgrade()
            && !exists(&waiter.node.path)
        {
            next = position.close();
        }
    }

    /// Step 3. Lets the successor list the queue, once the result is dropped.
    fn close(&self) -> Next {
        std::mem::replace(&mut *self.next.lock(), Next::Closed)
    }

    /// Step 3. Notes that the node of this position no longer holds the lock.
    pub(crate) fn lose(&self) {
        drop(self.close());
    }

    /// Does steps 2, 3 and 5 for `node`, the node of this position, which held the lock until now. Returns whether it is deleted.
    pub(crate) async fn pass_on(&self, session: &Session, node: &Arc<str>) -> bool {
        // Before the deletion, whose event may arrive ahead of its response.
        *self.positions.passed.lock() = Some(node.clone());
        let mut returns_soon = false;
        // The successor lists the queue as soon as its wait is dropped, which is before the deletion: that may take long.
        match (self.close(), session.linked_now()) {
            (Next::Taken(Waiter { node: next, sender, .. }), Some(link))
                if !sender.is_closed()
                    && Box::pin(link.release_to_successor(node, &next.path)).await.is_ok() =>
            {
                let is_notified = sender.send(Notice::Granted).is_ok();
                self.positions.returns_soon.store(is_notified, Ordering::Relaxed);
                if !is_notified {
                    link.note_free(node);
                }
                return true;
            }
            // Without `create2`, no two nodes of a client are side by side (`session/group_commit/write.rs`).
            (Next::Apart(position), Some(link))
                if link.has_create2()
                    && position
                        .upgrade()
                        .is_some_and(|position| position.number - self.number <= MAX_GAP) =>
            {
                returns_soon = true;
            }
            (_, Some(link)) => link.note_free(node),
            (_, None) => {}
        }
        self.positions.returns_soon.store(returns_soon, Ordering::Relaxed);
        false
    }
}

impl GrantReceiver {
    /// Returns the data of the node before.
    pub(crate) fn identity(&self) -> Option<Arc<str>> {
        self.before.upgrade().map(|before| before.identity.clone())
    }

    /// Returns how many contenders are ahead at most.
    pub(crate) fn ahead(&self) -> usize {
        self.before.upgrade().map_or(0, |before| before.ahead()) + 1
    }
}

impl Future for GrantReceiver {
    type Output = Notice;

    fn poll(mut self: Pin<&mut Self>, cx: &mut std::task::Context<'_>) -> Poll<Notice> {
        Pin::new(&mut self.notice).poll(cx).map(|notice| notice.unwrap_or(Notice::Unclear))
    }
}

impl Drop for GrantReceiver {
    /// Frees what the position before keeps for the attempt. Its release needs no proof then.
    fn drop(&mut self) {
        let Some(before) = self.before.upgrade() else { return };
        let mut next = before.next.lock();
        if let Next::Taken(waiter) = &*next
            && waiter.position.upgrade().is_none_or(|position| position.number == self.number)
        {
            *next = Next::Closed;
        }
    }
}
