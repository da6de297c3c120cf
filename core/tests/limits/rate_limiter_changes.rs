//! Limits that change while clients run, and leaders with other clocks.

use std::sync::Barrier;
use std::thread;
use std::time::Duration;

use crate::support::grants::{Grant, assert_limit, now, record};
use crate::support::{IDLING_SESSION, Sandbox, TIMEOUT};
use zkcoord::{Client, ErrorCode, RateLimiter};
use zkcoord_testkit::{eventually, shared};

const SECOND: Duration = Duration::from_secs(1);
const HOUR: Duration = Duration::from_secs(3600);

fn take(limiter: &RateLimiter, permits: u64) -> bool {
    limiter.try_acquire(permits).timeout(TIMEOUT).wait().unwrap()
}

fn limit(limiter: &RateLimiter) -> u64 {
    limiter.peek(1).timeout(TIMEOUT).wait().unwrap().limit
}

/// Returns a client that counts as the newest. The age of a client is known only to within the round trip of its write.
fn newer_client(sandbox: &Sandbox) -> Client {
    thread::sleep(SECOND);
    sandbox.client()
}

#[test]
fn no_call_is_granted_beyond_the_numbers_of_its_own_handle() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let old = client.rate_limiter("/limit", 5, HOUR);
    assert!(take(&old, 3));
    let new = newer_client(&sandbox).rate_limiter("/limit", 10, HOUR);
    assert!(take(&new, 6) && !take(&new, 2), "the use before the change counts");
    assert!(!take(&old, 1));
    assert!(eventually(TIMEOUT, || limit(&new) == 5), "clients learn of it within a second");
    // The same client with another limit, and a handle that it made before.
    let changed = client.rate_limiter("/limit", 20, HOUR);
    assert!(take(&changed, 10) && !take(&old, 1) && take(&changed, 1) && !take(&changed, 1));
}

#[test]
fn a_waiter_keeps_its_limit_when_its_client_switches_to_a_looser_one() {
    let client = Sandbox::new().client();
    let [strict, loose] = [1, 10].map(|permits| client.rate_limiter("/limit", permits, HOUR));
    assert!(take(&strict, 1));
    let mut waiting = strict.acquire(1);
    assert!(waiting.wait_for(Duration::from_millis(1)).is_none());
    let mut behind = loose.acquire(1);
    assert!(
        behind.wait_for(Duration::from_millis(300)).is_none() && waiting.wait_for(Duration::ZERO).is_none()
    );
    drop(waiting);
    behind.wait_for(TIMEOUT).unwrap().unwrap();
}

#[test]
fn prefetched_permits_do_not_serve_a_stricter_handle() {
    let client = Sandbox::new().client();
    let [strict, loose] = [5, 1_000_000].map(|permits| client.rate_limiter("/limit", permits, 600 * SECOND));
    assert!((0..200).all(|_| take(&loose, 1)));
    assert!(!take(&strict, 1));
}

#[test]
fn permits_that_a_shorter_period_has_dropped_count_again() {
    let sandbox = Sandbox::new();
    let service = sandbox.client().rate_limiter("/limit", 5, 60 * SECOND);
    assert!(take(&service, 3));
    // By then the permits have left the script's window, although each counts for over a second longer than it was used.
    thread::sleep(2 * SECOND);
    let script = newer_client(&sandbox).rate_limiter("/limit", 10, SECOND);
    assert!(take(&script, 1));
    assert_eq!([(); 2].map(|()| take(&service, 1)), [true, false]);
}

#[test]
fn a_call_that_fits_its_own_limit_is_valid_beside_a_stricter_client() {
    let sandbox = Sandbox::new();
    let new = sandbox.client().rate_limiter("/limit", 100, HOUR);
    assert!(take(&newer_client(&sandbox).rate_limiter("/limit", 5, HOUR), 1));
    assert_eq!(new.check(1).timeout(TIMEOUT).wait().unwrap().limit, 5);
    assert!(take(&new, 50));
    assert_eq!(new.check(101).timeout(TIMEOUT).wait().unwrap_err().code(), ErrorCode::InvalidArgument);
}

