//! Clients that are further away from the servers than others, and acquire permits of the same rate limiter without pause.

use std::thread;
use std::time::Duration;

use crate::support::grants::{Grant, assert_limit, max_ended_within, now, permits, record};
use crate::support::{Sandbox, TIMEOUT};
use zkcoord::Client;

/// The near clients, the far ones, the round trip of these in milliseconds, and the seconds, unless the environment sets others. It
/// may set several such groups, separated by commas.
const TRIES: &str = "12 4 10 4";
const TRIES_VARIABLE: &str = "ZKCOORD_TEST_FAR_LIMITER";

const PERMITS: u64 = 200;

#[test]
#[ignore = "needs a quiet machine"]
fn timed_far_clients_get_their_share_of_the_permits() {
    let tries = std::env::var(TRIES_VARIABLE).unwrap_or_else(|_| TRIES.to_owned());
    for numbers in tries.split(',') {
        let numbers: Vec<usize> = numbers.split(' ').map(|number| number.parse().unwrap()).collect();
        let round_trip = Duration::from_millis(numbers[2] as u64);
        compete(numbers[0], numbers[1], round_trip, numbers[3] as u64);
    }
}

/// Lets each client acquire permits in a loop. Asserts that the limit holds, that three fifths of the permits are used, and that
/// a far client gets half of a near one's on average.
fn compete(near: usize, far: usize, round_trip: Duration, seconds: u64) {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    proxy.delay(round_trip / 2);
    let mut clients: Vec<_> = (0..near).map(|_| sandbox.client()).collect();
    clients.extend((0..far).map(|_| sandbox.client_through(&proxy)));
    // The burst of a new limiter would go to those that come first.
    let limiter = clients[0].rate_limiter("/limit", PERMITS, Duration::from_secs(1));
    limiter.acquire(PERMITS).timeout(TIMEOUT).wait().unwrap();
    let end = now() + seconds as i64 * 1_000_000;
    let grants: Vec<_> = thread::scope(|scope| {
        let threads: Vec<_> =
            clients.iter().map(|client| scope.spawn(move || acquire(client, end))).collect();
        threads.into_iter().map(|thread| thread.join().unwrap()).collect()
    });
    let shares: Vec<_> = grants.iter().map(|grants| permits(grants)).collect();
    let (near_shares, far_shares) = shares.split_at(near);
    let (by_near, by_far) = (near_shares.iter().sum::<u64>(), far_shares.iter().sum::<u64>());
    // Those of the first second were acquired before.
    let all = PERMITS * (seconds - 1);
    eprintln!(
        "{round_trip:?} away: {} permits of {all}; near {near_shares:?}, far {far_shares:?}",
        by_near + by_far
    );
    assert_limit(&grants.concat(), PERMITS, Duration::from_secs(1));
    // A caller runs soon after its grant on a quiet machine, so the limit also holds for the ends of the calls within half a window.
    assert!(max_ended_within(&grants.concat(), 500_000) <= PERMITS);
    assert!((by_near + by_far) * 5 >= all * 3, "{shares:?}");
    assert!(by_far * near as u64 * 2 >= by_near * far as u64, "{shares:?}");
}

/// Acquires one permit after the other. Returns those that were granted before `end`.
fn acquire(client: &Client, end: i64) -> Vec<Grant> {
    let limiter = client.rate_limiter("/limit", PERMITS, Duration::from_secs(1));
    let mut grants = Vec::new();
    while now() < end {
        record(&mut grants, 1, || limiter.acquire(1).timeout(TIMEOUT).wait().is_ok());
    }
    grants.retain(|grant| grant.after <= end);
    grants
}
