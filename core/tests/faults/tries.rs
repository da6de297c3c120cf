//! Calls that try once return soon, whatever happens to the connection, and leave nothing behind.

use std::time::{Duration, Instant};

use crate::support::{ROOM, SESSION, Sandbox, TIMEOUT, start_waiting, started};
use zkcoord::{AcquireOptions, Client, Depth, Error, ErrorCode, Guard, Once, Scheme, State, SweepOptions};
use zkcoord_testkit::{Op, Proxy, eventually};

type Try = fn(&Client) -> zkcoord::Result<Option<Guard>>;

/// One try of each kind. `Ok(None)` says that the lock is taken.
const TRIES: &[(&str, Try)] = &[
    ("mutex", |client| client.mutex("/lock").try_acquire().wait()),
    ("kazoo", |client| client.mutex("/kazoo").scheme(Scheme::Kazoo).try_acquire().wait()),
    ("hand-over", |client| client.mutex("/lock").handoff(8).try_acquire().wait()),
    ("reentrant", |client| client.reentrant_mutex("/lock").owned_by(7).try_acquire().wait()),
    ("read", |client| client.rw_lock("/lock").read().try_acquire().wait()),
    ("write", |client| client.rw_lock("/lock").write().try_acquire().wait()),
    ("semaphore", |client| client.semaphore("/sem", 1).try_acquire(1).wait()),
    ("several", |client| client.multi_mutex(["/free", "/lock"]).try_acquire().wait()),
    ("zero", |client| zero(client.mutex("/lock").acquire())),
    ("zero, hand-over", |client| zero(client.mutex("/lock").handoff(8).acquire())),
    ("zero, semaphore", |client| zero(client.semaphore("/sem", 1).acquire(1))),
    ("zero, several", |client| zero(client.multi_mutex(["/free", "/lock"]).acquire())),
];

fn zero(op: zkcoord::Op<Guard>) -> zkcoord::Result<Option<Guard>> {
    match op.timeout(Duration::ZERO).wait() {
        Err(error) if error.code() == ErrorCode::Timeout && !error.message().contains("did not answer") => {
            Ok(None)
        }
        outcome => outcome.map(Some),
    }
}

/// Holds every lock of [`TRIES`], from a client with a connection of its own.
fn hold_all(sandbox: &Sandbox) -> Vec<Guard> {
    let other = sandbox.client();
    vec![
        other.mutex("/lock").acquire().wait().unwrap(),
        other.mutex("/kazoo").scheme(Scheme::Kazoo).acquire().wait().unwrap(),
        other.semaphore("/sem", 1).acquire(1).wait().unwrap(),
    ]
}

/// The number of nodes in each directory after [`hold_all`].
const CLEAN: [(&str, usize); 5] =
    [("/lock", 1), ("/kazoo", 1), ("/sem/leases", 1), ("/sem/locks", 0), ("/free", 0)];

fn await_clean(sandbox: &Sandbox) {
    for (directory, held) in CLEAN {
        sandbox.await_children(directory, held);
    }
}

/// Asserts that each try returns within `soon`, although its delete is lost and the client cannot connect again.
fn lose_deletes(tries: &[(&str, Try)], soon: Duration) {
    let sandbox = Sandbox::new();
    let _held = hold_all(&sandbox);
    sandbox.observer.create_all(&sandbox.path("/free")).unwrap();
    for (name, try_once) in tries {
        let proxy = sandbox.proxy();
        let client = sandbox.client_through(&proxy);
        // A connection's first semaphore sends a quorum sync, which is a delete too.
        client.semaphore("/warm", 1).acquire(1).wait().unwrap().release().wait().unwrap();
        sandbox.await_children("/warm/locks", 0);
        let rule = proxy.swallow_request(Op::Delete, 1);
        proxy.refuse_new();
        let start = Instant::now();
        let outcome = try_once(&client);
        let took = start.elapsed();
        assert!(took < soon, "{name} took {took:?}: {outcome:?}");
        assert!(matches!(outcome, Ok(None)), "{name}: {outcome:?}");
        assert!(rule.wait_fired(TIMEOUT), "{name}");
        proxy.refuse(false);
        await_clean(&sandbox);
    }
}

