//! Data at the paths of directories that the server is about to delete.

use std::time::Duration;

use crate::support::{Sandbox, TIMEOUT, all_at_once, started};
use zkcoord::{Acl, Client, CounterFormat, ErrorCode, Guard, Op, SweepOptions};
use zkcoord_testkit::{Observer, Op as Request, Proxy, ZooKeeper, eventually};

fn done<T: Send + 'static>(op: Op<T>) -> T {
    op.timeout(TIMEOUT).wait().unwrap()
}

fn cycle(client: &Client, path: &str) {
    done(done(client.mutex(path).acquire()).release());
}

fn server_that_keeps_containers() -> ZooKeeper {
    ZooKeeper::builder().java_option("-Dznode.container.checkIntervalMs=3600000").start().unwrap()
}

/// Ways of storing data at the path of a directory.
const WAYS: [fn(&Client, &Guard, &str); 8] = [
    |client, _, path| {
        for _ in 0..2 {
            done(client.value(path).delete(None));
            done(client.value(path).set("paid"));
        }
    },
    |client, _, path| {
        // A copy has no record of its writer, so a sweep deletes it as soon as it has expired.
        done(client.window_counter("/window", Duration::from_millis(20), 2).add(1));
        done(client.value(path).set(done(client.value("/window").get()).unwrap().data));
        assert!(eventually(TIMEOUT, || done(client.sweep(path, SweepOptions::new())).deleted == 1));
        done(client.value(path).set("paid"));
    },
    |client, _, path| {
        done(client.value(path).delete(None));
        done(client.value(path).set("paid"));
    },
    |client, _, path| {
        done(client.value(path).set("open"));
        assert!(done(client.value(path).delete(None)));
        assert!(done(client.value(path).compare_and_set(None, "paid")));
    },
    |client, _, path| {
        done(client.counter(path).delete());
        done(client.counter(path).exactly_once(false).add(1));
    },
    |client, _, path| {
        done(client.counter(path).add(1));
        done(client.counter(path).delete());
        done(client.value(path).set("paid"));
    },
    |client, guard, path| {
        let _keeps_the_directory = done(client.mutex(path).acquire());
        done(guard.set_data(path, "paid", None));
    },
    |client, guard, path| {
        done(client.value(path).set("open"));
        done(guard.delete(path, None));
        done(guard.create(path, "paid"));
    },
];

#[test]
fn data_survives_the_deletion_of_the_directory_that_it_replaced() {
    let builder = ZooKeeper::builder().java_option("-Dznode.container.checkIntervalMs=200");
    let zookeeper = builder.java_option("-Dznode.container.maxPerMinute=1200").start().unwrap();
    let sandbox = Sandbox::on(&zookeeper);
    let (client, locker) = (sandbox.client(), sandbox.client());
    let guard = done(client.mutex("/guard").acquire());
    let paths = Vec::from_iter((0..60).map(|order| format!("/orders/{order}")));
    // The end of the session empties all directories at once, so they get on one list.
    let _locks = all_at_once(paths.iter().map(|path| locker.mutex(path).acquire()).collect());
    done(locker.close());
    assert!(eventually(TIMEOUT, || sandbox.children("/orders").len() < paths.len()));
    paths.iter().zip(WAYS.iter().cycle()).for_each(|(path, store)| store(&client, &guard, path));
    cycle(&client, "/later/lock");
    assert!(eventually(TIMEOUT, || sandbox.observer.exists(&sandbox.path("/later")).unwrap().is_none()));
    let is_lost = |path: &&String| done(client.value(path).get()).is_none_or(|stored| stored.data.is_empty());
    assert_eq!(Vec::from_iter(paths.iter().filter(is_lost)), [""; 0]);
}

