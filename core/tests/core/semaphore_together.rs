//! Callers of one client that get their permits in one transaction.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use crate::support::{
    OUTLASTING_SESSION, Sandbox, TIMEOUT, all_at_once, is_waiting, settle, started, while_paused,
};
use zkcoord::{Client, Guard, Op as Pending};
use zkcoord_testkit::{Direction, Op, eventually};

/// Each alone takes six requests.
#[test]
#[ignore = "needs a quiet machine"]
fn timed_callers_of_one_client_get_their_permits_together() {
    const PERMITS: usize = 16 * 20;
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let semaphore = sandbox.client_through(&proxy).semaphore("/sem", 4);
    semaphore.acquire(1).wait().unwrap().release().wait().unwrap();

    proxy.clear_frames();
    std::thread::scope(|scope| {
        for _ in 0..16 {
            scope.spawn(|| {
                for _ in 0..PERMITS / 16 {
                    semaphore.acquire(1).timeout(TIMEOUT).wait().unwrap().release().wait().unwrap();
                }
            });
        }
    });
    let requests = proxy.frames().iter().filter(|frame| frame.direction == Direction::ToServer).count();
    assert!(requests < 5 * PERMITS, "{requests}");
    sandbox.await_children("/sem/leases", 0);
    sandbox.await_children("/sem/locks", 0);
}

#[test]
fn permits_for_several_callers_are_granted_once_and_in_order() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let (client, other) = (sandbox.client_through(&proxy), sandbox.client());
    for lost in ["nothing", "reply", "request", "caller"] {
        let all = other.semaphore("/sem", 4).acquire(4).timeout(TIMEOUT).wait().unwrap();
        let mut waiting = Vec::new();
        for (number, wanted) in [1, 1, 2, 1].into_iter().enumerate() {
            let mut acquiring = client.semaphore("/sem", 4).acquire(wanted).timeout(TIMEOUT);
            assert!(acquiring.wait_for(Duration::from_millis(1)).is_none());
            sandbox.await_children("/sem/locks", number + 1);
            settle(&client);
            waiting.push(acquiring);
        }
        // By then the permits are counted, and the first caller watches its node.
        assert!(waiting[3].wait_for(Duration::from_millis(300)).is_none());
        let rule = match lost {
            "reply" => Some(proxy.swallow_reply(Op::Multi, 1)),
            "request" => Some(proxy.swallow_request(Op::Multi, 1)),
            _ => None,
        };
        if lost == "caller" {
            drop(waiting.remove(1));
        }
        let callers = waiting.len();
        all.release().wait().unwrap();
        let mut last = waiting.pop().unwrap();
        let guards: Vec<_> = waiting.iter_mut().map(|one| one.wait_for(TIMEOUT).unwrap().unwrap()).collect();
        assert!(
            guards.iter().all(Guard::is_held) && guards.is_sorted_by(|a, b| a.token() < b.token()),
            "{lost}"
        );
        if callers == 4 {
            assert!(is_waiting(&mut last), "all permits are held");
            assert_eq!(sandbox.children("/sem/leases").len(), 4, "{lost}");
        }
        drop(guards);
        last.wait_for(TIMEOUT).unwrap().unwrap().release().wait().unwrap();
        assert!(rule.is_none_or(|rule| rule.fired() == 1), "{lost}");
        sandbox.await_children("/sem/leases", 0);
        sandbox.await_children("/sem/locks", 0);
    }
}

/// Returns two callers of one client at the gate, who want one and two of three permits, and the guard of all three.
fn two_callers(sandbox: &Sandbox, client: &Client) -> (Guard, [Pending<Guard>; 2]) {
    let all = sandbox.client().semaphore("/sem", 3).acquire(3).wait().unwrap();
    let mut callers = [1, 2].map(|wanted| client.semaphore("/sem", 3).acquire(wanted).timeout(TIMEOUT));
    for (number, caller) in callers.iter_mut().enumerate() {
        assert!(is_waiting(caller));
        sandbox.await_children("/sem/locks", number + 1);
        settle(client);
    }
    // The first one watches its node by then.
    std::thread::sleep(Duration::from_millis(400));
    (all, callers)
}

