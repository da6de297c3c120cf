//! The requests with which a mutex passes from one task of a client to the next. `succession.rs` tests that it does so correctly.

use std::sync::mpsc;
use std::time::{Duration, Instant};

use crate::succession::queue;
use crate::support::{Sandbox, TIMEOUT, granted, while_paused};
use zkcoord::{AcquireOptions, Guard, Mutex, Op};
use zkcoord_testkit::{self as kit};

/// The code of the request that removes watches.
const REMOVE_WATCHES: i32 = 18;

/// The time after which a waiter behind its own client watches its node.
const WATCH_AFTER: Duration = Duration::from_millis(250);

#[test]
#[ignore = "needs a quiet machine"]
fn timed_a_cycle_beside_other_tasks_of_the_client_costs_two_requests() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.client_through(&proxy);
    client.mutex("/lock").acquire().wait().unwrap().release().wait().unwrap();

    proxy.clear_frames();
    let start = Instant::now();
    let (holder, mut waiters) = queue(&sandbox, &client, 3);
    holder.release().wait().unwrap();
    for waiter in &mut waiters {
        granted(waiter).release().wait().unwrap();
    }
    let mut frames = proxy.frames();
    frames.retain(|frame| frame.path != Some(sandbox.path("/none")));
    use kit::Op::{Create, Delete, GetChildren, GetData, Multi};
    let sent = [Create, Multi, Delete, GetChildren, GetData]
        .map(|op| frames.iter().filter(|frame| frame.is_request(op)).count());
    // The holder lists the directory, and so does the next one, which might have been the first.
    assert_eq!(sent[..4], [4, 3, 1, 2]);
    assert!(sent[4] == 0 || start.elapsed() >= WATCH_AFTER, "a waiter has watched its node too soon");
}

/// Lets each thread acquire the lock `turns` times without a pause, and returns the number of requests for each time that the lock was
/// acquired. The requests are those of the clients behind the proxy.
fn cost_of_turns(proxy: &kit::Proxy, threads: &[&Mutex], turns: usize) -> f64 {
    proxy.clear_frames();
    std::thread::scope(|scope| {
        for mutex in threads {
            scope.spawn(|| {
                for _ in 0..turns {
                    mutex.acquire().timeout(TIMEOUT).wait().unwrap().release().wait().unwrap();
                }
            });
        }
    });
    assert_no_watch_removed(proxy);
    proxy.frames().iter().filter(|frame| frame.is_request(kit::Op::Any)).count() as f64
        / (turns * threads.len()) as f64
}

fn assert_no_watch_removed(proxy: &kit::Proxy) {
    let is_removal = |frame: &kit::Frame| frame.is_request(kit::Op::Any) && frame.code == REMOVE_WATCHES;
    assert!(!proxy.frames().iter().any(is_removal), "the deletion of a node ends its watch");
}

#[test]
fn a_waiter_that_gets_the_lock_while_it_sets_its_watch_does_not_remove_it() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.client_through(&proxy);
    for _ in 0..4 {
        let holder = client.mutex("/lock").acquire().timeout(TIMEOUT).wait().unwrap();
        // Released at once, so that the guard sets no watch of its own.
        client.mutex("/lock").acquire().on_done(drop);
        sandbox.await_children("/lock", 2);
        // Answered behind the waiter's create, so the waiter has its seat by then.
        client.counter("/other").get().wait().unwrap();
        proxy.hold_replies(true);
        proxy.clear_frames();
        drop(holder);
        // On a busy machine, the waiter has set its watch before the release.
        let is_watching =
            |frames: &[kit::Frame]| frames.iter().any(|frame| frame.is_request(kit::Op::GetData));
        let _in_time = proxy.wait_for(Duration::from_millis(400), is_watching);
        proxy.hold_replies(false);
        sandbox.await_children("/lock", 0);
        assert_no_watch_removed(&proxy);
    }
}

/// Python and Node pass options with every call.
#[test]
#[ignore = "needs a quiet machine"]
fn timed_options_that_do_not_ask_for_the_position_cost_no_requests() {
    const CALLS: usize = 40;
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.client_through(&proxy);
    let (mutex, semaphore) = (client.mutex("/lock"), client.semaphore("/permits", 4));
    let locks: [&dyn Fn() -> Op<Guard>; 2] = [&|| mutex.acquire(), &|| semaphore.acquire(1)];
    for (acquire, limit) in locks.into_iter().zip([3, 4]) {
        // The directories exist then.
        acquire().wait().unwrap().release().wait().unwrap();
        for options in [AcquireOptions::new(), AcquireOptions::new().max_hold(TIMEOUT)] {
            let (sender, served) = mpsc::channel();
            while_paused(&client, || {
                proxy.clear_frames();
                for sender in vec![sender; CALLS] {
                    acquire()
                        .options(options.clone())
                        .on_done(move |guard| drop(sender.send(guard.map(drop))));
                }
            });
            (0..CALLS).for_each(|_| served.recv_timeout(TIMEOUT).unwrap().unwrap());
            let requests = proxy.frames().iter().filter(|frame| frame.is_request(kit::Op::Any)).count();
            assert!(requests < limit * CALLS, "{options:?}: {requests}");
        }
    }
}

#[test]
#[ignore = "needs a quiet machine"]
fn timed_threads_that_take_turns_cost_one_request_each_time() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let mutex = sandbox.client_through(&proxy).mutex("/lock");
    mutex.acquire().wait().unwrap().release().wait().unwrap();
    // With a request for each release and each place in the queue there are twice as many.
    let cost = cost_of_turns(&proxy, &[&mutex; 8], 50);
    assert!(cost < 1.75, "{cost}");
    assert!(sandbox.children("/lock").is_empty());
}

#[test]
#[ignore = "needs two idle processors: the saving depends on how soon a thread comes back"]
fn timed_long_threads_of_several_clients_get_the_lock_in_a_row_for_fewer_requests() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let mutexes: Vec<_> = (0..4).map(|_| sandbox.client_through(&proxy).mutex("/lock")).collect();
    let threads: Vec<_> = mutexes.iter().cycle().take(16).collect();
    mutexes[0].acquire().wait().unwrap().release().wait().unwrap();
    // Without that it is six requests.
    let cost = cost_of_turns(&proxy, &threads, 100);
    assert!(cost < 5.5, "{cost}");
    assert!(sandbox.children("/lock").is_empty());
}
