//! Jobs that run once per period or per key, over all clients.

use std::time::{Duration, Instant, SystemTime};

use crate::support::{
    DEADLINE, OUTLASTING_SESSION, Sandbox, TIMEOUT, expire_while_cut_off, is_waiting, lose_while_cut_off,
    started,
};
use zkcoord::{Client, Counted, ErrorCode, Once, OnceRun, Skip, SkipReason, State};
use zkcoord_testkit::eventually;
use zkcoord_testkit::{Direction, Frame, Op};

const HOUR: Duration = Duration::from_secs(3600);

/// Asks for the turn without waiting for another client. A busy server may not answer at the first time.
pub(crate) fn ask(job: &Once) -> Result<OnceRun, Skip> {
    let mut answer = None;
    let is_answered = eventually(TIMEOUT, || {
        let outcome = job.begin().timeout(Duration::ZERO).wait();
        answer = (!matches!(&outcome, Err(error) if error.code() == ErrorCode::Timeout)).then_some(outcome);
        answer.is_some()
    });
    assert!(is_answered);
    answer.unwrap().unwrap()
}

pub(crate) fn run(job: &Once) -> OnceRun {
    match job.begin().timeout(TIMEOUT).wait().unwrap() {
        Ok(run) => run,
        turn => panic!("{turn:?}"),
    }
}

pub(crate) fn connect(sandbox: &Sandbox, identity: &str) -> Client {
    let hosts = format!("{}{}", zkcoord_testkit::shared().hosts(), sandbox.root);
    Client::builder(hosts).identity(identity).connect().wait().unwrap()
}

#[test]
fn a_job_that_succeeded_is_done_for_every_client_until_the_next_period() {
    let sandbox = Sandbox::new();
    let clients = ["a", "b"].map(|name| connect(&sandbox, name));
    let [mine, other] = clients.each_ref().map(|client| client.once("/jobs/report").every(HOUR));
    let before = SystemTime::now() - Duration::from_millis(10);
    run(&mine).succeed().wait().unwrap();
    for job in [&mine, &other] {
        match ask(job) {
            Err(Skip { why: SkipReason::Done, by, since, .. }) => {
                assert!(by == "a" && before < since && since < SystemTime::now());
            }
            turn => panic!("{turn:?}"),
        }
    }
    // For a shorter period, the next run is due sooner.
    let often = clients[1].once("/jobs/report").every(Duration::from_millis(200));
    assert!(eventually(TIMEOUT, || ask(&often).is_ok()));
}

#[test]
fn a_run_that_failed_is_made_up_for_unless_it_counts_from_its_start() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let job = client.once("/job").every(HOUR);
    drop(run(&job));
    assert!(eventually(TIMEOUT, || ask(&job).is_ok()));
    let started = client.once("/started").counted(Counted::Start);
    drop(run(&started));
    assert!(eventually(TIMEOUT, || matches!(ask(&started), Err(Skip { why: SkipReason::Done, .. }))));
}

#[test]
fn a_client_that_waits_takes_over_from_one_that_dies_and_learns_of_a_success() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let (first, second) = (sandbox.client_through(&proxy), sandbox.client());
    let (mine, standby) = (first.once("/job"), second.once("/job"));
    let dying = run(&mine);
    assert!(matches!(ask(&standby), Err(Skip { why: SkipReason::Running, .. })));
    let soon = standby.begin().timeout(2 * DEADLINE).wait().unwrap();
    assert!(matches!(soon, Err(Skip { why: SkipReason::Running, .. })), "{soon:?}");
    let mut waiting = standby.begin();
    assert!(is_waiting(&mut waiting));
    expire_while_cut_off(&first, &proxy, || {
        let Ok(run) = waiting.wait_for(TIMEOUT).unwrap().unwrap() else { panic!("nobody runs the job") };
        let mut third = standby.begin();
        assert!(is_waiting(&mut third));
        run.succeed().wait().unwrap();
        assert!(matches!(third.wait_for(TIMEOUT), Some(Ok(Err(Skip { why: SkipReason::Done, .. })))));
    });
    assert_eq!(dying.succeed().timeout(TIMEOUT).wait().unwrap_err().code(), ErrorCode::LockLost);
}

#[test]
fn a_client_that_waited_for_a_run_longer_than_the_period_does_not_repeat_it() {
    let sandbox = Sandbox::new();
    let job = sandbox.client().once("/job").every(Duration::from_secs(4));
    let long = run(&job);
    let mut waiting = job.begin().timeout(TIMEOUT);
    assert!(waiting.wait_for(Duration::from_secs(5)).is_none());
    long.succeed().wait().unwrap();
    assert!(matches!(waiting.wait_for(TIMEOUT), Some(Ok(Err(Skip { why: SkipReason::Done, .. })))));
    run(&job).succeed().wait().unwrap();
}

