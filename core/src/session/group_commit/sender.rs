//! The task that sends the requests of the [group commit](super), whose steps the comments refer to.

use std::collections::{HashSet, VecDeque};
use std::future::{Future, poll_fn};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::Poll;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::stream::{FuturesUnordered, StreamExt};

use super::batched_link::BatchedLink;
use super::missing_directories::find_missing;
use super::transaction::{Transaction, batches, commit};
use super::write::{FollowUp, GroupedWrite, WriteGroup, groups, write};
use super::{PendingListing, PendingRead};
use crate::session::protocol::Listing;
use crate::session::protocol::limits::MAX_MEMBERS;
use crate::util::time::Instant;

/// New requests wait while more than this many operations are in flight. Each member of a `multi` counts as one operation.
const MAX_IN_FLIGHT: usize = 16;

/// A link has low latency if its last write took less than this.
const LOW_LATENCY: Duration = Duration::from_millis(2);

/// Replaces [`MAX_IN_FLIGHT`] if the latency is below [`LOW_LATENCY`]. Waiting for the next response is cheap then, and the
/// larger batches save work for both the server and the client. benches/README.md has the measurements.
const MAX_IN_FLIGHT_LOW_LATENCY: usize = 4;

/// Waiting requests are sent despite [`MAX_IN_FLIGHT`] once at most this many operations are in flight for each of them
/// (step 2). With a value of 8, a thousand tasks that each use their own lock are about 20% slower.
const IN_FLIGHT_PER_WAITING: usize = 2;

/// [`IN_FLIGHT_PER_WAITING`] applies only while at most this many requests are in flight: two multis, each followed by a
/// multi-read (step 2). A deeper pipeline would make other requests wait longer.
const MAX_PIPELINED: usize = 4;

/// No more groups of writes are sent while this many requests are in flight. A server answers them all within a fraction of a
/// second.
const MAX_REQUESTS: usize = 500;

/// The number of nodes that one request reads. It keeps the response small even if the nodes are large.
const MAX_READS: usize = 128;

/// Sends the queued requests until the link ends (steps 1 and 2). Requests that are still queued then are dropped. To their
/// callers that looks like a lost response, except for creates, which record whether they were sent.
pub(super) async fn run(link: Arc<BatchedLink>) {
    let mut sender = Sender::new(&link);
    // Declare this guard after `sender`, so that it is dropped first, even in a panic. A caller whose request is dropped then
    // always finds that the link has ended.
    let _end = EndLinkOnDrop(&link);
    let ended = link.ended();
    tokio::pin!(ended);
    loop {
        tokio::select! {
            // Handle responses first. If the link ends right after a response has arrived, leaving the loop would discard that
            // response.
            biased;
            Some(answered) = sender.in_flight.next(), if !sender.in_flight.is_empty() => {
                sender.handle_response(answered).await;
                while let Some(Some(answered)) = sender.in_flight.next().now_or_never() {
                    sender.handle_response(answered).await;
                }
                sender.find_directories().await;
                sender.send_next().await;
            }
            _ = &mut ended => break,
            () = link.group_commit.deferral_ended(), if sender.is_ready(0) => {
                sender.combine_waiting();
                sender.send_next().await;
            }
            () = link.group_commit.request_queued.notified() => {}
        }
        let waiting = link.group_commit.len();
        if waiting > 0 && sender.is_ready(waiting) {
            tokio::task::yield_now().await;
            sender.combine_waiting();
            sender.send_next().await;
        }
    }
}

/// Ends the link and its group commit when it is dropped.
struct EndLinkOnDrop<'a>(&'a BatchedLink);

impl Drop for EndLinkOnDrop<'_> {
    fn drop(&mut self) {
        self.0.cut();
        self.0.group_commit.close();
    }
}

/// A request in flight. Its output says what has to be retried.
///
/// This future and the others in an acquire and release are kept below 1 KB, because `malloc` is several times slower for
/// larger blocks. That is why rare steps are boxed.
type GroupRequest = Pin<Box<dyn Future<Output = AnsweredRequest> + Send>>;

/// An answered request.
struct AnsweredRequest {
    /// The number of operations that this request added to `Sender::members_in_flight`.
    counted_members: usize,
    /// The directories that it created, or tried to.
    containers: Vec<String>,
    follow_up: FollowUp,
}

/// The work that a link has in flight, and the time that its last write took.
struct Load {
    requests: usize,
    members: usize,
    latency: Option<Duration>,
}

