//! Options of an acquire: the length of the queue, the position in it, and the longest hold.

use std::sync::mpsc::{Receiver, channel};
use std::time::Duration;

use crate::support::{Sandbox, TIMEOUT, granted, is_waiting, settle, start_waiting};
use zkcoord::{AcquireOptions, Client, ErrorCode, Guard, Loss, Op, unique_owner};

/// Every lock, with the directory of its queue.
type Acquire = fn(&Client) -> Op<Guard>;

const LOCKS: [(&str, Acquire); 7] = [
    ("/mutex", |client| client.mutex("/mutex").acquire()),
    ("/handoff", |client| client.mutex("/handoff").handoff(9).acquire()),
    ("/reentrant", |client| client.reentrant_mutex("/reentrant").owned_by(unique_owner()).acquire()),
    ("/write", |client| client.rw_lock("/write").write().acquire()),
    ("/first", |client| client.multi_mutex(["/first", "/multi"]).acquire()),
    ("/semaphore/locks", |client| client.semaphore("/semaphore", 1).acquire(1)),
    ("/leader", |client| client.election("/leader").campaign()),
];

/// Returns options that allow so many waiters, and the positions that will be reported.
fn reporting(max_waiters: usize) -> (AcquireOptions, Receiver<usize>) {
    let (sender, positions) = channel();
    let report = move |position| sender.send(position).unwrap_or_default();
    (AcquireOptions::new().max_waiters(max_waiters).on_queued(report), positions)
}

#[test]
fn a_long_queue_is_refused_at_once_and_a_short_one_tells_the_position() {
    let sandbox = Sandbox::new();
    let [holding, waiting, other] = [sandbox.client(), sandbox.client(), sandbox.client()];
    for (directory, acquire) in LOCKS {
        let holder = acquire(&holding).wait().unwrap();
        // The permits of a semaphore have a directory of their own.
        sandbox.await_children(directory, usize::from(!directory.contains("semaphore")));
        let (options, positions) = reporting(0);
        let mut first = acquire(&waiting).options(options);
        assert!(is_waiting(&mut first));
        assert_eq!(positions.recv_timeout(TIMEOUT), Ok(1), "{directory}");
        let nodes = sandbox.children(directory).len();
        for client in [&waiting, &other] {
            let options = AcquireOptions::new().max_waiters(0);
            let refused = acquire(client).options(options).timeout(TIMEOUT).wait().unwrap_err();
            assert_eq!(refused.code(), ErrorCode::Timeout);
            assert!(
                refused.to_string().contains("the number of waiters is 1, and at most 0 may"),
                "{refused}"
            );
            sandbox.await_children(directory, nodes);

            let (options, positions) = reporting(1);
            let mut second = acquire(client).options(options);
            assert!(is_waiting(&mut second));
            assert_eq!(positions.recv_timeout(TIMEOUT), Ok(2), "{directory}");
            drop(second);
            sandbox.await_children(directory, nodes);
        }
        holder.release().wait().unwrap();
        drop(granted(&mut first));
    }
}

#[test]
fn the_position_is_reported_again_when_the_next_ahead_gives_up() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let mutex = client.mutex("/a");
    let holder = mutex.acquire().wait().unwrap();
    let mut next = mutex.acquire();
    assert!(is_waiting(&mut next));
    let (options, positions) = reporting(5);
    let mut last = mutex.acquire().options(options);
    assert!(is_waiting(&mut last));
    assert_eq!(positions.recv_timeout(TIMEOUT), Ok(2));
    drop(next);
    assert_eq!(positions.recv_timeout(TIMEOUT), Ok(1));
    holder.release().wait().unwrap();
    drop(granted(&mut last));
}

