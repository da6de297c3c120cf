//! Decides when a connection is *late*: for T/4, every response has taken more than T/4, where T is the session timeout.
//!
//! Such round trips cannot confirm a lease (`link/lease.rs`). One stall of the server, or one pause of this process, does not
//! count however long it is, because its responses arrive together. The first timely response ends the lateness. Pings count
//! too, so an idle client notices both changes.

use std::time::Duration;

use crate::util::time::Instant;

#[derive(Debug, Default)]
pub(super) struct Lateness {
    /// When the newest message that has been answered was sent.
    newest_sent: Option<Instant>,
    /// When the first slow response after the last timely one arrived.
    since: Option<Instant>,
    is_late: bool,
}

impl Lateness {
    pub(super) fn is_late(&self) -> bool {
        self.is_late
    }

    /// Notes a response that arrives `now`, to a message that was `sent` earlier.
    pub(super) fn note_response(&mut self, sent: Instant, now: Instant, session_timeout: Duration) {
        // Ignore a response that is noted after a newer one, because it may only have waited for its task to run.
        if Some(sent) < self.newest_sent {
            return;
        }
        let limit = session_timeout / 4;
        self.newest_sent = Some(sent);
        self.since = (now - sent > limit).then(|| self.since.unwrap_or(now));
        self.is_late = self.since.is_some_and(|since| now - since >= limit);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns whether the connection is late after each round trip, which is given by its start and end in seconds.
    fn verdicts<const N: usize>(round_trips: [(u64, u64); N]) -> [bool; N] {
        let (mut lateness, start) = (Lateness::default(), Instant::now());
        let at = |seconds| start + Duration::from_secs(seconds);
        round_trips.map(|(sent, now)| {
            lateness.note_response(at(sent), at(now), Duration::from_secs(10));
            lateness.is_late()
        })
    }

    #[test]
    fn a_connection_is_late_only_while_responses_stay_slow() {
        assert_eq!(verdicts([(0, 3), (1, 4), (3, 6), (5, 7)]), [false, false, true, false]);
        assert_eq!(verdicts([(0, 2), (2, 4), (4, 6)]), [false; 3]);
    }

    #[test]
    fn separate_stalls_do_not_make_a_connection_late() {
        assert_eq!(verdicts([(0, 9), (4, 9), (8, 9), (1, 9), (9, 15)]), [false; 5]);
    }
}