#[test]
fn calls_without_a_timeout_do_not_pile_up_behind_a_run_that_hangs() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let second = Duration::from_secs(1);
    for job in [client.once("/every").every(second), client.once("/schedule").schedule("* * * * * *")] {
        let _hanging = run(&job);
        for mut call in started((0..3).map(|_| job.begin())) {
            let answer = call.wait_for(TIMEOUT);
            assert!(matches!(answer, Some(Ok(Err(Skip { why: SkipReason::Running, .. })))), "{answer:?}");
        }
        sandbox.await_children(&format!("{}/lock", job.path().unwrap()), 1);
    }
}

#[test]
fn leaving_ends_a_standby_behind_a_run() {
    let sandbox = Sandbox::new();
    let _running = run(&sandbox.client().once("/job"));
    let job = sandbox.client().once("/job");
    let (standby, mut timed) = (started([job.begin()]), job.begin().timeout(2 * TIMEOUT));
    assert!(is_waiting(&mut timed));
    sandbox.await_children("/job/lock", 3);
    job.leave();
    for mut call in standby.into_iter().chain([job.begin()]) {
        let answer = call.wait_for(TIMEOUT);
        assert!(matches!(answer, Some(Ok(Err(Skip { why: SkipReason::Running, .. })))), "{answer:?}");
    }
    sandbox.await_children("/job/lock", 2);
    assert!(is_waiting(&mut timed));
}

#[test]
fn leaving_ends_a_standby_for_the_next_attempt() {
    let sandbox = Sandbox::new();
    let job = sandbox.client().once("/job").every(HOUR).attempts(3);
    run(&job).guard().release().wait().unwrap();
    let mut standby = job.begin();
    assert!(is_waiting(&mut standby));
    job.leave();
    let answer = standby.wait_for(TIMEOUT);
    assert!(matches!(answer, Some(Ok(Err(Skip { why: SkipReason::BackingOff, .. })))), "{answer:?}");
}

#[test]
fn a_call_without_a_timeout_runs_the_job_even_if_the_next_run_is_due_before_the_server_answers() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let job = sandbox.client_through(&proxy).once("/job").every(Duration::from_millis(1));
    proxy.delay(Duration::from_millis(10));
    for _ in 0..3 {
        job.begin().wait().unwrap().unwrap().succeed().wait().unwrap();
    }
}

#[test]
fn a_call_without_a_timeout_fails_once_no_server_has_answered_for_the_connect_timeout() {
    let sandbox = Sandbox::new();
    let (proxy, limit) = (sandbox.proxy(), Duration::from_secs(3));
    let hosts = format!("{}{}", proxy.address(), sandbox.root);
    let job = Client::builder(hosts).connect_timeout(limit).connect().wait().unwrap().once("/job");
    let _running = run(&sandbox.client().once("/job"));
    let mut standby = job.begin();
    assert!(standby.wait_for(limit + DEADLINE).is_none());
    let cut = Instant::now();
    proxy.refuse(true);
    proxy.cut();
    for mut call in started([job.begin()]).into_iter().chain([standby]) {
        assert_eq!(call.wait_for(TIMEOUT).unwrap().unwrap_err().code(), ErrorCode::ConnectionLost);
        assert!(cut.elapsed() >= limit);
    }
}

#[test]
fn keys_run_once_each_and_at_the_same_time_until_they_are_forgotten() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let job = |key: &str| client.once("/migrations").key(key);
    let runs = ["1", "2 ü", "a/b", "a%2Fb", "\0\n\u{1f512}", &"x".repeat(5000)].map(|key| run(&job(key)));
    runs.iter().for_each(|run| run.succeed().wait().unwrap());
    assert!(matches!(ask(&job("1")), Err(Skip { why: SkipReason::Done, .. })));
    assert_eq!(sandbox.children("/migrations").len(), 6);
    assert!(matches!(ask(&job("a/b")), Err(Skip { why: SkipReason::Done, .. })));
    job("1").forget().wait().unwrap();
    assert!(sandbox.children("/migrations/key=1").iter().all(|name| name == "lock"));
    run(&job("1")).succeed().wait().unwrap();
    assert!(matches!(ask(&job("2 ü")), Err(Skip { why: SkipReason::Done, .. })));
}