#[test]
fn handles_that_alternate_between_two_periods_get_the_stricter_limit() {
    let client = Sandbox::new().client();
    let (hourly, fast) =
        (client.rate_limiter("/limit", 20, HOUR), client.rate_limiter("/limit", 1000, SECOND));
    let granted = (0..20).flat_map(|_| [&hourly, &fast]).filter(|limiter| take(limiter, 1)).count();
    assert!((15..=20).contains(&granted), "{granted}");
}

#[test]
fn a_new_period_applies_at_once_and_a_large_call_stays_valid() {
    let client = Sandbox::new().client();
    let check = |permits, per, wanted| {
        client.rate_limiter("/limit", permits, per).check(wanted).timeout(TIMEOUT).wait().unwrap()
    };
    assert!(check(1, 24 * HOUR, 1).allowed && !check(1, 24 * HOUR, 1).allowed);
    assert!(check(100, HOUR, 1).allowed);
    assert!(
        !check(1, 24 * HOUR, 1).allowed && check(100, HOUR, 1).allowed,
        "one late call with the old plan"
    );
    assert!(!check(1, 24 * HOUR, 1).allowed && !check(100, HOUR, 1).allowed, "both plans are in use");
    assert!(check(100, HOUR, 50).allowed);
}

#[test]
fn a_limit_that_is_lowered_and_raised_grants_what_was_left() {
    let sandbox = Sandbox::new();
    let deploy = |permits| newer_client(&sandbox).rate_limiter("/limit", permits, HOUR);
    assert!(take(&deploy(100), 60) && !take(&deploy(10), 1));
    let limiter = deploy(100);
    assert!(take(&limiter, 10));
    for permits in [Some(1.0), None] {
        limiter.update(permits, None, None).timeout(TIMEOUT).wait().unwrap();
    }
    assert!(!take(&limiter, 31) && take(&limiter, 30));
}

#[test]
fn a_client_can_change_its_limit_and_change_it_back() {
    let client = Sandbox::new().client();
    let check =
        |permits| client.rate_limiter("/limit", permits, HOUR).check(1).timeout(TIMEOUT).wait().unwrap();
    assert_eq!([5, 100, 5].map(|permits| check(permits).limit), [5, 100, 5]);
    let kept = client.rate_limiter("/limit", 6, HOUR);
    assert!(take(&kept, 1));
    // A handle that asks for no permits brings no limit.
    let tool = client.rate_limiter("/limit", 100, SECOND);
    tool.update(None, None, None).timeout(TIMEOUT).wait().unwrap();
    assert_eq!(limit(&tool), 6);
    assert!(take(&kept, 2) && !take(&kept, 1));
}

#[test]
fn changes_work_after_a_limiter_was_idle() {
    let sandbox = Sandbox::new();
    let client =
        Client::builder(format!("{}{}", shared().hosts(), sandbox.root)).session_timeout(IDLING_SESSION);
    let client = client.connect().timeout(TIMEOUT).wait().unwrap();
    let limiter = |permits| client.rate_limiter("/limit", permits, HOUR);
    assert!(take(&limiter(5), 1) && take(&limiter(100), 1));
    // The client drops its driver right after it has deleted its record. A later request is answered after that delete.
    sandbox.await_children("/limit", 0);
    client.counter("/later").add(1).timeout(TIMEOUT).wait().unwrap();
    let decision = limiter(5).check(1).timeout(TIMEOUT).wait().unwrap();
    assert_eq!((decision.allowed, decision.limit, decision.remaining), (true, 5, 2));
}

#[test]
fn a_tool_that_updates_an_unused_limiter_leaves_the_rest_to_the_program() {
    let sandbox = Sandbox::new();
    let tool = sandbox.client().rate_limiter("/limit", 100, SECOND);
    tool.update(Some(2.0), None, None).timeout(TIMEOUT).wait().unwrap();
    let limiter = sandbox.client().rate_limiter("/limit", 5, HOUR);
    let decision = limiter.check(2).timeout(TIMEOUT).wait().unwrap();
    assert_eq!((decision.limit, decision.per, decision.remaining), (2, HOUR, 0));
    let error = tool.update(Some(0.001), None, None).timeout(TIMEOUT).wait().unwrap_err();
    assert!(error.message().contains("less than one permit in 31 days"), "{error}");
    tool.update(None, None, None).timeout(TIMEOUT).wait().unwrap();
    assert_eq!(limit(&tool), 5);
}

