//! A waiter keeps its place through an outage that ends its lease, unless its session expires or its server stays slow.

use std::thread;
use std::time::Duration;

use crate::support::{OUTLASTING_SESSION, Sandbox, TIMEOUT, granted, is_waiting};
use zkcoord::{Client, Guard, Loss, Op};
use zkcoord_testkit::Op as Request;

/// The directories in which the waiters of a lock queue, and a way to acquire it.
type Lock = (&'static str, fn(&Client) -> Op<Guard>);

const LOCKS: [Lock; 6] = [
    ("/mutex", |client| client.mutex("/mutex").acquire()),
    ("/handoff", |client| client.mutex("/handoff").handoff(4).acquire()),
    ("/write", |client| client.rw_lock("/write").write().acquire()),
    ("/election", |client| client.election("/election").campaign()),
    ("/semaphore/locks", |client| client.semaphore("/semaphore", 1).acquire(1)),
    ("/multi/a", |client| client.multi_mutex(["/multi/a", "/multi/b"]).acquire()),
];

#[test]
fn the_first_waiter_stays_the_first_when_its_lease_ends() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let (holder, second) = (sandbox.client(), sandbox.client());
    let first = sandbox.client_with(&proxy.address(), OUTLASTING_SESSION);
    // Of several locks only the last is taken, so that the first waiter holds the others.
    let mut held: Vec<_> = LOCKS[..5].iter().map(|(_, acquire)| granted(&mut acquire(&holder))).collect();
    held.push(granted(&mut holder.mutex("/multi/b").acquire()));
    sandbox.await_children("/semaphore/locks", 0);
    let queue = |client| {
        LOCKS.map(|(directory, acquire)| {
            let (before, mut waiting) = (sandbox.children(directory).len(), acquire(client));
            assert!(is_waiting(&mut waiting));
            sandbox.await_children(directory, before + 1);
            waiting
        })
    };
    let (firsts, seconds) = (queue(&first), queue(&second));

    let (session, leased) = (first.session_id().unwrap(), granted(&mut first.mutex("/leased").acquire()));
    proxy.stall(true);
    assert_eq!(leased.lost().timeout(TIMEOUT).wait().unwrap(), Loss::LeaseEnded);
    proxy.stall(false);
    drop(leased);
    sandbox.await_children("/leased", 0);
    assert_eq!(first.session_id().unwrap(), session, "the session lives");

    drop(held);
    for (((directory, _), mut first), mut second) in LOCKS.into_iter().zip(firsts).zip(seconds) {
        let guard = first.wait_for(TIMEOUT).unwrap_or_else(|| panic!("{directory}: overtaken")).unwrap();
        assert!(guard.is_held() && is_waiting(&mut second), "{directory}");
        drop(guard);
        assert!(granted(&mut second).is_held());
    }
}

#[test]
fn a_client_at_a_slow_server_keeps_only_the_locks_that_it_is_using() {
    let sandbox = Sandbox::new();
    let (proxy, healthy) = (sandbox.proxy(), sandbox.client());
    let slow = sandbox.client_with(&proxy.address(), OUTLASTING_SESSION);
    let session = slow.session_id().unwrap();
    // The client learns this node's number only from a list.
    slow.value("/recovered").set("").timeout(TIMEOUT).wait().unwrap();
    let rule = proxy.swallow_reply(Request::Create, 1);
    let _recovered = granted(&mut slow.mutex("/recovered").acquire());
    assert_eq!(rule.fired(), 1);
    let mut held: Vec<_> = LOCKS[..5].iter().map(|(_, acquire)| granted(&mut acquire(&healthy))).collect();
    held.push(granted(&mut healthy.mutex("/multi/b").acquire()));
    sandbox.await_children("/semaphore/locks", 0);
    let waiters = LOCKS.map(|(directory, acquire)| {
        let (before, mut waiting) = (sandbox.children(directory).len(), acquire(&slow));
        assert!(is_waiting(&mut waiting));
        sandbox.await_children(directory, before + 1);
        waiting
    });
    sandbox.await_children("/multi/b", 2);
    let [released, told, untold] =
        ["/released", "/told", "/untold"].map(|path| granted(&mut slow.mutex(path).acquire()));
    let _member = slow.group("/group").join("slow", "").timeout(TIMEOUT).wait().unwrap();

    // A round trip takes longer than the silence that ends a connection, so this create is never confirmed.
    proxy.delay(OUTLASTING_SESSION / 6);
    let mut unconfirmed = slow.mutex("/write").acquire();
    assert!(is_waiting(&mut unconfirmed));
    assert_eq!(told.lost().timeout(TIMEOUT).wait().unwrap(), Loss::LeaseEnded);
    drop((released, told, held));

    let take = |acquire: Op<Guard>| acquire.timeout(TIMEOUT * 2).wait().unwrap();
    let held = LOCKS.map(|(_, acquire)| take(acquire(&healthy)));
    drop(["/released", "/told"].map(|path| take(healthy.mutex(path).acquire())));
    sandbox.await_children("/group", 0);
    assert_eq!(sandbox.children("/untold").len(), 1);
    drop((untold, unconfirmed));
    sandbox.await_children("/untold", 0);
    assert_eq!(sandbox.children("/recovered").len(), 1);

    proxy.delay(Duration::ZERO);
    sandbox.await_children("/group", 1);
    for (mut waiting, guard) in waiters.into_iter().zip(held) {
        assert!(is_waiting(&mut waiting), "a second holder of {}", guard.node());
        drop(guard);
        let guard = granted(&mut waiting);
        for (node, _) in guard.tokens().unwrap() {
            let (directory, name) = node.rsplit_once('/').unwrap();
            assert!(sandbox.children(directory).iter().any(|child| child == name), "{node} is gone");
        }
    }
    assert_eq!(slow.session_id().unwrap(), session);
}

#[test]
fn a_released_lock_is_freed_although_no_connection_to_a_slow_server_lasts() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let slow = sandbox.client_with(&proxy.address(), OUTLASTING_SESSION);
    let guard = granted(&mut slow.mutex("/lock").acquire());
    proxy.delay(OUTLASTING_SESSION / 6);
    guard.lost().timeout(TIMEOUT).wait().unwrap();
    drop(guard);
    let healthy = sandbox.client();
    let mut rival = healthy.mutex("/lock").acquire().timeout(TIMEOUT * 3);
    while rival.wait_for(OUTLASTING_SESSION * 2).map(Result::unwrap).is_none() {
        proxy.cut();
    }
}

/// A link to a slow server may not last until a retry.
#[test]
fn a_lock_that_is_released_in_an_outage_is_deleted_by_one_request() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.client_with(&proxy.address(), OUTLASTING_SESSION);
    let guard = granted(&mut client.mutex("/lock").acquire());
    proxy.delay(OUTLASTING_SESSION / 6);
    proxy.cut();
    // Outlasts the lease without looking at the guard.
    thread::sleep(OUTLASTING_SESSION);
    guard.release().timeout(TIMEOUT).wait().unwrap();
    proxy.delay(Duration::ZERO);
    sandbox.await_children("/lock", 0);
    let mut writes = proxy.frames();
    writes.retain(|frame| frame.is_request(Request::Delete) || frame.is_request(Request::Multi));
    writes.retain(|frame| frame.path == Some(sandbox.path(guard.node())));
    assert_eq!(writes.len(), 1, "{writes:?}");
}