#[test]
fn a_try_returns_soon_if_its_delete_gets_no_answer() {
    lose_deletes(TRIES, ROOM);
}

/// The promise is 250 ms after the server's last answer.
#[test]
#[ignore = "needs a quiet machine"]
fn timed_a_try_waits_a_quarter_of_a_second_for_its_delete() {
    lose_deletes(&TRIES[..1], Duration::from_millis(600));
}

/// The server has a quarter of a second to answer the delete.
#[test]
#[ignore = "needs a quiet machine"]
fn timed_a_call_that_gives_up_has_deleted_its_nodes_when_it_returns() {
    const BRIEF: Duration = Duration::from_millis(100);
    let timeouts: [(&str, Try); 4] = [
        ("timeout", |client| client.mutex("/lock").acquire().timeout(BRIEF).wait().map(Some)),
        ("timeout, hand-over", |client| {
            client.mutex("/lock").handoff(8).acquire().timeout(BRIEF).wait().map(Some)
        }),
        ("timeout, semaphore", |client| {
            client.semaphore("/sem", 1).acquire(1).timeout(BRIEF).wait().map(Some)
        }),
        ("timeout, several", |client| {
            client.multi_mutex(["/free", "/lock"]).acquire().timeout(BRIEF).wait().map(Some)
        }),
    ];
    let sandbox = Sandbox::new();
    let _held = hold_all(&sandbox);
    await_clean(&sandbox);
    let proxy = sandbox.proxy();
    let client = sandbox.client_through(&proxy);
    // So a delete in the background would come too late.
    proxy.delay(Duration::from_millis(5));
    for (name, call) in TRIES.iter().chain(&timeouts) {
        let outcome = call(&client).map_err(|error| error.code());
        assert!(matches!(outcome, Ok(None) | Err(ErrorCode::Timeout)), "{name}: {outcome:?}");
        assert_eq!(
            CLEAN.map(|(directory, _)| (directory, sandbox.children(directory).len())),
            CLEAN,
            "{name}"
        );
    }
    let _waiter = start_waiting(&client.mutex("/lock"), 1);
    sandbox.await_children("/lock", 2);
    client.mutex("/lock").acquire().options(AcquireOptions::new().max_waiters(0)).wait().unwrap_err();
    assert_eq!(sandbox.children("/lock").len(), 2, "refused because of max_waiters");
}

#[test]
fn a_try_keeps_its_bound_if_the_connection_dies_while_directories_are_made() {
    for_each_try(|name, try_once| {
        let sandbox = Sandbox::new();
        let proxy = sandbox.proxy();
        let client = sandbox.client_through(&proxy);
        let rule = proxy.swallow_reply(Op::Multi, 1);
        proxy.refuse_new();
        let start = Instant::now();
        let error = try_once(&client).unwrap_err();
        let took = start.elapsed();
        assert!(took < SESSION / 4 + ROOM, "{name} took {took:?}: {error}");
        assert_eq!(error.code(), ErrorCode::ConnectionLost, "{name}: {error}");
        assert_eq!(rule.fired(), 1, "{name}");
        proxy.refuse(false);
        let free = try_eventually(&client, *try_once);
        assert!(free, "{name}: the lock is free, and nothing stands in its way");
    });
}

fn try_eventually(client: &Client, try_once: Try) -> bool {
    eventually(TIMEOUT, || matches!(try_once(client), Ok(Some(_))))
}

