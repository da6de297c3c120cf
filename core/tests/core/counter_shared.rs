//! A counter that several clients add to, as in a web service: what an add costs.

use crate::support::{Sandbox, TIMEOUT, all_at_once, is_waiting, started};
use zkcoord::Client;
use zkcoord_testkit::Op;

fn add(client: &Client, n: i64) -> i64 {
    client.counter("/c").add(n).timeout(TIMEOUT).wait().unwrap()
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
