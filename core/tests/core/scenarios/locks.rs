//! Scenarios of Curator's and kazoo's tests of locks.

use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use crate::support::{SESSION, Sandbox, TIMEOUT, granted, is_waiting, size};
use zkcoord::{Client, ErrorCode, Guard, Loss, Op, Scheme, State};
use zkcoord_testkit::{Observer, ZooKeeper, eventually, shared};

/// A kind of lock that only one caller holds at a time: its name, and how a caller acquires it at `/lock`.
type Kind = (&'static str, fn(&Client) -> Op<Guard>);

const KINDS: [Kind; 6] = [
    ("mutex", |client| client.mutex("/lock").acquire()),
    ("mutex with kazoo's names", |client| client.mutex("/lock").scheme(Scheme::Kazoo).acquire()),
    ("mutex with hand-over", |client| client.mutex("/lock").handoff(10).acquire()),
    ("several mutexes", |client| client.multi_mutex(["/lock", "/other"]).acquire()),
    ("write lock", |client| client.rw_lock("/lock").write().acquire()),
    ("semaphore of one permit", |client| client.semaphore("/lock", 1).acquire(1)),
];

fn connect(zookeeper: &ZooKeeper, chroot: &str) -> Client {
    let hosts = format!("{}{chroot}", zookeeper.hosts());
    Client::builder(hosts).session_timeout(SESSION).connect().wait().unwrap()
}

#[test]
fn the_second_client_gets_each_kind_of_lock_when_the_first_releases_it() {
    for (kind, acquire) in KINDS {
        let sandbox = Sandbox::new();
        let (first, second) = (sandbox.client(), sandbox.client());
        let held = acquire(&first).wait().unwrap();
        let mut waiting = acquire(&second);
        assert!(is_waiting(&mut waiting) && held.is_held(), "{kind}");
        held.release().wait().unwrap();
        let next = granted(&mut waiting);
        assert!(next.is_held() && !held.is_held() && next.token() > held.token(), "{kind}");
        // It can be acquired again after its release.
        next.release().wait().unwrap();
        drop(acquire(&second).timeout(TIMEOUT).wait().unwrap());
    }
}

#[test]
fn a_second_acquire_of_the_same_handle_times_out_and_the_first_stays_valid() {
    for (kind, acquire) in KINDS {
        let sandbox = Sandbox::new();
        let client = sandbox.client();
        let held = acquire(&client).wait().unwrap();
        for timeout in [Duration::ZERO, Duration::from_millis(200)] {
            let error = acquire(&client).timeout(timeout).wait().unwrap_err();
            assert_eq!(error.code(), ErrorCode::Timeout, "{kind}: {error}");
        }
        assert!(held.is_held(), "{kind}");
        held.release().wait().unwrap();
        assert!(!held.is_held(), "{kind}");
    }
}

#[test]
fn twenty_threads_of_one_client_take_turns_with_each_kind_of_lock() {
    for (kind, acquire) in KINDS {
        let sandbox = Sandbox::new();
        let client = sandbox.client();
        let (inside, turns) = (AtomicU32::new(0), AtomicU32::new(0));
        std::thread::scope(|scope| {
            for _ in 0..20 {
                scope.spawn(|| {
                    let guard = acquire(&client).timeout(TIMEOUT).wait().unwrap();
                    assert_eq!(inside.fetch_add(1, Ordering::SeqCst), 0, "{kind}");
                    std::thread::sleep(Duration::from_millis(2));
                    assert_eq!(inside.fetch_sub(1, Ordering::SeqCst), 1, "{kind}");
                    turns.fetch_add(1, Ordering::SeqCst);
                    guard.release().wait().unwrap();
                });
            }
        });
        assert_eq!(turns.into_inner(), 20, "{kind}");
    }
}

#[test]
fn of_twenty_threads_that_try_one_gets_in() {
    let sandbox = Sandbox::new();
    let mutex = sandbox.client().mutex("/lock");
    let guards: Vec<_> = std::thread::scope(|scope| {
        let tries: Vec<_> = (0..20).map(|_| scope.spawn(|| mutex.try_acquire().wait().unwrap())).collect();
        tries.into_iter().filter_map(|one| one.join().unwrap()).collect()
    });
    assert_eq!(guards.len(), 1);
    sandbox.await_children("/lock", 1);
}

#[test]
fn a_waiter_gets_each_kind_of_lock_although_the_only_server_restarts() {
    let zookeeper = ZooKeeper::start(1).unwrap();
    let start = |(number, (kind, acquire)): (usize, Kind)| {
        let client = connect(&zookeeper, &format!("/{number}"));
        let held = acquire(&client).wait().unwrap();
        let mut waiting = acquire(&client);
        assert!(is_waiting(&mut waiting), "{kind}");
        (kind, client, held, waiting)
    };
    let started: Vec<_> = KINDS.into_iter().enumerate().map(start).collect();
    zookeeper.kill(0).unwrap();
    for (kind, client, ..) in &started {
        assert!(eventually(TIMEOUT, || client.state().unwrap() != State::Connected), "{kind}");
    }
    zookeeper.start_node(0).unwrap();
    zookeeper.wait_ready(TIMEOUT).unwrap();
    for (kind, _client, held, mut waiting) in started {
        // The lock may have been lost in between: a release succeeds in either case.
        held.release().timeout(TIMEOUT).wait().unwrap();
        assert!(granted(&mut waiting).is_held(), "{kind}");
    }
}

#[test]
fn a_waiter_gets_each_kind_of_lock_when_the_session_it_shares_with_the_holder_ends() {
    for (kind, acquire) in KINDS {
        let sandbox = Sandbox::new();
        let client = sandbox.client();
        let held = acquire(&client).wait().unwrap();
        let mut waiting = acquire(&client);
        assert!(is_waiting(&mut waiting), "{kind}");
        shared().expire(client.session_id().unwrap()).unwrap();
        assert_eq!(held.lost().timeout(TIMEOUT).wait().unwrap(), Loss::SessionGone, "{kind}");
        let next = granted(&mut waiting);
        held.release().wait().unwrap();
        assert!(next.is_held() && next.token() > held.token(), "{kind}");
    }
}

#[test]
fn closing_a_client_releases_each_kind_of_lock() {
    for (kind, acquire) in KINDS {
        let sandbox = Sandbox::new();
        let (first, second) = (sandbox.client(), sandbox.client());
        let held = acquire(&first).wait().unwrap();
        let mut waiting = acquire(&second);
        assert!(is_waiting(&mut waiting), "{kind}");
        first.close().timeout(TIMEOUT).wait().unwrap();
        assert!(granted(&mut waiting).is_held() && !held.is_held(), "{kind}");
    }
}

#[test]
fn the_server_deletes_the_directories_of_each_kind_of_lock() {
    let builder = ZooKeeper::builder().java_option("-Dznode.container.checkIntervalMs=10");
    let zookeeper = builder.start().unwrap();
    let observer = Observer::connect(&zookeeper.hosts()).unwrap();
    for (number, (kind, acquire)) in KINDS.into_iter().enumerate() {
        let chroot = format!("/{number}");
        observer.create_all(&chroot).unwrap();
        let client = connect(&zookeeper, &chroot);
        for _ in 0..size(3, 10) {
            acquire(&client).timeout(TIMEOUT).wait().unwrap().release().wait().unwrap();
        }
        let left = || observer.children(&chroot).unwrap().unwrap_or_default();
        assert!(eventually(TIMEOUT, || left().is_empty()), "{kind}: {:?}", left());
    }
}

#[test]
fn an_owner_that_acquires_several_locks_again_is_refused_and_other_owners_wait() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let owned_by = |owner| client.multi_mutex(["/a", "/b"]).owned_by(owner);
    let held = owned_by(1).acquire().wait().unwrap();
    let error = owned_by(1).acquire().timeout(TIMEOUT).wait().unwrap_err();
    assert_eq!(error.code(), ErrorCode::WouldDeadlock, "{error}");
    let mut other = owned_by(2).acquire();
    assert!(is_waiting(&mut other) && held.is_held());
    held.release().wait().unwrap();
    assert!(granted(&mut other).is_held());
}

