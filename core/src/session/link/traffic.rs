//! Notices that the answer to a request is overdue.
//!
//! A server can leave a request unanswered while it still answers pings. Every request gets a number when it is sent. Answers
//! come in the order of the requests, so the answer to one request proves that all requests before it have been answered.
//!
//! Nobody sees the response to a cancelled request, so it counts as answered only once a later request is answered. If no later
//! request follows, the link sends a `sync` of its own and waits for that response.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use crate::util::time::BootInstant;

/// The number of checks after which an unanswered request is overdue. Counting checks instead of time lets a process that was
/// paused first read the responses that have arrived meanwhile.
const MAX_CHECKS: usize = 4;

/// The number of checks in a session timeout: a request is overdue between 4/16 and 5/16 of it after it was sent.
pub(super) const CHECKS_PER_TIMEOUT: u32 = 16;

/// Counts the requests of one link and their answers.
#[derive(Debug, Default)]
pub(super) struct Traffic {
    /// The number of the latest request.
    sent: AtomicU64,
    /// The number of the latest request that has been answered.
    answered: AtomicU64,
    /// The number of the latest request whose caller stopped waiting for the answer.
    abandoned: AtomicU64,
    /// The number of requests whose callers wait.
    waiting: AtomicU64,
    /// The nanoseconds that the last write took, or 0 before the first.
    write_latency: AtomicU64,
    /// When the link began to wait for its next response, in nanoseconds since boot. Valid only while `waiting` is not 0.
    waiting_since: AtomicU64,
    /// When the last answered request was sent, and when its response arrived, in nanoseconds since boot.
    last_sent: AtomicU64,
    last_received: AtomicU64,
}

/// The value of `Traffic::sent` at each of the last few checks, oldest first.
#[derive(Debug, Default)]
pub(super) struct CheckHistory([u64; MAX_CHECKS]);

/// The result of a check of a link's traffic.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum TrafficStatus {
    Normal,
    /// A cancelled request may still be unanswered. The link has to send another request to find out.
    Unknown,
    /// A request is overdue.
    Stuck,
}

impl Traffic {
    /// Counts a request as sent `now`. It counts as abandoned if the returned value is dropped before it is
    /// [answered](PendingRequest::answered).
    pub(super) fn begin(&self, now: BootInstant) -> PendingRequest<'_> {
        // Store the time first, so that no reader combines the new count with an old time.
        if self.waiting.load(Ordering::Acquire) == 0 {
            self.waiting_since.store(now.as_nanos(), Ordering::Relaxed);
        }
        self.waiting.fetch_add(1, Ordering::AcqRel);
        PendingRequest { traffic: self, number: self.sent.fetch_add(1, Ordering::AcqRel) + 1 }
    }

    pub(super) fn note_response(&self, sent: BootInstant, received: BootInstant) {
        self.last_sent.store(sent.as_nanos(), Ordering::Relaxed);
        self.last_received.store(received.as_nanos(), Ordering::Relaxed);
        self.waiting_since.store(received.as_nanos(), Ordering::Relaxed);
    }

    /// Returns whether the link has been waiting for a response for `limit`, or has received one that slow within that time.
    pub(super) fn is_slower_than(&self, limit: Duration, now: BootInstant) -> bool {
        let is_waiting = self.waiting.load(Ordering::Acquire) > 0;
        let [since, sent, received] = [&self.waiting_since, &self.last_sent, &self.last_received]
            .map(|time| BootInstant::from_nanos(time.load(Ordering::Relaxed)));
        is_waiting && since.until(now) >= limit
            || sent.until(received) >= limit && received.until(now) < limit
    }

    pub(super) fn awaits_response(&self) -> bool {
        self.answered.load(Ordering::Acquire) < self.sent.load(Ordering::Acquire)
    }

    pub(super) fn note_write(&self, latency: Duration) {
        self.write_latency.store((latency.as_nanos() as u64).max(1), Ordering::Relaxed);
    }

    pub(super) fn write_latency(&self) -> Option<Duration> {
        Some(Duration::from_nanos(self.write_latency.load(Ordering::Relaxed)))
            .filter(|latency| !latency.is_zero())
    }

    /// Looks for requests that are overdue. To be called at regular intervals.
    pub(super) fn check(&self, checks: &mut CheckHistory) -> TrafficStatus {
        let sent = self.sent.load(Ordering::Acquire);
        let due = checks.0[0];
        checks.0.rotate_left(1);
        checks.0[MAX_CHECKS - 1] = sent;
        let answered = self.answered.load(Ordering::Acquire);
        // The link is also stuck if a caller is still waiting although nothing was sent during the last `MAX_CHECKS` checks.
        // Comparing the numbers alone can miss that: threads may send requests out of numeric order, so `answered` can pass an
        // unanswered request.
        let is_stuck = answered < due || (sent == due && self.waiting.load(Ordering::Acquire) > 0);
        match is_stuck {
            true => TrafficStatus::Stuck,
            false if answered < self.abandoned.load(Ordering::Acquire) => TrafficStatus::Unknown,
            false => TrafficStatus::Normal,
        }
    }
}

