//! Miss guards against a real server.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use crate::support::misses::{KEY, LONG, contenders, is_absent, load, misses, strict, turn};
use crate::support::{DEADLINE, Sandbox, TIMEOUT, size};
use zkcoord::{Acl, Client, ErrorCode, Lookup};
use zkcoord_testkit::{Frame, Op, eventually, shared};

#[test]
fn fifty_clients_load_an_absent_key_no_more_often_than_allowed() {
    const THRESHOLD: usize = 3;
    const HOLD: Duration = Duration::from_millis(400);
    let sandbox = Sandbox::new();
    let clients: Vec<_> = (0..50).map(|_| sandbox.client()).collect();
    let (loads, answers) = (AtomicUsize::new(0), AtomicUsize::new(0));
    let start = Instant::now();
    thread::scope(|scope| {
        for client in &clients {
            scope.spawn(|| {
                let guard = client.miss_guard("/misses").threshold(THRESHOLD as u32).window(HOLD).hold(HOLD);
                // Until several holds have ended.
                while loads.load(Ordering::Relaxed) <= size(2, 5) * THRESHOLD {
                    assert!(start.elapsed() < 2 * TIMEOUT, "no hold ends");
                    let found = load(&guard, || {
                        loads.fetch_add(1, Ordering::Relaxed);
                        false
                    });
                    assert!(!found);
                    answers.fetch_add(1, Ordering::Relaxed);
                    thread::sleep(HOLD / 8);
                }
            });
        }
    });
    let holds = start.elapsed().div_duration_f64(HOLD) as usize + 1;
    let (loads, answers) = (loads.into_inner(), answers.into_inner());
    eprintln!("{loads} loads for {answers} answers in {holds} holds");
    assert!(loads <= THRESHOLD * holds, "{loads} loads in {holds} holds");
}

#[test]
fn misses_before_a_hold_still_count_after_it() {
    let sandbox = Sandbox::new();
    let hold = DEADLINE;
    let guard = sandbox.client().miss_guard("/misses").threshold(3).window(LONG).hold(hold);
    // A client ends a hold early by up to a sixteenth, and a slow machine may take that long for the next lookup.
    let miss_begins_a_hold = || {
        let (turn, start) = (turn(&guard, KEY), Instant::now());
        turn.missed().wait().unwrap();
        is_absent(&guard, KEY) || start.elapsed() >= hold * 7 / 8
    };
    for _ in 0..2 {
        turn(&guard, KEY).missed().wait().unwrap();
    }
    assert!(miss_begins_a_hold());
    assert!(eventually(TIMEOUT, || !is_absent(&guard, KEY)));
    assert!(miss_begins_a_hold(), "one more miss is enough");
}

#[test]
fn a_present_key_is_never_answered_absent_once_it_was_loaded() {
    let sandbox = Sandbox::new();
    let hold = Duration::from_millis(300);
    let clients: Vec<_> = (0..size(6, 20)).map(|_| sandbox.client()).collect();
    let (exists, loaded) = (AtomicBool::new(false), AtomicBool::new(false));
    let misses = AtomicUsize::new(0);
    thread::scope(|scope| {
        for client in &clients {
            scope.spawn(|| {
                let guard = client.miss_guard("/misses").threshold(2).window(LONG).hold(hold);
                let mut seen = 0;
                while seen < size(3, 10) {
                    thread::sleep(hold / 10);
                    let must_be_found = loaded.load(Ordering::SeqCst);
                    let found = load(&guard, || exists.load(Ordering::SeqCst));
                    assert!(found || !must_be_found, "answered absent after it was loaded");
                    loaded.fetch_or(found, Ordering::SeqCst);
                    misses.fetch_add(usize::from(!found), Ordering::SeqCst);
                    seen += usize::from(found);
                }
            });
        }
        assert!(eventually(TIMEOUT, || misses.load(Ordering::SeqCst) > size(30, 100)));
        exists.store(true, Ordering::SeqCst);
        let appeared = Instant::now();
        // From here on the record alone decides.
        assert!(eventually(TIMEOUT, || loaded.load(Ordering::SeqCst)));
        eprintln!("seen {:?} after it appeared, held for {hold:?}", appeared.elapsed());
    });
}

