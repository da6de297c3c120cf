//! Shards against a real server.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use zkcoord::{Client, Depth, Error, ErrorCode, Guard, Loss, ObjectKind, ShardWorker, SweepOptions};
use zkcoord_testkit::{Op, eventually, shared};

use crate::support::{SHORT_SESSION, Sandbox, TIMEOUT, expire_while_cut_off, is_waiting};

const COUNT: u32 = 12;

/// A worker with the guards that it has taken.
struct Worker {
    worker: ShardWorker,
    guards: BTreeMap<u32, Guard>,
}

impl Worker {
    fn start(client: &Client, count: u32) -> Worker {
        Worker { worker: client.shards("/shards", count).worker().unwrap(), guards: BTreeMap::new() }
    }

    /// Waits for a number of shards, and returns them.
    fn take(&mut self, count: usize) -> BTreeSet<u32> {
        let take = |_| {
            let (shard, guard) = self.worker.next().timeout(TIMEOUT).wait().unwrap().unwrap();
            self.guards.insert(shard, guard);
            shard
        };
        (0..count).map(take).collect()
    }

    /// Waits until a number of guards are lost, and returns them.
    fn lose(&mut self, count: usize) -> BTreeMap<u32, Guard> {
        let lost = || self.guards.values().filter(|guard| !guard.is_held()).count();
        assert!(eventually(TIMEOUT, || lost() == count), "{} are lost, not {count}", lost());
        let lost;
        (lost, self.guards) =
            std::mem::take(&mut self.guards).into_iter().partition(|(_, guard)| !guard.is_held());
        lost
    }

    fn failure(&self) -> Error {
        self.worker.next().timeout(TIMEOUT).wait().unwrap_err()
    }
}

fn shards(guards: &BTreeMap<u32, Guard>) -> BTreeSet<u32> {
    guards.keys().copied().collect()
}

fn alone(client: &Client, count: u32) -> Worker {
    let mut worker = Worker::start(client, count);
    assert_eq!(worker.take(count as usize), (0..count).collect());
    worker
}

#[test]
fn only_the_shards_that_must_move_do_and_each_after_its_release() {
    let sandbox = Sandbox::new();
    let mut first = alone(&sandbox.client(), COUNT);
    let mut second = Worker::start(&sandbox.client(), COUNT);
    let moving = first.lose(6);
    assert!(moving.values().all(|guard| guard.loss().unwrap() == Some(Loss::Resigned)));
    moving.keys().for_each(|shard| sandbox.await_children(&format!("/shards/locks/{shard}"), 2));
    assert!(is_waiting(&mut second.worker.next()));
    let tokens: BTreeMap<_, _> = moving.into_iter().map(|(shard, guard)| (shard, guard.token())).collect();
    assert!(second.take(6).iter().eq(tokens.keys()));
    assert!(tokens.iter().all(|(shard, token)| second.guards[shard].token() > *token));

    let mut third = Worker::start(&sandbox.client(), COUNT);
    let moved = &shards(&first.lose(2)) | &shards(&second.lose(2));
    assert_eq!(third.take(4), moved);

    first.worker.leave();
    let moved = shards(&first.lose(4));
    assert!(first.worker.next().wait().unwrap().is_none());
    assert_eq!(&second.take(2) | &third.take(2), moved);
    assert!(second.guards.values().chain(third.guards.values()).all(Guard::is_held));

    drop((second, third));
    sandbox.await_children("/shards/workers", 0);
    (0..COUNT).for_each(|shard| sandbox.await_children(&format!("/shards/locks/{shard}"), 0));
}

#[test]
fn a_shard_moves_after_the_bound_if_its_guard_is_never_released() {
    let sandbox = Sandbox::new();
    let mut hanging = alone(&sandbox.client_with(&shared().hosts(), SHORT_SESSION), 2);
    let began = Instant::now();
    let mut second = Worker::start(&sandbox.client(), 2);
    let taken = second.take(1);
    assert!(began.elapsed() >= SHORT_SESSION * 3 / 8);
    assert_eq!(shards(&hanging.lose(1)), taken);
}

