//! Listing what is stored below a path: every kind of object, by one call.

use std::time::{Duration, SystemTime};

use crate::support::{Sandbox, TIMEOUT, is_waiting};
use zkcoord::{Client, Depth, ErrorCode, Lookup, ObjectInfo, Scheme};
use zkcoord_testkit::{Op, shared};

/// The parts of an object that do not depend on the time.
fn shown(object: &ObjectInfo) -> (&str, &str, Option<&str>, usize, &str) {
    (object.kind.name(), &object.path, object.holder.as_deref(), object.waiters, &object.detail)
}

#[test]
fn all_kinds_of_objects_are_listed_with_their_holders_and_waiters() {
    let sandbox = Sandbox::new();
    let hosts = format!("{}{}", shared().hosts(), sandbox.root);
    let holder = Client::builder(&hosts).identity("holder").connect().wait().unwrap();
    let other = Client::connect(&hosts).wait().unwrap();

    let before = SystemTime::now() - Duration::from_secs(1);
    let _mutex = holder.mutex("/locks/report").acquire().wait().unwrap();
    let mut waiting = other.mutex("/locks/report").acquire();
    assert!(is_waiting(&mut waiting));
    let _readers =
        [&holder, &other].map(|client| client.rw_lock("/locks/catalog").read().acquire().wait().unwrap());
    let write = holder.rw_lock("/locks/kazoo").scheme(Scheme::Kazoo);
    let _writer = write.write().acquire().wait().unwrap();
    let _permits = holder.semaphore("/limits/gpus", 5).acquire(2).wait().unwrap();
    let _leader = holder.election("/leader").campaign().wait().unwrap();
    let Ok(run) = holder.once("/jobs/report").begin().wait().unwrap() else { panic!() };
    run.succeed().wait().unwrap();
    let _running = holder.once("/jobs/import").key("2026-12").begin().wait().unwrap();
    holder.counter("/counters/runs").add(42).wait().unwrap();
    holder.counter("/counters/text").format(zkcoord::CounterFormat::Text).add(7).wait().unwrap();
    let striped = other.striped_counter("/counters/hits");
    striped.add(3).unwrap();
    striped.flush().wait().unwrap();
    holder.window_counter("/counters/logins", Duration::from_secs(60), 60).add(1).wait().unwrap();
    assert!(holder.rate_limiter("/limits/api", 100, Duration::from_secs(1)).try_acquire(1).wait().unwrap());
    let Lookup::Load(turn) = holder.miss_guard("/misses").begin("ada").wait().unwrap() else { panic!() };
    turn.missed().wait().unwrap();
    sandbox.observer.create(&sandbox.path("/locks/config"), b"debug=true").unwrap();

    let all = other.inspect_all("/", Depth::All).wait().unwrap();
    let by_holder = Some("holder");
    assert_eq!(
        all.iter().map(shown).collect::<Vec<_>>(),
        [
            ("striped_counter", "/counters/hits", None, 0, "1 stripe"),
            ("window_counter", "/counters/logins", None, 0, "events of 60s"),
            ("counter", "/counters/runs", None, 0, "42"),
            ("counter", "/counters/text", None, 0, "7"),
            ("once", "/jobs/import/key=2026-12", by_holder, 0, "running"),
            ("once", "/jobs/report", None, 0, "done by holder"),
            ("election", "/leader", by_holder, 0, ""),
            ("rate_limiter", "/limits/api", None, 0, "100 per 1s"),
            ("semaphore", "/limits/gpus", by_holder, 0, "2 permits held"),
            ("rw_lock", "/locks/catalog", by_holder, 0, "2 readers"),
            ("value", "/locks/config", None, 0, "10 bytes"),
            ("rw_lock", "/locks/kazoo", by_holder, 0, ""),
            ("mutex", "/locks/report", by_holder, 1, ""),
            ("miss_guard", "/misses", None, 0, "1 key"),
        ]
    );
    for object in &all {
        assert_eq!(other.identify(&object.path).wait().unwrap(), std::slice::from_ref(object));
    }
    // The server runs on this machine, so its clock is the same.
    let held = all.iter().filter(|object| object.holder.is_some());
    assert!(held.clone().all(|object| object.since.is_some_and(|since| since > before)), "{all:?}");

    let striped_counter_is_known = || {
        other.close().wait().unwrap();
        assert_eq!(holder.striped_counter("/counters/hits").sum().wait().unwrap(), 3);
        holder.inspect_all("/counters/hits", Depth::Children).wait().unwrap()[0].kind.name().to_owned()
    };
    assert_eq!(striped_counter_is_known(), "striped_counter", "without a stripe");
}

#[test]
fn the_children_of_a_path_are_listed_with_the_directories_among_them() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    assert!(client.inspect_all("/none", Depth::All).wait().unwrap().is_empty());
    let _mutex = client.mutex("/app/report").acquire().wait().unwrap();
    let _deep = client.mutex("/app/deep/down/report").acquire().wait().unwrap();
    let _permit = client.semaphore("/app/gpus", 1).acquire(1).wait().unwrap();
    let kinds = |path| {
        let objects = client.inspect_all(path, Depth::Children).wait().unwrap();
        objects.iter().map(|object| format!("{} {}", object.kind.name(), object.path)).collect::<Vec<_>>()
    };
    assert_eq!(kinds("/app"), ["directory /app/deep", "semaphore /app/gpus", "mutex /app/report"]);
    assert_eq!(kinds("/"), ["directory /app"]);
    assert_eq!(kinds("/app/report"), ["mutex /app/report"], "an object lists itself");
    let error = client.inspect_all("locks", Depth::Children).wait().unwrap_err();
    assert_eq!(error.code(), ErrorCode::InvalidArgument);

    let hint = client.mutex("/app").inspect().wait().unwrap().warnings;
    assert!(hint.len() == 1 && hint[0].contains("3 children") && hint[0].contains("inspect_all"), "{hint:?}");
}

