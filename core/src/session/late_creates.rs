//! Deletes nodes that a server creates late.
//!
//! A server can be paused while it has a create in its buffers. The client moves its session to another server, finds no node
//! behind a quorum sync, and gives the create up. From then on the leader refuses it, because the session belongs to the other
//! server (`SessionMovedException`). But the session can return to the first server just when that one continues. The leader
//! may then note the return before it looks at the create, and creates the node. Every contender of a lock would wait for it
//! for as long as the session lives. So:
//!
//! 1. A create that was given up is remembered, with its directory.
//! 2. After each further connection, the directory is listed behind a quorum sync, and the node is deleted if it is there. By then it
//!    is there or never will be: a server closes the older connections of a session in the handshake, and handles what came
//!    over them first.
//! 3. The session can also return unnoticed: the paused server may find a handshake in its buffers that the client has given up. The leader
//!    then refuses the next write of the client, but a client that waits makes none. So a quorum sync is sent in every session timeout
//!    while creates are remembered. If it is refused, the client connects again, and step 2 follows.
//! 4. A create is forgotten after [`MAX_AGE`]. The leader gives up a server that says nothing for `syncLimit` ticks, and such a
//!    server closes all its connections.

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::timeout;
use uuid::Uuid;

use super::{Fault, Link, Session};
use crate::path::ZnodePath;
use crate::runtime::spawn;
use crate::util::time::Instant;

/// Longer than any `syncLimit`, which is 10 seconds in ZooKeeper's sample configuration.
pub(crate) const MAX_AGE: Duration = Duration::from_secs(600);

/// The creates of a session that were given up, by directory. There can be thousands after an outage, so only the uuids in the
/// nodes' names are kept.
#[derive(Debug, Default)]
pub(super) struct LateCreates(Mutex<BTreeMap<ZnodePath, Vec<LateCreate>>>);

#[derive(Debug)]
struct LateCreate {
    uuid: Uuid,
    given_up: Instant,
}

impl LateCreates {
    fn add(&self, directory: &ZnodePath, name_prefix: &str) {
        let Some(uuid) = uuid_in(name_prefix) else { return };
        let create = LateCreate { uuid, given_up: Instant::now() };
        self.0.lock().entry(directory.clone()).or_default().push(create);
    }

    /// Returns the directories that need a look, and forgets what is too old.
    fn directories(&self) -> Vec<ZnodePath> {
        let mut directories = self.0.lock();
        directories.retain(|_, creates| {
            creates.retain(|create| create.given_up.elapsed() < MAX_AGE);
            !creates.is_empty()
        });
        directories.keys().cloned().collect()
    }

    /// Returns those of `names` that belong to creates that were given up.
    fn among(&self, directory: &ZnodePath, names: &[String]) -> Vec<String> {
        let directories = self.0.lock();
        let Some(creates) = directories.get(directory) else { return Vec::new() };
        // Both may be thousands, and this thread keeps the leases.
        let uuids: HashSet<Uuid> = creates.iter().map(|create| create.uuid).collect();
        names.iter().filter(|name| uuid_in(name).is_some_and(|uuid| uuids.contains(&uuid))).cloned().collect()
    }
}

/// Returns the uuid in the name of a node that a client of zkcoord creates in the queue of a lock: `_c_`, the uuid with or without
/// hyphens, and the kind of node.
fn uuid_in(name: &str) -> Option<Uuid> {
    let name = name.strip_prefix("_c_")?;
    [36, 32].into_iter().find_map(|length| Uuid::try_parse(name.get(..length)?).ok())
}

impl Session {
    /// Remembers a create that had no effect so far and that nobody waits for any more (step 1). `name_prefix` is the beginning of the
    /// node's name, which must not be used again.
    pub(crate) fn give_up_create(&self, directory: &ZnodePath, name_prefix: &str) {
        self.late_creates.add(directory, name_prefix);
        // The few that come after all are deleted at once, and fit into the margin of the limit.
        self.ephemerals.note_found(directory, name_prefix, &[]);
    }

    /// Deletes late nodes over a new connection, in the background (steps 2 and 3).
    pub(super) fn delete_late(self: &Arc<Session>, link: Arc<Link>) {
        spawn(self.clone().send_quorum_syncs(link));
        for directory in self.late_creates.directories() {
            let session = self.clone();
            spawn(async move {
                // A directory that is missing has no late nodes either.
                let Ok((names, _shared)) = session.list_shared(&directory).await else { return };
                for name in session.late_creates.among(&directory, &names) {
                    tracing::warn!(name, "a server created a node late; deleting it");
                    let _logged = session.delete(directory.child(&name).into()).await;
                }
            });
        }
    }

    /// Does step 3. Creates are given up some time after the connection was made.
    async fn send_quorum_syncs(self: Arc<Session>, link: Arc<Link>) {
        while timeout(self.timeout(), link.ended()).await.is_err()
            && !self.late_creates.directories().is_empty()
        {
            if let Err(Fault::Unknown) = link.quorum_sync().await {
                link.cut();
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn late_nodes_are_known_by_their_directory_and_name_prefix() {
        let path = |path| ZnodePath::parse("path", path).unwrap();
        let name = |number: u128, end: &str| {
            let uuid = Uuid::from_u128(number);
            [format!("_c_{uuid}-lock-{end}"), format!("_c_{}__lock__{end}", uuid.simple())]
        };
        let late = LateCreates::default();
        for (directory, number) in [("/a", 1), ("/a", 3), ("/b", 2)] {
            late.add(&path(directory), &name(number, "")[number as usize % 2]);
        }
        let names: Vec<_> = (0..5).flat_map(|number| name(number, "0000000007")).collect();
        assert_eq!(late.among(&path("/a"), &names), [name(1, "0000000007"), name(3, "0000000007")].concat());
        assert_eq!(late.among(&path("/b"), &names), name(2, "0000000007"));
        assert!(late.among(&path("/c"), &names).is_empty());
        assert_eq!(late.directories().len(), 2);
        late.0.lock().values_mut().flatten().for_each(|create| create.given_up -= MAX_AGE);
        assert!(late.directories().is_empty());
    }
}
