//! The attempts of a job, and what an operator does to it. `core/src/once/policy/tests.rs` tests the rules without a server.

use std::sync::{Arc, mpsc};
use std::time::{Duration, SystemTime};

use crate::once::{connect, run};
use crate::support::{DEADLINE, Sandbox, TIMEOUT};
use zkcoord::{
    Client, Depth, ErrorCode, Guard, JobStatus, Once, RunLoop, SkipReason, SweepOptions, WorkOutcome,
    thread_owner,
};
use zkcoord_testkit::{Frame, Op, eventually};

const DAY: Duration = Duration::from_secs(24 * 3600);
const LEAP_DAYS: &str = "0 0 29 2 *";

fn status(job: &Once) -> JobStatus {
    job.status().timeout(TIMEOUT).wait().unwrap()
}

/// Returns why the job is skipped. The timeout is too short for a back-off.
fn skipped(job: &Once) -> SkipReason {
    job.begin().timeout(Duration::from_secs(5)).wait().unwrap().unwrap_err().why
}

fn fail(job: &Once) {
    run(job).guard().release().wait().unwrap();
}

/// Runs the next work of a loop with success, and returns its scheduled time.
fn serve_one(serving: &RunLoop) -> Option<SystemTime> {
    let (work, guard): (_, Guard) = serving.next().timeout(TIMEOUT).wait().unwrap().unwrap();
    assert!(work.start(thread_owner()));
    work.complete(WorkOutcome::Returned);
    guard.due()
}

fn control(sandbox: &Sandbox, job: &str) -> Option<String> {
    let node = sandbox.observer.data(&sandbox.path(&format!("{job}/record.control"))).unwrap();
    node.map(|(data, _)| String::from_utf8(data).unwrap())
}

#[test]
fn all_clients_back_off_together_and_give_the_job_up() {
    let sandbox = Sandbox::new();
    let [a, b] = ["a", "b"].map(|name| connect(&sandbox, name).once("/job").every(DAY).attempts(2));
    let watched = sandbox.client().once("/job");
    fail(&a);
    let first = status(&watched);
    assert_eq!((first.attempts, first.given_up, first.overdue), (1, false, true));
    // A caller that stands by takes over after the back-off.
    run(&b).guard().release().wait().unwrap();
    let second = status(&watched);
    assert!(second.last_failure.unwrap() >= first.last_failure.unwrap() + Duration::from_secs(10));
    assert_eq!((second.attempts, second.given_up, second.overdue), (2, true, true));
    assert!(second.next_due.unwrap() > SystemTime::now() + DAY / 2);
    assert_eq!([&a, &b].map(skipped), [SkipReason::GivenUp; 2]);
    // A higher limit applies at once.
    assert_eq!(skipped(&a.clone().attempts(3)), SkipReason::BackingOff);
    a.forget().wait().unwrap();
    assert_eq!(control(&sandbox, "/job"), None);
    run(&b).succeed().wait().unwrap();
    assert_eq!((control(&sandbox, "/job"), status(&watched).attempts), (None, 0));
}

#[test]
fn a_withdrawn_turn_uses_neither_an_attempt_nor_the_trigger() {
    let sandbox = Sandbox::new();
    let job = sandbox.client().once("/job").attempts(1);
    run(&job).withdraw().wait().unwrap();
    run(&job).succeed().wait().unwrap();
    job.trigger().wait().unwrap();
    let unused = run(&job);
    job.pause().wait().unwrap();
    unused.withdraw().wait().unwrap();
    let after = status(&job);
    assert_eq!((after.paused, after.triggered, after.attempts), (true, true, 0));
}

#[test]
fn a_run_that_a_close_cuts_short_is_no_attempt() {
    let sandbox = Sandbox::new();
    let job = |client: &Client| client.once("/job").every(DAY).attempts(1);
    let client = sandbox.client();
    let serving = job(&client).run_loop().unwrap();
    let (work, guard) = serving.next().timeout(TIMEOUT).wait().unwrap().unwrap();
    assert!(work.start(thread_owner()));
    let closing = std::thread::spawn(move || client.close().wait());
    guard.lost().timeout(TIMEOUT).wait().unwrap();
    work.complete(WorkOutcome::Interrupted("told to stop".into()));
    closing.join().unwrap().unwrap();
    fail(&job(&sandbox.client()));
    assert_eq!(skipped(&job(&sandbox.client())), SkipReason::GivenUp);
}

