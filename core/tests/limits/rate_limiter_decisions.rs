//! The decisions that callers of a rate limiter get, permits that they return, and calls without a server.

use std::time::{Duration, Instant};

use crate::support::{DEADLINE, OUTLASTING_SESSION, Sandbox, TIMEOUT};
use zkcoord::{Decision, ErrorCode, OnUnreachable, RateLimiter, State};
use zkcoord_testkit::{Op, Proxy, ZooKeeper, eventually};

const SECOND: Duration = Duration::from_secs(1);
const HOUR: Duration = Duration::from_secs(3600);

fn check(limiter: &RateLimiter, permits: u64) -> Decision {
    limiter.check(permits).timeout(TIMEOUT).wait().unwrap()
}

fn peek(limiter: &RateLimiter, permits: u64) -> Decision {
    limiter.peek(permits).timeout(TIMEOUT).wait().unwrap()
}

/// The number of requests that the proxy has seen, without pings.
fn requests(proxy: &Proxy) -> usize {
    let frames = proxy.frames();
    let counts = |op| frames.iter().filter(|frame| frame.is_request(op)).count();
    counts(Op::Any) - counts(Op::Ping)
}

#[test]
fn a_check_acquires_permits_and_tells_how_many_are_left_and_when_to_come_back() {
    let sandbox = Sandbox::new();
    let limiter = sandbox.client().rate_limiter("/limit", 5, HOUR);
    for remaining in (0..5).rev() {
        let decision = check(&limiter, 1);
        assert!(decision.allowed && decision.remaining == remaining, "{decision:?}, not {remaining}");
        assert_eq!((decision.limit, decision.per, decision.retry_after), (5, HOUR, Duration::ZERO));
        assert!(decision.reset_after > HOUR - TIMEOUT && decision.reset_after < HOUR + TIMEOUT);
    }
    let decision = check(&limiter, 2);
    assert!(!decision.allowed && decision.remaining == 0, "{decision:?}");
    assert!(decision.retry_after > HOUR - TIMEOUT && decision.retry_after < HOUR + TIMEOUT, "{decision:?}");
    for error in [limiter.check(0).wait().unwrap_err(), limiter.peek(6).wait().unwrap_err()] {
        assert_eq!(error.code(), ErrorCode::InvalidArgument, "{error}");
    }
}

/// The numbers of docs/rate-limits.md.
#[test]
fn after_a_burst_nothing_is_free_until_its_window_has_passed() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let minutes = |number: u32| 60 * number * SECOND;
    for (permits, per, burst, expected) in [
        (10, minutes(1), 10, minutes(1)),
        (10, minutes(1), 100, minutes(10)),
        (30, minutes(60), 16, minutes(32)),
    ] {
        let limiter = client.rate_limiter(format!("/burst{burst}"), permits, per).burst(burst);
        assert!(check(&limiter, burst).allowed);
        let wait = check(&limiter, 1).retry_after;
        assert!(wait > expected - TIMEOUT && wait < expected + minutes(1), "{burst}: {wait:?}");
    }
}

#[test]
fn a_peek_acquires_nothing() {
    let sandbox = Sandbox::new();
    let (limiter, other) =
        (sandbox.client().rate_limiter("/limit", 2, HOUR), sandbox.client().rate_limiter("/limit", 2, HOUR));
    for _ in 0..3 {
        let decision = peek(&limiter, 2);
        assert!(decision.allowed && decision.remaining == 2, "{decision:?}");
    }
    assert!(check(&other, 1).allowed);
    let decision = peek(&limiter, 2);
    assert!(!decision.allowed && decision.remaining == 1 && decision.retry_after > HOUR / 2, "{decision:?}");
    assert!(peek(&limiter, 1).allowed);
}

#[test]
fn a_peek_tells_the_limit_in_force_to_a_client_with_another_one() {
    let sandbox = Sandbox::new();
    let limiter = sandbox.client().rate_limiter("/limit", 50, HOUR);
    assert!(check(&limiter, 10).allowed);
    let monitor = sandbox.client().rate_limiter("/limit", 10, HOUR / 2);
    for _ in 0..2 {
        let decision = peek(&monitor, 1);
        assert_eq!((decision.limit, decision.per, decision.remaining), (50, HOUR, 40), "{decision:?}");
        assert!(decision.allowed && decision.reset_after > HOUR / 2);
    }
    assert_eq!(check(&limiter, 1).remaining, 39);
    let decision = check(&monitor, 1);
    assert_eq!(
        (decision.allowed, decision.limit),
        (false, 10),
        "its limit applies from its first call for permits on"
    );
}

#[test]
fn what_is_known_costs_no_request() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let limiter = sandbox.client_through(&proxy).rate_limiter("/limit", 1, HOUR);
    assert!(check(&limiter, 1).allowed);
    let (before, start) = (requests(&proxy), Instant::now());
    assert!((0..1000).all(|_| !check(&limiter, 1).allowed && !peek(&limiter, 1).allowed));
    let sent = requests(&proxy) - before;
    // The client's knowledge of the node is valid for a second, and reading it again takes a few requests.
    assert!(sent <= 20 + 3 * start.elapsed().as_secs() as usize, "{sent} in {:?}", start.elapsed());
}

#[test]
fn one_settlement_serves_several_callers_while_permits_are_spread() {
    let sandbox = Sandbox::new();
    let limiter = sandbox.client().rate_limiter("/limit", 10, HOUR);
    let [small, large] = [1, 9].map(|permits| limiter.reserve(permits).timeout(TIMEOUT).wait().unwrap());
    let mut waiting = limiter.acquire(1);
    assert!(waiting.wait_for(Duration::from_millis(100)).is_none());
    small.settle(0).timeout(TIMEOUT).wait().unwrap();
    waiting.wait_for(TIMEOUT).unwrap().unwrap();

    large.settle(4).timeout(TIMEOUT).wait().unwrap();
    assert_eq!((0..10).filter(|_| check(&limiter, 1).allowed).count(), 5);
}

