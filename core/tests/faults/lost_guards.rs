//! Guards that are lost while their session lives on, and how long their nodes stay.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, mpsc};
use std::time::Duration;

use crate::support::{OUTLASTING_SESSION, Sandbox, TIMEOUT, granted, is_waiting};
use zkcoord::{Client, ErrorCode, Guard, Loss, Op, State, unique_owner};
use zkcoord_testkit::{Proxy, eventually, shared};

/// A way to acquire one kind of lock, and the directory of its nodes.
type Lock = (&'static str, fn(&Client, &str) -> Op<Guard>);

const LOCKS: [Lock; 9] = [
    ("", |client, path| client.mutex(path).acquire()),
    ("", |client, path| client.mutex(path).handoff(5).acquire()),
    ("", |client, path| client.mutex(path).owned_by(1).acquire()),
    ("", |client, path| client.reentrant_mutex(path).owned_by(1).acquire()),
    ("", |client, path| client.rw_lock(path).write().acquire()),
    ("", |client, path| client.rw_lock(path).owned_by(1).write().acquire()),
    ("/leases", |client, path| client.semaphore(path, 1).acquire(1)),
    ("/leases", |client, path| client.semaphore(path, 3).acquire(3)),
    ("/a", |client, path| client.multi_mutex([format!("{path}/a"), format!("{path}/b")]).acquire()),
];

fn path(number: usize) -> String {
    format!("/lock{number}")
}

fn acquire_all(client: &Client) -> Vec<Guard> {
    let acquire = |(number, lock): (_, &Lock)| lock.1(client, &path(number)).timeout(TIMEOUT).wait().unwrap();
    LOCKS.iter().enumerate().map(acquire).collect()
}

/// Keeps the client from its server until the guards are lost, but not until its session ends.
fn end_lease(client: &Client, proxy: &Proxy, guards: &[Guard]) {
    let session = client.session_id().unwrap();
    proxy.stall(true);
    for guard in guards {
        assert_eq!(guard.lost().timeout(TIMEOUT).wait().unwrap(), Loss::LeaseEnded);
    }
    proxy.stall(false);
    // The connection that was stalled may still end; an answer shows one that works.
    client.counter("/answer").get().timeout(TIMEOUT).wait().unwrap();
    assert!(eventually(TIMEOUT, || client.state().unwrap() == State::Connected));
    assert_eq!(client.session_id().unwrap(), session, "the session lives");
}

/// Adds a callback to the loss of a guard that does not return before `may_return` is set.
fn keep_lost(guard: &Guard, may_return: &Arc<AtomicBool>) {
    let may_return = may_return.clone();
    let wait = move |_| {
        let _in_time = eventually(TIMEOUT, || may_return.load(Ordering::Relaxed));
    };
    guard.on_lost(wait).unwrap();
}

/// Asserts that `who` cannot take the lock of this number at once.
fn assert_taken(who: &Client, number: usize) {
    let tried = LOCKS[number].1(who, &path(number)).timeout(Duration::ZERO).wait();
    assert_eq!(tried.map(drop).map_err(|error| error.code()), Err(ErrorCode::Timeout), "{number}");
}

#[test]
fn a_lost_lock_stays_until_its_guard_is_released() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let (client, rival) = (sandbox.client_with(&proxy.address(), OUTLASTING_SESSION), sandbox.client());
    let guards = acquire_all(&client);
    guards.iter().for_each(|guard| guard.on_lost(drop).unwrap());
    end_lease(&client, &proxy, &guards);
    assert!(guards.iter().all(|guard| guard.check().is_err()));
    std::thread::sleep(OUTLASTING_SESSION / 2);

    for (number, lost) in guards.iter().enumerate() {
        assert_taken(&rival, number);
        lost.release().timeout(TIMEOUT).wait().unwrap();
        let next = granted(&mut LOCKS[number].1([&rival, &client][number % 2], &path(number)));
        assert!(next.is_held() && next.token() > lost.token());
    }
}

#[test]
fn max_hold_frees_a_lost_lock_whose_guard_is_kept() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.client_with(&proxy.address(), OUTLASTING_SESSION);
    let guards = acquire_all(&client);
    guards.iter().for_each(|guard| guard.max_hold(OUTLASTING_SESSION).unwrap());
    end_lease(&client, &proxy, &guards);
    drop(acquire_all(&sandbox.client()));
}

