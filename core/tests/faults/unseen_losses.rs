//! What the release of a lock reports if the program has not noticed its loss.

use std::time::Duration;

use zkcoord::{Client, ErrorCode, Guard, Op};
use zkcoord_testkit::{Op as Request, eventually, shared};

use crate::support::{OUTLASTING_SESSION, Sandbox, TIMEOUT, granted};

const LOCKS: [fn(&Client, &str) -> Op<Guard>; 6] = [
    |client, path| client.mutex(path).acquire(),
    |client, path| client.reentrant_mutex(path).owned_by(1).acquire(),
    |client, path| client.rw_lock(path).read().acquire(),
    |client, path| client.semaphore(path, 3).acquire(2),
    |client, path| client.multi_mutex([format!("{path}/a"), format!("{path}/b")]).acquire(),
    |client, path| client.election(path).campaign(),
];

fn acquire_all(client: &Client, directory: &str) -> Vec<Guard> {
    let paths = (0..).map(|number| format!("{directory}/{number}"));
    LOCKS.iter().zip(paths).map(|(acquire, path)| granted(&mut acquire(client, &path))).collect()
}

fn release(guard: &Guard) -> zkcoord::Result<()> {
    guard.release().timeout(TIMEOUT).wait()
}

fn losses(client: &Client) -> u64 {
    let metrics = client.metrics().unwrap().metrics;
    metrics
        .iter()
        .filter(|metric| metric.name == "zkcoord.lock.losses")
        .flat_map(|metric| &metric.series)
        .map(|it| it.value)
        .sum()
}

fn assert_reported_once(guards: &[Guard], cause: &str) {
    for guard in guards {
        let error = release(guard).expect_err(guard.node());
        assert!(error.code() == ErrorCode::LockLost && error.message().contains(cause), "{error}");
        release(guard).unwrap();
    }
}

#[test]
fn a_deleted_node_is_reported() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let guards = acquire_all(&client, "/locks");
    for guard in &guards {
        let (node, _) = guard.tokens().unwrap().pop().unwrap();
        sandbox.observer.delete(&sandbox.path(&node)).unwrap();
    }
    assert_reported_once(&guards, "deleted");
    assert_eq!(losses(&client), guards.len() as u64);
}

#[test]
fn a_deleted_node_is_counted_after_a_drop_and_while_it_lingers() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let (plain, lingering) = (client.mutex("/plain"), client.mutex("/lingering").linger(TIMEOUT));
    // The last one is a lock whose linger has begun before.
    for (mutex, earlier_uses, expected) in [(&plain, 0, 1), (&lingering, 0, 2), (&lingering, 1, 3)] {
        (0..earlier_uses).for_each(|_| drop(granted(&mut mutex.acquire())));
        let guard = granted(&mut mutex.acquire());
        sandbox.observer.delete(&sandbox.path(guard.node())).unwrap();
        drop(guard);
        assert!(eventually(TIMEOUT, || losses(&client) == expected), "{}, not {expected}", losses(&client));
    }
}

#[test]
fn a_release_fails_if_no_server_has_answered_for_the_session_timeout() {
    for is_closed in [false, true] {
        let sandbox = Sandbox::new();
        let proxy = sandbox.proxy();
        let client = sandbox.short_client_through(&proxy);
        let [guards, checked] = ["/a", "/b"].map(|directory| acquire_all(&client, directory));
        if is_closed {
            guards.iter().for_each(Guard::note_scoped);
            client.close().timeout(TIMEOUT).wait().unwrap();
        }
        proxy.refuse(true);
        proxy.cut();
        sandbox.await_children("/a/0", 0);
        // The servers count from the last message that they have received, which precedes the client's.
        std::thread::sleep(Duration::from_millis(500));
        std::thread::scope(|scope| {
            for guards in guards.chunks(1) {
                scope.spawn(|| assert_reported_once(guards, "another client may have held it"));
            }
        });
        for guard in checked {
            assert!(!guard.is_held());
            release(&guard).unwrap();
        }
        assert!(is_closed || losses(&client) == 2 * LOCKS.len() as u64, "{}", losses(&client));
    }
}

#[test]
fn max_hold_is_reported() {
    let sandbox = Sandbox::new();
    let guards = acquire_all(&sandbox.client(), "/locks");
    for guard in &guards {
        guard.max_hold(Duration::ZERO).unwrap();
        assert!(eventually(TIMEOUT, || sandbox
            .observer
            .exists(&sandbox.path(guard.node()))
            .unwrap()
            .is_none()));
    }
    assert_reported_once(&guards, "max_hold");
}

#[test]
fn an_expiry_is_reported_unless_a_check_or_a_listener_has_done_so() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let [unaware, checked, listened] = ["/a", "/b", "/c"].map(|directory| acquire_all(&client, directory));
    let lost: Vec<_> = listened.iter().map(Guard::lost).collect();
    shared().expire(client.session_id().unwrap()).unwrap();
    lost.into_iter().for_each(|lost| _ = lost.timeout(TIMEOUT).wait().unwrap());
    assert!(checked.iter().all(|guard| !guard.is_held()));
    assert_reported_once(&unaware, "session");
    checked.iter().chain(&listened).for_each(|guard| release(guard).unwrap());
    assert_eq!(losses(&client), 3 * LOCKS.len() as u64);
}

#[test]
fn a_lapse_is_not_reported_even_if_no_server_answers() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.client_with(&proxy.address(), OUTLASTING_SESSION);
    let [during, after] = ["/a", "/b"].map(|directory| acquire_all(&client, directory));
    let probe = granted(&mut client.mutex("/probe").acquire());
    proxy.stall(true);
    probe.lost().timeout(TIMEOUT).wait().unwrap();
    during.iter().for_each(|guard| release(guard).unwrap());
    proxy.stall(false);
    let _renewed = granted(&mut client.mutex("/renewed").acquire());
    after.iter().for_each(|guard| release(guard).unwrap());
}

#[test]
fn a_repeated_delete_is_not_mistaken_for_a_deleted_node() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.client_with(&proxy.address(), OUTLASTING_SESSION);
    let guard = granted(&mut client.mutex("/lock").acquire());
    let rule = proxy.swallow_reply(Request::Delete, 1);
    release(&guard).unwrap();
    assert_eq!(rule.fired(), 1);
}

#[test]
fn a_close_is_not_reported() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let guards = acquire_all(&client, "/locks");
    client.close().timeout(TIMEOUT).wait().unwrap();
    guards.iter().for_each(|guard| release(guard).unwrap());
    assert_eq!(losses(&client), 0);
}