#[test]
fn a_change_that_was_sent_and_not_answered_is_indeterminate() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.client_through(&proxy);
    let limiter = client.rate_limiter("/limit", 5, HOUR).on_unreachable(OnUnreachable::Allow);
    assert!(check(&limiter, 5).allowed);

    proxy.hold_replies(true);
    assert_eq!(limiter.reset().timeout(DEADLINE).wait().unwrap_err().code(), ErrorCode::Indeterminate);
    proxy.hold_replies(false);
    assert!(eventually(TIMEOUT, || peek(&limiter, 1).remaining == 5));
    proxy.hold_replies(true);
    let error = limiter.update(Some(6.0), None, None).timeout(DEADLINE).wait().unwrap_err();
    assert_eq!(error.code(), ErrorCode::Indeterminate, "{error}");
    proxy.hold_replies(false);
    assert!(eventually(TIMEOUT, || peek(&limiter, 1).limit == 6));
}

#[test]
fn a_change_that_was_not_sent_is_withdrawn_and_can_be_tried_again() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.client_through(&proxy);
    let limiter = client.rate_limiter("/limit", 5, HOUR).on_unreachable(OnUnreachable::Allow);
    assert!(check(&limiter, 5).allowed);
    proxy.refuse(true);
    proxy.cut();
    assert!(eventually(TIMEOUT, || client.state().unwrap() != State::Connected));
    for (timeout, code) in
        [(Duration::from_millis(50), ErrorCode::Timeout), (Duration::ZERO, ErrorCode::ConnectionLost)]
    {
        assert_eq!(limiter.reset().timeout(timeout).wait().unwrap_err().code(), code);
        assert_eq!(limiter.update(Some(9.0), None, None).timeout(timeout).wait().unwrap_err().code(), code);
    }
    proxy.refuse(false);
    limiter.reset().timeout(TIMEOUT).wait().unwrap();
    let other = sandbox.client().rate_limiter("/limit", 5, HOUR);
    let decision = peek(&other, 1);
    assert_eq!((decision.remaining, decision.limit), (5, 5), "{decision:?}");
}

#[test]
fn fractions_of_permits_are_long_periods() {
    let sandbox = Sandbox::new();
    let limiter = sandbox.client().rate_limiter("/limit", 1, HOUR).permits(0.5);
    let decision = check(&limiter, 1);
    assert!(decision.allowed && decision.limit == 1 && decision.per == 2 * HOUR, "{decision:?}");
    assert!(check(&limiter, 1).retry_after > HOUR + HOUR / 2);
    let invalid = sandbox.client().rate_limiter("/limit", 1, HOUR).permits(-0.5);
    assert_eq!(invalid.path().unwrap_err().code(), ErrorCode::InvalidArgument);
}

#[test]
fn the_caller_chooses_what_happens_when_no_server_answers() {
    let servers = ZooKeeper::start(1).unwrap();
    let client = zkcoord::Client::builder(servers.hosts()).session_timeout(OUTLASTING_SESSION);
    let client = client.connect().timeout(TIMEOUT).wait().unwrap();
    let [raise, allow, deny] = [OnUnreachable::Raise, OnUnreachable::Allow, OnUnreachable::Deny]
        .map(|choice| client.rate_limiter("/limit", 1, HOUR).on_unreachable(choice));
    assert!(check(&raise, 1).allowed && !check(&allow, 1).allowed, "a server that answers decides");
    // It is there, and does not answer.
    servers.pause(0).unwrap();
    let short = Duration::from_millis(100);
    let fresh = |choice| client.rate_limiter("/other", 1, HOUR).on_unreachable(choice);
    assert_eq!(
        fresh(OnUnreachable::Raise).try_acquire(1).timeout(short).wait().unwrap_err().code(),
        ErrorCode::Timeout
    );
    assert!(fresh(OnUnreachable::Allow).try_acquire(1).timeout(short).wait().unwrap());
    assert!(!fresh(OnUnreachable::Deny).check(1).timeout(short).wait().unwrap().allowed);
    servers.kill(0).unwrap();
    assert!(eventually(TIMEOUT, || client.state().unwrap() != State::Connected));
    assert_eq!(raise.try_acquire(1).wait().unwrap_err().code(), ErrorCode::ConnectionLost);
    assert_eq!(raise.acquire(1).timeout(short).wait().unwrap_err().code(), ErrorCode::Timeout);
    assert!(allow.try_acquire(1).wait().unwrap());
    let decision = allow.check(1).wait().unwrap();
    assert!(decision.allowed && decision.limit == 1, "{decision:?}");
    // Without a timeout it would wait until a server is back.
    allow.acquire(1).wait().unwrap();
    allow.acquire(1).timeout(short).wait().unwrap();
    allow.acquire(1).timeout(Duration::ZERO).wait().unwrap();
    assert!(!deny.try_acquire(1).wait().unwrap());
    let decision = deny.check(1).wait().unwrap();
    assert!(!decision.allowed && decision.retry_after <= SECOND, "{decision:?}");
    assert_eq!(deny.acquire(1).wait().unwrap_err().code(), ErrorCode::Timeout);
    // The client knows of the outage now. If each call waited a quarter of the session timeout for a server, they would take 80 s.
    let begun = Instant::now();
    (0..40).for_each(|_| allow.acquire(1).wait().unwrap());
    assert!(begun.elapsed() < 20 * SECOND, "{:?}", begun.elapsed());
}