#[test]
fn a_try_waits_for_an_answer_no_longer_than_its_timeout() {
    let sandbox = Sandbox::new();
    let held = hold_all(&sandbox);
    let proxy = sandbox.proxy();
    let client = sandbox.client_through(&proxy);
    let limiter = client.rate_limiter("/limit", 5, Duration::from_secs(1));
    proxy.stall(true);
    let limit = Duration::from_millis(300);
    let tries: [(&str, &dyn Fn() -> Error); 3] = [
        ("mutex", &|| client.mutex("/lock").try_acquire().timeout(limit).wait().unwrap_err()),
        ("semaphore", &|| client.semaphore("/sem", 1).try_acquire(1).timeout(limit).wait().unwrap_err()),
        ("limiter", &|| limiter.try_acquire(1).timeout(limit).wait().unwrap_err()),
    ];
    for (name, try_once) in tries {
        let start = Instant::now();
        let error = try_once();
        let took = start.elapsed();
        assert_eq!(error.code(), ErrorCode::Timeout, "{name}: {error}");
        assert!(error.message().contains("did not answer"), "{name}: {error}");
        assert!(took >= limit && took < limit + ROOM, "{name} took {took:?}");
        proxy.stall(false);
        await_clean(&sandbox);
        proxy.stall(true);
    }
    // By default a quarter of the session timeout. At about that time the connection is given up too.
    for try_once in [TRIES[0].1, |client| {
        client.rate_limiter("/other", 5, Duration::from_secs(1)).try_acquire(1).wait().map(|_| None)
    }] {
        let start = Instant::now();
        let error = try_once(&client).unwrap_err();
        let took = start.elapsed();
        assert!(matches!(error.code(), ErrorCode::Timeout | ErrorCode::ConnectionLost), "{error}");
        assert!(took < SESSION / 4 + ROOM, "{took:?}");
    }
    proxy.stall(false);
    await_clean(&sandbox);
    drop(held);
    assert!(try_eventually(&client, TRIES[0].1));
}

#[test]
fn a_job_that_is_asked_for_once_or_forgotten_does_not_wait_for_the_end_of_an_outage() {
    let sandbox = Sandbox::new();
    type Call = fn(&Once) -> zkcoord::Result<()>;
    let calls: [(Op, usize, Call); 2] = [
        // Two transactions make the lock with its directories, and the third asks for the time.
        (Op::Multi, 3, |job| job.begin().timeout(Duration::ZERO).wait().map(drop)),
        (Op::Delete, 1, |job| job.forget().timeout(Duration::ZERO).wait()),
    ];
    for (op, nth, call) in calls {
        let proxy = sandbox.proxy();
        let client = sandbox.client_through(&proxy);
        let job = client.once("/job");
        proxy.refuse_new();
        let rule = proxy.swallow_request(op, nth);
        let calling = std::thread::spawn(move || call(&job));
        assert!(rule.wait_fired(TIMEOUT));
        proxy.refuse(true);
        assert!(eventually(TIMEOUT, || calling.is_finished()), "{op:?} waits for the end of the outage");
        let expected = if op == Op::Delete { ErrorCode::Indeterminate } else { ErrorCode::Timeout };
        assert_eq!(calling.join().unwrap().unwrap_err().code(), expected);
    }
}

#[test]
fn a_limiter_that_tries_once_keeps_its_bound_when_the_connection_dies() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.client_through(&proxy);
    for (number, timeout) in [None, Some(Duration::ZERO)].into_iter().enumerate() {
        let limiter = client.rate_limiter(format!("/limit{number}"), 5, Duration::from_secs(1));
        proxy.clear_frames();
        proxy.hold_replies(true);
        let start = Instant::now();
        let outcome = std::thread::scope(|scope| {
            scope.spawn(|| {
                assert!(
                    proxy.wait_for(TIMEOUT, |frames| frames.iter().any(|frame| frame.is_request(Op::Any)))
                );
                proxy.refuse(true);
            });
            match timeout {
                None => limiter.try_acquire(1).wait().map(drop),
                Some(timeout) => limiter.acquire(1).timeout(timeout).wait(),
            }
        });
        let took = start.elapsed();
        assert!(took < SESSION / 4 + ROOM, "{took:?}: {outcome:?}");
        assert_eq!(outcome.unwrap_err().code(), ErrorCode::ConnectionLost);
        proxy.hold_replies(false);
        proxy.refuse(false);
        assert!(eventually(TIMEOUT, || limiter.try_acquire(1).wait().is_ok_and(|granted| granted)));
    }
}