#[test]
fn a_reset_frees_all_permits_and_keeps_the_limit() {
    let sandbox = Sandbox::new();
    let limiter = sandbox.client().rate_limiter("/limit", 2, HOUR);
    limiter.reset().timeout(TIMEOUT).wait().unwrap();
    assert!(take(&limiter, 2));
    let mut waiting = limiter.acquire(1);
    assert!(waiting.wait_for(Duration::from_millis(100)).is_none());
    limiter.reset().timeout(TIMEOUT).wait().unwrap();
    waiting.wait_for(TIMEOUT).unwrap().unwrap();
    assert!(take(&limiter, 1) && !take(&limiter, 1));
    let tool = sandbox.client().rate_limiter("/limit", 100, SECOND);
    tool.reset().timeout(TIMEOUT).wait().unwrap();
    let decision = tool.peek(1).timeout(TIMEOUT).wait().unwrap();
    assert_eq!((decision.limit, decision.remaining), (2, 2));
}

#[test]
fn waiters_that_give_up_or_are_closed_leave_the_queue() {
    let sandbox = Sandbox::new();
    let first = sandbox.client().rate_limiter("/limit", 1, HOUR);
    assert!(take(&first, 1));
    // The number of hours after which a new caller would be served.
    let hours = || first.peek(1).timeout(TIMEOUT).wait().unwrap().retry_after.as_secs_f64() / 3600.0;
    let is_at = |expected: f64| eventually(TIMEOUT, || (hours() - expected).abs() < 0.5);
    let clients: Vec<_> = (0..6).map(|_| sandbox.client()).collect();
    let mut waiting: Vec<_> =
        clients.iter().map(|client| client.rate_limiter("/limit", 1, HOUR).acquire(1)).collect();
    assert!(waiting.iter_mut().all(|acquiring| acquiring.wait_for(Duration::from_millis(1)).is_none()));
    assert!(is_at(7.0), "{}", hours());
    waiting.truncate(3);
    for (client, acquiring) in clients.iter().zip(waiting) {
        client.close().wait().unwrap();
        assert_eq!(acquiring.wait().unwrap_err().code(), ErrorCode::Closed);
    }
    assert!(is_at(1.0), "{}", hours());
    clients.iter().for_each(|client| client.close().wait().unwrap());
    assert_eq!(sandbox.children("/limit").len(), 1, "the closed clients leave no record");
}

#[test]
fn an_update_applies_to_all_and_outlives_restarts() {
    let sandbox = Sandbox::new();
    let limiter = sandbox.client().rate_limiter("/limit", 5, HOUR);
    assert!(take(&limiter, 5) && !take(&limiter, 1));
    let admin = sandbox.client().rate_limiter("/limit", 5, HOUR);
    admin.update(Some(8.0), None, None).timeout(TIMEOUT).wait().unwrap();
    assert!(take(&admin, 3) && !take(&admin, 1));
    let restarted = sandbox.client().rate_limiter("/limit", 5, HOUR);
    assert_eq!([&restarted, &admin].map(limit), [8; 2]);
    for (permits, per, burst) in
        [(Some(0.0), None, None), (None, Some(1000 * HOUR), None), (None, None, Some(0))]
    {
        let error = admin.update(permits, per, burst).wait().unwrap_err();
        assert_eq!(error.code(), ErrorCode::InvalidArgument, "{error}");
    }
}

