//! Group commit: the writes and listings that many tasks request at the same time go out in few requests.
//!
//! A server answers a thousand small requests far more slowly than one request with a thousand members, because every write
//! is a proposal, a log record and a reply of its own. So the creates, deletes and listings of lock queues go through here:
//!
//! 1. Requests are collected until all tasks that are currently runnable have run. A single write is sent as it is, and so is a
//!    create that is deferred (step 7). Two or more other writes are sent as one `multi`, whose
//!    operations are called its *members*. The listings follow as one multi-read, in which each directory occurs once.
//! 2. New requests wait while more than `MAX_IN_FLIGHT` members are in flight, or fewer if the latency is low. They are sent anyway
//!    once one request is waiting for every `IN_FLIGHT_PER_WAITING` members in flight, unless more than `MAX_PIPELINED` requests
//!    are in flight. This keeps the server busy while the client handles responses, yet a thousand tasks need only a few
//!    requests. Creates in the same directory cannot be combined, except those of readers, so there may still be thousands of
//!    requests. At most `MAX_REQUESTS` are in flight at once. Otherwise heartbeats would wait behind them, and the connection
//!    would look stuck.
//! 3. If the server refuses one member, it applies nothing of the `multi`. That member's caller gets the refusal, and the other
//!    members are sent again. The earlier members go in one request, because the server found nothing wrong with them. The
//!    later members are split into two requests, so that the number of round trips stays logarithmic however many of them are
//!    refused. A delete that was refused only because an earlier member deletes the same node does not fail, but is sent again
//!    after that member.
//! 4. A create that was refused because its directory is missing does not fail yet. It goes through `missing_directories.rs`,
//!    together with the later creates: one multi-read finds their missing directories, and the next `multi` creates the
//!    directories and the nodes. The other members do not wait for that. A create that was sent alone is retried together with
//!    its directory, without the multi-read.
//! 5. A `multi` whose reply is lost is [`Fault::Unknown`] for every member. Each caller finds out the outcome of its own
//!    member by the name of its node.
//! 6. A create or a listing whose caller no longer waits is left out.
//! 7. The create of an attempt that has to wait for its lock anyway may be deferred for [`MAX_DEFERRAL`], to go out with a release of that
//!    lock to a successor (`succession.rs`), or with other creates of the same queue.
//! 8. A directory that is probably missing is created together with its first node (`new_directories.rs`).
//! 9. The reads and transactions of ledgers wait in the same way, and go out in requests of their own (`transaction.rs`).
//!
//! Retries do not count as members in flight in step 2, so they do not hold up new requests. This file stores the waiting
//! requests, `batched_link.rs` adds them, and `sender.rs` sends them and defines the limits of step 2.

mod batched_link;
mod missing_directories;
mod new_directories;
mod pending_create;
mod sender;
mod succession;
mod transaction;
mod write;

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{Notify, oneshot};

use super::protocol::{Entry, Fault, Names};
use crate::path::ZnodePath;
use crate::util::time::{Instant, sleep_until};
use transaction::Transaction;
use write::GroupedWrite;

pub(crate) use batched_link::BatchedLink;
pub(crate) use missing_directories::Search;
pub(crate) use pending_create::PendingCreate;
pub(crate) use write::Grouping;

/// The longest time for which a create is deferred. It spans several lock releases if the servers' disks are fast, and one if
/// they are slow. Halving it lowers the throughput of a lock with four contending processes by 10%.
const MAX_DEFERRAL: Duration = Duration::from_millis(6);

/// The largest capacity that is allocated in advance for waiting requests.
const MAX_PREALLOCATED: usize = 128;

type Reply<T> = oneshot::Sender<Result<T, Fault>>;

/// A directory to list, and the channel that receives the names of its children.
type PendingListing = (ZnodePath, Reply<Names>);

/// A node, and a caller who waits for its content.
#[derive(Debug)]
struct PendingRead {
    path: Box<str>,
    /// Whether the read must follow a quorum sync.
    quorum_synced: bool,
    reply: Reply<Entry>,
}

