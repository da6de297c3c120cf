//! The lease keeper renews the lease of a session while a node is held or a caller is next in line, and reports losses in time.
//!
//! Its tasks are:
//! 1. **Heartbeats.** It sends a write that changes nothing when the last write that extended the lease is an eighth of the
//!    session timeout old (`link/lease.rs`). Waiters that are not next in line need no lease, because they
//!    [confirm](Session::confirm) the session before their grant. If there are only such waiters, it just checks that the
//!    server reaches the leader, so that the session does not expire and cost them their places.
//! 2. **Watches.** It watches every node that has been held for longer than [`WATCH_AFTER`], because another client may delete
//!    it. A node with a listener is watched much earlier.
//! 3. **Losses.** It declares every node lost when the session ends. When only the lease ends, each node
//!    [decides](TrackedNode::check_lease) whether that is a loss. This runs on a thread of its own ([`Runtime::for_losses`]), so
//!    that a busy worker cannot delay it.
//!
//! A node is [provisional](LeaseKeeper::set_provisional) if an acquire holds it only as a step towards its grant, like the
//! first locks of a multi-mutex. No user code relies on that node yet, so it is not lost when the lease ends, and
//! the acquire keeps its place.

use std::any::Any;
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use tokio::sync::Notify;

use super::{BatchedLink, Fault, Link, LinkState, Loss, LossHandlers, Refusal, Session, Watch, WatchEvent};
use crate::runtime::{Runtime, restarted, spawn};
use crate::util::hash::FastMap;
use crate::util::time::BootInstant;

/// The data that another client writes into a lock's node to ask for the lock. The first is written by Curator's `Revoker`,
/// the second by the recipe in ZooKeeper's manual.
pub(crate) const REVOCATIONS: [&[u8]; 2] = [b"__REVOKE__", b"unlock"];

/// The age from which a held node is watched, so that a short critical section does not pay for a watch.
const WATCH_AFTER: Duration = Duration::from_secs(1);

/// The age from which a held node is watched if the program listens for its loss.
const WATCH_AFTER_WITH_LISTENER: Duration = Duration::from_millis(50);

/// The longest time between two checks while a node is held or a caller waits.
const MAX_CHECK_INTERVAL: Duration = Duration::from_millis(200);

const DRAIN_CHECK_INTERVAL: Duration = Duration::from_millis(10);

/// The session's view of a held node. It is a trait, so that the session does not depend on `locks/`.
pub(crate) trait TrackedNode: Any + fmt::Debug + Send + Sync {
    /// Returns the session that the node depends on.
    fn session(&self) -> &Arc<Session>;

    /// Returns the path of the node.
    fn node(&self) -> &Arc<str>;

    /// Returns how long the node has been held.
    fn age(&self) -> Duration;

    /// Returns whether somebody listens for a loss of the node, or for a request to release it.
    fn has_listener(&self) -> bool;

    /// Returns whether the node is held: neither released nor lost.
    fn is_current(&self) -> bool;

    /// Returns whether the lock is lost, but its node must stay for the code that runs under it.
    fn is_kept(&self) -> bool;

    /// Returns whether code runs under the node that must keep it, even if the client is closed.
    fn outlasts_close(&self) -> bool;

    /// Waits until a node that [outlasts the close](TrackedNode::outlasts_close) may be deleted.
    fn unused(self: Arc<Self>) -> BoxFuture<'static, ()>;

    /// Records whether the session of a closed client still has to delete the node (`orphans/closed_session.rs`).
    fn set_delete_pending(&self, is_pending: bool);

    /// Records that a node which has outlasted the close of its client is gone.
    fn note_loss_after_close(&self, loss: Loss);

    /// Notes that the node is being watched. Returns `false` if it was already.
    fn begin_watch(&self) -> bool;

    /// Returns the handlers of the node's loss that have not returned yet.
    fn loss_handlers(&self) -> &LossHandlers;

    /// Declares the node lost, unless it has been released or lost before.
    fn lose(self: Arc<Self>, loss: Loss);

    /// Declares the node lost if the lease is over, unless that can wait for the program's next check (`locks/held/lapse.rs`).
    fn check_lease(self: Arc<Self>);

