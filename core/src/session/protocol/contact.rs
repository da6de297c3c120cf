//! Tracks when a connection last sent and received data, and when it must ping next. The transport supplies these times.
//!
//! A ping is due when nothing has been sent for 7/64 of the session timeout T, even if earlier pings are unanswered. So the
//! session lives for as long as messages reach the server, however late it responds. The interval is slightly below the T/8
//! that the lease assumes (`link/lease.rs`), to allow for a late timer. No ping is sent before the handshake is answered.

use std::collections::VecDeque;
use std::fmt;
use std::sync::OnceLock;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Notify;

use super::lateness::Lateness;
use crate::util::time::Instant;

/// The longest time without a message. As in ZooKeeper's own client, it keeps proxies from closing the connection as idle.
const LONGEST_PING_INTERVAL: Duration = Duration::from_secs(10);

type PingListener = Box<dyn Fn(Duration) + Send + Sync>;

pub(crate) struct Contact {
    times: Mutex<Times>,
    /// Notified when the server sends something after being silent for more than 3/16 of the session timeout.
    silence_ended: Notify,
    found_late: Notify,
    on_ping_answer: OnceLock<PingListener>,
}

#[derive(Debug)]
struct Times {
    session_timeout: Duration,
    last_sent: Instant,
    has_sent: bool,
    last_received: Instant,
    /// For each unanswered ping, the times at which the preceding message and the ping were sent.
    unanswered_pings: VecDeque<(Instant, Instant)>,
    lateness: Lateness,
}

impl Contact {
    pub(crate) fn new(session_timeout: Duration) -> Contact {
        let now = Instant::now();
        let times = Mutex::new(Times {
            session_timeout,
            last_sent: now,
            has_sent: false,
            last_received: now,
            unanswered_pings: VecDeque::new(),
            lateness: Lateness::default(),
        });
        Contact {
            times,
            silence_ended: Notify::new(),
            found_late: Notify::new(),
            on_ping_answer: OnceLock::new(),
        }
    }

    /// Sets the session timeout from which the ping interval is computed.
    pub(crate) fn set_timeout(&self, session_timeout: Duration) {
        self.times.lock().session_timeout = session_timeout;
    }

    /// Registers `listener` to be called for each ping response, with the time since the message before that ping was sent. The
    /// runtime has only one thread, so the listener runs before any later response is handled.
    pub(crate) fn on_ping_answer(&self, listener: PingListener) {
        drop(self.on_ping_answer.set(listener));
    }

    pub(crate) fn ping_interval(&self) -> Duration {
        (self.times.lock().session_timeout * 7 / 64).min(LONGEST_PING_INTERVAL)
    }

    pub(crate) fn next_ping(&self) -> Instant {
        let interval = self.ping_interval();
        self.times.lock().last_sent + interval
    }

    /// Returns whether the server has accepted the connection, so that a first message could be sent.
    pub(crate) fn is_accepted(&self) -> bool {
        self.times.lock().has_sent
    }

    /// Returns when the server last sent anything, or else when the connection began.
    pub(crate) fn last_received(&self) -> Instant {
        self.times.lock().last_received
    }

    /// Waits until the server sends something after a silence of over 3/16 of the session timeout. It supports one waiter, and
    /// may wake it spuriously.
    pub(crate) async fn silence_ended(&self) {
        self.silence_ended.notified().await;
    }

    /// Returns whether the connection is late (`lateness.rs`).
    pub(crate) fn is_late(&self) -> bool {
        self.times.lock().lateness.is_late()
    }

    /// Waits until the connection is late.
    pub(crate) async fn late(&self) {
        loop {
            let found_late = self.found_late.notified();
            if self.is_late() {
                return;
            }
            found_late.await;
        }
    }

    /// Notes the response to a request or a ping that was sent at `sent`.
    pub(crate) fn note_round_trip(&self, sent: Instant) {
        let mut times = self.times.lock();
        let session_timeout = times.session_timeout;
        times.lateness.note_response(sent, Instant::now(), session_timeout);
        if times.lateness.is_late() {
            drop(times);
            self.found_late.notify_waiters();
        }
    }

    pub(crate) fn note_sent(&self, is_ping: bool) {
        let (mut times, now) = (self.times.lock(), Instant::now());
        let previous = std::mem::replace(&mut times.last_sent, now);
        times.has_sent = true;
        times.unanswered_pings.extend(is_ping.then_some((previous, now)));
    }

    pub(crate) fn note_received(&self, answered_pings: usize) {
        let (mut times, now) = (self.times.lock(), Instant::now());
        let is_unusual =
            std::mem::replace(&mut times.last_received, now) + times.session_timeout * 3 / 16 < now;
        let answered = answered_pings.min(times.unanswered_pings.len());
        let newest = times.unanswered_pings.range(..answered).next_back().map(|(_, sent)| *sent);
        let oldest = times.unanswered_pings.drain(..answered).next().map(|(previous, _)| previous);
        drop(times);
        if let Some(sent) = newest {
            self.note_round_trip(sent);
        }
        if let Some((previous, listener)) = oldest.zip(self.on_ping_answer.get()) {
            listener(now - previous);
        }
        if is_unusual {
            self.silence_ended.notify_one();
        }
    }
}

impl fmt::Debug for Contact {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Contact").field("times", &self.times).finish_non_exhaustive()
    }
}
