//! Jobs by the calendar, and the status of jobs. `core/src/once/recurrence.rs` tests years of schedules without a server.

use std::time::{Duration, Instant, SystemTime};

use crate::once::{ask, connect, run};
use crate::support::{Sandbox, TIMEOUT};
use zkcoord::{Counted, ErrorCode, JobStatus, Once, Skip, SkipReason, WorkOutcome, thread_owner};
use zkcoord_testkit::eventually;

const DAY: Duration = Duration::from_secs(24 * 3600);

fn status(job: &Once) -> JobStatus {
    job.status().timeout(TIMEOUT).wait().unwrap()
}

fn since_1970(time: SystemTime) -> Duration {
    time.duration_since(SystemTime::UNIX_EPOCH).unwrap()
}

/// Writes the record of `/job` as a client does that knows no history.
fn write_record(sandbox: &Sandbox, progress: &str, ago: Duration, every: Duration) -> SystemTime {
    let began = since_1970(SystemTime::now() - ago).as_secs();
    let record = format!("once 1 {progress} {began}000 {began}000 {} old", every.as_millis());
    sandbox.observer.create_all(&sandbox.path("/job/record")).unwrap();
    sandbox.observer.set(&sandbox.path("/job/record"), record.as_bytes()).unwrap();
    SystemTime::UNIX_EPOCH + Duration::from_secs(began)
}

#[test]
fn a_job_is_due_when_a_time_of_its_schedule_has_come_since_its_last_run() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    // Twelve hours from now, in a zone that is nine hours ahead.
    let hour = (since_1970(SystemTime::now()).as_secs() / 3600 + 12) % 24;
    let job = client.once("/job").schedule(format!("0 {} * * *", (hour + 9) % 24)).tz("Asia/Tokyo");
    let never = status(&job);
    assert!(never.overdue && never.by.is_none() && never.next_due.unwrap() < SystemTime::now());
    assert_eq!(sandbox.observer.children(&sandbox.root).unwrap(), Some(Vec::new()));
    run(&job).succeed().timeout(TIMEOUT).wait().unwrap();
    // A handle without the schedule tells the same.
    let done = status(&client.once("/job"));
    assert_eq!((&done, done.overdue), (&status(&job), false));
    assert_eq!(since_1970(done.next_due.unwrap()).as_secs() % DAY.as_secs(), hour * 3600);
    write_record(&sandbox, "done", DAY / 4, Duration::ZERO);
    assert!(matches!(ask(&job), Err(Skip { why: SkipReason::Done, .. })));
    write_record(&sandbox, "done", 3 * DAY, DAY);
    assert!(status(&job).overdue);
    run(&job).succeed().timeout(TIMEOUT).wait().unwrap();
    assert!(matches!(ask(&job), Err(Skip { why: SkipReason::Done, .. })));
    let (record, _) = sandbox.observer.data(&sandbox.path("/job/record")).unwrap().unwrap();
    assert!(record.starts_with(b"once 1 done "));
}

#[test]
fn a_call_shortly_before_a_time_waits_for_it() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    write_record(&sandbox, "done", DAY / 24, Duration::ZERO);
    let time = since_1970(SystemTime::now()).as_secs() + 4;
    let job =
        client.once("/job").schedule(format!("{} {} {} * * *", time % 60, time / 60 % 60, time / 3600 % 24));
    let Ok(run) = job.begin().timeout(TIMEOUT).wait().unwrap() else { panic!("skipped") };
    run.succeed().timeout(TIMEOUT).wait().unwrap();
    assert!(
        matches!(ask(&job), Err(Skip { why: SkipReason::Done, since, .. }) if since_1970(since).as_secs() >= time)
    );
}

