//! Queueing for a lock, and waiting for one's turn.
//!
//! 1. Send `create(EPHEMERAL_SEQUENTIAL)` of `<directory>/<prefix with a uuid>` and `getChildren(<directory>)` back to back. The
//!    server answers a session's requests in order, so the list contains the new node: a free lock costs one round trip. The uuid
//!    identifies the attempt even if the replies are lost. If this client has lost the lock before and the lost node is ready to
//!    be deleted, send that delete first (`session/orphans/lost_nodes.rs`). If another attempt of this client is already waiting,
//!    skip the listing for now, because this attempt must wait too. A call that needs its position skips it only in a long
//!    queue. The nodes of one client get the order of its calls (`call_order.rs`). If it has very many waiters, the attempt
//!    first waits in the process (`waiter_budget.rs`).
//! 2. If the directory is missing, group commit creates it in one transaction with the node, which is then first without a list. If
//!    that fails with `NoNode`, create the directory and its parents, then repeat step 1.
//! 3. If the connection is lost, send a quorum sync over the new one (`Link::quorum_sync`), then look for the uuid. If it is found, go on
//!    with that node. If not, the node was never created and never will be: repeat step 1. If the session is lost, its nodes are
//!    deleted by the server: repeat step 1 with a new session.
//! 4. If no contender in the list has a smaller number, the lock is acquired. The token is the `czxid` of the own node.
//! 5. Otherwise, wait for the *predecessor*, the nearest contender ahead. If it belongs to this client and has the preceding
//!    sequence number, wait for its release to pass the lock on (`locks/succession.rs`). During a long wait, also watch the
//!    attempt's own node, unless many contenders are ahead. If that predecessor ends without passing the lock on, list the
//!    directory and go on at step 4. Behind any other predecessor, watch both the predecessor and the attempt's own node. If the
//!    predecessor is itself waiting, and is not a mutex node of this client, also watch the contender ahead of it. If an ACL
//!    hides the predecessor or the attempt's node, watch the directory instead, and list it after each change.
//! 6. Wait for an event:
//!    - The contender ahead of the predecessor is deleted. Usually the predecessor now holds the lock, so this attempt is next.
//!      Confirm that by reading the few nodes that may still be ahead (`gap.rs`). If that is inconclusive, list the directory and
//!      go on at step 4. These reads happen while the predecessor holds the lock, so they do not delay the grant.
//!    - The predecessor is deleted. If it was the only contender ahead, or this client has just released it as the holder, the
//!      lock is acquired without another request. Otherwise list the directory and go on at step 4.
//!    - The own node is deleted, by another program. Repeat step 1.
//!    - The connection is lost. Send a quorum sync, list the directory and go on at step 4. All attempts of a client share one quorum sync
//!      and one list, and set their watches again a few at a time: there may be thousands, and the lease must be renewed
//!      meanwhile.
//! 7. An attempt that ends at any point without the lock leaves the queue: its node is deleted, through lost connections and in
//!    the background if need be, until it is known to be gone.
//!
//! A future is as large as its largest state, and a thousand attempts may be waiting at once. To keep them small, the rare steps
//! and the steps before and after the wait are boxed.

mod behind_own;
mod blocker;
mod call_order;
mod enqueue;
mod gap;
mod gate;
pub(crate) mod inspect;
pub(crate) mod node_name;
mod order;
mod own_node;
pub(crate) mod position;
#[cfg(any(test, fuzzing))]
pub(crate) mod property;
mod queued;
mod waiter_budget;
mod watches;

use std::sync::Arc;

use crate::context::Context;
use crate::error::{Error, ErrorCode, Result};
use crate::locks::acquire::{self, Attempt};
use crate::locks::guard::Guard;
use crate::locks::standing::{OnStanding, Standing};
use crate::locks::succession::{GrantReceiver, OwnPosition};
use crate::locks::wait_reason::WaitReason;
use crate::op::{CallOptions, Retry};
use crate::path::{ZnodePath, name_of};
use crate::runtime::OwnedTask;
use crate::session::{Fault, Names, Refusal, Search, Session, SharedListing, Waiting};

