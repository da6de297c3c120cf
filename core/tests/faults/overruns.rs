//! Code that is still running when the grace period of a planned stop ends.

use std::time::{Duration, Instant};

use zkcoord::{Client, ErrorCode, Guard, OnError, RunLoop, State, Work, WorkOutcome, unique_owner, within};
use zkcoord_testkit::{Op as Request, eventually, shared};

use crate::support::{OUTLASTING_SESSION, Sandbox, TIMEOUT, granted, is_waiting};

const GRACE: Duration = Duration::from_millis(300);

fn connect(sandbox: &Sandbox, hosts: &str) -> Client {
    let builder = Client::builder(format!("{hosts}{}", sandbox.root));
    builder.session_timeout(OUTLASTING_SESSION).grace_period(GRACE).connect().wait().unwrap()
}

fn start(run_loop: &RunLoop) -> (Work, Guard) {
    let (work, guard) = run_loop.next().timeout(TIMEOUT).wait().unwrap().unwrap();
    assert!(work.start(unique_owner()));
    (work, guard)
}

/// Acquires a mutex, and starts a block that `caller` has entered.
fn enter(client: &Client, path: &str, caller: u64) -> Guard {
    let guard = granted(&mut client.mutex(path).acquire());
    guard.start_block(unique_owner(), caller).unwrap();
    guard
}

fn assert_stays(sandbox: &Sandbox, guard: &Guard) {
    std::thread::sleep(GRACE * 3);
    assert!(sandbox.observer.exists(&sandbox.path(guard.node())).unwrap().is_some(), "{}", guard.node());
}

#[test]
fn a_leader_and_a_shard_keep_their_locks_until_their_functions_end() {
    let sandbox = Sandbox::new();
    let (client, other) = (connect(&sandbox, &shared().hosts()), sandbox.client());
    let loops: [fn(&Client) -> zkcoord::Result<RunLoop>; 2] = [
        |client| client.election("/leader").run_loop(OnError::Stop),
        |client| client.shards("/shards", 1).run_loop(OnError::Stop),
    ];
    for run_loop in loops {
        let first = run_loop(&client).unwrap();
        let (work, guard) = start(&first);
        let second = run_loop(&other).unwrap();
        first.leave();
        guard.lost().timeout(TIMEOUT).wait().unwrap();
        assert_stays(&sandbox, &guard);
        work.complete(WorkOutcome::Returned);
        assert!(start(&second).1.token() > guard.token());
    }
}

#[test]
fn a_bare_guard_gets_only_the_grace_period() {
    let sandbox = Sandbox::new();
    let election = connect(&sandbox, &shared().hosts()).election("/leader");
    let resigned = granted(&mut election.campaign());
    assert!(election.resign());
    assert!(granted(&mut election.campaign()).token() > resigned.token());
}

#[test]
fn a_closed_client_keeps_only_the_nodes_of_running_code() {
    let sandbox = Sandbox::new();
    let (client, other) = (connect(&sandbox, &shared().hosts()), sandbox.client());
    let worker = client.shards("/shards", 1).run_loop(OnError::Stop).unwrap();
    let ((work, shard), block) = (start(&worker), enter(&client, "/block", 1));
    let _bare = granted(&mut client.mutex("/bare").acquire());
    let _member = client.group("/group").join("member", "").timeout(TIMEOUT).wait().unwrap();
    let _taken = granted(&mut other.mutex("/taken").acquire());
    let mut waiting = client.mutex("/taken").acquire();
    assert!(is_waiting(&mut waiting));
    sandbox.await_children("/taken", 2);

    let began = Instant::now();
    client.close().timeout(TIMEOUT).wait().unwrap();
    assert!(began.elapsed() >= GRACE);
    assert_eq!(client.state().unwrap(), State::Closed);
    assert_eq!(waiting.wait_for(TIMEOUT).unwrap().unwrap_err().code(), ErrorCode::Closed);
    assert_eq!(client.counter("/counter").get().wait().unwrap_err().code(), ErrorCode::Closed);
    assert_eq!(["/bare", "/group", "/taken"].map(|path| sandbox.children(path).len()), [0, 0, 1]);
    assert!(!block.is_held() && !shard.is_held());
    assert_stays(&sandbox, &block);

    block.release().timeout(TIMEOUT).wait().unwrap();
    sandbox.await_children("/block", 0);
    assert_stays(&sandbox, &shard);
    assert!(sandbox.children("/group").is_empty(), "the member does not join again");
    work.complete(WorkOutcome::Returned);
    sandbox.await_children("/shards/locks/0", 0);
}