#[test]
fn a_new_key_is_found_after_the_hold() {
    let sandbox = Sandbox::new();
    let (first, second) = (sandbox.client(), sandbox.client());
    let hold = Duration::from_millis(500);
    let guard = |client: &Client| client.miss_guard("/misses").threshold(1).window(LONG).hold(hold);
    turn(&guard(&first), KEY).missed().wait().unwrap();
    // The key appears now. A lookup within the hold may answer absent, a lookup after it must not.
    let appeared = Instant::now();
    let mut answered = 0;
    loop {
        let late = appeared.elapsed() >= hold;
        match guard(&second).begin(KEY).timeout(TIMEOUT).wait().unwrap() {
            Lookup::Absent => assert!(!late, "absent after the hold"),
            Lookup::Load(turn) => break turn.found().wait().unwrap(),
        }
        answered += 1;
        thread::sleep(hold / 100);
    }
    eprintln!("answered absent {answered} times before");
}

#[test]
fn waiting_lookups_share_one_miss() {
    let sandbox = Sandbox::new();
    let clients: Vec<_> = (0..5).map(|_| sandbox.client()).collect();
    let guard = |client: &Client| client.miss_guard("/misses").threshold(100);
    let first = turn(&guard(&clients[0]), KEY);
    let mut waiting: Vec<_> = clients[1..].iter().map(|client| guard(client).begin(KEY)).collect();
    for op in &mut waiting {
        assert!(op.wait_for(Duration::from_millis(1)).is_none());
    }
    assert!(eventually(TIMEOUT, || contenders(&sandbox) == 5));
    first.missed().wait().unwrap();
    for op in &mut waiting {
        assert!(matches!(op.wait_for(TIMEOUT).unwrap().unwrap(), Lookup::Absent));
    }
    assert_eq!(misses(&sandbox), 1, "a shared answer counts once");
    assert!(eventually(TIMEOUT, || contenders(&sandbox) == 0));
    assert!(!is_absent(&guard(&clients[1]), KEY), "the answer serves only the lookups that waited");
}

#[test]
fn a_hit_lets_all_waiting_lookups_load_side_by_side() {
    for has_missed in [false, true] {
        let sandbox = Sandbox::new();
        let guards: Vec<_> = (0..4).map(|_| sandbox.client().miss_guard("/misses")).collect();
        if has_missed {
            turn(&guards[0], KEY).missed().wait().unwrap();
        }
        let first = turn(&guards[0], KEY);
        // One task in each process, and a second one in the loader's.
        let mut waiting: Vec<_> = guards.iter().chain(&guards[..1]).map(|guard| guard.begin(KEY)).collect();
        assert!(waiting.iter_mut().all(|op| op.wait_for(Duration::from_millis(10)).is_none()));
        assert!(eventually(TIMEOUT, || contenders(&sandbox) == 4));
        first.found().wait().unwrap();
        let granted = |op: &mut zkcoord::Op<Lookup>| match op.wait_for(TIMEOUT).unwrap().unwrap() {
            Lookup::Load(turn) => turn,
            Lookup::Absent => panic!("answered absent"),
        };
        let turns: Vec<_> = waiting.iter_mut().map(granted).collect();
        assert!(turns.iter().all(zkcoord::LoadTurn::is_held));
        turns.iter().for_each(|turn| turn.found().wait().unwrap());
        assert!(eventually(TIMEOUT, || contenders(&sandbox) == 0));
    }
}

#[test]
fn many_lookups_of_a_process_cost_one_load_and_few_requests() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.client_through(&proxy);
    let guard = client.miss_guard("/misses");
    let first = turn(&guard, KEY);
    proxy.clear_frames();
    let mut waiting: Vec<_> = (0..300).map(|_| guard.begin(KEY)).collect();
    for op in &mut waiting {
        assert!(op.wait_for(Duration::ZERO).is_none());
    }
    let replies = |op| proxy.frames().iter().filter(|frame| frame.is_reply(op)).count();
    // A turn that is held for long also reads its own node.
    let is_of_lock = |frame: &Frame| frame.path.as_ref().is_some_and(|path| path.contains("-lock-"));
    let reads =
        || proxy.frames().iter().filter(|frame| frame.is_reply(Op::GetData) && !is_of_lock(frame)).count();
    assert!(eventually(TIMEOUT, || reads() == 300), "{}", reads());
    assert_eq!(contenders(&sandbox), 1, "the lookups wait in the process, not in ZooKeeper");
    first.missed().wait().unwrap();
    for op in &mut waiting {
        assert!(matches!(op.wait_for(TIMEOUT).unwrap().unwrap(), Lookup::Absent));
    }
    assert!(replies(Op::Create) <= 1 && replies(Op::Multi) <= 2, "{:?}", proxy.frames());
}