#[test]
fn a_call_does_not_wait_for_a_time_beyond_its_timeout() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    write_record(&sandbox, "done", DAY / 24, Duration::ZERO);
    let time = since_1970(SystemTime::now()).as_secs() + 55;
    let job =
        client.once("/job").schedule(format!("{} {} {} * * *", time % 60, time / 60 % 60, time / 3600 % 24));
    for timeout in [0, 20].map(Duration::from_secs) {
        assert!(matches!(
            job.begin().timeout(timeout).wait().unwrap(),
            Err(Skip { why: SkipReason::Done, .. })
        ));
    }
}

#[test]
fn for_the_command_the_wait_counts_towards_a_long_timeout_and_extends_a_short_one() {
    let sandbox = Sandbox::new();
    let (holder, client) = (sandbox.client(), sandbox.client());
    let _run = run(&holder.once("/running"));
    let (early_by, timeout) = (Duration::from_secs(8), Duration::from_secs(13));
    let time = since_1970(SystemTime::now() + early_by).as_secs();
    let schedule = format!("{} {} {} * * *", time % 60, time / 60 % 60, time / 3600 % 24);
    let begin = |path, timeout| {
        client.once(path).schedule(&schedule).asking_once().begin().timeout(timeout).wait().unwrap()
    };
    std::thread::scope(|scope| {
        scope.spawn(|| assert!(begin("/free", early_by * 3 / 4).is_ok()));
        let asked = Instant::now();
        assert!(matches!(begin("/running", timeout), Err(Skip { why: SkipReason::Running, .. })));
        assert!((timeout..timeout + early_by * 3 / 4).contains(&asked.elapsed()), "{:?}", asked.elapsed());
    });
}

#[test]
fn the_status_tells_the_last_success_and_the_last_failure() {
    const WORK: Duration = Duration::from_millis(50);
    let sandbox = Sandbox::new();
    let [a, b] = ["a", "b"].map(|name| connect(&sandbox, name).once("/job").every(DAY));
    let failing = run(&a);
    let running = status(&b);
    assert!(running.running && !running.overdue && running.last_failure.is_none());
    failing.guard().release().timeout(TIMEOUT).wait().unwrap();
    let failed = status(&b);
    assert!(
        !failed.running && failed.overdue && failed.last_failure.is_some() && failed.last_success.is_none()
    );
    assert_eq!(failed.by.as_deref(), Some("a"));
    let succeeding = run(&b);
    std::thread::sleep(WORK);
    succeeding.succeed().timeout(TIMEOUT).wait().unwrap();
    let done = status(&sandbox.client().once("/job"));
    assert!(!done.running && !done.overdue && done.duration.unwrap() >= WORK);
    assert_eq!((done.by.as_deref(), done.last_failure), (Some("b"), failed.last_failure));
    assert!(done.last_success.unwrap() >= failed.last_failure.unwrap() + WORK);
    assert_eq!(done.next_due, failed.next_due.map(|time| time + DAY));
    a.forget().timeout(TIMEOUT).wait().unwrap();
    let forgotten = status(&b);
    assert!(forgotten.overdue && forgotten.last_success.is_none() && forgotten.last_failure.is_none());
}

#[test]
fn the_status_includes_the_runs_of_clients_that_write_no_history() {
    let sandbox = Sandbox::new();
    let job = sandbox.client().once("/job").every(DAY);
    run(&job).succeed().timeout(TIMEOUT).wait().unwrap();
    let succeeded = write_record(&sandbox, "done", 2 * DAY, DAY);
    let late = status(&job);
    assert_eq!((late.last_success, late.duration, late.overdue), (Some(succeeded), None, true));
    run(&job).guard().release().timeout(TIMEOUT).wait().unwrap();
    let failed = write_record(&sandbox, "running", Duration::ZERO, DAY);
    assert_eq!((status(&job).last_success, status(&job).last_failure), (Some(succeeded), Some(failed)));
    // Such a client forgets the job.
    sandbox.observer.delete(&sandbox.path("/job/record")).unwrap();
    let _running = run(&job);
    assert_eq!((status(&job).last_success, status(&job).last_failure), (None, None));
}