#[test]
fn a_directory_that_never_got_its_child_is_an_empty_node_and_can_get_data() {
    let zookeeper = server_that_keeps_containers();
    let sandbox = Sandbox::on(&zookeeper);
    let client = sandbox.client();
    let guard = done(client.mutex("/guard").acquire());
    for path in ["/value", "/guarded", "/counter", "/deleted"] {
        sandbox.observer.create_unused_directory(&sandbox.path(path)).unwrap();
        let stored = done(client.value(path).get()).unwrap();
        assert_eq!((stored.data.len(), stored.version), (0, 0));
    }
    assert!(done(client.value("/value").compare_and_set(Some(0), "paid")));
    done(guard.set_data("/guarded", "paid", None));
    assert_eq!(done(client.counter("/counter").add(2)), 2);
    for path in ["/value", "/guarded", "/counter"] {
        assert!(
            sandbox.children(path).iter().any(|name| name.ends_with("000000000002-0")),
            "{path} has no marker"
        );
    }
    assert!(done(client.value("/deleted").delete(None)));
    assert_eq!(done(client.value("/deleted").get()), None);
}

#[test]
fn the_slower_of_two_deletes_finds_nothing() {
    let zookeeper = server_that_keeps_containers();
    let sandbox = Sandbox::on(&zookeeper);
    let proxy = sandbox.proxy();
    let (fast, slow) = (sandbox.client(), sandbox.client_through(&proxy));
    let guard = done(slow.mutex("/guard").acquire());
    // The faster delete comes after the slower one has read the node, and before it looks for the marker.
    let overtake = |path: &str, data: &str, start: &mut dyn FnMut()| {
        cycle(&fast, path);
        done(fast.value(path).set(data));
        proxy.clear_frames();
        proxy.hold_replies(true);
        start();
        assert!(proxy.wait_for(TIMEOUT, |frames| {
            let read = frames.iter().find(|it| {
                it.is_request(Request::GetAcl) && it.path.as_ref().is_some_and(|it| it.ends_with(path))
            });
            read.is_some_and(|read| {
                frames.iter().any(|it| it.is_reply(Request::GetAcl) && it.xid == read.xid)
            })
        }));
        assert!(done(fast.value(path).delete(None)));
        proxy.hold_replies(false);
    };

    for (path, data) in [("/value", "open"), ("/empty", "")] {
        let mut delete = slow.value(path).delete(None);
        overtake(path, data, &mut || assert!(delete.wait_for(Duration::ZERO).is_none()));
        assert!(!delete.wait_for(TIMEOUT).unwrap().unwrap(), "{path}");
    }

    let mut delete = guard.delete("/guarded", None);
    overtake("/guarded", "open", &mut || assert!(delete.wait_for(Duration::ZERO).is_none()));
    assert_eq!(delete.wait_for(TIMEOUT).unwrap().unwrap_err().code(), ErrorCode::InvalidArgument);
    assert_eq!(sandbox.children(""), ["guard"]);
}

#[test]
fn a_full_quota_leaves_no_directory_and_allows_deletes() {
    let builder = ZooKeeper::builder().java_option("-Dznode.container.checkIntervalMs=200");
    let zookeeper = builder.java_option("-Dzookeeper.enforceQuota=true").start().unwrap();
    let observer = Observer::connect(&zookeeper.hosts()).unwrap();
    observer.create("/top", b"").unwrap();
    observer.create_all("/zookeeper/quota/top").unwrap();
    // There is room for a directory, but not for a child.
    observer.create("/zookeeper/quota/top/zookeeper_limits", b"count=-1,bytes=-1=;countHardLimit=2").unwrap();
    observer.create("/zookeeper/quota/top/zookeeper_stats", b"count=0,bytes=0").unwrap();
    let client = done(Client::builder(zookeeper.hosts()).session_timeout(Duration::from_secs(20)).connect());
    let empties = || eventually(TIMEOUT, || observer.children("/top").unwrap().unwrap().is_empty());

    drop(client.mutex("/top/lock").acquire().timeout(TIMEOUT).wait());
    assert!(empties());
    let refused = client.counter("/top/hits/ada").add(1).timeout(TIMEOUT).wait();
    assert_eq!(refused.unwrap_err().code(), ErrorCode::Quota);
    assert!(empties());

    observer.create_many(&["/top/old", "/top/old/child"].map(String::from), b"").unwrap();
    observer.delete("/top/old/child").unwrap();
    assert!(done(client.value("/top/old").delete(None)) && empties());
}

