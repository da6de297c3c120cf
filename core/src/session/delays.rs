//! The delays of reconnecting, as fractions of the session timeout. Each comment names the outage that needs the delay, mostly by
//! its fault in the simulator's grid. Run `make grid` after any change.

use std::time::Duration;

// When to leave a link (`link/health.rs`, `Connector::should_replace`).

/// After this silence the client looks for another connection: `dead-connection`.
pub(super) const SILENCE: Delay = Delay::fraction(1, 4);
/// After a recent move, a holder leaves at this silence, without a probe: `silent-proxy`, and a second `stall` for a crowd.
pub(super) const SILENCE_AFTER_MOVE: Delay = Delay::fraction(3, 8);
/// This silence ends a link while a new one can still save the session: `silent-proxy`.
pub(super) const LONGEST_SILENCE: Delay = Delay::fraction(5, 8);
/// The same with TLS or SASL, whose handshakes at a very slow server would outlast the session: `late-7`.
pub(super) const LONGEST_SILENCE_IF_SECURED: Delay = Delay::fraction(1, 1);
/// After this silence, such a client repeats no refused probe, which would take a connection that another has freed: `stall`.
pub(super) const LAST_PROBE_IF_SECURED: Delay = Delay::fraction(3, 4);
/// For this long after a move, a client is more patient with a slow link: `five-pauses`.
pub(super) const RECENT_MOVE: Delay = Delay::fraction(6, 1);
/// A link that responds within this time is fast enough to keep: `five-pauses`.
pub(super) const FAST_ROUND_TRIP: Delay = Delay::fraction(1, 8);

// When to start another attempt (`connect/pace.rs`).

/// The head start of an attempt before the next address is tried, as in RFC 8305: `silent-server`.
pub(super) const HEAD_START: Delay = Delay::fraction(1, 40).at_most(250);
/// The same after a reset: `queued-handshakes`.
pub(super) const HEAD_START_AFTER_RESET: Delay = Delay::fraction(1, 5).at_most(4000);
/// The wait for the first hedge: `silent-server` behind a balancer.
pub(super) const FIRST_HEDGE: Delay = Delay::fraction(1, 5);
/// The wait for later hedges, so that a server which stays silent gets few connections.
pub(super) const LATER_HEDGE: Delay = Delay::fraction(1, 2);
/// The least wait for a hedge after a reset or at a stalled ensemble: `queued-handshakes`, and `pause-20` for a crowd.
pub(super) const PATIENT_HEDGE: Delay = Delay::fraction(1, 2).at_most(10_000);
/// The longest wait at busy servers. Without such waits, a fleet whose handshakes outlast its sessions never returns.
pub(super) const LONGEST_WAIT_IF_BUSY: Delay = Delay::fraction(18, 1);
/// Hedges become frequent this long before the lease ends: `silent-proxy`.
pub(super) const URGENT_FOR_LEASE: Delay = Delay::fraction(3, 8);
/// Hedges become frequent this long before the session expires: `crashed-server` behind a balancer.
pub(super) const URGENT_FOR_SESSION: Delay = Delay::fraction(1, 4);
/// A stalled ensemble gets one hedge this long before either: `silent-proxy` with a list of addresses.
pub(super) const LAST_HEDGE: Delay = Delay::fraction(1, 16);

// When to give up on an attempt (`connect/resumption.rs`, `connect/race.rs`).

/// An attempt that has had a response gets this long for the next: `queued-handshakes`, `handshake-then-silence`.
pub(super) const NEXT_RESPONSE: Delay = Delay::fraction(3, 4);
/// The same before a hedge, if a busy server has answered the resuming handshake. With less, a fleet's hedges lengthen a queue of 9 s
/// until sessions expire. With more, the hedge comes too late for `slow-handshake-then-silence`.
pub(super) const NEXT_RESPONSE_IF_BUSY: Delay = Delay::fraction(7, 8);
/// After this time an attempt skips its probe, which does not renew the session: `stall` after `crashed-server`.
pub(super) const LONGEST_PROBING: Delay = Delay::fraction(3, 8);
/// One handshake for each address may take this long, to keep its place at a server that a large fleet has swamped.
pub(super) const LONG_HANDSHAKE: Delay = Delay::fraction(6, 1);

#[derive(Clone, Copy)]
pub(super) struct Delay {
    numerator: u32,
    denominator: u32,
    longest: Duration,
}

impl Delay {
    const fn fraction(numerator: u32, denominator: u32) -> Delay {
        Delay { numerator, denominator, longest: Duration::MAX }
    }

    /// Caps the delay, so that a long session timeout does not make a failover slow.
    const fn at_most(self, millis: u64) -> Delay {
        Delay { longest: Duration::from_millis(millis), ..self }
    }

    pub(super) fn of(self, session_timeout: Duration) -> Duration {
        (session_timeout * self.numerator / self.denominator).min(self.longest)
    }
}
