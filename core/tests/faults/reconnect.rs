//! Finding a server that answers, and coming back after a lost connection.

use std::io::{Read, Write};
use std::net::{Ipv4Addr, Shutdown, SocketAddr, TcpListener, TcpStream};
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::thread;
use std::time::Duration;

use crate::support::{OUTLASTING_SESSION, SESSION, SHORT_SESSION, Sandbox, TIMEOUT, setting, size};
use zkcoord::{Client, ErrorCode, State};
use zkcoord_testkit::{Direction, Frame, Op, Proxy, eventually, shared};

/// A relay to the shared server. While it is deaf, it passes on handshakes and pings only.
struct Relay {
    address: SocketAddr,
    deaf: Arc<AtomicBool>,
    open: Arc<AtomicUsize>,
    accepted: Arc<AtomicUsize>,
}

impl Relay {
    fn start() -> Relay {
        Relay::start_at(Ipv4Addr::LOCALHOST, 0)
    }

    fn start_at(address: Ipv4Addr, port: u16) -> Relay {
        let listener = TcpListener::bind((address, port)).unwrap();
        let address = listener.local_addr().unwrap();
        let relay = Relay { address, deaf: Arc::default(), open: Arc::default(), accepted: Arc::default() };
        let (deaf, open, accepted) = (relay.deaf.clone(), relay.open.clone(), relay.accepted.clone());
        thread::spawn(move || {
            for client in listener.incoming().flatten() {
                accepted.fetch_add(1, Ordering::SeqCst);
                open.fetch_add(1, Ordering::SeqCst);
                let (deaf, open) = (deaf.clone(), open.clone());
                thread::spawn(move || {
                    let _ended = Relay::pass_on(client, &deaf);
                    open.fetch_sub(1, Ordering::SeqCst);
                });
            }
        });
        relay
    }

    /// Serves one connection until the client closes it.
    fn pass_on(mut client: TcpStream, deaf: &AtomicBool) -> std::io::Result<()> {
        const PING: [u8; 4] = (-2i32).to_be_bytes();
        let mut server = TcpStream::connect(shared().host(0))?;
        let (mut replies, mut back) = (server.try_clone()?, client.try_clone()?);
        thread::spawn(move || {
            let _ended = std::io::copy(&mut replies, &mut back);
            let _closed = back.shutdown(Shutdown::Both);
        });
        let mut handshake = true;
        loop {
            let mut length = [0; 4];
            if client.read_exact(&mut length).is_err() {
                return server.shutdown(Shutdown::Both);
            }
            let mut frame = vec![0; u32::from_be_bytes(length) as usize];
            client.read_exact(&mut frame)?;
            if handshake || frame.starts_with(&PING) || !deaf.load(Ordering::SeqCst) {
                server.write_all(&length)?;
                server.write_all(&frame)?;
            }
            handshake = false;
        }
    }

    fn set_deaf(&self, deaf: bool) {
        self.deaf.store(deaf, Ordering::SeqCst);
    }

    fn open_connections(&self) -> usize {
        self.open.load(Ordering::SeqCst)
    }

    fn await_no_connection(&self) {
        let closed = eventually(TIMEOUT, || self.open_connections() == 0);
        assert!(closed, "{} connections are left open", self.open_connections());
    }
}

/// Starts a relay on 127.0.0.3, and listeners on two other addresses and the same port, whose connections are never answered.
/// Resolvers sort 127.0.0.3 last.
fn one_of_three_answers() -> (u16, [TcpListener; 2]) {
    // Other tests use this address too, so the port is one that is free there.
    let first = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
    let port = first.local_addr().unwrap().port();
    let second = TcpListener::bind((Ipv4Addr::new(127, 0, 0, 2), port)).unwrap();
    Relay::start_at(Ipv4Addr::new(127, 0, 0, 3), port);
    (port, [first, second])
}

/// Each connect times out if it waits for a silent server as long as for the answer of a chosen one, a quarter of the session timeout.
fn connect_again_and_again(hosts: &str) {
    // A server that has just been started opens its first sessions slowly.
    drop(Client::connect(shared().hosts()).wait().unwrap());
    for _ in 0..size(3, 10) {
        let builder = Client::builder(hosts).session_timeout(Duration::from_secs(60));
        let client = builder.connect_timeout(Duration::from_secs(10)).connect().wait().unwrap();
        client.close().timeout(TIMEOUT).wait().unwrap();
    }
}

#[test]
fn two_silent_servers_of_three_do_not_keep_a_client_out() {
    let (port, _silent) = one_of_three_answers();
    connect_again_and_again(&format!("127.0.0.1:{port},127.0.0.2:{port},127.0.0.3:{port}"));
}