    /// Records that the node is held during a lapse of the lease.
    fn note_lapse(&self);

    /// Tells a node that was held during a lapse that a call of the same client is about to wait for it.
    fn note_own_waiter(&self);

    /// Notes that another client asks for the lock.
    fn request_revoke(&self);

    /// Notes the version at which the node was read. A new one means that another client may have asked a question, so this returns
    /// the answer.
    fn note_version(&self, version: i32) -> Option<Reply>;
}

/// A holder's answer to `zkcoord why`, and the node that it goes into.
pub(crate) struct Reply {
    pub(crate) mailbox: String,
    pub(crate) text: String,
}

impl Reply {
    /// Ignores a failure. There is no mailbox if the asker has gone, or if the write was no question.
    pub(super) async fn send(self, link: &Link) {
        let _unanswered = link.set(&self.mailbox, self.text.as_bytes()).await;
    }
}

/// The held nodes and the waiters of one session.
#[derive(Debug, Default)]
pub(crate) struct LeaseKeeper {
    held: Mutex<TrackedNodes>,
    waiting: AtomicUsize,
    /// The number of waiters that are next in line.
    next: AtomicUsize,
    /// Wakes the keeper when it is no longer idle.
    wake: Notify,
    /// Wakes the task that reports losses when a node is held.
    wake_loss_reporter: Notify,
    has_loss_reporter: AtomicBool,
}

/// The held nodes, by their [`key`].
#[derive(Debug, Default)]
struct TrackedNodes {
    leased: FastMap<usize, NumberedNode>,
    provisional: FastMap<usize, NumberedNode>,
    last_number: u64,
}

/// A held node with its place in the order in which the nodes were granted.
type NumberedNode = (u64, Arc<dyn TrackedNode>);

/// Sorts nodes in the order of their grants. The maps are keyed by memory address, whose order would differ from run to run.
fn in_grant_order(nodes: impl Iterator<Item = NumberedNode>) -> Vec<Arc<dyn TrackedNode>> {
    let mut nodes: Vec<_> = nodes.collect();
    nodes.sort_unstable_by_key(|(number, _)| *number);
    nodes.into_iter().map(|(_, tracked)| tracked).collect()
}

impl LeaseKeeper {
    /// Tracks a held node until it is lost or [removed](LeaseKeeper::remove).
    pub(crate) fn track(&self, tracked: Arc<dyn TrackedNode>) {
        let first = {
            let mut held = self.held.lock();
            held.last_number += 1;
            let numbered = (held.last_number, tracked.clone());
            held.leased.insert(key(&*tracked), numbered);
            held.leased.len() == 1
        };
        if first {
            self.wake.notify_one();
            self.start_loss_reporter(tracked.session());
        }
        // Wake `report_losses` for every new node, not only for the first, because during a lapse it is idle even though nodes
        // are held.
        self.wake_loss_reporter.notify_one();
        // Report the loss here if the session has ended, because the loss task may have exited already.
        if tracked.session().is_gone() {
            self.lose_all();
        }
    }

    /// Forgets a node that has been released or lost.
    pub(crate) fn remove(&self, tracked: &dyn TrackedNode) {
        let mut held = self.held.lock();
        if held.leased.remove(&key(tracked)).is_none() {
            held.provisional.remove(&key(tracked));
        }
    }

    /// Sets whether a held node is provisional, so that it is not lost when the lease ends.
    pub(crate) fn set_provisional(&self, tracked: &dyn TrackedNode, is_provisional: bool) {
        let TrackedNodes { leased, provisional, .. } = &mut *self.held.lock();
        let (from, to) = if is_provisional { (leased, provisional) } else { (provisional, leased) };
        to.extend(from.remove_entry(&key(tracked)));
        if !is_provisional {
            self.wake_loss_reporter.notify_one();
        }
    }

    /// Declares all provisional nodes lost, which makes the acquires that hold them start over.
    pub(super) fn give_up_provisional(&self) {
        let provisional = std::mem::take(&mut self.held.lock().provisional);
        in_grant_order(provisional.into_values())
            .into_iter()
            .for_each(|tracked| tracked.lose(Loss::Resigned));
    }