#[test]
fn a_close_waits_for_the_release_of_a_job_that_is_already_recorded() {
    /// Delays the release, which drops the guard's callbacks, and closes the client meanwhile.
    struct CloseOnDrop(Client, mpsc::Sender<usize>, Arc<Sandbox>);

    impl Drop for CloseOnDrop {
        fn drop(&mut self) {
            let (client, nodes_left, sandbox) = (self.0.clone(), self.1.clone(), self.2.clone());
            std::thread::spawn(move || {
                client.close().wait().unwrap();
                nodes_left.send(sandbox.children("/job/lock").len()).unwrap();
            });
            std::thread::sleep(Duration::from_millis(300));
        }
    }

    let sandbox = Arc::new(Sandbox::new());
    let job = |client: &Client| client.once("/job").every(DAY);
    let client = sandbox.client();
    let serving = job(&client).run_loop().unwrap();
    let (work, guard) = serving.next().timeout(TIMEOUT).wait().unwrap().unwrap();
    assert!(work.start(thread_owner()));
    let (sender, nodes_left) = mpsc::channel();
    let closer = CloseOnDrop(client, sender, sandbox.clone());
    guard.on_lost(move |_| drop(closer)).unwrap();
    work.complete(WorkOutcome::Returned);
    assert_eq!(nodes_left.recv_timeout(TIMEOUT), Ok(0));
    assert_eq!(skipped(&job(&sandbox.client())), SkipReason::Done);
}

#[test]
fn a_standby_takes_over_a_run_that_is_cut_short() {
    for closes in [false, true] {
        let sandbox = Sandbox::new();
        let (proxy, job) = (sandbox.proxy(), |client: &Client| client.once("/job").every(DAY).attempts(1));
        let (client, standby) = (sandbox.client_through(&proxy), job(&sandbox.client()));
        let serving = job(&client).run_loop().unwrap();
        let (work, guard) = serving.next().timeout(TIMEOUT).wait().unwrap().unwrap();
        assert!(work.start(thread_owner()));
        std::thread::scope(|scope| {
            scope.spawn(|| fail(&standby));
            assert!(eventually(TIMEOUT, || sandbox.children("/job/lock").len() == 2));
            // Give the standby time to read the count between two requests of the other client.
            proxy.delay(Duration::from_millis(50));
            if closes {
                scope.spawn(|| client.close().wait().unwrap());
                guard.lost().timeout(TIMEOUT).wait().unwrap();
            } else {
                serving.leave();
            }
            work.complete(WorkOutcome::Aborted);
        });
    }
}

#[test]
fn dropping_serve_uses_no_attempt_but_a_panic_does() {
    let (sandbox, runtime) = (Sandbox::new(), tokio::runtime::Runtime::new().unwrap());
    for panics in [false, true] {
        let (client, (started, has_started)) = (sandbox.client(), std::sync::mpsc::channel());
        let job = client.once("/job").every(DAY).attempts(1);
        let work = move |guard: Guard| {
            started.send(()).unwrap();
            async move {
                assert!(!panics);
                guard.lost().await.map(drop)
            }
        };
        let serving = runtime.spawn(async move { job.serve(work, drop).await });
        has_started.recv_timeout(TIMEOUT).unwrap();
        if !panics {
            serving.abort();
        }
        assert_eq!(runtime.block_on(serving).unwrap_err().is_panic(), panics);
        client.close().wait().unwrap();
        assert_eq!(status(&sandbox.client().once("/job")).attempts, u32::from(panics));
    }
}

