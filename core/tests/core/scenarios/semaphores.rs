//! Scenarios of Curator's and kazoo's tests of semaphores.

use std::time::Duration;

use crate::support::{OUTLASTING_SESSION, Sandbox, TIMEOUT, granted, is_waiting};
use zkcoord::{Client, Guard, Op};
use zkcoord_testkit::{ZooKeeper, eventually, shared};

/// Takes the guards of the operations that are done out of `waiting`.
fn take_granted(waiting: &mut Vec<Op<Guard>>) -> Vec<Guard> {
    let mut guards = Vec::new();
    waiting.retain_mut(|op| match op.wait_for(Duration::ZERO) {
        Some(outcome) => {
            guards.push(outcome.unwrap());
            false
        }
        None => true,
    });
    guards
}

#[test]
fn permits_that_are_released_in_chunks_let_as_many_in() {
    const PERMITS: usize = 11;
    let sandbox = Sandbox::new();
    let clients = [sandbox.client(), sandbox.client()];
    let mut waiting: Vec<_> =
        (0..100).map(|number| clients[number % 2].semaphore("/sem", PERMITS).acquire(1)).collect();
    let mut held = Vec::new();
    for chunk in (1..=5).cycle() {
        let expected = PERMITS.min(held.len() + waiting.len());
        let full = eventually(TIMEOUT, || {
            held.extend(take_granted(&mut waiting));
            held.len() >= expected
        });
        assert!(full && held.len() == expected, "{} hold a permit, not {expected}", held.len());
        assert!(sandbox.children("/sem/leases").len() <= PERMITS);
        if held.is_empty() {
            break;
        }
        let rest = held.split_off(chunk.min(held.len()));
        for guard in std::mem::replace(&mut held, rest) {
            guard.release().wait().unwrap();
        }
    }
    assert!(waiting.is_empty());
    sandbox.await_children("/sem/leases", 0);
    sandbox.await_children("/sem/locks", 0);
}

#[test]
fn a_waiter_whose_node_is_deleted_gets_a_permit() {
    let sandbox = Sandbox::new();
    let semaphore = sandbox.client().semaphore("/sem", 1);
    let held = semaphore.acquire(1).wait().unwrap();
    sandbox.await_children("/sem/locks", 0);
    let mut waiting = semaphore.acquire(1);
    assert!(is_waiting(&mut waiting));
    sandbox.await_children("/sem/locks", 1);
    for node in sandbox.children("/sem/locks") {
        sandbox.observer.delete(&sandbox.path(&format!("/sem/locks/{node}"))).unwrap();
    }
    held.release().wait().unwrap();
    granted(&mut waiting).release().wait().unwrap();
    sandbox.await_children("/sem/leases", 0);
    sandbox.await_children("/sem/locks", 0);
    drop(semaphore.acquire(1).timeout(TIMEOUT).wait().unwrap());
}

#[test]
fn an_acquire_after_a_cancelled_one_succeeds() {
    let sandbox = Sandbox::new();
    let semaphore = sandbox.client().semaphore("/sem", 1);
    let held = semaphore.acquire(1).wait().unwrap();
    let mut cancelled = semaphore.acquire(1);
    assert!(is_waiting(&mut cancelled));
    drop(cancelled);
    held.release().wait().unwrap();
    drop(semaphore.acquire(1).timeout(TIMEOUT).wait().unwrap());
}

#[test]
fn each_acquire_of_one_handle_takes_a_permit_of_its_own() {
    let sandbox = Sandbox::new();
    let semaphore = sandbox.client().semaphore("/sem", 2);
    let first = semaphore.acquire(1).wait().unwrap();
    let second = semaphore.acquire(1).timeout(TIMEOUT).wait().unwrap();
    assert!(semaphore.try_acquire(1).wait().unwrap().is_none());
    first.release().wait().unwrap();
    first.release().wait().unwrap();
    assert!(second.is_held(), "a second release of the first guard releases nothing");
    let third = semaphore.try_acquire(1).wait().unwrap().unwrap();
    assert!(semaphore.try_acquire(1).wait().unwrap().is_none());
    drop(third);
}

#[test]
fn a_raised_number_of_permits_is_used_by_handles_that_name_it() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let held = client.semaphore("/sem", 1).acquire(1).wait().unwrap();
    let more = client.semaphore("/sem", 2).acquire(1).timeout(TIMEOUT).wait().unwrap();
    assert!(held.is_held() && more.is_held());
    more.release().wait().unwrap();
    assert!(client.semaphore("/sem", 1).try_acquire(1).wait().unwrap().is_none());
}

#[test]
fn a_semaphore_works_again_when_two_of_three_servers_return() {
    let zookeeper = ZooKeeper::start(3).unwrap();
    let connect =
        || Client::builder(zookeeper.hosts()).session_timeout(OUTLASTING_SESSION).connect().wait().unwrap();
    let clients: Vec<_> = (0..5).map(|_| connect()).collect();
    let held = clients[0].semaphore("/sem", 1).acquire(1).wait().unwrap();
    let mut waiting: Vec<_> = clients.iter().map(|client| client.semaphore("/sem", 1).acquire(1)).collect();
    assert!(waiting.iter_mut().all(|op| op.wait_for(Duration::ZERO).is_none()));
    for node in 0..3 {
        zookeeper.kill(node).unwrap();
    }
    held.lost().timeout(TIMEOUT).wait().unwrap();
    drop(held);
    assert!(take_granted(&mut waiting).is_empty(), "no permit is granted while no server runs");
    for node in 0..2 {
        zookeeper.start_node(node).unwrap();
    }
    for _ in 0..5 {
        let mut guards = Vec::new();
        assert!(eventually(TIMEOUT, || {
            guards.extend(take_granted(&mut waiting));
            !guards.is_empty()
        }));
        let held = guards.iter().filter(|guard| guard.is_held()).count();
        assert_eq!((guards.len(), held), (1, 1));
        guards[0].release().timeout(TIMEOUT).wait().unwrap();
    }
}

#[test]
fn a_waiter_whose_session_ends_gets_a_permit() {
    let sandbox = Sandbox::new();
    let held = sandbox.client().semaphore("/sem", 1).acquire(1).wait().unwrap();
    let client = sandbox.client();
    let mut waiting = client.semaphore("/sem", 1).acquire(1);
    assert!(is_waiting(&mut waiting));
    let session = client.session_id().unwrap();
    shared().expire(session).unwrap();
    assert!(eventually(TIMEOUT, || client.session_id().unwrap() != session));
    assert!(held.is_held() && is_waiting(&mut waiting));
    held.release().wait().unwrap();
    assert!(granted(&mut waiting).is_held());
}
