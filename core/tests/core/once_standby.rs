//! Calls that wait for another client's run of a job, and calls that must not be skipped in silence.

use std::time::{Duration, Instant, SystemTime};

use crate::once::{ask, connect, run};
use crate::support::{DEADLINE, Sandbox, TIMEOUT, is_waiting, started};
use zkcoord::{Client, Error, ErrorCode, Once, OnceRun, Op, Skip, SkipReason, State};
use zkcoord_testkit::wire::code;
use zkcoord_testkit::{Frame, Op as Request, eventually};

const HOUR: Duration = Duration::from_secs(3600);
const BACKOFF: Duration = Duration::from_secs(10);
const PLACE_TAKEN_AFTER: Duration = Duration::from_secs(30);

type Call = Op<Result<OnceRun, Skip>>;

fn why(call: &mut Call) -> SkipReason {
    call.wait_for(TIMEOUT).expect("it still stands by").unwrap().unwrap_err().why
}

fn fail(run: OnceRun) {
    run.guard().release().timeout(TIMEOUT).wait().unwrap();
}

/// Starts `count` calls without a timeout, and checks that all of them join the queue of the job's mutex.
fn stand_by(sandbox: &Sandbox, job: &Once, count: usize) -> Vec<Call> {
    let ahead = sandbox.children(&format!("{}/lock", job.path().unwrap())).len();
    stand_by_behind(sandbox, job, count, ahead)
}

/// Like [`stand_by`], for a queue that may not have settled: a call behind eight others leaves it to count the places, and joins again.
fn stand_by_behind(sandbox: &Sandbox, job: &Once, count: usize, ahead: usize) -> Vec<Call> {
    let mut calls = started((0..count).map(|_| job.begin()));
    sandbox.await_children(&format!("{}/lock", job.path().unwrap()), ahead + count);
    assert!(is_waiting(&mut calls[count - 1]));
    assert!(calls.iter_mut().all(|call| call.wait_for(Duration::ZERO).is_none()));
    calls
}

#[test]
fn all_calls_that_come_together_stand_by_and_one_takes_over() {
    let sandbox = Sandbox::new();
    let [first, second] = ["a", "b"].map(|name| connect(&sandbox, name));
    let [dying, healthy] = [&first, &second].map(|client| client.once("/job").every(HOUR));
    let running = run(&dying);
    let same_host = stand_by(&sandbox, &dying, 15);
    let mut calls = stand_by_behind(&sandbox, &healthy, 16, 16);
    drop(same_host);
    sandbox.await_children("/job/lock", 17);
    fail(running);
    let mut second_run = None;
    assert!(eventually(BACKOFF + TIMEOUT, || {
        calls.retain_mut(|call| {
            let turn = call.wait_for(Duration::ZERO);
            turn.map(|turn| assert!(second_run.replace(turn.unwrap().unwrap()).is_none())).is_none()
        });
        second_run.is_some()
    }));
    second_run.unwrap().succeed().timeout(TIMEOUT).wait().unwrap();
    assert!(calls.len() == 15 && calls.iter_mut().all(|call| why(call) == SkipReason::Done));
}