/// The name that stands for three addresses in the hosts file of the next test.
const NAME: &str = "zookeeper.zkcoord.test";

#[test]
fn two_silent_addresses_of_one_name_do_not_keep_a_client_out() {
    const INSIDE: &str = "ZKCOORD_TEST_HOSTS_FILE";
    const TEST: &str = "reconnect::two_silent_addresses_of_one_name_do_not_keep_a_client_out";
    if std::env::var_os(INSIDE).is_some() {
        let (port, _silent) = one_of_three_answers();
        return connect_again_and_again(&format!("{NAME}:{port}"));
    }
    let probe = ["--map-root-user", "--mount", "mount", "--bind", "/etc/hosts", "/etc/hosts"];
    if !Command::new("unshare").args(probe).output().is_ok_and(|ran| ran.status.success()) {
        // Not eprintln!, whose output `cargo test` hides.
        let reason = b"skipped: this user may not create a mount namespace\n";
        return std::io::Write::write_all(&mut std::io::stderr(), reason).unwrap();
    }
    // The same test in a mount namespace, in which the hosts file knows the name.
    let file = std::env::temp_dir().join(format!("zkcoord-hosts-{}", std::process::id()));
    let lines = [1, 2, 3].map(|last| format!("127.0.0.{last} {NAME}\n")).concat();
    std::fs::write(&file, format!("127.0.0.1 localhost\n{lines}")).unwrap();
    let script = "mount --bind \"$0\" /etc/hosts && exec \"$@\"";
    let output = Command::new("unshare")
        .args(["--map-root-user", "--mount", "sh", "-c", script])
        .arg(&file)
        .arg(std::env::current_exe().unwrap())
        .args(["--exact", TEST, "--nocapture"])
        .env(INSIDE, "1")
        .output();
    std::fs::remove_file(&file).unwrap();
    let output = output.unwrap();
    let text = String::from_utf8_lossy(&output.stdout) + String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success() && text.contains("1 passed"), "{text}");
}

#[test]
fn a_client_makes_one_connection_per_reconnect() {
    let sandbox = Sandbox::new();
    let relay = sandbox.proxy();
    let client = sandbox.client_through(&relay);
    let connects = |relay: &Proxy| relay.frames().iter().filter(|frame| frame.is_reply(Op::Connect)).count();
    for round in 0..10 {
        assert_eq!(connects(&relay), round + 1);
        match round % 2 {
            0 => relay.cut(),
            _ => relay.reset(),
        }
        assert!(eventually(TIMEOUT, || connects(&relay) == round + 2), "reconnects");
        assert!(eventually(TIMEOUT, || client.state().unwrap() == State::Connected));
    }
    client.counter("/counter").add(1).timeout(TIMEOUT).wait().unwrap();
    // The proxy numbers the connections that it accepts.
    assert_eq!(relay.frames().last().unwrap().connection, 11);
}

/// A server finds the request that a late commit answers by the session and the request's number alone.
#[test]
fn no_two_requests_of_a_session_have_the_same_number() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.client_through(&proxy);
    let (session, counter) = (client.session_id().unwrap(), client.counter("/c"));
    for value in 1..=20 {
        assert_eq!(counter.increment().timeout(TIMEOUT).wait().unwrap(), value);
        if value % 5 == 0 {
            proxy.cut();
        }
    }
    assert_eq!(client.session_id().unwrap(), session);
    let frames = proxy.frames();
    let is_numbered = |frame: &&Frame| frame.direction == Direction::ToServer && frame.xid > 0;
    let mut numbers: Vec<_> = frames.iter().filter(is_numbered).map(|frame| frame.xid).collect();
    let (requests, connections) = (numbers.len(), frames.last().unwrap().connection);
    numbers.sort_unstable();
    numbers.dedup();
    assert!(requests >= 20 && connections >= 4, "{requests} requests over {connections} connections");
    assert_eq!(numbers.len(), requests);
}

