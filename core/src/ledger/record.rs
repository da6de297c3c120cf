//! The dedupe records of a client. `writer.rs` describes what they are for.
//!
//! A record is a persistent child of the node that its ledger writes. So it outlives the session, and no number of ledgers makes
//! the end of a session larger: the ephemeral records of 30,000 ledgers would be enough to bring a server down.
//! None stays for ever:
//!
//! 1. Only this client writes a record, and its name is never used again: the client gives up the name before it deletes the
//!    record, so a delete that arrives late deletes nothing else.
//! 2. A ledger that has written nothing for [`IDLE_TIMEOUTS`] session timeouts gives up its record. So do all when the client is
//!    closed, or dropped.
//! 3. A process that was killed leaves its records behind. A record says for how long it must be kept after its last change. The
//!    next client that creates a record at a node with children lists them, and deletes those that are older, each on the
//!    condition that it has not changed (`cleanup.rs`). Their age is the difference to its own record, so that no clocks are
//!    compared. A client looks again each time that its own record has existed for [`KEEP`].
//!
//! When a ledger becomes idle, its node may be worth nothing soon: `expired.rs` deletes it then.
//!
//! An owner that is cut off for longer than [`KEEP`] with an unanswered write finds its record missing, and cannot know the outcome.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures_util::future::join_all;
use parking_lot::Mutex;
use uuid::Uuid;

use super::cleanup::{Cleanups, delete_records_beside};
use super::expired::{Expiring, ExpiringNodes};
use crate::context::{Context, PerClient};
use crate::session::{BatchedLink, Entry, Fault, Supervisor};
use crate::util::time::Instant;
use crate::util::uuids;

/// The number of session timeouts without a write after which a ledger gives up its record.
pub(crate) const IDLE_TIMEOUTS: u32 = 4;

/// The shortest time for which a record is kept after its last change. It is longer than an outage that callers wait for.
pub(crate) const KEEP: Duration = Duration::from_secs(3600);

/// The number of records that are deleted at the same time.
const MAX_DELETES: usize = 1000;

/// The prefix of a record's name. The UUID of the client and a number follow.
const PREFIX: &str = "_zkcoord-";

/// The name of a child that distinguishes a striped counter from a plain one when all its stripes have been merged. It looks like a
/// record, so that a plain counter deletes it with its node. As it is empty, it never expires.
pub(crate) const STRIPED: &str = "_zkcoord-00000000000000000000000000000001-0";

/// The ledger that a record belongs to.
pub(super) trait Owner: Debug + Send + Sync {
    /// Returns the number of the last write, or `None` while writes are under way.
    fn last_number(&self) -> Option<u64>;

    /// Returns the node as this client wrote it last, if it is to be deleted some time.
    fn expiring(&self) -> Option<Expiring>;

    /// Gives up the record if no write was made since the one with `number`. Returns whether it did.
    fn give_up(&self, number: u64) -> bool;
}

/// A record that may exist.
#[derive(Debug)]
struct Tracked {
    /// `None` if the record is given up, and only has to be deleted.
    owner: Option<Arc<dyn Owner>>,
    /// The number of the last write when it was looked at last.
    number: Option<u64>,
    /// When the records of other clients beside it were looked at.
    swept: Instant,
}

/// The records of one client that may exist, and the nodes that are worth nothing any more.
pub(super) struct Records {
    client: Uuid,
    named: AtomicU64,
    /// The content of a record after its number: for how many seconds it must be kept.
    keep: u32,
    /// Ordered, so that requests for the records go out in the same order in each run.
    tracked: Mutex<BTreeMap<Arc<str>, Tracked>>,
    /// `true` while [`tidy`] runs.
    is_tidied: AtomicBool,
    expiring: ExpiringNodes,
    /// Held while expired nodes are deleted. A close waits for that, because the end of the session would leave their pins.
    deleting: tokio::sync::Mutex<()>,
    is_closing: AtomicBool,
    cleanups: Arc<Cleanups>,
    forget: Mutex<Vec<Forget>>,
}

/// Makes state forget what is idle.
pub(super) type Forget = Box<dyn Fn() + Send + Sync>;