#[test]
fn a_lost_mutex_with_a_bare_guard_yields_only_to_the_caller_that_acquired_it() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.client_with(&proxy.address(), OUTLASTING_SESSION);
    let mutexes: [&dyn Fn(u64) -> Op<Guard>; 6] = [
        &|caller| client.mutex("/asked").asked_by(caller).acquire(),
        &|caller| client.mutex("/handoff").handoff(5).asked_by(caller).acquire(),
        &|caller| client.mutex("/owned").owned_by(caller).acquire(),
        &|caller| client.reentrant_mutex("/reentrant").owned_by(caller).acquire(),
        &|caller| client.multi_mutex(["/a", "/b"]).asked_by(caller).acquire(),
        &|caller| client.election("/leader").campaign_as(caller),
    ];
    let guards = mutexes.map(|acquire| granted(&mut acquire(1)));
    end_lease(&client, &proxy, &guards);
    for (acquire, lost) in mutexes.iter().zip(&guards) {
        let other = acquire(2).timeout(Duration::from_millis(200)).wait();
        assert_eq!(other.unwrap_err().code(), ErrorCode::Timeout, "{}", lost.node());
        let again = granted(&mut acquire(1));
        lost.release().timeout(TIMEOUT).wait().unwrap();
        assert!(again.is_held() && again.token() > lost.token());
    }
}

#[test]
fn a_caller_whose_lost_lock_must_stay_gets_an_error_instead_of_waiting_for_itself() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.client_with(&proxy.address(), OUTLASTING_SESSION);
    let locks: [(&dyn Fn() -> Op<Guard>, _, _); 4] = [
        (&|| client.mutex("/asked").asked_by(1).acquire(), true, ErrorCode::WouldDeadlock),
        (&|| client.mutex("/owned").owned_by(1).acquire(), true, ErrorCode::WouldDeadlock),
        (&|| client.reentrant_mutex("/reentrant").owned_by(1).acquire(), true, ErrorCode::LockLost),
        (&|| client.rw_lock("/write").owned_by(1).write().acquire(), false, ErrorCode::WouldDeadlock),
    ];
    let guards = locks.map(|(acquire, has_block, _)| {
        let guard = granted(&mut acquire());
        if has_block {
            guard.start_block(unique_owner(), 1).unwrap();
        }
        guard
    });
    end_lease(&client, &proxy, &guards);
    for ((acquire, _, code), lost) in locks.into_iter().zip(guards) {
        assert_eq!(acquire().timeout(TIMEOUT).wait().unwrap_err().code(), code, "{}", lost.node());
        assert!(sandbox.observer.exists(&sandbox.path(lost.node())).unwrap().is_some());
        drop(lost);
        assert!(granted(&mut acquire()).is_held());
    }
}

#[test]
fn a_reader_that_lost_its_lock_keeps_writers_out_until_its_release() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.client_with(&proxy.address(), OUTLASTING_SESSION);
    let owned = client.rw_lock("/downgraded").owned_by(1);
    let write = owned.write().acquire().timeout(TIMEOUT).wait().unwrap();
    let guards = [
        client.rw_lock("/lock").read().acquire().timeout(TIMEOUT).wait().unwrap(),
        owned.read().acquire().timeout(TIMEOUT).wait().unwrap(),
        write,
    ];
    end_lease(&client, &proxy, &guards);
    let mut writers = ["/lock", "/downgraded"].map(|path| client.rw_lock(path).write().acquire());
    assert!(writers.iter_mut().all(|writer| writer.wait_for(Duration::from_millis(200)).is_none()));
    drop(guards);
    assert!(writers.each_mut().map(granted).iter().all(Guard::is_held));
}

#[test]
fn a_client_that_has_released_its_lost_guard_does_not_wait_for_the_old_node() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.client_with(&proxy.address(), OUTLASTING_SESSION);
    // The second time, no directory is missing.
    drop(acquire_all(&client));
    let guards = acquire_all(&client);
    end_lease(&client, &proxy, &guards);
    for (number, lost) in guards.into_iter().enumerate() {
        drop(lost);
        let again = LOCKS[number].1(&client, &path(number)).timeout(Duration::ZERO).wait();
        assert!(again.is_ok(), "{number}: {again:?}");
    }
}

#[test]
fn no_call_of_its_own_client_deletes_a_lost_node_before_the_callback_has_returned() {
    let sandbox = Sandbox::new();
    // The node stays for 3/8 of this at most.
    let builder = Client::builder(format!("{}{}", shared().hosts(), sandbox.root));
    let client = builder.session_timeout(Duration::from_secs(60)).connect().wait().unwrap();
    let (guards, (may_return, returns)) = (acquire_all(&client), mpsc::channel::<()>());
    let returns = Arc::new(Mutex::new(returns));
    let nodes: Vec<_> = guards.iter().flat_map(|guard| guard.tokens().unwrap()).collect();
    for guard in &guards {
        let returns = returns.clone();
        guard.on_lost(move |_| _ = returns.lock().unwrap().recv()).unwrap();
        guard.max_hold(Duration::ZERO).unwrap();
        assert_eq!(guard.lost().timeout(TIMEOUT).wait().unwrap(), Loss::HeldTooLong);
        guard.release().timeout(TIMEOUT).wait().unwrap();
    }
    let mut again = Vec::new();
    for (number, (_, acquire)) in LOCKS.iter().enumerate() {
        assert_taken(&client, number);
        again.push(acquire(&client, &path(number)));
        assert!(is_waiting(&mut again[number]), "{number}");
    }
    for (node, _) in &nodes {
        assert!(sandbox.observer.exists(&sandbox.path(node)).unwrap().is_some(), "{node}");
    }
    drop(may_return);
    assert!(again.iter_mut().map(granted).all(|guard| guard.is_held()));
}