#[test]
fn lookups_and_verdicts_send_the_documented_requests() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.client_through(&proxy);
    let guard = strict(&client);
    // The first half of the key's SHA-256. Other requests of the client, such as pings, are not counted.
    let node = sandbox.path("/misses/6d894aa3ee802549d7f340e7c1cf0d1c");
    // A read follows a sync, or a quorum sync if there was none for a second.
    let is_quorum_sync =
        |frame: &Frame| frame.path.as_deref().is_some_and(|path| path.ends_with("/zkcoord-fence/none"));
    let is_refresh =
        |frame: &Frame| frame.is_request(Op::Sync) || frame.is_request(Op::Delete) && is_quorum_sync(frame);
    let cost = |what: &str, work: &mut dyn FnMut()| {
        proxy.clear_frames();
        work();
        let mut frames = proxy.frames();
        let is_of_key = |frame: &Frame| frame.path.as_deref().is_some_and(|path| path.starts_with(&node));
        let refreshes =
            frames.iter().filter(|it| is_refresh(it) && (is_quorum_sync(it) || is_of_key(it))).count();
        frames.retain(is_of_key);
        // A lock that is held for long watches its own node.
        frames.retain(|frame| !frame.is_request(Op::GetData) || frame.path.as_ref() == Some(&node));
        let count = |op| frames.iter().filter(|frame| frame.is_request(op)).count();
        let [get, create, list, multi, delete] =
            [Op::GetData, Op::Create, Op::GetChildren, Op::Multi, Op::Delete].map(count);
        let counts = [refreshes, get, create, list, multi, delete];
        eprintln!("{what}: sync or quorum sync, get, create, list, multi, delete: {counts:?}");
        counts
    };
    drop(turn(&guard, "another"));
    assert!(eventually(TIMEOUT, || contenders(&sandbox) == 0));
    let mut held = None;
    let new = cost("first load", &mut || held = Some(turn(&guard, KEY)));
    assert_eq!(new[..5], [1, 1, 0, 0, 1]);
    let missed = cost("missed", &mut || held.take().unwrap().missed().wait().unwrap());
    assert_eq!(missed[..5], [0, 0, 0, 0, 1]);
    assert!(eventually(TIMEOUT, || contenders(&sandbox) == 0));
    let is_refreshed = || {
        let frames = proxy.frames();
        let is_read = |frame: &Frame| frame.is_request(Op::GetData) && frame.path.as_ref() == Some(&node);
        frames.iter().position(is_refresh) < frames.iter().position(is_read)
    };
    let absent = cost("held absent", &mut || assert!(is_absent(&guard, KEY)));
    assert_eq!(absent, [1, 1, 0, 0, 0, 0]);
    assert!(is_refreshed(), "a server that lags could answer from before a forget");
    let forget = cost("forget", &mut || guard.forget(KEY).wait().unwrap());
    assert_eq!(forget, [1, 1, 0, 0, 1, 0]);
    assert!(
        proxy.frames().iter().any(is_quorum_sync),
        "a missing node must not be one of a leader that was replaced"
    );
    let known = cost("load", &mut || held = Some(turn(&guard, KEY)));
    assert_eq!(known, [2, 2, 1, 1, 0, 0]);
    let found = cost("found", &mut || held.take().unwrap().found().wait().unwrap());
    assert_eq!(
        [found[0], found[1], found[2], found[4]],
        [0; 4],
        "it only lists the queue, in the background"
    );
}

#[test]
fn a_failed_load_counts_neither_way_and_others_continue() {
    let sandbox = Sandbox::new();
    let (first, second) = (sandbox.client(), sandbox.client());
    let failing = turn(&strict(&first), KEY);
    let mut waiting = strict(&second).begin(KEY);
    assert!(waiting.wait_for(Duration::from_millis(1)).is_none());
    assert!(eventually(TIMEOUT, || contenders(&sandbox) == 2));
    drop(failing);
    let Lookup::Load(next) = waiting.wait_for(TIMEOUT).unwrap().unwrap() else { panic!("answered absent") };
    assert_eq!(misses(&sandbox), 0);
    // A verdict that is dropped before it is waited for has no effect.
    drop(next.missed());
    assert!(eventually(TIMEOUT, || contenders(&sandbox) == 0));
    assert_eq!(misses(&sandbox), 0);
}