#[test]
fn a_job_with_a_new_key_takes_five_round_trips() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.client_with(&proxy.address(), OUTLASTING_SESSION);
    run(&client.once("/jobs").key("first")).succeed().wait().unwrap();
    // The delay keeps the requests of one round trip ahead of its first reply.
    proxy.delay(Duration::from_millis(100));
    proxy.clear_frames();
    let (job, before) = (client.once("/jobs").key("new"), SystemTime::now());
    run(&job).succeed().wait().unwrap();
    let mut frames = proxy.frames();
    frames.retain(|frame| [Op::Ping, Op::Heartbeat].iter().all(|op| !op.matches(frame.code)));
    let bursts = frames.chunk_by(|a, b| a.direction == b.direction);
    assert_eq!(bursts.filter(|burst| burst[0].direction == Direction::ToServer).count(), 5, "{frames:#?}");
    assert!(ask(&job).is_err_and(|skip| before < skip.since && skip.since < SystemTime::now()));
}

#[test]
fn a_new_key_is_skipped_if_it_is_run_or_paused_between_the_read_and_the_acquire() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let (client, other) = (sandbox.client_through(&proxy), sandbox.client());
    run(&other.once("/jobs").key("first")).succeed().wait().unwrap();
    for why in [SkipReason::Done, SkipReason::Paused] {
        let [mine, theirs] = [&client, &other].map(|client| client.once("/jobs").key(why.name()));
        proxy.clear_frames();
        proxy.hold_replies(true);
        let mut asking = started([mine.begin()]).remove(0);
        let is_read =
            |frames: &[Frame]| frames.iter().filter(|frame| frame.is_reply(Op::GetData)).count() >= 2;
        assert!(proxy.wait_for(TIMEOUT, is_read));
        match why {
            SkipReason::Done => run(&theirs).succeed().wait().unwrap(),
            _ => theirs.pause().wait().unwrap(),
        }
        proxy.hold_replies(false);
        assert_eq!(asking.wait_for(TIMEOUT).unwrap().unwrap().unwrap_err().why, why);
    }
}

#[test]
fn a_run_that_is_under_way_counts_although_the_job_is_forgotten() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let job = sandbox.client_through(&proxy).once("/job").every(HOUR);
    for is_reply_lost in [false, true] {
        let run = run(&job);
        job.forget().timeout(TIMEOUT).wait().unwrap();
        let rule = is_reply_lost.then(|| proxy.swallow_reply(Op::Multi, 1));
        run.succeed().timeout(TIMEOUT).wait().unwrap();
        assert!(rule.is_none_or(|rule| rule.fired() == 1));
        assert!(matches!(ask(&job), Err(Skip { why: SkipReason::Done, .. })));
        job.forget().timeout(TIMEOUT).wait().unwrap();
    }
}

#[test]
fn a_job_that_is_forgotten_while_a_client_asks_is_due() {
    let sandbox = Sandbox::new();
    let (proxy, other) = (sandbox.proxy(), sandbox.client().once("/job"));
    let failed = run(&other);
    failed.guard().release().timeout(TIMEOUT).wait().unwrap();
    let job = sandbox.client_through(&proxy).once("/job");
    proxy.refuse_new();
    // The client has read the record, and asks for the time.
    let rule = proxy.swallow_request(Op::Multi, 1);
    let mut beginning = job.begin();
    assert!(beginning.wait_for(Duration::ZERO).is_none());
    assert!(rule.wait_fired(TIMEOUT));
    proxy.refuse(true);
    other.forget().timeout(TIMEOUT).wait().unwrap();
    proxy.refuse(false);
    let turn = beginning.wait_for(TIMEOUT).unwrap().unwrap();
    assert!(turn.is_ok(), "{turn:?}");
    assert_eq!(other.status().timeout(TIMEOUT).wait().unwrap().last_failure, None);
}

#[test]
fn arguments_that_contradict_or_are_out_of_range_are_named() {
    let sandbox = Sandbox::new();
    let job = || sandbox.client().once("/job");
    let cases = [
        (job().every(Duration::ZERO), "every"),
        (job().every(HOUR).key("a"), "key"),
        (job().key("a").every(HOUR), "every"),
        (job().key(""), "key"),
        (job().schedule("0 2 * *"), "schedule"),
        (job().schedule("@daily").every(HOUR), "every"),
        (job().schedule("@daily").key("a"), "key"),
        (job().key("a").schedule("@daily"), "schedule"),
        (job().schedule("@daily").tz("Berlin"), "tz"),
        (job().every(HOUR).tz("UTC"), "tz"),
        (sandbox.client().once("job"), "path"),
    ];
    for (job, argument) in cases {
        let error = job.begin().wait().unwrap_err();
        assert_eq!(error.code(), ErrorCode::InvalidArgument);
        assert!(error.message().starts_with(argument), "{error}");
    }
}

