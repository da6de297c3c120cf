//! One address for several servers, and handshakes that arrive late.

use std::io::{self, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::thread;
use std::time::Duration;

use crate::support::{SHORT_SESSION, Sandbox, TIMEOUT, ensemble};
use zkcoord::{Client, ErrorCode};
use zkcoord_testkit::{ZooKeeper, eventually, shared};

/// Waits for a write over a new connection.
fn await_write(client: &Client) {
    client.counter("/counter").add(1).timeout(TIMEOUT).wait().unwrap();
}

#[test]
fn a_silent_server_does_not_hold_up_the_next_attempt_at_its_address() {
    let sandbox = Sandbox::new();
    let (balancer, silent) = (sandbox.proxy(), sandbox.proxy());
    silent.stall(true);
    let rotation = [silent.address(), shared().host(0)];
    balancer.rotate(&rotation);
    // A handshake may take 15 s.
    let builder = Client::builder(balancer.address() + &sandbox.root).session_timeout(2 * TIMEOUT);
    let client = builder.connect_timeout(Duration::from_secs(14)).connect().wait().unwrap();
    let guard = client.mutex("/lock").acquire().wait().unwrap();
    balancer.rotate(&rotation);
    balancer.cut();
    client.counter("/counter").add(1).timeout(Duration::from_secs(14)).wait().unwrap();
    assert!(guard.is_held());
}

fn forward_frame(mut from: &TcpStream, mut to: &TcpStream) -> io::Result<()> {
    let mut length = [0; 4];
    from.read_exact(&mut length)?;
    let mut body = vec![0; u32::from_be_bytes(length) as usize];
    from.read_exact(&mut body)?;
    to.write_all(&[&length[..], &body].concat())
}

#[test]
fn a_connection_that_ends_right_after_its_handshake_does_not_hold_up_the_next_attempt() {
    let sandbox = Sandbox::new();
    let (balancer, relay) = (sandbox.proxy(), TcpListener::bind("127.0.0.1:0").unwrap());
    let client = sandbox.client_with(&balancer.address(), 2 * TIMEOUT);
    balancer.rotate(&[relay.local_addr().unwrap().to_string()]);
    balancer.cut();
    // It is a race whether the client first sends a request or sees the end, so try several times.
    let relaying = thread::spawn(move || {
        for _ in 0..8 {
            let (near, far) = (relay.accept().unwrap().0, TcpStream::connect(shared().host(0)).unwrap());
            let exchange = || forward_frame(&near, &far).and_then(|()| forward_frame(&far, &near));
            let _handshake_and_ping = exchange().and_then(|()| exchange());
            drop(near);
            // Refuse the reconnect that zookeeper-client may make by itself.
            drop(relay.accept());
        }
    });
    assert!(eventually(TIMEOUT, || relaying.is_finished()));
    relaying.join().unwrap();
    balancer.rotate(&[shared().host(0)]);
    await_write(&client);
}

#[test]
fn a_connection_that_goes_silent_after_its_handshake_does_not_cost_the_session() {
    let sandbox = Sandbox::new();
    let (balancer, relay) = (sandbox.proxy(), TcpListener::bind("127.0.0.1:0").unwrap());
    let client = sandbox.client_with(&balancer.address(), TIMEOUT / 2);
    let session = client.session_id().unwrap();
    balancer.rotate(&[relay.local_addr().unwrap().to_string(), shared().host(0), shared().host(0)]);
    balancer.cut();
    let (near, far) = (relay.accept().unwrap().0, TcpStream::connect(shared().host(0)).unwrap());
    forward_frame(&near, &far).unwrap();
    forward_frame(&far, &near).unwrap();
    await_write(&client);
    assert_eq!(client.session_id().unwrap(), session);
}

#[test]
fn an_expired_session_is_replaced_although_every_other_connection_is_silent() {
    let sandbox = Sandbox::new();
    let (balancer, silent) = (sandbox.proxy(), sandbox.proxy());
    silent.stall(true);
    let client = sandbox.client_with(&balancer.address(), SHORT_SESSION);
    let _guard = client.mutex("/lock").acquire().wait().unwrap();
    balancer.refuse(true);
    sandbox.await_children("/lock", 0);
    balancer.rotate(&[shared().host(0), silent.address()]);
    balancer.refuse(false);
    await_write(&client);
}

#[test]
fn a_healthy_server_does_not_vouch_for_the_expired_of_an_empty_one() {
    let (sandbox, empty) = (Sandbox::new(), ZooKeeper::start(1).unwrap());
    let balancer = sandbox.proxy();
    let client = sandbox.client_with(&balancer.address(), 2 * TIMEOUT);
    let session = client.session_id().unwrap();
    let (real, empty) = (shared().host(0), empty.host(0));
    let reconnect = |rotation: &[&String]| {
        balancer.rotate(&rotation.iter().copied().cloned().collect::<Vec<_>>());
        balancer.cut();
        await_write(&client);
        assert_eq!(client.session_id().unwrap(), session);
    };
    let guard = client.mutex("/lock").acquire().wait().unwrap();
    reconnect(&[&empty, &real, &empty, &empty, &empty, &empty, &real, &real]);
    guard.release().wait().unwrap();
    // Without a node, only another handshake can tell.
    reconnect(&[&empty, &real, &real, &real]);
}

#[test]
fn the_client_of_an_ensemble_waits_longer_for_it_than_for_a_restored_server() {
    let (sandbox, empty) = (Sandbox::on(ensemble()), ZooKeeper::start(1).unwrap());
    let balancer = sandbox.proxy();
    let client = sandbox.client_with(&balancer.address(), SHORT_SESSION);
    balancer.rotate(&[empty.host(0)]);
    balancer.cut();
    let error = client.counter("/counter").get().timeout(SHORT_SESSION * 7 / 2).wait().unwrap_err();
    assert_eq!(error.code(), ErrorCode::Timeout, "{error}");
    balancer.rotate(&[ensemble().host(0)]);
    await_write(&client);
    assert!(sandbox.children("").contains(&"counter".to_owned()));
}

#[test]
fn after_an_abandoned_handshake_the_next_reconnect_leaves_none_that_can_take_the_session() {
    let sandbox = Sandbox::new();
    let (near, far) = (sandbox.proxy(), sandbox.proxy());
    far.refuse(true);
    let client = sandbox.client_with(&format!("{},{}", near.address(), far.address()), 2 * TIMEOUT);
    let guard = client.mutex("/lock").acquire().wait().unwrap();
    far.refuse(false);
    far.stall(true);
    near.refuse(true);
    assert!(far.wait_for(TIMEOUT, |frames| frames.iter().any(|frame| frame.resumes)));
    near.refuse(false);
    await_write(&client);

    far.refuse(true);
    far.clear_frames();
    far.refuse(false);
    near.refuse(true);
    assert!(far.wait_for(TIMEOUT, |frames| !frames.is_empty()));
    near.refuse(false);
    await_write(&client);
    assert!(guard.is_held() && !far.frames().iter().any(|frame| frame.resumes));
}
