//! A key's node: its name, and the requests that read, create and clear it.

use std::fmt::Write as _;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures_util::future::join;
use sha2::{Digest, Sha256};

use super::AbsenceRules;
use super::MissGuardState;
use super::record::Record;
use crate::context::Context;
use crate::error::Result;
use crate::locks::queue::node_name::ContenderName;
use crate::op::Retry;
use crate::path::ZnodePath;
use crate::session::LeaderTimeRange;
use crate::session::parents::{ParentsError, make_parents};
use crate::session::{BatchedLink, Entry, Fault, MultiFault, NodeMode, Refusal, Write, time_probe};
use crate::util::time::{BootInstant, Instant};
use crate::util::uuids;

/// The number of bytes of a key's SHA-256 in the name of its node.
const NAME_BYTES: usize = 16;

/// The leader's time is refreshed when its uncertainty exceeds the `hold` option divided by this number. Uncertainty blurs the
/// end of a hold: lookups stop being answered "absent" too early, and loads may start only later.
const TOLERANCE_DIVISOR: u128 = 16;

/// A lookup skips its quorum sync if the link had one this recently, because a quorum sync is a write.
const QUORUM_SYNC_AGE: Duration = Duration::from_secs(1);

/// The content of a key's node when it was read.
#[derive(Clone, Debug)]
pub(super) struct LastRead {
    /// A timestamp taken just before the request was sent.
    pub(super) requested_at: Instant,
    /// `None` if there was no node.
    pub(super) version: Option<NodeVersion>,
    pub(super) record: Record,
}

/// A version of a node. The `czxid` distinguishes it from the same version of an earlier node at the same path.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct NodeVersion {
    pub(super) czxid: i64,
    pub(super) version: i32,
}

impl NodeVersion {
    /// A sentinel for a node that could not be read because no server was reachable. It matches no real or missing node.
    pub(super) const UNREACHABLE: NodeVersion = NodeVersion { czxid: -1, version: -1 };
}

impl LastRead {
    /// Returns the content of a node that transaction `czxid` has just created.
    pub(super) fn created(requested_at: Instant, czxid: i64) -> LastRead {
        LastRead { requested_at, version: Some(NodeVersion { czxid, version: 0 }), record: Record::default() }
    }

    /// Returns whether a hit was signalled since the read `before` (step 6). Two other writes between the reads look the same, which
    /// costs only an extra load.
    pub(super) fn signals_hit(&self, before: &LastRead) -> bool {
        let Some(now) = self.version.filter(|_| self.record.is_empty()) else { return false };
        let before =
            before.version.filter(|before| before.czxid == now.czxid).map_or(0, |before| before.version);
        now.version.wrapping_sub(before) >= 2
    }

    /// Returns whether this read shows a miss that was recorded after the read `since`. The lookup that made that earlier read
    /// can then answer "absent". The miss is still valid, because finding or forgetting the key would have cleared the record.
    pub(super) fn answers(&self, since: &LastRead) -> bool {
        // Never answer a lookup that could not read the node, because it cannot tell a new miss from an old one.
        let has_changed = self.version != since.version && since.version != Some(NodeVersion::UNREACHABLE);
        self.requested_at >= since.requested_at && has_changed && !self.record.is_empty()
    }
}

/// One key of one client.
#[derive(Clone, Debug)]
pub(super) struct Key {
    pub(super) context: Arc<Context>,
    pub(super) node: ZnodePath,
    /// The largest uncertainty of the leader's time at which it counts as known, in microseconds.
    tolerance: i64,
}

impl Key {
    pub(super) fn new(context: &Arc<Context>, path: &ZnodePath, key: &[u8], rules: AbsenceRules) -> Key {
        let tolerance = (rules.hold.as_micros() / TOLERANCE_DIVISOR) as i64;
        Key { context: context.clone(), node: path.join(&node_name(key)), tolerance }
    }

    pub(super) fn path(&self) -> &str {
        self.node.as_str()
    }

    /// Sends a request, and repeats it on the next connection if its response is lost, as far as `retry` allows.
    pub(super) async fn request<T, F>(&self, retry: Retry, send: impl Fn(Arc<BatchedLink>) -> F) -> Result<T>
    where
        F: Future<Output = Result<T, Fault>>,
    {
        self.context
            .request(retry, || format!("accessing {}", self.path()), |attempt| send(attempt.link))
            .await
    }

