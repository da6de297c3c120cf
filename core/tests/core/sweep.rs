//! Sweeps: they delete what counts no more, and nothing else.

use std::sync::mpsc;
use std::time::Duration;

use crate::support::misses::{LONG, is_absent, strict, turn};
use crate::support::{SESSION, Sandbox, TIMEOUT, all_at_once, started};
use zkcoord::{Client, ErrorCode, SweepOptions, SweepReport};
use zkcoord_testkit::{Op, Stat, eventually};

const BRIEF: Duration = Duration::from_millis(10);

/// The name of a client's record.
const RECORD: &str = "_zkcoord-6b2ff3c80a5b4f4c9d390b1f0d1e2a3b-0";

fn sweep(client: &Client, options: SweepOptions) -> SweepReport {
    client.sweep("/", options).timeout(TIMEOUT).wait().unwrap()
}

/// Waits until a dry run would delete so many.
fn await_expiry(client: &Client, options: &SweepOptions, count: usize) -> SweepReport {
    let dry_run = || sweep(client, options.clone().dry_run(true));
    assert!(eventually(TIMEOUT, || dry_run().deleted == count), "{:?}", dry_run());
    dry_run()
}

/// Returns the bytes of a rate limiter and a window counter of this period, which have just been used.
fn used(period: Duration) -> [Vec<u8>; 2] {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    client.rate_limiter("/limiter", 1, period).acquire(1).timeout(TIMEOUT).wait().unwrap();
    client.window_counter("/window", period, 2).add(1).timeout(TIMEOUT).wait().unwrap();
    ["/limiter", "/window"].map(|path| sandbox.observer.data(&sandbox.path(path)).unwrap().unwrap().0)
}

/// Returns the content of a record that must be kept for so many seconds.
fn record(keep: u32) -> Vec<u8> {
    [&1u64.to_be_bytes()[..], &keep.to_be_bytes()].concat()
}

fn create(sandbox: &Sandbox, path: &str, data: &[u8]) {
    sandbox.observer.create_all(&sandbox.path(path.rsplit_once('/').unwrap().0)).unwrap();
    sandbox.observer.create(&sandbox.path(path), data).unwrap();
}

/// Returns the nodes at and below a path, with all that the server knows of them.
fn tree(sandbox: &Sandbox, path: &str) -> Vec<(String, Stat)> {
    let stat = sandbox.observer.exists(&sandbox.path(path)).unwrap().unwrap();
    let below = sandbox.children(path).into_iter().flat_map(|name| tree(sandbox, &format!("{path}/{name}")));
    [(path.to_owned(), stat)].into_iter().chain(below).collect()
}

#[test]
fn what_has_expired_is_deleted_and_nothing_else_is_touched() {
    let sandbox = Sandbox::new();
    let ([limiter, window], [live_limiter, live_window]) = (used(BRIEF), used(LONG));
    create(&sandbox, "/old/limiter", &limiter);
    create(&sandbox, &format!("/old/limiter/{RECORD}"), &record(0));
    create(&sandbox, "/old/window", &window);
    create(&sandbox, "/old/window/_zkcoord-00000000000000000000000000000002-0", b"");
    create(&sandbox, "/old/window/deep", &limiter);
    create(&sandbox, "/counter", &7i64.to_be_bytes());
    create(&sandbox, &format!("/counter/{RECORD}"), &record(0));

    create(&sandbox, "/live/limiter", &live_limiter);
    create(&sandbox, "/live/window", &live_window);
    create(&sandbox, "/live/in-use", &limiter);
    create(&sandbox, &format!("/live/in-use/{RECORD}"), &record(3600));
    create(&sandbox, "/live/newer", b"zkcoord rate limiter 99: 1 per 1 us\n");
    create(&sandbox, "/live/zero", &0i64.to_be_bytes());
    create(&sandbox, "/live/foreign/flag", b"");
    create(&sandbox, "/live/foreign/twelve-bytes", &record(0));
    create(&sandbox, "/live/foreign/0123456789abcdef0123456789abcdef", &[&[1][..], &[0; 32]].concat());
    create(&sandbox, "/live/foreign/workers/one", b"");
    sandbox.observer.delete(&sandbox.path("/live/foreign/workers/one")).unwrap();
    let client = sandbox.client();
    let guard = client.mutex("/live/lock").acquire().wait().unwrap();
    let before = tree(&sandbox, "/live");

    let counted = await_expiry(&client, &SweepOptions::new(), 5);
    assert_eq!(sandbox.children("/old").len(), 2, "a dry run deletes nothing");
    let (sender, progress) = mpsc::channel();
    let report = sweep(&client, SweepOptions::new().on_progress(move |so_far| _ = sender.send(so_far)));
    for SweepReport { rate_limiters, window_counters, records, refused, .. } in [counted, report] {
        assert_eq!((rate_limiters, window_counters, records, refused), (2, 1, 2, 0));
    }
    assert!(counted.dry_run && !report.dry_run);
    assert!((1..=report.examined).contains(&progress.recv_timeout(TIMEOUT).unwrap().examined));
    assert_eq!((sandbox.children("/old"), sandbox.children("/counter")), (vec![], vec![]));
    assert_eq!(client.counter("/counter").get().wait().unwrap(), 7);
    assert_eq!(tree(&sandbox, "/live"), before);
    guard.check().unwrap();

    assert_eq!(client.sweep("/none", SweepOptions::new()).wait().unwrap(), SweepReport::default());
    assert_eq!(
        client.sweep("old", SweepOptions::new()).wait().unwrap_err().code(),
        ErrorCode::InvalidArgument
    );
}

