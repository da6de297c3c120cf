//! Keeps a client from blocking others when its server commits heartbeats too slowly to maintain a lease.
//!
//! That client can still read, write and release, but it cannot be granted a lock (`link/lease.rs`). So once heartbeats have
//! been too slow for a whole session timeout, its waiting calls *step aside*. They give up the first place in a queue and their
//! provisional nodes (`lease_keeper.rs`), and leave their groups, which might assign work to them. They rejoin when a heartbeat
//! confirms the session.
//!
//! A call with a short timeout ends before it would step aside, and the next call would block the queue again. So on a late link
//! (`protocol/lateness.rs`), an attempt confirms the session before it creates its node.

use std::ops::Range;

use parking_lot::Mutex;
use tokio::sync::Notify;

use super::Session;
use crate::util::time::Instant;

/// A slow period ends after this many session timeouts without a slow heartbeat.
const MAX_GAP_TIMEOUTS: u32 = 2;

/// The current period in which heartbeats are committed too late to confirm the session.
#[derive(Debug, Default)]
pub(super) struct SlowPeriod {
    time: Mutex<Option<Range<Instant>>>,
    is_long: Notify,
}

impl Session {
    /// Notes a heartbeat that was committed too late to confirm the session.
    pub(super) fn note_slow_heartbeat(&self, sent: Instant) {
        let (mut period, now) = (self.slow_period.time.lock(), Instant::now());
        period
            .take_if(|period| sent.saturating_duration_since(period.end) > self.timeout() * MAX_GAP_TIMEOUTS);
        let start = period.as_ref().map_or(now, |period| period.start);
        *period = Some(start..now);
        drop(period);
        if now - start >= self.timeout() {
            self.lease_keeper.give_up_provisional();
            self.slow_period.is_long.notify_waiters();
        }
    }

    /// Waits until heartbeats have been too slow for a whole session timeout. The caller should then give up its place to other
    /// clients. This sends no heartbeats itself, so run it concurrently with [`confirm`](Session::confirm).
    pub(crate) async fn too_slow(&self) {
        self.slow_period.is_long.notified().await;
    }
}