    /// Reads the node's current state, and also fetches the leader's time if that is not known well enough. Takes one round trip.
    pub(super) async fn read(&self, retry: Retry) -> Result<LastRead> {
        self.request(retry, |link| async move { self.read_over(&link).await }).await?
    }

    /// Like [`read`](Key::read), but makes a single attempt over `link`.
    pub(super) async fn read_over(&self, link: &Arc<BatchedLink>) -> Result<Result<LastRead>, Fault> {
        let (read, timed) = join(self.read_node(link, QUORUM_SYNC_AGE), self.learn_time(link)).await;
        match timed {
            // Ignore a time probe that failed because the key's node is missing. There is no record then, so the time is not
            // needed.
            Ok(()) | Err(Fault::Refused(Refusal::NoNode)) => read,
            Err(fault) => Err(fault),
        }
    }

    /// Reads the node after a quorum sync, or after a plain `sync` if the link had a quorum sync within `quorum_sync_age`. The
    /// result has no misses that were forgotten before this call, whichever server is connected. The exception is a client
    /// connected to the leader, which may see forgotten misses for up to `quorum_sync_age`. A leader answers `sync` at once, even
    /// if it was deposed or applies a write later than a follower.
    async fn read_node(
        &self,
        link: &Arc<BatchedLink>,
        quorum_sync_age: Duration,
    ) -> Result<Result<LastRead>, Fault> {
        let requested_at = Instant::now();
        let quorum_sync = if link.was_quorum_synced_within(quorum_sync_age) {
            None
        } else {
            Some(link.send_quorum_sync().await)
        };
        let refreshed = async {
            match quorum_sync {
                Some(quorum_sync) => quorum_sync.answer().await,
                None => link.sync(self.path()).await,
            }
        };
        let (refreshed, entry) = join(refreshed, link.get(self.path())).await;
        refreshed?;
        match entry {
            Ok(entry) => Ok(Record::decode(self.path(), &entry.data).map(|record| {
                let version = Some(NodeVersion { czxid: entry.czxid, version: entry.version });
                LastRead { requested_at, version, record }
            })),
            Err(Fault::Refused(Refusal::NoNode)) => {
                Ok(Ok(LastRead { requested_at, version: None, record: Record::default() }))
            }
            Err(fault) => Err(fault),
        }
    }

    /// Asks for the leader's time unless it is known well enough. Only one task asks at a time.
    async fn learn_time(&self, link: &BatchedLink) -> Result<(), Fault> {
        if self.knows_time() {
            return Ok(());
        }
        let shared = self.context.shared::<MissGuardState>();
        let time_request = &shared.time_request;
        let _locked = match self.time() {
            None => time_request.lock().await,
            // If the time is roughly known, don't wait for another task that is already asking.
            Some(_) => match time_request.try_lock() {
                Ok(locked) => locked,
                Err(_) => return Ok(()),
            },
        };
        match self.knows_time() {
            true => Ok(()),
            false => self.write_probe(link, false).await.map_err(|fault| fault.fault),
        }
    }

    /// Returns whether the leader's time is known well enough.
    pub(super) fn knows_time(&self) -> bool {
        self.time().is_some_and(|now| now.latest - now.earliest <= self.tolerance)
    }

    /// Returns the time on the leader's clock, if it is known.
    pub(super) fn time(&self) -> Option<LeaderTimeRange> {
        self.context.server_time_now()
    }

    /// Creates the node, unless another client was faster.
    pub(super) async fn create(&self, retry: Retry) -> Result<()> {
        self.request(retry, |link| async move {
            loop {
                let Err(fault) = self.write_probe(&link, true).await else { return Ok(Ok(())) };
                match fault.refusal() {
                    Some((Refusal::NodeExists, _)) => return Ok(Ok(())),
                    Some((Refusal::NoNode, _)) => match make_parents(&link, &self.node).await {
                        Ok(()) => {}
                        Err(ParentsError::Fault(fault)) => return Err(fault),
                        Err(ParentsError::Refused(error)) => return Ok(Err(error)),
                    },
                    _ => return Err(fault.fault),
                }
            }
        })
        .await?
    }