#[test]
fn the_key_of_a_miss_guard_is_deleted_when_its_hold_is_over() {
    let (sandbox, source) = (Sandbox::new(), Sandbox::new());
    let (client, writer) = (sandbox.client(), source.client());
    turn(&strict(&writer).hold(BRIEF), "expired").missed().wait().unwrap();
    turn(&strict(&writer), "held").missed().wait().unwrap();
    // Copies without a tombstone, as of a client that is gone, which the server does not delete meanwhile.
    for name in source.children("/misses") {
        let path = format!("/misses/{name}");
        create(&sandbox, &path, &source.observer.data(&source.path(&path)).unwrap().unwrap().0);
    }
    turn(&strict(&client).threshold(2), "counted").missed().wait().unwrap();
    await_expiry(&client, &SweepOptions::new(), 1);
    assert_eq!(sweep(&client, SweepOptions::new()).miss_keys, 1);
    assert_eq!(sandbox.children("/misses").len(), 2);
    assert!(is_absent(&strict(&client), "held"));
}

#[test]
fn the_stripes_of_clients_that_are_gone_are_merged() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let hits = client.striped_counter("/hits");
    hits.add(5).unwrap();
    hits.flush().timeout(TIMEOUT).wait().unwrap();
    // The client looks for stripes to merge when it has created its own.
    assert_eq!(hits.sum().timeout(TIMEOUT).wait().unwrap(), 5);
    let before = sandbox.children("/hits");
    let paths: Vec<_> = (0..600).map(|number| sandbox.path(&format!("/hits/stripe-{number:032x}"))).collect();
    sandbox.observer.create_many(&paths, &2i64.to_be_bytes()).unwrap();
    assert_eq!(sweep(&client, SweepOptions::new().dry_run(true)).stripes, 600);
    assert_eq!(sweep(&client, SweepOptions::new()).stripes, 600);
    assert_eq!(sandbox.children("/hits"), before, "the stripe that is in use stays");
    assert_eq!(hits.sum().timeout(TIMEOUT).wait().unwrap(), 1205);
}

#[test]
fn nodes_that_are_only_named_like_stripes_are_not_merged() {
    let sandbox = Sandbox::new();
    create(&sandbox, "/all/empty/stripe-550e8400e29b41d4a716446655440000", &70i64.to_be_bytes());
    create(&sandbox, "/all/number", &1i64.to_be_bytes());
    create(&sandbox, "/all/number/stripe-550e8400-e29b-41d4-a716-446655440000", &70i64.to_be_bytes());
    let before = tree(&sandbox, "/all");
    assert_eq!(sweep(&sandbox.client(), SweepOptions::new()).stripes, 0);
    assert_eq!(tree(&sandbox, "/all"), before);
}

#[test]
fn the_keys_of_jobs_are_deleted_only_from_the_age_that_is_given() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let jobs =
        [client.once("/keyed").key("old"), client.once("/plain"), client.once("/keyed").key("running")];
    let runs = jobs.each_ref().map(|job| match job.begin().wait().unwrap() {
        Ok(run) => run,
        turn => panic!("{turn:?}"),
    });
    let [old, plain, running] = runs;
    [old, plain].into_iter().for_each(|run| run.succeed().wait().unwrap());
    let any_age = SweepOptions::new().once_older_than(Duration::ZERO);
    await_expiry(&client, &any_age, 1);
    for age in [None, Some(LONG), Some(Duration::MAX)] {
        assert_eq!(sweep(&client, SweepOptions::new().once_older_than(age)).deleted, 0);
    }
    // The server may have deleted the directory of the lock at the same moment.
    assert!(eventually(TIMEOUT, || sweep(&client, any_age.clone()).once_keys == 1));
    assert_eq!(sandbox.children("/keyed"), ["key=running"]);
    running.succeed().wait().unwrap();
    let is_due = jobs.map(|job| job.begin().wait().unwrap().is_ok());
    assert_eq!(is_due, [true, false, false]);
}

