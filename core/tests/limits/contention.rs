//! A call that loses to other clients' writes until its timeout has met no outage.

use std::thread;
use std::time::Duration;

use crate::support::{OUTLASTING_SESSION, Sandbox, TIMEOUT};
use zkcoord::{Client, ErrorCode, OnUnreachable};
use zkcoord_testkit::{Proxy, eventually};

const HOUR: Duration = Duration::from_secs(3600);

/// Long enough for a loaded machine to deliver each response within a quarter of it.
const PATIENCE: Duration = Duration::from_secs(3);

/// A client that is too far from its server to win against a nearby writer.
struct Distant {
    client: Client,
    proxy: Proxy,
    sandbox: Sandbox,
}

impl Distant {
    fn new() -> Distant {
        let sandbox = Sandbox::new();
        let proxy = sandbox.proxy();
        Distant { client: sandbox.client_with(&proxy.address(), OUTLASTING_SESSION), proxy, sandbox }
    }

    /// Runs `calls` while another program keeps rewriting `/node`, so that every conditional write is refused.
    fn while_losing<T: Send>(&self, calls: impl FnOnce() -> T + Send) -> T {
        let (observer, path) = (&self.sandbox.observer, self.sandbox.path("/node"));
        let (data, _) = observer.data(&path).unwrap().unwrap();
        observer.set(&path, &data).unwrap();
        self.proxy.delay(Duration::from_millis(100));
        thread::scope(|scope| {
            let calls = scope.spawn(calls);
            while !calls.is_finished() {
                observer.set(&path, &data).unwrap();
            }
            self.proxy.delay(Duration::ZERO);
            calls.join().unwrap()
        })
    }
}

fn create_limiter(client: &Client) {
    assert!(client.rate_limiter("/node", 100, HOUR).try_acquire(1).timeout(TIMEOUT).wait().unwrap());
}

#[test]
fn a_limiter_refuses_the_call_whatever_it_does_in_an_outage() {
    let distant = Distant::new();
    let client = &distant.client;
    create_limiter(client);
    distant.while_losing(|| {
        thread::scope(|scope| {
            for choice in [OnUnreachable::Raise, OnUnreachable::Allow, OnUnreachable::Deny] {
                let limiter = || client.rate_limiter("/node", 100, HOUR).on_unreachable(choice);
                let (check, attempt, acquire) =
                    (limiter().check(1), limiter().try_acquire(1), limiter().acquire(1));
                scope.spawn(|| {
                    let decision = check.timeout(PATIENCE).wait().unwrap();
                    assert!(!decision.allowed && decision.degraded, "{decision:?}");
                    assert!(
                        (Duration::from_nanos(1)..=Duration::from_secs(1)).contains(&decision.retry_after)
                    );
                });
                scope.spawn(|| assert!(!attempt.timeout(PATIENCE).wait().unwrap()));
                scope.spawn(|| {
                    let error = acquire.timeout(PATIENCE).wait().unwrap_err();
                    assert!(error.code() == ErrorCode::Timeout && !error.is_unreachable(), "{error}");
                    assert!(error.retry_after().is_some());
                });
            }
        });
    });
    let metrics = client.metrics().unwrap().metrics;
    let degraded = metrics.iter().filter(|metric| metric.name == "zkcoord.limit.degraded");
    assert_eq!(degraded.flat_map(|metric| &metric.series).map(|series| series.value).sum::<u64>(), 6);
}

#[test]
fn a_settlement_with_a_fallback_outlasts_the_contention() {
    let distant = Distant::new();
    let limiter = distant.client.rate_limiter("/node", 100, HOUR).on_unreachable(OnUnreachable::Allow);
    let reservation = limiter.reserve(1).timeout(TIMEOUT).wait().unwrap();
    distant.while_losing(|| reservation.settle(50).timeout(PATIENCE).wait().unwrap());
    assert!(eventually(TIMEOUT, || limiter.peek(1).timeout(TIMEOUT).wait().unwrap().remaining == 50));
}

#[test]
fn the_timeout_of_a_counter_blames_no_server() {
    let distant = Distant::new();
    let counter = distant.client.counter("/node");
    counter.add(1).timeout(TIMEOUT).wait().unwrap();
    let error = distant.while_losing(|| counter.add(1).timeout(PATIENCE).wait().unwrap_err());
    assert!(matches!(error.code(), ErrorCode::Timeout | ErrorCode::Indeterminate), "{error}");
    assert!(!error.is_unreachable(), "{error}");
}

#[test]
fn a_server_that_is_too_slow_for_the_timeout_is_unreachable() {
    let Distant { client, proxy, .. } = &Distant::new();
    create_limiter(client);
    proxy.hold_replies(true);
    let timeout = Duration::from_millis(400);
    let limiter = client.rate_limiter("/node", 100, HOUR);
    assert!(limiter.check(1).timeout(timeout).wait().unwrap_err().is_unreachable());
    let decision = limiter.on_unreachable(OnUnreachable::Allow).check(1).timeout(timeout).wait().unwrap();
    assert!(decision.allowed && decision.degraded, "{decision:?}");
    assert!(client.counter("/count").add(1).timeout(timeout).wait().unwrap_err().is_unreachable());
    proxy.hold_replies(false);
}

#[test]
fn allow_refuses_no_call_that_only_lacks_the_time_for_its_round_trips() {
    let Distant { client, proxy, .. } = &Distant::new();
    create_limiter(client);
    // A round trip takes 0.44 s. A call that waits for an earlier one needs more than two.
    proxy.delay(Duration::from_millis(220));
    let limiter = client.rate_limiter("/user", 10, HOUR).on_unreachable(OnUnreachable::Allow);
    thread::scope(|scope| {
        for _ in 0..4 {
            scope.spawn(|| {
                let decision = limiter.check(1).timeout(Duration::from_secs(1)).wait().unwrap();
                assert!(decision.allowed, "{decision:?}");
            });
            thread::sleep(Duration::from_millis(20));
        }
    });
    proxy.delay(Duration::ZERO);
}
