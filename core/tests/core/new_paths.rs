//! A lock for each order and a counter for each user: what new paths cost.

use std::ops::Range;

use crate::support::{Sandbox, TIMEOUT, all_at_once, outcomes_at_once, started, while_paused};
use zkcoord::{Client, ErrorCode, Guard};
use zkcoord_testkit::{Op, Proxy, ZooKeeper};

/// ZooKeeper's permission bits.
const ALL: i32 = 31;
const WRITE: i32 = 2;
const CREATE: i32 = 4;

fn setup() -> (Sandbox, Proxy, Client) {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.client_with(&proxy.address(), 2 * TIMEOUT);
    (sandbox, proxy, client)
}

fn requests(proxy: &Proxy) -> usize {
    let frames = proxy.frames();
    let count = |op| frames.iter().filter(|frame| frame.is_request(op)).count();
    count(Op::Any) - count(Op::Ping) - count(Op::Heartbeat)
}

/// Returns the median cost of a call. The first calls cost more, and so may one in each second.
fn usual_cost(proxy: &Proxy, call: impl Fn(usize)) -> usize {
    let cost = |number| {
        proxy.clear_frames();
        call(number);
        requests(proxy)
    };
    let mut costs: Vec<_> = (0..41).map(cost).collect();
    costs.sort_unstable();
    costs[20]
}

fn done<T: Send + 'static>(op: zkcoord::Op<T>) -> T {
    op.timeout(TIMEOUT).wait().unwrap()
}

fn cycle(client: &Client, path: &str) {
    done(done(client.mutex(path).acquire()).release());
}

fn lock_orders(client: &Client, orders: Range<usize>, suffix: &str) {
    for orders in Vec::from_iter(orders).chunks(100) {
        let acquire = |order| client.mutex(format!("/orders/{order}{suffix}")).acquire();
        let guards = all_at_once(orders.iter().map(acquire).collect());
        all_at_once(guards.iter().map(Guard::release).collect());
    }
}

#[test]
fn a_lock_on_a_new_path_costs_two_requests() {
    let (sandbox, proxy, client) = setup();
    assert_eq!(usual_cost(&proxy, |order| cycle(&client, &format!("/orders/{order}"))), 2);
    assert_eq!(usual_cost(&proxy, |user| cycle(&client, &format!("/users/{user}/lock"))), 2);
    let guard = done(client.mutex("/orders/last").acquire());
    let stat = sandbox.observer.exists(&sandbox.path(guard.node())).unwrap().unwrap();
    assert_eq!(guard.token(), stat.czxid as u64);
}

#[test]
fn a_reused_lock_among_new_ones_costs_no_more_than_alone() {
    let (sandbox, proxy, client) = setup();
    sandbox.observer.create_all(&sandbox.path("/orders/all")).unwrap();
    let both = |order: usize| {
        lock_orders(&client, 10 * order..10 * (order + 1), "");
        proxy.clear_frames();
        cycle(&client, "/orders/all");
    };
    assert_eq!(usual_cost(&proxy, both), 3);
}

#[test]
fn a_lock_that_is_wrongly_expected_to_be_new_is_not_granted_twice() {
    let sandbox = Sandbox::new();
    let (client, other) = (sandbox.client(), sandbox.client());
    lock_orders(&client, 0..20, "");
    let path = |order| format!("/orders/{order}");
    let _held = all_at_once((20..60).step_by(4).map(|order| other.mutex(path(order)).acquire()).collect());
    assert!(done(client.mutex(path(20)).try_acquire()).is_none());
    let tries = (21..60).map(|order| client.mutex(path(order)).try_acquire().timeout(TIMEOUT));
    for (order, guard) in (21..).zip(all_at_once(while_paused(&client, || started(tries)))) {
        assert_eq!(guard.is_none(), order % 4 == 0, "{order}");
    }
}

#[test]
fn a_wrong_guess_needs_no_permission_on_the_parent() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    sandbox.observer.create_all(&sandbox.path("/orders/old")).unwrap();
    lock_orders(&client, 0..20, "");
    sandbox.observer.set_permissions(&sandbox.path("/orders"), ALL & !CREATE).unwrap();
    cycle(&client, "/orders/old");
    let refused = client.mutex("/orders/new").acquire().timeout(TIMEOUT).wait();
    assert_eq!(refused.unwrap_err().code(), ErrorCode::NotAuthorized);
}

#[test]
fn a_lost_response_on_a_new_path_leaves_one_node() {
    let (sandbox, proxy, client) = setup();
    lock_orders(&client, 0..20, "");
    let rule = proxy.swallow_reply(Op::Multi, 1);
    let _guard = done(client.mutex("/orders/new").acquire());
    assert_eq!((rule.fired(), sandbox.children("/orders/new").len()), (1, 1));
}

#[test]
fn a_client_leaves_idle_directories_to_the_server() {
    let zookeeper =
        ZooKeeper::builder().java_option("-Dznode.container.checkIntervalMs=3600000").start().unwrap();
    let sandbox = Sandbox::on(&zookeeper);
    lock_orders(&sandbox.client_with(&zookeeper.hosts(), 2 * TIMEOUT), 0..2000, "/lock");
    assert_eq!(sandbox.children("/orders").len(), 2000);
}

fn add_to_all(client: &Client) -> Vec<zkcoord::Op<i64>> {
    while_paused(client, || started((0..64).map(|user| client.counter(format!("/hits/{user}")).add(1))))
}

#[test]
fn adds_to_different_counters_share_requests() {
    let (_sandbox, proxy, client) = setup();
    assert_eq!(all_at_once(add_to_all(&client)), [1; 64]);
    proxy.clear_frames();
    assert_eq!(all_at_once(add_to_all(&client)), [2; 64]);
    assert!(requests(&proxy) <= 16, "{}", requests(&proxy));
    let rule = proxy.swallow_reply(Op::Multi, 2);
    assert_eq!(all_at_once(add_to_all(&client)), [3; 64]);
    assert_eq!(rule.fired(), 1);
    assert_eq!(all_at_once(add_to_all(&client)), [4; 64]);
}

#[test]
fn new_counters_share_their_quorum_sync_and_their_read() {
    let (_sandbox, proxy, client) = setup();
    let add = |round: usize| {
        let adds = (0..32).map(|user| client.counter(format!("/hits/{round}-{user}")).add(1));
        assert_eq!(all_at_once(while_paused(&client, || started(adds))), [1; 32]);
    };
    let cost = usual_cost(&proxy, add);
    assert!(cost <= 8, "{cost}");
}

#[test]
fn a_refused_add_does_not_affect_the_others_in_its_request() {
    let sandbox = Sandbox::new();
    let (client, other) = (sandbox.client(), sandbox.client());
    all_at_once(add_to_all(&client));
    all_at_once((0..64).step_by(7).map(|user| other.counter(format!("/hits/{user}")).add(10)).collect());
    sandbox.observer.set_permissions(&sandbox.path("/hits/30"), ALL & !WRITE).unwrap();
    for (user, outcome) in outcomes_at_once(add_to_all(&client)).into_iter().enumerate() {
        let expected = match user {
            30 => Err(ErrorCode::NotAuthorized),
            _ => Ok(if user % 7 == 0 { 12 } else { 2 }),
        };
        assert_eq!(outcome.map_err(|error| error.code()), expected, "{user}");
    }
}
