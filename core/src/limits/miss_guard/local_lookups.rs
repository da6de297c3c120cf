//! The tasks of this process that look up the same key. One of them at a time contends for the key's lock in ZooKeeper, and
//! the others get its answer or wait.

use std::any::Any;
use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;
use tokio::sync::{Mutex as AsyncMutex, OwnedMutexGuard, watch};

use super::idle_keys::IdleKeys;
use super::key::LastRead;
use crate::error::{Error, ErrorCode, Result};
use crate::path::ZnodePath;
use crate::util::time::Instant;

/// The keys that tasks of one client look up now, by their nodes.
#[derive(Debug)]
pub(super) struct LocalLookups {
    keys: Mutex<HashMap<ZnodePath, LocalKey>>,
    idle_keys: Arc<IdleKeys>,
}

#[derive(Debug)]
struct LocalKey {
    /// The number of tasks that look the key up.
    lookups: usize,
    lock: Arc<AsyncMutex<()>>,
    answers: Arc<Answers>,
}

/// The channels through which a waiting task can get its answer without taking the key's lock.
#[derive(Debug, Default)]
struct Answers {
    /// The ID of the load that holds the lock, or 0 if it is unknown.
    loading: AtomicU64,
    last_read: watch::Sender<Option<LastRead>>,
    loaded: watch::Sender<Option<Loaded>>,
    /// When a task last learned that the key exists.
    hit: watch::Sender<Option<Instant>>,
}

/// The lock of a key among the tasks of this process. Released when dropped.
#[derive(Debug)]
pub(super) struct LocalLock {
    answers: Arc<Answers>,
    _lock: OwnedMutexGuard<()>,
}

impl Drop for LocalLock {
    fn drop(&mut self) {
        self.answers.loading.store(0, Ordering::Relaxed);
    }
}

/// A loaded value, type-erased so that it can be shared with other callers.
pub(super) type SharedValue = Arc<dyn Any + Send + Sync>;

/// The result of a load by a task of this process.
#[derive(Clone, Debug)]
pub(super) struct Loaded {
    /// The loaded value. `None` for a miss that could not be recorded.
    pub(super) value: Option<SharedValue>,
    pub(super) started: Instant,
}

/// How a task's wait for other tasks of this process ended.
pub(super) enum LocalAnswer {
    /// The task has the key's local lock, and continues its lookup.
    Lock(LocalLock),
    /// Another task has missed the key.
    Missed,
    /// The key exists, and this task takes no shared value, so it has nothing to wait for.
    Found,
    /// Another task has loaded the key.
    Loaded(SharedValue),
}

impl LocalLookups {
    pub(super) fn new(idle_keys: Arc<IdleKeys>) -> LocalLookups {
        LocalLookups { keys: Mutex::default(), idle_keys }
    }

    /// Registers a lookup of the key at `node`. `within` has the IDs of the enclosing loads, followed by the lookup's own.
    ///
    /// # Errors
    /// `WOULD_DEADLOCK` if one of the loads in `within` is already loading this key.
    pub(super) fn register(self: &Arc<Self>, node: &ZnodePath, within: &[u64]) -> Result<LocalLookup> {
        let mut keys = self.keys.lock();
        let make = || LocalKey { lookups: 0, lock: Arc::default(), answers: Arc::default() };
        let key = keys.entry(node.clone()).or_insert_with(make);
        let loading = key.answers.loading.load(Ordering::Relaxed);
        if loading != 0 && within.contains(&loading) {
            let node = node.as_str();
            let message =
                format!("{node}: the caller is loading this key already, and would wait for itself");
            return Err(Error::new(ErrorCode::WouldDeadlock, message));
        }
        key.lookups += 1;
        let (lock, answers) = (key.lock.clone(), key.answers.clone());
        let load = within.last().copied().unwrap_or(0);
        Ok(LocalLookup { lookups: self.clone(), node: node.clone(), load, lock, answers })
    }
}

/// One task's lookup of a key. Dropping the key's last lookup removes its entry from [`LocalLookups`].
#[derive(Debug)]
pub(super) struct LocalLookup {
    lookups: Arc<LocalLookups>,
    node: ZnodePath,
    /// The ID of the load that this lookup is for, or 0 if it is unknown.
    load: u64,
    lock: Arc<AsyncMutex<()>>,
    answers: Arc<Answers>,
}

impl LocalLookup {
    /// Acquires the key's local lock, unless another task answers the lookup first. The lookup `began` at that time, and `since` is
    /// its first read of the node. A value that another task has loaded is accepted only if `shared` is set.
    pub(super) async fn lock(&self, began: Instant, since: &LastRead, shared: bool) -> LocalAnswer {
        let mut hit = self.answers.hit.subscribe();
        let (mut last_read, mut loaded) =
            (self.answers.last_read.subscribe(), self.answers.loaded.subscribe());
        let missed = last_read.wait_for(|read| read.as_ref().is_some_and(|read| read.answers(since)));
        let found = async {
            // An earlier load may have missed a change that the caller made before its lookup.
            let answers = |loaded: &Loaded| loaded.started >= began && (shared || loaded.value.is_none());
            let loaded = loaded.wait_for(|loaded| loaded.as_ref().is_some_and(answers)).await.ok()?;
            Some(match loaded.as_ref()?.value.clone() {
                Some(value) => LocalAnswer::Loaded(value),
                None => LocalAnswer::Missed,
            })
        };
        tokio::select! {
            biased;
            _ = missed => LocalAnswer::Missed,
            Some(answer) = found => answer,
            _ = hit.wait_for(|hit| hit.is_some_and(|hit| hit >= began)), if !shared => LocalAnswer::Found,
            lock = self.lock.clone().lock_owned() => LocalAnswer::Lock(self.locked(lock)),
        }
    }

    /// Passes a loaded value to the other tasks.
    pub(super) fn share(&self, loaded: Loaded) {
        self.answers.loaded.send_replace(Some(loaded));
    }

    /// Tells the other tasks that the key exists.
    pub(super) fn publish_hit(&self) {
        self.answers.hit.send_replace(Some(Instant::now()));
    }

    /// Returns whether no other task has the key's lock in this process.
    pub(super) fn is_free(&self) -> bool {
        self.lock.try_lock().is_ok()
    }

    /// Acquires the key's lock in this process if it is free.
    pub(super) fn try_lock(&self) -> Option<LocalLock> {
        self.lock.clone().try_lock_owned().ok().map(|lock| self.locked(lock))
    }

    fn locked(&self, lock: OwnedMutexGuard<()>) -> LocalLock {
        self.answers.loading.store(self.load, Ordering::Relaxed);
        LocalLock { answers: self.answers.clone(), _lock: lock }
    }

    /// Publishes the state of the key's node to the other tasks.
    pub(super) fn publish(&self, read: &LastRead) {
        self.answers.last_read.send_replace(Some(read.clone()));
    }
}

impl Drop for LocalLookup {
    fn drop(&mut self) {
        let mut keys = self.lookups.keys.lock();
        if let Some(key) = keys.get_mut(&self.node) {
            key.lookups -= 1;
            if key.lookups == 0 {
                keys.remove(&self.node);
                self.lookups.idle_keys.note(self.node.clone());
            }
        }
    }
}
