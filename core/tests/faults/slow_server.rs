//! A client keeps a slow connection, and goes on sending over it.

use std::thread;
use std::time::Duration;

use crate::support::{OUTLASTING_SESSION, Sandbox, TIMEOUT, granted, is_waiting};
use zkcoord::{Client, ErrorCode, Lookup, OnUnreachable, State};
use zkcoord_testkit::wire::code;
use zkcoord_testkit::{Op, ZooKeeper, eventually};

/// A delay in each direction with which a round trip takes well over a quarter of the session timeout.
const DELAY: Duration = Duration::from_millis(OUTLASTING_SESSION.as_millis() as u64 / 5);

#[test]
fn a_session_lives_while_a_new_connection_waits_for_the_answer_to_its_first_ping() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.client_with(&proxy.address(), OUTLASTING_SESSION);
    let session = client.session_id().unwrap();
    // As at a server whose disk has stalled, the handshake is answered and nothing else.
    proxy.delay(Duration::from_millis(300));
    proxy.cut();
    proxy.clear_frames();
    assert!(proxy.wait_for(TIMEOUT, |frames| frames.iter().any(|frame| frame.is_request(Op::Ping))));
    proxy.hold_replies(true);
    thread::sleep(OUTLASTING_SESSION * 3 / 2);
    proxy.hold_replies(false);
    client.value("/value").set("back").timeout(TIMEOUT).wait().unwrap();
    assert_eq!(client.session_id().unwrap(), session);
}

#[test]
fn a_silent_connection_is_reported_and_used_again() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.client_through(&proxy);
    proxy.refuse_new();
    proxy.hold_replies(true);
    proxy.clear_frames();
    assert!(eventually(TIMEOUT, || client.state().unwrap() == State::Suspended));
    let pings = proxy.frames().iter().filter(|frame| frame.is_request(Op::Ping)).count();
    proxy.hold_replies(false);
    assert!(pings >= 2, "{pings}");
    assert_eq!(client.counter("/counter").add(1).timeout(TIMEOUT).wait().unwrap(), 1);
    assert_eq!(client.state().unwrap(), State::Connected);
}

#[test]
fn a_release_and_a_write_get_through_while_every_response_is_late() {
    let sandbox = Sandbox::new();
    let (proxy, rival) = (sandbox.proxy(), sandbox.client());
    let client = sandbox.client_with(&proxy.address(), OUTLASTING_SESSION);
    let (guard, value) = (client.mutex("/lock").acquire().wait().unwrap(), client.value("/value"));
    value.set("early").wait().unwrap();
    let session = client.session_id().unwrap();
    proxy.delay(DELAY);
    thread::sleep(OUTLASTING_SESSION);
    drop(guard);
    value.set("late").timeout(2 * TIMEOUT).wait().unwrap();
    rival.mutex("/lock").acquire().timeout(TIMEOUT).wait().unwrap().release().wait().unwrap();
    assert_eq!(client.session_id().unwrap(), session);
}

#[test]
fn a_slow_handshake_is_not_repeated_for_the_sake_of_a_lease() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.client_with(&proxy.address(), OUTLASTING_SESSION);
    proxy.hold_replies(true);
    proxy.cut();
    assert!(proxy.wait_for(TIMEOUT, |frames| frames.iter().any(|frame| frame.resumes)));
    proxy.refuse_new();
    thread::sleep(OUTLASTING_SESSION * 5 / 8);
    proxy.hold_replies(false);
    client.mutex("/lock").acquire().timeout(TIMEOUT).wait().unwrap().release().wait().unwrap();
}

#[test]
fn a_waiter_at_a_slow_server_lets_others_pass_and_returns() {
    let sandbox = Sandbox::new();
    let (proxy, healthy) = (sandbox.proxy(), sandbox.client());
    let slow = sandbox.client_with(&proxy.address(), OUTLASTING_SESSION);
    let (guard, session) = (healthy.mutex("/lock").acquire().wait().unwrap(), slow.session_id().unwrap());
    thread::scope(|scope| {
        let waiter = scope.spawn(|| slow.mutex("/lock").acquire().timeout(5 * TIMEOUT).wait());
        assert!(proxy.wait_for(TIMEOUT, |frames| frames.iter().any(|frame| frame.is_reply(Op::GetData))));
        proxy.delay(DELAY);
        thread::sleep(OUTLASTING_SESSION);
        guard.release().wait().unwrap();
        let passed = healthy.mutex("/lock").acquire().timeout(3 * TIMEOUT).wait().unwrap();
        proxy.delay(Duration::ZERO);
        passed.release().wait().unwrap();
        waiter.join().unwrap().unwrap().release().wait().unwrap();
    });
    assert_eq!(slow.session_id().unwrap(), session);
}

#[test]
fn on_unreachable_decides_while_every_response_is_late() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.client_with(&proxy.address(), OUTLASTING_SESSION);
    let limiter = |path: &str, choice| client.rate_limiter(path, 1, 100 * TIMEOUT).on_unreachable(choice);
    sandbox.client().rate_limiter("/exhausted", 1, 100 * TIMEOUT).acquire(1).wait().unwrap();
    let misses = client.miss_guard("/misses").on_unreachable(OnUnreachable::Deny);
    proxy.delay(DELAY);
    // This call is already waiting when the client finds the server slow.
    assert!(matches!(misses.begin("key").timeout(TIMEOUT).wait().unwrap(), Lookup::Absent));
    limiter("/exhausted", OnUnreachable::Allow).acquire(1).timeout(TIMEOUT).wait().unwrap();
    let check = |path| limiter(path, OnUnreachable::Deny).check(1).timeout(TIMEOUT).wait().unwrap();
    let decision = check("/unused");
    assert!(decision.degraded && !decision.allowed, "{decision:?}");
    proxy.delay(Duration::ZERO);
    assert!(eventually(TIMEOUT, || check("/recovered").allowed));
}

