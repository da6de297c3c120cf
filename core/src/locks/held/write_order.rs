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
    /// The number of the last write that had its turn.
    last_turn: u64,
    /// The writes that hold back later ones, by number. The first has the turn.
    queue: BTreeMap<u64, Arc<Notify>>,
    /// By path and number. Each channel closes when its write ends.
    unfinished: BTreeMap<(String, u64), watch::Sender<()>>,
    /// The number of the last write that was started before a delete may have left a placeholder.
    last_behind_placeholder: u64,
}

/// The position of one write. Later writes wait until it is dropped or [passes](Ticket::pass) the turn.
pub(crate) struct Ticket {
    order: Arc<WriteOrder>,
    path: String,
    number: u64,
    is_first: Arc<Notify>,
}

impl WriteOrder {
    pub(crate) fn start(self: Arc<Self>, path: &str) -> Ticket {
        let is_first = Arc::new(Notify::new());
        let mut writes = self.0.lock();
        writes.last_started += 1;
        let number = writes.last_started;
        writes.queue.insert(number, is_first.clone());
        writes.unfinished.insert((path.to_owned(), number), watch::Sender::new(()));
        drop(writes);
        Ticket { order: self, path: path.to_owned(), number, is_first }
    }
}

impl Ticket {
    /// Waits until the earlier writes at or below this path have ended.
    pub(super) async fn wait_for_subtree(&self) {
        while let Some(mut earlier) = self.earlier_in_subtree() {
            let _closed = earlier.changed().await;
        }
    }

    fn earlier_in_subtree(&self) -> Option<watch::Receiver<()>> {
        let (writes, path) = (self.order.0.lock(), &self.path);
        let same = writes.unfinished.range((path.clone(), 0)..(path.clone(), self.number));
        // '0' is the character after '/'.
        let below = writes.unfinished.range((format!("{path}/"), 0)..(format!("{path}0"), 0));
        below.chain(same).rfind(|((_, number), _)| *number < self.number).map(|(_, end)| end.subscribe())
    }

    /// Waits until no earlier write holds this one back.
    pub(super) async fn turn(&self) {
        while self.order.0.lock().queue.range(..self.number).next().is_some() {
            self.is_first.notified().await;
        }
        let mut writes = self.order.0.lock();
        writes.last_turn = writes.last_turn.max(self.number);
    }

    /// Runs `request`, and passes the turn on as soon as its first poll has sent it.
    pub(super) async fn pass<T>(&self, request: impl Future<Output = T>) -> T {
        join(pin!(request), async { self.leave_queue() }).await.0
    }

    /// Takes the turn back for another attempt. Returns `false` if a later write has had it meanwhile.
    pub(super) fn reclaim(&self) -> bool {
        let mut writes = self.order.0.lock();
        writes.queue.insert(self.number, self.is_first.clone());
        writes.last_turn == self.number
    }

    /// Tells the waiting writes that this one may have left a placeholder.
    pub(super) fn note_placeholder(&self) {
        let mut writes = self.order.0.lock();
        writes.last_behind_placeholder = writes.last_started;
    }

    pub(super) fn is_behind_placeholder(&self) -> bool {
        self.number <= self.order.0.lock().last_behind_placeholder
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