    /// Returns all held nodes.
    pub(super) fn tracked_nodes(&self) -> Vec<Arc<dyn TrackedNode>> {
        let held = self.held.lock();
        in_grant_order(held.leased.values().chain(held.provisional.values()).cloned())
    }

    fn start_loss_reporter(&self, session: &Arc<Session>) {
        if self.has_loss_reporter.swap(true, Ordering::AcqRel) {
            return;
        }
        // If the thread cannot be started, fall back to the worker, which reports losses late when it is busy.
        let runtime =
            Runtime::for_losses().inspect_err(|error| tracing::warn!(%error, "losses may be reported late"));
        if let Ok(runtime) = runtime.or_else(|_| Runtime::get()) {
            let session = session.clone();
            runtime.spawn(restarted(move || report_losses(session.clone())));
        }
    }

    fn is_idle(&self) -> bool {
        !self.needs_lease() && self.waiting.load(Ordering::Acquire) == 0
    }

    fn needs_lease(&self) -> bool {
        let held = self.held.lock();
        !held.leased.is_empty() || !held.provisional.is_empty() || self.next.load(Ordering::Acquire) > 0
    }

    pub(super) fn has_leased_nodes(&self) -> bool {
        !self.held.lock().leased.is_empty()
    }

    /// Returns the held nodes that depend on the lease.
    pub(super) fn leased(&self) -> Vec<Arc<dyn TrackedNode>> {
        in_grant_order(self.held.lock().leased.values().cloned())
    }

    /// Declares all held nodes lost, because the session has ended.
    fn lose_all(&self) {
        self.tracked_nodes().into_iter().for_each(|tracked| tracked.lose(Loss::SessionGone));
    }

    /// Returns the nodes to be watched from now on, and notes them as watched.
    fn begin_watches(&self) -> Vec<Arc<dyn TrackedNode>> {
        let needs_watch = |(_, tracked): &&NumberedNode| {
            let after = if tracked.has_listener() { WATCH_AFTER_WITH_LISTENER } else { WATCH_AFTER };
            tracked.age() >= after && tracked.begin_watch()
        };
        let held = self.held.lock();
        in_grant_order(held.leased.values().chain(held.provisional.values()).filter(needs_watch).cloned())
    }
}

fn key(tracked: &dyn TrackedNode) -> usize {
    std::ptr::from_ref(tracked).cast::<()>() as usize
}

/// A caller that waits for a lock in this session.
#[derive(Debug)]
pub(crate) struct Waiting<'a> {
    lease_keeper: &'a LeaseKeeper,
    is_next: bool,
}

impl Waiting<'_> {
    pub(crate) fn new(session: &Session) -> Waiting<'_> {
        let lease_keeper = &session.lease_keeper;
        if lease_keeper.waiting.fetch_add(1, Ordering::AcqRel) == 0 {
            lease_keeper.wake.notify_one();
        }
        Waiting { lease_keeper, is_next: false }
    }

    /// Marks the caller as next in line. The lease is renewed from now on, so that a watch event alone can grant the lock.
    pub(crate) fn set_next_in_line(&mut self) {
        if !std::mem::replace(&mut self.is_next, true)
            && self.lease_keeper.next.fetch_add(1, Ordering::AcqRel) == 0
        {
            self.lease_keeper.wake.notify_one();
        }
    }
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        self.lease_keeper.waiting.fetch_sub(1, Ordering::AcqRel);
        self.lease_keeper.next.fetch_sub(self.is_next.into(), Ordering::AcqRel);
    }
}

/// Reports the losses of one session, until the session has ended.
async fn report_losses(session: Arc<Session>) {
    let (lease_keeper, lease) = (&session.lease_keeper, &session.lease);
    let gone = session.gone();
    tokio::pin!(gone);
    // Start with a check, because after a restart of this task nodes may already be held.
    let mut is_idle = false;
    loop {
        // Wake up regularly, because on Linux timers stop while the machine is suspended, but the lease keeps running out.
        let pause = lease.remaining().min(MAX_CHECK_INTERVAL);
        tokio::select! {
            () = &mut gone => break,
            () = lease_keeper.wake_loss_reporter.notified(), if is_idle => {}
            () = lease.changed() => {}
            () = tokio::time::sleep(pause), if !is_idle => {}
        }
        if lease.is_valid() {
            // Go idle only after a full pause, so that a series of short holds wakes this thread once per pause and not once per
            // hold.
            is_idle = !is_idle && !lease_keeper.has_leased_nodes();
        } else {
            session.note_lapse();
            lease_keeper.leased().into_iter().for_each(TrackedNode::check_lease);
            // Go idle until the lease is renewed. Check the lease once more, because a renewal just before `note_lapse` does
            // not wake this task.
            is_idle = !lease.is_valid();
        }
    }
    lease_keeper.lose_all();
}

