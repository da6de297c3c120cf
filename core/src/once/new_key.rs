//! The first run for a key, which is the only one for most keys. It replaces steps 2 to 4 of `begin.rs` if step 1 has found no node.
//!
//! 1. Create the key's directory together with the mutex's node. In the same round trip, ask for the leader's time.
//! 2. If the mutex's node is the first of its directory, another client can have run the job since it was read only if the servers
//!    have removed that directory in between. Record the start without reading again. That write creates the record and the history,
//!    so it is refused if either exists after all.
//!
//! If the time is not known, the node is not the first, or the write is refused, the call goes on with the steps of `begin.rs`.

use std::future::pending;

use super::begin::Call;
use super::key::is_key;
use super::nodes::{Nodes, StoredJob, probe_leader_time};
use super::record_node::RecordNode;
use super::skip::Answer;
use crate::error::Result;
use crate::locks::Guard;
use crate::path::name_of;
use crate::util::time::Instant;

/// The directories that a new key lacks: its own, and that of its mutex.
const MISSING_LEVELS: usize = 2;

/// The end of the name of the first sequential node in a directory.
const FIRST_SEQUENCE: &str = "0000000000";

/// What a call knows about a key that has no nodes.
pub(super) struct NewKey {
    stored: StoredJob,
    /// The leader's time, and when it arrived.
    time: Option<(i64, Instant)>,
}

impl NewKey {
    /// Returns `None` unless the job has a key, and `stored` shows none of its nodes.
    pub(super) fn of(nodes: &Nodes, stored: &StoredJob) -> Option<NewKey> {
        let is_new = stored.version.is_none() && !stored.control_node.exists();
        (is_new && is_key(name_of(nodes.job.as_str()))).then(|| NewKey { stored: stored.clone(), time: None })
    }

    /// Runs `acquire`, and asks for the time meanwhile (step 1). That request is sent first, so it is not worth waiting for.
    pub(super) async fn prepare_during<T>(&mut self, nodes: &Nodes, acquire: impl Future<Output = T>) -> T {
        let preparing = async {
            let link = nodes.context.connected_now().ok().and_then(|session| session.linked_now());
            if let Some(link) = link
                && let Some((parent, _)) = nodes.job.as_str().rsplit_once('/')
            {
                link.expect_new_directory(nodes.lock.as_str(), MISSING_LEVELS);
                let time = probe_leader_time(&link, parent).await.ok().flatten();
                self.time = time.map(|time| (time, Instant::now()));
            }
            pending().await
        };
        tokio::select! {
            biased;
            never = preparing => never,
            acquired = acquire => acquired,
        }
    }

    /// Returns the leader's current time if the holder of `guard` may skip reading the job (step 2).
    pub(super) fn start_time(&self, guard: &Guard) -> Option<i64> {
        let (time, arrived) = self.time.filter(|_| guard.node().ends_with(FIRST_SEQUENCE))?;
        Some(time + arrived.elapsed().as_millis() as i64)
    }
}

impl Call {
    /// Records the start of the key's first run at `now` (step 2). Returns `None` if another client has changed the job meanwhile.
    pub(super) async fn start_new_key(
        &mut self,
        guard: Guard,
        key: NewKey,
        now: i64,
    ) -> Result<Option<Answer>> {
        let mut node = RecordNode::new(self.nodes.clone(), &guard, &key.stored)?;
        node.may_be_outdated = true;
        let start = self.prepare_start(key.stored, now, now);
        Ok(self.start(guard, node, start).await?.map(Ok))
    }
}