#[test]
fn a_counter_of_kazoo_leaves_no_container_for_kazoo_to_write_into() {
    let sandbox = Sandbox::new();
    sandbox.observer.create_all(&sandbox.path("/hits")).unwrap();
    let counter = sandbox.client().counter("/hits").format(CounterFormat::Text);
    done(counter.add(1));
    done(counter.delete());
    assert_eq!(sandbox.children(""), [""; 0]);
}

#[test]
fn a_new_counter_does_not_get_the_acl_of_whoever_deleted_the_last() {
    let sandbox = Sandbox::new();
    let anonymous = sandbox.client();
    let hosts = format!("{}{}", zkcoord_testkit::shared().hosts(), sandbox.path(""));
    let login = |acl| done(Client::builder(&hosts).auth("digest", "owner:secret").acl(acl).connect());
    let (open, private) = (login(Acl::Open), login(Acl::Creator));
    for (path, owner, deleter) in [("/open", &open, &private), ("/private", &private, &open)] {
        let lock = done(owner.mutex(path).acquire());
        done(owner.counter(path).add(1));
        done(lock.release());
        done(deleter.counter(path).delete());
        done(owner.counter(path).add(1));
        assert_eq!(anonymous.counter(path).add(1).timeout(TIMEOUT).wait().is_ok(), path == "/open");
    }
}

#[test]
fn a_counter_above_a_deleted_directory_is_deleted() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let counters = ["/event/day/vip", "/event/day", "/event"].map(|path| client.counter(path));
    counters.iter().for_each(|counter| assert_eq!(done(counter.add(1)), 1));
    counters.iter().for_each(|counter| done(counter.delete()));
    assert_eq!(done(client.value("/event").get()), None);
}

#[test]
fn only_data_that_follows_its_own_clients_delete_of_a_directory_is_marked() {
    let zookeeper = server_that_keeps_containers();
    let sandbox = Sandbox::on(&zookeeper);
    let (client, other) = (sandbox.client(), sandbox.client());
    let guard = done(client.mutex("/guard").acquire());
    let is_marked = |path: &str| sandbox.children(path).iter().any(|name| name.ends_with("000000000002-0"));
    let marked = ["/value", "/guarded", "/counter", "/window", "/limiter"];
    for path in marked.into_iter().chain(["/empty", "/other"]) {
        cycle(&client, path);
        assert!(done(client.value(path).delete(None)));
    }
    done(guard.create("/plain", "open"));
    done(guard.delete("/plain", None));
    assert_eq!(sandbox.children(""), ["guard"]);

    done(client.value("/value").set("paid"));
    done(guard.create("/guarded", "paid"));
    done(client.counter("/counter").add(1));
    done(client.window_counter("/window", TIMEOUT, 2).add(1));
    done(client.rate_limiter("/limiter", 5, TIMEOUT).acquire(1));
    assert_eq!(marked.map(is_marked), [true; 5]);

    done(guard.create("/empty", ""));
    done(other.value("/other").set("paid"));
    done(guard.create("/plain", "paid"));
    assert_eq!(["/empty", "/other", "/plain"].map(is_marked), [false; 3]);
}

#[test]
fn counters_and_sweeps_leave_nothing_in_place_of_a_persistent_parent() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    for path in ["/counted/child", "/unused/child", "/swept/child"] {
        sandbox.observer.create_all(&sandbox.path(path)).unwrap();
        sandbox.observer.delete(&sandbox.path(path)).unwrap();
    }
    done(client.counter("/counted").add(1));
    all_at_once(vec![client.counter("/counted").delete(), client.counter("/unused").delete()]);
    done(client.window_counter("/window", Duration::from_millis(20), 2).add(1));
    done(client.value("/swept").set(done(client.value("/window").get()).unwrap().data));
    assert!(eventually(TIMEOUT, || done(client.sweep("/swept", SweepOptions::new())).deleted == 1));
    assert_eq!(sandbox.children(""), ["window"]);
}

