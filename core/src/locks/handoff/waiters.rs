//! The waiters in a local queue, in order of arrival.

use std::collections::VecDeque;
use std::task::{self, Poll, ready};

use tokio::sync::oneshot;

use crate::error::{Error, Result};
use crate::locks::guard::Guard;
use crate::locks::held::acquirer::Acquirer;
use crate::locks::held::hold::HandoffOptions;
use crate::locks::owner::role::Requester;
use crate::metrics::labels::Acquire;
use crate::op::{AcquireCall, Answer, CallOptions};
use crate::runtime::{Runtime, TimerKey};
use crate::stats::Wait;

/// A pending acquire in a local queue.
pub(crate) struct Waiter {
    pub(super) answer: oneshot::Sender<Result<Guard>>,
    pub(super) requester: Requester,
    pub(super) acquirer: Option<Acquirer>,
    pub(super) handoff: HandoffOptions,
    /// Its number in the order of arrival.
    number: u64,
    /// Boxed, so that a waiter without a deadline reserves no memory for it.
    pub(super) timer: Option<Box<Timer>>,
    pub(super) options: CallOptions,
    pub(super) wait: Wait,
}

impl Waiter {
    /// Returns a waiter that starts now, and the receiver of its answer.
    pub(crate) fn new(
        requester: Requester,
        acquirer: Option<Acquirer>,
        handoff: HandoffOptions,
        options: CallOptions,
        wait: Wait,
    ) -> (Waiter, Answer<Guard>) {
        let (answer, receiver) = oneshot::channel();
        (
            Waiter { answer, requester, acquirer, handoff, number: 0, timer: None, options, wait },
            receiver.into(),
        )
    }

    /// Returns the waiter's options if they depend on its position in the queue, as `max_waiters` does.
    fn queue_options(&self) -> Option<&AcquireCall> {
        self.options.as_deref().filter(|options| options.needs_position())
    }

    /// Returns whether the caller has dropped its operation.
    pub(super) fn is_cancelled(&self) -> bool {
        self.answer.is_closed()
    }

    pub(super) fn fail(mut self, error: Error) {
        if !self.is_cancelled() {
            self.wait.end(Acquire::of(error.code()));
        }
        drop(self.answer.send(Err(error)));
    }
}

/// The timer of a waiter's deadline (`timeout.rs`). Dropping it cancels the timer.
pub(super) struct Timer {
    pub(super) runtime: Runtime,
    pub(super) key: TimerKey,
}

impl Drop for Timer {
    fn drop(&mut self) {
        self.runtime.cancel_timer(self.key);
    }
}

/// Cancelled waiters are pruned only when the queue has at least this length.
const MIN_LEN_TO_PRUNE: usize = 64;

/// The waiters in order of arrival.
pub(super) struct Waiters {
    waiting: VecDeque<Waiter>,
    /// The number of waiters that were added so far.
    added: u64,
    /// The number of waiters at which cancelled ones are removed.
    prune_at: usize,
    /// `true` if some waiter may have options that depend on its position. While it is `false`, `check_all` has nothing to do.
    has_position_options: bool,
}

impl Default for Waiters {
    fn default() -> Waiters {
        Waiters {
            waiting: VecDeque::new(),
            added: 0,
            prune_at: MIN_LEN_TO_PRUNE,
            has_position_options: false,
        }
    }
}

impl Waiters {
    pub(super) fn len(&self) -> usize {
        self.waiting.len()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }

    /// Returns whether any waiter still waits.
    pub(super) fn has_waiter(&self) -> bool {
        self.waiting.iter().any(|waiter| !waiter.is_cancelled())
    }

    /// Adds a waiter at the end, and returns its number.
    pub(super) fn push(&mut self, mut waiter: Waiter) -> u64 {
        if self.waiting.len() >= self.prune_at {
            self.remove_cancelled();
            self.prune_at = MIN_LEN_TO_PRUNE.max(2 * self.waiting.len());
        }
        self.added += 1;
        waiter.number = self.added;
        self.has_position_options |= waiter.queue_options().is_some();
        self.waiting.push_back(waiter);
        self.added
    }

    pub(super) fn pop(&mut self) -> Option<Waiter> {
        self.waiting.pop_front()
    }

    /// Reports a new waiter's position to its caller, and checks its `max_waiters`. `ahead` is the number of contenders that wait
    /// ahead of this client's node at the server.
    ///
    /// # Errors
    /// `TIMEOUT` if too many wait before it.
    pub(super) fn check(&self, waiter: &Waiter, ahead: usize, lock: &str) -> Result<()> {
        let Some(options) = waiter.queue_options() else { return Ok(()) };
        let waiting = self.waiting.iter().filter(|waiter| !waiter.is_cancelled());
        options.queue(ahead + waiting.count(), lock)
    }

    /// Records the positions in the spans of the newest waiters, which arrived before the length of the server's queue was known.
    pub(super) fn note_positions(&mut self, ahead: usize) {
        let mut from_last = self.waiting.iter_mut().enumerate().rev();
        from_last.all(|(index, waiter)| waiter.wait.note_position(|| ahead + index + 1));
    }

    /// Like [`check`](Self::check), for all queued waiters. Removes the waiters whose `max_waiters` is exceeded, and returns each
    /// with its error.
    pub(super) fn check_all(&mut self, mut ahead: usize, lock: &str) -> Vec<(Waiter, Error)> {
        let mut refused = Vec::new();
        if std::mem::take(&mut self.has_position_options) {
            self.remove_cancelled();
            for waiter in self.take_all() {
                match waiter.queue_options().map_or(Ok(()), |options| options.queue(ahead, lock)) {
                    Ok(()) => {
                        self.has_position_options |= waiter.queue_options().is_some();
                        self.waiting.push_back(waiter);
                        ahead += 1;
                    }
                    Err(error) => refused.push((waiter, error)),
                }
            }
        }
        refused
    }

    pub(super) fn take_all(&mut self) -> VecDeque<Waiter> {
        std::mem::take(&mut self.waiting)
    }

    pub(super) fn remove_cancelled(&mut self) {
        self.waiting.retain(|waiter| !waiter.is_cancelled());
    }

    fn index_of(&self, number: u64) -> Option<usize> {
        self.waiting.binary_search_by_key(&number, |waiter| waiter.number).ok()
    }

    pub(super) fn get_mut(&mut self, number: u64) -> Option<&mut Waiter> {
        self.index_of(number).map(|index| &mut self.waiting[index])
    }

    /// Removes the waiter with this number. Returns it, and how many others wait before it.
    pub(super) fn remove(&mut self, number: u64) -> Option<(Waiter, usize)> {
        let index = self.index_of(number)?;
        let ahead = self.waiting.range(..index).filter(|waiter| !waiter.is_cancelled()).count();
        Some((self.waiting.remove(index)?, ahead))
    }

    /// Waits until all waiters are cancelled. Polling the first is enough, because the next takes its place when it is cancelled.
    pub(super) fn poll_abandoned(&mut self, cx: &mut task::Context<'_>) -> Poll<()> {
        while let Some(first) = self.waiting.front_mut() {
            ready!(first.answer.poll_closed(cx));
            self.waiting.pop_front();
        }
        Poll::Ready(())
    }
}
