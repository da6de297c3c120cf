//! The metrics of a client equal what a test has done, against a real server.

use std::time::Duration;

use zkcoord::{Client, ErrorCode, Lookup, Skip, SkipReason};
use zkcoord_testkit::{Op, eventually};

use crate::support::{Sandbox, TIMEOUT, expire_while_cut_off, granted, started};

const ACQUIRES: &str = "zkcoord.lock.acquire.duration";
const HOLDS: &str = "zkcoord.lock.hold.duration";
const LOSSES: &str = "zkcoord.lock.losses";
const HELD: &str = "zkcoord.lock.held";
const WAITING: &str = "zkcoord.lock.waiting";
const MINUTE: Duration = Duration::from_secs(60);

/// Returns the series of a metric and name that are not 0, as the value of the last label and the count: `acquired=2 busy=1`.
fn counts(client: &Client, metric: &str, name: &str) -> String {
    let metric = client.metrics().unwrap().metrics.into_iter().find(|it| it.name == metric).unwrap();
    let series = metric.series.iter().filter(|it| it.value > 0 && it.labels.contains(&("name", name.into())));
    series.map(|it| format!("{}={}", it.labels.last().unwrap().1, it.value)).collect::<Vec<_>>().join(" ")
}

fn value(client: &Client, metric: &str, labels: &[(&str, &str)]) -> u64 {
    client.metrics().unwrap().value(metric, labels).unwrap()
}

#[track_caller]
fn await_counts(client: &Client, metric: &str, name: &str, expected: &str) {
    let is_reached = eventually(TIMEOUT, || counts(client, metric, name) == expected);
    assert!(is_reached, "{}, not {expected}", counts(client, metric, name));
}

#[test]
fn every_acquire_counts_once_by_its_result() {
    for handoff in [0, 5] {
        let sandbox = Sandbox::new();
        let client = sandbox.client();
        let mutex = client.mutex("/lock").handoff(handoff).name("a");
        let first = mutex.clone().owned_by(1).acquire().wait().unwrap();
        assert!(mutex.try_acquire().timeout(TIMEOUT).wait().unwrap().is_none());
        let code = |op: zkcoord::Op<_>| op.wait().unwrap_err().code();
        assert_eq!(code(mutex.acquire().timeout(Duration::from_millis(20))), ErrorCode::Timeout);
        assert_eq!(code(mutex.clone().owned_by(1).acquire()), ErrorCode::WouldDeadlock);
        let mut waiting = started([mutex.acquire(), mutex.acquire()]);
        assert_eq!([counts(&client, HELD, "a"), counts(&client, WAITING, "a")], ["a=1", "a=2"]);
        drop(waiting.remove(0));
        first.release().wait().unwrap();
        drop(granted(&mut waiting[0]));
        await_counts(&client, ACQUIRES, "a", "acquired=2 busy=1 timeout=1 cancelled=1 error=1");
        assert_eq!(counts(&client, HOLDS, "a"), "released=2");
        assert_eq!([HELD, WAITING, LOSSES].map(|metric| value(&client, metric, &[])), [0, 0, 0]);
        let metrics = client.metrics().unwrap();
        let timeouts = &metrics.metrics[0].series[2];
        assert!(timeouts.sum >= 0.015 && timeouts.buckets[3] == (0.01, 0), "{timeouts:?}");
    }
}

