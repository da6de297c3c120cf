//! Keeps the calls of one client for one lock in the order in which they started.
//!
//! Their creates are pipelined, so any retry can reorder them: after a missing directory, a refused `multi`, throttling or a lost
//! connection. No retry has to preserve the order, because the result is checked here:
//!
//! 1. A call takes a [`Ticket`] when it starts, and enters the *line* of its client's calls for that lock.
//! 2. It sends its create once the calls before it have sent theirs. It does not wait for their responses, unless one of them
//!    has lost its response, or is known to create the directory too and is [far](MAX_BEHIND_NEW_DIRECTORY) ahead. Creates that
//!    are sent meanwhile would often be reordered.
//! 3. When the outcome of its create is known, it waits until it is first in line. Readers need no order among themselves, so a
//!    reader waits only for the *exclusive* calls before it, which are all others.
//! 4. If it has a node that is newer than those of the calls that it had to wait for, it leaves the line and waits in the lock's
//!    queue.
//! 5. Otherwise it is *recalled* once it is first, and so are all calls behind it. They delete their nodes and go on at step 2.
//!    No node therefore blocks other clients while an earlier call waits to send its create, as it does at a slow server.
//! 6. A call that was recalled [`MAX_REORDERINGS`] times because of a misplaced node sends its create only when it would not
//!    have to wait in step 3. That bounds the wasted writes at a server that keeps throttling.
//!
//! A call that gives up leaves the line at once. One that loses its node enters the line again at its old place, but cannot pass the
//! later calls that have kept theirs.

use std::collections::{BTreeMap, BTreeSet};
use std::future::poll_fn;
use std::sync::Arc;
use std::task::{Poll, Waker};

use parking_lot::Mutex;

use super::node_name::Kind;
use super::waiter_budget::Waiters;
use crate::context::{Context, PerClient};
use crate::path::ZnodePath;
use crate::util::weak_map::WeakMap;

/// The number of reorderings after which a call's creates are no longer pipelined (step 6).
const MAX_REORDERINGS: u8 = 2;

/// The number of calls that send their creates behind one that also creates the directory (step 2). They save two round trips, and
/// are few enough to be recalled cheaply if that create is refused.
const MAX_BEHIND_NEW_DIRECTORY: u64 = 8;

/// The lines of one client, by the lock's directory. A line is boxed, because the map keeps the memory of an unused value until it is
/// pruned.
#[derive(Debug, Default)]
struct Lines(WeakMap<ZnodePath, Mutex<Box<Line>>>);

impl PerClient for Lines {
    fn for_client(_: &Context) -> Lines {
        Lines::default()
    }
}

/// The calls of one client for one lock that have no place in its queue yet.
#[derive(Debug)]
struct Line {
    tickets: u64,
    /// The calls by the numbers of their tickets.
    calls: BTreeMap<u64, Call>,
    /// The numbers of the calls that are not readers.
    exclusive: BTreeSet<u64>,
    /// The calls with this number or a higher one have yet to send their creates.
    unsent_from: u64,
    /// The largest `czxid` of the nodes that were found to be in order.
    last_czxid: i64,
    /// The same for the nodes of exclusive calls.
    last_exclusive_czxid: i64,
    awaited: Option<Awaited>,
    waiters: Waiters,
}

/// The call whose node later ones wait for, before they send their creates (step 2).
#[derive(Clone, Copy, Debug)]
struct Awaited {
    number: u64,
    /// The calls with a higher number than this wait.
    last_to_send: u64,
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
    fn new(waiters: Waiters) -> Line {
        Line {
            tickets: 0,
            calls: BTreeMap::new(),
            exclusive: BTreeSet::new(),
            unsent_from: 0,
            last_czxid: 0,
            last_exclusive_czxid: 0,
            awaited: None,
            waiters,
        }
    }

    fn wake_first_parked(&mut self) {
        self.waiters
            .first_parked()
            .and_then(|first| self.calls.get_mut(&first))
            .into_iter()
            .for_each(Call::wake);
    }

    fn is_first(&self, number: u64) -> bool {
        self.calls.keys().next() == Some(&number)
    }

    /// Returns whether no call before this one excludes it (step 3).
    fn is_unobstructed(&self, number: u64) -> bool {
        self.is_first(number) || self.exclusive.first().is_none_or(|exclusive| number < *exclusive)
    }

    /// Returns whether the call may leave the line with a node of this `czxid` (step 4).
    fn is_in_order(&self, number: u64, czxid: i64) -> bool {
        let last = if self.exclusive.contains(&number) { self.last_czxid } else { self.last_exclusive_czxid };
        self.is_unobstructed(number) && czxid >= last
    }

    fn awaited(&self) -> Option<Awaited> {
        self.awaited.filter(|awaited| self.calls.contains_key(&awaited.number))
    }

