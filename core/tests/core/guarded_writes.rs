//! Writes guarded by a lock, against a real server.

use std::time::Duration;

use crate::support::{Sandbox, TIMEOUT, all_at_once, all_while_held, lose_while_cut_off, started};
use zkcoord::{ErrorCode, State};
use zkcoord_testkit::{Op, Proxy, eventually};

#[test]
fn a_holder_writes_and_a_former_holder_does_not() {
    let sandbox = Sandbox::new();
    let guard = sandbox.client().mutex("/lock").acquire().wait().unwrap();
    guard.create("/data", b"1").wait().unwrap();
    guard.set_data("/data", b"2", None).wait().unwrap();
    guard.set_data("/data", b"3", Some(1)).wait().unwrap();
    let data = || sandbox.observer.data(&sandbox.path("/data")).unwrap().map(|(data, _)| data);
    assert_eq!(data().unwrap(), b"3");
    sandbox.observer.delete(&sandbox.path(guard.node())).unwrap();
    for error in [
        guard.set_data("/data", b"4", None).wait().unwrap_err(),
        guard.create("/more", b"").wait().unwrap_err(),
        guard.delete("/data", None).wait().unwrap_err(),
    ] {
        assert_eq!(error.code(), ErrorCode::LockLost, "{error}");
    }
    assert_eq!(data().unwrap(), b"3");
    let next = sandbox.client().mutex("/lock").acquire().wait().unwrap();
    next.delete("/data", Some(2)).wait().unwrap();
    assert_eq!(data(), None);
}

#[test]
fn a_write_that_cannot_be_done_reports_why() {
    let sandbox = Sandbox::new();
    let guard = sandbox.client().mutex("/lock").acquire().wait().unwrap();
    guard.create("/data", b"1").wait().unwrap();
    let cases = [
        (guard.create("/data", b"2"), "path \"/data\": there is such a node"),
        (guard.create("/none/data", b"2"), "path \"/none/data\": there is no such node"),
        (guard.set_data("/none", b"2", None), "path \"/none\": there is no such node"),
        (guard.set_data("/data", b"2", Some(7)), "version \"7\": /data is at another version"),
        (guard.delete("/lock", None), "path \"/lock\": the node has children"),
        (guard.set_data("data", b"2", None), "path \"data\": must start with"),
        (guard.set_data("/data", vec![0; 2_000_000], None), "data \"2000000 bytes\": must be at most"),
    ];
    for (op, message) in cases {
        let error = op.wait().unwrap_err();
        assert_eq!(error.code(), ErrorCode::InvalidArgument, "{error}");
        assert!(error.message().starts_with(message), "{error}");
    }
    assert!(guard.is_held());
    guard.release().wait().unwrap();
    assert_eq!(guard.set_data("/data", b"2", None).wait().unwrap_err().code(), ErrorCode::LockLost);
}

#[test]
fn a_write_that_waits_for_a_connection_is_not_sent_after_a_loss() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.client_through(&proxy);
    let guard = client.mutex("/lock").acquire().timeout(TIMEOUT).wait().unwrap();
    let mut writing = lose_while_cut_off(&client, &proxy, &guard, || guard.create("/data", b"1"));
    assert_eq!(writing.wait_for(TIMEOUT).unwrap().unwrap_err().code(), ErrorCode::LockLost);
    assert!(sandbox.observer.exists(&sandbox.path("/data")).unwrap().is_none());
}

#[test]
fn a_lost_reply_is_indeterminate() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let guard = sandbox.client_through(&proxy).mutex("/lock").acquire().wait().unwrap();
    let rule = proxy.swallow_reply(Op::Multi, 1);
    let error = guard.create("/data", b"1").timeout(TIMEOUT).wait().unwrap_err();
    assert_eq!((rule.fired(), error.code()), (1, ErrorCode::Indeterminate));
    guard.set_data("/data", b"2", None).timeout(TIMEOUT).wait().unwrap();
}

fn requests(proxy: &Proxy, kind: Op) -> usize {
    proxy.frames().iter().filter(|frame| frame.is_request(kind)).count()
}