#[test]
fn a_run_that_is_withdrawn_neither_counts_nor_has_failed() {
    let sandbox = Sandbox::new();
    let job = sandbox.client().once("/job").every(DAY).counted(Counted::Start);
    write_record(&sandbox, "done", 2 * DAY, DAY);
    let before = status(&job);
    run(&job).withdraw().timeout(TIMEOUT).wait().unwrap();
    assert_eq!(status(&job), before);
    run(&job).succeed().timeout(TIMEOUT).wait().unwrap();
}

const HOUR: Duration = Duration::from_secs(3600);

/// Returns a daily schedule whose last time was this long ago.
fn daily(ago: Duration) -> String {
    let time = since_1970(SystemTime::now() - ago).as_secs();
    format!("{} {} * * *", time / 60 % 60, time / 3600 % 24)
}

#[test]
fn a_changed_schedule_counts_from_its_first_use() {
    let sandbox = Sandbox::new();
    let (client, schedules) = (sandbox.client(), [4, 2].map(|hours| daily(hours * HOUR)));
    let [old, new] = schedules.each_ref().map(|schedule| client.once("/job").schedule(schedule));
    run(&old).succeed().timeout(TIMEOUT).wait().unwrap();
    let began = since_1970(write_record(&sandbox, "done", 4 * HOUR, Duration::ZERO)).as_millis();
    assert!(!status(&new).overdue);
    assert!(matches!(
        (ask(&new), ask(&old)),
        (Err(Skip { why: SkipReason::Done, .. }), Err(Skip { why: SkipReason::Done, .. }))
    ));
    assert_eq!(status(&client.once("/job")), status(&new));
    // Had it been used before its time, that would be a missed run.
    let adoption = format!("schedules 1 {began};{} UTC {}", began + 1000, schedules[1]);
    sandbox.observer.set(&sandbox.path("/job/record.schedules"), adoption.as_bytes()).unwrap();
    assert!(status(&new).overdue);
    run(&new).succeed().timeout(TIMEOUT).wait().unwrap();
    // A rollback is a change too, but a cron's first call is for the time that has just passed.
    write_record(&sandbox, "done", HOUR, Duration::ZERO);
    assert!(matches!(
        ask(&client.once("/job").schedule(daily(HOUR / 2))),
        Err(Skip { why: SkipReason::Done, .. })
    ));
    run(&client.once("/job").schedule(daily(Duration::ZERO))).succeed().timeout(TIMEOUT).wait().unwrap();
    // A run that the last schedule owes is made up.
    write_record(&sandbox, "done", 2 * DAY, Duration::ZERO);
    run(&old).succeed().timeout(TIMEOUT).wait().unwrap();
    old.forget().timeout(TIMEOUT).wait().unwrap();
    assert!(sandbox.observer.data(&sandbox.path("/job/record.schedules")).unwrap().is_none());
}

#[test]
fn a_local_time_does_not_run_again_on_a_host_whose_zone_rules_reach_it_later() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let job = client.once("/job").schedule(daily(HOUR / 6));
    run(&job).succeed().timeout(TIMEOUT).wait().unwrap();
    let next_due = status(&job).next_due.unwrap();
    let write = |earlier_by: Duration| {
        let time = since_1970(next_due - DAY - earlier_by).as_millis();
        let record = format!("once 1 done {time} {time} 0 other");
        sandbox.observer.set(&sandbox.path("/job/record"), record.as_bytes()).unwrap();
    };
    write(HOUR);
    assert!(matches!(ask(&job), Err(Skip { why: SkipReason::Done, .. })));
    assert_eq!((status(&job).next_due, status(&job).overdue), (Some(next_due), false));
    write(DAY + HOUR);
    run(&job).succeed().timeout(TIMEOUT).wait().unwrap();
}

