//! Lets callers that lock and release again and again share each request of the [group commit](super::group_commit).
//!
//! They are answered together, and ask again one after the other, in less than the time of a write. If the first of them went
//! ahead, the server would work on two or three times as many requests, and all would wait longer. So:
//!
//! 1. The number of callers is taken to be the largest number of writes that were under way and waiting at the same time.
//! 2. Writes are held back until so many wait, but not for longer than [`NEAR`] after the last request, or than the time of a write
//!    after the last answer, [`MAX_WAIT`] at most. If no further write comes, a timer ends the wait, up to two
//!    milliseconds late.
//! 3. If they did not all come in time, the next requests go out without a wait: the more often that happened, the more of them. So do
//!    the [first](FIRST_SKIPPED) requests of a link.
//! 4. Nothing is held back if writes come one at a time, nor if they are so many that the client is busy with them while the server
//!    writes. It begins only while the server is near, because the first caller may have to wait for a whole round trip of the others.

use std::ops::RangeInclusive;

use tokio::time::{Duration, Instant};

/// The numbers of callers that are waited for. 64 tasks would gain nothing, and 200 would be a seventh slower.
const CALLERS: RangeInclusive<usize> = 2..=32;

/// See step 2. A write that takes milliseconds spends most of them in the network, which the callers use at the same time.
const MAX_WAIT: Duration = Duration::from_micros(500);

/// The time within which a near server answers a write.
pub(super) const NEAR: Duration = Duration::from_millis(2);

/// See step 3. A program that takes a few locks and ends never waits.
const FIRST_SKIPPED: u16 = 32;

/// The number of waits with success that make up for one after which the callers came a little too late.
const COST_IF_LATE: u8 = 4;

/// The same if they came much too late or not at all. Then the timer may have taken as long as several writes.
const COST_IF_ABSENT: u8 = 16;

/// The number of requests that go out without a wait doubles with so much of the cost that is not made up for.
const COST_PER_DOUBLING: u8 = 8;

/// With this cost, one of 1,024 requests waits.
const MAX_COST: u8 = 10 * COST_PER_DOUBLING;

/// Decides how long the writes of one link are held back.
#[derive(Debug)]
pub(super) struct Gathering {
    /// See step 1.
    callers: usize,
    /// The end of the wait for the next request, if there is to be one.
    until: Option<Instant>,
    /// The cost of the waits in vain that others have not made up for.
    cost: u8,
    /// The number of requests of several callers that are still to go out without a wait.
    skipped: u16,
}

impl Gathering {
    pub(super) fn new() -> Gathering {
        Gathering { callers: 0, until: None, cost: 0, skipped: FIRST_SKIPPED }
    }

    /// Returns until when so many `waiting` writes are held back, or `None` if they may go out now.
    pub(super) fn holds_until(&mut self, under_way: usize, waiting: usize, now: Instant) -> Option<Instant> {
        self.callers = self.callers.max(under_way + waiting);
        let is_incomplete = waiting < self.callers && CALLERS.contains(&self.callers);
        self.until.filter(|until| is_incomplete && now < *until)
    }

    /// Notes that all requests are answered, and how long the last write took.
    pub(super) fn note_answered(&mut self, took: Duration, now: Instant) {
        self.until = self.until.and(Some(now + took.min(MAX_WAIT)));
    }

    /// Notes that so many writes go out, and how long the last one before them took.
    pub(super) fn note_sent(&mut self, writes: usize, took: Duration, now: Instant) {
        let (callers, until) = (std::mem::take(&mut self.callers), self.until.take());
        if !CALLERS.contains(&callers) {
            return;
        }
        let goes_on = match until {
            Some(until) if writes >= callers && now < until => {
                self.cost = self.cost.saturating_sub(1);
                true
            }
            Some(until) => {
                let cost = if now < until + MAX_WAIT / 2 { COST_IF_LATE } else { COST_IF_ABSENT };
                self.cost = (self.cost + cost).min(MAX_COST);
                self.skipped = 1 << (self.cost / COST_PER_DOUBLING);
                false
            }
            None => {
                self.skipped = self.skipped.saturating_sub(1);
                self.skipped == 0 && took < NEAR
            }
        };
        if goes_on {
            (self.callers, self.until) = (writes, Some(now + NEAR));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const WRITE: Duration = Duration::from_micros(300);
    const MOMENT: Duration = Duration::from_micros(10);

    /// Lets the first of the callers ask again a moment after the answer, and the others so much later. Returns whether the first was held
    /// back.
    fn round(gathering: &mut Gathering, callers: usize, took: Duration, later: Duration) -> bool {
        let answered = Instant::now();
        gathering.note_answered(took, answered);
        let until = gathering.holds_until(0, 1, answered + MOMENT);
        if until.is_some_and(|until| answered + later < until) {
            assert_eq!(gathering.holds_until(0, callers, answered + later), None);
        } else {
            // The others follow while the first write is under way. Only one request of the round is noted.
            gathering.holds_until(1, callers - 1, answered + later);
        }
        gathering.note_sent(callers, took, answered + later);
        until.is_some()
    }

    /// Returns the rounds of a new link in which a write was held back.
    fn held(callers: usize, took: Duration, later: Duration) -> Vec<usize> {
        let mut gathering = Gathering::new();
        (0..3000).filter(|_| round(&mut gathering, callers, took, later)).collect()
    }

    #[test]
    fn callers_that_come_back_in_time_are_waited_for_after_the_first_requests() {
        assert_eq!(held(16, WRITE, WRITE * 2 / 3), (32..3000).collect::<Vec<_>>());
    }

    #[test]
    fn callers_that_come_too_late_are_waited_for_more_and_more_rarely() {
        assert_eq!(held(16, WRITE, 4 * WRITE), [32, 37, 54, 119, 376, 1401, 2426]);
        assert_eq!(held(16, WRITE, WRITE * 4 / 3).len(), 20);
        assert_eq!(held(16, 6 * WRITE, 2 * WRITE).len(), 20);
    }

    #[test]
    fn a_few_waits_with_success_do_not_make_up_for_a_long_one_in_vain() {
        let mut gathering = Gathering::new();
        let is_in_vain = |number: &usize| {
            let is_absent = number.is_multiple_of(7);
            round(&mut gathering, 8, WRITE, if is_absent { NEAR } else { MOMENT }) && is_absent
        };
        assert!((0..7000).filter(is_in_vain).count() < 20);
    }

    #[test]
    fn nobody_waits_alone_or_in_a_crowd_or_for_a_far_server() {
        assert_eq!(held(1, WRITE, MOMENT), []);
        assert_eq!(held(33, WRITE, MOMENT), []);
        assert_eq!(held(16, NEAR, MOMENT), []);
    }

    #[test]
    fn a_server_that_does_not_answer_holds_no_write_back_for_long() {
        let mut gathering = Gathering::new();
        while !round(&mut gathering, 4, WRITE, MOMENT) {}
        let sent = Instant::now();
        gathering.note_answered(WRITE, sent);
        gathering.note_sent(4, WRITE, sent);
        assert_eq!(gathering.holds_until(4, 1, sent + MOMENT), Some(sent + NEAR));
        assert_eq!(gathering.holds_until(4, 1, sent + NEAR), None);
    }
}