#[test]
fn listings_and_sweeps_that_try_once_end_with_the_session_timeout() {
    let sandbox = Sandbox::new();
    // Each level takes a round trip, so all of them take longer than the session timeout.
    sandbox.client().counter("/level".repeat(60)).increment().timeout(TIMEOUT).wait().unwrap();
    let proxy = sandbox.proxy();
    let client = sandbox.client_with(&proxy.address(), Duration::from_secs(4));
    proxy.delay(Duration::from_millis(100));
    let sweep = started([client.sweep("/", SweepOptions::new()).timeout(Duration::ZERO)]).remove(0);
    let listing = client.inspect_all("/", Depth::All).timeout(Duration::ZERO);
    assert_eq!(listing.wait().unwrap_err().code(), ErrorCode::Timeout);
    assert_eq!(sweep.wait().unwrap_err().code(), ErrorCode::Timeout);
}

#[test]
fn a_try_waits_for_a_reconnect_whether_the_connection_is_lost_before_or_during_it() {
    for_each_try(|name, try_once| {
        let sandbox = Sandbox::new();
        let proxy = sandbox.proxy();
        let client = sandbox.client_with(&proxy.address(), 2 * TIMEOUT);
        let rule = proxy.swallow_reply(Op::Any, 1);
        try_once(&client).unwrap().expect(name).release().wait().unwrap();
        assert_eq!(rule.fired(), 1, "{name}");
        let _held = hold_all(&sandbox);
        assert!(during_a_blip(&client, &proxy, || try_once(&client)).unwrap().is_none(), "{name}");
        await_clean(&sandbox);
    });
}

#[test]
fn jobs_joins_and_limiters_wait_for_a_reconnect() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.client_with(&proxy.address(), 2 * TIMEOUT);
    let turn = during_a_blip(&client, &proxy, || client.once("/job").begin().timeout(Duration::ZERO).wait());
    assert!(matches!(turn, Ok(Ok(_))), "{turn:?}");
    let join = || client.group("/group").join("a", "").timeout(Duration::ZERO).wait();
    drop(during_a_blip(&client, &proxy, join).unwrap());
    let limiter = client.rate_limiter("/limit", 5, Duration::from_secs(60));
    assert!(during_a_blip(&client, &proxy, || limiter.try_acquire(1).wait()).unwrap());
}

#[test]
fn a_timeout_tells_an_outage_from_a_lock_that_is_taken() {
    let sandbox = Sandbox::new();
    let _held = hold_all(&sandbox);
    let proxy = sandbox.proxy();
    let client = sandbox.client_through(&proxy);
    let are_unreachable = |timeout| {
        let mutex = client.mutex("/lock");
        let calls = [mutex.acquire(), mutex.handoff(8).acquire(), client.semaphore("/sem", 1).acquire(1)];
        let errors = calls.map(|call| call.timeout(timeout).wait().unwrap_err());
        assert!(errors.iter().all(|error| error.code() == ErrorCode::Timeout), "{errors:?}");
        errors.map(|error| error.is_unreachable())
    };
    assert_eq!(are_unreachable(Duration::ZERO), [false; 3]);
    proxy.stall(true);
    assert_eq!(are_unreachable(Duration::from_millis(50)), [true; 3]);
    proxy.refuse(true);
    assert_eq!(are_unreachable(Duration::from_millis(50)), [true; 3]);
}

fn during_a_blip<T: Send>(client: &Client, proxy: &Proxy, call: impl FnOnce() -> T + Send) -> T {
    proxy.refuse(true);
    assert!(eventually(TIMEOUT, || client.state().unwrap() == State::Suspended));
    std::thread::scope(|scope| {
        let calling = scope.spawn(call);
        std::thread::sleep(Duration::from_millis(300));
        proxy.refuse(false);
        calling.join().unwrap()
    })
}

/// Runs a test for all of [`TRIES`] at the same time.
fn for_each_try(test: impl Fn(&str, &Try) + Sync) {
    std::thread::scope(|scope| {
        for (name, try_once) in TRIES {
            scope.spawn(|| test(name, try_once));
        }
    });
}
