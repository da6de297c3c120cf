//! The `Debug` output of a handle is a line about that handle, however much its client holds.

use std::fmt::Debug;
use std::time::Duration;

use crate::support::{Sandbox, TIMEOUT};

#[track_caller]
fn assert_line(value: impl Debug, expected: &str) {
    let line = format!("{value:?}");
    assert!(line.len() < 250 && line.contains(expected) && !line.contains("/unrelated"), "{line}");
}

#[test]
fn a_handle_prints_one_line_about_itself() {
    let sandbox = Sandbox::new();
    let (client, minute) = (sandbox.client(), Duration::from_secs(60));
    let _unrelated = client.mutex("/unrelated").acquire().timeout(TIMEOUT).wait().unwrap();
    assert_line(&client, "Connected");
    assert_line(client.downgrade(), "WeakClient");
    assert_line(client.on_state(drop), "Subscription");
    assert_line(client.mutex("/a"), "/a");
    assert_line(client.reentrant_mutex("/a"), "/a");
    assert_line(client.rw_lock("/a"), "/a");
    assert_line(client.multi_mutex(["/a", "/b"]), "/b");
    assert_line(client.semaphore("/a", 3), "permits: 3");
    assert_line(client.election("/a"), "/a");
    assert_line(client.group("/a"), "/a");
    assert_line(client.shards("/a", 4), "count: 4");
    assert_line(client.once("/a").schedule("0 2 * * *"), "0 2 * * *");
    assert_line(client.counter("/a").watch(), "/a");
    assert_line(client.counter("/a").block(10), "/a");
    assert_line(client.striped_counter("/a"), "/a");
    assert_line(client.window_counter("/a", minute, 6), "/a");
    assert_line(client.rate_limiter("/a", 5, minute), "permits: 5, per: 60s");
    assert_line(client.miss_guard("/a"), "/a");
    assert_line(client.value("/a").watch(), "/a");
    assert_line(client.mutex("/lock").acquire().timeout(TIMEOUT).wait().unwrap(), "/lock/");
    assert_line(client.once("/job").begin().timeout(TIMEOUT).wait().unwrap(), "/job/");
    assert_line(client.miss_guard("/misses").begin("key").timeout(TIMEOUT).wait().unwrap(), "is_held: true");
}