/// The requests that wait to go out over one link.
#[derive(Debug, Default)]
struct GroupCommit {
    waiting: Mutex<QueuedRequests>,
    request_queued: Notify,
    /// `true` while the sender has combined writes that it holds back, because `MAX_REQUESTS` are in flight.
    has_backlog: AtomicBool,
}

#[derive(Debug, Default)]
struct QueuedRequests {
    writes: Vec<GroupedWrite>,
    /// The creates that are deferred, and since when.
    deferred: Vec<(Instant, GroupedWrite)>,
    /// `true` while the sender has a timer set for the oldest deferred create. Deferring another create then need not wake the
    /// sender, because the new create is due later.
    has_timer: bool,
    listings: Vec<PendingListing>,
    transactions: Vec<Transaction>,
    reads: Vec<PendingRead>,
    /// Set when the link has ended and nothing is sent any more.
    closed: bool,
}

impl QueuedRequests {
    fn len(&self) -> usize {
        self.writes.len() + self.listings.len() + self.transactions.len() + self.reads.len()
    }

    /// Returns when the oldest waiting create was deferred, and records that the sender has a timer for it.
    fn set_timer(&mut self) -> Option<Instant> {
        self.has_timer = !self.deferred.is_empty();
        self.deferred.first().map(|(since, _)| *since)
    }

    /// Moves the deferred creates of this directory to the writes that are sent next, so that later creates cannot overtake them.
    fn flush_deferred(&mut self, directory: &str) {
        let is_flushed = |(_, create): &mut (Instant, GroupedWrite)| create.directory() == Some(directory);
        self.writes.extend(self.deferred.extract_if(.., is_flushed).map(|(_, create)| create));
    }
}

impl GroupCommit {
    /// Queues a create. Any deferred creates in the same directory are queued first, to preserve their order.
    fn create(&self, create: GroupedWrite) {
        self.add(|waiting| {
            create.directory().inspect(|directory| waiting.flush_deferred(directory));
            waiting.writes.push(create);
        });
    }

    /// Defers a create until [`MAX_DEFERRAL`] after `now`, unless a release or another create sends it earlier (step 7).
    fn defer(&self, create: GroupedWrite, now: Instant) {
        self.add(|waiting| waiting.deferred.push((now, create)));
    }

    /// Adds a write that goes out without further delay.
    fn write(&self, member: GroupedWrite) {
        self.add(|waiting| waiting.writes.push(member));
    }

    /// Sends the creates in this directory that are deferred.
    fn flush_deferred(&self, directory: &str) {
        let mut waiting = self.waiting.lock();
        if !waiting.deferred.is_empty() {
            waiting.flush_deferred(directory);
            self.request_queued.notify_one();
        }
    }

    fn children(&self, path: ZnodePath) -> oneshot::Receiver<Result<Names, Fault>> {
        let (reply, answer) = oneshot::channel();
        self.add(|waiting| waiting.listings.push((path, reply)));
        answer
    }

    fn add(&self, add: impl FnOnce(&mut QueuedRequests)) {
        let mut waiting = self.waiting.lock();
        // After the close, drop the request. Its caller then sees a closed channel.
        if !waiting.closed {
            add(&mut waiting);
            if !waiting.has_timer || waiting.len() > 0 {
                self.request_queued.notify_one();
            }
        }
    }

    /// Returns the number of requests that wait, without the deferred creates.
    fn len(&self) -> usize {
        self.waiting.lock().len()
    }

    /// Returns the requests that are to go out at this time.
    fn take(&self, now: Instant) -> QueuedRequests {
        let mut waiting = self.waiting.lock();
        let due = waiting.deferred.partition_point(|(since, _)| *since + MAX_DEFERRAL <= now);
        let deferred = waiting.deferred.split_off(due);
        // Allocate as much room as the last batch needed, because the same tasks usually come back together.
        let writes = Vec::with_capacity(waiting.writes.len().min(MAX_PREALLOCATED));
        let listings = Vec::with_capacity(waiting.listings.len().min(MAX_PREALLOCATED));
        let mut taken = std::mem::replace(
            &mut *waiting,
            QueuedRequests { writes, deferred, listings, ..QueuedRequests::default() },
        );
        taken.writes.extend(taken.deferred.drain(..).map(|(_, create)| create));
        taken
    }

