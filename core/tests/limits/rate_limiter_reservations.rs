//! Permits that are reserved as an estimate, and settled later.

use std::time::Duration;

use crate::support::{DEADLINE, Sandbox, TIMEOUT, is_waiting};
use zkcoord::{Client, ErrorCode, OnUnreachable, PermitReservation, RateLimiter, State};
use zkcoord_testkit::{Proxy, eventually};

const HOUR: Duration = Duration::from_secs(3600);

fn hourly(client: &Client) -> RateLimiter {
    client.rate_limiter("/tokens", 1000, HOUR)
}

fn reserve(limiter: &RateLimiter, permits: u64) -> PermitReservation {
    limiter.reserve(permits).timeout(TIMEOUT).wait().unwrap()
}

fn settle(reservation: &PermitReservation, used: u64) -> Result<(), ErrorCode> {
    reservation.settle(used).timeout(TIMEOUT).wait().map_err(|error| error.code())
}

/// Returns the free permits, as a new client sees them.
fn remaining(sandbox: &Sandbox) -> u64 {
    hourly(&sandbox.client()).peek(1).timeout(TIMEOUT).wait().unwrap().remaining
}

fn disconnect(client: &Client, proxy: &Proxy) {
    proxy.refuse(true);
    proxy.cut();
    assert!(eventually(TIMEOUT, || client.state().unwrap() != State::Connected));
}

fn reconnect(client: &Client, proxy: &Proxy) {
    proxy.refuse(false);
    assert!(eventually(TIMEOUT, || client.state().unwrap() == State::Connected));
}

#[test]
fn each_reservation_is_charged_its_real_cost_once() {
    let sandbox = Sandbox::new();
    let limiter = hourly(&sandbox.client());
    let [cheap, exact, costly, dropped] = [400, 100, 100, 50].map(|permits| reserve(&limiter, permits));
    assert_eq!((cheap.permits(), cheap.degraded()), (400, false));
    drop((dropped, limiter));
    for (reservation, used, left) in [(&cheap, 20, 730), (&exact, 100, 730), (&costly, 700, 130)] {
        assert_eq!(settle(reservation, used), Ok(()));
        assert_eq!(settle(reservation, 0), Err(ErrorCode::InvalidArgument));
        assert_eq!(remaining(&sandbox), left);
    }
}

#[test]
fn an_excess_counts_beyond_the_limit() {
    let sandbox = Sandbox::new();
    let limiter = hourly(&sandbox.client());
    let [first, second] = [500, 500].map(|permits| reserve(&limiter, permits));
    assert_eq!((settle(&first, 900), settle(&second, 0)), (Ok(()), Ok(())));
    assert_eq!(remaining(&sandbox), 100);
}

#[test]
fn a_large_estimate_causes_no_prefetch() {
    let sandbox = Sandbox::new();
    let limiter = |client: Client| client.rate_limiter("/tokens", 1_000_000, HOUR);
    let reservation = reserve(&limiter(sandbox.client()), 4000);
    assert_eq!(settle(&reservation, 5000), Ok(()));
    let decision = limiter(sandbox.client()).peek(1).timeout(TIMEOUT).wait().unwrap();
    assert_eq!(decision.remaining, 995_000);
}

#[test]
fn a_late_settlement_frees_no_newer_permits() {
    let sandbox = Sandbox::new();
    let limiter = sandbox.client().rate_limiter("/tokens", 1000, Duration::from_secs(1));
    let [late, later] = [500, 500].map(|permits| reserve(&limiter, permits));
    // This waits until the first two count no more.
    reserve(&limiter, 1000);
    assert_eq!(settle(&late, 0), Ok(()));
    let decision = limiter.peek(1000).timeout(TIMEOUT).wait().unwrap();
    assert!(decision.remaining == 0 || decision.reset_after.is_zero(), "{decision:?}");
    limiter.update(None, Some(HOUR), None).timeout(TIMEOUT).wait().unwrap();
    limiter.reset().timeout(TIMEOUT).wait().unwrap();
    reserve(&limiter, 1000);
    assert_eq!((settle(&later, 0), remaining(&sandbox)), (Ok(()), 0));
}

#[test]
fn a_settlement_serves_a_waiter() {
    let sandbox = Sandbox::new();
    let limiter = hourly(&sandbox.client());
    let reservation = reserve(&limiter, 1000);
    let mut waiting = limiter.reserve(300);
    assert!(is_waiting(&mut waiting));
    assert_eq!(settle(&reservation, 100), Ok(()));
    assert_eq!(waiting.wait_for(TIMEOUT).unwrap().unwrap().permits(), 300);
}