#[test]
fn several_locks_are_released_although_one_of_their_nodes_is_gone() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    for path in ["/a", "/b"] {
        let both = client.multi_mutex(["/a", "/b"]).acquire().timeout(TIMEOUT).wait().unwrap();
        let [node] = &sandbox.children(path)[..] else { panic!("one node in {path}") };
        sandbox.observer.delete(&sandbox.path(&format!("{path}/{node}"))).unwrap();
        assert_eq!(both.release().wait().unwrap_err().code(), ErrorCode::LockLost);
        sandbox.await_children("/a", 0);
        sandbox.await_children("/b", 0);
    }
}

#[test]
fn an_acquire_whose_listing_is_refused_leaves_no_node() {
    /// The permissions to create and delete children and to change the permissions, but not to list the children.
    const NO_LIST: i32 = 4 | 8 | 16;
    const ALL: i32 = 31;
    let sandbox = Sandbox::new();
    let directory = sandbox.path("/lock");
    sandbox.observer.create_all(&directory).unwrap();
    sandbox.observer.set_permissions(&directory, NO_LIST).unwrap();
    let mutex = sandbox.client().mutex("/lock");
    let error = mutex.acquire().timeout(TIMEOUT).wait().unwrap_err();
    assert_eq!(error.code(), ErrorCode::NotAuthorized, "{error}");
    sandbox.observer.set_permissions(&directory, ALL).unwrap();
    sandbox.await_children("/lock", 0);
    drop(mutex.acquire().timeout(TIMEOUT).wait().unwrap());
}