pub(crate) use blocker::{Blocker, identity, is_connected};
use call_order::{Place, Ticket};
pub(crate) use gate::Gate;
pub(crate) use inspect::without_lookalikes;
use inspect::{Contender, Queue};
use node_name::{ContenderName, Kind, Scheme};
use own_node::OwnNode;
use queued::Queued;
use watches::{Ahead, Watches};

/// The reason for a timeout of a call that has not reached the servers because of others.
pub(crate) const BEHIND_OWN_CALL: &str = "queued behind an earlier call of this client";

/// One attempt to acquire a lock. Dropping it leaves the queue, in the background.
pub(crate) struct LockAttempt {
    context: Arc<Context>,
    directory: ZnodePath,
    /// `None` if the program could have named a scheme, and has not.
    scheme: Option<Scheme>,
    kind: Kind,
    /// The data of its node. By default the identity of the client.
    pub(crate) identity: Arc<str>,
    /// How the next create looks for missing directories.
    pub(crate) search: Search,
    /// The number of directories that were created in one transaction with the attempt's latest node.
    pub(crate) created_directories: usize,
    /// Set if the directory is the gate of a semaphore.
    pub(crate) gate: Option<Box<Gate>>,
    ticket: Option<Ticket>,
    admission: Admission,
    retry: Retry,
    own_node: Option<OwnNode>,
    on_standing: Option<OnStanding>,
    /// The options of the call, if they depend on its position.
    options: CallOptions,
    /// `false` if the attempt takes no part in succession, because each of its standings must come from a listing.
    has_succession: bool,
    blocker: Arc<Blocker>,
    /// The task that frees the guards which a close of this process has kept at this lock.
    taking_back: Option<OwnedTask>,
}

/// Whether an attempt counts among its client's waiters (`waiter_budget.rs`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Admission {
    None,
    Parked,
    Admitted,
}

/// The reason for leaving one session's queue without the lock.
enum Interruption {
    /// The node or its session is gone. The attempt may queue again.
    Requeue,
    /// The attempt fails with this error, because a retry would fail in the same way.
    Fatal(Error),
}

/// A listing of the lock's directory, as seen by one attempt.
struct View {
    names: Names,
    /// Set if the names were listed for all attempts of the client, after a lost connection.
    shared: Option<Arc<SharedListing>>,
}

/// The state of an attempt whose node is in the queue. It has a [`GrantReceiver`] while the node before is this client's too.
enum State {
    /// The directory must be listed.
    Listing,
    /// The connection was lost. All attempts of the client share the next listing.
    Reconnected,
    /// The attempt seems to be first, but the lease has run out or the listing was shared and may be stale. It must confirm the
    /// lease and list again.
    Confirming(Option<GrantReceiver>),
    /// The directory was listed, and the attempt must find its position (step 4).
    Listed(View, Option<GrantReceiver>),
    /// The attempt waits behind the adjacent node, which is this client's (step 5).
    BehindOwn(GrantReceiver),
    /// The attempt waits behind any other node (steps 5 and 6). It keeps a shared listing until its watches are set.
    BehindOther(Box<Ahead>, Option<Arc<SharedListing>>),
    /// No contender is ahead, and the lease is valid.
    Granted,
    /// The attempt ends without the lock, because it tries only once.
    Ended,
}

/// Returns the error for a queue whose sequence numbers no longer define an order.
fn sequence_exhausted(directory: &ZnodePath, why: &str) -> Error {
    Error::new(ErrorCode::SequenceExhausted, format!("{}: {why}", directory.as_str()))
}

/// Checks that the number of a contender defines its order.
///
/// # Errors
/// `SEQUENCE_EXHAUSTED` if it does not.
pub(crate) fn check_sequence(directory: &ZnodePath, contender: &ContenderName<'_>) -> Result<()> {
    match position::is_sequence_exhausted(contender.sequence) {
        true => Err(sequence_exhausted(directory, &position::why_exhausted(contender.name))),
        false => Ok(()),
    }
}