#[test]
fn empty_directories_are_deleted_on_request_at_any_depth() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let deep = "/d".repeat(200);
    sandbox.observer.create_all(&sandbox.path(&format!("/locks{deep}"))).unwrap();
    client.mutex(format!("/locks{deep}")).acquire().wait().unwrap().release().wait().unwrap();
    create(&sandbox, "/other/flag", b"");
    let guard = client.mutex("/other/held").acquire().wait().unwrap();
    let options = SweepOptions::new().empty_directories(true);
    assert_eq!(client.sweep("/locks", options.clone()).timeout(TIMEOUT).wait().unwrap().directories, 200);
    assert_eq!(sandbox.children(""), ["locks", "other"], "the path itself stays");
    assert_eq!(sweep(&client, options).directories, 1);
    assert_eq!(sandbox.children("/other"), ["flag", "held"]);
    guard.check().unwrap();
}

#[test]
fn a_node_that_was_replaced_or_written_since_it_was_read_stays() {
    let sandbox = Sandbox::new();
    let ([expired, _], [live, _]) = (used(BRIEF), used(LONG));
    for name in ["idle", "replaced", "written"] {
        create(&sandbox, &format!("/limits/{name}"), &expired);
    }
    await_expiry(&sandbox.client(), &SweepOptions::new(), 3);
    let proxy = sandbox.proxy();
    let client = sandbox.client_through(&proxy);
    // The first transaction asks for the time, when the nodes have been read.
    let asked = proxy.swallow_request(Op::Multi, 1);
    proxy.refuse_new();
    let mut sweeping = started([client.sweep("/limits", SweepOptions::new())]).remove(0);
    assert!(asked.wait_fired(TIMEOUT));
    sandbox.observer.delete(&sandbox.path("/limits/replaced")).unwrap();
    create(&sandbox, "/limits/replaced", &live);
    sandbox.observer.set(&sandbox.path("/limits/written"), &live).unwrap();
    proxy.refuse(false);
    assert_eq!(sweeping.wait_for(TIMEOUT).unwrap().unwrap().deleted, 1);
    let left: Vec<_> = tree(&sandbox, "/limits").into_iter().map(|(path, _)| path).collect();
    assert_eq!(left, ["/limits", "/limits/replaced", "/limits/written"]);
}

#[test]
fn a_sweep_goes_on_after_lost_responses_and_leaves_nothing_if_it_is_cancelled() {
    let [expired, _] = used(BRIEF);
    // The transactions ask for the time, pin the node and delete it.
    for (lost, is_cancelled) in [(2, false), (3, false), (2, true)] {
        let sandbox = Sandbox::new();
        create(&sandbox, "/limiter", &expired);
        await_expiry(&sandbox.client(), &SweepOptions::new(), 1);
        let proxy = sandbox.proxy();
        let client = sandbox.client_through(&proxy);
        let rule = proxy.swallow_reply(Op::Multi, lost);
        proxy.refuse_new();
        let mut sweeping = started([client.sweep("/", SweepOptions::new())]).pop();
        assert!(rule.wait_fired(TIMEOUT));
        assert_eq!(sandbox.children("/limiter").len(), usize::from(lost == 2));
        sweeping.take_if(|_| is_cancelled);
        proxy.refuse(false);
        match sweeping {
            Some(mut sweeping) => {
                assert_eq!(sweeping.wait_for(TIMEOUT).unwrap().unwrap().deleted, 1);
                sandbox.await_children("", 0);
            }
            None => sandbox.await_children("/limiter", 0),
        }
    }
}

#[test]
fn a_node_that_is_refused_is_counted_and_the_others_are_deleted() {
    let sandbox = Sandbox::new();
    let [expired, _] = used(BRIEF);
    for path in ["/open/a", "/open/b", "/open/secret", "/kept/a"] {
        create(&sandbox, path, &expired);
    }
    let client = sandbox.client();
    await_expiry(&client, &SweepOptions::new(), 4);
    sandbox.observer.set_permissions(&sandbox.path("/open/secret"), 0x10).unwrap();
    sandbox.observer.set_permissions(&sandbox.path("/kept"), 0x07).unwrap();
    let report = sweep(&client, SweepOptions::new());
    assert_eq!((report.deleted, report.refused), (2, 2));
    assert_eq!((sandbox.children("/open").len(), tree(&sandbox, "/kept").len()), (1, 2));
    let error = client.sweep("/open/secret", SweepOptions::new()).wait().unwrap_err();
    assert_eq!(error.code(), ErrorCode::NotAuthorized, "{error}");
}