/// All cases share one wait for the places to be taken.
#[test]
fn a_call_is_skipped_once_eight_or_one_for_each_attempt_have_stood_by_for_a_while() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let jobs = [
        (client.once("/every").every(HOUR), 8, true),
        (client.once("/seven").every(HOUR), 7, false),
        (client.once("/schedule").schedule("0 0 29 2 *").attempts(2), 8, true),
        (client.once("/attempts").every(HOUR).attempts(11), 11, true),
        (client.once("/ten").every(HOUR).attempts(11), 10, false),
    ];
    let waiting = jobs.each_ref().map(|(job, count, _)| (run(job), stand_by(&sandbox, job, *count)));
    let overrun = client.once("/overrun").every(HOUR);
    let _overrunning = (run(&overrun), stand_by(&sandbox, &overrun, 8));
    let failed = client.once("/failed").every(HOUR).attempts(5);
    for _ in 0..3 {
        fail(run(&failed));
        failed.trigger().wait().unwrap();
    }
    fail(run(&failed));
    // The back-off is 80 s. The first call has the mutex, and is the one that will run the job.
    let (mut first, _others) = (stand_by(&sandbox, &failed, 1), stand_by(&sandbox, &failed, 8));
    std::thread::sleep(PLACE_TAKEN_AFTER + Duration::from_secs(1));

    // For this period, the standbys have come during the last run, and the next has just begun.
    let since = overrun.begin().timeout(Duration::ZERO).wait().unwrap().unwrap_err().since;
    stand_by(&sandbox, &client.once("/overrun").every(since.elapsed().unwrap()), 1);

    assert_eq!(why(&mut failed.begin()), SkipReason::BackingOff);
    assert!(!failed.status().wait().unwrap().running);
    failed.trigger().wait().unwrap();
    assert!(first[0].wait_for(BACKOFF).unwrap().unwrap().is_ok());

    // A call that loses its connection while it counts gets no extra place. A client sends its first multi-read only after a
    // dozen single reads.
    let proxy = sandbox.proxy();
    proxy.hide_operation(code::MULTI_READ);
    let late = sandbox.client_through(&proxy).once("/every").every(HOUR);
    for _ in 0..2 {
        assert_eq!(why(&mut late.begin()), SkipReason::Running);
    }
    assert!(proxy.frames().iter().any(|frame| frame.code == code::MULTI_READ));

    for ((job, count, is_full), (running, mut calls)) in jobs.iter().zip(waiting) {
        let lock = format!("{}/lock", job.path().unwrap());
        if *is_full {
            assert_eq!(why(&mut job.begin()), SkipReason::Running, "{lock}");
            sandbox.await_children(&lock, count + 1);
            calls.extend(started([job.begin().timeout(TIMEOUT)]));
            sandbox.await_children(&lock, count + 2);
        } else {
            calls.extend(stand_by(&sandbox, job, 3));
        }
        running.succeed().timeout(TIMEOUT).wait().unwrap();
        assert!(calls.iter_mut().all(|call| why(call) == SkipReason::Done));
    }
}

#[test]
fn a_standby_without_a_timeout_backs_off_after_a_failure() {
    let sandbox = Sandbox::new();
    let [job, other] = ["a", "b"].map(|name| connect(&sandbox, name).once("/job").every(HOUR));
    let failing = run(&job);
    let mut standby = started([other.begin()]).remove(0);
    sandbox.await_children("/job/lock", 2);
    assert!(is_waiting(&mut standby));
    let failed = Instant::now();
    fail(failing);
    assert!(eventually(TIMEOUT, || !job.status().wait().unwrap().running));
    let _second = standby.wait_for(BACKOFF + TIMEOUT).unwrap().unwrap().unwrap();
    assert!(failed.elapsed() >= BACKOFF);
    assert!(job.status().wait().unwrap().running);
}

#[test]
fn a_standby_takes_over_at_once_after_a_planned_stop_at_a_trigger_or_with_a_timeout() {
    let sandbox = Sandbox::new();
    for case in ["stop", "trigger", "timeout"] {
        let job = sandbox.client().once(format!("/{case}")).every(HOUR);
        let ending = run(&job);
        let timeout = if case == "timeout" { TIMEOUT } else { Duration::MAX };
        let mut standby = started([job.begin().timeout(timeout)]).remove(0);
        sandbox.await_children(&format!("/{case}/lock"), 2);
        assert!(is_waiting(&mut standby));
        if case == "stop" {
            ending.note_planned_stop();
        }
        fail(ending);
        if case == "trigger" {
            assert!(is_waiting(&mut standby));
            job.trigger().wait().unwrap();
        }
        let next = standby.wait_for(BACKOFF - 2 * DEADLINE).expect(case).unwrap().unwrap();
        next.succeed().wait().unwrap();
        assert!(sandbox.observer.data(&sandbox.path(&format!("/{case}/record.control"))).unwrap().is_none());
    }
}