/// Renews the lease of one session, until the session has ended.
pub(super) async fn renew_lease(session: Arc<Session>) {
    let lease_keeper = &session.lease_keeper;
    let gone = session.gone();
    tokio::pin!(gone);
    let mut link_state = session.link_state.subscribe();
    // The link number and the send time of the last heartbeat.
    let mut last_heartbeat: Option<(u64, BootInstant)> = None;
    let mut last_ping = None;
    loop {
        // Read every time, because a server may grant another session timeout on a reconnect.
        let period = session.lease.shortest_timeout() / 8;
        // Check twice per period, so that a heartbeat is sent at most one period after the last.
        let interval = (period / 2).clamp(Duration::from_millis(5), MAX_CHECK_INTERVAL);
        let idle = lease_keeper.is_idle();
        // Ignore wake-ups while the lease is fresh. The next timed check is early enough, and short holds would wake this task
        // constantly.
        let is_stale = session.lease.needs_heartbeat(None, period);
        tokio::select! {
            () = &mut gone => return,
            () = lease_keeper.wake.notified(), if idle || is_stale => link_state.mark_unchanged(),
            // Check right after a reconnect, because little of the lease may be left and the handshake does not extend it.
            _ = link_state.changed(), if !idle => {}
            () = tokio::time::sleep(interval), if !idle => {}
        }
        if let Some(link) = session.linked_now().filter(|_| !lease_keeper.is_idle()) {
            // Time the next heartbeat from when the last one was sent, even if it is still unanswered, so that the client is
            // never silent for more than one period (`lease.rs`).
            let last = last_heartbeat.filter(|(number, _)| *number == link.number()).map(|(_, sent)| sent);
            if !lease_keeper.needs_lease() {
                // Ping the leader even if reads are succeeding. A server answers reads locally, so they do not show that it can
                // reach the leader.
                if session.lease.needs_heartbeat(last_ping, 2 * period) {
                    last_ping = Some(BootInstant::now());
                    spawn(Arc::<Link>::clone(&link).ping_leader());
                }
            } else if session.lease.needs_heartbeat(last, period.saturating_sub(interval)) {
                last_heartbeat = Some((link.number(), BootInstant::now()));
                spawn(send_heartbeat(link));
            } else if should_lift_cap(&link) {
                drain_and_cut(&session, link).await;
            }
        }
        for tracked in lease_keeper.begin_watches() {
            spawn(restarted(move || watch_held_node(tracked.clone(), None)));
        }
    }
}

async fn send_heartbeat(link: Arc<BatchedLink>) {
    // Reconnect if the heartbeat fails. A leader that believes that the session has moved refuses every write over this link.
    if let Err(Fault::Unknown) = link.heartbeat().await {
        link.cut();
    }
}

/// Returns whether to reconnect because a long silence still caps the lease. Only a handshake lifts the cap early
/// (`link/lease.rs`), and without one, two pauses of the server would add up. The server must be fast again, and the link not
/// new, so that a slow server gets no series of handshakes.
fn should_lift_cap(link: &Link) -> bool {
    let timeout = link.session_timeout();
    let is_fast = || {
        let has_recent_write = !link.lease().needs_heartbeat(None, timeout / 8);
        has_recent_write && link.write_latency().is_some_and(|latency| latency < timeout / 40)
    };
    link.age() > timeout / 4 && link.lease().is_capped_by_long_silence() && is_fast()
}