/// A request under way.
pub(super) struct PendingRequest<'a> {
    traffic: &'a Traffic,
    number: u64,
}

impl PendingRequest<'_> {
    /// Notes that the server has answered the request, and thereby all earlier ones.
    pub(super) fn answered(&self) {
        self.traffic.answered.fetch_max(self.number, Ordering::AcqRel);
    }
}

impl Drop for PendingRequest<'_> {
    fn drop(&mut self) {
        self.traffic.abandoned.fetch_max(self.number, Ordering::AcqRel);
        self.traffic.waiting.fetch_sub(1, Ordering::AcqRel);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn flows(traffic: &Traffic, checks: &mut CheckHistory, count: usize) -> Vec<TrafficStatus> {
        (0..count).map(|_| traffic.check(checks)).collect()
    }

    #[test]
    fn a_request_is_overdue_after_four_checks_although_later_ones_are_abandoned() {
        let (traffic, mut checks) = (Traffic::default(), CheckHistory::default());
        assert_eq!(traffic.check(&mut checks), TrafficStatus::Normal);
        let first = traffic.begin(BootInstant::BOOT);
        let mut high_water = Vec::new();
        for _ in 0..5 {
            drop(traffic.begin(BootInstant::BOOT));
            high_water.push(traffic.check(&mut checks));
        }
        assert_eq!(
            high_water,
            [
                TrafficStatus::Unknown,
                TrafficStatus::Unknown,
                TrafficStatus::Unknown,
                TrafficStatus::Unknown,
                TrafficStatus::Stuck
            ]
        );
        drop(first);
    }

    #[test]
    fn only_the_wait_for_a_response_makes_a_link_slow() {
        let (traffic, at) = (Traffic::default(), |millis| BootInstant::BOOT + Duration::from_millis(millis));
        let is_slow = |now| traffic.is_slower_than(Duration::from_millis(100), at(now));
        assert!(!is_slow(1000));
        let request = traffic.begin(at(1000));
        assert_eq!([1099, 1100].map(is_slow), [false, true]);
        traffic.note_response(at(1000), at(1150));
        drop(request);
        assert_eq!([1249, 1250].map(is_slow), [true, false]);
        let _pipelined = [2000, 2000].map(|now| traffic.begin(at(now)));
        traffic.note_response(at(2000), at(2020));
        assert_eq!([2119, 2120].map(is_slow), [false, true]);
    }

    #[test]
    fn an_answer_proves_that_earlier_requests_were_answered() {
        let (traffic, mut checks) = (Traffic::default(), CheckHistory::default());
        drop(traffic.begin(BootInstant::BOOT));
        assert_eq!(flows(&traffic, &mut checks, 2), [TrafficStatus::Unknown; 2]);
        traffic.begin(BootInstant::BOOT).answered();
        assert_eq!(flows(&traffic, &mut checks, 8), [TrafficStatus::Normal; 8]);
    }

    #[test]
    fn an_overdue_request_is_noticed_behind_one_with_a_higher_number() {
        let (traffic, mut checks) = (Traffic::default(), CheckHistory::default());
        let last = traffic.begin(BootInstant::BOOT);
        traffic.begin(BootInstant::BOOT).answered();
        assert_eq!(
            flows(&traffic, &mut checks, 5),
            [[TrafficStatus::Normal; 4].as_slice(), &[TrafficStatus::Stuck]].concat()
        );
        drop(last);
    }
}