#[test]
fn the_back_off_of_a_standby_ends_before_the_period_or_max_delay() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let now = SystemTime::UNIX_EPOCH.elapsed().unwrap().as_secs();
    let schedule = format!("{} {} {} * * *", now % 60, now / 60 % 60, now / 3600 % 24);
    for job in
        [client.once("/late").schedule(schedule).max_delay(BACKOFF), client.once("/short").every(BACKOFF)]
    {
        let failing = run(&job);
        let (mut standby, due) = (started([job.begin()]).remove(0), failing.guard().due());
        sandbox.await_children(&format!("{}/lock", job.path().unwrap()), 2);
        assert!(is_waiting(&mut standby));
        fail(failing);
        assert_eq!(standby.wait_for(TIMEOUT).unwrap().unwrap().unwrap().guard().due(), due);
    }
}

#[test]
fn a_close_skips_a_recurring_job_and_fails_any_other() {
    let sandbox = Sandbox::new();
    let jobs = |client: &Client| {
        let recurring = ["/running", "/failed"].map(|path| client.once(path).every(HOUR));
        (recurring, client.once("/once"))
    };
    let (closing, ([running, failed], once)) = (sandbox.client(), jobs(&connect(&sandbox, "a")));
    let (_runs, failing) = ([run(&running), run(&once)], run(&failed));
    let ([running, failed], once) = jobs(&closing);
    let mut calls =
        started([running.begin(), running.begin().timeout(2 * TIMEOUT), failed.begin(), once.begin()]);
    for (job, contenders) in [("running", 3), ("failed", 2), ("once", 2)] {
        sandbox.await_children(&format!("/{job}/lock"), contenders);
    }
    assert!(is_waiting(&mut calls[2]));
    fail(failing);
    assert!(eventually(TIMEOUT, || !failed.status().wait().unwrap().running));
    assert!(is_waiting(&mut calls[2]));
    closing.close().timeout(TIMEOUT).wait().unwrap();
    for (call, why) in
        calls.iter_mut().zip([SkipReason::Running, SkipReason::Running, SkipReason::BackingOff])
    {
        let skip = call.wait_for(TIMEOUT).unwrap().unwrap().unwrap_err();
        assert_eq!((skip.why, skip.by.as_str()), (why, "a"));
    }
    assert_eq!(calls[3].wait_for(TIMEOUT).unwrap().unwrap_err().code(), ErrorCode::Closed);
    assert_eq!(running.begin().wait().unwrap_err().code(), ErrorCode::Closed);
}

#[test]
fn leaving_ends_a_standby_during_an_outage() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.client_through(&proxy);
    let _running = run(&sandbox.client().once("/job").every(HOUR));
    let job = client.once("/job").every(HOUR);
    let mut standby = started([job.begin()]).remove(0);
    sandbox.await_children("/job/lock", 2);
    assert!(is_waiting(&mut standby));
    proxy.refuse(true);
    assert!(eventually(TIMEOUT, || client.state().unwrap() == State::Suspended));
    job.leave();
    assert_eq!(why(&mut standby), SkipReason::Running);
}

#[test]
fn a_standby_whose_period_ends_in_a_short_outage_waits_for_the_servers() {
    let sandbox = Sandbox::new();
    let (proxy, period) = (sandbox.proxy(), Duration::from_secs(6));
    let builder = Client::builder(format!("{}{}", proxy.address(), sandbox.root)).connect_timeout(TIMEOUT);
    let client = builder.session_timeout(period / 3).connect().wait().unwrap();
    let _running = run(&sandbox.client().once("/job").every(period));
    let mut standby = started([client.once("/job").every(period).begin()]).remove(0);
    sandbox.await_children("/job/lock", 2);
    proxy.refuse(true);
    assert!(standby.wait_for(period + DEADLINE).is_none());
    proxy.refuse(false);
    assert_eq!(why(&mut standby), SkipReason::Running);
}

#[test]
fn standbys_learn_that_a_job_is_done_without_its_mutex() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let jobs = |client: &Client| [client.once("/keyed").key("v2"), client.once("/every").every(HOUR)];
    for (mine, theirs) in jobs(&client).into_iter().zip(jobs(&sandbox.client())) {
        let (running, lock) = (run(&mine), format!("{}/lock", mine.path().unwrap()));
        // This contender gets the mutex after the run, and keeps it.
        let _ahead = started([client.mutex(&lock).acquire()]);
        sandbox.await_children(&lock, 2);
        let mut standbys = started([theirs.begin(), theirs.begin().timeout(2 * TIMEOUT)]);
        sandbox.await_children(&lock, 4);
        running.succeed().timeout(TIMEOUT).wait().unwrap();
        assert!(standbys.iter_mut().all(|call| why(call) == SkipReason::Done));
        sandbox.await_children(&lock, 1);
    }
}