    /// Removes and returns a deferred create in this directory, unless sending it would overtake an unsent one.
    fn take_deferred(&self, directory: &str) -> Option<GroupedWrite> {
        let mut waiting = self.waiting.lock();
        let fits = |create: &GroupedWrite| create.directory() == Some(directory) && !create.is_cancelled();
        let index = waiting.deferred.iter().position(|(_, create)| fits(create))?;
        let overtakes = self.has_backlog.load(Ordering::Relaxed) || waiting.writes.iter().any(fits);
        (!overtakes).then(|| waiting.deferred.remove(index).1)
    }

    /// Waits until the oldest deferred create is due. Never completes if no create is deferred at the time of the call.
    async fn deferral_ended(&self) {
        let since = self.waiting.lock().set_timer();
        match since {
            Some(since) => sleep_until(since + MAX_DEFERRAL).await,
            None => std::future::pending().await,
        }
    }

    fn close(&self) {
        *self.waiting.lock() = QueuedRequests { closed: true, ..QueuedRequests::default() };
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::session::protocol::Created;

    /// Builds test creates and keeps their reply channels open, so that the creates do not count as cancelled.
    #[derive(Default)]
    struct Callers(Vec<oneshot::Receiver<Result<Created, Fault>>>);

    impl Callers {
        fn create(&mut self, prefix: &str, grouping: Grouping) -> GroupedWrite {
            let (reply, answer) = oneshot::channel();
            self.0.push(answer);
            let (prefix, data, progress) = (prefix.to_owned(), "".into(), Default::default());
            GroupedWrite::Create { prefix, data, grouping, search: Search::new(1), progress, reply }
        }
    }

    fn prefix(member: GroupedWrite) -> String {
        let GroupedWrite::Create { prefix, .. } = member else { panic!("{member:?}") };
        prefix
    }

    fn taken(commit: &GroupCommit, now: Instant) -> Vec<String> {
        commit.take(now).writes.into_iter().map(prefix).collect()
    }

    #[test]
    fn a_deferred_create_goes_out_when_its_own_deferral_has_ended() {
        let (commit, mut callers, start) = (GroupCommit::default(), Callers::default(), Instant::now());
        let step = Duration::from_millis(1);
        commit.defer(callers.create("/a/1", Grouping::Deferred), start);
        commit.defer(callers.create("/a/2", Grouping::Deferred), start + step);
        assert_eq!(commit.len(), 0);
        assert!(taken(&commit, start + MAX_DEFERRAL - step).is_empty());
        assert_eq!(taken(&commit, start + MAX_DEFERRAL), ["/a/1"]);
        assert_eq!(taken(&commit, start + MAX_DEFERRAL + step), ["/a/2"]);
    }

    #[test]
    fn a_create_takes_the_deferred_ones_of_its_directory_along_and_stays_behind_them() {
        let (commit, mut callers, now) = (GroupCommit::default(), Callers::default(), Instant::now());
        commit.defer(callers.create("/a/1", Grouping::Deferred), now);
        commit.defer(callers.create("/b/1", Grouping::Deferred), now);
        commit.create(callers.create("/a/2", Grouping::Separate));
        assert_eq!(taken(&commit, now), ["/a/1", "/a/2"]);
        commit.flush_deferred("/b");
        assert_eq!(taken(&commit, now), ["/b/1"]);
    }

    #[test]
    fn a_release_takes_no_deferred_create_that_would_overtake_another() {
        let (commit, mut callers, now) = (GroupCommit::default(), Callers::default(), Instant::now());
        commit.create(callers.create("/a/1", Grouping::Separate));
        commit.defer(callers.create("/a/2", Grouping::Deferred), now);
        assert!(commit.take_deferred("/a").is_none());
        assert_eq!(taken(&commit, now), ["/a/1"]);
        commit.has_backlog.store(true, Ordering::Relaxed);
        assert!(commit.take_deferred("/a").is_none());
        commit.has_backlog.store(false, Ordering::Relaxed);
        assert_eq!(commit.take_deferred("/a").map(prefix).as_deref(), Some("/a/2"));
    }
}
