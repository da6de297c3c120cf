//! A counter or limiter for each user: the first change of a node in a directory where the client has found others.

use std::time::Duration;

use crate::support::{Sandbox, TIMEOUT, all_at_once, started, while_paused};
use zkcoord::{Client, ErrorCode, Result};
use zkcoord_testkit::{Op, Proxy};

const HOUR: Duration = Duration::from_secs(3600);

fn add(client: &Client, path: &str) -> zkcoord::Op<i64> {
    client.counter(path).add(1)
}

fn add_event(client: &Client, path: &str) -> zkcoord::Op<u64> {
    client.window_counter(path, HOUR, 2).add(1)
}

fn check(client: &Client, path: &str) -> zkcoord::Op<zkcoord::Decision> {
    client.rate_limiter(path, 10, HOUR).check(1)
}

fn done<T: Send + 'static>(op: zkcoord::Op<T>) -> Result<T> {
    op.timeout(TIMEOUT).wait()
}

/// Returns a client that has found `/users/0`. Another client has changed `/users/0` to `/users/3` once.
fn setup<T: Send + 'static>(change: fn(&Client, &str) -> zkcoord::Op<T>) -> (Sandbox, Proxy, Client) {
    let sandbox = Sandbox::new();
    let earlier = sandbox.client();
    (0..4).for_each(|user| drop(done(change(&earlier, &format!("/users/{user}"))).unwrap()));
    done(earlier.close()).unwrap();
    let proxy = sandbox.proxy();
    let client = sandbox.client_through(&proxy);
    done(change(&client, "/users/0")).unwrap();
    (sandbox, proxy, client)
}

/// Makes the change at `/users/1`, and asserts that its record is created before any response has arrived.
fn change_behind_record<T: Send + 'static>(change: fn(&Client, &str) -> zkcoord::Op<T>) -> T {
    let (sandbox, proxy, client) = setup(change);
    proxy.hold_replies(true);
    let changing = started([change(&client, "/users/1")]);
    sandbox.await_children("/users/1", 1);
    proxy.hold_replies(false);
    all_at_once(changing).remove(0)
}

#[test]
fn the_record_goes_out_with_the_first_read() {
    assert_eq!((change_behind_record(add), change_behind_record(add_event)), (2, 2));
    assert_eq!(change_behind_record(check).remaining, 8);
}

#[test]
fn a_new_node_there_is_created() {
    let (_sandbox, _proxy, client) = setup(add);
    assert_eq!([1, 2].map(|_| done(add(&client, "/users/counter")).unwrap()), [1, 2]);
    assert_eq!([1, 2].map(|_| done(add_event(&client, "/users/events")).unwrap()), [1, 2]);
    assert!(done(check(&client, "/users/limit")).unwrap().allowed);
}

#[test]
fn a_foreign_node_keeps_no_child_there_and_gets_none_elsewhere() {
    fn refuse<T: Send + 'static>(change: fn(&Client, &str) -> zkcoord::Op<T>) {
        let (sandbox, _proxy, client) = setup(change);
        sandbox.observer.create_all(&sandbox.path("/other")).unwrap();
        // The second one in the directory is read first again.
        for (path, changes_of_children) in [("/other/config", 0), ("/users/config", 2), ("/users/notes", 0)] {
            sandbox.observer.create(&sandbox.path(path), b"not a counter").unwrap();
            assert_eq!(done(change(&client, path)).err().unwrap().code(), ErrorCode::BadData);
            let (data, stat) = sandbox.observer.data(&sandbox.path(path)).unwrap().unwrap();
            assert_eq!((&data[..], stat.version), (&b"not a counter"[..], 0), "{path}");
            assert_eq!((stat.num_children, stat.cversion), (0, changes_of_children), "{path}");
        }
    }
    refuse(add);
    refuse(add_event);
    refuse(check);
}

#[test]
fn a_change_counts_once_whichever_request_or_response_is_lost() {
    for lose in [Proxy::swallow_request, Proxy::swallow_reply] {
        for (nth, path, expected) in [(1, "/users/1", 2), (2, "/users/1", 2), (1, "/users/new", 1)] {
            let (sandbox, proxy, client) = setup(add);
            let rule = lose(&proxy, Op::Multi, nth);
            assert_eq!(done(client.counter(path).add(1)).unwrap(), expected);
            assert_eq!((rule.fired(), done(client.counter(path).get()).unwrap()), (1, expected));
            done(client.close()).unwrap();
            assert_eq!(sandbox.children(path), [""; 0]);
        }
    }
}

#[test]
fn a_node_that_forbids_children_gives_the_usual_advice() {
    let (sandbox, _proxy, client) = setup(add);
    sandbox.observer.create_childless(&sandbox.path("/users/childless"), &7i64.to_be_bytes()).unwrap();
    let error = done(client.counter("/users/childless").add(1)).unwrap_err();
    assert!(error.code() == ErrorCode::NotAuthorized && error.message().contains("exactly_once"), "{error}");
}

#[test]
fn a_burst_of_new_keys_there_still_shares_its_requests() {
    let (_sandbox, proxy, client) = setup(add);
    proxy.clear_frames();
    let adds = (0..500).map(|user| client.counter(format!("/users/new-{user}")).add(1));
    assert_eq!(all_at_once(while_paused(&client, || started(adds))), [1; 500]);
    let requests = proxy.frames().iter().filter(|frame| frame.is_request(Op::Any)).count();
    assert!(requests < 100, "{requests}");
}