#[test]
fn permits_for_another_caller_arrive_after_a_lost_connection() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.client_through(&proxy);
    let (all, callers) = two_callers(&sandbox, &client);
    proxy.clear_frames();
    // The answer takes so long that it can be held.
    proxy.delay(Duration::from_millis(500));
    all.release().wait().unwrap();
    assert!(proxy.wait_for(TIMEOUT, |frames| frames.iter().any(|frame| frame.is_request(Op::Multi))));
    proxy.hold_replies(true);
    sandbox.await_children("/sem/locks", 0);
    sandbox.await_children("/sem/leases", 3);
    // Neither the answer nor the end of the first caller's node at the gate has arrived.
    proxy.cut();
    proxy.delay(Duration::ZERO);
    proxy.hold_replies(false);
    let guards = callers.map(|mut caller| caller.wait_for(TIMEOUT).unwrap().unwrap());
    assert!(guards.iter().all(Guard::is_held));
    assert_eq!(sandbox.children("/sem/leases").len(), 3);
    drop(guards);
    sandbox.await_children("/sem/leases", 0);
    sandbox.await_children("/sem/locks", 0);
}

#[test]
fn a_caller_that_gives_up_while_it_gets_permits_for_another_leaves_them_to_it() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.client_through(&proxy);
    let (all, [first, mut second]) = two_callers(&sandbox, &client);
    let mut last = sandbox.client().semaphore("/sem", 3).acquire(3).timeout(2 * TIMEOUT);
    assert!(is_waiting(&mut last));
    sandbox.await_children("/sem/locks", 3);
    proxy.clear_frames();
    proxy.delay(Duration::from_millis(60));
    all.release().wait().unwrap();
    assert!(proxy.wait_for(TIMEOUT, |frames| frames.iter().any(|frame| frame.is_request(Op::Multi))));
    drop(first);
    let guard = second.wait_for(TIMEOUT).unwrap().unwrap();
    sandbox.await_children("/sem/leases", 2);
    assert!(is_waiting(&mut last), "in the order of arrival");
    guard.release().wait().unwrap();
    last.wait_for(TIMEOUT).unwrap().unwrap().release().wait().unwrap();
    sandbox.await_children("/sem/leases", 0);
    sandbox.await_children("/sem/locks", 0);
}

#[test]
fn callers_do_not_wait_for_each_other_after_an_outage_longer_than_the_lease() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.client_with(&proxy.address(), OUTLASTING_SESSION);
    let probe = client.mutex("/probe").acquire().wait().unwrap();
    let (all, callers) = two_callers(&sandbox, &client);
    let rule = proxy.swallow_request(Op::Multi, 1);
    all.release().wait().unwrap();
    assert!(rule.wait_fired(TIMEOUT));
    proxy.stall(true);
    assert!(eventually(TIMEOUT, || !probe.is_held()), "the lease has ended");
    proxy.stall(false);
    let guards = callers.map(|mut caller| caller.wait_for(TIMEOUT).unwrap().unwrap());
    drop(guards);
    sandbox.await_children("/sem/leases", 0);
    sandbox.await_children("/sem/locks", 0);
}

/// A caller may give up at the moment when another gets its permits for it.
#[test]
fn impatient_callers_of_one_client_leave_nothing() {
    let sandbox = Sandbox::new();
    let semaphore = sandbox.client().semaphore("/sem", 5);
    let held = AtomicUsize::new(0);
    std::thread::scope(|scope| {
        for thread in 0..12 {
            let (semaphore, held) = (&semaphore, &held);
            scope.spawn(move || {
                for round in 0..60 {
                    let wanted = 1 + (thread + round) % 3;
                    let patience = Duration::from_micros(((thread * 7 + round * 13) % 40 * 250) as u64);
                    let mut acquiring = semaphore.acquire(wanted);
                    let Some(guard) = acquiring.wait_for(patience) else { continue };
                    assert!(held.fetch_add(wanted, Ordering::SeqCst) + wanted <= 5);
                    held.fetch_sub(wanted, Ordering::SeqCst);
                    guard.unwrap().release().wait().unwrap();
                }
            });
        }
    });
    // The queue may be empty for a moment while creates are still in flight. This one waits behind them all.
    drop(semaphore.acquire(5).timeout(TIMEOUT).wait().unwrap());
    sandbox.await_children("/sem/leases", 0);
    sandbox.await_children("/sem/locks", 0);
}

#[test]
fn tries_get_free_permits_together() {
    const TRIES: usize = 100;
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.client_through(&proxy);
    let semaphore = client.semaphore("/sem", 2 * TRIES);
    let tries =
        while_paused(&client, || started((0..TRIES).map(|_| semaphore.try_acquire(1).timeout(TIMEOUT))));
    assert!(all_at_once(tries).iter().all(Option::is_some));
    let counts = proxy.frames().into_iter().filter(|frame| frame.direction == Direction::ToServer);
    let counts =
        counts.filter(|frame| frame.path.as_ref().is_some_and(|path| path.ends_with("/leases"))).count();
    assert!(counts < TRIES / 4, "the permits were counted {counts} times");
}