#[test]
fn a_record_of_another_program_is_left_alone() {
    let sandbox = Sandbox::new();
    sandbox.observer.create_all(&sandbox.path("/job/record")).unwrap();
    sandbox.observer.set(&sandbox.path("/job/record"), b"42").unwrap();
    let error = sandbox.client().once("/job").begin().wait().unwrap_err();
    assert_eq!(error.code(), ErrorCode::BadData);
    assert_eq!(sandbox.observer.data(&sandbox.path("/job/record")).unwrap().unwrap().0, b"42");
}

#[test]
fn a_success_that_cannot_be_recorded_releases_the_mutex() {
    let sandbox = Sandbox::new();
    let run = run(&sandbox.client().once("/job"));
    sandbox.observer.set(&sandbox.path("/job/record"), b"42").unwrap();
    assert_eq!(run.succeed().wait().unwrap_err().code(), ErrorCode::LockLost);
    assert_eq!(sandbox.children("/job/lock").len(), 0);
}

#[test]
fn no_lost_reply_makes_a_job_run_twice_or_fail() {
    let sandbox = Sandbox::new();
    // The writes of a run are transactions: the time, the lock with one directory and with two, the time again, the start, the success.
    for nth in 1..=6 {
        let proxy = sandbox.proxy();
        let client = sandbox.client_through(&proxy);
        let job = client.once(format!("/job{nth}")).every(HOUR);
        let rule = proxy.swallow_reply(Op::Multi, nth);
        let run = match job.begin().timeout(TIMEOUT).wait().unwrap() {
            Ok(run) => run,
            turn => panic!("{turn:?}"),
        };
        run.succeed().timeout(TIMEOUT).wait().unwrap();
        assert_eq!(rule.fired(), 1, "reply {nth}");
        assert!(matches!(ask(&job), Err(Skip { why: SkipReason::Done, .. })));
    }
}

#[test]
fn a_turn_comes_with_a_lock_that_is_held_although_the_session_ended_on_the_way() {
    let sandbox = Sandbox::new();
    // The lost reply is that to the time, to the lock with its directory, to the time again, or to the start.
    for (nth, counted) in (1..=5).map(|nth| (nth, Counted::Success)).chain([(5, Counted::Start)]) {
        let proxy = sandbox.proxy();
        let client = sandbox.client_through(&proxy);
        let job = client.once(format!("/job{nth}-{counted:?}")).every(HOUR).counted(counted);
        proxy.refuse_new();
        let rule = proxy.swallow_reply(Op::Multi, nth);
        let mut beginning = job.begin();
        assert!(beginning.wait_for(Duration::ZERO).is_none());
        assert!(rule.wait_fired(TIMEOUT));
        expire_while_cut_off(&client, &proxy, || assert!(is_waiting(&mut beginning)));
        let Ok(run) = beginning.wait_for(TIMEOUT).unwrap().unwrap() else { panic!("nobody runs the job") };
        run.guard().check().unwrap();
        run.succeed().timeout(TIMEOUT).wait().unwrap();
    }
}

#[test]
fn a_success_does_not_count_after_the_loss_of_the_lock_was_reported() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.short_client_through(&proxy);
    let job = client.once("/job").every(HOUR);
    let lost = run(&job);
    proxy.stall(true);
    lost.guard().lost().timeout(TIMEOUT).wait().unwrap();
    let mut succeeding = lost.succeed().timeout(TIMEOUT);
    let early = succeeding.wait_for(Duration::ZERO);
    // The session lives, and the lock's node may still exist.
    proxy.stall(false);
    let outcome = early.or_else(|| succeeding.wait_for(TIMEOUT)).unwrap();
    assert_eq!(outcome.unwrap_err().code(), ErrorCode::LockLost);
    let again = job.begin().timeout(TIMEOUT).wait().unwrap();
    assert!(again.is_ok(), "{again:?}");
}

#[test]
fn a_success_that_waits_for_a_connection_does_not_count_after_a_loss() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.client_through(&proxy);
    let run = run(&client.once("/job"));
    let mut succeeding = lose_while_cut_off(&client, &proxy, run.guard(), || run.succeed());
    assert_eq!(succeeding.wait_for(TIMEOUT).unwrap().unwrap_err().code(), ErrorCode::LockLost);
}

