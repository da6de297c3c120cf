//! The task that sends the requests of the [group commit](super::group_commit), whose steps the comments refer to.

use std::collections::{HashMap, HashSet, VecDeque};
use std::future::{Future, poll_fn};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::Poll;

use futures_util::FutureExt;
use futures_util::stream::{FuturesUnordered, StreamExt};

use super::group_commit::{MAX_MEMBERS, Reply};
use super::group_write::{Group, Member, Rest, groups, write};
use super::link::Link;
use super::listing::{Listing, Names};
use super::missing_directories::find_missing;

/// The number of members under way above which new requests wait for answers.
const MAX_IN_FLIGHT: usize = 16;

/// The same, if the server is [near](super::group_commit::GroupCommit::is_near). To wait for the next answer costs little then, and fewer requests
/// save the server and the client more: 16 tasks with locks of their own are a tenth faster.
const MAX_IN_FLIGHT_NEAR: usize = 4;

/// See step 2. With one for every eight, a thousand tasks that use locks of their own were about a fifth slower.
const SHARE: usize = 2;

/// See step 2: two multis, and the two multi-reads behind them. With more, other requests would wait longer.
const MAX_PIPELINED: usize = 4;

/// The number of requests under way above which no write goes out. A server answers so many within a fraction of a second.
const MAX_REQUESTS: usize = 500;

/// Sends the requests of a link until it ends (steps 1 and 2). Requests that still wait then are dropped unsent. Only the
/// caller of a create can tell that from a lost reply.
pub(super) async fn run(link: Arc<Link>) {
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
            () = link.group_commit().end_of_patience(), if sender.is_ready(0) => {
                sender.combine_waiting();
                sender.send_next().await;
            }
            () = link.group_commit().arrived.notified() => {}
        }
        let waiting = link.group_commit().len();
        if waiting > 0 && sender.is_ready(waiting) {
            tokio::task::yield_now().await;
            sender.combine_waiting();
            sender.send_next().await;
        }
    }
}

/// Ends the link and its group commit when it is dropped.
struct End<'a>(&'a Link);

impl Drop for End<'_> {
    fn drop(&mut self) {
        self.0.cut();
        self.0.group_commit().close();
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
    rest: Rest,
}

/// The requests of a link that are under way.
struct Sender<'a> {
    link: &'a Arc<Link>,
    in_flight: FuturesUnordered<GroupRequest>,
    /// The number of members that count as being under way (step 2).
    under_way: usize,
    /// The directories that requests under way create.
    containers: HashSet<String>,
    /// The creates whose directories may be missing.
    homeless: Vec<Member>,
    /// The writes that go out next, and the listings that go out behind them.
    writes: VecDeque<Group>,
    listings: Vec<(String, Vec<Reply<Names>>)>,
}

impl<'a> Sender<'a> {
    fn new(link: &'a Arc<Link>) -> Sender<'a> {
        Sender {
            link,
            in_flight: FuturesUnordered::new(),
            under_way: 0,
            containers: HashSet::new(),
            homeless: Vec::new(),
            writes: VecDeque::new(),
            listings: Vec::new(),
        }
    }

    /// Returns whether so many waiting requests may go out now.
    fn is_ready(&self, waiting: usize) -> bool {
        let members = self.under_way;
        let joins = self.in_flight.len() <= MAX_PIPELINED && members <= waiting * SHARE;
        let is_near = self.link.group_commit().is_near();
        let max_in_flight = if is_near { MAX_IN_FLIGHT_NEAR } else { MAX_IN_FLIGHT };
        (joins || members <= max_in_flight) && self.writes.is_empty()
    }

    /// Combines the waiting members into as few requests as possible.
    fn combine_waiting(&mut self) {
        let waiting = self.link.group_commit().take();
        for mut group in groups(waiting.writes, HashSet::new()) {
            let alone = group.take_patient_create(self.link);
            if group.len() > 0 {
                self.writes.push_back(group);
            }
            if let Some(alone) = alone {
                self.writes.push_back(alone);
            }
        }
        self.listings = listings_by_path(waiting.listings);
    }

    /// Sends the combined requests, or as many as may be under way. The listings go behind the last write.
    async fn send_next(&mut self) {
        while self.in_flight.len() < MAX_REQUESTS {
            let Some(group) = self.writes.pop_front() else { break };
            self.send(group.len(), Vec::new(), write(self.link.clone(), group)).await;
        }
        self.link.group_commit().has_backlog.store(!self.writes.is_empty(), Ordering::Relaxed);
        if !self.writes.is_empty() {
            return;
        }
        let mut listings = std::mem::take(&mut self.listings);
        while !listings.is_empty() {
            let rest = listings.split_off(listings.len().min(MAX_MEMBERS));
            let group = std::mem::replace(&mut listings, rest);
            self.send(group.len(), Vec::new(), list(self.link.clone(), group)).await;
        }
    }

    /// Sends what an answered request has left (steps 3 and 4).
    async fn settle(&mut self, Answered { counted, containers, mut rest }: Answered) {
        self.under_way -= counted;
        self.containers.retain(|path| !containers.contains(path));
        rest.missing.retain(|path| !self.containers.contains(path));
        rest.groups.extend(groups(rest.fresh, rest.missing));
        for group in rest.groups {
            let containers = group.containers.clone();
            self.containers.extend(containers.iter().cloned());
            self.send(0, containers, write(self.link.clone(), group)).await;
        }
        self.homeless.extend(rest.homeless);
    }

    /// Looks for the directories of the creates that were refused for want of one.
    async fn find_directories(&mut self) {
        if !self.homeless.is_empty() {
            let homeless = std::mem::take(&mut self.homeless);
            self.send(0, Vec::new(), find_missing(self.link.clone(), homeless)).await;
        }
    }

    /// Starts a request. Its first poll sends it, and happens here, so that requests are sent in order.
    async fn send(
        &mut self,
        counted: usize,
        containers: Vec<String>,
        request: impl Future<Output = Rest> + Send + 'static,
    ) {
        self.under_way += counted;
        let mut request: GroupRequest =
            Box::pin(request.map(move |rest| Answered { counted, containers, rest }));
        let request = match poll_fn(|cx| Poll::Ready(request.as_mut().poll(cx))).await {
            Poll::Pending => request,
            Poll::Ready(answered) => Box::pin(std::future::ready(answered)),
        };
        self.in_flight.push(request);
    }
}

/// Brings together the listings of the same directory.
fn listings_by_path(listings: Vec<(String, Reply<Names>)>) -> Vec<(String, Vec<Reply<Names>>)> {
    let mut grouped: HashMap<String, Vec<Reply<Names>>> = HashMap::with_capacity(listings.len());
    for (path, reply) in listings {
        grouped.entry(path).or_default().push(reply);
    }
    grouped.into_iter().collect()
}

/// Sends one group of listings.
async fn list(link: Arc<Link>, mut listings: Vec<(String, Vec<Reply<Names>>)>) -> Rest {
    listings.retain(|(_, replies)| replies.iter().any(|reply| !reply.is_closed()));
    let paths: Vec<_> = listings.iter().map(|(path, _)| path.as_str()).collect();
    let outcomes = match paths.as_slice() {
        [] => return Rest::default(),
        [path] => vec![link.children(path).await],
        paths => link.children_of_all(paths).await,
    };
    for ((_, replies), outcome) in listings.into_iter().zip(outcomes) {
        let outcome = outcome.map(|names| Arc::new(Listing::new(names)));
        for reply in replies {
            drop(reply.send(outcome.clone()));
        }
    }
    Rest::default()
}
