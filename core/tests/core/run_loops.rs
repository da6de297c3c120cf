//! The loops behind `run`, and what a close does to their functions.

use std::time::{Duration, Instant};

use zkcoord::{
    Counted, ErrorCode, Guard, Loss, OnError, Once, OnceRun, RunLoop, Skip, SkipReason, Verdict, Work,
    WorkOutcome, thread_owner, unique_owner,
};
use zkcoord_testkit::{eventually, shared};

use crate::support::{SHORT_SESSION, Sandbox, TIMEOUT, is_waiting};

fn start(run_loop: &RunLoop) -> (Work, Guard) {
    let (work, guard) = run_loop.next().timeout(TIMEOUT).wait().unwrap().unwrap();
    assert!(work.start(unique_owner()));
    (work, guard)
}

fn loss(guard: &Guard) -> Loss {
    guard.lost().timeout(TIMEOUT).wait().unwrap()
}

fn offers_nothing_for(run_loop: &RunLoop, time: Duration) -> bool {
    run_loop.next().timeout(time).wait().is_err_and(|error| error.code() == ErrorCode::Timeout)
}

fn turn(job: &Once) -> Option<OnceRun> {
    match job.begin().timeout(TIMEOUT).wait().unwrap() {
        Ok(run) => Some(run),
        Err(Skip { why: SkipReason::Done, .. }) => None,
        running => panic!("{running:?}"),
    }
}

#[test]
fn a_close_waits_for_the_leader_which_stores_its_checkpoint_and_counts_no_loss() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let plain = client.mutex("/lock").acquire().wait().unwrap();
    let first = client.election("/leader").run_loop(OnError::Stop).unwrap();
    let (work, guard) = start(&first);
    let second = sandbox.client().election("/leader").run_loop(OnError::Stop).unwrap();
    sandbox.await_children("/leader", 2);

    let mut closing = client.close();
    assert!(is_waiting(&mut closing));
    assert_eq!(loss(&guard), Loss::Resigned);
    guard.create("/checkpoint", "7").wait().unwrap();
    assert!(is_waiting(&mut second.next()) && is_waiting(&mut first.next()));
    let mut job = client.once("/job").begin();
    assert!(is_waiting(&mut job));

    assert_eq!(work.complete(WorkOutcome::Returned), Verdict::Continue);
    assert_eq!(guard.set_data("/checkpoint", "8", None).wait().unwrap_err().code(), ErrorCode::LockLost);
    closing.wait().unwrap();
    assert_eq!(first.next().wait().unwrap_err().code(), ErrorCode::Closed);
    assert_eq!(job.wait().unwrap_err().code(), ErrorCode::Closed);
    assert!(start(&second).1.token() > guard.token());
    loss(&plain);
    drop(plain);
    let metrics = client.metrics_text().unwrap();
    let losses: Vec<_> =
        metrics.lines().filter(|line| line.starts_with("zkcoord_lock_losses_total")).collect();
    assert!(!losses.is_empty() && losses.iter().all(|line| line.ends_with(" 0")), "{losses:?}");
}

#[tokio::test]
async fn a_job_that_closes_its_client_keeps_its_lock_and_counts() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let job = |guard: Guard| async {
        client.close().await?;
        { guard }.create("/checkpoint", "").await
    };
    assert_eq!(client.once("/job").run(job, TIMEOUT).await.unwrap(), Some(()));
    assert!(eventually(TIMEOUT, || client.state().unwrap() == zkcoord::State::Closed));
}

#[tokio::test]
async fn a_job_without_its_guard_is_not_cancelled_by_its_own_close() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let job = |_| async {
        client.close().await?;
        client.counter("/runs").add(1).await
    };
    assert_eq!(client.once("/job").run(job, TIMEOUT).await.unwrap(), Some(1));
}

#[test]
fn a_job_that_finishes_during_a_close_counts_and_one_that_was_told_to_stop_does_not() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let paths = ["/short", "/long", "/deaf", "/late", "/unaware"];
    let [short, long, deaf, late, unaware] = paths.map(|path| turn(&client.once(path)).unwrap());
    for (run, can_stop) in [(&unaware, true), (&short, true), (&long, true), (&deaf, false)] {
        run.start(unique_owner(), can_stop).unwrap();
    }
    let mut closing = client.close();
    assert!(is_waiting(&mut closing));
    late.start(unique_owner(), true).unwrap();
    late.succeed().wait().unwrap();
    short.succeed().wait().unwrap();
    assert_eq!(loss(long.guard()), Loss::Resigned);
    for report in [deaf.succeed(), unaware.succeed()] {
        report.wait().unwrap();
    }
    assert_eq!(long.succeed().wait().unwrap_err().code(), ErrorCode::LockLost);
    closing.wait().unwrap();
    let other = sandbox.client();
    let is_due = paths.map(|path| turn(&other.once(path)).is_some());
    assert_eq!(is_due, [false, true, false, false, false]);
}