#[test]
fn limiters_that_a_closed_client_could_not_delete_are_swept() {
    const USERS: usize = 50;
    let sandbox = Sandbox::new();
    let (client, tool) = (sandbox.client(), sandbox.client());
    sandbox.observer.set_permissions(&sandbox.root, 0x17).unwrap();
    let period = Duration::from_secs(1);
    all_at_once(
        (0..USERS).map(|user| client.rate_limiter(format!("/{user}"), 1, period).acquire(1)).collect(),
    );
    // Only a node that has expired is deleted at the close.
    std::thread::sleep(2 * period);
    client.close().timeout(TIMEOUT).wait().unwrap();
    sandbox.observer.set_permissions(&sandbox.root, 0x1f).unwrap();
    await_expiry(&tool, &SweepOptions::new(), USERS);
    assert_eq!(sweep(&tool, SweepOptions::new()).deleted, USERS);
}

#[test]
fn a_close_leaves_a_backlog_of_expired_limiters_to_the_sweep() {
    const USERS: usize = 4000;
    let sandbox = Sandbox::new();
    let (proxy, tool) = (sandbox.proxy(), sandbox.client());
    let client = sandbox.client_with(&proxy.address(), SESSION);
    // A permit lapses unless it arrives within an eighth of the period, so the calls must not queue for long.
    let period = Duration::from_secs(2);
    for first in (0..USERS).step_by(100) {
        let acquire = |user| client.rate_limiter(format!("/{user}"), 1, period).acquire(1);
        all_at_once((first..first + 100).map(acquire).collect());
    }
    // Only a node that has expired is deleted at the close.
    std::thread::sleep(2 * period);
    // At this latency, the deletion of all would take longer than the session timeout.
    proxy.delay(Duration::from_millis(500));
    client.close().wait().unwrap();
    let left = sandbox.children("").len();
    assert!(0 < left && left < USERS, "{left} are left");
    // No pin keeps the sweep away.
    await_expiry(&tool, &SweepOptions::new(), left);
}

#[test]
fn a_close_with_nothing_to_flush_reports_no_lost_flush() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.client_with(&proxy.address(), SESSION);
    client.counter("/counter").add(1).timeout(TIMEOUT).wait().unwrap();
    let striped = client.striped_counter("/hits");
    striped.add(1).unwrap();
    striped.flush().timeout(TIMEOUT).wait().unwrap();
    // The deletions of the client's record and of the mark of its stripe get no response.
    proxy.hold_replies(true);
    let error = client.close().timeout(BRIEF).wait().unwrap_err();
    assert_eq!(error.code(), ErrorCode::Timeout);
    assert!(error.to_string().contains("has not confirmed the close"), "{error}");
}

#[test]
fn nodes_share_requests_and_two_sweeps_at_once_delete_each_once() {
    const USERS: usize = 1200;
    let sandbox = Sandbox::new();
    let [expired, _] = used(BRIEF);
    let proxy = sandbox.proxy();
    let (client, other) = (sandbox.client_through(&proxy), sandbox.client());
    let paths: Vec<_> = (0..USERS).map(|user| sandbox.path(&format!("/user-{user}"))).collect();
    sandbox.observer.create_many(&paths, &expired).unwrap();
    await_expiry(&client, &SweepOptions::new(), USERS);
    proxy.clear_frames();
    assert_eq!(sweep(&client, SweepOptions::new()).rate_limiters, USERS);
    let requests =
        proxy.frames().into_iter().filter(|frame| frame.is_request(Op::Any) && !frame.is_request(Op::Ping));
    assert_eq!(
        requests.count(),
        3 + USERS + 2 * (USERS / 15 + USERS / 120),
        "each node is read twice, pinned and deleted; only its ACL needs a request of its own"
    );
    assert_eq!(sandbox.children("").len(), 0);

    sandbox.observer.create_many(&paths[..500], &expired).unwrap();
    let sweeps = [&client, &other].map(|client| client.sweep("/", SweepOptions::new()));
    let reports = crate::support::all_at_once(sweeps.into());
    assert_eq!((reports[0].deleted + reports[1].deleted, sandbox.children("").len()), (500, 0));
}
