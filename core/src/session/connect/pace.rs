//! Decides when another attempt starts beside those in flight.
//!
//! A client cannot tell a dead server from a busy one until it responds. Another attempt escapes the first, but lengthens the queue of
//! the second, and a whole fleet makes the same choice at the same moment. So:
//!
//! 1. An attempt has a *head start* before another address is tried. It doubles with each one that runs out.
//! 2. A *hedge* is a further attempt at an address that has one in flight. The first follows after a fifth of the session timeout,
//!    and the intervals grow from there. All addresses share them.
//! 3. The first few hedges are brought forward as needed to precede the *deadline*: the end of the lease, of the session, or of the
//!    connect timeout. Most come just before it, when a busy server that is going to respond in time has done so.
//! 4. A server that responds is alive, and its latency shows how busy it is. Head starts and hedges wait for a multiple of that.
//!    It may still die, so before the deadline they wait at most for half of the remaining time, or for its latency if that is longer.
//! 5. If little of the lease is left, the last server went silent, and may well be in rotation still. Until the deadline, a hedge
//!    then follows the last attempt or response after a fifth of the remaining time.
//! 6. After the deadline, the pause after an attempt that was too slow doubles each time, so that the server's queue can drain.

use std::time::Duration;

use crate::util::random;
use crate::util::time::Instant;

/// The first head start, as RFC 8305 recommends it.
pub(super) const STAGGER: Duration = Duration::from_millis(250);

/// The number of hedges in step 3. If one server in three is dead, fewer than 1 % of the clients miss the others with so many.
const URGENT_HEDGES: u32 = 5;

/// The multiple in step 4. A connection takes about this many round trips.
const ROUND_TRIPS: u32 = 4;

/// The longest wait for a busy server, in session timeouts, before the jitter. With it, a client's limit is between 9 and 27.
const LONGEST_WAIT: u32 = 18;

/// How often the pause after a timeout doubles. It must come close to the longest wait even for the shortest queue that causes timeouts.
/// Otherwise a fleet speeds up as the queue shrinks, and keeps it at that length forever.
const DOUBLINGS: u32 = 8;

/// The timing of one search for a connection.
pub(super) struct Pace {
    session_timeout: Duration,
    deadline: Instant,
    /// See step 5.
    follows_silence: bool,
    /// The factor that keeps the clients of a fleet from returning to a busy server together.
    jitter: f64,
    head_starts: u32,
    hedges: u32,
    pauses: u32,
    last_hedge: Instant,
    /// The time of the latest response to a handshake, or else the start of the search.
    last_response: Instant,
    latency: Duration,
    /// The time of the latest request on a connection that has resumed the session, or else the start of the search.
    /// `None` once a server has called the session expired.
    pub(super) last_renewal: Option<Instant>,
}

impl Pace {
    pub(super) fn new(
        session_timeout: Duration,
        time_left: Duration,
        latency: Duration,
        now: Instant,
    ) -> Pace {
        Pace {
            session_timeout,
            deadline: now + time_left,
            follows_silence: time_left < session_timeout * 3 / 8,
            jitter: 0.5 + random::fraction(),
            head_starts: 0,
            hedges: 0,
            pauses: 0,
            last_hedge: now,
            last_response: now,
            latency,
            last_renewal: Some(now),
        }
    }

    pub(super) fn latency(&self) -> Duration {
        self.latency
    }

    /// Returns the least time that an attempt gets before it counts as slow.
    pub(super) fn stagger(&self) -> Duration {
        STAGGER.min(self.session_timeout / 40)
    }

    /// Step 1, for an attempt that began at `started`.
    pub(super) fn end_of_head_start(&self, started: Instant) -> Instant {
        let doubled = self.stagger() * (1 << self.head_starts.min(2));
        let longest = self.time_left(started).map_or(doubled, |left| self.stagger().max(left / 6));
        (started + doubled.min(longest)).max(self.busy_until())
    }

    pub(super) fn note_end_of_head_start(&mut self) {
        self.head_starts += 1;
    }

