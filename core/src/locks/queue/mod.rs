//! Queueing for a lock, and waiting for one's turn.
//!
//! 1. Send `create(EPHEMERAL_SEQUENTIAL)` of `<directory>/<prefix with a uuid>` and `getChildren(<directory>)` back to back.
//!    The server answers a session's requests in order, so the list contains the new node: a free lock costs one round
//!    trip. The uuid identifies the attempt even if the replies are lost. If this client has lost the lock before, and its node
//!    may be deleted by now, send the delete of that node ahead (`session/lost_nodes.rs`). If another attempt of this client waits, so
//!    will this one, and there will be time for the list later.
//! 2. If the server answers `NoNode`, create the directory and its parents, then repeat step 1. For the creates of many tasks,
//!    group commit does this.
//! 3. If the connection is lost, send a fence over the new one (`Link::fence`), then look for the uuid. If it is found, go on
//!    with that node. If not, the node was never created and never will be: repeat step 1. If the session is lost, its nodes are
//!    deleted by the server: repeat step 1 with a new session.
//! 4. If no contender in the list has a smaller number, the lock is acquired. The token is the `czxid` of the own node.
//! 5. Otherwise, if the node with the number before is this client's too, wait until its release tells that the lock is acquired
//!    (`locks/seats.rs`). If that takes long, watch the own node meanwhile, unless many are ahead. If the node before goes in another
//!    way, list the directory and go on at step 4. Behind another client's node, watch the nearest predecessor and, since there is time
//!    now, the own node. If the predecessor waits too, and is not this client's node of a mutex, watch the contender ahead of it as well.
//!    If an ACL hides the predecessor or the own node, watch the directory instead, and list it after each change.
//! 6. Wait for an event:
//!    - The contender ahead of the predecessor is deleted. Most often the predecessor holds the lock now, so that its deletion will
//!      be enough. A look at the few nodes that may still be ahead shows it (`gap.rs`). If it does not, list the directory and go on
//!      at step 4. The time for this does not delay the grant.
//!    - The predecessor is deleted. If it was the only contender ahead, or this client held the mutex by it, the lock
//!      is acquired without another request. Otherwise list the directory and go on at step 4.
//!    - The own node is deleted, by another program. Repeat step 1.
//!    - The connection is lost. Send a fence, list the directory and go on at step 4. All attempts of a client share one fence
//!      and one list, and set their watches again a few at a time: there may be thousands, and the lease must be renewed
//!      meanwhile.
//! 7. An attempt that ends at any point without the lock leaves the queue: its node is deleted, through lost connections and in
//!    the background if need be, until it is known to be gone.
//!
//! A thousand attempts may wait at once, and a future has room for the largest state that it is ever in. So the steps before
//! and after the wait, and those that are rare, are boxed while they run.

mod blocker;
mod enqueue;
mod gap;
pub(crate) mod inspect;
mod lists;
pub(crate) mod node_name;
mod order;
mod own_node;
pub(crate) mod position;
mod seated;
mod watches;

use std::sync::Arc;

use crate::context::Context;
use crate::error::{Error, ErrorCode, Result};
use crate::locks::acquire::{self, Attempt};
use crate::locks::guard::Guard;
use crate::locks::held::HeldNode;
use crate::locks::seats::{Errand, News};
use crate::op::{CallOptions, Retry};
use crate::path::{ZnodePath, name_of};
use crate::session::{
    Created, Fault, Grouping, Look, Names, Refusal, Session, Tenant, WatchEvent, watch_over,
};

pub(crate) use blocker::{Blocker, NOT_CONNECTED, identity, is_connected};
use gap::Gap;
use inspect::{Contender, Queue};
use node_name::{Kind, Scheme, are_of_one_client};
use order::Order;
pub(crate) use order::first_contender;
use own_node::OwnNode;
use position::Position;
use watches::{Ahead, WatchedNode, Watches};

/// One attempt to acquire a lock. Dropping it leaves the queue, in the background.
pub(crate) struct LockAttempt {
    context: Arc<Context>,
    directory: ZnodePath,
    scheme: Scheme,
    kind: Kind,
    retry: Retry,
    own_node: Option<OwnNode>,
    on_behind: Option<OnBehind>,
    errand: Option<Errand>,
    blocker: Arc<Blocker>,
}

