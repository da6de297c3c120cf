//! The multi-mutex, which acquires several mutexes as one, against a real server.

use std::time::Duration;

use crate::support::{Sandbox, TIMEOUT, granted, is_waiting, settle, started};
use zkcoord::{AcquireOptions, Client, ErrorCode, Loss};
use zkcoord_testkit::{Direction, Op, shared};

#[test]
fn all_locks_are_acquired_and_released() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let locks = client.multi_mutex(["/b", "/a", "/b", "/c"]);
    assert_eq!(locks.paths().unwrap(), ["/a", "/b", "/c"]);
    let guard = locks.acquire().wait().unwrap();
    assert!(guard.is_held());
    let tokens = guard.tokens().unwrap().into_iter().map(|(_, token)| token);
    assert!(tokens.eq(["/a", "/b", "/c"].map(|path| guard.token_of(path).unwrap())));
    assert_eq!(guard.token_of("/d").unwrap_err().code(), ErrorCode::InvalidArgument);
    for path in ["/a", "/b", "/c"] {
        assert_eq!(sandbox.children(path).len(), 1);
        assert!(client.mutex(path).try_acquire().wait().unwrap().is_none());
    }
    guard.release().wait().unwrap();
    for path in ["/a", "/b", "/c"] {
        assert!(sandbox.children(path).is_empty());
    }
}

#[test]
fn no_lock_is_kept_if_one_cannot_be_acquired() {
    let sandbox = Sandbox::new();
    let taken = sandbox.client().mutex("/b").acquire().wait().unwrap();
    let locks = sandbox.client().multi_mutex(["/a", "/b", "/c"]);
    assert!(locks.try_acquire().wait().unwrap().is_none());
    sandbox.await_children("/a", 0);
    sandbox.await_children("/b", 1);
    let error = locks.acquire().timeout(Duration::from_millis(300)).wait().unwrap_err();
    assert_eq!(error.code(), ErrorCode::Timeout);
    assert!(error.message().contains("/a, /b, /c"), "{error}");
    sandbox.await_children("/a", 0);
    sandbox.await_children("/b", 1);
    let mut waiting = locks.acquire();
    assert!(waiting.wait_for(Duration::from_millis(1)).is_none());
    sandbox.await_children("/b", 2);
    drop(waiting);
    sandbox.await_children("/a", 0);
    sandbox.await_children("/b", 1);
    drop(taken);
}

#[test]
fn opposite_orders_of_the_paths_do_not_deadlock() {
    let sandbox = Sandbox::new();
    std::thread::scope(|scope| {
        for paths in [["/a", "/b"], ["/b", "/a"]] {
            let client = sandbox.client();
            scope.spawn(move || {
                for _ in 0..50 {
                    let guard = client.multi_mutex(paths).acquire().timeout(TIMEOUT).wait().unwrap();
                    guard.release().wait().unwrap();
                }
            });
        }
    });
}

#[test]
fn the_loss_of_one_is_the_loss_of_all() {
    let sandbox = Sandbox::new();
    let guard = sandbox.client().multi_mutex(["/a", "/b"]).acquire().wait().unwrap();
    let (sender, receiver) = std::sync::mpsc::channel();
    guard.on_lost(move |loss| sender.send(loss).unwrap()).unwrap();
    let name = sandbox.children("/b").remove(0);
    sandbox.observer.delete(&sandbox.path(&format!("/b/{name}"))).unwrap();
    assert_eq!(guard.lost().timeout(TIMEOUT).wait().unwrap(), Loss::NodeDeleted);
    assert_eq!(receiver.recv_timeout(TIMEOUT).unwrap(), Loss::NodeDeleted);
    assert!(!guard.is_held());
    assert_eq!(guard.create("/x", b"").wait().unwrap_err().code(), ErrorCode::LockLost);
    drop(guard);
    sandbox.await_children("/a", 0);
    assert!(receiver.recv_timeout(Duration::from_millis(100)).is_err(), "reported once");
}

#[test]
fn no_paths_and_invalid_paths_are_refused() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    for locks in [client.multi_mutex(["/a", "b"]), client.multi_mutex(Vec::<String>::new())] {
        let error = locks.acquire().wait().unwrap_err();
        assert_eq!(error.code(), ErrorCode::InvalidArgument);
        assert!(error.message().starts_with("paths "), "{error}");
    }
}

#[test]
fn tokens_grow_on_every_path() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let of_b = client.mutex("/b").acquire().wait().unwrap();
    let mut both = client.multi_mutex(["/a", "/b"]).acquire();
    assert!(both.wait_for(Duration::from_millis(1)).is_none());
    sandbox.await_children("/b", 2);
    // Queues on /a before the multi-mutex holds /b.
    let mut next = client.mutex("/a").acquire();
    assert!(next.wait_for(Duration::from_millis(1)).is_none());
    sandbox.await_children("/a", 2);
    of_b.release().wait().unwrap();
    let both = both.wait_for(TIMEOUT).unwrap().unwrap();
    let tokens = both.tokens().unwrap();
    assert!(tokens[0].0.starts_with("/a/") && tokens[1].0.starts_with("/b/"), "{tokens:?}");
    assert_eq!(both.token(), tokens[0].1);
    assert!(tokens[1].1 > of_b.token());
    both.release().wait().unwrap();
    assert!(next.wait_for(TIMEOUT).unwrap().unwrap().token() > tokens[0].1);
}