#[test]
fn a_guard_of_any_kind_counts_as_one_lock_and_one_loss() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.client_through(&proxy);
    let _guards = [
        client.mutex("/m").name("a").acquire(),
        client.reentrant_mutex("/r").owned_by(zkcoord::thread_owner()).name("a").acquire(),
        client.rw_lock("/read").name("a").read().acquire(),
        client.rw_lock("/write").name("a").write().acquire(),
        client.semaphore("/s", 3).name("a").acquire(2),
        client.multi_mutex(["/x", "/y"]).name("a").acquire(),
        client.election("/e").name("a").campaign(),
    ]
    .map(|mut op| granted(&mut op));
    let kinds =
        ["mutex", "reentrant_mutex", "read_lock", "write_lock", "semaphore", "multi_mutex", "election"];
    let by_kind = |metric| kinds.map(|kind| value(&client, metric, &[("kind", kind), ("name", "a")]));
    assert_eq!((by_kind(HELD), value(&client, HELD, &[])), ([1; 7], 7));
    assert_eq!(counts(&client, "zkcoord.election.leader", "a"), "a=1");
    let is_in = |state| value(&client, "zkcoord_session_state", &[("state", state)]) == 1;
    assert!(is_in("connected") && !is_in("suspended"));

    expire_while_cut_off(&client, &proxy, || assert!(eventually(TIMEOUT, || is_in("suspended"))));
    assert!(eventually(TIMEOUT, || value(&client, HELD, &[]) == 0 && is_in("connected")));
    assert_eq!((by_kind(LOSSES), value(&client, HOLDS, &[("end", "lost")])), ([1; 7], 7));
    assert_eq!(counts(&client, "zkcoord.election.leader", "a"), "");
    assert_eq!(value(&client, "zkcoord.session.expirations", &[]), 1);
    client.close().wait().unwrap();
    assert!(is_in("closed"));
    assert_eq!(value(&client, "zkcoord.session.expirations", &[]), 1);
}

#[test]
fn losses_have_reasons_and_a_resignation_is_none() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let mutex = client.mutex("/lock").name("a");
    let guard = mutex.acquire().wait().unwrap();
    sandbox.observer.delete(&sandbox.path(guard.node())).unwrap();
    guard.lost().timeout(TIMEOUT).wait().unwrap();
    let guard = mutex.acquire().wait().unwrap();
    guard.max_hold(Duration::ZERO).unwrap();
    await_counts(&client, LOSSES, "a", "node_deleted=1 max_hold=1");
    drop(guard);
    assert_eq!(counts(&client, HOLDS, "a"), "lost=2");

    let election = client.election("/leader").name("b");
    let _guard = election.campaign().wait().unwrap();
    assert!(election.resign());
    assert_eq!([counts(&client, LOSSES, "b"), counts(&client, HOLDS, "b")], ["", "released=1"]);
}

#[test]
fn changes_count_by_their_result_and_requests_by_their_kind() {
    const CHANGES: &str = "zkcoord.counters.changes";
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.client_through(&proxy);
    let counter = client.counter("/counter").max(5).exactly_once(false).name("a");
    counter.add(1).wait().unwrap();
    let writes = || value(&client, "zkcoord.request.duration", &[("kind", "write")]);
    let reads = || value(&client, "zkcoord.request.duration", &[("kind", "read")]);
    let before = (writes(), reads());
    counter.set(2).wait().unwrap();
    counter.get_stale().wait().unwrap();
    assert!(writes() > before.0 && reads() > before.1);
    assert_eq!(counter.add(9).wait().unwrap_err().code(), ErrorCode::Overflow);
    let _rule = proxy.swallow_reply(Op::Multi, 1);
    assert_eq!(counter.add(1).timeout(TIMEOUT).wait().unwrap_err().code(), ErrorCode::Indeterminate);
    assert_eq!(counts(&client, CHANGES, "a"), "ok=2 indeterminate=1 overflow=1");

    client.window_counter("/window", MINUTE, 60).name("b").add(3).wait().unwrap();
    let striped = client.striped_counter("/striped").flush_interval(MINUTE).name("c");
    (0..3).for_each(|_| striped.add(1).unwrap());
    striped.flush().wait().unwrap();
    assert_eq!([counts(&client, CHANGES, "b"), counts(&client, CHANGES, "c")], ["ok=1", "ok=1"]);
}

#[test]
fn limits_count_their_decisions() {
    const DECISIONS: &str = "zkcoord.limit.decisions";
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let limiter = client.rate_limiter("/limiter", 2, 60 * MINUTE).name("a");
    limiter.acquire(1).wait().unwrap();
    assert!(limiter.check(1).timeout(TIMEOUT).wait().unwrap().allowed);
    assert!(!limiter.try_acquire(1).timeout(TIMEOUT).wait().unwrap());
    assert!(limiter.acquire(1).timeout(Duration::from_millis(20)).wait().is_err());
    limiter.peek(1).timeout(TIMEOUT).wait().unwrap();

    let misses = client.miss_guard("/misses").threshold(1).hold(60 * MINUTE).name("b");
    let Lookup::Load(turn) = misses.begin("key").wait().unwrap() else { panic!("absent at first") };
    turn.report(false).wait().unwrap();
    assert!(matches!(misses.begin("key").wait().unwrap(), Lookup::Absent));
    assert_eq!(counts(&client, DECISIONS, "b"), "allowed=1 denied=1");

    client.close().wait().unwrap();
    assert!(limiter.try_acquire(1).wait().is_err());
    assert_eq!(counts(&client, DECISIONS, "a"), "allowed=2 denied=2 error=1");
}