/// Called whenever others turn out to be ahead, with the number of those that wait too. If it fails, so does the attempt.
type OnBehind = Box<dyn Fn(usize) -> Result<()> + Send + Sync>;

/// The reason for leaving one session's queue without the lock.
enum Interruption {
    /// The node or its session is gone. The attempt may queue again.
    Requeue,
    /// Another try would fail in the same way.
    Fatal(Error),
}

/// The content of a queue, as seen by one attempt.
struct View {
    names: Names,
    /// Set if the names were listed for all attempts that look again after a lost connection.
    look: Option<Arc<Look>>,
}

/// The end of a wait.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Turn {
    /// No contender is left ahead.
    First,
    Reconnected,
    /// The queue must be looked at again.
    Unclear,
}

/// Returns the error of a queue whose numbers do not order its contenders.
fn without_order(directory: &ZnodePath, why: &str) -> Error {
    Error::new(ErrorCode::SequenceExhausted, format!("{}: {why}", directory.as_str()))
}

/// Returns the contender that holds a mutex, or `None` if there is no contender.
///
/// # Errors
/// `SEQUENCE_EXHAUSTED` if the numbers do not order the contenders.
pub(crate) fn only_holder(directory: &ZnodePath, queue: Queue) -> Result<Option<Contender>> {
    let is_holder = |contender: &Contender| contender.is_holder;
    if !queue.iter().any(is_holder) {
        let names: Vec<_> = queue.iter().map(|contender| name_of(&contender.node).to_owned()).collect();
        if let Some(why) = order::disorder(&names) {
            return Err(without_order(directory, &why));
        }
    }
    Ok(queue.contenders.into_iter().find(is_holder))
}

impl From<Error> for Interruption {
    fn from(error: Error) -> Interruption {
        Interruption::Fatal(error)
    }
}

impl LockAttempt {
    pub(crate) fn new(
        context: Arc<Context>,
        directory: ZnodePath,
        scheme: Scheme,
        kind: Kind,
    ) -> LockAttempt {
        LockAttempt {
            context,
            directory,
            scheme,
            kind,
            retry: Retry::UntilDone,
            own_node: None,
            on_behind: None,
            errand: None,
            blocker: Arc::default(),
        }
    }

    /// Sets whether the attempt waits for others and for a connection. By default it does.
    pub(crate) fn retry(mut self, retry: Retry) -> LockAttempt {
        self.retry = retry;
        self
    }

    /// Calls `on_behind` whenever others turn out to be ahead, with the number of those that wait for the lock too. If it fails, so
    /// does the attempt.
    pub(crate) fn on_behind(
        mut self,
        on_behind: impl Fn(usize) -> Result<()> + Send + Sync + 'static,
    ) -> LockAttempt {
        self.on_behind = Some(Box::new(on_behind));
        self
    }

    /// Lets the holder before do the `errand` of this attempt ([`Seat::call`](crate::locks::seats::Seat::call)), if it is of the same
    /// client. Then the attempt ends without the lock.
    pub(crate) fn errand(mut self, errand: Errand) -> LockAttempt {
        self.errand = Some(errand);
        self
    }

    /// Sets the options of the call.
    pub(crate) fn options(self, options: CallOptions) -> LockAttempt {
        let Some(options) = options else { return self };
        let lock = self.subject();
        self.on_behind(move |waiters| options.queue(waiters, &lock))
    }

    /// Returns the contender that the attempt waits for, to be read while it runs.
    pub(crate) fn blocker(&self) -> &Arc<Blocker> {
        &self.blocker
    }

    fn leave_in_background(&mut self) {
        let Some(mut node) = self.own_node.take() else { return };
        if node.session.is_gone() {
            return;
        }
        let directory = self.directory.clone();
        self.context.spawn(async move { node.delete(&directory).await });
    }