#[test]
fn a_limit_set_by_an_update_applies_to_every_client_until_the_next_update() {
    let sandbox = Sandbox::new();
    let limiter = |permits, per| newer_client(&sandbox).rate_limiter("/limit", permits, per);
    let (first, connected_before) = (limiter(5, HOUR), limiter(30, HOUR));
    assert!(take(&first, 1));
    // The limit in the code of the program that updates is of no importance.
    let admin = limiter(1, SECOND);
    admin.update(Some(8.0), None, None).timeout(TIMEOUT).wait().unwrap();
    assert!(take(&connected_before, 1));
    assert!(take(&limiter(2, HOUR), 6), "more than the program of this client allows");
    let decision = first.check(1).timeout(TIMEOUT).wait().unwrap();
    assert_eq!((decision.allowed, decision.limit, decision.per), (false, 8, HOUR));
    first.update(None, None, None).timeout(TIMEOUT).wait().unwrap();
    assert_eq!(limit(&first), 2, "the programs' own numbers again");
}

#[test]
fn an_update_leaves_the_other_values_as_they_were_given() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let limiter = client.rate_limiter("/fraction", 1, HOUR).permits(0.5);
    assert!(take(&limiter, 1));
    let minute = 60 * SECOND;
    let updates = [
        (Some(10.0), None, (10, HOUR)),
        (Some(2.5), None, (5, 2 * HOUR)),
        (None, Some(minute), (5, 2 * minute)),
        (Some(3.0), None, (3, minute)),
    ];
    for (permits, per, expected) in updates {
        limiter.update(permits, per, None).timeout(TIMEOUT).wait().unwrap();
        let decision = sandbox.client().rate_limiter("/fraction", 1, HOUR).permits(0.5).peek(1);
        let decision = decision.timeout(TIMEOUT).wait().unwrap();
        assert_eq!((decision.limit, decision.per), expected);
    }
    let changed = client.rate_limiter("/whole", 1, HOUR).permits(0.5).permits(10.0);
    assert_eq!(changed.check(1).timeout(TIMEOUT).wait().unwrap().per, HOUR);
    for (path, burst, remaining) in [("/given", Some(5), 5), ("/default", None, 50)] {
        let limiter = client.rate_limiter(path, 5, HOUR);
        let limiter = burst.map_or(limiter.clone(), |burst| limiter.burst(burst));
        limiter.update(Some(50.0), None, None).timeout(TIMEOUT).wait().unwrap();
        let decision = limiter.peek(1).timeout(TIMEOUT).wait().unwrap();
        assert_eq!((decision.limit, decision.remaining), (50, remaining), "{path}");
    }
}

#[test]
fn a_call_for_more_than_a_lowered_limit_is_told_of_the_change() {
    let sandbox = Sandbox::new();
    let limiter = sandbox.client().rate_limiter("/limit", 10, HOUR);
    assert!(take(&limiter, 10));
    let mut waiting = limiter.acquire(8);
    assert!(waiting.wait_for(Duration::from_millis(1)).is_none());
    limiter.update(Some(5.0), None, None).timeout(TIMEOUT).wait().unwrap();
    let other = sandbox.client().rate_limiter("/limit", 10, HOUR);
    let errors = [
        waiting.wait_for(TIMEOUT).unwrap().unwrap_err(),
        limiter.check(8).wait().unwrap_err(),
        other.check(8).timeout(TIMEOUT).wait().unwrap_err(),
    ];
    for error in errors {
        assert_eq!(error.code(), ErrorCode::InvalidArgument);
        assert!(error.message().contains("limit in force, 5;"), "{error}");
    }
    let error = limiter.check(11).wait().unwrap_err();
    assert!(error.message().contains("must be from 1 to 5"), "{error}");
}

#[test]
fn waiters_for_a_slow_limit_are_served_when_it_becomes_faster() {
    let sandbox = Sandbox::new();
    let limiter = sandbox.client().rate_limiter("/limit", 1, HOUR);
    assert!(take(&limiter, 1));
    let mut waiting: Vec<_> = [sandbox.client(), sandbox.client()]
        .iter()
        .flat_map(|client| [(); 2].map(|()| client.rate_limiter("/limit", 1, HOUR).acquire(1)))
        .collect();
    assert!(waiting.iter_mut().all(|acquiring| acquiring.wait_for(Duration::from_millis(100)).is_none()));
    limiter.update(Some(10.0), Some(SECOND), None).timeout(TIMEOUT).wait().unwrap();
    for acquiring in &mut waiting {
        acquiring.wait_for(TIMEOUT).unwrap().unwrap();
    }
}