#[test]
fn a_success_is_recorded_although_its_caller_gives_up_releases_and_closes() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let run = turn(&client.once("/job")).unwrap();
    drop(run.succeed());
    run.guard().release().wait().unwrap();
    client.close().wait().unwrap();
    assert!(turn(&sandbox.client().once("/job")).is_none());
}

#[test]
fn a_turn_that_nobody_receives_is_withdrawn() {
    let sandbox = Sandbox::new();
    let job = sandbox.client().once("/job").counted(Counted::Start);
    let (sender, outcomes) = std::sync::mpsc::channel();
    job.begin().on_outcome(move |outcome| sender.send(outcome).unwrap());
    drop(outcomes.recv_timeout(TIMEOUT).unwrap());
    assert!(turn(&job).is_some());
    assert!(turn(&job).is_none());
}

#[test]
fn a_turn_is_withdrawn_if_its_job_would_be_all_that_a_close_waits_for() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let run = turn(&client.once("/job").counted(Counted::Start)).unwrap();
    // A turn that nobody has received yet keeps the session open.
    let (sender, outcomes) = std::sync::mpsc::channel();
    client.once("/other").begin().on_outcome(move |outcome| sender.send(outcome).unwrap());
    let (undelivered, mut closing) = (outcomes.recv_timeout(TIMEOUT).unwrap(), client.close());
    assert!(is_waiting(&mut closing));
    assert_eq!(run.start(unique_owner(), true).unwrap_err().code(), ErrorCode::Closed);
    drop(undelivered);
    closing.wait().unwrap();
    assert!(turn(&sandbox.client().once("/job")).is_some());
}

#[test]
fn a_failing_shard_backs_off_while_the_other_goes_on() {
    let sandbox = Sandbox::new();
    let worker = sandbox.client().shards("/shards", 2).run_loop(OnError::Retry).unwrap();
    let (healthy, mut failing) = (start(&worker), start(&worker));
    for pause in [1, 2] {
        let failed = Instant::now();
        assert_eq!(failing.0.complete(WorkOutcome::Failed("a bad row".into())), Verdict::Report);
        failing = start(&worker);
        assert!(failed.elapsed() >= Duration::from_secs(pause));
    }
    assert!(healthy.1.is_held());
}

#[test]
fn a_lost_shard_is_not_offered_again_while_its_function_runs() {
    let sandbox = Sandbox::new();
    let worker = sandbox.client().shards("/shards", 1).run_loop(OnError::Stop).unwrap();
    let (work, guard) = start(&worker);
    sandbox.observer.delete(&sandbox.path(guard.node())).unwrap();
    assert_eq!(loss(&guard), Loss::NodeDeleted);
    assert!(offers_nothing_for(&worker, Duration::from_millis(1500)));
    assert_eq!(work.complete(WorkOutcome::Failed("request aborted".into())), Verdict::Continue);
    assert!(start(&worker).1.token() > guard.token());
}

#[test]
fn a_new_count_waits_for_an_old_function_beyond_its_grace_period() {
    let sandbox = Sandbox::new();
    let client = sandbox.client_with(&shared().hosts(), SHORT_SESSION);
    let old = client.shards("/shards", 1).run_loop(OnError::Stop).unwrap();
    let (work, guard) = start(&old);
    old.leave();
    sandbox.await_children("/shards/workers", 0);
    let new = sandbox.client().shards("/shards", 2).run_loop(OnError::Stop).unwrap();
    assert!(offers_nothing_for(&new, SHORT_SESSION * 3 / 8 + Duration::from_secs(1)));
    guard.create("/checkpoint", "").wait().unwrap();
    work.complete(WorkOutcome::Returned);
    drop(start(&new));
    sandbox.await_children("/shards/draining", 0);
}

