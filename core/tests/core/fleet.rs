//! The requests of a client that shares its paths with others, and has learned nothing about them.

use std::time::Duration;

use crate::support::{Sandbox, TIMEOUT, all_at_once, started};
use zkcoord::Client;
use zkcoord_testkit::{Frame, Op, Proxy};

fn done<T: Send + 'static>(op: zkcoord::Op<T>) -> T {
    op.timeout(TIMEOUT).wait().unwrap()
}

fn connect(sandbox: &Sandbox) -> (Proxy, Client) {
    sandbox.observer.create_all(&sandbox.path("/app")).unwrap();
    let proxy = sandbox.proxy();
    let client = sandbox.client_with(&proxy.address(), 2 * TIMEOUT);
    (proxy, client)
}

fn count(frames: &[Frame], op: Op) -> usize {
    frames.iter().filter(|frame| frame.is_request(op)).count()
}

/// Returns the creates, multis and reads of a call. Deletes are left out, because some are sent in the background.
fn cost<T: Send + 'static>(proxy: &Proxy, op: zkcoord::Op<T>) -> [usize; 3] {
    proxy.clear_frames();
    let _outcome = done(op);
    let frames = proxy.frames();
    let reads = count(&frames, Op::GetData) + count(&frames, Op::GetChildren);
    [count(&frames, Op::Create), count(&frames, Op::Multi), reads]
}

/// Makes a call that must send a request of this kind for `node` before it gets any response. Runs `meanwhile` at that point.
fn pipelined<T: Send + 'static>(
    proxy: &Proxy,
    op: zkcoord::Op<T>,
    (kind, node): (Op, &str),
    meanwhile: impl FnOnce(),
) -> T {
    proxy.hold_replies(true);
    proxy.clear_frames();
    let call = started([op.timeout(2 * TIMEOUT)]);
    let is_it = |frame: &Frame| {
        frame.is_request(kind) && frame.path.as_ref().is_some_and(|path| path.ends_with(node))
    };
    assert!(proxy.wait_for(TIMEOUT, |frames| frames.iter().any(is_it)), "{:?}", proxy.frames());
    meanwhile();
    proxy.hold_replies(false);
    all_at_once(call).remove(0)
}

#[test]
fn a_new_mutex_costs_one_request_for_each_missing_level() {
    let sandbox = Sandbox::new();
    for (path, levels) in [("/app", 0), ("/app/1", 1), ("/app/2/lock", 2), ("/app/3/items/lock", 3)] {
        let (proxy, client) = connect(&sandbox);
        assert_eq!(cost(&proxy, client.mutex(path).acquire()), [1, levels, 1], "{path}");
    }
}

#[test]
fn a_permit_costs_five_requests_and_six_on_a_new_path() {
    let sandbox = Sandbox::new();
    sandbox.observer.create_all(&sandbox.path("/app/old/locks")).unwrap();
    for (path, multis) in [("/app/old", 1), ("/app/new", 2)] {
        let (proxy, client) = connect(&sandbox);
        assert_eq!(cost(&proxy, client.semaphore(path, 3).acquire(1)), [1, multis, 3], "{path}");
    }
}

#[test]
fn permits_that_were_counted_behind_another_caller_are_counted_again() {
    let sandbox = Sandbox::new();
    let (proxy, client) = connect(&sandbox);
    sandbox.observer.create_all(&sandbox.path("/app/leases")).unwrap();
    let gate = done(sandbox.client().mutex("/app/locks").acquire());
    let acquire = client.semaphore("/app", 1).try_acquire(1);
    let permit = pipelined(&proxy, acquire, (Op::GetChildren, "/leases"), || {
        let listings =
            |frames: &[Frame]| frames.iter().filter(|frame| frame.is_reply(Op::GetChildren)).count();
        assert!(proxy.wait_for(TIMEOUT, |frames| listings(frames) == 2));
        sandbox.observer.create_all(&sandbox.path("/app/leases/taken")).unwrap();
        done(gate.release());
    });
    assert!(permit.is_none());
}

#[test]
fn a_quiet_client_reads_a_new_counter_and_its_directory_together() {
    let sandbox = Sandbox::new();
    let (proxy, client) = connect(&sandbox);
    assert_eq!(pipelined(&proxy, client.counter("/app/1").add(1), (Op::GetData, "/app"), || ()), 1);
    assert_eq!([Op::Delete, Op::GetData, Op::Multi].map(|op| count(&proxy.frames(), op)), [1, 2, 1]);
}

#[test]
fn a_write_that_another_client_has_overtaken_needs_no_quorum_sync() {
    let sandbox = Sandbox::new();
    let ((proxy, client), other) = (connect(&sandbox), sandbox.client());
    let add = |client: &Client| client.counter("/app/hits").add(1);
    let check = |client: &Client| client.rate_limiter("/app/limit", 10, Duration::from_secs(3600)).check(1);
    for client in [&other, &client, &other] {
        done(add(client));
        done(check(client));
    }
    let writes = || [Op::Delete, Op::Multi].map(|op| count(&proxy.frames(), op));
    assert_eq!(pipelined(&proxy, add(&client), (Op::GetData, "/hits"), || ()), 4);
    assert_eq!(writes(), [0, 2]);
    assert_eq!(pipelined(&proxy, check(&client), (Op::GetData, "/limit"), || ()).remaining, 6);
    assert_eq!(writes(), [0, 2]);
}

#[test]
fn the_record_of_an_idle_client_stops_costing_reads() {
    let sandbox = Sandbox::new();
    let ((proxy, client), other) = (connect(&sandbox), sandbox.client());
    done(other.counter("/app/hits").add(1));
    let costs: Vec<_> = (0..20).map(|_| cost(&proxy, client.counter("/app/hits").add(1))).collect();
    assert_eq!(costs[19], [0, 1, 0]);
}
