//! One node that many clients change, each change exactly once. Counters, window counters and rate limiters are built on it.
//!
//! | file | content |
//! | --- | --- |
//! | this file | the trait [`Model`], and requests for changes |
//! | `read.rs` | reads |
//! | `first_read.rs` | the read before a client's first write to a node |
//! | `known_directories.rs` | the directories where that read probably finds a ledger's node |
//! | `pending.rs` | the changes that wait for the writer |
//! | `batch.rs` | changes that share a write |
//! | `writer.rs` | the algorithm: how a batch is written exactly once |
//! | `transaction.rs` | one conditional write |
//! | `queue.rs` | lets one client write the batches of many |
//! | `pacing.rs` | the waits between two writes |
//! | `outcome.rs` | the outcome of a write whose reply was lost |
//! | `directory.rs` | detects that a node was created and deleted again |
//! | `dedupe.rs` | the dedupe record of one ledger |
//! | `record.rs` | the dedupe records of a client, and when they are deleted |
//! | `record_format.rs` | the name and the bytes of a record |
//! | `pin.rs` | records that tie one transaction to the node that was read |
//! | `cleanup.rs` | the removal of what killed processes have left |
//! | `expired.rs` | the deletion of nodes whose state has expired |
//! | `cleared.rs` | the deletion of counters whose records were still needed |
//! | `node.rs` | the node as last seen |
//! | `fairness.rs` | fairness between clients that write at the same time |
//! | `batch_window.rs` | the wait that lets threads in a loop share each write |
//!
//! A ledger does not interpret the bytes of its node; its [`Model`] does.

mod batch;
mod batch_window;
mod cleanup;
mod cleared;
mod dedupe;
mod directory;
mod expired;
mod fairness;
mod first_read;
mod known_directories;
mod node;
mod outcome;
mod pacing;
mod pending;
mod pin;
#[cfg(any(test, fuzzing))]
pub(crate) mod property;
mod queue;
mod queue_combine;
mod queue_request;
mod queue_settle;
mod read;
mod record;
mod record_format;
mod transaction;
mod writer;

use std::fmt::Debug;
use std::hash::Hash;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;
use tokio::sync::oneshot;

use crate::context::{Context, PerClient};
use crate::error::{Error, ErrorCode, Result};
use crate::op::{Answer, Deadline};
use crate::path::ZnodePath;
use crate::session::{Entry, LeaderTimeRange};
use crate::util::time::Instant;
use crate::util::weak_map::WeakMap;

pub(crate) use batch::Reply;
use batch::Request;
use batch_window::BatchWindow;
pub(crate) use cleanup::{Cleanups, clean_up, delete_each, page_size, shuffled_children, spawn_cleanup};
pub(crate) use cleared::{UnusedChild, unused_children};
use expired::ExpiringNode;
pub(crate) use fairness::MIN_CROWD;
use node::Node;
pub(crate) use node::conditional_writes;
use pending::{Pending, Writer};
pub(crate) use pin::NodePin;
pub(crate) use queue_request::is_queue;
pub(crate) use record::{IDLE_TIMEOUTS, RECORD_RETENTION};
use record::{RecordOwner, Records};
pub(crate) use record_format::{STRIPED_MARKER, is_record, record_expiry};

