//! Counters at nodes that were created as the parents of others. Such a node is a container: the server deletes it some time after its
//! last child is gone, whatever it holds.

use std::time::{Duration, Instant};

use crate::support::{IDLING_SESSION, TIMEOUT};
use zkcoord::Client;
use zkcoord_testkit::{Observer, ZooKeeper, eventually};

fn server_that_checks_containers_often() -> (ZooKeeper, Observer) {
    let builder = ZooKeeper::builder().java_option("-Dznode.container.checkIntervalMs=50");
    let zookeeper = builder.start().unwrap();
    let observer = Observer::connect(&zookeeper.hosts()).unwrap();
    (zookeeper, observer)
}

fn connect(zookeeper: &ZooKeeper) -> Client {
    Client::builder(zookeeper.hosts()).session_timeout(IDLING_SESSION).connect().wait().unwrap()
}

#[test]
fn a_counter_that_was_a_parent_keeps_its_value() {
    let (zookeeper, observer) = server_that_checks_containers_often();
    let client = Client::connect(zookeeper.hosts()).wait().unwrap();
    for parent in ["/hits", "/other"] {
        client.counter(format!("{parent}/ada")).add(1).timeout(TIMEOUT).wait().unwrap();
    }
    let hits = client.counter("/hits");
    assert_eq!(hits.add(5).timeout(TIMEOUT).wait().unwrap(), 5);
    for parent in ["/hits", "/other"] {
        client.counter(format!("{parent}/ada")).delete().timeout(TIMEOUT).wait().unwrap();
    }
    client.close().timeout(TIMEOUT).wait().unwrap();
    assert!(
        eventually(TIMEOUT, || observer.exists("/other").unwrap().is_none()),
        "the containers were checked"
    );
    let hits = Client::connect(zookeeper.hosts()).wait().unwrap().counter("/hits");
    assert_eq!(hits.get().timeout(TIMEOUT).wait().unwrap(), 5);
    hits.delete().timeout(TIMEOUT).wait().unwrap();
    assert!(eventually(TIMEOUT, || observer.exists("/hits").unwrap().is_none()));
}

#[test]
fn every_kind_of_counter_above_a_lock_keeps_its_value() {
    let (zookeeper, observer) = server_that_checks_containers_often();
    let client = Client::connect(zookeeper.hosts()).wait().unwrap();
    let lock = |parent| client.mutex(format!("{parent}/lock")).acquire().timeout(TIMEOUT).wait().unwrap();
    let (guards, other) = (["/plain", "/bare", "/striped"].map(lock), lock("/other"));
    client.counter("/plain").add(5).timeout(TIMEOUT).wait().unwrap();
    client.counter("/bare").exactly_once(false).add(5).timeout(TIMEOUT).wait().unwrap();
    client.striped_counter("/striped").add(5).unwrap();
    client.close().timeout(TIMEOUT).wait().unwrap();
    drop((guards, other));
    let client = Client::connect(zookeeper.hosts()).wait().unwrap();
    let sum = |path| client.striped_counter(path).sum().timeout(TIMEOUT).wait().unwrap();
    assert_eq!(sum("/striped"), 5, "this merges the stripe");
    let is_gone = |path: &str| eventually(TIMEOUT, || observer.exists(path).unwrap().is_none());
    assert!(["/plain/lock", "/bare/lock", "/striped/lock", "/other"].into_iter().all(is_gone));
    drop(client.mutex("/later/lock").acquire().timeout(TIMEOUT).wait().unwrap());
    assert!(is_gone("/later"), "the containers were checked again");
    assert_eq!(["/plain", "/bare", "/striped"].map(sum), [5; 3]);
}

#[test]
fn an_idle_window_that_was_a_parent_is_deleted() {
    let (zookeeper, observer) = server_that_checks_containers_often();
    let client = connect(&zookeeper);
    let second = Duration::from_secs(1);
    for path in ["/hits/ada", "/hits"] {
        assert_eq!(client.window_counter(path, second, 10).add(1).timeout(TIMEOUT).wait().unwrap(), 1);
    }
    assert!(eventually(TIMEOUT, || observer.exists("/hits").unwrap().is_none()));
}

/// A client that has written the node before remembers when it expires, and deletes it then.
#[test]
fn a_window_that_was_deleted_and_used_again_is_kept() {
    let (zookeeper, observer) = server_that_checks_containers_often();
    let (client, other) = (connect(&zookeeper), Client::connect(zookeeper.hosts()).wait().unwrap());
    let start = Instant::now();
    let window = Duration::from_secs(16);
    let version = || observer.exists("/hits").unwrap().map(|stat| stat.version);
    client.window_counter("/hits", window, 16).add(1).timeout(TIMEOUT).wait().unwrap();
    let before = version();
    // The client gives up its record when it is idle.
    assert!(eventually(TIMEOUT, || observer
        .children("/hits")
        .unwrap()
        .is_some_and(|names| names.is_empty())));
    let sleep_until = |time: Duration| std::thread::sleep(time.saturating_sub(start.elapsed()));
    sleep_until(window * 3 / 4);
    // On a slow machine the client has deleted it already.
    drop(observer.delete("/hits"));
    other.window_counter("/hits", window, 16).add(1).timeout(TIMEOUT).wait().unwrap();
    other.close().timeout(TIMEOUT).wait().unwrap();
    assert_eq!(version(), before);
    // By then the first event has expired, and the client has looked for expired nodes.
    sleep_until(window + 3 * IDLING_SESSION);
    assert_eq!(version(), before, "the events of the last 16 s count");
}

#[test]
fn a_value_that_was_a_parent_keeps_its_bytes() {
    let (zookeeper, observer) = server_that_checks_containers_often();
    let client = Client::connect(zookeeper.hosts()).wait().unwrap();
    let lock = |path| client.mutex(path).acquire().timeout(TIMEOUT).wait().unwrap();
    let guards = ["/above-lock", "/other"].map(lock);
    let below = client.value("/above-value/below");
    let parents = ["/above-lock", "/above-value"].map(|path| client.value(path));
    for value in [&below].into_iter().chain(&parents) {
        value.set("kept").timeout(TIMEOUT).wait().unwrap();
    }
    assert!(below.delete(None).timeout(TIMEOUT).wait().unwrap());
    for guard in guards {
        guard.release().timeout(TIMEOUT).wait().unwrap();
    }
    assert!(eventually(TIMEOUT, || observer.exists("/other").unwrap().is_none()));
    for value in parents {
        assert_eq!(value.get().timeout(TIMEOUT).wait().unwrap().unwrap().data, b"kept");
        assert!(value.children().timeout(TIMEOUT).wait().unwrap().is_empty());
        assert!(value.delete(None).timeout(TIMEOUT).wait().unwrap());
    }
    assert!(eventually(TIMEOUT, || observer.children("/").unwrap().unwrap() == ["zookeeper"]));
}