#[test]
fn a_report_goes_on_although_its_run_is_dropped() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.client_through(&proxy);
    let run = run(&client.once("/job"));
    proxy.refuse(true);
    assert!(eventually(TIMEOUT, || client.state().unwrap() == State::Suspended));
    let error = run.succeed().timeout(Duration::from_millis(10)).wait().unwrap_err();
    assert_eq!(error.code(), ErrorCode::Indeterminate);
    drop(run);
    proxy.refuse(false);
    assert!(matches!(
        sandbox.client().once("/job").begin().timeout(TIMEOUT).wait().unwrap(),
        Err(Skip { why: SkipReason::Done, .. })
    ));
}

#[test]
fn a_free_job_is_not_said_to_run_if_the_server_answers_too_late() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let job = sandbox.client_through(&proxy).once("/job");
    proxy.delay(Duration::from_millis(20));
    let error = job.begin().timeout(Duration::from_millis(1)).wait().unwrap_err();
    assert_eq!(error.code(), ErrorCode::Timeout);
}

#[test]
fn a_finished_job_is_done_for_one_round_trip_and_without_its_mutex() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let (client, other) = (sandbox.client_through(&proxy), sandbox.client());
    let jobs = [client.once("/a"), client.once("/b").every(HOUR), client.once("/c").schedule("0 0 29 2 *")];
    // The control is read along with the record. So is the history, which shows whether a schedule has changed.
    for (job, reads) in jobs.into_iter().zip([2, 2, 3]) {
        run(&job).succeed().timeout(TIMEOUT).wait().unwrap();
        // Another client is deciding.
        let _taken = other.mutex(format!("{}/lock", job.path().unwrap())).acquire().wait().unwrap();
        proxy.clear_frames();
        assert!(matches!(
            job.begin().timeout(TIMEOUT).wait().unwrap(),
            Err(Skip { why: SkipReason::Done, .. })
        ));
        let count = |op| proxy.frames().iter().filter(|frame| Frame::is_request(frame, op)).count();
        assert_eq!([Op::GetData, Op::GetChildren, Op::Create].map(count), [reads, 0, 0]);
        assert!(count(Op::Multi) <= 1);
    }
}

#[test]
fn a_start_that_is_not_confirmed_in_time_is_indeterminate_and_taken_back() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let job = |client: Client| client.once("/job").counted(Counted::Start);
    let mine = job(sandbox.client_through(&proxy));
    proxy.refuse_new();
    // The lock with one directory and with two, the time, the start.
    let rule = proxy.swallow_reply(Op::Multi, 4);
    let error = mine.begin().timeout(DEADLINE).wait().unwrap_err();
    assert_eq!((rule.fired(), error.code()), (1, ErrorCode::Indeterminate), "{error}");
    let (record, _) = sandbox.observer.data(&sandbox.path("/job/record")).unwrap().unwrap();
    assert!(record.starts_with(b"once 1 started"));
    proxy.refuse(false);
    run(&job(sandbox.client())).succeed().timeout(TIMEOUT).wait().unwrap();
}

#[test]
fn the_end_of_a_run_does_not_wait_for_the_end_of_an_outage() {
    let sandbox = Sandbox::new();
    let end = |path: &str, is_sent: bool| {
        let proxy = sandbox.proxy();
        let client = sandbox.client_with(&proxy.address(), OUTLASTING_SESSION);
        let run = run(&client.once(path));
        proxy.refuse_new();
        let rule = proxy.swallow_reply(Op::Multi, 1);
        if !is_sent {
            proxy.refuse(true);
            assert!(eventually(TIMEOUT, || client.state().unwrap() == State::Suspended));
        }
        let error = run.succeed().wait_for(TIMEOUT).unwrap().unwrap_err();
        assert!(error.message().contains("the success of the run"), "{error}");
        (rule.fired(), error.code())
    };
    std::thread::scope(|threads| {
        threads.spawn(|| assert_eq!(end("/unsent", false), (0, ErrorCode::LockLost)));
        assert_eq!(end("/sent", true), (1, ErrorCode::Indeterminate));
    });
}

#[test]
fn a_forget_times_out_only_if_nothing_was_sent() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.client_through(&proxy);
    let forget = |timeout| client.once("/job").forget().timeout(timeout).wait().unwrap_err().code();
    proxy.refuse_new();
    proxy.swallow_reply(Op::Delete, 1);
    assert_eq!(forget(DEADLINE), ErrorCode::Indeterminate);
    assert!(eventually(TIMEOUT, || client.state().unwrap() == State::Suspended));
    assert_eq!(forget(Duration::from_millis(10)), ErrorCode::Timeout);
}