#[test]
fn a_write_lock_that_is_lost_while_its_downgrade_waits_for_a_connection_is_not_downgraded() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let builder = Client::builder(format!("{}{}", proxy.address(), sandbox.root));
    let client = builder.session_timeout(Duration::from_secs(60)).connect().wait().unwrap();
    let owned = client.rw_lock("/lock").owned_by(1);
    let write = owned.write().acquire().timeout(TIMEOUT).wait().unwrap();
    let (may_return, returns) = mpsc::channel::<()>();
    write.on_lost(move |_| _ = returns.recv()).unwrap();
    let mut writer = client.rw_lock("/lock").write().acquire();
    assert!(is_waiting(&mut writer));
    sandbox.await_children("/lock", 2);
    proxy.refuse(true);
    assert!(eventually(TIMEOUT, || client.state().unwrap() == State::Suspended));
    let mut reader = owned.read().acquire();
    assert!(is_waiting(&mut reader));
    write.max_hold(Duration::ZERO).unwrap();
    assert_eq!(write.lost().timeout(TIMEOUT).wait().unwrap(), Loss::HeldTooLong);
    proxy.refuse(false);
    sandbox.await_children("/lock", 3);
    drop(may_return);
    let next = granted(&mut writer);
    assert!(is_waiting(&mut reader), "it has queued behind the writer");
    drop(next);
    assert!(granted(&mut reader).token() > write.token());
}

#[test]
fn the_loss_of_one_of_several_nodes_frees_the_others() {
    let sandbox = Sandbox::new();
    let (client, rival) = (sandbox.client(), sandbox.client());
    let both = client.multi_mutex(["/a", "/b"]).acquire().timeout(TIMEOUT).wait().unwrap();
    let permits = client.semaphore("/s", 3).acquire(2).timeout(TIMEOUT).wait().unwrap();
    for guard in [&both, &permits] {
        let (node, _) = guard.tokens().unwrap().pop().unwrap();
        sandbox.observer.delete(&sandbox.path(&node)).unwrap();
        assert_eq!(guard.lost().timeout(TIMEOUT).wait().unwrap(), Loss::NodeDeleted);
    }
    for client in [&rival, &client] {
        let again = client.multi_mutex(["/a", "/b"]).acquire().timeout(TIMEOUT).wait().unwrap();
        let all = client.semaphore("/s", 3).acquire(3).timeout(TIMEOUT).wait().unwrap();
        assert!(again.is_held() && all.is_held() && !both.is_held() && !permits.is_held());
    }
    assert_eq!(both.check().unwrap_err().code(), ErrorCode::LockLost);
}

#[test]
fn every_node_of_a_guard_stays_until_the_callback_of_its_loss_has_returned() {
    let sandbox = Sandbox::new();
    let [client, rival] = [(); 2].map(|()| sandbox.client());
    let guards = [
        client.multi_mutex(["/a", "/b"]).acquire().timeout(TIMEOUT).wait().unwrap(),
        client.semaphore("/s", 2).acquire(2).timeout(TIMEOUT).wait().unwrap(),
    ];
    let may_return = Arc::new(AtomicBool::new(false));
    for guard in &guards {
        keep_lost(guard, &may_return);
        guard.max_hold(Duration::ZERO).unwrap();
        assert_eq!(guard.lost().timeout(TIMEOUT).wait().unwrap(), Loss::HeldTooLong);
    }
    let mut others =
        [rival.mutex("/a").acquire(), rival.mutex("/b").acquire(), rival.semaphore("/s", 2).acquire(1)];
    let early = others.each_mut().map(|other| other.wait_for(Duration::from_millis(100)).is_some());
    assert_eq!(early, [false; 3], "granted before the callback has returned");
    may_return.store(true, Ordering::Relaxed);
    assert!(others.each_mut().map(granted).iter().all(Guard::is_held));
}

#[test]
fn a_lost_guard_is_released_at_once_while_no_server_answers() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.client_with(&proxy.address(), OUTLASTING_SESSION);
    let guards = acquire_all(&client);
    let again = client.reentrant_mutex(path(3)).owned_by(1).acquire().timeout(TIMEOUT).wait().unwrap();
    proxy.stall(true);
    for guard in guards.iter().chain([&again]) {
        assert_eq!(guard.lost().timeout(TIMEOUT).wait().unwrap(), Loss::LeaseEnded);
        for _ in 0..2 {
            let released = guard.release().timeout(TIMEOUT).wait();
            assert!(released.is_ok(), "{}: {released:?}", guard.node());
        }
    }
    // Released and dropped, they still leave no node behind.
    drop((guards, again));
    proxy.stall(false);
    for (number, (directory, _)) in LOCKS.iter().enumerate() {
        sandbox.await_children(&format!("{}{directory}", path(number)), 0);
    }
}