#[test]
fn a_client_at_a_slow_server_enters_no_queue_until_the_server_recovers() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let slow = sandbox.client_with(&proxy.address(), OUTLASTING_SESSION);
    let (mutex, semaphore) = (slow.mutex("/locks/mutex"), slow.semaphore("/locks/semaphore", 1));
    proxy.refuse_new();
    proxy.delay(DELAY);
    for _ in 0..3 {
        slow.value("/value").get_stale().timeout(2 * TIMEOUT).wait().unwrap();
    }
    mutex.try_acquire().wait().unwrap_err();
    for acquire in [mutex.acquire(), semaphore.acquire(1)] {
        assert_eq!(acquire.timeout(2 * DELAY).wait().unwrap_err().code(), ErrorCode::Timeout);
    }
    let mut frames = proxy.frames();
    frames.retain(|frame| frame.path.as_ref().is_some_and(|path| path.contains("/locks")));
    assert!(frames.is_empty(), "{frames:?}");
    proxy.refuse(false);
    proxy.delay(Duration::ZERO);
    mutex.acquire().timeout(TIMEOUT).wait().unwrap().release().wait().unwrap();
}

#[test]
fn a_release_at_a_slow_server_reports_no_loss() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.client_with(&proxy.address(), OUTLASTING_SESSION);
    let guard = granted(&mut client.mutex("/lock").acquire());
    proxy.delay(DELAY);
    thread::sleep(OUTLASTING_SESSION * 3 / 2);
    guard.release().timeout(TIMEOUT).wait().unwrap();
    proxy.delay(Duration::ZERO);
}

#[test]
fn a_close_sends_its_request_behind_one_that_gets_no_response() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.client_with(&proxy.address(), OUTLASTING_SESSION);
    let _guard = granted(&mut client.mutex("/lock").acquire());
    proxy.hold_replies(true);
    let mut in_flight = client.mutex("/other").acquire();
    assert!(is_waiting(&mut in_flight));
    client.close().timeout(TIMEOUT).wait().unwrap();
    assert!(proxy.frames().iter().any(|frame| frame.code == code::CLOSE_SESSION));
    sandbox.await_children("/lock", 0);
}

#[test]
fn a_request_in_flight_gets_its_response_before_the_close() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.client_with(&proxy.address(), OUTLASTING_SESSION);
    let guard = granted(&mut client.mutex("/lock").acquire());
    proxy.hold_replies(true);
    let mut write = guard.create("/written", "");
    assert!(is_waiting(&mut write));
    let mut closing = client.close();
    assert!(closing.wait_for(Duration::ZERO).is_none());
    assert!(proxy.wait_for(TIMEOUT, |frames| frames.iter().any(|frame| frame.code == code::CLOSE_SESSION)));
    proxy.hold_replies(false);
    write.wait_for(TIMEOUT).unwrap().unwrap();
    closing.wait_for(TIMEOUT).unwrap().unwrap();
}

#[test]
#[ignore = "needs a quiet machine: a close gives the server one second to read the writes"]
fn timed_writes_that_wait_for_a_full_socket_are_sent_before_the_close() {
    let server = ZooKeeper::start(1).unwrap();
    close_behind_a_full_socket(&server, &Client::connect(server.hosts()).wait().unwrap());
}

#[cfg(feature = "tls")]
#[test]
#[ignore = "needs a quiet machine: a close gives the server one second to read the writes"]
fn timed_encrypted_writes_that_wait_for_a_full_socket_are_sent_before_the_close() {
    let server = ZooKeeper::builder().tls().start().unwrap();
    let made = server.certificates().unwrap();
    let tls = zkcoord::Tls::new().ca(made.ca()).cert(made.cert()).key(made.key());
    let client = Client::builder(server.secure_hosts()).tls(tls).connect().wait().unwrap();
    close_behind_a_full_socket(&server, &client);
}

fn close_behind_a_full_socket(server: &ZooKeeper, client: &Client) {
    let guard = granted(&mut client.mutex("/lock").acquire());
    guard.create("/written", "").wait().unwrap();
    let write = || guard.set_data("/written", vec![0; 500_000], None);
    // A new server decrypts slowly until Java has compiled its cipher.
    for _ in 0..16 {
        write().wait().unwrap();
    }
    server.pause(0).unwrap();
    let mut writes: Vec<_> = (0..16).map(|_| write()).collect();
    for write in &mut writes {
        assert!(write.wait_for(Duration::from_millis(20)).is_none());
    }
    let mut closing = client.close();
    assert!(closing.wait_for(Duration::from_millis(50)).is_none());
    server.resume(0).unwrap();
    closing.wait_for(TIMEOUT).unwrap().unwrap();
    let reader = Client::connect(server.hosts()).wait().unwrap();
    let stored = || reader.value("/written").get().wait().unwrap().unwrap().version;
    assert!(eventually(TIMEOUT, || stored() == 32), "{}", stored());
}
