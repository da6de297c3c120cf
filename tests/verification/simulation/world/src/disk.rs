//! The slow disk of a standalone server, which other programs keep busy (`SyncRequestProcessor`).
//!
//! Writes and new sessions that arrive during one fsync share the next. Reads and pings queue behind them, so they wait as long. Only
//! the handshake of a resumed session does not. A request renews its session on arrival, so only its response is delayed.

use zkcoord_memory_server::ensemble::{Millis, ToServer};

use crate::with;

#[derive(Debug, Default)]
pub(crate) struct Disk {
    fsync: Millis,
    slow_until: Millis,
}

/// Makes each fsync take this long, for a time.
pub fn slow_down(fsync: Millis, time: Millis) {
    with(|world| world.disk = Disk { fsync, slow_until: world.now() + time });
}

impl Disk {
    /// Returns the earliest time of the response to a message that arrives now.
    pub(crate) fn response_time(&self, message: &ToServer, now: Millis) -> Millis {
        if now >= self.slow_until || matches!(message, ToServer::Connect { session: Some(_), .. }) {
            return now;
        }
        (now.next_multiple_of(self.fsync) + self.fsync).min(self.slow_until)
    }
}
