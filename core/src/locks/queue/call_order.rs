//! Keeps the calls of one client for one lock in the order in which they started.
//!
//! Their creates are pipelined, so any retry can reorder them: after a missing directory, a refused `multi`, throttling or a lost
//! connection. No retry has to preserve the order, because the result is checked here:
//!
//! 1. A call takes a [`Ticket`] when it starts, and enters the *line* of its client's calls for that lock.
//! 2. It sends its create once the calls before it have sent theirs. It does not wait for their responses, unless one of them
//!    is known to create the directory too, or has lost its response. Creates that are sent meanwhile would often be reordered.
//! 3. When the outcome of its create is known, it waits until it is first in line.
//! 4. If it has a node that is not older than those of the calls before it, it leaves the line and waits in the lock's queue.
//! 5. Otherwise it is *recalled*, and so are all calls behind it. They delete their nodes and go on at step 2. No node therefore
//!    blocks other clients while an earlier call waits to send its create, as it does at a slow server.
//! 6. A call that was recalled [`MAX_REORDERINGS`] times because of a misplaced node sends its create only when it is first in
//!    line. That bounds the wasted writes at a server that keeps throttling.
//!
//! A call that gives up leaves the line at once. One that loses its node enters the line again at its old place, but cannot pass the
//! later calls that have kept theirs.

use std::collections::BTreeMap;
use std::future::poll_fn;
use std::sync::Arc;
use std::task::{Poll, Waker};

use parking_lot::Mutex;

use crate::context::{Context, PerClient};
use crate::path::ZnodePath;
use crate::util::weak_map::WeakMap;

/// The number of reorderings after which a call's creates are no longer pipelined (step 6).
const MAX_REORDERINGS: u8 = 2;

/// The lines of one client, by the lock's directory.
#[derive(Debug, Default)]
struct Lines(WeakMap<ZnodePath, Mutex<Line>>);

impl PerClient for Lines {
    fn for_client(_: &Context) -> Lines {
        Lines::default()
    }
}

/// The calls of one client for one lock that have no place in its queue yet.
#[derive(Debug, Default)]
struct Line {
    tickets: u64,
    /// The calls by the numbers of their tickets.
    calls: BTreeMap<u64, Call>,
    /// The calls with this number or a higher one have yet to send their creates.
    unsent_from: u64,
    /// The `czxid` of the last node that was found to be in order.
    last_czxid: i64,
    /// The last call whose node the later ones wait for, before they send their creates (step 2).
    awaited: Option<u64>,
}

#[derive(Debug, Default)]
struct Call {
    waker: Option<Waker>,
    reorderings: u8,
}

impl Call {
    fn wake(&mut self) {
        self.waker.take().into_iter().for_each(Waker::wake);
    }
}

impl Line {
    fn is_first(&self, number: u64) -> bool {
        self.calls.keys().next() == Some(&number)
    }

    /// Returns whether the call may send its create now (steps 2 and 6).
    fn has_turn(&self, number: u64) -> bool {
        let is_held_back =
            self.awaited.is_some_and(|other| other < number && self.calls.contains_key(&other));
        self.calls.range(self.unsent_from..).next().is_some_and(|(next, call)| {
            *next == number && !is_held_back && (call.reorderings < MAX_REORDERINGS || self.is_first(number))
        })
    }

    fn wake_next_to_send(&mut self) {
        self.calls.range_mut(self.unsent_from..).take(1).for_each(|(_, call)| call.wake());
    }

    /// Wakes the calls together, so that their creates share one listing. If each woke the next, they would be sent in many batches.
    fn wake_unsent(&mut self) {
        self.calls.range_mut(self.unsent_from..).for_each(|(_, call)| call.wake());
    }

    /// Recalls the calls from `number` on that have sent their creates (step 5).
    fn recall_from(&mut self, number: u64, is_reordering: bool) {
        if number < self.unsent_from {
            for (_, call) in self.calls.range_mut(number..self.unsent_from) {
                call.reorderings = call.reorderings.saturating_add(is_reordering.into());
                call.wake();
            }
            self.unsent_from = number;
        }
    }

    fn remove(&mut self, number: u64) {
        self.calls.remove(&number);
        match self.calls.values_mut().next() {
            Some(first) => first.wake(),
            // Free the map's last node, because the tickets keep the line for as long as their calls wait.
            None => self.calls.clear(),
        }
        self.wake_next_to_send();
    }
}

/// The rank of a call among its client's calls for the same lock.
#[derive(Clone)]
pub(super) struct Ticket {
    line: Arc<Mutex<Line>>,
    number: u64,
}

impl Ticket {
    pub(super) fn new(context: &Context, directory: &ZnodePath) -> Ticket {
        let line = context.shared::<Lines>().0.get(directory.clone(), |_| Mutex::default());
        let number = {
            let mut line = line.lock();
            line.tickets += 1;
            line.tickets
        };
        Ticket { line, number }
    }

    /// Enters the line (step 1). Later calls that are still in it are recalled, because their nodes would be ahead of this call's.
    pub(super) fn enter(&self) -> Place {
        let mut line = self.line.lock();
        line.recall_from(self.number, false);
        line.calls.insert(self.number, Call::default());
        Place(self.clone())
    }
}

/// The place of a call in the line. Dropping it lets the later calls go on.
pub(super) struct Place(Ticket);

impl Place {
    /// Waits until the call may send its create (steps 2 and 6).
    pub(super) async fn turn(&self) {
        self.until(Line::has_turn).await;
    }

    /// Passes the turn on. The caller must then send its create without yielding. Returns `false` if the turn has gone back to an
    /// earlier call meanwhile.
    pub(super) fn use_turn(&self) -> bool {
        let (mut line, number) = (self.0.line.lock(), self.0.number);
        let has_turn = line.has_turn(number);
        if has_turn {
            line.unsent_from = number + 1;
            line.wake_next_to_send();
        }
        has_turn
    }

    /// Makes the later calls wait with their creates until this one has its node, or has given up (step 2).
    pub(super) fn hold_back_later_calls(&self) {
        let mut line = self.0.line.lock();
        line.awaited = line.awaited.filter(|other| line.calls.contains_key(other)).max(Some(self.0.number));
    }

    /// Waits for the calls before this one, and returns whether its node is in order. If not, the call is recalled. `czxid` is `None`
    /// if its create has made no node (steps 3 to 5).
    pub(super) async fn is_in_order(&self, czxid: Option<i64>) -> bool {
        self.until(|line, number| number >= line.unsent_from || line.is_first(number)).await;
        let (mut line, number) = (self.0.line.lock(), self.0.number);
        match czxid {
            _ if number >= line.unsent_from => false,
            // Readers may share a `czxid`.
            Some(czxid) if czxid >= line.last_czxid => {
                line.last_czxid = czxid;
                if line.awaited.take_if(|awaited| *awaited == number).is_some() {
                    line.wake_unsent();
                }
                true
            }
            _ => {
                // Forget the last node. All creates from now on come after it, even if a restored ensemble has lower zxids.
                line.last_czxid = 0;
                line.recall_from(number, czxid.is_some());
                false
            }
        }
    }

    async fn until(&self, is_ready: fn(&Line, u64) -> bool) {
        let Ticket { line, number } = &self.0;
        poll_fn(|cx| {
            let mut line = line.lock();
            if is_ready(&line, *number) {
                return Poll::Ready(());
            }
            line.calls.entry(*number).and_modify(|call| call.waker = Some(cx.waker().clone()));
            Poll::Pending
        })
        .await;
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        self.0.line.lock().remove(self.0.number);
    }
}
