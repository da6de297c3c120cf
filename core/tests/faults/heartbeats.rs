//! What holders and waiters cost the servers while nothing happens.

use std::time::Duration;

use crate::support::{OUTLASTING_SESSION, Sandbox, TIMEOUT, granted, started};
use zkcoord_testkit::{Frame, Op, Proxy, ZooKeeper, eventually};

fn heartbeats(frames: &[Frame]) -> usize {
    frames.iter().filter(|frame| frame.is_reply(Op::Heartbeat)).count()
}

fn await_heartbeats(proxy: &Proxy, count: usize) {
    assert!(proxy.wait_for(TIMEOUT, |frames| heartbeats(frames) >= count));
}

#[test]
fn only_the_next_waiter_writes_and_the_others_prove_their_lease_before_the_grant() {
    let sandbox = Sandbox::new();
    let held = sandbox.client().rw_lock("/lock").write().acquire().wait().unwrap();
    let proxies = [(); 3].map(|()| sandbox.proxy());
    let mut waiters = Vec::new();
    for (place, proxy) in proxies.iter().enumerate() {
        let lock = sandbox.client_with(&proxy.address(), OUTLASTING_SESSION).rw_lock("/lock");
        waiters.extend(started([if place < 2 { lock.write().acquire() } else { lock.read().acquire() }]));
        sandbox.await_children("/lock", place + 2);
    }
    await_heartbeats(&proxies[0], 5);
    assert_eq!([1, 2].map(|place| heartbeats(&proxies[place].frames())), [0, 0]);

    drop(held);
    for (waiter, proxy) in waiters.iter_mut().zip(&proxies) {
        let guard = granted(waiter);
        assert!(heartbeats(&proxy.frames()) > 0);
        assert!(guard.lost().timeout(Duration::from_millis(300)).wait().is_err());
    }
}

#[test]
fn the_audit_log_has_no_heartbeats_unless_the_root_is_unreadable() {
    let server = ZooKeeper::builder().java_option("-Dzookeeper.audit.enable=true").start().unwrap();
    let sandbox = Sandbox::on(&server);
    let proxy = sandbox.proxy();
    let client = sandbox.client_with(&proxy.address(), OUTLASTING_SESSION);
    let guard = client.mutex("/lock").acquire().wait().unwrap();
    let lines = || server.log(0).matches("operation=").count();
    let before = lines();
    await_heartbeats(&proxy, 2);
    assert_eq!(lines(), before);

    const ALL_BUT_READ: i32 = 30;
    sandbox.observer.set_permissions(&sandbox.root, ALL_BUT_READ).unwrap();
    await_heartbeats(&proxy, 10);
    assert!(guard.is_held());
    assert!(server.log(0).contains("zkcoord-fence/none/heartbeat"));
}

#[test]
fn stale_reads_do_not_keep_a_waiter_from_checking_for_the_leader() {
    let sandbox = Sandbox::new();
    let (proxy, mutex) = (sandbox.proxy(), sandbox.client().mutex("/lock"));
    let _held = mutex.acquire().wait().unwrap();
    let _next = started([sandbox.client().mutex("/lock").acquire()]);
    sandbox.await_children("/lock", 2);
    let client = sandbox.client_with(&proxy.address(), OUTLASTING_SESSION);
    let _waiter = started([client.mutex("/lock").acquire()]);
    sandbox.await_children("/lock", 3);
    proxy.clear_frames();
    assert!(eventually(TIMEOUT, || {
        client.counter("/counter").get_stale().wait().unwrap();
        proxy
            .frames()
            .iter()
            .any(|frame| frame.path.as_ref().is_some_and(|path| path.ends_with("/heartbeat")))
    }));
}