#[test]
fn contenders_get_the_lock_in_the_order_in_which_they_are_listed() {
    let sandbox = Sandbox::new();
    let hosts = format!("{}{}", shared().hosts(), sandbox.root);
    let named = |name: &str| Client::builder(&hosts).identity(name).connect().wait().unwrap();
    let names = ["holder", "a", "b", "c", "d", "e"];
    let clients = names.map(named);
    let mut held = clients[0].mutex("/lock").acquire().wait().unwrap();
    let mut waiting: Vec<_> = clients[1..].iter().map(|client| client.mutex("/lock").acquire()).collect();
    for (ahead, op) in waiting.iter_mut().enumerate() {
        assert!(op.wait_for(Duration::ZERO).is_none());
        sandbox.await_children("/lock", ahead + 2);
    }
    let listed = || -> Vec<String> {
        let queue = clients[0].mutex("/lock").inspect().wait().unwrap();
        queue.iter().map(|contender| contender.identity.clone()).collect()
    };
    for (done, op) in waiting.iter_mut().enumerate() {
        assert_eq!(listed(), names[done..]);
        held.release().wait().unwrap();
        held = granted(op);
    }
    assert_eq!(listed(), ["e"]);
}

#[test]
fn twenty_readers_and_eight_writers_are_listed() {
    let sandbox = Sandbox::new();
    let lock = sandbox.client().rw_lock("/lock");
    let readers: Vec<_> = (0..20).map(|_| lock.read().acquire().timeout(TIMEOUT).wait().unwrap()).collect();
    let mut writers: Vec<_> = (0..8).map(|_| lock.write().acquire()).collect();
    for writer in &mut writers {
        assert!(writer.wait_for(Duration::ZERO).is_none());
    }
    sandbox.await_children("/lock", 28);
    let queue = lock.write().inspect().wait().unwrap();
    let count = |reader, holder| {
        queue.iter().filter(|one| (one.is_reader, one.is_holder) == (reader, holder)).count()
    };
    assert_eq!([count(true, true), count(false, false), queue.len()], [20, 8, 28]);
    drop(readers);
    for writer in &mut writers {
        granted(writer).release().wait().unwrap();
    }
}

#[test]
fn a_reader_gets_in_when_the_session_of_the_writer_ends() {
    for scheme in [Scheme::Curator, Scheme::Kazoo] {
        let sandbox = Sandbox::new();
        let client = sandbox.client();
        let writing = client.rw_lock("/lock").scheme(scheme).write().acquire().wait().unwrap();
        let mut reader = sandbox.client().rw_lock("/lock").scheme(scheme).read().acquire();
        assert!(is_waiting(&mut reader));
        shared().expire(client.session_id().unwrap()).unwrap();
        assert!(granted(&mut reader).is_held());
        assert!(sandbox.observer.exists(&sandbox.path(writing.node())).unwrap().is_none(), "{scheme:?}");
    }
}

#[test]
fn a_reader_that_queued_before_a_writer_gets_in_first() {
    for scheme in [Scheme::Curator, Scheme::Kazoo] {
        let sandbox = Sandbox::new();
        let lock = sandbox.client().rw_lock("/lock").scheme(scheme);
        let held = lock.write().acquire().wait().unwrap();
        let mut reader = lock.read().acquire();
        assert!(is_waiting(&mut reader));
        sandbox.await_children("/lock", 2);
        let mut writer = lock.write().acquire();
        assert!(is_waiting(&mut writer));
        held.release().wait().unwrap();
        let reading = granted(&mut reader);
        assert!(is_waiting(&mut writer), "{scheme:?}");
        reading.release().wait().unwrap();
        assert!(granted(&mut writer).is_held());
    }
}

#[test]
fn only_the_owner_of_a_write_lock_acquires_the_read_lock_as_well() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let owned_by = |owner| client.rw_lock("/lock").owned_by(owner);
    let writing = owned_by(1).write().acquire().wait().unwrap();
    assert!(owned_by(2).read().try_acquire().wait().unwrap().is_none());
    assert!(client.rw_lock("/lock").read().try_acquire().wait().unwrap().is_none());
    let reading = owned_by(1).read().acquire().timeout(TIMEOUT).wait().unwrap();
    writing.release().wait().unwrap();
    assert!(reading.is_held());
}