#[test]
fn an_ambiguous_schedule_is_refused_but_one_that_is_stored_is_read() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    for (ambiguous, advice) in [("0 0 9 ? * 2-6", "MON-FRI in Quartz"), ("0 0 9 1-7 * MON", "+MON")] {
        let error = client.once("/job").schedule(ambiguous).begin().wait().unwrap_err();
        assert!(error.code() == ErrorCode::InvalidArgument && error.message().contains(advice), "{error}");
    }
    let job = client.once("/job").schedule("0 0 9 ? * TUE-SAT");
    run(&job).succeed().timeout(TIMEOUT).wait().unwrap();
    let next_due = status(&job).next_due;
    sandbox.observer.set(&sandbox.path("/job/record.history"), b"runs 1 - - - UTC 0 0 9 ? * 2-6").unwrap();
    assert_eq!(status(&client.once("/job")).next_due, next_due);
}

#[test]
fn max_delay_skips_the_first_run_a_missed_run_and_a_retry() {
    let sandbox = Sandbox::new();
    let job = sandbox.client().once("/job").schedule(daily(2 * HOUR));
    let strict = job.clone().max_delay(HOUR);
    assert!(matches!(ask(&strict), Err(Skip { why: SkipReason::Done, by, .. }) if by.is_empty()));
    assert!(!status(&strict).overdue);
    for progress in ["done", "running"] {
        write_record(&sandbox, progress, DAY, Duration::ZERO);
        assert!(matches!(
            strict.begin().timeout(TIMEOUT).wait().unwrap(),
            Err(Skip { why: SkipReason::Done, .. })
        ));
        assert!(status(&strict).overdue && status(&strict).next_due.unwrap() > SystemTime::now());
    }
    run(&job.max_delay(3 * HOUR)).succeed().timeout(TIMEOUT).wait().unwrap();
}

#[test]
fn a_job_is_overdue_until_it_succeeds() {
    let sandbox = Sandbox::new();
    let job = sandbox.client().once("/job").schedule(daily(2 * HOUR));
    write_record(&sandbox, "started", HOUR, Duration::ZERO);
    assert!(status(&job).overdue);
    for (progress, ago) in [("running", HOUR), ("done", DAY)] {
        write_record(&sandbox, progress, ago, Duration::ZERO);
        let attempt = run(&job);
        assert!(status(&job).overdue, "{progress}");
        attempt.succeed().timeout(TIMEOUT).wait().unwrap();
        assert!(!status(&job).overdue);
        job.forget().timeout(TIMEOUT).wait().unwrap();
    }
}

#[test]
fn a_served_job_waits_for_its_first_time_until_the_client_is_closed() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let serving = client.once("/job").schedule(daily(HOUR / 60)).run_loop().unwrap();
    assert!(eventually(TIMEOUT, || !status(&client.once("/job")).overdue));
    assert_eq!(status(&client.once("/job")).by, None);
    client.close().wait().unwrap();
    assert!(serving.next().timeout(TIMEOUT).wait().unwrap().is_none());
}

#[test]
fn another_replica_takes_over_a_failed_run_or_an_unused_turn() {
    for counted in [Counted::Success, Counted::Start] {
        let sandbox = Sandbox::new();
        let [a, b] = ["a", "b"].map(|name| connect(&sandbox, name).once("/job").every(DAY).counted(counted));
        let first = a.run_loop().unwrap();
        let (work, _guard) = first.next().timeout(TIMEOUT).wait().unwrap().unwrap();
        let second = b.run_loop().unwrap();
        if counted == Counted::Start {
            a.leave();
        }
        assert_eq!(work.start(thread_owner()), counted == Counted::Success);
        a.leave();
        work.complete(WorkOutcome::Failed("failed".into()));
        let (work, _guard) = second.next().timeout(TIMEOUT).wait().unwrap().unwrap();
        assert!(work.start(thread_owner()));
        b.leave();
        work.complete(WorkOutcome::Returned);
        assert!(second.next().timeout(TIMEOUT).wait().unwrap().is_none());
        assert!(matches!(ask(&a), Err(Skip { why: SkipReason::Done, by, .. }) if by == "b"));
    }
}
