//! Ends a turn to load a key, by recording a miss or clearing the record: steps 5 and 6.

use std::sync::atomic::AtomicBool;
use std::time::Duration;

use super::key::{Key, LastRead, NodeVersion};
use super::local_lookups::{Loaded, LocalLock, LocalLookup, SharedValue};
use super::record::Record;
use super::tombstones::Tombstone;
use super::{AbsenceRules, MissGuardState};
use crate::error::{Error, ErrorCode, Result};
use crate::locks::guard::Guard;
use crate::op::{Deadline, Op, Retry};
use crate::path::name_of;
use crate::session::{Fault, LeaderTimeRange, Link, Refusal, Write, Written};
use crate::util::time::{BootInstant, Instant};

/// Extra lifetime for a tombstone, so that it outlasts its record even if the clocks drift. The tombstone expires by this
/// machine's clock, but the record by the leader's.
const TOMBSTONE_MARGIN: Duration = Duration::from_secs(1);

/// The result of a load.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    Found,
    Missed,
}

/// What was known when a load began.
#[derive(Debug)]
pub(super) struct Load {
    /// The version of the key's node, as read while holding its lock. `None` for a load without that lock.
    pub(super) version: Option<NodeVersion>,
    pub(super) record: Record,
    /// When the load began, by the leader's clock.
    pub(super) began: LeaderTimeRange,
    /// When the load began, by this machine's clock.
    pub(super) started: Instant,
}

impl Load {
    /// Returns a load that begins now without the key's lock, so that its miss is not recorded.
    pub(super) fn unrecorded() -> Load {
        Load {
            version: None,
            record: Record::default(),
            began: LeaderTimeRange::UNKNOWN,
            started: Instant::now(),
        }
    }
}

/// How a turn stands to the key's lock in ZooKeeper.
#[derive(Debug)]
pub(super) enum Standing {
    Locked(Guard),
    /// The turn needs no lock, because the key was just found or its holder is overdue.
    Unlocked {
        is_overdue: bool,
    },
    /// No server could be reached.
    Offline,
}

// The locks and state of a caller that is loading a key. `standing` is declared first, so that on drop the ZooKeeper lock is
// released before the next local task gets `local_lock`.
#[derive(Debug)]
pub(super) struct HeldTurn {
    pub(super) standing: Standing,
    /// The key's lock within this process. `None` once the load has exceeded its timeout, or if it did not wait for the lock.
    pub(super) local_lock: Option<LocalLock>,
    pub(super) local: LocalLookup,
    pub(super) key: Key,
    pub(super) rules: AbsenceRules,
    pub(super) load: Load,
    /// Whether to pass the loaded value to other tasks.
    pub(super) shares: bool,
}

/// The result of one request to record a miss.
enum RecordOutcome {
    Done(LastRead),
    /// The lock was lost, or the key was forgotten. The miss does not count.
    Void,
    /// Refused because the tombstone unexpectedly exists (`true`) or is missing (`false`).
    TombstoneExists(bool),
    /// The reply was lost. Repeating the request is safe, because both attempts are conditional on the same version.
    Unknown,
}

impl HeldTurn {
    /// Gives up both locks so that other callers can load the key. The turn itself remains, so that it can still be concluded.
    /// The caller must await the returned ZooKeeper release first, and then drop the local lock.
    pub(super) fn release_locks(&mut self) -> (Option<Op<()>>, Option<LocalLock>) {
        let release = match &mut self.standing {
            Standing::Locked(guard) => Some(guard.release()),
            Standing::Unlocked { is_overdue } => {
                *is_overdue = true;
                None
            }
            Standing::Offline => None,
        };
        (release, self.local_lock.take())
    }

    pub(super) fn is_held(&self) -> bool {
        match &self.standing {
            Standing::Locked(guard) => guard.is_held(),
            Standing::Unlocked { is_overdue } => !is_overdue,
            Standing::Offline => false,
        }
    }

    /// Passes a value that was loaded to the tasks of this process that wait for the key.
    pub(super) fn share(&self, value: SharedValue) {
        if self.shares {
            self.share_with_waiters(Some(value));
        }
    }

    fn share_with_waiters(&self, value: Option<SharedValue>) {
        self.local.share(Loaded { value, started: self.load.started });
    }

    pub(super) async fn conclude(self: Box<Self>, verdict: Verdict, deadline: Deadline) -> Result<()> {
        let (context, path) = (self.key.context.clone(), self.key.path().to_owned());
        let report = async move {
            match verdict {
                Verdict::Found => self.found().await,
                Verdict::Missed => self.missed().await,
            }
        };
        let task = context.spawn(report).ok_or_else(Error::forked)?;
        let unconfirmed = || {
            let message = format!("{path}: the server has not confirmed the result of the load yet");
            Error::new(ErrorCode::Indeterminate, message)
        };
        let done = deadline.run(task).await.ok_or_else(unconfirmed)?;
        done.map_err(|_| Error::internal("the task that reports the result of a load ended early"))?
    }