#[test]
fn the_session_of_a_closed_client_survives_a_disconnect_and_ends_with_its_code() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = connect(&sandbox, &proxy.address());
    let block = enter(&client, "/lock", 1);
    client.close().timeout(TIMEOUT).wait().unwrap();
    drop(client);
    proxy.cut();
    std::thread::sleep(OUTLASTING_SESSION * 5 / 4);
    assert_stays(&sandbox, &block);

    proxy.clear_frames();
    drop(block);
    assert!(
        proxy.wait_for(TIMEOUT, |frames| frames.iter().any(|frame| frame.is_reply(Request::CloseSession)))
    );
    assert!(sandbox.children("/lock").is_empty());
    assert!(eventually(TIMEOUT, || proxy.connections() == 0));
}

#[test]
fn a_close_returns_during_an_outage_although_code_still_runs() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = connect(&sandbox, &proxy.address());
    let (block, _bare) = (enter(&client, "/lock", 1), granted(&mut client.mutex("/bare").acquire()));
    proxy.refuse(true);
    client.close().timeout(TIMEOUT).wait().unwrap();
    proxy.refuse(false);
    sandbox.await_children("/bare", 0);
    assert_stays(&sandbox, &block);
}

#[test]
fn max_hold_ends_an_overrun_and_the_release_reports_it() {
    let sandbox = Sandbox::new();
    let client = connect(&sandbox, &shared().hosts());
    let block = enter(&client, "/lock", 1);
    block.max_hold(GRACE * 5).unwrap();
    client.close().timeout(TIMEOUT).wait().unwrap();
    sandbox.await_children("/lock", 0);
    assert_eq!(block.release().wait().unwrap_err().code(), ErrorCode::LockLost);
}

#[test]
fn a_block_that_closes_its_client_keeps_its_lock_and_is_not_waited_for() {
    let sandbox = Sandbox::new();
    let builder = Client::builder(format!("{}{}", shared().hosts(), sandbox.root));
    let client = builder.grace_period(Duration::from_secs(3600)).connect().wait().unwrap();
    let block = enter(&client, "/lock", 1);
    within([1], || client.close()).wait_for(TIMEOUT).unwrap().unwrap();
    assert_stays(&sandbox, &block);
    block.release().wait().unwrap();
    sandbox.await_children("/lock", 0);
}

#[test]
fn a_cancellation_waits_only_at_a_planned_stop_and_only_once() {
    let sandbox = Sandbox::new();
    let builder = Client::builder(format!("{}{}", shared().hosts(), sandbox.root));
    let client = builder.grace_period(Duration::from_secs(3)).connect().wait().unwrap();
    let leader = client.election("/leader").run_loop(OnError::Stop).unwrap();
    let (work, guard) = start(&leader);
    leader.leave();
    guard.lost().timeout(TIMEOUT).wait().unwrap();
    assert!(!guard.until_cancellation().is_zero() && guard.until_cancellation() <= Duration::from_secs(2));
    work.complete(WorkOutcome::Returned);

    let deleted = enter(&client, "/deleted", 1);
    sandbox.observer.delete(&sandbox.path(deleted.node())).unwrap();
    deleted.lost().timeout(TIMEOUT).wait().unwrap();
    assert_eq!(deleted.until_cancellation(), Duration::ZERO);
    drop(deleted);

    let run = client.once("/job").begin().timeout(TIMEOUT).wait().unwrap().unwrap();
    run.start(unique_owner(), true).unwrap();
    assert!(is_waiting(&mut client.close()));
    run.guard().lost().timeout(TIMEOUT).wait().unwrap();
    assert_eq!(run.guard().until_cancellation(), Duration::ZERO, "the close has waited for the job already");
}