#[test]
fn a_replica_that_has_waited_for_the_first_run_of_a_job_serves_the_second() {
    let sandbox = Sandbox::new();
    let period = Duration::from_secs(3);
    let [mine, theirs] = [sandbox.client(), sandbox.client()].map(|client| client.once("/job").every(period));
    let mutex = sandbox.client().mutex("/job/lock");
    let (gate, mut first) = (mutex.acquire().wait().unwrap(), mine.begin().timeout(TIMEOUT));
    assert!(is_waiting(&mut first));
    let mut ahead = started([mutex.acquire()]);
    sandbox.await_children("/job/lock", 3);
    let serving = theirs.run_loop().unwrap();
    sandbox.await_children("/job/lock", 4);
    drop(gate);
    first.wait_for(TIMEOUT).unwrap().unwrap().unwrap().succeed().wait().unwrap();
    sandbox.await_children("/job/lock", 1);
    ahead.clear();
    assert!(serving.next().timeout(TIMEOUT).wait().unwrap().is_some());
}

#[test]
fn a_new_key_that_was_finished_after_its_read_is_skipped_although_its_mutex_is_new() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let (client, other) = (sandbox.client_through(&proxy), sandbox.client());
    run(&other.once("/jobs").key("first")).succeed().wait().unwrap();
    proxy.clear_frames();
    proxy.hold_replies(true);
    let mut asking = started([client.once("/jobs").key("new").begin().timeout(Duration::ZERO)]).remove(0);
    let is_read = |frames: &[Frame]| frames.iter().filter(|it| it.is_reply(Request::GetData)).count() >= 2;
    assert!(proxy.wait_for(TIMEOUT, is_read));
    run(&other.once("/jobs").key("new")).succeed().wait().unwrap();
    // The servers do that once a minute, and may have done it already.
    drop(sandbox.observer.delete(&sandbox.path("/jobs/key=new/lock")));
    proxy.hold_replies(false);
    assert_eq!(why(&mut asking), SkipReason::Done);
}

#[tokio::test]
async fn run_fails_unless_a_job_that_does_not_recur_is_done() {
    let sandbox = Sandbox::new();
    let client = connect(&sandbox, "a");
    let outcomes = async |job: &Once| {
        let mut outcomes = Vec::new();
        for timeout in [Duration::ZERO, DEADLINE] {
            outcomes.push(match job.run(async |_| Ok::<_, Error>(()), timeout).await {
                Ok(ran) => format!("{ran:?}"),
                Err(error) => error.to_string(),
            });
        }
        outcomes
    };
    let not_done = |why: &str| format!("NOT_DONE: job /job is not done: it {why}");
    let job = client.once("/job").attempts(2);
    let first = run(&job);
    assert_eq!(outcomes(&job).await, ["None", &not_done("is still running on \"a\"")]);
    fail(first);
    let backing_off = not_done("has failed on \"a\", and is backing off before its next attempt");
    assert_eq!(outcomes(&job).await, ["None", &backing_off]);
    let given_up = not_done("is given up, because its last attempt has failed on \"a\"; trigger another");
    assert_eq!(outcomes(&job.clone().attempts(1)).await, [&*given_up; 2]);
    job.pause().await.unwrap();
    assert_eq!(outcomes(&job).await, [&*not_done("was paused by \"a\"; resume it"); 2]);
    assert_eq!(outcomes(&job.clone().every(HOUR)).await, ["None"; 2]);
    job.resume().await.unwrap();
    job.trigger().await.unwrap();
    assert_eq!(outcomes(&job).await, ["Some(())", "None"]);
}

#[test]
fn a_client_may_change_the_schedule_of_a_job_as_often_as_it_likes() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let [hourly, rare] = [client.once("/job").every(HOUR), client.once("/job").schedule("0 0 29 2 *")];
    run(&hourly).succeed().wait().unwrap();
    for job in [&rare, &hourly].repeat(4) {
        assert_eq!(ask(job).unwrap_err().why, SkipReason::Done);
    }
}