#[test]
fn a_shard_that_is_released_or_lost_comes_again_with_a_larger_token() {
    let sandbox = Sandbox::new();
    let began = Instant::now();
    let mut worker = alone(&sandbox.client(), 1);
    let first = worker.guards.remove(&0).unwrap().token();
    worker.take(1);
    assert!(began.elapsed() >= Duration::from_secs(1));
    let second = worker.guards[&0].token();
    sandbox.observer.delete(&sandbox.path(worker.guards[&0].node())).unwrap();
    worker.take(1);
    assert!(first < second && second < worker.guards[&0].token());
}

#[test]
fn a_worker_whose_session_expired_gives_way_and_joins_again() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.client_through(&proxy);
    let mut first = alone(&client, COUNT);
    let mut second = Worker::start(&sandbox.client(), COUNT);
    first.lose(6);
    second.take(6);
    expire_while_cut_off(&client, &proxy, || assert_eq!(second.take(6), shards(&first.guards)));
    assert!(first.lose(6).values().all(|guard| guard.loss().unwrap() != Some(Loss::Resigned)));
    let moved = shards(&second.lose(6));
    assert_eq!(first.take(6), moved);
}

#[test]
fn workers_agree_again_after_one_has_missed_several_plans() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let mut deaf = alone(&sandbox.client_through(&proxy), COUNT);
    proxy.hold_replies(true);
    let has_plan_for = |workers: usize| {
        let plan = || sandbox.observer.data(&sandbox.path("/shards")).unwrap().unwrap().0;
        eventually(TIMEOUT, || plan().split(|byte| *byte == b'\n').count() == 2 + workers)
    };
    let other = sandbox.client();
    let (gone, mut last) = (Worker::start(&other, COUNT), Worker::start(&other, COUNT));
    assert!(has_plan_for(3));
    drop(gone);
    assert!(has_plan_for(2));
    proxy.hold_replies(false);
    let moved = shards(&deaf.lose(6));
    assert_eq!(last.take(6), moved);
}

#[test]
fn a_lost_write_of_the_plan_is_repeated() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let mut first = alone(&sandbox.client_through(&proxy), 2);
    let mut second = Worker::start(&sandbox.client(), 2);
    first.lose(1);
    second.take(1);
    // The first worker is the only one that can write the next plan.
    let rule = proxy.swallow_request(Op::Multi, 1);
    drop(second);
    assert_eq!(first.take(1).len(), 1);
    assert!(rule.wait_fired(TIMEOUT));
}

#[test]
fn another_count_is_refused_until_the_last_worker_has_ended_its_work() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let mut old = alone(&client, 2);
    let error = Worker::start(&client, 3).failure();
    assert_eq!(error.code(), ErrorCode::InvalidArgument);
    assert!(error.message().contains("count \"3\": the live workers of /shards have 2 shards"), "{error}");
    assert_eq!(sandbox.children("/shards/workers").len(), 1);
    assert!(old.guards.values().all(Guard::is_held));

    old.worker.leave();
    assert!(old.worker.next().wait().unwrap().is_none());
    let working = old.lose(2).remove(&1);
    let mut new = Worker::start(&client, 3);
    sandbox.await_children("/shards/workers", 1);
    assert!(is_waiting(&mut new.worker.next()));
    drop(working);
    assert_eq!(new.take(3).len(), 3);
}

#[test]
fn a_worker_ends_with_the_error_that_stops_it() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    for count in [0, 65_537] {
        assert!(client.shards("/shards", count).worker().unwrap_err().message().starts_with("count"));
    }
    sandbox.observer.create(&sandbox.path("/shards"), b"settings").unwrap();
    assert_eq!(Worker::start(&client, 2).failure().code(), ErrorCode::BadData);
    assert_eq!(sandbox.observer.data(&sandbox.path("/shards")).unwrap().unwrap().0, b"settings");

    sandbox.observer.set(&sandbox.path("/shards"), b"").unwrap();
    let worker = alone(&client, 2);
    assert_eq!(worker.worker.next().timeout(Duration::ZERO).wait().unwrap_err().code(), ErrorCode::Timeout);
    client.close().wait().unwrap();
    assert_eq!(worker.failure().code(), ErrorCode::Closed);
}

