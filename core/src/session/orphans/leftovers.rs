//! Deletes the nodes of a session that cannot be resumed.
//!
//! ClickHouse Keeper opens a new session at every handshake, but keeps the old session until it times out. Until then the old
//! session's nodes would block their locks, even after the guards are released. So:
//!
//! 1. When the connection is lost, the session ends for the client, and its locks are lost. Its ephemeral nodes are noted, also those
//!    whose creates have no answer (`link/ephemerals.rs`).
//! 2. The node of a held lock stays until its guards are released or the lease has ended, because `lease_remaining` has
//!    promised the holder that time. It also stays while loss handlers run, as in `lost_nodes.rs`.
//! 3. The next session sends a quorum sync, looks for the nodes, and deletes those that belong to the old session.
//! 4. A client that is being closed deletes them all, as the end of a session would.
//!
//! A create that reaches the servers only after the quorum sync is missed. Its node stays until the old session expires.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures_util::future::join_all;
use parking_lot::Mutex;

use crate::path::split;
use crate::session::link::KnownNode;
use crate::session::{Fault, Link, Session, TrackedNode};
use crate::util::hash::FastMap;

/// The pause between checks of whether the remaining nodes can now be deleted.
const CHECK_INTERVAL: Duration = Duration::from_millis(20);

/// The number of nodes that are deleted at the same time, so that heartbeats do not wait behind thousands.
const MAX_CONCURRENT_DELETES: usize = 128;

/// The nodes of a client's earlier sessions that may still exist.
#[derive(Debug, Default)]
pub(in crate::session) struct Leftovers {
    nodes: Mutex<Vec<Arc<Leftover>>>,
    /// Allows one pass at a time, because a second delete of a path could hit a node that another session has created since.
    pass: tokio::sync::Mutex<()>,
}

#[derive(Debug)]
struct Leftover {
    session_id: i64,
    node: KnownNode,
    /// The held node, if the node belonged to a granted lock.
    held: Option<Arc<dyn TrackedNode>>,
    is_done: AtomicBool,
}

impl Leftover {
    /// Returns whether the node may be deleted now (step 2).
    fn may_be_deleted(&self) -> bool {
        let Some(held) = &self.held else { return true };
        let lease = &held.session().lease;
        let is_over = !held.has_guards() || !lease.is_valid();
        (is_over && held.loss_handlers().are_done()) || held.session().may_have_expired()
    }
}

impl Leftovers {
    /// Records the nodes of a session (step 1). Call it before publishing the end of the session, which empties the lease keeper.
    pub(in crate::session) fn add(&self, session: &Session) {
        let nodes =
            session.lease_keeper.tracked_nodes().into_iter().chain(session.lost_nodes.tracked_nodes());
        let nodes: FastMap<_, _> = nodes.map(|tracked| (tracked.node().clone(), tracked)).collect();
        let leftover = |node: KnownNode| {
            let held = nodes.get(&*node.path).cloned();
            Arc::new(Leftover { session_id: session.id, node, held, is_done: AtomicBool::new(false) })
        };
        self.nodes.lock().extend(session.ephemerals.known_nodes().into_iter().map(leftover));
    }

    pub(in crate::session) fn is_empty(&self) -> bool {
        self.nodes.lock().is_empty()
    }

    /// Deletes each node when it may go (step 3), until none is left or the link has ended.
    pub(in crate::session) async fn delete_when_due(self: Arc<Leftovers>, link: Arc<Link>) {
        while !self.is_empty()
            && !link.has_ended()
            && self.delete(&link, Leftover::may_be_deleted).await.is_ok()
        {
            tokio::time::sleep(CHECK_INTERVAL).await;
        }
    }

    /// Deletes all nodes now (step 4).
    pub(in crate::session) async fn delete_all(&self, link: &Link) {
        let _left_to_the_servers = self.delete(link, |_| true).await;
    }

    /// Deletes the nodes that `may_be_deleted` selects. Fails if the link ends, and leaves the remaining nodes to the next link.
    async fn delete(&self, link: &Link, may_be_deleted: fn(&Leftover) -> bool) -> Result<(), Fault> {
        let _pass = self.pass.lock().await;
        ignore_refusal(link.quorum_sync_once().await)?;
        let due: Vec<_> =
            self.nodes.lock().iter().filter(|leftover| may_be_deleted(leftover)).cloned().collect();
        let mut listings = BTreeMap::new();
        for leftovers in due.chunks(MAX_CONCURRENT_DELETES) {
            let mut nodes = Vec::new();
            for leftover in leftovers {
                let paths = find(link, &leftover.node, &mut listings).await?;
                nodes.extend(paths.into_iter().map(|path| delete_owned(link, path, leftover.session_id)));
            }
            join_all(nodes).await.into_iter().collect::<Result<(), Fault>>()?;
            leftovers.iter().for_each(|leftover| leftover.is_done.store(true, Ordering::Relaxed));
            self.nodes.lock().retain(|leftover| !leftover.is_done.load(Ordering::Relaxed));
        }
        Ok(())
    }
}

/// Returns the full paths that `node` may have. If its sequence number is unknown, this searches its directory. `listings`
/// caches the sorted names, so that each directory is listed only once.
async fn find<'a>(
    link: &Link,
    node: &'a KnownNode,
    listings: &mut BTreeMap<&'a str, Vec<String>>,
) -> Result<Vec<String>, Fault> {
    if !node.lacks_sequence_number {
        return Ok(vec![node.path.to_string()]);
    }
    let (directory, name_prefix) = split(&node.path);
    if !listings.contains_key(directory) {
        let listed = link.children(if directory.is_empty() { "/" } else { directory }).await;
        let mut names = ignore_refusal(listed)?.unwrap_or_default();
        names.sort_unstable();
        listings.insert(directory, names);
    }
    let names = &listings[directory];
    let from_prefix = names[names.partition_point(|name| name.as_str() < name_prefix)..].iter();
    Ok(from_prefix
        .take_while(|name| name.starts_with(name_prefix))
        .map(|name| format!("{directory}/{name}"))
        .collect())
}

/// Deletes a node if it belongs to this session.
async fn delete_owned(link: &Link, path: String, session_id: i64) -> Result<(), Fault> {
    if ignore_refusal(link.get(&path).await)?.is_some_and(|entry| entry.owner == session_id) {
        ignore_refusal(link.delete(&path).await)?;
    }
    Ok(())
}

/// Turns a refusal into `Ok(None)`. Refusals can be ignored here: the node is either gone already, or will go when its session
/// expires.
fn ignore_refusal<T>(outcome: Result<T, Fault>) -> Result<Option<T>, Fault> {
    match outcome {
        Err(Fault::Refused(_)) => Ok(None),
        outcome => outcome.map(Some),
    }
}
