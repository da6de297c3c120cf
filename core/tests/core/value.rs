//! Values on a server that answers.

use std::time::Duration;

use crate::support::{Sandbox, TIMEOUT, all_at_once};
use zkcoord::{ErrorCode, Op, Result, Stored, Value};
use zkcoord_testkit::{Op as Request, Proxy};

fn done<T: Send + 'static>(op: Op<T>) -> T {
    op.timeout(TIMEOUT).wait().unwrap()
}

fn code<T: Send + 'static>(op: Op<T>) -> Result<T, ErrorCode> {
    op.timeout(TIMEOUT).wait().map_err(|error| error.code())
}

fn parts(stored: Option<Stored>) -> Option<(String, i32)> {
    stored.map(|stored| (String::from_utf8(stored.data).unwrap(), stored.version))
}

fn content(value: &Value) -> Option<(String, i32)> {
    parts(done(value.get()))
}

fn requests(proxy: &Proxy, kind: Request) -> usize {
    proxy.frames().iter().filter(|frame| frame.is_request(kind)).count()
}

#[test]
fn the_nodes_hold_the_bytes_and_nothing_else() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    // Empty, as other libraries create a node in advance.
    sandbox.observer.create_all(&sandbox.path("/empty")).unwrap();
    for path in ["/a/b/z", "/a/b/y", "/a/b", "/empty"] {
        done(client.value(path).set(path));
        assert_eq!(sandbox.observer.data(&sandbox.path(path)).unwrap().unwrap().0, path.as_bytes());
    }
    assert_eq!(["/a", "/a/b", "/a/b/z", "/empty"].map(|path| sandbox.children(path).len()), [1, 2, 0, 0]);
    assert_eq!(done(client.value("/a/b").children()), ["y", "z"]);
    assert!(done(client.value("/missing").children()).is_empty());
    assert_eq!(code(client.value("/a/b").delete(None)), Err(ErrorCode::InvalidArgument));
    assert_eq!(parts(done(client.value("/a/b/y").get_stale())), Some(("/a/b/y".into(), 0)));
}

#[test]
fn changes_with_a_version_apply_only_at_that_version() {
    let sandbox = Sandbox::new();
    let value = sandbox.client().value("/a/v");
    assert!(!done(value.compare_and_set(Some(0), "no")) && !done(value.delete(None)));
    assert!(sandbox.children("").is_empty());
    assert!(done(value.compare_and_set(None, "first")));
    assert!(!done(value.compare_and_set(Some(-1), "no")) && !done(value.compare_and_set(Some(1), "no")));
    assert!(done(value.compare_and_set(Some(0), "second")) && !done(value.delete(Some(0))));
    assert_eq!(content(&value), Some(("second".into(), 1)));
    assert!(done(value.delete(Some(1))));
    assert_eq!(content(&value), None);
    assert_eq!(code(value.delete(Some(-2))), Err(ErrorCode::InvalidArgument));
}

#[test]
fn of_concurrent_changes_one_compare_and_set_wins_and_every_set() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let value = sandbox.client_through(&proxy).value("/v");
    for version in [None, Some(0)] {
        let won = all_at_once((0..20).map(|_| value.compare_and_set(version, "same")).collect());
        assert_eq!(won.into_iter().filter(|won| *won).count(), 1);
    }
    proxy.clear_frames();
    all_at_once((0..50).map(|_| value.set("same")).collect());
    assert_eq!(content(&value), Some(("same".into(), 51)));
    assert!(requests(&proxy, Request::Multi) <= 100);
}

#[test]
fn too_large_a_value_is_not_sent() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let value = sandbox.client_through(&proxy).value("/v");
    proxy.clear_frames();
    assert_eq!(code(value.set(vec![7; 1_000_001])), Err(ErrorCode::InvalidArgument));
    assert_eq!(code(value.compare_and_set(None, vec![7; 1_000_001])), Err(ErrorCode::InvalidArgument));
    assert_eq!(requests(&proxy, Request::Any), requests(&proxy, Request::Ping));
    done(value.set(vec![7; 1_000_000]));
    assert_eq!([Request::Delete, Request::GetAcl, Request::Multi].map(|kind| requests(&proxy, kind)), [1; 3]);
    assert_eq!(done(value.get()).unwrap().data.len(), 1_000_000);
}

#[test]
fn an_acl_that_forbids_the_write_is_reported() {
    const READ: i32 = 1;
    let sandbox = Sandbox::new();
    let value = sandbox.client().value("/v");
    done(value.set("old"));
    sandbox.observer.set_permissions(&sandbox.path("/v"), READ).unwrap();
    assert_eq!(code(value.set("new")), Err(ErrorCode::NotAuthorized));
    assert_eq!(code(sandbox.client().value("/v/a/b").set("new")), Err(ErrorCode::NotAuthorized));
}

#[test]
fn a_watch_follows_bytes_and_versions() {
    let sandbox = Sandbox::new();
    let value = sandbox.client().value("/v");
    let watch = value.watch();
    assert_eq!(done(watch.next()), None);
    assert_eq!(watch.next().timeout(Duration::ZERO).wait().unwrap_err().code(), ErrorCode::Timeout);
    for version in 0..2 {
        done(value.set("same"));
        assert_eq!(parts(done(watch.next())), Some(("same".into(), version)));
    }
    done(value.delete(None));
    assert_eq!(done(watch.next()), None);
}

#[test]
fn children_are_listed_as_of_one_moment() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let releases = sandbox.client_through(&proxy).value("/releases");
    let path = |release: u8| sandbox.path(&format!("/releases/{release}"));
    let publish = |release| {
        sandbox.observer.create_all(&path(release)).unwrap();
        sandbox.observer.delete(&path(release - 1)).unwrap();
    };
    sandbox.observer.create_all(&path(0)).unwrap();
    publish(1);
    proxy.clear_frames();
    proxy.hold_replies(true);
    let mut listing = releases.children();
    assert!(listing.wait_for(std::time::Duration::ZERO).is_none());
    assert!(proxy.wait_for(TIMEOUT, |frames| frames.iter().any(|it| it.is_reply(Request::GetChildren))));
    publish(2);
    proxy.hold_replies(false);
    assert_eq!(done(listing), ["1"]);
}