#[test]
fn sets_and_creates_wait_for_no_response_and_download_nothing() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let guard = sandbox.client_through(&proxy).mutex("/lock").acquire().wait().unwrap();
    proxy.clear_frames();
    proxy.hold_replies(true);
    let writes = started([
        guard.create("/job", "new"),
        guard.create("/job/part", ""),
        guard.set_data("/job", "running", Some(0)),
        guard.set_data("/job", "done", None),
    ]);
    let job = sandbox.path("/job");
    assert!(eventually(TIMEOUT, || sandbox.observer.data(&job).unwrap().is_some_and(|it| it.0 == b"done")));
    proxy.hold_requests(true);
    proxy.hold_replies(false);
    all_at_once(writes);
    proxy.hold_requests(false);
    assert!(!proxy.frames().iter().any(|it| it.is_request(Op::GetData) && it.path.as_ref() == Some(&job)));
}

#[test]
fn deletes_that_are_started_together_share_their_round_trips() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.client_through(&proxy);
    let guard = client.mutex("/lock").acquire().wait().unwrap();
    // Many more reads would wait for a second quorum sync.
    let paths = ["/a", "/b", "/c"];
    all_at_once(paths.iter().map(|path| guard.create(path, "")).collect());
    proxy.clear_frames();
    proxy.hold_replies(true);
    let deletes = started(paths.iter().map(|path| guard.delete(path, None)));
    assert!(proxy.wait_for(TIMEOUT, |all| all.iter().filter(|it| it.is_reply(Op::GetAcl)).count() == 3));
    proxy.hold_requests(true);
    proxy.hold_replies(false);
    assert!(eventually(TIMEOUT, || requests(&proxy, Op::Multi) == 3));
    proxy.hold_requests(false);
    all_at_once(deletes);
    assert_eq!(sandbox.children(""), ["lock"]);
}

#[test]
fn deletes_of_marked_nodes_keep_their_order() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let guard = sandbox.client_through(&proxy).mutex("/lock").acquire().wait().unwrap();
    let paths = ["/a", "/b", "/c"];
    for path in paths {
        let task = format!("{path}/task");
        all_at_once(vec![guard.create(path, ""), guard.create(&task, ""), guard.delete(&task, None)]);
        guard.set_data(path, "done", None).wait().unwrap();
        assert_eq!(sandbox.children(path).len(), 1);
    }
    let reset =
        |path| [guard.set_data(path, "old", None), guard.delete(path, Some(2)), guard.create(path, "new")];
    all_while_held(&proxy, paths.into_iter().flat_map(reset));
    let nodes = paths.map(|path| sandbox.observer.data(&sandbox.path(path)).unwrap().unwrap());
    assert!(nodes.is_sorted_by_key(|(_, stat)| stat.czxid));
    assert_eq!(nodes.map(|(data, _)| data), [b"new"; 3]);
}

#[test]
fn a_cancelled_write_neither_blocks_nor_reorders_the_others() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let guard = sandbox.client_through(&proxy).mutex("/lock").acquire().wait().unwrap();
    guard.create("/data", "old").wait().unwrap();
    proxy.hold_replies(true);
    let mut writes = started([guard.delete("/data", None), guard.delete("/other", None)]);
    let late = guard.create("/late", "").timeout(Duration::from_millis(50)).wait();
    assert_eq!(late.unwrap_err().code(), ErrorCode::Timeout);
    writes.extend(started([guard.create("/data", "new")]));
    drop(writes.remove(1));
    proxy.hold_replies(false);
    all_at_once(writes);
    assert_eq!(sandbox.children(""), ["data", "lock"]);
}

#[test]
fn each_write_that_waits_for_a_connection_keeps_its_place() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.client_through(&proxy);
    let guard = client.mutex("/lock").acquire().wait().unwrap();
    guard.create("/data", "").wait().unwrap();
    proxy.refuse(true);
    proxy.cut();
    assert!(eventually(TIMEOUT, || client.state().unwrap() != State::Connected));
    let writes = started((0..200).map(|version| guard.set_data("/data", "", Some(version))));
    proxy.refuse(false);
    all_at_once(writes);
}

#[test]
fn writes_to_a_former_directory_keep_their_order() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.client_through(&proxy);
    let [guard, below] = ["/lock", "/data"].map(|path| client.mutex(path).acquire().wait().unwrap());
    all_while_held(&proxy, (0..5).map(|version| guard.set_data("/data", "old", Some(version))));
    below.release().wait().unwrap();
    let writes =
        [guard.delete("/data", None), guard.create("/data", ""), guard.set_data("/data", "new", Some(0))];
    all_while_held(&proxy, writes.into_iter());
    assert_eq!(client.value("/data").get().wait().unwrap().unwrap().data, b"new");
}