#[tokio::test]
async fn work_that_fails_ends_the_run_and_others_take_over() {
    let sandbox = Sandbox::new();
    let mut other = alone(&sandbox.client(), 4);
    let failing = sandbox.client().shards("/shards", 4);
    let other = std::thread::spawn(move || {
        let moved = shards(&other.lose(2));
        assert_eq!(other.take(2), moved);
    });
    let mut calls = 0;
    let work = |_, guard: Guard| {
        calls += 1;
        let fails = calls == 2;
        async move {
            if fails {
                return Err(Error::new(ErrorCode::BadData, "the work failed"));
            }
            guard.lost().await?;
            guard.check()
        }
    };
    assert_eq!(failing.run(work).await.unwrap_err().message(), "the work failed");
    other.join().unwrap();

    let alone = sandbox.client().shards("/other", 1);
    let leave = |_, guard: Guard| {
        alone.leave();
        async move { guard.lost().await.and_then(|_| guard.check()) }
    };
    alone.run(leave).await.unwrap();
}

#[test]
fn shards_are_listed_as_one_object_and_swept_only_without_workers() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    // Not a container, which the server would delete.
    sandbox.observer.create(&sandbox.path("/shards"), b"").unwrap();
    let shards = client.shards("/shards", 3).identity("10.0.0.7");
    assert!(shards.owners().wait().unwrap().is_empty());
    let mut worker = Worker { worker: shards.worker().unwrap(), guards: BTreeMap::new() };
    worker.take(3);
    let owners = shards.owners().wait().unwrap();
    assert!(
        owners.iter().map(|(shard, owner)| (*shard, &*owner.identity)).eq((0..3).map(|n| (n, "10.0.0.7")))
    );
    for (path, depth) in [("/", Depth::All), ("/", Depth::Children), ("/shards", Depth::Children)] {
        let found = client.inspect_all(path, depth).wait().unwrap();
        let found: Vec<_> =
            found.iter().map(|object| (&*object.path, object.kind, &*object.detail)).collect();
        assert_eq!(found, [("/shards", ObjectKind::Shards, "3 shards, 1 worker")]);
    }

    let sweep = |options| client.sweep("/", options).wait().unwrap();
    let exists = || sandbox.observer.exists(&sandbox.path("/shards")).unwrap().is_some();
    sweep(SweepOptions::new().empty_directories(true));
    assert_eq!(shards.owners().wait().unwrap().len(), 3);
    drop(worker.worker);
    sandbox.await_children("/shards/workers", 0);
    // A worker that leaves while it has guards is draining, and that keeps the directory too.
    sandbox.await_children("/shards/draining", 1);
    drop(worker.guards);
    sandbox.await_children("/shards/draining", 0);
    assert!(eventually(TIMEOUT, || shards.owners().wait().unwrap().is_empty()));
    sweep(SweepOptions::new());
    assert!(exists());
    sweep(SweepOptions::new().empty_directories(true));
    assert!(!exists());
}

#[test]
fn the_metrics_count_the_shards_that_a_client_owns() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let owns = |count: u32| {
        let line = format!("zkcoord_shards_owned{{name=\"orders\"}} {count}\n");
        eventually(TIMEOUT, || client.metrics_text().unwrap().contains(&line))
    };
    let mut first = Worker {
        worker: client.shards("/shards", 4).name("orders").worker().unwrap(),
        guards: BTreeMap::new(),
    };
    first.take(4);
    assert!(owns(4));
    let _second = Worker::start(&sandbox.client(), 4);
    assert!(owns(2));
}

#[tokio::test]
async fn work_without_its_guard_keeps_its_shard_and_is_dropped_at_the_loss() {
    let sandbox = Sandbox::new();
    let (shards, mut calls) = (sandbox.client().shards("/shards", 1), 0);
    let work = |_, guard: Guard| {
        calls += 1;
        let (node, shards, sandbox) = (sandbox.path(guard.node()), &shards, &sandbox);
        let released = guard.release();
        async move {
            released.await?;
            assert!(sandbox.observer.exists(&node).unwrap().is_some());
            shards.leave();
            std::future::pending::<zkcoord::Result<()>>().await
        }
    };
    shards.run(work).await.unwrap();
    assert_eq!(calls, 1);
    sandbox.await_children("/shards/locks/0", 0);
}

#[test]
fn a_write_that_finds_the_node_deleted_reports_the_loss() {
    let sandbox = Sandbox::new();
    let worker = alone(&sandbox.client(), 1);
    let guard = &worker.guards[&0];
    sandbox.observer.delete(&sandbox.path(guard.node())).unwrap();
    assert_eq!(guard.create("/data", "").wait().unwrap_err().code(), ErrorCode::LockLost);
    assert_eq!(guard.loss().unwrap(), Some(Loss::NodeDeleted));
}
