//! Connecting: chroots that may not be created or that disappear, and errors that say what to do.

use std::io::{Read, Write};
use std::net::{Shutdown, TcpListener};
use std::thread;
use std::time::{Duration, Instant};

use crate::support::misses::{KEY, turn};
use crate::support::{DEADLINE, ROOM, SESSION, Sandbox, TIMEOUT};
use zkcoord::{Acl, Client, ErrorCode, OnUnreachable, State};
use zkcoord_testkit::{Direction, Observer, Proxy, ZooKeeper, shared};

#[test]
fn a_chroot_below_a_node_that_is_closed_to_the_client_is_used() {
    let sandbox = Sandbox::new();
    let closed = format!("{}{}/closed", shared().hosts(), sandbox.root);
    let owner = |hosts: &str, acl| Client::builder(hosts).auth("digest", "owner:secret").acl(acl).connect();
    drop(owner(&closed, Acl::Read).wait().unwrap());
    drop(owner(&format!("{closed}/app"), Acl::Open).wait().unwrap());

    let client = Client::builder(format!("{closed}/app")).session_timeout(SESSION).connect().wait().unwrap();
    assert!(client.mutex("/locks/a").acquire().timeout(TIMEOUT).wait().unwrap().is_held());
    let refused = Client::connect(format!("{closed}/other")).wait().unwrap_err();
    assert_eq!(refused.code(), ErrorCode::NotAuthorized, "{refused}");
    assert!(refused.message().contains("create the chroot first"), "{refused}");
}

#[test]
fn every_missing_node_of_a_chroot_is_created_below_the_ones_that_exist() {
    let sandbox = Sandbox::new();
    let hosts = format!("{}{}/a/b/c", shared().hosts(), sandbox.root);
    drop(Client::connect(hosts).wait().unwrap());
    assert_eq!(sandbox.children("/a/b"), ["c"]);
}

#[test]
fn a_misspelled_chroot_gets_no_lock_that_is_held_and_its_root_can_be_reached_on_purpose() {
    let sandbox = Sandbox::new();
    let (server, root) = (shared().hosts(), sandbox.path("/app"));
    let right = Client::connect(format!("{server}{root}")).wait().unwrap();
    let _held = right.mutex("/lock").acquire().timeout(TIMEOUT).wait().unwrap();
    let ends = [&format!(",{server}"), &format!(",{server}{root}"), " ", ",", ";", "\"", "?timeout=5"];
    for odd in ends.map(|end| format!("{root}{end}")) {
        let error = Client::connect(format!("{server}{odd}")).wait().unwrap_err();
        assert_eq!(error.code(), ErrorCode::InvalidArgument, "{error}");
        assert!(error.message().contains(&format!("{server}{root}\". ")), "{error}");
        assert!(error.message().contains(&format!("the root {odd:?}")), "{error}");
        assert!(sandbox.observer.exists(&odd).unwrap().is_none());

        sandbox.observer.create_all(&odd).unwrap();
        sandbox.observer.create(&format!("{odd}/counter"), &7i64.to_be_bytes()).unwrap();
        let literal = Client::connect(format!("{server}{odd}/.")).wait().unwrap();
        assert_eq!(literal.counter("/counter").get().timeout(TIMEOUT).wait().unwrap(), 7);
    }
}

/// Deletes a node with everything below it.
fn delete_all(observer: &Observer, path: &str) {
    for child in observer.children(path).unwrap().unwrap_or_default() {
        delete_all(observer, &format!("{path}/{child}"));
    }
    // A released lock deletes its node in the background.
    let deleted = observer.delete(path);
    assert!(deleted.is_ok() || observer.exists(path).unwrap().is_none(), "{deleted:?}");
}

