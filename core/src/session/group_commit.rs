//! Group commit: the writes and listings that many tasks request at the same time go out in few requests.
//!
//! A server answers a thousand small requests far more slowly than one request with a thousand members, because every write
//! is a proposal, a log record and a reply of its own. So the creates, deletes and listings of lock queues go through here, except those
//! of a caller that is alone (`direct.rs`):
//!
//! 1. Requests are collected while the tasks that are ready now have their turn. A single write goes out as it is, and so does a create
//!    that was held back (step 7). Two or more other writes go out as one `multi`, and the listings behind them as one multi-read, in which
//!    each directory occurs once.
//! 2. While more than [`MAX_IN_FLIGHT`] members are under way, or fewer if the server is near, new requests wait. They go out
//!    together when there is one of them for every [`SHARE`] members under way, which are in [`MAX_PIPELINED`] requests at most. So
//!    the server has work while the client deals with its answers, and the requests of a thousand tasks remain few. Thousands of
//!    creates in one directory cannot be combined, except those of readers. No more than [`MAX_REQUESTS`] go out before the first are
//!    answered: otherwise heartbeats would wait behind them, and the connection would look stuck.
//! 3. A `multi` with a refused member is not applied. That member gets its refusal, and the others go out again: those before
//!    it in one request, because nothing was wrong with them, and those behind it in two, so that the number of round trips
//!    grows with the logarithm of the number of members, and not with the number of refused members.
//!    A delete of a node that another member before it deletes is not refused yet: it goes out again behind that one.
//! 4. If the refused member is a create whose directory is missing, it has no error yet. It and the creates behind it go
//!    through `missing_directories.rs`: one multi-read tells which of their directories are missing, and the next `multi`
//!    creates these directories and the nodes in them. The other members do not wait for that. So does a create that went
//!    out alone.
//! 5. A `multi` whose reply is lost is [`Fault::Unknown`] for every member. Each caller finds out the outcome of its own
//!    member by the name of its node.
//! 6. A create or a listing whose caller no longer waits is left out.
//!
//! 7. The create of an attempt that has to wait for its lock anyway may be held back for [`PATIENCE`], to go out with a hand-over of that
//!    lock (`hand_over.rs`), or with other creates of the same queue.
//!
//! Requests that go out again do not count as being under way in step 2: nothing new waits for them.

use std::collections::{HashMap, HashSet, VecDeque};
use std::future::{Future, poll_fn};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::Poll;

use futures_util::FutureExt;
use futures_util::stream::{FuturesUnordered, StreamExt};
use parking_lot::Mutex;
use tokio::sync::{Notify, oneshot};
use tokio::time::{Duration, Instant};

use super::direct::Callers;
use super::fault::Fault;
use super::group_write::{Group, Grouping, Member, Rest, groups, write};
use super::link::Link;
use super::listing::{Listing, Names};
use super::missing_directories::find_missing;
use super::pending_create::{PendingCreate, Progress};

/// The number of members under way above which new requests wait for answers.
const MAX_IN_FLIGHT: usize = 16;

/// The same, if the server has answered the last write within [`NEAR`]. To wait for the next answer costs little then, and fewer requests
/// save the server and the client more: 16 tasks with locks of their own are a tenth faster.
const MAX_IN_FLIGHT_NEAR: usize = 4;

const NEAR: Duration = Duration::from_millis(2);

/// See step 2. With one for every eight, a thousand tasks that use locks of their own were about a fifth slower.
const SHARE: usize = 2;

/// See step 2: two multis, and the two multi-reads behind them. With more, other requests would wait longer.
const MAX_PIPELINED: usize = 4;

/// The number of requests under way above which no write goes out. A server answers so many within a fraction of a second.
const MAX_REQUESTS: usize = 500;

/// The longest time for which a patient create is held back: some hand-overs on a fast disk, and one on a slow one. With half of it, the
/// threads of four processes got their common lock a tenth less often.
pub(super) const PATIENCE: Duration = Duration::from_millis(6);