#[test]
fn a_pause_lets_a_run_finish_and_outlasts_a_forget() {
    let sandbox = Sandbox::new();
    let (job, operator) = (sandbox.client().once("/job").attempts(3), connect(&sandbox, "ops").once("/job"));
    let running = run(&job);
    operator.pause().wait().unwrap();
    running.succeed().wait().unwrap();
    assert!(status(&job).last_success.is_some());
    operator.forget().wait().unwrap();
    let skip = job.begin().wait().unwrap().unwrap_err();
    assert_eq!((skip.why, skip.by.as_str(), status(&job).overdue), (SkipReason::Paused, "ops", false));
    operator.resume().wait().unwrap();
    assert!(sandbox.children("/job").iter().all(|name| name == "lock"));
    run(&job).succeed().wait().unwrap();
}

#[test]
fn triggers_count_as_one_until_their_run_starts_and_leave_the_schedule() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    for job in [client.once("/a").every(DAY), client.once("/b").schedule(LEAP_DAYS)] {
        let first = run(&job);
        first.succeed().wait().unwrap();
        let next_due = status(&job).next_due;
        job.trigger().wait().unwrap();
        job.trigger().wait().unwrap();
        let second = run(&job);
        assert_eq!((second.guard().due(), status(&job).overdue), (first.guard().due(), false));
        job.trigger().wait().unwrap();
        second.succeed().wait().unwrap();
        run(&job).succeed().wait().unwrap();
        assert_eq!((skipped(&job), status(&job).next_due), (SkipReason::Done, next_due));
        assert_eq!(control(&sandbox, job.path().unwrap()), None);
    }
}

#[test]
fn a_trigger_whose_reply_is_lost_is_not_repeated_after_its_run() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let (job, operator) = (sandbox.client().once("/job"), sandbox.client_through(&proxy).once("/job"));
    run(&job).succeed().wait().unwrap();
    proxy.refuse_new();
    let rule = proxy.swallow_reply(Op::Multi, 1);
    let mut triggering = operator.trigger();
    assert!(triggering.wait_for(Duration::ZERO).is_none() && rule.wait_fired(TIMEOUT));
    run(&job).succeed().wait().unwrap();
    proxy.refuse(false);
    triggering.wait_for(TIMEOUT).unwrap().unwrap();
    assert_eq!(skipped(&job), SkipReason::Done);
}

#[test]
fn a_serving_replica_notices_a_trigger_a_forget_and_a_resume_without_polling() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let operator = sandbox.client().once("/job");
    // The replica starts after the last scheduled time, as after a deploy.
    let first = run(&operator.clone().schedule(LEAP_DAYS));
    first.succeed().wait().unwrap();
    let replica = sandbox.client_through(&proxy);
    let serving = replica.once("/job").schedule(LEAP_DAYS).run_loop().unwrap();
    let reads = |frames: &[Frame]| frames.iter().filter(|frame| frame.is_reply(Op::GetData)).count();
    assert!(proxy.wait_for(TIMEOUT, |frames| reads(frames) >= 3));
    assert_eq!(serving.next().timeout(DEADLINE).wait().unwrap_err().code(), ErrorCode::Timeout);
    assert_eq!(reads(&proxy.frames()), 3);

    let is_idle = || eventually(TIMEOUT, || !status(&operator).running);
    operator.trigger().wait().unwrap();
    assert!(serve_one(&serving) == first.guard().due() && is_idle());
    operator.forget().wait().unwrap();
    assert!(serve_one(&serving) == first.guard().due() && is_idle());
    // Its watches end with its connection.
    proxy.cut();
    operator.pause().wait().unwrap();
    operator.forget().wait().unwrap();
    assert_eq!(serving.next().timeout(DEADLINE).wait().unwrap_err().code(), ErrorCode::Timeout);
    operator.resume().wait().unwrap();
    assert_eq!(serve_one(&serving), first.guard().due());
}

#[test]
fn a_path_that_is_no_job_is_refused_and_stays_empty() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    run(&client.once("/keyed").key("a")).succeed().wait().unwrap();
    for job in [client.once("/misspelt"), client.once("/keyed"), client.once("/misspelt").key("a")] {
        for operation in [Once::pause, Once::resume, Once::trigger] {
            let error = operation(&job).wait().unwrap_err();
            assert_eq!(error.code(), ErrorCode::InvalidArgument);
            assert!(error.message().contains(job.path().unwrap()), "{error}");
        }
    }
    assert_eq!([sandbox.children(""), sandbox.children("/keyed")], [["keyed"], ["key=a"]]);
}