impl PerClient for Records {
    fn for_client(context: &Context) -> Records {
        let keep = KEEP.max(context.options().session_timeout * 10).as_secs();
        Records {
            client: uuids::random(),
            named: AtomicU64::new(0),
            keep: u32::try_from(keep).unwrap_or(u32::MAX),
            tracked: Mutex::default(),
            is_tidied: AtomicBool::new(false),
            expiring: ExpiringNodes::default(),
            deleting: tokio::sync::Mutex::default(),
            is_closing: AtomicBool::new(false),
            cleanups: context.shared(),
            forget: Mutex::default(),
        }
    }
}

impl Records {
    /// Registers state that forgets what is idle; see [`when_idle`](super::when_idle).
    pub(super) fn when_idle(&self, forget: Forget) {
        self.forget.lock().push(forget);
    }

    /// Chooses the path of a new record for the node at `node`. The caller may create it from now on. Without an owner it is
    /// deleted at the next opportunity.
    pub(super) fn begin(
        self: &Arc<Self>,
        context: &Arc<Context>,
        node: &str,
        owner: Option<Arc<dyn Owner>>,
    ) -> Arc<str> {
        let number = self.named.fetch_add(1, Ordering::Relaxed);
        let path: Arc<str> = format!("{node}/{PREFIX}{}-{number}", self.client.simple()).into();
        if number == 0 {
            let (records, supervisor, weak) =
                (self.clone(), context.supervisor().clone(), Arc::downgrade(context));
            context.clean_up_at_close(move |end| delete_all(records, supervisor, weak, end));
        }
        let mut tracked = self.tracked.lock();
        tracked.insert(path.clone(), Tracked { owner, number: None, swept: Instant::now() });
        drop(tracked);
        if !self.is_tidied.swap(true, Ordering::AcqRel) {
            let period = context.options().session_timeout * IDLE_TIMEOUTS / 2;
            let _detached = context.spawn(tidy(self.clone(), Arc::downgrade(context), period));
        }
        path
    }

    /// Returns the content of a record with this number.
    pub(super) fn content(&self, number: u64) -> [u8; 12] {
        let mut content = [0; 12];
        content[..8].copy_from_slice(&number.to_be_bytes());
        content[8..].copy_from_slice(&self.keep.to_be_bytes());
        content
    }

    /// Gives up a record whose owner has given it up. It is deleted later.
    pub(super) fn release(&self, path: &str) {
        if let Some(tracked) = self.tracked.lock().get_mut(path) {
            tracked.owner = None;
        }
    }

    /// Forgets a record that does not exist.
    pub(super) fn forget(&self, path: &str) {
        self.tracked.lock().remove(path);
    }

    /// Takes note of the ledgers that write, and of those that have given up their records. Returns the paths of the records to
    /// be deleted, and of one record for each node at which to look for others.
    fn inspect(&self, now: Instant) -> (Vec<Arc<str>>, Vec<Arc<str>>) {
        let (mut unused, mut unswept) = (Vec::new(), Vec::new());
        for (path, tracked) in &mut *self.tracked.lock() {
            if let Some(owner) = &tracked.owner {
                let number = owner.last_number();
                let is_idle = number.is_some() && number == tracked.number;
                tracked.number = number;
                let expiring = if is_idle { owner.expiring() } else { None };
                if number.is_some_and(|number| is_idle && owner.give_up(number)) {
                    tracked.owner = None;
                    expiring.into_iter().for_each(|node| self.expiring.add(node));
                }
            }
            if tracked.owner.is_none() {
                unused.push(path.clone());
            } else if now >= tracked.swept + KEEP {
                tracked.swept = now;
                unswept.push(path.clone());
            }
        }
        (unused, unswept)
    }

    /// Returns whether there is nothing left to do. The next record starts another [`tidy`].
    fn stop_if_empty(&self) -> bool {
        let tracked = self.tracked.lock();
        let is_empty = tracked.is_empty() && self.expiring.is_empty();
        if is_empty {
            self.is_tidied.store(false, Ordering::Release);
        }
        is_empty
    }