    /// Returns whether the call may send its create now (steps 2 and 6).
    fn has_turn(&self, number: u64) -> bool {
        let is_held_back = self.awaited().is_some_and(|awaited| awaited.last_to_send < number);
        self.calls.range(self.unsent_from..).next().is_some_and(|(next, call)| {
            *next == number
                && !is_held_back
                && (call.reorderings < MAX_REORDERINGS || self.is_unobstructed(number))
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
        if self.waiters.remove(number) {
            self.wake_first_parked();
        }
        let was_first_exclusive = self.exclusive.first() == Some(&number);
        if self.exclusive.remove(&number) && was_first_exclusive {
            // Wake the readers that waited only for this call.
            let next = self.exclusive.first().copied().unwrap_or(u64::MAX);
            self.calls.range_mut(number..next).for_each(|(_, call)| call.wake());
        }
        match self.calls.values_mut().next() {
            Some(first) => first.wake(),
            // Free the last nodes of the collections, because the tickets keep the line for as long as their calls wait.
            None => (self.calls, self.exclusive) = Default::default(),
        }
        self.wake_next_to_send();
    }
}

/// The rank of a call among its client's calls for the same lock.
#[derive(Clone)]
pub(super) struct Ticket {
    line: Arc<Mutex<Box<Line>>>,
    number: u64,
}

impl Ticket {
    pub(super) fn new(context: &Context, directory: &ZnodePath) -> Ticket {
        let line = context.shared::<Lines>().0.get(directory.clone(), |directory| {
            Mutex::new(Box::new(Line::new(Waiters::new(context, directory))))
        });
        let number = {
            let mut line = line.lock();
            line.tickets += 1;
            line.tickets
        };
        Ticket { line, number }
    }

    /// Notes that the call, which was [admitted](Place::admit), has the lock or has given up.
    pub(super) fn end_admitted(&self) {
        let mut line = self.line.lock();
        line.waiters.end_admitted();
        line.wake_first_parked();
    }

    /// Enters the line (step 1). Later calls that are still in it are recalled, because their nodes would be ahead of this call's.
    pub(super) fn enter(&self, kind: Kind) -> Place {
        let mut line = self.line.lock();
        line.recall_from(self.number, false);
        line.calls.insert(self.number, Call::default());
        line.exclusive.extend((kind != Kind::Read).then_some(self.number));
        Place(self.clone())
    }
}

/// The place of a call in the line. Dropping it lets the later calls go on.
pub(super) struct Place(Ticket);

impl Place {
    /// Admits the call to the queue of a lock that `holders` callers can have at the same time (`waiter_budget.rs`). If it is parked
    /// instead, the error is the number of this client's calls that certainly wait ahead of it.
    pub(super) fn admit(&self, holders: usize) -> Result<(), usize> {
        let mut line = self.0.line.lock();
        if line.waiters.admit(self.0.number, holders) {
            line.wake_first_parked();
            return Ok(());
        }
        // Calls that have no node yet may find the lock free.
        let have_nodes = line.calls.keys().next().copied() == line.waiters.first_parked();
        Err((line.waiters.len() - 1).saturating_sub(if have_nodes { 0 } else { holders }))
    }

    /// Waits until a parked call is admitted.
    pub(super) async fn admission(&self, holders: usize) {
        self.until(|line, number| line.waiters.admit(number, holders)).await;
        self.0.line.lock().wake_first_parked();
    }

    /// Waits until the call may send its create (steps 2 and 6).
    pub(super) async fn turn(&self) {
        self.until(|line, number| line.has_turn(number)).await;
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
        let number = line.awaited().map_or(0, |awaited| awaited.number).max(self.0.number);
        line.awaited = Some(Awaited { number, last_to_send: number });
    }

    /// Like [`hold_back_later_calls`](Place::hold_back_later_calls), but lets [a few](MAX_BEHIND_NEW_DIRECTORY) send theirs.
    pub(super) fn hold_back_crowd(&self) {
        let (mut line, number) = (self.0.line.lock(), self.0.number);
        line.awaited =
            line.awaited().or(Some(Awaited { number, last_to_send: number + MAX_BEHIND_NEW_DIRECTORY }));
    }

    /// Waits for the calls before this one, and returns whether its node is in order. If not, the call is recalled. `czxid` is `None`
    /// if its create has made no node (steps 3 to 5).
    pub(super) async fn is_in_order(&self, czxid: Option<i64>) -> bool {
        let passes = |line: &Line, number| czxid.is_some_and(|czxid| line.is_in_order(number, czxid));
        self.until(|line, number| {
            number >= line.unsent_from || line.is_first(number) || passes(line, number)
        })
        .await;
        let (mut line, number) = (self.0.line.lock(), self.0.number);
        match czxid {
            _ if number >= line.unsent_from => false,
            Some(czxid) if line.is_in_order(number, czxid) => {
                line.last_czxid = line.last_czxid.max(czxid);
                if line.exclusive.contains(&number) {
                    line.last_exclusive_czxid = czxid;
                }
                if line.awaited.take_if(|awaited| awaited.number == number).is_some() {
                    line.wake_unsent();
                }
                true
            }
            _ => {
                // Forget the last nodes. All creates from now on come after them, even if a restored ensemble has lower zxids.
                (line.last_czxid, line.last_exclusive_czxid) = (0, 0);
                line.recall_from(number, czxid.is_some());
                false
            }
        }
    }

    async fn until(&self, is_ready: impl Fn(&mut Line, u64) -> bool) {
        let Ticket { line, number } = &self.0;
        poll_fn(|cx| {
            let mut line = line.lock();
            if is_ready(&mut line, *number) {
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