#[test]
fn a_new_key_beside_others_can_be_paused_before_its_run() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let [old, new] = ["a", "b/c"].map(|key| client.once("/job").key(key));
    run(&old).succeed().wait().unwrap();
    for operation in [Once::resume, Once::trigger] {
        assert_eq!(operation(&new).wait().unwrap_err().code(), ErrorCode::InvalidArgument);
    }
    new.pause().wait().unwrap();
    assert_eq!([&old, &new].map(skipped), [SkipReason::Done, SkipReason::Paused]);
    new.resume().wait().unwrap();
    run(&new).succeed().wait().unwrap();
}

/// Starts a run on a new client, and ends it as a deploy does.
fn stop(sandbox: &Sandbox, job: impl Fn(&Client) -> Once) {
    let client = sandbox.client();
    run(&job(&client)).note_planned_stop();
    client.close().wait().unwrap();
}

#[test]
fn the_fourth_planned_stop_backs_off_without_an_attempt_and_the_count_leaves_no_node() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let job = |client: &Client, key| client.once("/job").key(key).attempts(1);
    for _ in 0..4 {
        stop(&sandbox, |client| job(client, "swept"));
        assert_eq!(status(&job(&client, "swept")).attempts, 0);
    }
    assert_eq!(skipped(&job(&client, "swept")), SkipReason::BackingOff);
    assert_eq!(client.inspect_all("/job", Depth::All).wait().unwrap().len(), 1);
    assert!(eventually(TIMEOUT, || {
        client.sweep("/job", SweepOptions::new().once_older_than(Duration::ZERO)).wait().unwrap();
        sandbox.children("/job").is_empty()
    }));

    let nodes = || sandbox.children("/job/key=a").into_iter().filter(|name| name != "lock").count();
    stop(&sandbox, |client| job(client, "a"));
    job(&client, "a").forget().wait().unwrap();
    assert_eq!(nodes(), 0);
    stop(&sandbox, |client| job(client, "a"));
    run(&job(&client, "a")).succeed().wait().unwrap();
    assert_eq!(nodes(), 2);
}

#[test]
fn a_paused_job_does_not_get_its_trigger_back_whether_the_pause_or_the_stop_comes_first() {
    let sandbox = Sandbox::new();
    let job = sandbox.client().once("/job");
    run(&job).succeed().wait().unwrap();
    job.trigger().wait().unwrap();
    stop(&sandbox, |client| client.once("/job"));
    assert!(status(&job).triggered);
    job.pause().wait().unwrap();
    assert_eq!((status(&job).triggered, skipped(&job)), (false, SkipReason::Paused));

    job.trigger().wait().unwrap();
    // Pausing again keeps an operator's trigger.
    job.pause().wait().unwrap();
    stop(&sandbox, |client| client.once("/job"));
    assert_eq!((status(&job).triggered, skipped(&job)), (false, SkipReason::Paused));
}

#[test]
fn a_run_that_succeeds_after_it_was_told_to_stop_uses_its_own_trigger_but_no_new_one() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    for job in [client.once("/a"), client.once("/b").every(DAY).attempts(1)] {
        run(&job).succeed().wait().unwrap();
        for is_triggered_again in [false, true] {
            job.trigger().wait().unwrap();
            let running = run(&job);
            running.note_planned_stop();
            assert!(eventually(TIMEOUT, || status(&job).triggered));
            if is_triggered_again {
                job.trigger().wait().unwrap();
            }
            running.succeed().wait().unwrap();
            assert_eq!(status(&job).triggered, is_triggered_again);
        }
    }
}