    /// Steps 1 to 6 within one session.
    async fn contend(&mut self, session: &Arc<Session>) -> Result<Option<Guard>, Interruption> {
        let _renewal = session.lease_keeper().renew_leases(session);
        let row = self.row(session);
        let lists = !row.as_ref().is_some_and(|row| row.any_waits());
        // The gate of a semaphore serves more callers at once if they arrive early.
        let is_patient =
            !lists && self.errand.is_none() && row.as_ref().is_some_and(|row| row.returns_soon());
        let grouping = match self.kind {
            _ if is_patient => Grouping::Patient,
            Kind::Read => Grouping::Shared,
            _ => Grouping::Separate,
        };
        let (own, mut view) = Box::pin(self.enqueue(session, lists, grouping)).await?;
        let mut told = row.and_then(|row| self.sit(&row, &own));
        let mut watches = Watches::default();
        loop {
            let Some(View { names, mut look }) = view else {
                // Step 5, while the node before is this client's.
                if let Some(waiting) = &mut told {
                    let news = self.wait_to_be_told(session, &own, waiting, &mut watches).await?;
                    told = None;
                    match news {
                        News::Granted if session.is_confirmed() => {
                            return Ok(Some(self.grant(session, &own, watches)));
                        }
                        News::Served => {
                            // The answer to the transaction that deleted it may have been lost.
                            session.ephemerals().note_gone(&own.path);
                            self.own_node = None;
                            return Ok(None);
                        }
                        News::Granted | News::Unclear => {}
                    }
                }
                view = Some(View { names: Box::pin(self.list(session)).await?, look: None });
                continue;
            };
            let ahead = match order::position(&names, name_of(&own.path), self.kind) {
                Position::First if look.is_none() && session.is_confirmed() => {
                    return Ok(Some(self.grant(session, &own, watches)));
                }
                // The list is shared and may be older, or it took so long that the lease ran out. A heartbeat renews that if the
                // session lives; a list does not.
                Position::First => {
                    view = Some(View { names: Box::pin(self.confirm(session)).await?, look: None });
                    continue;
                }
                // Another program deleted the node.
                Position::Missing => {
                    let exists = |node: &str| order::contains(&names, name_of(node));
                    self.seat().inspect(|seat| seat.close_missing(exists));
                    return Err(Interruption::Requeue);
                }
                Position::Ambiguous(why) => return Err(without_order(&self.directory, &why).into()),
                Position::Behind { predecessor, ahead, decisive, second } => {
                    let is_holder = ahead == 1 && names.derived(Order::new).is_holder(&names, &predecessor);
                    self.blocker.set(&predecessor, ahead, is_holder);
                    self.seat().inspect(|seat| seat.note_ahead(ahead));
                    if self.retry.is_never() {
                        return Ok(None);
                    }
                    if let Some(on_behind) = &self.on_behind {
                        on_behind(ahead - names.derived(Order::new).holders(&names, self.kind))?;
                    }
                    // A predecessor of this client is enough for itself: see `has_passed`, which needs a seat.
                    let is_enough =
                        self.seat().is_some() && are_of_one_client(name_of(&own.path), &predecessor);
                    let second = second.filter(|_| !is_enough);
                    let path = |name: String| self.directory.child(&name).into_boxed_str();
                    let gap = match decisive {
                        true => Some(Box::default()),
                        false => self.seat().and_then(|_| Gap::ahead_of(name_of(&own.path), &names)),
                    };
                    Box::new(Ahead { predecessor: path(predecessor), second: second.map(path), gap })
                }
            };
            // The wait and the list may both be long.
            drop(names);
            if told.is_some() {
                view = None;
                continue;
            }
            let turn = self.await_turn(session, &own, ahead, &mut watches, look.take()).await?;
            // An event is no answer to a request, so the lease may have run out. Then the server is asked before the lock counts
            // as acquired.
            if turn == Turn::First && session.is_confirmed() {
                return Ok(Some(self.grant(session, &own, watches)));
            }
            view = Some(match turn {
                Turn::Reconnected => Box::pin(self.look(session)).await?,
                Turn::First | Turn::Unclear => {
                    View { names: Box::pin(self.list(session)).await?, look: None }
                }
            });
        }
    }

    /// Returns whether this client held the mutex by `node` and has released it: then no contender is left ahead of that node.
    fn has_passed(&self, node: &str) -> bool {
        self.seat().is_some_and(|seat| seat.row().has_passed(node))
    }