/// Ends a healthy link once its requests are answered, so that no write is left with an unknown outcome. New calls wait for the
/// next link.
async fn drain_and_cut(session: &Session, link: Arc<BatchedLink>) {
    session.set_link_state(LinkState::Silent(link.clone()));
    let drained = async {
        while link.awaits_response() && !link.has_ended() {
            tokio::time::sleep(DRAIN_CHECK_INTERVAL).await;
        }
    };
    let _drained_or_slow = tokio::time::timeout(link.session_timeout() / 8, drained).await;
    // A session that is being closed needs its link for the close request.
    if !session.is_gone() {
        link.cut();
    }
}

/// Watches a held node, and declares it lost when another client deletes it. `watch` is an existing watch on the node, if one
/// was set while the node waited in its queue.
///
/// Setting the watch is boxed to keep this future small, because thousands of nodes may be held.
pub(crate) async fn watch_held_node(tracked: Arc<dyn TrackedNode>, mut watch: Option<Watch>) {
    loop {
        let event = match &mut watch {
            // Keep waiting after a release too. The delete fires the watch, whereas removing the watch would cost a request.
            Some(watch) => watch.wait().await,
            None if !tracked.is_current() && !tracked.is_kept() => return,
            None => match Box::pin(set_watch(&*tracked)).await {
                Some(Ok(set)) => {
                    watch = Some(set);
                    continue;
                }
                Some(Err(event)) => event,
                None => return,
            },
        };
        watch = None;
        if event == WatchEvent::Deleted {
            tracked.clone().lose(Loss::NodeDeleted);
        }
    }
}

/// Begins to watch a node that was lost before it was old enough, if it then stays for its code. Never finishes.
pub(crate) async fn watch_kept_node(tracked: Arc<dyn TrackedNode>) {
    tokio::time::sleep(WATCH_AFTER).await;
    if tracked.begin_watch() {
        spawn(watch_held_node(tracked, None));
    }
    std::future::pending::<()>().await;
}

/// Sets a watch on a held node. Returns the event instead if the node is already gone or the link ends, and `None` if the node
/// cannot be watched.
async fn set_watch(tracked: &dyn TrackedNode) -> Option<Result<Watch, WatchEvent>> {
    let session = tracked.session();
    let turn = session.watch_permit().await;
    // Wait until the server has caught up, because a server that does not know the node yet would report it as deleted.
    let link = session.caught_up_link().await.ok()?;
    let watched = link.watch_entry(tracked.node()).await;
    drop(turn);
    match watched {
        Ok((entry, watch)) => {
            if let Some(reply) = tracked.note_version(entry.version) {
                spawn(async move { reply.send(&link).await });
            }
            if REVOCATIONS.contains(&entry.data.as_slice()) {
                tracked.request_revoke();
            }
            Some(Ok(watch))
        }
        Err(Fault::Refused(Refusal::NoNode)) => Some(Err(WatchEvent::Deleted)),
        Err(Fault::Unknown) => {
            session.wait_reconnect(&link).await;
            Some(Err(WatchEvent::LinkEnded))
        }
        Err(fault) => {
            tracing::warn!(
                node = &**tracked.node(),
                ?fault,
                "cannot watch the node of a held lock; its deletion would go unnoticed"
            );
            None
        }
    }
}

/// Constructors and accessors for the models in `tests/verification/threads`, which run without a server.
#[cfg(threads)]
impl Session {
    /// Returns a session that has just lost its connection.
    pub(crate) fn unlinked(timeout: Duration) -> Arc<Session> {
        let lease = Arc::new(super::Lease::new(timeout, BootInstant::now()));
        lease.extend(BootInstant::now());
        Arc::new(Session {
            id: 1,
            lease,
            ephemerals: Arc::default(),
            link_state: tokio::sync::watch::Sender::new(LinkState::Unlinked),
            is_closed: AtomicBool::new(false),
            contact_after_close: Default::default(),
            has_overdue_delete: Default::default(),
            lease_keeper: LeaseKeeper::default(),
            lapses: Default::default(),
            lost_nodes: Default::default(),
            grace_period: None,
            late_creates: Default::default(),
            slow_period: Default::default(),
            first_link: 0,
            confirming: Default::default(),
            listings: Default::default(),
            watch_permits: tokio::sync::Semaphore::new(1),
        })
    }

    pub(crate) fn lease(&self) -> &super::Lease {
        &self.lease
    }

    pub(crate) fn expire(&self) {
        self.abandon();
    }
}