    /// Clears the key's misses after a load that found it, and lets the waiters go on (step 6).
    async fn found(self) -> Result<()> {
        self.local.publish_hit();
        let is_cleared = match (&self.standing, self.load.version) {
            (Standing::Offline, _) => true,
            (Standing::Locked(guard), Some(version)) if guard.is_held() && self.load.record.is_empty() => {
                // Don't wait for this, because the signal only saves others time.
                let own = name_of(guard.node()).to_owned();
                self.key.context.spawn(signal_hit_if_awaited(self.key.clone(), own, version));
                true
            }
            // With the lock, it is enough to clear the misses that were read before this load.
            (Standing::Locked(guard), Some(version)) => {
                guard.is_held() && self.key.clear(version.version, true, Retry::UntilDone).await?
            }
            _ => self.key.read(Retry::UntilDone).await?.record.is_empty(),
        };
        // Another load may have recorded more misses, so fall back to `forget`, which reads the node again.
        match is_cleared {
            true => Ok(()),
            false => self.key.forget(Retry::UntilDone, &AtomicBool::new(false)).await,
        }
    }

    /// Records a miss (step 5).
    async fn missed(self) -> Result<()> {
        let (Standing::Locked(guard), Some(version)) = (&self.standing, self.load.version) else {
            self.share_with_waiters(None);
            return Ok(());
        };
        let session = guard.session().ok_or_else(Error::forked)?;
        let record = self.load.record.after_miss(self.load.began, self.rules);
        let expires = self.load.started + self.rules.window.max(self.rules.hold) + TOMBSTONE_MARGIN;
        let (context, node) = (&self.key.context, &self.key.node);
        let shared = context.shared::<MissGuardState>();
        let tombstones = &shared.tombstones;
        loop {
            // Drop the miss if the session has ended, because the lock was lost with it.
            let Ok(link) = session.link().await else { return Ok(()) };
            let tombstone = tombstones.tombstone(context, &session, node, expires);
            match self.record(&link, guard.node(), version.version, &record, &tombstone).await? {
                RecordOutcome::Done(read) => {
                    tombstones.confirm(context, &session, node, tombstone, Some(true));
                    self.local.publish(&read);
                    return Ok(());
                }
                RecordOutcome::Void => {
                    tombstones.confirm(context, &session, node, tombstone, None);
                    return Ok(());
                }
                RecordOutcome::TombstoneExists(exists) => {
                    tombstones.confirm(context, &session, node, tombstone, Some(exists));
                }
                RecordOutcome::Unknown => session.wait_reconnect(&link).await,
            }
        }
    }

    async fn record(
        &self,
        link: &Link,
        lock: &str,
        version: i32,
        record: &Record,
        tombstone: &Tombstone,
    ) -> Result<RecordOutcome> {
        const LOCK: usize = 0;
        const NODE: usize = 1;
        const TOMBSTONE: usize = 2;
        let data = record.encode();
        let writes = [
            Write::Check { path: lock },
            Write::Set { path: self.key.path(), data: &data, version: Some(version) },
            tombstone.write(),
        ];
        let (requested_at, sent) = (Instant::now(), BootInstant::now());
        let fault = match link.multi(&writes).await {
            Ok(written) => {
                self.key.context.clock().note(link, &written, sent);
                let read = read_after_write(requested_at, record, &written);
                return Ok(read.map_or(RecordOutcome::Void, RecordOutcome::Done));
            }
            Err(fault) => fault,
        };
        match (fault.refusal(), &fault.fault) {
            (Some((Refusal::NoNode, LOCK | NODE) | (Refusal::BadVersion, NODE)), _) => {
                Ok(RecordOutcome::Void)
            }
            (Some((Refusal::NoNode, TOMBSTONE)), _) => Ok(RecordOutcome::TombstoneExists(false)),
            (Some((Refusal::NodeExists, TOMBSTONE)), _) => Ok(RecordOutcome::TombstoneExists(true)),
            (_, Fault::Gone) => Ok(RecordOutcome::Void),
            (_, Fault::Unknown) => Ok(RecordOutcome::Unknown),
            (_, fault) => Err(fault.clone().into_error(&format!("writing {}", self.key.path()))),
        }
    }
}

/// Signals a hit if the queue has other contenders than `own`, and the node is still at this version.
async fn signal_hit_if_awaited(key: Key, own: String, version: NodeVersion) {
    if key.contenders(Retry::Never).await.is_ok_and(|names| names.iter().any(|name| *name != own)) {
        let _left_to_the_next_holder = key.clear(version.version, true, Retry::Never).await;
    }
}

/// Returns the content of the node after `record` was written.
fn read_after_write(requested_at: Instant, record: &Record, written: &[Written]) -> Option<LastRead> {
    written.iter().find_map(|written| match written {
        Written::Set { version, czxid, .. } => {
            let version = Some(NodeVersion { czxid: *czxid, version: *version });
            Some(LastRead { requested_at, version, record: record.clone() })
        }
        Written::Created { .. } | Written::Other => None,
    })
}
