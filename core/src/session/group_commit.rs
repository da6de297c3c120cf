//! Group commit: the writes and listings that many tasks request at the same time go out in few requests.
//!
//! A server answers a thousand small requests far more slowly than one request with a thousand members, because every write
//! is a proposal, a log record and a reply of its own. So the creates, deletes and listings of lock queues go through here:
//!
//! 1. Requests are collected while the tasks that are ready now have their turn. A single write goes out as it is, and so does a create
//!    that was held back (step 7). Two or more other writes go out as one `multi`, and the listings behind them as one multi-read, in which
//!    each directory occurs once.
//! 2. While more than `MAX_IN_FLIGHT` members are under way, or fewer if the server is near, new requests wait. They go out
//!    together when there is one of them for every `SHARE` members under way, which are in `MAX_PIPELINED` requests at most. So
//!    the server has work while the client deals with its answers, and the requests of a thousand tasks remain few. Thousands of
//!    creates in one directory cannot be combined, except those of readers. No more than `MAX_REQUESTS` go out before the first are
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
//! 7. The create of an attempt that has to wait for its lock anyway may be held back for [`PATIENCE`], to go out with a hand-over of that
//!    lock (`hand_over.rs`), or with other creates of the same queue.
//!
//! Requests that go out again do not count as being under way in step 2: nothing new waits for them. This file keeps the requests that wait;
//! `group_sender.rs` sends them, and has the limits of step 2.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;
use std::time::Duration;
use tokio::sync::{Notify, oneshot};

use super::fault::Fault;
use super::group_write::{Grouping, Member};
use super::link::Link;
use super::listing::Names;
use super::pending_create::{PendingCreate, Progress};
use crate::util::time::Instant;

/// The longest time for which a patient create is held back: some hand-overs on a fast disk, and one on a slow one. With half of it, the
/// threads of four processes got their common lock a tenth less often.
pub(super) const PATIENCE: Duration = Duration::from_millis(6);

/// The time within which a near server answers a write.
const NEAR: Duration = Duration::from_millis(2);

/// The largest number of members of one request.
pub(super) const MAX_MEMBERS: usize = 480;

/// The largest number of requests for which there is room while none waits.
const MAX_ROOM: usize = 128;

pub(super) type Reply<T> = oneshot::Sender<Result<T, Fault>>;

/// The requests that wait to go out over one link.
#[derive(Debug, Default)]
pub(super) struct GroupCommit {
    waiting: Mutex<Waiting>,
    pub(super) arrived: Notify,
    /// Set if the server has answered the last write within [`NEAR`].
    is_near: AtomicBool,
    /// Set while writes that are combined already wait for `MAX_REQUESTS` others.
    pub(super) has_backlog: AtomicBool,
}

#[derive(Debug, Default)]
pub(super) struct Waiting {
    pub(super) writes: Vec<Member>,
    /// The creates that are held back, and since when.
    patient: Vec<(Instant, Member)>,
    /// Set while the sender waits for the end of a patience. Later ones end later, so it need not be woken for them.
    has_timer: bool,
    pub(super) listings: Vec<(String, Reply<Names>)>,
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
        PendingCreate::new(link, progress, answer)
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

    /// Returns whether the server has answered the last write within [`NEAR`].
    pub(super) fn is_near(&self) -> bool {
        self.is_near.load(Ordering::Relaxed)
    }

    /// Returns the number of requests that wait, without the creates with patience.
    pub(super) fn len(&self) -> usize {
        self.waiting.lock().len()
    }

    /// Returns the requests that are to go out now.
    pub(super) fn take(&self) -> Waiting {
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
    pub(super) async fn end_of_patience(&self) {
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