#[test]
fn a_run_counts_when_it_ends() {
    const RUNS: &str = "zkcoord.job.runs";
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let job = client.once("/job").name("a");
    let run = || match job.begin().wait().unwrap() {
        Ok(run) => run,
        turn => panic!("{turn:?}"),
    };
    run().withdraw().wait().unwrap();
    let failed = run();
    assert_eq!([counts(&client, RUNS, "a"), counts(&client, HELD, "a")], ["skipped=1", "a=1"]);
    failed.guard().release().wait().unwrap();
    assert_eq!(counts(&client, RUNS, "a"), "failed=1 skipped=1");
    assert!(failed.succeed().wait().is_err());
    run().succeed().wait().unwrap();
    assert!(matches!(job.begin().wait().unwrap(), Err(Skip { why: SkipReason::Done, .. })));
    assert_eq!(counts(&client, RUNS, "a"), "succeeded=1 failed=1 skipped=2");
}

#[test]
fn series_exist_before_their_first_event() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let _handles = (client.election("/leader").name("a \"b\"\\\nc"), client.once("/job").name("report"));
    let text = client.metrics_text().unwrap();
    for line in [
        "# TYPE zkcoord_lock_losses_total counter",
        r#"zkcoord_lock_losses_total{kind="mutex",name="",reason="lease_ended"} 0"#,
        r#"zkcoord_counters_changes_total{kind="counter",name="",result="indeterminate"} 0"#,
        r#"zkcoord_job_runs_total{name="report",result="failed"} 0"#,
        r#"zkcoord_election_leader{name="a \"b\"\\\nc"} 0"#,
        r#"zkcoord_lock_hold_duration_seconds_bucket{kind="once",name="report",end="lost",le="+Inf"} 0"#,
        "zkcoord_session_expirations_total 0",
    ] {
        assert!(text.lines().any(|it| it == line), "{line} is not in {text}");
    }
    assert!(!text.contains(r#"zkcoord_election_leader{name=""}"#), "no election lacks a name");
}

#[test]
fn neither_paths_nor_names_make_series_without_bound() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let lines = || client.metrics_text().unwrap().lines().count();
    let at_first = lines();
    (0..1000).for_each(|number| drop(client.mutex(format!("/lock{number}"))));
    assert_eq!(lines(), at_first);
    let named = |number: u32| client.mutex("/lock").name(number.to_string());
    (0..101).for_each(|number| drop(named(number)));
    let at_most = lines();
    (101..1000).for_each(|number| drop(named(number)));
    [0, 99, 100, 999].into_iter().for_each(|number| drop(named(number).acquire().wait().unwrap()));
    assert_eq!(lines(), at_most);
    let acquires = ["0", "99", "(other)"].map(|name| counts(&client, ACQUIRES, name));
    assert_eq!(acquires, ["acquired=1", "acquired=1", "acquired=2"]);
}

#[test]
fn a_long_name_and_an_unknown_metric_are_refused() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let name = "x".repeat(1025);
    let errors = [
        client.counter("/a").name(&name).path().map(drop),
        client.striped_counter("/a").name(&name).path().map(drop),
        client.window_counter("/a", MINUTE, 60).name(&name).path().map(drop),
        client.rate_limiter("/a", 1, MINUTE).name(&name).path().map(drop),
        client.miss_guard("/a").name(&name).path().map(drop),
        client.once("/a").name(&name).path().map(drop),
    ];
    for error in errors.map(Result::unwrap_err) {
        assert!(error.message().contains("at most 1024 bytes"), "{error}");
    }
    let error = client.metrics().unwrap().value("lock.held", &[]).unwrap_err();
    assert_eq!(error.code(), ErrorCode::InvalidArgument);
}