    /// Learns the leader's time from the `mtime` of a child that one transaction creates, writes and deletes, so that no client
    /// sees it. With `create`, the transaction also creates the node. The child then ensures that the server eventually deletes
    /// the node even if this client dies: before ZOOKEEPER-4915, a container that never had a child stays forever.
    async fn write_probe(&self, link: &BatchedLink, create: bool) -> Result<(), MultiFault> {
        let child = self.node.child(&format!("_zkcoord-{}", uuids::random().simple()));
        let node = Write::Create { path: self.path(), data: b"", mode: NodeMode::Container };
        let writes: Vec<_> = create.then_some(node).into_iter().chain(time_probe(&child)).collect();
        let sent = BootInstant::now();
        let written = link.multi(&writes).await?;
        self.context.clock().note(link, &written, sent);
        Ok(())
    }

    /// Empties the record if the node is still at this version, and returns whether it was. May be repeated.
    pub(super) async fn clear(&self, version: i32, signals_hit: bool, retry: Retry) -> Result<bool> {
        self.request(retry, |link| async move {
            let clear = |version| Write::Set { path: self.path(), data: b"", version };
            let writes: Vec<_> =
                [clear(Some(version))].into_iter().chain(signals_hit.then(|| clear(None))).collect();
            let Err(fault) = link.multi(&writes).await else { return Ok(true) };
            match fault.refusal() {
                Some((Refusal::NoNode | Refusal::BadVersion, _)) => Ok(false),
                _ => Err(fault.fault),
            }
        })
        .await
    }

    /// Returns the names of the contenders for the key's lock, in the order of the queue.
    pub(super) async fn contenders(&self, retry: Retry) -> Result<Vec<String>> {
        let listed = self.request(retry, |link| async move {
            match link.children(self.path()).await {
                Err(Fault::Refused(Refusal::NoNode)) => Ok(Vec::new()),
                names => names,
            }
        });
        let mut names = listed.await?;
        names.retain(|name| ContenderName::parse(name).is_some_and(|contender| contender.is_known()));
        names.sort_by_key(|name| ContenderName::parse(name).map(|contender| contender.sequence));
        Ok(names)
    }

    /// Forgets the key: step 7. Sets `sent` before it sends a write.
    pub(super) async fn forget(&self, retry: Retry, sent: &AtomicBool) -> Result<()> {
        loop {
            // Force a quorum sync, because a lagging server could report the node as missing, and it would not be cleared.
            let read = self
                .request(retry, |link| async move { self.read_node(&link, Duration::ZERO).await })
                .await??;
            // Without a node there is nothing to forget: no record, and no running load, whose lock would be a child of the node.
            let Some(version) = read.version else { return Ok(()) };
            sent.store(true, Ordering::Relaxed);
            // Clear even an empty record, because the new version stops a running load from recording its miss.
            if self.clear(version.version, false, retry).await? {
                return Ok(());
            }
        }
    }
}

/// Returns whether a key's node may have this name.
pub(crate) fn is_key(name: &str) -> bool {
    name.len() == 2 * NAME_BYTES && name.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'))
}

/// Returns when a key's childless node may be swept, or `None` if the node is not a key with recorded misses. With no tombstone
/// left, the node is needed only for as long as it marks the key as absent.
pub(crate) fn key_expiry(name: &str, entry: &Entry) -> Option<i64> {
    let record = Record::decode("", &entry.data).ok().filter(|_| is_key(name))?;
    record.expiry(entry.mtime.saturating_mul(1000))
}

/// Returns the name of a key's node, which is the same for all clients.
fn node_name(key: &[u8]) -> String {
    let hash = Sha256::digest(key);
    hash[..NAME_BYTES].iter().fold(String::with_capacity(2 * NAME_BYTES), |mut name, byte| {
        // Writing to a String cannot fail.
        let _ = write!(name, "{byte:02x}");
        name
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_is_the_first_half_of_the_sha256() {
        // FIPS 180-2, appendix B.1, and the hash of no bytes.
        assert_eq!(node_name(b"abc"), "ba7816bf8f01cfea414140de5dae2223");
        assert_eq!(node_name(b""), "e3b0c44298fc1c149afbf4c8996fb924");
        assert!(is_key(&node_name(b"abc")) && !is_key("abc"));
        assert_eq!(node_name(&[0xff; 1_000_000]).len(), 32);
    }
}
