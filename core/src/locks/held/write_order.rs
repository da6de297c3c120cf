//! Keeps the writes of one guard in the order in which they were started.
//!
//! A server applies a session's requests in order, so it is enough to send them in order. Writes that are started together still
//! share their round trips.

use std::collections::BTreeMap;
use std::future::Future;
use std::pin::pin;
use std::sync::Arc;

use futures_util::future::join;
use parking_lot::Mutex;
use tokio::sync::{Notify, watch};

/// The unfinished writes of one guard.
#[derive(Debug, Default)]
pub(crate) struct WriteOrder(Mutex<Writes>);

#[derive(Debug, Default)]
struct Writes {
    last_started: u64,
    /// The sequence number of the latest write that has had its turn to be sent.
    last_turn: u64,
    /// The writes that still block later writes, by sequence number. Only the first entry may be sent.
    queue: BTreeMap<u64, Arc<Notify>>,
    /// The writes that have not ended, by path and number.
    unfinished: BTreeMap<(String, u64), UnfinishedWrite>,
}

#[derive(Debug)]
struct UnfinishedWrite {
    is_create: bool,
    /// Closes when the write ends.
    end: watch::Sender<()>,
}

/// The position of one write. Later writes wait until it is dropped or [passes](Ticket::send_and_pass_turn) the turn.
pub(crate) struct Ticket {
    order: Arc<WriteOrder>,
    path: String,
    number: u64,
    is_first: Arc<Notify>,
}

impl WriteOrder {
    pub(crate) fn start(self: Arc<Self>, path: &str, is_create: bool) -> Ticket {
        let is_first = Arc::new(Notify::new());
        let mut writes = self.0.lock();
        writes.last_started += 1;
        let number = writes.last_started;
        writes.queue.insert(number, is_first.clone());
        writes
            .unfinished
            .insert((path.to_owned(), number), UnfinishedWrite { is_create, end: watch::Sender::new(()) });
        drop(writes);
        Ticket { order: self, path: path.to_owned(), number, is_first }
    }
}

impl Ticket {
    /// Waits until the earlier writes at or below this path have ended.
    pub(super) async fn wait_for_subtree(&self) {
        let last =
            || self.earlier_in_subtree(&self.order.0.lock()).next_back().map(|(_, it)| it.end.subscribe());
        while let Some(mut earlier) = last() {
            let _closed = earlier.changed().await;
        }
    }

    /// Summarizes the earlier unfinished writes in this subtree. Returns whether any of them targets this path, and how many
    /// target its direct children. Returns `None` if there are no such writes, or if any of them is a create.
    pub(super) fn pending_changes(&self) -> Option<(bool, usize)> {
        let (writes, mut changes) = (self.order.0.lock(), None);
        for (path, write) in self.earlier_in_subtree(&writes) {
            if write.is_create {
                return None;
            }
            let (is_written, children) = changes.get_or_insert((false, 0));
            *is_written |= path == self.path;
            *children += usize::from(path.rfind('/') == Some(self.path.len()));
        }
        changes
    }

    fn earlier_in_subtree<'a>(
        &self,
        writes: &'a Writes,
    ) -> impl DoubleEndedIterator<Item = (&'a str, &'a UnfinishedWrite)> {
        let path = &self.path;
        let same = writes.unfinished.range((path.clone(), 0)..(path.clone(), self.number));
        // This range covers the paths that begin with `path/`, because '0' follows '/' in ASCII.
        let below = writes.unfinished.range((format!("{path}/"), 0)..(format!("{path}0"), 0));
        let earlier = below.chain(same).filter(|((_, number), _)| *number < self.number);
        earlier.map(|((path, _), write)| (path.as_str(), write))
    }

    /// Waits until no earlier write holds this one back.
    pub(super) async fn wait_for_turn(&self) {
        while self.order.0.lock().queue.range(..self.number).next().is_some() {
            self.is_first.notified().await;
        }
        let mut writes = self.order.0.lock();
        writes.last_turn = writes.last_turn.max(self.number);
    }

    /// Runs `request`, and passes the turn on as soon as its first poll has sent it.
    pub(super) async fn send_and_pass_turn<T>(&self, request: impl Future<Output = T>) -> T {
        join(pin!(request), async { self.leave_queue() }).await.0
    }

    /// Takes the turn back for another attempt. Returns `false` if a later write has had it meanwhile.
    pub(super) fn reclaim_turn(&self) -> bool {
        let mut writes = self.order.0.lock();
        writes.queue.insert(self.number, self.is_first.clone());
        writes.last_turn == self.number
    }

    fn leave_queue(&self) {
        let mut writes = self.order.0.lock();
        writes.queue.remove(&self.number);
        if let Some((_, first)) = writes.queue.first_key_value() {
            first.notify_one();
        }
    }
}

impl Drop for Ticket {
    fn drop(&mut self) {
        self.leave_queue();
        self.order.0.lock().unfinished.remove(&(std::mem::take(&mut self.path), self.number));
    }
}
