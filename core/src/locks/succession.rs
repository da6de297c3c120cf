//! Succession: how a mutex or a write lock passes from one attempt of a client to the next, without a list and without a watch.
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
//! 3. In all other cases, the successor lists the queue: when the node before it is deleted in another way or is downgraded, and
//!    when the transaction fails.
//! 4. If the client's next node is not adjacent but [near](MAX_GAP), the creates of further attempts are deferred, as they are
//!    after step 2 (`session/group_commit/succession.rs`). They are then sent together, and get consecutive numbers. So while
//!    several processes contend, each soon gets the lock for all its waiting threads in a row, which halves the requests.
//! 5. A successor starts to watch its own node after [`WATCH_AFTER`], or later if it is [far](MAX_AHEAD_TO_WATCH) back in the
//!    queue. It never watches its predecessor's node, because the predecessor's attempt or guard notifies it within the process.
//!    That notice also wakes a successor without a watch if its own node or its session is gone.

use std::future::Future;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, AtomicI32, AtomicU32, Ordering};
use std::sync::{Arc, Weak};
use std::task::Poll;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::oneshot;

use crate::context::{Context, PerClient};
use crate::locks::standing::{OnStanding, Standing};
use crate::path::ZnodePath;
use crate::session::{Created, Session};
use crate::util::time::Instant;
use crate::util::weak_map::WeakMap;

/// The time for which an attempt waits without a watch on its node, unless it is [far](MAX_AHEAD_TO_WATCH) back. Meanwhile it
/// does not notice that the node was deleted, that its session has ended, or that another client asks for the lock.
pub(crate) const WATCH_AFTER: Duration = Duration::from_millis(250);

/// An attempt with more than this many contenders ahead does not watch its node yet. Otherwise thousands of waiters would need a
/// watch each, and set it again after every reconnect.
pub(crate) const MAX_AHEAD_TO_WATCH: usize = 100;

/// How often an attempt that is [far](MAX_AHEAD_TO_WATCH) back checks whether it has moved up.
pub(crate) const POSITION_POLL_INTERVAL: Duration = Duration::from_secs(10);

/// The time for which a listing of a [long](MAX_AHEAD_TO_WATCH) queue serves to estimate the positions of further attempts. If
/// each of them listed the queue, the bytes would grow with the square of its length.
const ESTIMATE_FOR: Duration = Duration::from_secs(1);

/// The client's next node is expected to get the lock soon if its sequence number is at most this far behind (step 4). This is
/// roughly the number of times that a lock changes hands while a create is deferred.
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
    /// The node with which this client most recently held and released the lock. No contender is left ahead of that node, so the
    /// contender right behind it is next. A downgraded node is never recorded, because a read lock has its position.
    last_released: Mutex<Option<Arc<str>>>,
    /// The sequence number of the node with which this client most recently held the lock.
    held: AtomicI32,
    /// `true` if another attempt of this client got the lock at the last release, or will soon.
    regains_lock_soon: AtomicBool,
    /// When a listing last showed a single holder, so that all other contenders ahead are waiters.
    listed: Mutex<Option<Instant>>,
}

/// The position of one node, from its creation until it is deleted or given up.
#[derive(Debug)]
pub(crate) struct OwnPosition {
    positions: Arc<OwnPositions>,
    number: i32,
    /// The identity stored in the node. The successor names it in its timeout message.
    identity: Arc<str>,
    /// An upper bound for the number of contenders ahead. 0 once the node holds the lock.
    ahead: AtomicU32,
    next: Mutex<Next>,
    is_downgraded: AtomicBool,
}

/// The client's next node behind a position.
#[derive(Debug)]
enum Next {
    Free,
    Successor(Waiter),
    /// The client's next node is not adjacent, so other contenders may be in between.
    NotAdjacent(Weak<OwnPosition>),
    /// No successor will be notified any more.
    Closed,
}

/// An attempt that waits directly behind another attempt of the same client.
#[derive(Debug)]
struct Waiter {
    position: Weak<OwnPosition>,
    node: Created,
    on_standing: Option<OnStanding>,
    sender: oneshot::Sender<Notice>,
}

/// A message to a successor from the attempt before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Notice {
    /// The successor now holds the lock.
    Granted,
    /// The successor must list the queue to find out.
    Unclear,
}