#[derive(Debug)]
enum LoadError {
    Database,
    Guard(zkcoord::Error),
}

impl From<zkcoord::Error> for LoadError {
    fn from(error: zkcoord::Error) -> LoadError {
        LoadError::Guard(error)
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn load_runs_the_loader_and_returns_its_errors() {
    let sandbox = Sandbox::new();
    let guard = strict(&sandbox.client());
    let failed = guard.load(KEY, async || Err::<Option<u8>, _>(LoadError::Database)).await;
    assert!(matches!(failed, Err(LoadError::Database)));
    assert_eq!(misses(&sandbox), 0);
    let refused = guard.clone().threshold(0).load(KEY, async || Ok::<_, LoadError>(Some(1))).await;
    assert!(
        matches!(&refused, Err(LoadError::Guard(error)) if error.code() == ErrorCode::InvalidArgument),
        "{refused:?}"
    );
    // A task may move the guard and borrow in its loader.
    let moved = guard.clone();
    let task = tokio::spawn(async move {
        let name = String::from("Ada");
        let value = moved.load(KEY, async || Ok::<_, LoadError>(Some(&name))).await;
        value.unwrap().cloned()
    });
    assert_eq!(task.await.unwrap().as_deref(), Some("Ada"));
    let boxed = guard.load(KEY, async || Ok::<_, Box<dyn std::error::Error + Send + Sync>>(None::<u8>)).await;
    assert!(boxed.unwrap().is_none());
    let held =
        guard.load(KEY, async || -> zkcoord::Result<Option<u8>> { panic!("loaded though held") }).await;
    assert_eq!(held.unwrap(), None);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_loaded_value_is_returned_whatever_happens_to_the_verdict() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.client_through(&proxy);
    let guard = client.miss_guard("/misses");
    for value in [Some("the value"), None] {
        turn(&guard, KEY).missed().await.unwrap();
        let loaded = guard.load(KEY, async || {
            proxy.refuse(true);
            proxy.cut();
            Ok::<_, zkcoord::Error>(value)
        });
        assert_eq!(
            tokio::time::timeout(TIMEOUT, loaded).await.expect("it waits for a server").unwrap(),
            value
        );
        proxy.refuse(false);
    }
    // A verdict that is asked for by itself tells that it was not confirmed.
    let unconfirmed = turn(&guard, KEY);
    proxy.refuse(true);
    proxy.cut();
    let error = unconfirmed.missed().timeout(Duration::from_millis(100)).await.unwrap_err();
    assert_eq!(error.code(), ErrorCode::Indeterminate, "{error}");
    proxy.refuse(false);
    let closing = guard.load("another", async || {
        client.close().await?;
        Ok::<_, zkcoord::Error>(Some(7))
    });
    assert_eq!(closing.await.unwrap(), Some(7), "the verdict fails with CLOSED");
}

#[test]
fn a_turn_takes_one_verdict_and_any_thread_may_ask_about_it() {
    let sandbox = Sandbox::new();
    let guard = strict(&sandbox.client());
    let turn = turn(&guard, KEY);
    thread::scope(|scope| {
        let asking: Vec<_> = (0..4).map(|_| scope.spawn(|| (0..1000).all(|_| turn.is_held()))).collect();
        assert!(asking.into_iter().all(|thread| thread.join().unwrap()));
        let verdicts: Vec<_> = (0..4).map(|_| scope.spawn(|| turn.missed().wait())).collect();
        let outcomes = verdicts.into_iter().map(|thread| thread.join().unwrap());
        let errors: Vec<_> = outcomes.filter_map(Result::err).collect();
        assert_eq!(errors.len(), 3, "{errors:?}");
        assert!(errors.iter().all(|error| error.code() == ErrorCode::InvalidArgument), "{errors:?}");
    });
    assert!(!turn.is_held());
    turn.abandon();
    assert!(is_absent(&guard, KEY));
}

#[test]
fn keys_may_be_any_bytes() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let guard = strict(&client);
    let huge = vec![7; 3_000_000];
    let keys: [&[u8]; 8] = [b"", b"\0", b"/", b"..", "ünï/路".as_bytes(), &[0xff, 0xfe], &huge, &huge[1..]];
    for key in keys {
        turn(&guard, key).missed().wait().unwrap();
    }
    let names = sandbox.children("/misses");
    assert_eq!(names.len(), keys.len());
    assert!(names.iter().all(|name| name.len() == 32 && name.bytes().all(|byte| byte.is_ascii_hexdigit())));
    for key in keys {
        assert!(is_absent(&guard, key));
    }
    let other = client.miss_guard("/other").threshold(1);
    assert!(!is_absent(&other, b""), "another path has other keys");
}

#[test]
fn lookups_that_time_out_or_are_cancelled_leave_nothing() {
    let sandbox = Sandbox::new();
    let (first, second) = (sandbox.client(), sandbox.client());
    let held = turn(&strict(&first), KEY);
    for client in [&first, &second] {
        for timeout in [Duration::ZERO, Duration::from_millis(100)] {
            let error = strict(client).begin(KEY).timeout(timeout).wait().unwrap_err();
            assert_eq!(error.code(), ErrorCode::Timeout, "{error}");
            assert!(error.message().contains("/misses/"), "{error}");
        }
    }
    assert!(eventually(TIMEOUT, || contenders(&sandbox) == 1));
    let mut cancelled = [strict(&first).begin(KEY), strict(&second).begin(KEY)];
    for op in &mut cancelled {
        assert!(op.wait_for(Duration::from_millis(1)).is_none());
    }
    assert!(eventually(TIMEOUT, || contenders(&sandbox) == 2));
    drop(cancelled);
    assert!(eventually(TIMEOUT, || contenders(&sandbox) == 1));
    held.found().wait().unwrap();
    assert!(eventually(TIMEOUT, || contenders(&sandbox) == 0));
    let free = strict(&second).begin(KEY).timeout(Duration::ZERO).wait().unwrap();
    assert!(matches!(free, Lookup::Load(_)), "no other lookup is waiting");
}

#[test]
fn invalid_data_is_left_unchanged() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let guard = strict(&client);
    drop(turn(&guard, KEY));
    let node = sandbox.path(&format!("/misses/{}", sandbox.children("/misses")[0]));
    sandbox.observer.set(&node, b"mine").unwrap();
    let begin = guard.begin(KEY).wait().unwrap_err();
    let forget = guard.forget(KEY).wait().unwrap_err();
    for error in [begin, forget] {
        assert_eq!(error.code(), ErrorCode::BadData);
        assert!(error.message().contains("/misses/") && error.message().contains("mine"), "{error}");
    }
    assert_eq!(sandbox.observer.data(&node).unwrap().unwrap().0, b"mine");
}