#[test]
fn dead_workers_hold_one_share_between_them() {
    let sandbox = Sandbox::new();
    let shares = || {
        let plan = sandbox.observer.data(&sandbox.path("/shards")).unwrap().unwrap().0;
        let plan = String::from_utf8(plan).unwrap();
        let mut shares: Vec<_> = plan.lines().skip(2).map(|line| line.split(' ').count() - 1).collect();
        shares.sort_unstable();
        shares
    };
    let healthy = sandbox.client().shards("/shards", 12).worker().unwrap();
    drop(healthy.next().timeout(TIMEOUT).wait().unwrap());
    let mut dead = Vec::new();
    for expected in [&[6, 6][..], &[0, 6, 6], &[0, 0, 6, 6]] {
        let proxy = sandbox.proxy();
        let worker = sandbox.client_through(&proxy).shards("/shards", 12).worker().unwrap();
        let has_answered = |name: &String| {
            sandbox
                .observer
                .exists(&sandbox.path(&format!("/shards/workers/{name}")))
                .unwrap()
                .unwrap()
                .version
                > 0
        };
        let is_settled =
            || shares() == expected && sandbox.children("/shards/workers").iter().all(has_answered);
        assert!(eventually(TIMEOUT, is_settled), "{:?}", shares());
        proxy.hold_replies(true);
        dead.push((proxy, worker));
    }
    dead.iter().for_each(|(proxy, _)| proxy.hold_replies(false));
    assert!(eventually(TIMEOUT, || shares() == [3; 4]), "{:?}", shares());
}

#[test]
fn work_does_not_start_after_a_leave_and_only_a_leave_is_remembered() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let election = client.election("/leader");
    election.resign();
    let candidacy = election.run_loop(OnError::Stop).unwrap();
    let (work, _guard) = candidacy.next().timeout(TIMEOUT).wait().unwrap().unwrap();
    candidacy.leave();
    assert!(!work.start(thread_owner()));
    assert!(candidacy.next().timeout(TIMEOUT).wait().unwrap().is_none());

    let election = client.election("/leader");
    election.leave();
    assert!(election.run_loop(OnError::Stop).unwrap().next().timeout(TIMEOUT).wait().unwrap().is_none());
}

#[test]
fn another_worker_serves_a_shard_until_its_hung_call_ends() {
    let sandbox = Sandbox::new();
    let client = sandbox.client_with(&shared().hosts(), SHORT_SESSION);
    let worker = client.shards("/shards", 1).run_loop(OnError::Stop).unwrap();
    let (hung, guard) = start(&worker);
    let other = sandbox.client().shards("/shards", 1).run_loop(OnError::Stop).unwrap();
    guard.max_hold(Duration::from_millis(1)).unwrap();
    let stand_in = start(&other);
    assert!(stand_in.1.token() > guard.token());
    hung.complete(WorkOutcome::Returned);
    sandbox.await_children("/shards/workers", 2);
}

#[test]
fn no_call_of_a_guard_waits_beyond_its_lease() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.client_with(&proxy.address(), SHORT_SESSION);
    let [released, writer] = ["/a", "/b"].map(|path| client.mutex(path).acquire().wait().unwrap());
    proxy.refuse(true);
    assert!(eventually(TIMEOUT, || client.state().unwrap() != zkcoord::State::Connected));
    std::thread::scope(|scope| {
        scope.spawn(|| released.release().timeout(TIMEOUT).wait().unwrap());
        assert_eq!(
            writer.create("/late", "").timeout(TIMEOUT).wait().unwrap_err().code(),
            ErrorCode::LockLost
        );
    });
}

#[tokio::test]
async fn only_an_error_that_an_outage_caused_is_retried() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let (client, calls) = (sandbox.client_through(&proxy), std::cell::Cell::new(0));
    let work = async || -> Result<(), Box<dyn std::error::Error>> {
        proxy.hold_replies(true);
        let outage = client.counter("/visits").get().timeout(Duration::from_millis(50)).await.unwrap_err();
        proxy.hold_replies(false);
        match calls.replace(calls.get() + 1) {
            0 => Err(outage.into()),
            1 => Err("a bad row".into()),
            _ => panic!("the function's own error was retried"),
        }
    };
    assert_eq!(client.election("/leader").run(|_| work()).await.unwrap_err().to_string(), "a bad row");
    calls.set(0);
    assert_eq!(client.shards("/shards", 1).run(|_, _| work()).await.unwrap_err().to_string(), "a bad row");
}