/// The future through which a successor receives its [`Notice`].
pub(crate) struct GrantReceiver {
    number: i32,
    before: Weak<OwnPosition>,
    notice: oneshot::Receiver<Notice>,
}

impl Successions {
    pub(crate) fn positions(&self, session: &Session, directory: &ZnodePath) -> Arc<OwnPositions> {
        self.0.get((directory.clone(), session.id()), |_| OwnPositions::default())
    }
}

impl OwnPositions {
    /// Returns whether this client's most recent attempt is still waiting for the lock. If so, a new attempt will have to wait
    /// too.
    pub(crate) fn has_waiter(&self) -> bool {
        self.last.lock().upgrade().is_some_and(|last| last.ahead() > 0)
    }

    /// Notes that a listing has just shown this many holders.
    pub(crate) fn note_listing(&self, holders: usize) {
        *self.listed.lock() = (holders == 1).then(Instant::now);
    }

    /// Returns how many waiters a new attempt would have ahead at most, if the queue is long and was [recently](ESTIMATE_FOR)
    /// listed.
    pub(crate) fn estimate_waiters(&self) -> Option<usize> {
        self.listed.lock().filter(|listed| Instant::now() < *listed + ESTIMATE_FOR)?;
        Some(self.last.lock().upgrade()?.ahead()).filter(|waiters| *waiters > MAX_AHEAD_TO_WATCH)
    }

    /// Returns whether another attempt of this client has the lock, or will have it soon.
    pub(crate) fn regains_lock_soon(&self) -> bool {
        self.regains_lock_soon.load(Ordering::Relaxed)
    }

    /// Returns whether `node` is the node with which this client most recently held and released the lock.
    pub(crate) fn was_released(&self, node: &str) -> bool {
        self.last_released.lock().as_deref() == Some(node)
    }

    /// Registers `node`, which has this sequence number (step 1). Also returns a receiver if the node is a successor.
    pub(crate) fn register(
        self: &Arc<OwnPositions>,
        node: &Created,
        number: i32,
        identity: Arc<str>,
        on_standing: Option<OnStanding>,
    ) -> (Arc<OwnPosition>, Option<GrantReceiver>) {
        let position = Arc::new(OwnPosition {
            positions: self.clone(),
            number,
            identity,
            ahead: AtomicU32::new(1),
            next: Mutex::new(Next::Free),
            is_downgraded: AtomicBool::new(false),
        });
        let before = std::mem::replace(&mut *self.last.lock(), Arc::downgrade(&position)).upgrade();
        let before = before.filter(|before| before.number < number);
        let receiver = before.and_then(|before| {
            let distance = (number - before.number) as usize;
            position.note_ahead(before.ahead() + distance);
            before.set_next(&position, node, on_standing)
        });
        (position, receiver)
    }
}

impl OwnPosition {
    /// Makes `position` the successor of this one (step 1). Returns `None` if they are not adjacent, or this position is closed.
    fn set_next(
        self: &Arc<OwnPosition>,
        position: &Arc<OwnPosition>,
        node: &Created,
        on_standing: Option<OnStanding>,
    ) -> Option<GrantReceiver> {
        let mut next = self.next.lock();
        let Next::Free = *next else { return None };
        if position.number - self.number > 1 {
            *next = Next::NotAdjacent(Arc::downgrade(position));
            return None;
        }
        let (sender, notice) = oneshot::channel();
        *next = Next::Successor(Waiter {
            position: Arc::downgrade(position),
            node: node.clone(),
            on_standing,
            sender,
        });
        Some(GrantReceiver { number: position.number, before: Arc::downgrade(self), notice })
    }

    pub(crate) fn positions(&self) -> &OwnPositions {
        &self.positions
    }

    /// Notes how many contenders are ahead: none if the node holds the lock.
    pub(crate) fn note_ahead(&self, ahead: usize) {
        if ahead == 0 {
            self.positions.held.store(self.number, Ordering::Relaxed);
            self.tell_successor(0);
        }
        self.ahead.store(ahead.try_into().unwrap_or(u32::MAX), Ordering::Relaxed);
    }

