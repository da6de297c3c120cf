//! A waiter keeps its place through an outage that ends its lease, as long as its session lives.

use crate::support::{OUTLASTING_SESSION, Sandbox, TIMEOUT, granted, is_waiting};
use zkcoord::{Client, Guard, Loss, Op};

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