    /// Deletes records, and forgets those that are gone or cannot be deleted.
    async fn delete(&self, link: &BatchedLink, paths: &[Arc<str>]) {
        for paths in paths.chunks(MAX_DELETES) {
            let outcomes = join_all(paths.iter().map(|path| link.delete_grouped(path.clone()))).await;
            let mut tracked = self.tracked.lock();
            for (path, outcome) in paths.iter().zip(outcomes) {
                if !matches!(outcome, Err(Fault::Unknown | Fault::Gone)) {
                    tracked.remove(path);
                }
            }
        }
    }
}

/// Returns the number in a record.
pub(super) fn number_in(content: &[u8]) -> Option<u64> {
    Some(u64::from_be_bytes(*content.first_chunk()?))
}

/// Does step 2 while there are records, and deletes expired nodes while some are expected. Does not keep the client open.
async fn tidy(records: Arc<Records>, context: Weak<Context>, period: Duration) {
    loop {
        tokio::time::sleep(period).await;
        let Some(context) = context.upgrade() else { return };
        let link = context.connected_now().ok().and_then(|session| session.linked_now());
        if let Some(link) = link {
            let (unused, unswept) = records.inspect(Instant::now());
            records.delete(&link, &unused).await;
            for path in unswept {
                let _left_to_others = delete_records_beside(&link, &path).await;
            }
            let _alone = records.deleting.lock().await;
            let goes_on = || !records.is_closing.load(Ordering::Acquire);
            if goes_on() {
                records.expiring.delete_expired(&context, &link, period * 2, goes_on).await;
            }
        } else if context.check_open().is_err() {
            return;
        }
        records.forget.lock().iter().rev().for_each(|forget| forget());
        if records.stop_if_empty() {
            return;
        }
    }
}

/// Deletes all records of a client that is being closed, if it is connected, and the nodes that have expired. Without a context, the
/// client was dropped, and nothing is known of the time. The nodes whose turn has not come by `end` are left to sweeps.
async fn delete_all(
    records: Arc<Records>,
    supervisor: Arc<Supervisor>,
    context: Weak<Context>,
    end: Instant,
) {
    records.is_closing.store(true, Ordering::Release);
    let (paths, expiring): (Vec<_>, Vec<_>) = {
        let tracked = records.tracked.lock();
        let expiring = |tracked: &Tracked| tracked.owner.as_ref().and_then(|owner| owner.expiring());
        tracked.iter().map(|(path, tracked)| (path.clone(), expiring(tracked))).unzip()
    };
    // Before the link is chosen, because a cleanup costs the connection on ZooKeeper 3.5.
    records.cleanups.finish().await;
    if let Some(link) = supervisor.session_now().and_then(|session| session.linked_now()) {
        records.delete(&link, &paths).await;
        if let Some(context) = context.upgrade() {
            expiring.into_iter().flatten().for_each(|node| records.expiring.add(node));
            let _alone = records.deleting.lock().await;
            records.expiring.delete_expired(&context, &link, KEEP, || Instant::now() < end).await;
            // The pins of the nodes that stay. The session would end before they are deleted in the background.
            let pins: Vec<_> = records.tracked.lock().keys().cloned().collect();
            records.delete(&link, &pins).await;
        }
    }
}

/// Returns whether a node of this name is a dedupe record.
pub(crate) fn is_record(name: &str) -> bool {
    let parts = name.strip_prefix(PREFIX).and_then(|rest| rest.split_once('-'));
    parts.is_some_and(|(client, number)| Uuid::try_parse(client).is_ok() && number.parse::<u64>().is_ok())
}

/// Returns the time after which a node may be deleted if it is a record, in microseconds since 1970 by the leader's clock.
///
/// The length of a record is its version. Those of 8 bytes are ephemeral, and only a newer zkcoord knows for how long its own must be
/// kept. A write that is conditional on version -1 would be unconditional.
pub(crate) fn record_expiry(name: &str, record: &Entry) -> Option<i64> {
    let keep = u32::from_be_bytes(record.data.get(8..)?.try_into().ok()?);
    let expiry = record.mtime.saturating_add(i64::from(keep) * 1000).saturating_mul(1000);
    (is_record(name) && record.owner == 0 && record.version != -1).then_some(expiry)
}
