//! A session moves to a server that has yet to apply a write of the session's last connection. The server matches a commit with a
//! waiting write by the session and the request's number alone, so the transport must not repeat a number.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::Duration;

use zkcoord::{Client, Op, State};
use zkcoord_testkit::{Frame, Observer, Op as Request, Proxy, ZooKeeper, eventually, shared};

use crate::support::{Sandbox, TIMEOUT};

/// So long that no heartbeat comes between the requests of a test.
const SESSION: Duration = Duration::from_secs(60);

/// The node that is an observer. It resumes a session while the leader cannot commit.
const OBSERVER: usize = 2;

fn connect(hosts: String) -> Client {
    Client::builder(hosts).session_timeout(SESSION).connect_timeout(SESSION).connect().wait().unwrap()
}

fn start<T: Send + 'static>(op: Op<T>) -> Op<T> {
    let mut op = op.timeout(SESSION);
    assert!(op.wait_for(Duration::ZERO).is_none());
    op
}

fn is_write(frame: &Frame) -> bool {
    [Request::Create, Request::Delete, Request::Heartbeat, Request::Multi]
        .iter()
        .any(|op| frame.is_request(*op))
}

/// Ends the client's connection, and keeps it from making another through this proxy.
fn disconnect(client: &Client, proxy: &Proxy) {
    proxy.refuse(true);
    assert!(eventually(TIMEOUT, || client.state().unwrap() == State::Suspended));
}

/// Makes the client resume its session at the same server.
fn reconnect(client: &Client, proxy: &Proxy) {
    disconnect(client, proxy);
    proxy.refuse(false);
    assert!(eventually(TIMEOUT, || client.state().unwrap() == State::Connected));
}

/// Waits until a write has passed the proxy of a server, and the server has a request that it cannot answer yet.
fn wait_for_write(proxy: &Proxy, server: &str) {
    assert!(proxy.wait_for(TIMEOUT, |frames| frames.iter().any(is_write)));
    assert!(eventually(TIMEOUT, || {
        let (mut socket, mut status) = (TcpStream::connect(server).unwrap(), String::new());
        socket.write_all(b"srvr").unwrap();
        socket.read_to_string(&mut status).unwrap();
        !status.contains("Outstanding: 0")
    }));
}

#[test]
fn an_add_counts_once_at_a_server_that_lags() {
    let zookeeper = ZooKeeper::builder().nodes(3).observers(1).property("syncLimit", "1000").start().unwrap();
    let leader = zookeeper.leader().unwrap();
    let follower = 1 - leader;
    let [at_leader, at_observer] =
        [leader, OBSERVER].map(|node| Proxy::start(&zookeeper.host(node)).unwrap());
    at_observer.refuse(true);
    let client = connect(format!("{},{}", at_leader.address(), at_observer.address()));
    let counter = client.counter("/counter");
    assert_eq!(counter.add(1).timeout(TIMEOUT).wait().unwrap(), 1);

    // The first write of the second connection is the quorum sync of a read. The leader cannot commit it.
    reconnect(&client, &at_leader);
    zookeeper.pause(follower).unwrap();
    at_leader.clear_frames();
    let read = start(client.counter("/other").get());
    wait_for_write(&at_leader, &zookeeper.host(leader));
    drop(read);

    // The first write of the third connection is an add. The quorum sync's refusal must not answer it.
    disconnect(&client, &at_leader);
    let add = start(counter.add(1));
    at_observer.refuse(false);
    wait_for_write(&at_observer, &zookeeper.host(OBSERVER));
    zookeeper.resume(follower).unwrap();

    let added = add.wait();
    let (stored, _) = Observer::connect(&zookeeper.host(leader)).unwrap().data("/counter").unwrap().unwrap();
    assert_eq!((added.unwrap(), i64::from_be_bytes(stored.try_into().unwrap())), (2, 2));
}

#[test]
fn the_first_write_of_a_connection_has_a_number_that_no_earlier_write_had() {
    let (sandbox, proxy) = (Sandbox::new(), Proxy::start(&shared().host(0)).unwrap());
    let client = connect(format!("{}{}", proxy.address(), sandbox.root));
    let session = client.session_id().unwrap();
    for _ in 0..4 {
        for _ in 0..8 {
            client.counter("/counter").add(1).timeout(TIMEOUT).wait().unwrap();
        }
        reconnect(&client, &proxy);
    }
    assert_eq!(client.session_id().unwrap(), session);
    let writes: Vec<_> = proxy.frames().into_iter().filter(is_write).collect();
    let firsts: Vec<_> =
        (1..writes.len()).filter(|at| writes[*at].connection != writes[at - 1].connection).collect();
    assert!(firsts.len() >= 3, "{writes:?}");
    for at in firsts {
        assert!(writes[..at].iter().all(|earlier| earlier.xid != writes[at].xid), "{:?}", &writes[..=at]);
    }
}

#[test]
#[ignore = "long"]
fn a_local_session_is_resumed_at_a_follower_that_checks_permissions_early() {
    let zookeeper = ZooKeeper::builder()
        .nodes(2)
        .property("localSessionsEnabled", "true")
        .java_option("-Dzookeeper.enableEagerACLCheck=true")
        .start()
        .unwrap();
    let proxy = Proxy::start(&zookeeper.host(1 - zookeeper.leader().unwrap())).unwrap();
    let client = connect(proxy.address());
    let session = client.session_id().unwrap();
    reconnect(&client, &proxy);
    assert_eq!(client.counter("/counter").add(1).timeout(TIMEOUT).wait().unwrap(), 1);
    assert_eq!(client.session_id().unwrap(), session);
}