/// The largest number of members of one request.
pub(super) const MAX_MEMBERS: usize = 480;

/// The largest number of requests for which there is room while none waits.
const MAX_ROOM: usize = 128;

pub(super) type Reply<T> = oneshot::Sender<Result<T, Fault>>;

/// The requests that wait to go out over one link.
#[derive(Debug, Default)]
pub(super) struct GroupCommit {
    waiting: Mutex<Waiting>,
    arrived: Notify,
    /// Set if the server has answered the last write within [`NEAR`].
    is_near: AtomicBool,
    /// Set while writes that are combined already wait for [`MAX_REQUESTS`] others.
    has_backlog: AtomicBool,
    callers: Callers,
}

#[derive(Debug, Default)]
struct Waiting {
    writes: Vec<Member>,
    /// The creates that are held back, and since when.
    patient: Vec<(Instant, Member)>,
    /// Set while the sender waits for the end of a patience. Later ones end later, so it need not be woken for them.
    has_timer: bool,
    listings: Vec<(String, Reply<Names>)>,
    /// Set when the link has ended and nothing is sent any more.
    closed: bool,
}

impl Waiting {
    fn len(&self) -> usize {
        self.writes.len() + self.listings.len()
    }

    /// Returns since when the oldest create is held back, for which the sender sets its timer.
    fn set_timer(&mut self) -> Option<Instant> {
        self.has_timer = !self.patient.is_empty();
        self.patient.first().map(|(since, _)| *since)
    }

    /// Ends the patience of the creates in this directory, so that nobody overtakes them.
    fn hurry(&mut self, directory: &str) {
        let hurried = |(_, create): &mut (Instant, Member)| create.directory() == Some(directory);
        self.writes.extend(self.patient.extract_if(.., hurried).map(|(_, create)| create));
    }
}

impl GroupCommit {
    pub(super) fn create(
        &self,
        link: Arc<Link>,
        prefix: String,
        data: Arc<str>,
        grouping: Grouping,
    ) -> PendingCreate {
        let (reply, answer) = oneshot::channel();
        let progress = Arc::<Progress>::default();
        let create = Member::Create { prefix, data, grouping, looks: 0, progress: progress.clone(), reply };
        self.add(|waiting| match grouping {
            Grouping::Patient => waiting.patient.push((Instant::now(), create)),
            Grouping::Separate | Grouping::Shared => {
                create.directory().inspect(|directory| waiting.hurry(directory));
                waiting.writes.push(create);
            }
        });
        PendingCreate::grouped(link, progress, answer)
    }

    pub(super) fn delete(&self, path: String) -> oneshot::Receiver<Result<(), Fault>> {
        let (reply, answer) = oneshot::channel();
        self.add(|waiting| waiting.writes.push(Member::Delete { path, reply }));
        answer
    }

    /// Sends the creates in this directory that are held back.
    pub(super) fn hurry(&self, directory: &str) {
        let mut waiting = self.waiting.lock();
        if !waiting.patient.is_empty() {
            waiting.hurry(directory);
            self.arrived.notify_one();
        }
    }

    pub(super) fn children(&self, path: String) -> oneshot::Receiver<Result<Names, Fault>> {
        let (reply, answer) = oneshot::channel();
        self.add(|waiting| waiting.listings.push((path, reply)));
        answer
    }

    fn add(&self, add: impl FnOnce(&mut Waiting)) {
        let mut waiting = self.waiting.lock();
        // A request that is not added is dropped, and its caller sees that the reply channel is closed.
        if !waiting.closed {
            add(&mut waiting);
            if !waiting.has_timer || waiting.len() > 0 {
                self.arrived.notify_one();
            }
        }
    }

    /// Notes how long the server took for a write.
    pub(super) fn note_write(&self, took: Duration) {
        self.is_near.store(took < NEAR, Ordering::Relaxed);
    }