#[test]
fn a_try_of_many_free_paths_takes_few_requests() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let locks = sandbox.client_through(&proxy).multi_mutex((0..600).map(|order| format!("/orders/{order}")));
    for paths in ["new", "known"] {
        proxy.clear_frames();
        let guard = locks.try_acquire().timeout(TIMEOUT).wait().unwrap().unwrap();
        let requests = proxy.frames().iter().filter(|frame| frame.direction == Direction::ToServer).count();
        assert!(requests < 60, "{paths}: {requests}");
        assert_eq!(guard.tokens().unwrap().len(), 600);
        guard.release().wait().unwrap();
    }
}

#[test]
fn a_try_of_eight_free_paths_sends_two_writes() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let locks = sandbox.client_through(&proxy).multi_mutex((0..8).map(|item| format!("/items/{item}")));
    // The second try sends the client's first multi-read, at which ZooKeeper 3.5 closes the connection.
    for _ in 0..2 {
        locks.try_acquire().timeout(TIMEOUT).wait().unwrap().unwrap().release().wait().unwrap();
    }
    proxy.clear_frames();
    let _guard = locks.try_acquire().timeout(TIMEOUT).wait().unwrap().unwrap();
    let creates =
        proxy.frames().into_iter().filter(|it| it.is_request(Op::Create) || it.is_request(Op::Multi));
    assert_eq!(creates.count(), 2);
}

#[test]
fn a_try_does_not_queue_beyond_a_path_that_is_held() {
    let sandbox = Sandbox::new();
    let (client, other) = (sandbox.client(), sandbox.client());
    let _held = granted(&mut other.mutex("/b").acquire());
    sandbox.observer.create(&sandbox.path("/c"), b"").unwrap();
    assert!(client.multi_mutex(["/a", "/b", "/c"]).try_acquire().timeout(TIMEOUT).wait().unwrap().is_none());
    assert_eq!(sandbox.observer.exists(&sandbox.path("/c")).unwrap().unwrap().cversion, 0);
}

#[test]
fn a_waiting_call_keeps_the_earlier_paths_and_no_later_one() {
    let sandbox = Sandbox::new();
    let other = sandbox.client();
    let [b, d] = ["/b", "/d"].map(|path| other.mutex(path).acquire().wait().unwrap());
    let mut behind_d = other.mutex("/d").acquire();
    assert!(is_waiting(&mut behind_d));
    // The queue of `/d` is too long now, but not when the call gets there.
    let locks = sandbox.client().multi_mutex(["/a", "/b", "/c", "/d"]);
    let mut waiting = locks.acquire().options(AcquireOptions::new().max_waiters(0));
    assert!(is_waiting(&mut waiting));
    for (path, nodes) in [("/a", 1), ("/b", 2), ("/c", 0), ("/d", 2)] {
        sandbox.await_children(path, nodes);
    }
    d.release().wait().unwrap();
    granted(&mut behind_d).release().wait().unwrap();
    b.release().wait().unwrap();
    assert_eq!(granted(&mut waiting).tokens().unwrap().len(), 4);
}

#[test]
#[ignore = "needs a quiet machine"]
fn timed_a_timeout_after_some_grants_is_no_outage() {
    const LIMIT: Duration = Duration::from_secs(1);
    for is_try in [true, false] {
        let sandbox = Sandbox::new();
        let proxy = sandbox.proxy();
        let client = sandbox.client_through(&proxy);
        let locks = client.multi_mutex((0..100).map(|order| format!("/orders/{order}")));
        // After this refusal, the client takes the paths in four rounds.
        let taken = locks.acquire().wait().unwrap();
        assert!(locks.try_acquire().wait().unwrap().is_none());
        taken.release().wait().unwrap();
        proxy.delay(LIMIT / 5);
        let error = match is_try {
            true => locks.try_acquire().timeout(LIMIT).wait().unwrap_err(),
            false => locks.acquire().timeout(LIMIT).wait().unwrap_err(),
        };
        assert!(error.code() == ErrorCode::Timeout && !error.is_unreachable(), "{error}");
    }
}

#[test]
fn one_of_two_simultaneous_tries_wins() {
    let sandbox = Sandbox::new();
    let clients = [sandbox.client(), sandbox.client()];
    // The last pairs overlap, and have different first paths.
    for sets in [[0..2, 0..2], [0..8, 0..8], [0..20, 0..20], [0..100, 1..3], [0..100, 1..100]] {
        let paths = |index: usize| sets[index].clone().map(|number| format!("/{number:02}"));
        let locks = [0, 1].map(|index| clients[index].multi_mutex(paths(index)));
        for round in 0..30 {
            let tries = started(locks.iter().map(|locks| locks.try_acquire().timeout(TIMEOUT)));
            let winners: Vec<_> = tries.into_iter().filter_map(|attempt| attempt.wait().unwrap()).collect();
            assert_eq!(winners.len(), 1, "{sets:?}, round {round}");
            winners[0].release().wait().unwrap();
            // On a loaded machine, the loser may return before it has left all queues.
            clients.iter().for_each(settle);
        }
    }
}

#[test]
fn waiting_calls_do_not_use_up_the_ephemeral_nodes() {
    // The shared path sorts first, or second.
    for first in ["/z", "/a"] {
        let sandbox = Sandbox::new();
        let taken = granted(&mut sandbox.client().mutex("/b").acquire());
        let hosts = format!("{}{}", shared().hosts(), sandbox.path(""));
        let client = Client::builder(hosts).max_ephemeral_bytes(40_000).connect().wait().unwrap();
        let paths = |batch| {
            (0..40)
                .map(move |item| format!("/items/{batch}-{item}"))
                .chain(["/b".into(), format!("{first}{batch}")])
        };
        let mut batches = started((0..30).map(|batch| client.multi_mutex(paths(batch)).acquire()));
        sandbox.await_children("/b", 31);
        assert!(batches.iter_mut().all(is_waiting));
        drop((batches, taken));
    }
}