/// The meaning of a node's bytes, and the changes that callers may request.
pub(crate) trait Model: Clone + Debug + Eq + Hash + Send + Sync + 'static {
    /// The decoded content of the node.
    type State: Clone + Debug + Send + Sync + 'static;
    /// A change that a caller requests.
    type Change: Debug + Send + Sync;
    /// The result of a change.
    type Outcome: Send;
    /// The channel through which the caller gets the outcome.
    type Reply: Reply<Self::Outcome>;

    /// The name of this kind of node in messages.
    const NOUN: &'static str;
    /// `true` if [`apply`](Model::apply) needs the server's time, and a state [expires](Model::expiry) some time after its last
    /// change. Otherwise `apply` gets the time only if that is known.
    const TIMED: bool;
    /// Whether clients back off with jitter after refused writes. Set it only if a client that has written is unlikely to write
    /// again soon, since it would otherwise starve the clients that back off.
    const BACKS_OFF: bool = false;
    /// Whether a first write may start from a stale read, which saves a quorum sync. The write is conditional, so it stays
    /// correct. But if the node wrongly seemed missing and the response is lost, the outcome may be `INDETERMINATE`.
    const STARTS_STALE: bool = false;

    /// Returns the state of a missing node.
    fn absent(&self) -> Self::State;

    /// Decodes the bytes of the node at `path`.
    ///
    /// # Errors
    /// `BAD_DATA` if this model cannot have written the bytes. The node is then left unchanged.
    fn decode(&self, path: &str, data: &[u8]) -> Result<Self::State>;

    /// Decodes a node, for a model that needs more than its bytes to recognize it.
    fn decode_entry(&self, path: &str, entry: &Entry) -> Result<Self::State> {
        self.decode(path, &entry.data)
    }

    fn encode(&self, state: &Self::State) -> Vec<u8>;

    /// Returns whether `state` represents data in an unknown format. Some models preserve such data instead of failing in `decode`.
    fn is_foreign(_: &Self::State) -> bool {
        false
    }

    /// Returns whether `change` does nothing to a missing node, whatever the time is.
    fn is_reset(_: &Self::Change) -> bool {
        false
    }

    /// Returns whether `change` fails with `TIMEOUT` once the node is [crowded](fairness::Fairness::is_crowded), because its caller has
    /// another way.
    fn avoids_crowds(_: &Self::Change) -> bool {
        false
    }

    /// Returns the part of a queue's name that identifies this model, or `None` if its clients use no queue (`queue.rs`).
    fn queue_format(&self) -> Option<String> {
        None
    }

    /// Encodes a change for the name of a request, without the characters `/_,*`. Returns `None` if it must be written directly.
    fn encode_change(_: &Self::Change) -> Option<String> {
        None
    }

    /// Reverses [`encode_change`](Model::encode_change). Returns `None` for any other text.
    fn decode_change(&self, _: &str) -> Option<Self::Change> {
        None
    }

    /// Returns when the state becomes equivalent to that of a missing node, in microseconds since 1970 by the leader's clock.
    /// `None` if it never does.
    fn expiry(&self, _: &Self::State) -> Option<i64> {
        None
    }

    /// Applies a change. Returns its outcome, and whether there is anything to write. A change that fails must leave the state
    /// unchanged.
    fn apply(
        &self,
        state: &mut Self::State,
        change: &Self::Change,
        now: LeaderTimeRange,
    ) -> Result<(Self::Outcome, bool)>;
}

/// A path, a model, and whether there is a dedupe record.
type Key<M> = (ZnodePath, M, bool);

/// The ledgers of one client for one type of model. A ledger lives while a handle, a writer or a dedupe record needs it.
#[derive(Debug)]
pub(crate) struct Ledgers<M: Model>(Arc<WeakMap<Key<M>, Ledger<M>>>);

impl<M: Model> PerClient for Ledgers<M> {
    fn for_client(context: &Context) -> Ledgers<M> {
        let ledgers = Arc::new(WeakMap::default());
        let pruned = ledgers.clone();
        when_idle(context, move || pruned.prune());
        Ledgers(ledgers)
    }
}

/// Calls `forget` periodically while the client has ledgers, and once more after the last one becomes idle. Callbacks run in
/// reverse order of registration, because later state may hold references to earlier state.
pub(crate) fn when_idle(context: &Context, forget: impl Fn() + Send + Sync + 'static) {
    context.shared::<Records>().when_idle(Box::new(forget));
}

impl<M: Model> Ledgers<M> {
    /// Returns the ledger of the node at `path`.
    pub(crate) fn ledger(&self, path: &ZnodePath, model: &M) -> Arc<Ledger<M>> {
        self.get_or_create(path, model, true)
    }

    /// Returns a ledger without a dedupe record, for a node that cannot have children. A lost reply is then `INDETERMINATE`,
    /// unless the node's version proves that the write was not applied.
    pub(crate) fn ledger_without_dedupe(&self, path: &ZnodePath, model: &M) -> Arc<Ledger<M>> {
        self.get_or_create(path, model, false)
    }

    fn get_or_create(&self, path: &ZnodePath, model: &M, deduped: bool) -> Arc<Ledger<M>> {
        self.0.get((path.clone(), model.clone(), deduped), |(path, model, deduped)| Ledger {
            path: path.clone(),
            is_deduped: *deduped,
            marker: OnceLock::new(),
            clients: AtomicU32::new(0),
            batch_window: BatchWindow::default(),
            model: model.clone(),
            pending: Mutex::default(),
        })
    }
}