    /// Tells the successor how many waiters are ahead of it, because it watches none of them.
    pub(crate) fn tell_successor(&self, waiters: usize) {
        let on_standing = match &*self.next.lock() {
            Next::Successor(waiter) => waiter.on_standing.clone(),
            _ => None,
        };
        // Ignore an error. The successor was accepted when it queued, and the queue ahead of it only gets shorter.
        drop(on_standing.map(|on_standing| on_standing.call(Standing { waiters })));
    }

    /// Returns how many contenders are ahead at most.
    pub(crate) fn ahead(&self) -> usize {
        let ahead = self.ahead.load(Ordering::Relaxed) as usize;
        // Tighten the bound: no contender is left ahead of this client's last holder, so the difference in sequence numbers is
        // also an upper bound. Ignore a difference that is not positive, as when the directory was recreated and its numbers
        // restarted.
        let behind_held = self.number.saturating_sub(self.positions.held.load(Ordering::Relaxed));
        if behind_held > 0 { ahead.min(behind_held as usize) } else { ahead }
    }

    /// Wakes the successors whose nodes have been deleted, stopping at the first whose node `exists`. A successor that is
    /// [far](MAX_AHEAD_TO_WATCH) back has no watch, so it would not notice the deletion by itself.
    pub(crate) fn wake_deleted_successors(&self, exists: impl Fn(&str) -> bool) {
        let mut next = self.close();
        while let Next::Successor(waiter) = next
            && let Some(position) = waiter.position.upgrade()
            && !exists(&waiter.node.path)
        {
            next = position.close();
        }
    }

    /// Detaches the successor, and returns it. Dropping the result makes the successor list the queue (step 3).
    fn close(&self) -> Next {
        std::mem::replace(&mut *self.next.lock(), Next::Closed)
    }

    /// Makes the successor list the queue, because this node has lost the lock (step 3).
    pub(crate) fn lose(&self) {
        drop(self.close());
    }

    /// Makes the successor list the queue, because a read lock is about to share this position and may outlast it (step 3).
    pub(crate) fn downgrade(&self) {
        self.is_downgraded.store(true, Ordering::Release);
        drop(self.close());
    }

    /// Tries to pass the lock from the just released `node` to its successor (steps 2 to 4). Returns `true` if that deleted
    /// `node`. Otherwise the caller must delete it.
    pub(crate) async fn pass_on(&self, session: &Session, node: &Arc<str>) -> bool {
        // Record the release before sending the delete, whose watch event may arrive before its response.
        *self.positions.last_released.lock() =
            (!self.is_downgraded.load(Ordering::Acquire)).then(|| node.clone());
        let mut regains_lock_soon = false;
        // Every arm but the first drops the successor's sender. The successor then lists the queue at once, without waiting for
        // the delete.
        match (self.close(), session.linked_now()) {
            (Next::Successor(Waiter { node: next, sender, .. }), Some(link))
                if !sender.is_closed()
                    && Box::pin(link.release_to_successor(node, &next.path)).await.is_ok() =>
            {
                let is_notified = sender.send(Notice::Granted).is_ok();
                self.positions.regains_lock_soon.store(is_notified, Ordering::Relaxed);
                if !is_notified {
                    link.flush_deferred_creates(node);
                }
                return true;
            }
            // Keep deferring creates (step 4).
            (Next::NotAdjacent(position), Some(_))
                if position.upgrade().is_some_and(|position| position.number - self.number <= MAX_GAP) =>
            {
                regains_lock_soon = true;
            }
            (_, Some(link)) => link.flush_deferred_creates(node),
            (_, None) => {}
        }
        self.positions.regains_lock_soon.store(regains_lock_soon, Ordering::Relaxed);
        false
    }
}

impl GrantReceiver {
    /// Returns the identity stored in the predecessor's node.
    pub(crate) fn identity(&self) -> Option<Arc<str>> {
        self.before.upgrade().map(|before| before.identity.clone())
    }

    /// Returns how many contenders are ahead at most.
    pub(crate) fn max_ahead(&self) -> usize {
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
    /// Unregisters this attempt as a successor, so that its predecessor releases the lock with a plain delete.
    fn drop(&mut self) {
        let Some(before) = self.before.upgrade() else { return };
        let mut next = before.next.lock();
        if let Next::Successor(waiter) = &*next
            && waiter.position.upgrade().is_none_or(|position| position.number == self.number)
        {
            *next = Next::Closed;
        }
    }
}