#[test]
fn a_client_without_permission_is_refused() {
    let sandbox = Sandbox::new();
    let hosts = format!("{}{}", shared().hosts(), sandbox.root);
    let owner = Client::builder(hosts).auth("digest", "owner:secret").acl(Acl::Creator);
    let owner = owner.connect().wait().unwrap();
    turn(&strict(&owner), KEY).missed().wait().unwrap();
    let guard = strict(&sandbox.client());
    for error in [
        guard.begin(KEY).timeout(TIMEOUT).wait().unwrap_err(),
        guard.begin("another").timeout(TIMEOUT).wait().unwrap_err(),
        guard.forget(KEY).timeout(TIMEOUT).wait().unwrap_err(),
    ] {
        assert_eq!(error.code(), ErrorCode::NotAuthorized, "{error}");
    }
}

#[test]
fn invalid_arguments_are_reported_with_their_values() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let good = client.miss_guard("/misses");
    assert_eq!(good.path().unwrap(), "/misses");
    let cases = [
        (good.clone().threshold(0), "threshold \"0\""),
        (good.clone().threshold(1001), "threshold \"1001\""),
        (good.clone().window(Duration::ZERO), "window \"0ns\""),
        (good.clone().window(Duration::MAX), "window \"18446744073709551615.999999999s\""),
        (good.clone().hold(Duration::from_micros(999)), "hold \"999µs\""),
        (good.clone().hold(Duration::from_secs(24 * 3600 + 1)), "hold \"86401s\""),
        (client.miss_guard("misses"), "path \"misses\""),
    ];
    for (guard, message) in cases {
        let error = guard.begin(KEY).wait().unwrap_err();
        assert_eq!(error.code(), ErrorCode::InvalidArgument);
        assert!(error.message().starts_with(message), "{error}");
    }
    assert!(client.miss_guard("/").forget(KEY).wait().is_err());
    client.close().wait().unwrap();
    assert_eq!(good.begin(KEY).wait().unwrap_err().code(), ErrorCode::Closed);
    assert_eq!(good.forget(KEY).wait().unwrap_err().code(), ErrorCode::Closed);
}