#[test]
fn only_contenders_that_exclude_a_reader_or_writer_count() {
    let sandbox = Sandbox::new();
    let lock = sandbox.client().rw_lock("/catalogue");
    let none = || AcquireOptions::new().max_waiters(0);
    let readers = [(); 3].map(|()| lock.read().acquire().options(none()).wait().unwrap());
    let mut writer = lock.write().acquire().options(none());
    assert!(is_waiting(&mut writer));
    assert!(lock.read().acquire().options(none()).wait().is_err());
    drop(readers);
    let writing = granted(&mut writer);
    // Readers that wait for the same writer get the lock together.
    let mut waiting = [(); 3].map(|()| lock.read().acquire().options(none()));
    assert!(waiting.iter_mut().all(is_waiting));
    drop(writing);
    let _reading = waiting.each_mut().map(granted);
}

#[test]
fn a_crowd_at_a_semaphore_is_no_queue_as_long_as_there_are_permits() {
    let sandbox = Sandbox::new();
    let semaphore = sandbox.client().semaphore("/permits", 20);
    let (sender, outcomes) = channel();
    let ask = |max_waiters: usize| {
        let sender = sender.clone();
        let options = AcquireOptions::new().max_waiters(max_waiters);
        semaphore.acquire(1).options(options).on_done(move |outcome| drop(sender.send(outcome)))
    };
    let next = || outcomes.recv_timeout(TIMEOUT).unwrap();
    let _first: Vec<_> = (0..15).map(|_| ask(0)).collect();
    let mut guards: Vec<_> = (0..15).map(|_| next().unwrap()).collect();
    // Five get a permit, one is first at the gate, two wait behind it, and two are refused.
    let _second: Vec<_> = (0..10).map(|_| ask(2)).collect();
    let (granted, refused): (Vec<_>, Vec<_>) = (0..7).map(|_| next()).partition(Result::is_ok);
    assert_eq!((granted.len(), refused.len()), (5, 2));
    sandbox.await_children("/permits/locks", 3);
    guards.truncate(12);
    let _rest: Vec<_> = (0..3).map(|_| next().unwrap()).collect();
}

#[test]
fn a_lock_is_given_up_after_max_hold_whatever_its_kind() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let guards = LOCKS.map(|(_, acquire)| {
        let options = AcquireOptions::new().max_hold(Duration::from_millis(200));
        acquire(&client).options(options).wait().unwrap()
    });
    for ((directory, _), guard) in LOCKS.iter().zip(&guards) {
        assert_eq!(guard.lost().timeout(TIMEOUT).wait().unwrap(), Loss::HeldTooLong, "{directory}");
    }
    let never = AcquireOptions::new().max_hold(Duration::ZERO);
    let error = client.mutex("/mutex").acquire().options(never).wait().unwrap_err();
    assert_eq!(error.argument().unwrap().name(), "max_hold");
}

#[test]
fn a_long_queue_of_one_client_gives_exact_refusals_and_tells_the_next_in_line() {
    const WAITERS: usize = 150;
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let mutex = client.mutex("/a");
    let holder = mutex.acquire().wait().unwrap();
    let mut waiting = start_waiting(&mutex, WAITERS);
    sandbox.await_children("/a", 1 + WAITERS);
    settle(&client);
    let mut reports = Vec::new();
    for position in [WAITERS + 1, WAITERS + 2] {
        let (options, positions) = reporting(position - 1);
        waiting.push(mutex.acquire().options(options));
        assert!(waiting.last_mut().is_some_and(is_waiting));
        assert_eq!(positions.recv_timeout(TIMEOUT), Ok(position));
        reports.push(positions);
    }
    let refused = mutex.acquire().options(reporting(WAITERS + 1).0).timeout(TIMEOUT).wait().unwrap_err();
    assert!(refused.message().contains(&format!("the number of waiters is {}", WAITERS + 2)), "{refused}");
    drop(holder);
    waiting.iter_mut().for_each(|call| drop(granted(call)));
    for positions in reports {
        assert!(std::iter::from_fn(|| positions.recv_timeout(TIMEOUT).ok()).any(|position| position == 1));
    }
}