/// `ZKCOORD_TEST_CLIENTS` sets another number of clients.
#[test]
fn many_clients_that_reconnect_at_once_make_one_connection_each() {
    let count = setting("ZKCOORD_TEST_CLIENTS", size(50, 200));
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let hosts = format!("{}{}", proxy.address(), sandbox.root);
    let connect = |_| Client::builder(&hosts).session_timeout(SESSION).connect();
    let connecting: Vec<_> = (0..count).map(connect).collect();
    let clients: Vec<_> = connecting.into_iter().map(|op| op.wait().unwrap()).collect();
    thread::sleep(Duration::from_millis(1100));
    proxy.clear_frames();
    proxy.cut();
    let back = proxy.wait_for(TIMEOUT, |frames| {
        frames.iter().filter(|frame| frame.is_reply(Op::Connect)).count() >= count
    });
    assert!(back, "all reconnect");
    let frames = proxy.frames();
    let times = frames.iter().filter(|frame| frame.is_request(Op::Connect)).map(|frame| frame.at);
    let (first, last) = (times.clone().min().unwrap(), times.max().unwrap());
    let connections = frames.iter().map(|frame| frame.connection).max().unwrap() - count;
    let handshakes = frames.iter().filter(|frame| frame.is_request(Op::Connect)).count();
    println!("{count} clients: {connections} connections, {handshakes} handshakes within {:?}", last - first);
    assert_eq!(connections, count);
    drop(clients);
}

#[test]
fn failed_connects_leave_no_socket_open() {
    let relay = Relay::start();
    relay.set_deaf(true);
    // The server opens sessions, but never answers the request for the chroot.
    let hosts = format!("{}/missing", relay.address);
    for _ in 0..3 {
        let connecting = Client::builder(&hosts)
            .session_timeout(SESSION)
            .connect_timeout(Duration::from_secs(1))
            .connect();
        let error = connecting.wait().unwrap_err();
        assert_eq!(error.code(), ErrorCode::ConnectionLost, "{error}");
    }
    println!("{} connections were accepted", relay.accepted.load(Ordering::SeqCst));
    relay.await_no_connection();
}

#[test]
fn a_client_that_is_closed_between_two_connections_leaves_no_lock() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let hosts = format!("{}{}", proxy.address(), sandbox.root);
    let client = Client::builder(hosts).session_timeout(2 * TIMEOUT).connect().wait().unwrap();
    let _guard = client.mutex("/lock").acquire().timeout(TIMEOUT).wait().unwrap();
    proxy.refuse(true);
    assert!(eventually(TIMEOUT, || client.state().unwrap() == State::Suspended));
    let mut closing = client.close().timeout(TIMEOUT);
    assert!(closing.wait_for(Duration::ZERO).is_none());
    proxy.refuse(false);
    closing.wait().unwrap();
    sandbox.await_children("/lock", 0);
}

#[test]
fn a_close_that_the_server_does_not_answer_ends_the_connection() {
    let relay = Relay::start();
    let client =
        Client::builder(relay.address.to_string()).session_timeout(SESSION).connect().wait().unwrap();
    relay.set_deaf(true);
    client.close().timeout(TIMEOUT).wait().unwrap();
    relay.await_no_connection();
}

#[test]
fn an_expired_session_recovers_with_a_chroot_although_a_server_answered_only_pings() {
    let sandbox = Sandbox::new();
    let relay = Relay::start();
    let client = sandbox.client_with(&relay.address.to_string(), SHORT_SESSION);
    let session = client.session_id().unwrap();
    relay.set_deaf(true);
    let before = relay.accepted.load(Ordering::SeqCst);
    shared().expire(session).unwrap();
    // The new session has been opened and its chroot was asked for, in vain.
    assert!(eventually(TIMEOUT, || relay.accepted.load(Ordering::SeqCst) > before));
    thread::sleep(Duration::from_millis(300));
    relay.set_deaf(false);
    client.counter("/counter").add(1).timeout(TIMEOUT).wait().unwrap();
    assert_ne!(client.session_id().unwrap(), session);
}

#[test]
fn a_silent_address_does_not_delay_the_resumption_at_another() {
    let sandbox = Sandbox::new();
    let (silent, healthy) = (sandbox.proxy(), sandbox.proxy());
    silent.stall(true);
    // A handshake may take 15 s.
    let client = sandbox.client_with(&format!("{},{}", silent.address(), healthy.address()), 2 * TIMEOUT);
    let guard = client.mutex("/lock").acquire().wait().unwrap();
    silent.clear_frames();
    healthy.refuse(true);
    assert!(silent.wait_for(TIMEOUT, |frames| !frames.is_empty()));
    thread::sleep(Duration::from_millis(1500));
    healthy.refuse(false);
    client.counter("/counter").add(1).timeout(Duration::from_secs(10)).wait().unwrap();
    assert!(guard.is_held());
    assert_eq!(silent.frames().len(), 1, "one handshake waited there all the time");
}