    /// Steps 2 and 3, for one of so many `addresses`, whose latest attempt began at `started`.
    pub(super) fn next_hedge(&self, started: Instant, addresses: usize) -> Instant {
        let last = started.max(self.last_hedge);
        let (timeout, silence) = (self.session_timeout, last.saturating_duration_since(self.last_response));
        let mut interval = if self.latency > self.stagger() {
            (timeout / 5 + silence).min(timeout * LONGEST_WAIT)
        } else {
            // Nothing suggests a busy server, and the client should soon notice the end of a partition.
            (timeout / 5 + silence / 4).min(timeout / if addresses > 1 { 4 } else { 2 })
        };
        if let Some(wait) = self.wait_after_silence(last) {
            return (last + wait).max(self.busy_until());
        } else if let Some(left) = self.time_left(last).filter(|_| self.hedges < URGENT_HEDGES) {
            interval = interval.min(self.stagger().max(left * 2 / 5));
        }
        (last + interval.max(self.busy_time(last))).max(self.busy_until())
    }

    pub(super) fn note_hedge(&mut self, now: Instant) {
        (self.hedges, self.last_hedge) = (self.hedges + 1, now);
    }

    /// Notes a response to a handshake that began at `started`.
    pub(super) fn note_response(&mut self, started: Instant, now: Instant) {
        (self.last_response, self.latency) = (now, now - started);
    }

    /// Notes that the handshake which began at `started` led to a refusal, so that nothing waits for that server any longer.
    pub(super) fn note_refusal(&mut self, started: Instant) {
        if self.last_response == started + self.latency {
            self.latency = Duration::ZERO;
        }
    }

    /// Step 4.
    pub(super) fn busy_until(&self) -> Instant {
        let since = self.last_response;
        since + self.busy_time(since).min(self.wait_after_silence(since).unwrap_or(Duration::MAX))
    }

    /// Step 5.
    fn wait_after_silence(&self, since: Instant) -> Option<Duration> {
        self.time_left(since).filter(|_| self.follows_silence).map(|left| self.stagger().max(left / 5))
    }

    /// Returns the extra pause after an attempt that has timed out. A queue never drains if everyone rejoins it at once.
    pub(super) fn next_pause(&mut self, now: Instant) -> Duration {
        if now < self.deadline {
            return Duration::ZERO;
        }
        self.pauses += 1;
        self.spread(self.latency * (1 << self.pauses.min(DOUBLINGS)) / 4)
    }

    fn busy_time(&self, since: Instant) -> Duration {
        let longest = self.time_left(since).map_or(Duration::MAX, |left| self.latency.max(left / 2));
        self.spread(self.latency * ROUND_TRIPS).min(longest)
    }

    fn spread(&self, wait: Duration) -> Duration {
        wait.min(self.session_timeout * LONGEST_WAIT).mul_f64(self.jitter)
    }

    /// Returns the time until the deadline, if another attempt could still meet it.
    fn time_left(&self, now: Instant) -> Option<Duration> {
        Some(self.deadline.saturating_duration_since(now)).filter(|left| *left > self.stagger())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_hedge_precedes_the_deadline_if_a_slow_server_goes_silent() {
        let (second, started) = (Duration::from_secs(1), Instant::now());
        let mut pace = Pace::new(10 * second, 5 * second, Duration::ZERO, started);
        pace.note_response(started, started + 2 * second);
        assert_eq!(pace.next_hedge(started, 1), started + 4 * second);
    }

    #[test]
    fn pauses_grow_to_minutes_only_at_a_server_that_was_slow() {
        let (timeout, now) = (Duration::from_secs(10), Instant::now());
        let longest = |latency| {
            let mut pace = Pace::new(timeout, Duration::ZERO, latency, now);
            (0..20).map(|_| pace.next_pause(now)).max().unwrap()
        };
        assert!(longest(timeout / 4) > Duration::from_secs(60));
        assert!(longest(Duration::from_millis(5)) < Duration::from_millis(500));
    }
}
