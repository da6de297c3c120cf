//! The lock directories that a connection has created, and their deletion once they are idle.
//!
//! Servers delete only 10,000 empty containers a minute by default, and one client can create that many in seconds. So:
//!
//! 1. A connection remembers each directory that it creates, and counts the children that it creates there.
//! 2. After every [`BATCH`] new directories it reads the oldest ones, sparing the latest [`SPARED`].
//! 3. It deletes those that are empty and that nobody else has used, written, replaced or given an ACL. They are containers, which a server
//!    could delete at the same moment, so no recipe relies on them. A kazoo `Lock` does rely on a directory that it has used.
//! 4. A directory that is needed again after its deletion is being reused, and is not deleted a second time.
//! 5. All others are left to the servers, as are those of a connection that has ended.

use std::collections::{HashMap, VecDeque};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::sync::Arc;

use super::connection::Connection;
use super::new_directories::Trends;
use super::transaction::{Transaction, batches};
use super::write::{FollowUp, upwards_from};
use crate::path::directory_of;
use crate::session::protocol::limits::MAX_MEMBERS;
use crate::session::protocol::{Entry, Write};

/// See step 2. A simulated client takes too few locks to reach the real limits.
const BATCH: usize = if cfg!(simulation) { 2 } else { MAX_MEMBERS / 2 };
const SPARED: usize = if cfg!(simulation) { 2 } else { 1024 };

/// The number of directories whose [`Fate`] can be remembered.
const FATES: u16 = 1 << 14;

/// What the caller of a create knows about the directory.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct DirectoryHint {
    /// It has just found the directory missing.
    pub(crate) is_missing: bool,
    /// The connection may delete the directory when it is idle.
    pub(crate) is_disposable: bool,
}

/// What was created along with a contender's node.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Along {
    /// The number of directories above it.
    pub(super) levels: usize,
    /// A probe beside it (`write.rs`).
    pub(super) probe: bool,
}

/// What one connection knows about lock directories.
#[derive(Debug, Default)]
pub(super) struct Directories {
    trends: Trends,
    own: HashMap<Arc<str>, Own>,
    /// The keys of `own` that are not being read, oldest first. A directory comes before its parent.
    queue: VecDeque<Arc<str>>,
    /// The number of new directories for which step 2 is still due.
    unchecked: usize,
    /// Indexed by part of a path's hash, and tagged with another. A collision costs a request, or leaves a directory to the servers.
    fates: HashMap<u16, (u16, Fate)>,
}

#[derive(Debug)]
struct Own {
    /// The `czxid` of its first contender. A node that was created later has replaced it.
    zxid: i64,
    children: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fate {
    Deleted,
    Reused,
}

impl Directories {
    /// Returns how many levels at the end of `directory` are probably missing.
    pub(super) fn predict(&self, directory: &str) -> usize {
        match self.trends.predict(directory) {
            0 => 0,
            _ if self.own.contains_key(directory) || self.fate(directory) == Some(Fate::Reused) => 0,
            levels => levels,
        }
    }

    /// Notes that transaction `zxid` has created a contender in `directory` (steps 1 and 4).
    pub(super) fn note(&mut self, directory: &str, zxid: i64, along: Along, is_disposable: bool) {
        let mut children = 1 + u32::from(along.probe);
        if along.levels == 0 {
            if let Some(own) = self.own.get_mut(directory) {
                own.children = own.children.wrapping_add(children);
            } else if self.fate(directory) != Some(Fate::Reused) {
                if self.trends.predict(directory) > 0 {
                    self.set_fate(directory, Fate::Reused);
                }
                self.trends.learn(directory, 0);
            }
            return;
        }
        self.trends.learn(directory, along.levels);
        if self.fate(directory).is_some() {
            self.set_fate(directory, Fate::Reused);
        } else if is_disposable {
            for path in upwards_from(directory).take(along.levels).map(Arc::<str>::from) {
                if self.own.insert(path.clone(), Own { zxid, children }).is_none() {
                    self.queue.push_back(path);
                    self.unchecked += usize::from(self.queue.len() > SPARED);
                }
                children = 1;
            }
        }
    }

    /// Returns the directories to read, if step 2 is due. It takes up to twice as many as were created, so that a backlog shrinks.
    pub(super) fn take_due(&mut self) -> Option<Vec<Arc<str>>> {
        self.unchecked = self.unchecked.checked_sub(BATCH)?;
        let count = self.queue.len().saturating_sub(SPARED).min(2 * BATCH);
        Some(self.queue.drain(..count).collect())
    }

    /// Returns whether to delete a directory that was read, once `doomed` of its children are deleted (step 3).
    fn judge(&mut self, path: &Arc<str>, entry: Option<Entry>, doomed: usize) -> bool {
        let (Some(own), Some(entry)) = (self.own.remove(path), entry) else { return false };
        let is_untouched = entry.czxid <= own.zxid && entry.version == 0 && !entry.acl_was_changed;
        if !is_untouched || entry.children.created() > own.children {
            return false;
        }
        if entry.children.count > doomed {
            self.own.insert(path.clone(), own);
            self.queue.push_back(path.clone());
            return false;
        }
        self.set_fate(path, Fate::Deleted);
        true
    }

    fn fate(&self, directory: &str) -> Option<Fate> {
        let (slot, tag) = slot_and_tag(directory);
        self.fates.get(&slot).filter(|(known, _)| *known == tag).map(|(_, fate)| *fate)
    }

    fn set_fate(&mut self, directory: &str, fate: Fate) {
        let (slot, tag) = slot_and_tag(directory);
        self.fates.insert(slot, (tag, fate));
    }
}

fn slot_and_tag(directory: &str) -> (u16, u16) {
    let hash = BuildHasherDefault::<DefaultHasher>::default().hash_one(directory);
    (hash as u16 % FATES, (hash >> 16) as u16)
}

/// Reads these directories, and returns the deletes of the idle ones.
pub(super) async fn delete_idle(connection: Arc<Connection>, due: Vec<Arc<str>>) -> FollowUp {
    let paths: Vec<&str> = due.iter().map(|path| &**path).collect();
    let mut entries = connection.get_all(&paths).await.unwrap_or_default().into_iter();
    let mut directories = connection.directories.lock();
    let (mut deletes, mut emptied) = (Vec::new(), "");
    for path in &due {
        if directories.judge(path, entries.next().and_then(Result::ok), usize::from(**path == *emptied)) {
            deletes.push(Transaction::new(&[Write::Delete { path, version: Some(0) }]).0);
            emptied = directory_of(path);
        }
    }
    FollowUp { transactions: batches(deletes), ..FollowUp::default() }
}