#[test]
fn a_chroot_that_is_deleted_is_created_again_by_every_recipe() {
    let uses: [(&str, Use); 9] = [
        ("mutex", |client| client.mutex("/l").acquire().timeout(TIMEOUT).wait().map(drop)),
        ("deep mutex", |client| client.mutex("/l/m/n").acquire().timeout(TIMEOUT).wait().map(drop)),
        ("read lock", |client| client.rw_lock("/l").read().acquire().timeout(TIMEOUT).wait().map(drop)),
        ("semaphore", |client| client.semaphore("/s", 2).acquire(1).timeout(TIMEOUT).wait().map(drop)),
        ("counter", |client| client.counter("/c").add(1).timeout(TIMEOUT).wait().map(drop)),
        ("counter without children", |client| {
            client.counter("/c").exactly_once(false).add(1).timeout(TIMEOUT).wait().map(drop)
        }),
        ("window counter", |client| {
            let counter = client.window_counter("/w", Duration::from_secs(60), 6);
            counter.add(1).timeout(TIMEOUT).wait().map(drop)
        }),
        ("rate limiter", |client| {
            let limiter = client.rate_limiter("/r", 5, Duration::from_secs(1));
            limiter.acquire(1).timeout(TIMEOUT).wait()
        }),
        ("miss guard", |client| turn(&client.miss_guard("/m"), KEY).missed().timeout(TIMEOUT).wait()),
    ];
    let failures: Vec<_> =
        uses.into_iter().filter_map(|(name, use_recipe)| use_again(name, use_recipe)).collect();
    assert!(failures.is_empty(), "{failures:#?}");
}

/// A test of its own, because servers before 3.6 have no striped counters.
#[test]
fn a_chroot_that_is_deleted_is_created_again_by_a_striped_counter() {
    let failure = use_again("striped counter", |client| {
        let counter = client.striped_counter("/striped");
        counter.add(1)?;
        counter.flush().timeout(TIMEOUT).wait()
    });
    assert!(failure.is_none(), "{failure:#?}");
}

type Use = fn(&Client) -> zkcoord::Result<()>;

/// Uses a recipe, deletes the chroot, and uses the recipe again. Returns what failed, with the number of requests.
fn use_again(name: &'static str, use_recipe: Use) -> Option<(&'static str, usize, zkcoord::Result<()>)> {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let hosts = format!("{}{}/app", proxy.address(), sandbox.root);
    let client = Client::builder(hosts).session_timeout(SESSION).connect().wait().unwrap();
    use_recipe(&client).unwrap();
    delete_all(&sandbox.observer, &sandbox.path("/app"));
    proxy.clear_frames();
    let outcome = use_recipe(&client);
    let requests = proxy.frames().iter().filter(|frame| frame.direction == Direction::ToServer).count();
    (outcome.is_err() || requests > 40).then_some((name, requests, outcome))
}

/// Plays a server on a port of its own, which passes each connection to `serve`. Returns its address.
fn play(serve: impl Fn(std::net::TcpStream) + Send + 'static) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    thread::spawn(move || listener.incoming().flatten().for_each(serve));
    address
}

/// A server that opens no session and gives this answer to `srvr`.
fn play_status(answer: &'static str) -> String {
    play(move |mut socket| {
        let mut command = [0; 5];
        if socket.read_exact(&mut command).is_ok() && &command == b"srvr\n" {
            socket.write_all(answer.as_bytes()).unwrap();
        }
        let _closed = socket.shutdown(Shutdown::Both);
    })
}

fn connect_error(hosts: &str) -> String {
    let started = Instant::now();
    let connecting = Client::builder(hosts).session_timeout(SESSION).connect_timeout(DEADLINE).connect();
    let error = connecting.wait().unwrap_err();
    assert_eq!(error.code(), ErrorCode::ConnectionLost, "{error}");
    assert!(started.elapsed() < DEADLINE + ROOM, "{:?}", started.elapsed());
    error.message().to_owned()
}

#[test]
fn the_error_names_the_limit_of_connections_per_address() {
    let closing = play(|socket| drop(socket.shutdown(Shutdown::Both)));
    let message = connect_error(&closing);
    assert!(message.contains("maxClientCnxns"), "{message}");

    let server = ZooKeeper::builder().property("maxClientCnxns", "1").start().unwrap();
    let hosts = server.hosts();
    let deadline = Instant::now() + TIMEOUT;
    let _only = loop {
        match Client::builder(&hosts).session_timeout(SESSION).connect().wait() {
            Ok(client) => break client,
            Err(error) => assert!(Instant::now() < deadline, "{error}"),
        }
    };
    let message = connect_error(&hosts);
    assert!(message.contains("maxClientCnxns"), "{message}");
}