#[test]
fn a_triggered_run_is_retried_although_its_time_is_older_than_max_delay() {
    let sandbox = Sandbox::new();
    let job = sandbox.client().once("/job").schedule(LEAP_DAYS).max_delay(Duration::from_secs(120));
    assert_eq!(skipped(&job), SkipReason::Done);
    job.trigger().wait().unwrap();
    fail(&job);
    fail(&job);
    job.forget().wait().unwrap();
    assert!(sandbox.children("/job").iter().all(|name| name == "lock"));
}

#[test]
fn a_forget_whose_reply_is_lost_keeps_the_next_run() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let (job, operator) = (sandbox.client().once("/job"), sandbox.client_through(&proxy).once("/job"));
    run(&job).succeed().wait().unwrap();
    proxy.refuse_new();
    let rule = proxy.swallow_reply(Op::Delete, 4);
    let mut forgetting = operator.forget();
    assert!(forgetting.wait_for(Duration::ZERO).is_none() && rule.wait_fired(TIMEOUT));
    run(&job).succeed().wait().unwrap();
    proxy.refuse(false);
    forgetting.wait_for(TIMEOUT).unwrap().unwrap();
    assert_eq!(skipped(&job), SkipReason::Done);
}

#[test]
fn controlling_a_job_takes_no_permission_to_delete() {
    const ALL_BUT_DELETE: i32 = 0b1_0111;
    let sandbox = Sandbox::new();
    let job = sandbox.client().once("/job").attempts(3);
    stop(&sandbox, |client| client.once("/job").attempts(3));
    let running = run(&job);
    sandbox.observer.set_permissions(&sandbox.path("/job"), ALL_BUT_DELETE).unwrap();
    running.succeed().wait().unwrap();
    job.pause().wait().unwrap();
    job.resume().wait().unwrap();
    assert_eq!((skipped(&job), control(&sandbox, "/job").as_deref()), (SkipReason::Done, Some("control 1")));
    sandbox.observer.set_permissions(&sandbox.path("/job"), 0b1_1111).unwrap();
}

#[test]
fn a_control_of_a_newer_format_stops_the_job_until_it_is_forgotten() {
    let sandbox = Sandbox::new();
    let job = sandbox.client().once("/job");
    fail(&job);
    sandbox.observer.create(&sandbox.path("/job/record.control"), b"control 2").unwrap();
    for error in [job.begin().wait().unwrap_err(), job.resume().wait().unwrap_err()] {
        assert!(error.code() == ErrorCode::BadData && error.message().contains("newer"), "{error}");
    }
    job.forget().wait().unwrap();
    run(&job).succeed().wait().unwrap();
}

#[test]
fn a_sweep_deletes_a_key_that_is_given_up_but_not_one_that_is_paused() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let [failed, paused] = ["failed", "paused"].map(|key| client.once("/job").key(key).attempts(1));
    fail(&failed);
    run(&paused).succeed().wait().unwrap();
    paused.pause().wait().unwrap();
    let listed = client.inspect_all("/job", Depth::All).wait().unwrap();
    let details: Vec<_> = listed.iter().filter_map(|object| object.detail.split(" by ").next()).collect();
    assert_eq!(details, ["given up after 1 attempt", "paused, done"]);
    assert!(eventually(TIMEOUT, || {
        client.sweep("/job", SweepOptions::new().once_older_than(Duration::ZERO)).wait().unwrap();
        sandbox.children("/job") == ["key=paused"]
    }));
}

#[test]
fn a_schedule_goes_on_or_is_overdue_after_the_clock_was_set_back() {
    let sandbox = Sandbox::new();
    let job = sandbox.client().once("/job").schedule("*/2 * * * * *");
    run(&job).succeed().wait().unwrap();
    let ran_in = |seconds| {
        let began = SystemTime::UNIX_EPOCH.elapsed().unwrap().as_secs() + seconds;
        let record = format!("once 1 done {began}000 {began}000 0 ahead");
        sandbox.observer.set(&sandbox.path("/job/record"), record.as_bytes()).unwrap();
    };
    ran_in(600);
    assert_eq!((skipped(&job), status(&job).overdue), (SkipReason::Done, true));
    ran_in(7200);
    assert!(run(&job).guard().due().unwrap() <= SystemTime::now());
}