/// Runs `meanwhile` between the transaction of a guarded set and its marker.
fn before_the_marker(proxy: &Proxy, set: Op<()>, meanwhile: impl FnOnce()) -> Result<(), ErrorCode> {
    proxy.clear_frames();
    proxy.hold_replies(true);
    let mut set = started([set]).remove(0);
    assert!(proxy.wait_for(TIMEOUT, |frames| frames.iter().any(|it| it.is_reply(Request::Multi))));
    meanwhile();
    proxy.hold_replies(false);
    set.wait_for(TIMEOUT).unwrap().map_err(|error| error.code())
}

#[test]
fn a_guarded_set_in_a_directory_is_acknowledged_only_with_its_marker() {
    let zookeeper = server_that_keeps_containers();
    let sandbox = Sandbox::on(&zookeeper);
    let (proxy, other) = (sandbox.proxy(), sandbox.client());
    let guard = done(sandbox.client_through(&proxy).mutex("/guard").acquire());
    let set = |path: &str, meanwhile: &dyn Fn(&str)| {
        cycle(&other, path);
        let outcome = before_the_marker(&proxy, guard.set_data(path, "paid", None), || meanwhile(path));
        (outcome, sandbox.children(path).len())
    };
    let unknown = (Err(ErrorCode::Indeterminate), 0);
    assert_eq!(set("/written", &|path| sandbox.observer.set(&sandbox.path(path), b"").unwrap()), (Ok(()), 1));
    assert_eq!(set("/vanished", &|path| sandbox.observer.delete(&sandbox.path(path)).unwrap()), unknown);
    assert_eq!(set("/replaced", &|path| assert!(done(other.value(path).delete(None)))), unknown);
    assert_eq!(set("/marked", &|_| ()), (Ok(()), 1));
    assert_eq!(set("/marked", &|path| assert!(done(other.value(path).delete(None)))), (Ok(()), 0));
    sandbox.observer.create_all(&sandbox.path("/plain")).unwrap();
    assert_eq!(set("/plain", &|path| assert!(done(other.value(path).delete(None)))), unknown);
    assert_eq!(set("/interrupted", &|_| drop(proxy.swallow_request(Request::Multi, 1))), unknown);
}

#[test]
fn a_full_quota_leaves_a_directory_writable() {
    let builder = ZooKeeper::builder().java_option("-Dznode.container.checkIntervalMs=3600000");
    let zookeeper = builder.java_option("-Dzookeeper.enforceQuota=true").start().unwrap();
    let observer = Observer::connect(&zookeeper.hosts()).unwrap();
    let client = done(Client::builder(zookeeper.hosts()).session_timeout(Duration::from_secs(20)).connect());
    observer.create("/top", b"").unwrap();
    cycle(&client, "/top/lock");
    observer.create_all("/zookeeper/quota/top").unwrap();
    observer.create("/zookeeper/quota/top/zookeeper_limits", b"count=-1,bytes=-1=;countHardLimit=2").unwrap();
    observer.create("/zookeeper/quota/top/zookeeper_stats", b"count=0,bytes=0").unwrap();
    let guard = done(client.mutex("/guard").acquire());
    done(guard.set_data("/top/lock", "paid", None));
    done(guard.set_data("/top", "persistent", None));
    done(guard.delete("/top/lock", None));
    assert_eq!(observer.exists("/top/lock").unwrap(), None);
}

#[test]
fn a_lost_first_add_is_repeated_in_a_directory_that_was_created_meanwhile() {
    let sandbox = Sandbox::new();
    let (proxy, other) = (sandbox.proxy(), sandbox.client());
    let client = sandbox.client_through(&proxy);
    let rule = proxy.swallow_request(Request::Multi, 1);
    proxy.refuse_new();
    let add = started([client.counter("/hits").add(1)]);
    assert!(rule.wait_fired(TIMEOUT));
    proxy.refuse(true);
    done(other.counter("/hits/today").add(1));
    done(other.counter("/hits").add(1));
    proxy.refuse(false);
    assert_eq!(all_at_once(add), [2]);
}

#[test]
fn a_text_counter_leaves_no_node_for_kazoo_to_count_in() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let counter = client.counter("/hits").format(CounterFormat::Text);
    cycle(&client, "/hits");
    done(counter.add(1));
    done(counter.delete());
    assert!(sandbox.children("").is_empty());
}