#[test]
fn the_error_names_a_read_only_server() {
    let server = play_status("Zookeeper version: 3.8.0-1, built on 2022\nMode: read-only\nNode count: 5\n");
    let message = connect_error(&server);
    assert!(message.contains("read-only") && message.contains("quorum"), "{message}");
}

#[test]
fn the_error_names_a_server_that_is_too_old() {
    let server = play_status("Zookeeper version: 3.4.14-4c25d48, built on 2019\nMode: standalone\n");
    let message = connect_error(&server);
    assert!(message.contains("3.4.14") && message.contains("3.5"), "{message}");
}

#[test]
fn a_client_that_does_not_wait_starts_during_an_outage() {
    let (sandbox, proxy) = (Sandbox::new(), Proxy::start(&shared().host(0)).unwrap());
    proxy.refuse(true);
    let builder = Client::builder(format!("{}{}/new", proxy.address(), sandbox.root)).wait(false);
    let client = builder.clone().session_timeout(SESSION).connect().wait().unwrap();
    let limiter = |choice| client.rate_limiter("/limit", 1, TIMEOUT).on_unreachable(choice);
    let (allowing, denying) = (limiter(OnUnreachable::Allow), limiter(OnUnreachable::Deny));
    assert!(allowing.try_acquire(1).wait().unwrap() && !denying.try_acquire(1).wait().unwrap());
    let late = client.mutex("/lock").acquire().timeout(Duration::from_millis(50)).wait().unwrap_err();
    assert!(matches!(late.code(), ErrorCode::Timeout | ErrorCode::ConnectionLost), "{late}");
    assert_eq!((client.state().unwrap(), client.session_id().unwrap()), (State::Suspended, 0));

    let never_connected = builder.connect().wait().unwrap();
    never_connected.close().timeout(TIMEOUT).wait().unwrap();
    assert_eq!(never_connected.state().unwrap(), State::Closed);

    proxy.refuse(false);
    assert_eq!(client.counter("/counter").add(1).timeout(TIMEOUT).wait().unwrap(), 1);
    assert!(sandbox.children("/new").contains(&"counter".to_owned()));
}

#[test]
fn the_first_calls_of_a_client_that_does_not_wait_take_a_slow_start_for_no_outage() {
    let (sandbox, proxy) = (Sandbox::new(), Proxy::start(&shared().host(0)).unwrap());
    proxy.refuse(true);
    let builder = Client::builder(format!("{}{}", proxy.address(), sandbox.root)).wait(false);
    let client = builder.session_timeout(Duration::from_secs(60)).connect().wait().unwrap();
    let limiter = client.rate_limiter("/limit", 1, TIMEOUT).on_unreachable(OnUnreachable::Deny);
    let (mut permit, mut lock) = (limiter.try_acquire(1), client.mutex("/lock").try_acquire());
    let mut seat = client.semaphore("/seats", 2).try_acquire(1);
    let mut turn = client.once("/job").key("a").begin().timeout(Duration::ZERO);
    let moment = Duration::from_millis(10);
    assert!(permit.wait_for(moment).is_none() && lock.wait_for(moment).is_none());
    assert!(seat.wait_for(moment).is_none() && turn.wait_for(moment).is_none());
    proxy.refuse(false);
    assert!(permit.wait().unwrap() && lock.wait().unwrap().is_some() && seat.wait().unwrap().is_some());
    drop(turn.wait().unwrap());
}

#[test]
fn a_server_whose_shortest_session_lasts_two_hours_grants_one() {
    let server = ZooKeeper::builder()
        .property("minSessionTimeout", "7200000")
        .property("maxSessionTimeout", "72000000");
    let server = server.start().unwrap();
    let client = Client::connect(server.hosts()).wait().unwrap();
    let guard = client.mutex("/lock").acquire().timeout(TIMEOUT).wait().unwrap();
    assert!(guard.lease_remaining().unwrap() > Duration::from_secs(3600));
}