#[test]
fn a_lock_at_the_path_of_a_job_is_listed_beside_it() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let Ok(run) = client.once("/report").begin().wait().unwrap() else { panic!() };
    run.succeed().wait().unwrap();
    let _guard = client.mutex("/report").acquire().wait().unwrap();
    for depth in [Depth::Children, Depth::All] {
        let objects = client.inspect_all("/", depth).wait().unwrap();
        let held: Vec<_> =
            objects.iter().map(|object| (object.kind.name(), object.holder.is_some())).collect();
        assert_eq!(held, [("mutex", true), ("once", false)], "{objects:?}");
    }
}

#[test]
fn one_request_reads_many_nodes() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.client_through(&proxy);
    let paths: Vec<_> = (0..300).map(|number| sandbox.path(&format!("/counters{number}"))).collect();
    sandbox.observer.create_many(&paths, &7i64.to_be_bytes()).unwrap();
    assert_eq!(client.inspect_all("/none", Depth::All).timeout(TIMEOUT).wait().unwrap().len(), 0);
    proxy.clear_frames();
    assert_eq!(client.inspect_all("/", Depth::All).timeout(TIMEOUT).wait().unwrap().len(), 300);
    let requests = proxy.frames().into_iter().filter(|frame| frame.is_request(Op::Any));
    let requests = requests.filter(|frame| !frame.is_request(Op::Ping)).count();
    assert_eq!(requests, 23, "sync, two for the root, and 15 nodes in each of the others");

    proxy.clear_frames();
    assert_eq!(client.identify("/").timeout(TIMEOUT).wait().unwrap(), []);
    let requests = proxy.frames().into_iter().filter(|frame| frame.is_request(Op::Any));
    assert_eq!(
        requests.filter(|frame| !frame.is_request(Op::Ping)).count(),
        5,
        "sync, and two each for the root and one child"
    );
}

#[test]
fn values_are_listed_even_if_they_are_empty_locked_or_parents() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    for (path, data) in [("/empty", ""), ("/locked", "true"), ("/parent", "disabled"), ("/parent/child", "x")]
    {
        client.value(path).set(data).wait().unwrap();
    }
    let _guard = client.mutex("/locked").acquire().wait().unwrap();
    client.mutex("/free").acquire().wait().unwrap().release().wait().unwrap();
    let objects = client.inspect_all("/", Depth::Children).wait().unwrap();
    assert_eq!(
        objects.iter().map(|it| (it.kind.name(), &*it.path, &*it.detail)).collect::<Vec<_>>(),
        [
            ("value", "/empty", "0 bytes"),
            ("mutex", "/locked", ""),
            ("value", "/locked", "4 bytes"),
            ("directory", "/parent", "1 child"),
            ("value", "/parent", "8 bytes"),
        ]
    );
}

#[test]
fn a_mutex_of_the_first_release_is_listed_even_if_its_name_has_the_mark_of_a_load() {
    let sandbox = Sandbox::new();
    let node = "/report/_c_6b2ff3c8-0a5b-834c-9d39-0b1f0d1e2a3b-lock-0000000000";
    sandbox.observer.create_all(&sandbox.path(node)).unwrap();
    let all = sandbox.client().inspect_all("/", Depth::All).wait().unwrap();
    assert_eq!(all.iter().map(shown).collect::<Vec<_>>(), [("mutex", "/report", None, 0, "")]);
}

#[test]
fn a_node_with_any_bytes_does_not_end_the_listing() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    assert!(client.rate_limiter("/limit", 5, Duration::from_secs(60)).try_acquire(1).wait().unwrap());
    let limit =
        String::from_utf8(sandbox.observer.data(&sandbox.path("/limit")).unwrap().unwrap().0).unwrap();
    let mut contents = vec![vec![0xff; 1_000_000], [&b"zkw\x01"[..], &[0xff; 30]].concat()];
    for number in limit.split(|c: char| !c.is_ascii_digit()).filter(|number| !number.is_empty()) {
        let extremes = ["0".to_owned(), i64::MAX.to_string(), u64::MAX.to_string()];
        contents.extend(extremes.map(|extreme| limit.replace(number, &extreme).into_bytes()));
    }
    for (number, data) in contents.iter().enumerate() {
        sandbox.observer.create(&sandbox.path(&format!("/odd-{number}")), data).unwrap();
    }
    sandbox.observer.create_all(&sandbox.path("/job")).unwrap();
    let record = format!("once 1 done {} 0 0 web-1", 1i64 << 55);
    sandbox.observer.create(&sandbox.path("/job/record"), record.as_bytes()).unwrap();
    let all = client.inspect_all("/", Depth::All).timeout(TIMEOUT).wait().unwrap();
    assert_eq!((all[0].path.as_str(), all[0].since), ("/job", None), "Python has no such date");
    assert_eq!(shown(&all[1]), ("rate_limiter", "/limit", None, 0, "5 per 60s"));
}