/// Returns the error for a queue that kazoo uses too, and in which it would overlook this client's nodes.
fn shared_with_kazoo(directory: &ZnodePath) -> Error {
    let message = format!(
        "lock {}: kazoo uses it too, and does not see the nodes of the default scheme, so both could hold it; set the option \
         scheme to \"kazoo\", or to \"curator\" if kazoo's Lock has extra_lock_patterns=[\"-lock-\"]",
        directory.as_str()
    );
    Error::new(ErrorCode::InvalidArgument, message)
}

/// Returns the contender that holds a mutex, or `None` if there is no contender.
///
/// # Errors
/// `SEQUENCE_EXHAUSTED` if the numbers do not order the contenders.
pub(crate) fn only_holder(directory: &ZnodePath, queue: Queue) -> Result<Option<Contender>> {
    let is_holder = |contender: &Contender| contender.is_holder;
    if !queue.iter().any(is_holder) {
        let names: Vec<_> = queue.iter().map(|contender| name_of(&contender.node).to_owned()).collect();
        if let Some(why) = order::why_unordered(&names) {
            return Err(sequence_exhausted(directory, &why));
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
        scheme: Option<Scheme>,
        kind: Kind,
    ) -> LockAttempt {
        LockAttempt {
            identity: context.options().identity.clone(),
            context,
            directory,
            scheme,
            kind,
            retry: Retry::UntilDone,
            search: Search::new(1),
            created_directories: 0,
            gate: None,
            ticket: None,
            admission: Admission::None,
            own_node: None,
            on_standing: None,
            options: None,
            has_succession: kind != Kind::Read,
            blocker: Arc::default(),
            taking_back: None,
        }
    }

    /// Sets whether the attempt waits for others. By default it does.
    pub(crate) fn retry(mut self, retry: Retry) -> LockAttempt {
        self.retry = retry;
        self
    }

    /// Sets a callback that receives the number of waiters ahead, not counting holders, whenever a listing shows other contenders
    /// ahead. If it returns an error, the attempt fails.
    pub(crate) fn on_behind(
        mut self,
        on_behind: impl Fn(usize) -> Result<()> + Send + Sync + 'static,
    ) -> LockAttempt {
        self.has_succession = false;
        self.on_standing(None, move |standing| on_behind(standing.waiters))
    }

    /// Sets the [`OnStanding`] callback. It applies the call's `options`, which say how exact the standings must be.
    pub(crate) fn on_standing(
        mut self,
        options: CallOptions,
        callback: impl Fn(Standing) -> Result<()> + Send + Sync + 'static,
    ) -> LockAttempt {
        (self.options, self.on_standing) = (options, Some(OnStanding::new(callback)));
        self
    }

    /// Sets the options of the call.
    pub(crate) fn options(self, options: CallOptions) -> LockAttempt {
        let Some(options) = options else { return self };
        let lock = self.subject();
        self.on_standing(Some(options.clone()), move |standing| options.queue(standing.waiters, &lock))
    }

    /// Returns the contender that the attempt waits for, to be read while it runs.
    pub(crate) fn blocker(&self) -> &Arc<Blocker> {
        &self.blocker
    }

    fn own_position(&self) -> Option<&Arc<OwnPosition>> {
        self.own_node.as_ref()?.position.as_ref()
    }

    pub(crate) fn leave_in_background(&mut self) {
        let Some(mut node) = self.own_node.take() else { return };
        if node.session.is_gone() {
            return;
        }
        let directory = self.directory.clone();
        self.context.spawn(async move { node.delete(&directory).await });
    }

    /// Enters the line of this client's calls. The attempt keeps its first ticket, so that it has the same place after a lost session.
    /// A try stays out of the line: behind a misplaced node it would fail, although the lock may be free.
    async fn enter_line(&mut self) -> Result<Option<Place>> {
        if self.retry.is_never() {
            return Ok(None);
        }
        let ticket = || Ticket::new(&self.context, &self.directory);
        let place = self.ticket.get_or_insert_with(ticket).enter(self.kind);
        let holders = match &self.gate {
            Some(gate) => gate.total,
            None if self.kind == Kind::Read => usize::MAX,
            None => 1,
        };
        if self.admission != Admission::Admitted
            && let Err(waiters) = place.admit(holders)
        {
            self.admission = Admission::Parked;
            self.on_standing.iter().try_for_each(|on_standing| on_standing.call(Standing { waiters }))?;
            place.admission(holders).await;
        }
        self.admission = Admission::Admitted;
        Ok(Some(place))
    }

    /// Stops counting the attempt among its client's waiters.
    fn end_wait(&mut self) {
        if std::mem::replace(&mut self.admission, Admission::None) == Admission::Admitted {
            self.ticket.iter().for_each(Ticket::end_admitted);
        }
    }

    /// Returns whether the attempt waits in the process, or did so when it was interrupted.
    pub(crate) fn is_parked(&self) -> bool {
        self.admission == Admission::Parked
    }

    /// Queues and waits for the lock within one session (steps 1 to 6).
    async fn contend(
        &mut self,
        session: &Arc<Session>,
        place: Option<Place>,
    ) -> Result<Option<Guard>, Interruption> {
        let (own, mut state) = Box::pin(self.enqueue(session, place)).await?;
        let mut queued = Queued {
            attempt: self,
            session,
            own,
            watches: Watches::default(),
            waiting: Waiting::new(session),
        };
        loop {
            state = match state {
                State::Listing => Box::pin(queued.list()).await?,
                State::Reconnected => Box::pin(queued.list_shared()).await?,
                State::Confirming(receiver) => Box::pin(queued.confirm(receiver)).await?,
                State::Listed(view, receiver) if order::has_unknown_names(&view.names) => {
                    Box::pin(queued.find_position_among_lookalikes(view, receiver)).await?
                }
                State::Listed(view, receiver) => queued.find_position(view, receiver)?,
                State::BehindOwn(mut receiver) => queued.wait_behind_own(&mut receiver).await?,
                State::BehindOther(ahead, shared) => queued.wait_behind_other(ahead, shared).await?,
                State::Granted => return Ok(Some(queued.grant())),
                State::Ended => return Ok(None),
            };
        }
    }

    /// Lists the directory. The listing reflects every request that this session has sent, including those on earlier
    /// connections.
    async fn list(&self, session: &Arc<Session>) -> Result<Names, Interruption> {
        loop {
            let link = session.caught_up_link().await.map_err(|_| Interruption::Requeue)?;
            match link.children_grouped(&self.directory).await {
                Ok(names) => return Ok(names),
                Err(Fault::Unknown) => session.wait_reconnect(&link).await,
                Err(fault) => return Err(self.interruption(fault)),
            }
        }
    }

    /// Lists the directory after a lost connection, together with the other attempts of this client.
    async fn list_shared(&self, session: &Arc<Session>) -> Result<View, Interruption> {
        let (names, shared) =
            session.list_shared(&self.directory).await.map_err(|fault| self.interruption(fault))?;
        Ok(View { names, shared: Some(shared) })
    }

    /// Returns what a failed list means for the attempt.
    fn interruption(&self, fault: Fault) -> Interruption {
        match fault {
            // `NoNode`: the directory was deleted, and the own node with it.
            Fault::Gone | Fault::Unknown | Fault::Refused(Refusal::NoNode) => Interruption::Requeue,
            Fault::Refused(refusal) => {
                Interruption::Fatal(refusal.into_error(&format!("reading {}", self.directory.as_str())))
            }
        }
    }
}

impl Attempt for LockAttempt {
    async fn acquire(&mut self) -> Result<Option<Guard>> {
        loop {
            let place = self.enter_line().await?;
            let session = self.context.session(Retry::UntilDone).await?;
            match self.contend(&session, place).await {
                Ok(guard) => {
                    self.end_wait();
                    return Ok(guard);
                }
                Err(Interruption::Requeue) => self.leave_in_background(),
                Err(Interruption::Fatal(error)) => return Err(error),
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

    fn wait_reason(&self) -> WaitReason {
        match self.is_parked() && is_connected(&self.context) {
            true => WaitReason::contended(BEHIND_OWN_CALL),
            false => self.blocker.reason(&self.context),
        }
    }

    fn first_position(&self) -> usize {
        self.blocker.first_ahead()
    }
}

impl Drop for LockAttempt {
    fn drop(&mut self) {
        self.end_wait();
        self.leave_in_background();
    }
}