    fn max_in_flight(&self) -> usize {
        if self.is_near.load(Ordering::Relaxed) { MAX_IN_FLIGHT_NEAR } else { MAX_IN_FLIGHT }
    }

    pub(super) fn callers(&self) -> &Callers {
        &self.callers
    }

    /// Returns whether no request waits, not even one that is held back.
    pub(super) fn is_empty(&self) -> bool {
        let waiting = self.waiting.lock();
        waiting.len() == 0 && waiting.patient.is_empty()
    }

    /// Returns the number of requests that wait, without those that are held back.
    fn len(&self) -> usize {
        self.waiting.lock().len()
    }

    /// Returns the requests that are to go out now.
    fn take(&self) -> Waiting {
        let mut waiting = self.waiting.lock();
        let due = waiting.patient.partition_point(|(since, _)| since.elapsed() >= PATIENCE);
        let patient = waiting.patient.split_off(due);
        // As many tasks will often make their next requests together.
        let writes = Vec::with_capacity(waiting.writes.len().min(MAX_ROOM));
        let listings = Vec::with_capacity(waiting.listings.len().min(MAX_ROOM));
        let mut taken =
            std::mem::replace(&mut *waiting, Waiting { writes, patient, listings, ..Waiting::default() });
        taken.writes.extend(taken.patient.drain(..).map(|(_, create)| create));
        taken
    }

    /// Takes a create in this directory that is held back, unless it may overtake one that is not sent yet.
    pub(super) fn take_patient(&self, directory: &str) -> Option<Member> {
        let mut waiting = self.waiting.lock();
        let fits = |create: &Member| create.directory() == Some(directory) && !create.is_unwanted();
        let index = waiting.patient.iter().position(|(_, create)| fits(create))?;
        let overtakes = self.has_backlog.load(Ordering::Relaxed) || waiting.writes.iter().any(fits);
        (!overtakes).then(|| waiting.patient.remove(index).1)
    }

    /// Sends a create without further delay.
    pub(super) fn put_back(&self, create: Member) {
        self.add(|waiting| waiting.writes.push(create));
    }

    /// Waits until a create was held back for long enough. Does not return if there is none now.
    async fn end_of_patience(&self) {
        let since = self.waiting.lock().set_timer();
        match since {
            Some(since) => tokio::time::sleep_until(since + PATIENCE).await,
            None => std::future::pending().await,
        }
    }

    pub(super) fn close(&self) {
        *self.waiting.lock() = Waiting { closed: true, ..Waiting::default() };
    }
}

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
    /// The number of its members that counted as being under way.
    counted: usize,
    /// The directories that it created, or tried to.
    containers: Vec<String>,
    rest: Rest,
}

/// The requests of a link that are under way.
struct Sender<'a> {
    link: &'a Arc<Link>,
    in_flight: FuturesUnordered<GroupRequest>,
    /// The number of members under way that count (step 2).
    members: usize,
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
            members: 0,
            containers: HashSet::new(),
            homeless: Vec::new(),
            writes: VecDeque::new(),
            listings: Vec::new(),
        }
    }

    /// Returns whether so many waiting requests may go out now.
    fn is_ready(&self, waiting: usize) -> bool {
        let joins = self.in_flight.len() <= MAX_PIPELINED && self.members <= waiting * SHARE;
        (joins || self.members <= self.link.group_commit().max_in_flight()) && self.writes.is_empty()
    }

    /// Combines the waiting members into as few requests as possible.
    fn combine_waiting(&mut self) {
        let waiting = self.link.group_commit().take();
        let is_single = matches!((waiting.writes.len(), waiting.listings.len()), (1, 0 | 1) | (0, 1));
        self.link.group_commit().callers().note(is_single && self.in_flight.is_empty());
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
        self.members -= counted;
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
        self.members += counted;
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