#[test]
fn a_slow_handshake_is_not_abandoned_for_an_equally_slow_one() {
    let sandbox = Sandbox::new();
    let proxies = [(); 3].map(|()| sandbox.proxy());
    let client = sandbox.client_at(&proxies.each_ref().map(Proxy::address).join(","));
    let guard = client.mutex("/lock").acquire().wait().unwrap();
    proxies.iter().for_each(|proxy| proxy.delay(Duration::from_millis(400)));
    proxies.iter().for_each(Proxy::clear_frames);
    proxies.iter().for_each(Proxy::cut);
    client.counter("/counter").get().timeout(TIMEOUT).wait().unwrap();
    let frames: Vec<_> = proxies.iter().flat_map(Proxy::frames).collect();
    assert!(frames.iter().filter(|frame| frame.is_request(Op::Connect)).count() <= proxies.len());
    assert_eq!(frames.iter().filter(|frame| frame.resumes).count(), 1);
    assert!(guard.is_held());
}

fn handshakes(frames: &[Frame]) -> usize {
    frames.iter().filter(|frame| frame.is_request(Op::Connect)).count()
}

#[test]
fn a_handshake_keeps_its_place_at_a_busy_server_and_few_start_beside_it() {
    let sandbox = Sandbox::new();
    let (balancer, busy, silent) = (sandbox.proxy(), sandbox.proxy(), sandbox.proxy());
    let client = sandbox.client_with(&balancer.address(), OUTLASTING_SESSION);
    busy.hold_replies(true);
    silent.stall(true);
    // Only the first connection can succeed.
    balancer.rotate(&[vec![busy.address()], vec![silent.address(); 100]].concat());
    balancer.cut();
    assert!(busy.wait_for(TIMEOUT, |frames| handshakes(frames) == 1));
    // Longer than the silence that ends a live connection.
    thread::sleep(OUTLASTING_SESSION / 3);
    busy.hold_replies(false);
    client.counter("/counter").add(1).timeout(TIMEOUT).wait().unwrap();
    assert_eq!(handshakes(&busy.frames()), 1);
    assert!(handshakes(&silent.frames()) <= 3, "{:?}", silent.frames());
}

#[test]
fn no_connection_starts_beside_one_that_the_server_has_begun_to_answer() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.client_through(&proxy);
    let connections = || proxy.frames().iter().map(|frame| frame.connection).max().unwrap();
    // The first response comes before a second attempt is due, and the end of the handshake after that.
    proxy.delay(SESSION / 18);
    proxy.cut();
    assert!(eventually(TIMEOUT, || client.state().unwrap() == State::Suspended));
    assert!(eventually(TIMEOUT, || client.state().unwrap() == State::Connected));
    proxy.delay(Duration::ZERO);
    // The number of the next connection also counts those that sent no handshake.
    drop(sandbox.client_through(&proxy));
    assert_eq!(connections(), 3);
}

#[test]
fn a_server_that_is_too_slow_for_a_connection_keeps_the_session() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.client_with(&proxy.address(), OUTLASTING_SESSION);
    client.counter("/counter").add(1).timeout(TIMEOUT).wait().unwrap();
    let session = client.session_id().unwrap();
    // A round trip takes longer than the silence that ends a live connection.
    proxy.delay(OUTLASTING_SESSION / 6);
    proxy.clear_frames();
    proxy.cut();
    thread::sleep(OUTLASTING_SESSION * 5 / 2);
    let resumptions = proxy.frames().iter().filter(|frame| frame.resumes).count();
    proxy.delay(Duration::ZERO);
    assert!(eventually(TIMEOUT, || client.state().unwrap() == State::Connected));
    assert_eq!((client.session_id().unwrap(), resumptions), (session, 1));
    // The connection sent no pings while it waited, and an idle client depends on them.
    proxy.clear_frames();
    assert!(
        proxy
            .wait_for(TIMEOUT, |frames| frames.iter().filter(|frame| frame.is_request(Op::Ping)).count() > 3)
    );
    client.counter("/counter").add(1).timeout(TIMEOUT).wait().unwrap();
    assert_eq!(client.session_id().unwrap(), session);
}

#[test]
fn a_server_that_stays_silent_gets_fewer_and_fewer_connections() {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
    let timeout = Duration::from_secs(1);
    let builder = Client::builder(listener.local_addr().unwrap().to_string()).session_timeout(timeout);
    builder.connect_timeout(3 * timeout).connect().wait().unwrap_err();
    listener.set_nonblocking(true).unwrap();
    let connections = listener.incoming().map_while(Result::ok).count();
    // The first interval, if it never grew, would make 16.
    assert!((2..=11).contains(&connections), "{connections}");
}