    /// Steps 5 and 6: waits for an event. Keeps `look` until the watches are set.
    async fn await_turn(
        &self,
        session: &Arc<Session>,
        own: &Created,
        ahead: Box<Ahead>,
        watches: &mut Watches,
        look: Option<Arc<Look>>,
    ) -> Result<Turn, Interruption> {
        if let Some(turn) = Box::pin(self.watch(session, own, ahead, watches, look)).await? {
            return Ok(turn);
        }
        loop {
            let Some((node, event)) = watches.event().await else { return Ok(Turn::Unclear) };
            match (node, event) {
                // Only the connection of that watch has ended. By now the session may have another.
                (_, WatchEvent::LinkEnded) => return Ok(Turn::Reconnected),
                (WatchedNode::Second(Some(gap)), event)
                    if Box::pin(self.is_gap_empty(session, &gap, event)).await =>
                {
                    watches.set_decisive();
                    self.note_holder(watches.predecessor());
                }
                (WatchedNode::Second(_), _) | (_, WatchEvent::Changed) => return Ok(Turn::Unclear),
                (WatchedNode::Own, WatchEvent::Deleted) => return Err(Interruption::Requeue),
                (WatchedNode::Predecessor, WatchEvent::Deleted) => {
                    let is_first = watches.is_decisive() || self.has_passed(watches.predecessor());
                    return Ok(if is_first { Turn::First } else { Turn::Unclear });
                }
            }
        }
    }

    /// Step 5. Returns the end of the wait if there are no watches to wait for.
    async fn watch(
        &self,
        session: &Arc<Session>,
        own: &Created,
        mut ahead: Box<Ahead>,
        watches: &mut Watches,
        look: Option<Arc<Look>>,
    ) -> Result<Option<Turn>, Interruption> {
        let turn = session.turn_to_watch().await;
        let link = session.settled_link().await.map_err(|_| Interruption::Requeue)?;
        let watched = watches.watch(&link, &own.path, &mut ahead).await;
        drop((turn, look));
        let fault = match watched {
            Ok(identity) => {
                identity.into_iter().for_each(|identity| self.blocker.set_identity(identity));
                return Ok(None);
            }
            Err(Fault::Refused(Refusal::NotAuthorized)) => {
                match self.await_change(&link, [&own.path, &ahead.predecessor]).await {
                    Ok(()) => return Ok(Some(Turn::Unclear)),
                    Err(fault) => fault,
                }
            }
            Err(fault) => fault,
        };
        if let Fault::Unknown = fault {
            session.wait_reconnect(&link).await;
            return Ok(Some(Turn::Reconnected));
        }
        Err(self.interruption(fault))
    }

    fn grant(&mut self, session: &Arc<Session>, own: &Created, watches: Watches) -> Guard {
        // From here on the guard is responsible for the node.
        let seat = self.own_node.take().and_then(|node| node.seat);
        self.blocker.clear();
        let hold = HeldNode::begin(session, &own.path, own.czxid as u64);
        if let Some(seat) = seat {
            hold.held_node().take_seat(seat);
        }
        if watches.is_revoke_requested() {
            hold.held_node().request_revoke();
        }
        if watches.has_waited() {
            hold.held_node().begin_watch();
            self.context.spawn(watch_over(hold.held_node().clone(), watches.into_own()));
        }
        Guard::new(self.context.clone(), hold)
    }
}

impl Attempt for LockAttempt {
    async fn acquire(&mut self) -> Result<Option<Guard>> {
        loop {
            let session = self.context.session(self.retry).await?;
            match self.contend(&session).await {
                Ok(guard) => return Ok(guard),
                Err(Interruption::Requeue) => self.leave_in_background(),
                Err(Interruption::Fatal(error)) => return Err(error),
            }
            if self.retry.is_never() {
                return Err(acquire::connection_lost(&self.subject()));
            }
        }
    }

    /// Deletes the attempt's node, if there is or may be one, and returns when it is gone.
    async fn leave(&mut self) {
        if let Some(node) = &mut self.own_node {
            node.delete(&self.directory).await;
            self.own_node = None;
        }
    }

    fn subject(&self) -> String {
        acquire::lock_name(&self.directory)
    }

    fn wait_reason(&self) -> String {
        self.blocker.reason(&self.context)
    }
}

impl Drop for LockAttempt {
    fn drop(&mut self) {
        self.leave_in_background();
    }
}
