//! A counter that several clients add to, as in a web service: what an add costs.

use std::time::Instant;

use crate::support::{Sandbox, TIMEOUT, all_at_once, is_waiting, started};
use zkcoord::Client;
use zkcoord_testkit::{Op, Proxy};

fn add(client: &Client, n: i64) -> i64 {
    client.counter("/c").add(n).timeout(TIMEOUT).wait().unwrap()
}

fn writes(proxy: &Proxy) -> usize {
    proxy.frames().iter().filter(|frame| frame.is_request(Op::Multi)).count()
}

#[test]
fn a_retry_takes_the_callers_that_came_meanwhile_in_their_order() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let (client, rival) = (sandbox.client_through(&proxy), sandbox.client());
    let version = || sandbox.observer.exists(&sandbox.path("/c")).unwrap().unwrap().version;
    assert_eq!((add(&client, 1), add(&rival, 100)), (1, 101));
    let (counter, before) = (client.counter("/c"), version());
    proxy.clear_frames();
    proxy.hold_replies(true);
    let mut adds = started([counter.add(1)]);
    assert!(proxy.wait_for(TIMEOUT, |frames| frames.iter().any(|frame| frame.is_request(Op::Multi))));
    adds.extend(started([counter.add(2)]));
    drop(started([counter.add(1000)]));
    let mut swaps = [counter.compare_and_set(101, 0), counter.compare_and_set(104, 10)];
    assert!(swaps.iter_mut().all(is_waiting));
    adds.extend(started([counter.add(3)]));
    proxy.hold_replies(false);
    assert_eq!(all_at_once(adds), [102, 104, 13]);
    assert_eq!(all_at_once(swaps.into()), [false, true]);
    assert_eq!(version(), before + 1, "all calls share one write");
}

#[test]
fn quiet_clients_that_take_turns_send_no_write_that_is_refused() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let clients = [sandbox.client_through(&proxy), sandbox.client_through(&proxy)];
    for turn in 0..10 {
        // By then each client has seen a write refused.
        if turn == 4 {
            proxy.clear_frames();
        }
        let began = Instant::now();
        assert_eq!(add(&clients[turn % 2], 1), turn as i64 + 1);
        // The pause is measured in round trips, and the add took at least one.
        std::thread::sleep(began.elapsed() * 5);
    }
    assert_eq!(writes(&proxy), 6);
}