/// One node, as one client changes and reads it.
#[derive(Debug)]
pub(crate) struct Ledger<M: Model> {
    path: ZnodePath,
    /// Set if the ledger uses a dedupe record.
    is_deduped: bool,
    /// The path of the marker child (`session/link/containers.rs`). Built on demand, because few nodes need it.
    marker: OnceLock<Box<str>>,
    /// The number of clients that have written the node lately, as far as this one knows.
    clients: AtomicU32,
    batch_window: BatchWindow,
    model: M,
    pending: Mutex<Pending<M>>,
}

impl<M: Model> RecordOwner for Ledger<M> {
    fn last_number(&self) -> Option<u64> {
        let pending = self.pending.lock();
        (!pending.writer.is_running()).then(|| pending.writer.number())
    }

    fn expiring(&self) -> Option<ExpiringNode> {
        let pending = self.pending.lock();
        let Some(Node::Present { state, .. }) = &pending.writer.memory()?.node else {
            return None;
        };
        let expiry = self.model.expiry(state)?;
        Some(ExpiringNode::new(self.path.as_str(), &self.model.encode(state), expiry))
    }

    fn give_up(&self, number: u64) -> bool {
        let mut pending = self.pending.lock();
        let is_idle = !pending.writer.is_running() && pending.writer.number() == number;
        if is_idle {
            // Drop everything that the writer remembers. Without the dedupe record, a write based on the cached node could hit a
            // recreated node (see `Writer::stop`). The write numbers can go too, because a new record starts its own numbering.
            pending.writer = Writer::Stopped(None);
        }
        is_idle
    }
}

impl<M: Model> Ledger<M> {
    /// Returns whether the ledger has neither a running writer nor a dedupe record, so that it can be dropped.
    pub(crate) fn is_idle(&self) -> bool {
        let pending = self.pending.lock();
        !pending.writer.is_running() && pending.writer.memory().is_none_or(|memory| memory.dedupe.is_none())
    }

    /// Returns the path and the version of the dedupe record, unless a write is under way.
    pub(crate) fn idle_record(&self) -> Option<(Arc<str>, i32)> {
        let pending = self.pending.lock();
        let memory = pending.writer.memory()?;
        memory.dedupe_path().zip(memory.dedupe_version())
    }

    /// Returns how many clients have written the node lately, as far as this one knows: at least one.
    pub(crate) fn clients(&self) -> u32 {
        self.clients.load(Ordering::Relaxed).max(1)
    }

    /// Requests a change, to be made before the deadline. `reply` selects the part of the outcome that is sent to the caller.
    pub(crate) fn request<T: Send + 'static>(
        self: &Arc<Self>,
        context: &Arc<Context>,
        deadline: Deadline,
        change: M::Change,
        reply: impl FnOnce(oneshot::Sender<Result<T>>) -> M::Reply,
    ) -> Result<Answer<T>> {
        context.runtime().process().check()?;
        let (sender, answer) = oneshot::channel();
        let deadline = match deadline {
            // With a timeout of 0, require a connection now, and wait for the response for at most one session timeout.
            Deadline::Once => {
                context.connected_now()?;
                Deadline::after(Some(context.options().session_timeout))
            }
            at => at,
        };
        let progress = (deadline != Deadline::Never).then(Arc::default);
        let request = Request::new(change, reply(sender), progress.clone());
        let memory = self.pending.lock().push(request, Instant::now);
        if let Some(memory) = memory {
            context.spawn(self.clone().write_all(context.clone(), memory));
        }
        let Some(progress) = progress else { return Ok(answer.into()) };
        let (ledger, client, timeout) = (self.clone(), Arc::downgrade(context), deadline.timeout());
        Ok(deadline.race(context.runtime(), answer.into(), move || {
            // Withdraw the request, unless it is in flight.
            let error = ledger.timed_out(progress.abandon());
            error.unreachable_if(!client.upgrade().is_some_and(|context| context.is_answering(timeout)))
        }))
    }

    fn timed_out(&self, in_flight: bool) -> Error {
        let (code, problem) = match in_flight {
            true => (
                ErrorCode::Indeterminate,
                "timed out while the write was in flight; it may or may not have been applied",
            ),
            false => (ErrorCode::Timeout, "timed out before the change was applied; nothing was written"),
        };
        Error::new(code, format!("{}: {problem}", self.name()))
    }

    /// Returns the name of the ledger in messages.
    fn name(&self) -> String {
        format!("{} {}", M::NOUN, self.path.as_str())
    }
}