#[test]
fn a_settlement_serves_the_waiters_of_another_client_in_order() {
    let sandbox = Sandbox::new();
    let [first, second] = [500, 490].map(|permits| reserve(&hourly(&sandbox.client()), permits));
    let limiter = hourly(&sandbox.client());
    let (mut large, mut small) = (limiter.reserve(200), limiter.reserve(5));
    assert!(is_waiting(&mut large) && is_waiting(&mut small));
    assert!(!limiter.try_acquire(1).timeout(TIMEOUT).wait().unwrap(), "a try overtakes no waiter");
    let late = limiter.reserve(1).timeout(HOUR / 2).wait_for(TIMEOUT).expect("an early timeout");
    assert_eq!(late.unwrap_err().code(), ErrorCode::Timeout);
    assert_eq!(remaining(&sandbox), 10, "the waiters hold no permits");

    assert_eq!((settle(&first, 500), settle(&second, 90)), (Ok(()), Ok(())));
    large.wait_for(TIMEOUT).unwrap().unwrap();
    small.wait_for(TIMEOUT).unwrap().unwrap();
    assert_eq!(remaining(&sandbox), 205);
}

#[test]
fn retry_after_allows_for_the_waiters_ahead() {
    let sandbox = Sandbox::new();
    let limiter = hourly(&sandbox.client());
    reserve(&limiter, 1000);
    let mut waiting = limiter.reserve(600);
    assert!(is_waiting(&mut waiting));
    let late = limiter.reserve(600).timeout(HOUR * 3 / 2).wait_for(TIMEOUT).expect("an early timeout");
    assert!(late.unwrap_err().retry_after().unwrap() > HOUR * 3 / 2);
}

#[test]
fn an_estimate_joins_the_queue_of_others_although_an_acquire_waits_behind_it() {
    let sandbox = Sandbox::new();
    let (own, other) = (hourly(&sandbox.client()), hourly(&sandbox.client()));
    let wait = || other.peek(1).timeout(TIMEOUT).wait().unwrap().retry_after;
    reserve(&other, 1000);
    let (mut estimate, mut behind) = (own.reserve(300), own.acquire(1));
    assert!(is_waiting(&mut estimate) && is_waiting(&mut behind));
    // Five permits are one tick, so these calls cover both aligned and other ticks.
    let mut queue = [(); 5].map(|()| other.acquire(5));
    assert!(queue.iter_mut().all(is_waiting));
    assert!(eventually(TIMEOUT, || wait() > HOUR * 5 / 4), "{:?}", wait());
}

#[test]
fn invalid_estimates_take_nothing() {
    let sandbox = Sandbox::new();
    let limiter = hourly(&sandbox.client());
    for permits in [0, 1001, u64::MAX] {
        let error = limiter.reserve(permits).timeout(TIMEOUT).wait().unwrap_err();
        assert_eq!(error.argument().unwrap().name(), "permits", "{error}");
    }
    assert_eq!(remaining(&sandbox), 1000);
    let error = sandbox.client().rate_limiter("/tokens", 30_000_000, HOUR).path().unwrap_err();
    assert!(error.message().contains("count a larger quota in larger units"), "{error}");
}

#[test]
fn a_settlement_can_be_repeated_unless_it_may_have_been_applied() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.client_through(&proxy);
    let [first, second, exact] = [400, 400, 100].map(|permits| reserve(&hourly(&client), permits));
    disconnect(&client, &proxy);
    exact.settle(100).wait().unwrap();
    // Without a timeout of its own it would wait until a server is back.
    let error = first.settle(0).wait().unwrap_err();
    assert!(error.is_unreachable() && error.code() != ErrorCode::Indeterminate, "{error}");
    reconnect(&client, &proxy);
    assert_eq!((settle(&first, 0), remaining(&sandbox)), (Ok(()), 500));

    proxy.hold_replies(true);
    assert_eq!(second.settle(300).timeout(DEADLINE).wait().unwrap_err().code(), ErrorCode::Indeterminate);
    proxy.hold_replies(false);
    assert_eq!(settle(&second, 300), Err(ErrorCode::InvalidArgument));
    assert!(eventually(TIMEOUT, || remaining(&sandbox) == 600));
}

#[test]
fn with_a_fallback_an_outage_fails_no_settlement_and_frees_nothing() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.client_through(&proxy);
    let [allow, deny] =
        [OnUnreachable::Allow, OnUnreachable::Deny].map(|choice| hourly(&client).on_unreachable(choice));
    let counted = [reserve(&allow, 100), reserve(&deny, 100)];
    disconnect(&client, &proxy);
    let degraded = allow.reserve(100).timeout(Duration::ZERO).wait().unwrap();
    assert!(degraded.degraded());
    let error = deny.reserve(100).timeout(Duration::ZERO).wait().unwrap_err();
    assert_eq!((error.code(), error.is_unreachable(), error.retry_after()), (ErrorCode::Timeout, true, None));
    counted.iter().for_each(|reservation| reservation.settle(0).wait().unwrap());
    reconnect(&client, &proxy);
    assert_eq!(settle(&degraded, 0), Ok(()));
    // The request that waited for a connection may have taken permits for the next caller. Closing returns them.
    client.close().timeout(TIMEOUT).wait().unwrap();
    assert_eq!(remaining(&sandbox), 800);
}