/// The node as a leader left it whose clock was a day ahead.
#[test]
fn a_leader_whose_clock_was_ahead_blocks_nobody_for_longer_than_a_period() {
    let sandbox = Sandbox::new();
    let limiter = sandbox.client().rate_limiter("/limit", 3, SECOND);
    assert!(take(&limiter, 3));
    let (data, _) = sandbox.observer.data(&sandbox.path("/limit")).unwrap().unwrap();
    let text = String::from_utf8(data).unwrap();
    // All moments have 16 digits, and no other number has.
    let later = |word: &str| match word.len() >= 16 && word.chars().all(|digit| digit.is_ascii_digit()) {
        true => (word.parse::<i64>().unwrap() + 86_400_000_000).to_string(),
        false => word.to_owned(),
    };
    let is_separator = |letter: char| !letter.is_ascii_digit();
    let ahead: String = text
        .split_inclusive(is_separator)
        .map(|part| {
            let digits = part.trim_end_matches(is_separator);
            later(digits) + &part[digits.len()..]
        })
        .collect();
    assert_ne!(ahead, text);
    sandbox.observer.set(&sandbox.path("/limit"), ahead.as_bytes()).unwrap();

    let other = sandbox.client().rate_limiter("/limit", 3, SECOND);
    other.acquire(1).timeout(TIMEOUT).wait().unwrap();
    limiter.acquire(1).timeout(TIMEOUT).wait().unwrap();
}

/// Acquires permits until `until`, one after the other.
fn acquire_until(limiter: &RateLimiter, until: i64) -> Vec<Grant> {
    let mut grants = Vec::new();
    while now() < until {
        let left = Duration::from_micros((until - now()).max(1) as u64);
        record(&mut grants, 1, || limiter.acquire(1).timeout(left).wait().is_ok());
        // A call that cannot be granted in time fails at once.
        thread::sleep(Duration::from_millis(2));
    }
    grants
}

/// Old processes with one limit are replaced by new ones with another, one by one, while all acquire as fast as they can.
#[test]
fn a_rolling_change_under_load_blocks_nobody_and_keeps_to_the_larger_limit() {
    const PROCESSES: usize = 6;
    for (old, new) in [(100, 40), (40, 100)] {
        let sandbox = Sandbox::new();
        let deploy = now() + 1_500_000;
        let all_replaced = Barrier::new(PROCESSES);
        let run = |number: usize| {
            let client = sandbox.client();
            let replaced = deploy + number as i64 * 300_000;
            let mut during = acquire_until(&client.rate_limiter("/limit", old, SECOND), replaced);
            client.close().wait().unwrap();
            let limiter = sandbox.client().rate_limiter("/limit", new, SECOND);
            let is_served = record(&mut during, 1, || limiter.acquire(1).timeout(TIMEOUT).wait().is_ok());
            during.extend(acquire_until(&limiter, deploy + PROCESSES as i64 * 300_000));
            all_replaced.wait();
            assert!(is_served, "process {number} is blocked");
            // Permits that were reserved under the old limit are gone after a period.
            during.extend(acquire_until(&limiter, now() + 1_000_000));
            let mut settled = acquire_until(&limiter, now() + 2_000_000);
            assert!(record(&mut settled, 1, || limiter.acquire(1).timeout(TIMEOUT).wait().is_ok()));
            (during, settled)
        };
        let (during, settled): (Vec<_>, Vec<_>) = thread::scope(|scope| {
            let threads: Vec<_> = (0..PROCESSES).map(|number| scope.spawn(move || run(number))).collect();
            threads.into_iter().map(|thread| thread.join().unwrap()).unzip()
        });
        assert_limit(&[during.concat(), settled.concat()].concat(), old.max(new), SECOND);
        assert_limit(&settled.concat(), new, SECOND);
    }
}
