//! Keeps the lock of a bare guard through a close, because its code may still be running (`work/bare_guards.rs`).
//!
//! 1. The guard's nodes stay until its release, or the exit of the process. After the grace period it is *overdue*, and warns.
//! 2. An overdue guard is freed if the program has dropped it, because nothing could release it.
//! 3. It is also freed for a call of this process that has asked for the lock since the close, because that may be waiting for
//!    itself. The call deletes the node ahead of its own requests. So a try finds the lock free, and a call to other servers has
//!    no effect. A call that could share the lock with the guard frees it only after it has waited for a grace period itself.
//! 4. The release of a freed guard fails (`unseen_loss.rs`). No guard is freed while a block runs under its node.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use tokio::time::sleep;

use super::HeldNode;
use super::hold::Hold;
use crate::context::Context;
use crate::path::{ZnodePath, split};
use crate::runtime::{OwnedTask, PerProcess, spawn};
use crate::session::{BatchedLink, Deletion, Fault, Loss, Session, TrackedNode};
use crate::util::join::join_all;
use crate::util::time::{Instant, sleep_until};

/// The kept nodes of this process, by the directory in which callers queue for their lock, and by their own path. Both paths have the
/// chroot, which may differ between clients.
#[derive(Default)]
struct Table(Mutex<BTreeMap<Key, KeptNode>>);

/// The last part tells apart the guards that share a node.
type Key = (String, String, u64);

static TABLE: PerProcess<Table> = PerProcess::new();

#[derive(Clone)]
struct KeptNode {
    node: Arc<HeldNode>,
    overdue: Instant,
}

/// Keeps the nodes of a bare guard, until this is dropped.
pub(crate) struct KeptGuard {
    hold: Weak<Hold>,
    node: Arc<HeldNode>,
    table: Arc<Table>,
    keys: Vec<Key>,
}

impl KeptGuard {
    /// Keeps the node of `hold`, and its companions. `id` is unique.
    pub(crate) fn new(context: &Context, hold: &Arc<Hold>, id: u64) -> KeptGuard {
        let (node, table) = (hold.held_node().clone(), TABLE.get());
        let overdue = Instant::now() + node.session.grace();
        let keep = |node: Arc<HeldNode>| {
            node.state.lock().kept_guards += 1;
            let path = context.absolute(&node.node);
            let key = (queue_of(&path), path, id);
            table.0.lock().insert(key.clone(), KeptNode { node, overdue });
            key
        };
        KeptGuard {
            keys: node.with_companions().map(keep).collect(),
            hold: Arc::downgrade(hold),
            node,
            table,
        }
    }

    /// Starts the grace period anew, for code that could not run during the close.
    pub(crate) fn restart_grace(&self) {
        let (overdue, mut table) = (Instant::now() + self.node.session.grace(), self.table.0.lock());
        for key in &self.keys {
            table.get_mut(key).into_iter().for_each(|kept| kept.overdue = overdue);
        }
    }

    /// Marks the end of the grace period: frees the guard if it was dropped, and otherwise warns (steps 1 and 2).
    pub(crate) async fn end_grace(&self) {
        self.node.without_block().await;
        if self.is_dropped() {
            self.node.free_after_close();
        } else if self.node.outlasts_close() {
            self.node.warn_of_kept_lock();
        }
    }

    /// Waits until the program drops the overdue guard, and then frees it (step 2).
    pub(crate) async fn free_when_dropped(&self) {
        loop {
            let changed = self.node.changed.notified();
            if self.is_dropped() {
                return self.node.free_after_close();
            }
            changed.await;
        }
    }

    fn is_dropped(&self) -> bool {
        self.hold.upgrade().is_some_and(|hold| hold.is_dropped())
    }
}

impl Drop for KeptGuard {
    fn drop(&mut self) {
        for key in &self.keys {
            let Some(KeptNode { node, .. }) = self.table.0.lock().remove(key) else { continue };
            node.state.lock().kept_guards -= 1;
            node.changed.notify_waiters();
        }
    }
}

/// Returns the directory in which callers queue for the lock of a node. That of a semaphore is beside its leases.
fn queue_of(node: &str) -> String {
    let (directory, name) = split(node);
    match directory.strip_suffix("/leases").filter(|_| name.contains("-lease-")) {
        Some(semaphore) => format!("{semaphore}/locks"),
        None => directory.to_owned(),
    }
}

/// Frees the overdue guards of the lock for which a call is about to queue in `directory` (step 3). Returns a task that frees the other
/// kept guards later, which the call must keep for as long as it waits. `is_excluded_by` tells from the paths of the kept nodes whether
/// they alone keep the call waiting.
pub(crate) fn take_back(
    context: &Context,
    session: &Arc<Session>,
    link: &BatchedLink,
    directory: &ZnodePath,
    is_excluded_by: impl FnOnce(&[&str]) -> bool,
) -> Option<OwnedTask> {
    let kept = kept_in(context, directory);
    if kept.is_empty() {
        return None;
    }
    let (now, mut later) = (Instant::now(), Vec::new());
    let is_excluded = is_excluded_by(&Vec::from_iter(kept.keys().map(|path| &**path)));
    let earliest = if is_excluded { now } else { now + session.grace() };
    for (path, kept) in kept {
        let (session, time) = (session.clone(), kept.overdue.max(earliest));
        if time > now || kept.node.has_block() || !kept.node.grace_left().is_zero() {
            later.push(async move {
                sleep_until(time).await;
                // The close may have told it late (`work/running.rs`, step 3).
                sleep(kept.node.grace_left()).await;
                kept.node.without_block().await;
                // In a task of its own, because the delete ends the wait of the call.
                spawn(delete(session, path, kept.node));
            });
            continue;
        }
        let deleted = link.queue_delete(path.clone());
        spawn(async move {
            match deleted.await {
                Ok(Ok(())) => kept.node.free_after_close(),
                Ok(Err(Fault::Unknown)) | Err(_) => delete(session, path, kept.node).await,
                Ok(Err(_)) => {}
            }
        });
    }
    (!later.is_empty()).then(|| OwnedTask::spawn(async { drop(join_all(later).await) }))
}

/// Returns the kept nodes of the lock whose callers queue in `directory`, by their paths below the chroot of `context`.
fn kept_in(context: &Context, directory: &ZnodePath) -> BTreeMap<Arc<str>, KeptNode> {
    let table = TABLE.get();
    let table = table.0.lock();
    if table.is_empty() {
        return BTreeMap::new();
    }
    let (chroot, queue) = (context.absolute(""), context.absolute(directory.as_str()));
    let of_lock = table.range((queue.clone(), String::new(), 0)..).take_while(|(key, _)| key.0 == queue);
    of_lock
        .filter(|(_, kept)| kept.node.outlasts_close())
        .filter_map(|((_, path, _), kept)| Some((path.strip_prefix(&chroot)?.into(), kept.clone())))
        .collect()
}

async fn delete(session: Arc<Session>, path: Arc<str>, node: Arc<HeldNode>) {
    if node.outlasts_close() && matches!(session.delete(path).await, Ok(Deletion::Done)) {
        node.free_after_close();
    }
}

impl HeldNode {
    async fn without_block(&self) {
        self.until(|state| state.blocks == 0).await;
    }

    /// Gives up the nodes of a bare guard that a close has waited for in vain (step 4).
    pub(crate) fn free_after_close(self: &Arc<HeldNode>) {
        if self.state.lock().cut_short.is_none() {
            self.warn_of_freed_guard();
            self.with_companions().for_each(|node| node.cut_short(Loss::Resigned));
        }
    }
}
