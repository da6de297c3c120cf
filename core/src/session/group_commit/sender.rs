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
use super::write::{FollowUp, Group, Member, groups, write};
use super::{PendingListing, PendingRead};
use crate::session::protocol::Listing;
use crate::session::protocol::limits::MAX_MEMBERS;
use crate::util::time::Instant;

/// The number of members under way above which new requests wait for answers.
const MAX_IN_FLIGHT: usize = 16;

/// The time within which a server with low latency answers a write.
const LOW_LATENCY: Duration = Duration::from_millis(2);

/// Replaces [`MAX_IN_FLIGHT`] at [`LOW_LATENCY`]. Waiting for the next response costs little then, and fewer requests save the server and
/// the client more. benches/README.md has the gain.
const MAX_IN_FLIGHT_LOW_LATENCY: usize = 4;

/// See step 2. With one for every eight, a thousand tasks that use locks of their own were about a fifth slower.
const SHARE: usize = 2;

/// See step 2: two multis, and the two multi-reads behind them. With more, other requests would wait longer.
const MAX_PIPELINED: usize = 4;

/// The number of requests under way above which no write goes out. A server answers so many within a fraction of a second.
const MAX_REQUESTS: usize = 500;

/// The number of nodes that one request reads. It keeps the response small even if the nodes are large.
const MAX_READS: usize = 128;

/// Sends the requests of a link until it ends (steps 1 and 2). Requests that still wait then are dropped unsent. Only the
/// caller of a create can tell that from a lost reply.
pub(super) async fn run(link: Arc<BatchedLink>) {
    let mut sender = Sender::new(&link);
    // Dropped before the requests, also after a panic: their callers then find that the link has ended.
    let _end = End(&link);
    let ended = link.ended();
    tokio::pin!(ended);
    loop {
        tokio::select! {
            // Answers come first: the end of the link may follow at once, and would drop an answer that has arrived.
            biased;
            Some(answered) = sender.in_flight.next(), if !sender.in_flight.is_empty() => {
                sender.settle(answered).await;
                while let Some(Some(answered)) = sender.in_flight.next().now_or_never() {
                    sender.settle(answered).await;
                }
                sender.find_directories().await;
                sender.send_next().await;
            }
            _ = &mut ended => break,
            () = link.group_commit.deferral_ended(), if sender.is_ready(0) => {
                sender.combine_waiting();
                sender.send_next().await;
            }
            () = link.group_commit.arrived.notified() => {}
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
struct End<'a>(&'a BatchedLink);

impl Drop for End<'_> {
    fn drop(&mut self) {
        self.0.cut();
        self.0.group_commit.close();
    }
}

/// A request under way. It yields what remains to be done once it is answered.
///
/// It is smaller than 1 KB, and so are the other futures of a lock cycle, because `malloc` takes several times as long for more. That is why
/// rare steps are boxed.
type GroupRequest = Pin<Box<dyn Future<Output = Answered> + Send>>;

/// An answered request.
struct Answered {
    /// The number of its members that counted as being under way (step 2).
    counted: usize,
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
    /// Returns whether so many waiting requests may be added (step 2).
    fn admits(&self, waiting: usize) -> bool {
        let joins = self.requests <= MAX_PIPELINED && self.members <= waiting * SHARE;
        let is_low = self.latency.is_some_and(|latency| latency < LOW_LATENCY);
        joins || self.members <= if is_low { MAX_IN_FLIGHT_LOW_LATENCY } else { MAX_IN_FLIGHT }
    }
}

/// The requests of a link that are under way.
struct Sender<'a> {
    link: &'a Arc<BatchedLink>,
    in_flight: FuturesUnordered<GroupRequest>,
    /// The number of members that count as being under way (step 2).
    under_way: usize,
    /// The directories that requests under way create.
    containers: HashSet<String>,
    /// The creates whose directories may be missing.
    parent_unknown: Vec<Member>,
    /// The writes that go out next, and the listings that go out behind them, sorted by their directories.
    writes: VecDeque<Group>,
    listings: Vec<PendingListing>,
    /// The requests of step 9 that go out next.
    transactions: Vec<Transaction>,
    reads: Vec<PendingRead>,
}

impl<'a> Sender<'a> {
    fn new(link: &'a Arc<BatchedLink>) -> Sender<'a> {
        Sender {
            link,
            in_flight: FuturesUnordered::new(),
            under_way: 0,
            containers: HashSet::new(),
            parent_unknown: Vec::new(),
            writes: VecDeque::new(),
            listings: Vec::new(),
            transactions: Vec::new(),
            reads: Vec::new(),
        }
    }

    /// Returns whether so many waiting requests may go out now.
    fn is_ready(&self, waiting: usize) -> bool {
        let load = Load {
            requests: self.in_flight.len(),
            members: self.under_way,
            latency: self.link.write_latency(),
        };
        load.admits(waiting) && self.writes.is_empty()
    }

    /// Combines the waiting members into as few requests as possible.
    fn combine_waiting(&mut self) {
        let waiting = self.link.group_commit.take(Instant::now());
        (self.transactions, self.reads) = (waiting.transactions, waiting.reads);
        let guessed = waiting.writes.iter().flat_map(Member::guessed);
        let missing = guessed.filter(|path| !self.containers.contains(*path)).map(str::to_owned).collect();
        for mut group in groups(waiting.writes, missing) {
            let alone = group.take_deferred_create(self.link);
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

    /// Sends the combined requests, or as many as may be under way. The listings go behind the last write.
    async fn send_next(&mut self) {
        // Reads first: behind a write, they would wait for the server's disk.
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

    /// Sends what an answered request has left (steps 3 and 4).
    async fn settle(&mut self, Answered { counted, containers, mut follow_up }: Answered) {
        self.under_way -= counted;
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

    async fn send_group(&mut self, counted: usize, group: Group) {
        let containers = group.containers.clone();
        self.containers.extend(containers.iter().cloned());
        self.send(counted, containers, write(self.link.clone(), group)).await;
    }

    /// Looks for the directories of the creates that were refused for want of one.
    async fn find_directories(&mut self) {
        if !self.parent_unknown.is_empty() {
            let parent_unknown = std::mem::take(&mut self.parent_unknown);
            self.send(0, Vec::new(), find_missing(self.link.clone(), parent_unknown)).await;
        }
    }

    /// Starts a request. Its first poll sends it, and happens here, so that requests are sent in order.
    async fn send(
        &mut self,
        counted: usize,
        containers: Vec<String>,
        request: impl Future<Output = FollowUp> + Send + 'static,
    ) {
        self.under_way += counted;
        let mut request: GroupRequest =
            Box::pin(request.map(move |follow_up| Answered { counted, containers, follow_up }));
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
        assert_eq!(fewest_waiting(MAX_PIPELINED), Some(400 / SHARE));
        assert_eq!(fewest_waiting(MAX_PIPELINED + 1), None);
    }
}