impl Load {
    /// Returns whether a batch of `waiting` requests may be sent under this load (step 2).
    fn admits(&self, waiting: usize) -> bool {
        let joins = self.requests <= MAX_PIPELINED && self.members <= waiting * IN_FLIGHT_PER_WAITING;
        let is_low = self.latency.is_some_and(|latency| latency < LOW_LATENCY);
        joins || self.members <= if is_low { MAX_IN_FLIGHT_LOW_LATENCY } else { MAX_IN_FLIGHT }
    }
}

/// Sends the batches of one link, and tracks the requests in flight.
struct Sender<'a> {
    link: &'a Arc<BatchedLink>,
    in_flight: FuturesUnordered<GroupRequest>,
    /// The number of operations in flight, not counting retries (step 2).
    members_in_flight: usize,
    /// The directories that are being created by requests in flight.
    containers: HashSet<String>,
    /// The creates whose directories may be missing.
    parent_unknown: Vec<GroupedWrite>,
    /// The groups of writes to send next. `listings`, which is sorted by directory, is sent after them.
    writes: VecDeque<WriteGroup>,
    listings: Vec<PendingListing>,
    /// The ledgers' transactions to send next (step 9).
    transactions: Vec<Transaction>,
    reads: Vec<PendingRead>,
}

impl<'a> Sender<'a> {
    fn new(link: &'a Arc<BatchedLink>) -> Sender<'a> {
        Sender {
            link,
            in_flight: FuturesUnordered::new(),
            members_in_flight: 0,
            containers: HashSet::new(),
            parent_unknown: Vec::new(),
            writes: VecDeque::new(),
            listings: Vec::new(),
            transactions: Vec::new(),
            reads: Vec::new(),
        }
    }

    /// Returns whether a batch of `waiting` requests may be sent now.
    fn is_ready(&self, waiting: usize) -> bool {
        let load = Load {
            requests: self.in_flight.len(),
            members: self.members_in_flight,
            latency: self.link.write_latency(),
        };
        load.admits(waiting) && self.writes.is_empty()
    }

    /// Combines the waiting members into as few requests as possible.
    fn combine_waiting(&mut self) {
        let waiting = self.link.group_commit.take(Instant::now());
        (self.transactions, self.reads) = (waiting.transactions, waiting.reads);
        let guessed_directories = waiting.writes.iter().flat_map(GroupedWrite::guessed_directories);
        let missing =
            guessed_directories.filter(|path| !self.containers.contains(*path)).map(str::to_owned).collect();
        for mut group in groups(waiting.writes, missing) {
            let alone = group.take_deferred_create();
            if group.len() > 0 {
                self.writes.push_back(group);
            }
            if let Some(alone) = alone {
                self.writes.push_back(alone);
            }
        }
        self.listings = waiting.listings;
        self.listings.sort_by(|(one, _), (other, _)| one.cmp(other));
    }

    /// Sends the combined requests, as far as [`MAX_REQUESTS`] allows. The listings are sent only after the last write.
    async fn send_next(&mut self) {
        // Send the reads first. A server answers in order, so a read that follows a write would wait for the server's disk.
        while !self.reads.is_empty() {
            let reads = self.reads.split_off(self.reads.len().saturating_sub(MAX_READS));
            self.send(reads.len(), Vec::new(), read(self.link.clone(), reads)).await;
        }
        for batch in batches(std::mem::take(&mut self.transactions)) {
            self.send(batch.len(), Vec::new(), commit(self.link.clone(), batch)).await;
        }
        while self.in_flight.len() < MAX_REQUESTS {
            let Some(group) = self.writes.pop_front() else { break };
            self.send_group(group.members.len(), group).await;
        }
        self.link.group_commit.has_backlog.store(!self.writes.is_empty(), Ordering::Relaxed);
        if !self.writes.is_empty() {
            return;
        }
        let mut listings = std::mem::take(&mut self.listings);
        while !listings.is_empty() {
            let members = || by_directory(&listings).take(MAX_MEMBERS);
            let (members, callers) = (members().count(), members().map(<[_]>::len).sum());
            let rest = listings.split_off(callers);
            let group = std::mem::replace(&mut listings, rest);
            self.send(members, Vec::new(), list(self.link.clone(), group)).await;
        }
    }

    /// Removes an answered request from the counts, and resends those of its members that need a retry (steps 3 and 4).
    async fn handle_response(
        &mut self,
        AnsweredRequest { counted_members, containers, mut follow_up }: AnsweredRequest,
    ) {
        self.members_in_flight -= counted_members;
        for path in &containers {
            self.containers.remove(path);
        }
        follow_up.missing.retain(|path| !self.containers.contains(path));
        follow_up.groups.extend(groups(follow_up.parent_missing, follow_up.missing));
        for group in follow_up.groups {
            self.send_group(0, group).await;
        }
        for batch in follow_up.transactions {
            self.send(0, Vec::new(), commit(self.link.clone(), batch)).await;
        }
        self.parent_unknown.extend(follow_up.parent_unknown);
    }

    async fn send_group(&mut self, counted_members: usize, group: WriteGroup) {
        let containers = group.containers.clone();
        self.containers.extend(containers.iter().cloned());
        self.send(counted_members, containers, write(self.link.clone(), group)).await;
    }

    /// Starts a lookup of the missing directories for the creates in `parent_unknown`.
    async fn find_directories(&mut self) {
        if !self.parent_unknown.is_empty() {
            let parent_unknown = std::mem::take(&mut self.parent_unknown);
            self.send(0, Vec::new(), find_missing(self.link.clone(), parent_unknown)).await;
        }
    }

    /// Starts a request. Its first poll sends it, and happens here, so that requests are sent in order.
    async fn send(
        &mut self,
        counted_members: usize,
        containers: Vec<String>,
        request: impl Future<Output = FollowUp> + Send + 'static,
    ) {
        self.members_in_flight += counted_members;
        let mut request: GroupRequest = Box::pin(request.map(move |follow_up| AnsweredRequest {
            counted_members,
            containers,
            follow_up,
        }));
        let request = match poll_fn(|cx| Poll::Ready(request.as_mut().poll(cx))).await {
            Poll::Pending => request,
            Poll::Ready(answered) => Box::pin(std::future::ready(answered)),
        };
        self.in_flight.push(request);
    }
}

/// Returns the listings of each directory.
fn by_directory(sorted: &[PendingListing]) -> impl Iterator<Item = &[PendingListing]> {
    sorted.chunk_by(|(one, _), (other, _)| one == other)
}

/// Sends one group of listings.
async fn list(link: Arc<BatchedLink>, mut listings: Vec<PendingListing>) -> FollowUp {
    listings.retain(|(_, reply)| !reply.is_closed());
    let (paths, callers): (Vec<_>, Vec<_>) =
        by_directory(&listings).map(|same| (same[0].0.as_str(), same.len())).unzip();
    let outcomes = match paths.as_slice() {
        [] => return FollowUp::default(),
        [path] => vec![link.children(path).await],
        paths => link.children_of_all(paths).await,
    };
    let mut listings = listings.into_iter();
    for (outcome, callers) in outcomes.into_iter().zip(callers) {
        let outcome = outcome.map(|names| Arc::new(Listing::new(names)));
        for (_, reply) in listings.by_ref().take(callers) {
            drop(reply.send(outcome.clone()));
        }
    }
    FollowUp::default()
}

/// Sends one group of reads, in which each node occurs once.
async fn read(link: Arc<BatchedLink>, reads: Vec<PendingRead>) -> FollowUp {
    let quorum_synced = reads.iter().any(|read| read.quorum_synced);
    let (wanted, replies): (Vec<_>, Vec<_>) = reads.into_iter().map(|read| (read.path, read.reply)).unzip();
    let mut paths: Vec<&str> = wanted.iter().map(|path| &**path).collect();
    paths.sort_unstable();
    paths.dedup();
    let entries = link.get_each(&paths, quorum_synced).await;
    for (path, reply) in wanted.iter().zip(replies) {
        if let Some(entry) = paths.binary_search(&&**path).ok().and_then(|index| entries.get(index)) {
            drop(reply.send(entry.clone()));
        }
    }
    FollowUp::default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_single_request_waits_behind_fewer_members_at_low_latency() {
        let most_members =
            |latency| (0..100).rfind(|&members| Load { requests: 1, members, latency }.admits(1));
        assert_eq!(most_members(None), Some(MAX_IN_FLIGHT));
        assert_eq!(most_members(Some(LOW_LATENCY)), Some(MAX_IN_FLIGHT));
        assert_eq!(most_members(Some(LOW_LATENCY / 2)), Some(MAX_IN_FLIGHT_LOW_LATENCY));
    }

    #[test]
    fn many_waiting_requests_join_a_short_pipeline_only() {
        let fewest_waiting = |requests| {
            (0..1000).find(|&waiting| Load { requests, members: 400, latency: None }.admits(waiting))
        };
        assert_eq!(fewest_waiting(MAX_PIPELINED), Some(400 / IN_FLIGHT_PER_WAITING));
        assert_eq!(fewest_waiting(MAX_PIPELINED + 1), None);
    }
}
