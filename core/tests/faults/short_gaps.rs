//! A call that has time left waits for the reconnect before it reports an outage or falls back.

use std::time::Duration;

use crate::support::{Sandbox, TIMEOUT, is_waiting};
use zkcoord::{OnUnreachable, State};
use zkcoord_testkit::eventually;

const HOUR: Duration = Duration::from_secs(3600);

#[test]
fn a_fallback_waits_through_a_reset_but_not_through_an_outage() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.client_with(&proxy.address(), 2 * TIMEOUT);
    let limiter = |path| client.rate_limiter(path, 1, HOUR).on_unreachable(OnUnreachable::Deny);
    proxy.refuse(true);
    assert!(limiter("/first").check(1).wait().unwrap().degraded);
    assert!(limiter("/second").check(1).wait_for(Duration::ZERO).unwrap().unwrap().degraded);
    proxy.refuse(false);
    assert!(eventually(TIMEOUT, || client.state().unwrap() == State::Connected));

    proxy.hold_requests(true);
    let mut in_flight = limiter("/in-flight").check(1);
    assert!(is_waiting(&mut in_flight));
    proxy.reset();
    assert!(eventually(TIMEOUT, || client.state().unwrap() == State::Suspended));
    let (mut tried, mut peeked) = (limiter("/tried").try_acquire(1), limiter("/peeked").peek(1));
    assert!(is_waiting(&mut tried) && is_waiting(&mut peeked));
    assert!(limiter("/no-time").check(1).timeout(Duration::ZERO).wait().unwrap().degraded);
    proxy.hold_requests(false);
    assert!(!in_flight.wait().unwrap().degraded && tried.wait().unwrap() && !peeked.wait().unwrap().degraded);
}
