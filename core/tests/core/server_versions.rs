//! Servers that lack an operation, or that put requests off. The kit's proxy hides operations from a real server, which then
//! refuses them as an older one does: ahead of earlier requests, and with the end of the connection.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use crate::support::{LOG, SESSION, Sandbox, TIMEOUT, all_at_once, fresh_root, started, while_paused};
use zkcoord::{Client, ErrorCode, Guard, Sasl, log};
use zkcoord_testkit::wire::{THROTTLED, code};
use zkcoord_testkit::{Direction, Frame, HostileServer, Imitation, Op, Proxy, ZooKeeper, eventually, shared};

const LOCKS: usize = 50;

fn requests(proxy: &Proxy, code: i32) -> usize {
    let is_request = |frame: &&Frame| frame.direction == Direction::ToServer && frame.code == code;
    proxy.frames().iter().filter(is_request).count()
}

/// Acquires many locks at one moment.
fn acquire_many(client: &Client) -> Vec<Guard> {
    let ops = (0..LOCKS).map(|number| client.mutex(format!("/locks/{number}")).acquire());
    all_at_once(while_paused(client, || started(ops)))
}

/// Acquires and releases many locks at once.
fn lock_many(client: &Client) {
    let guards = acquire_many(client);
    assert!(guards.iter().all(|guard| guard.is_held()));
    all_at_once(guards.iter().map(|guard| guard.release()).collect());
}

/// Returns the requests that were unanswered when the first multi-read was sent.
fn under_way_at_multi_read(frames: &[Frame]) -> Vec<i32> {
    let first = frames.iter().position(|frame| frame.code == code::MULTI_READ).unwrap();
    let mut under_way: Vec<(i32, i32)> = Vec::new();
    for frame in frames[..first].iter().filter(|frame| frame.connection == frames[first].connection) {
        match frame.direction {
            Direction::ToServer => under_way.push((frame.xid, frame.code)),
            Direction::ToClient => under_way.retain(|(xid, _)| *xid != frame.xid),
        }
    }
    under_way.into_iter().map(|(_, code)| code).filter(|code| *code != code::PING).collect()
}

#[test]
fn without_multi_reads_directories_are_listed_one_by_one() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    proxy.hide_operation(code::MULTI_READ);
    let client = sandbox.client_through(&proxy);
    let session = client.session_id().unwrap();
    for _ in 0..3 {
        lock_many(&client);
    }
    assert_eq!(requests(&proxy, code::MULTI_READ), 1, "it is found out once");
    assert_eq!(requests(&proxy, code::CONNECT), 2, "the connection ends once");
    assert_eq!(under_way_at_multi_read(&proxy.frames()), [0_i32; 0], "it is found out alone");
    // Another connection of the same session is not asked again.
    proxy.cut();
    lock_many(&client);
    assert_eq!(requests(&proxy, code::MULTI_READ), 1);
    assert_eq!(client.session_id().unwrap(), session);
    // The next session is asked again: its servers may be newer.
    shared().expire(session).unwrap();
    for _ in 0..3 {
        lock_many(&client);
    }
    assert_eq!(requests(&proxy, code::MULTI_READ), 2);
}

/// A program that tries once and ends would otherwise fail every time.
#[test]
fn without_multi_reads_the_first_tries_of_a_client_are_answered() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    proxy.hide_operation(code::MULTI_READ);
    let semaphore = || sandbox.client_through(&proxy).semaphore("/semaphore", 2);
    let locks = || sandbox.client_through(&proxy).multi_mutex(["/a/lock", "/b/lock"]);
    let _permits = semaphore().try_acquire(2).wait().unwrap().unwrap();
    assert!(semaphore().try_acquire(1).wait().unwrap().is_none());
    let error = semaphore().acquire(1).timeout(Duration::ZERO).wait().unwrap_err();
    assert_eq!(error.code(), ErrorCode::Timeout, "{error}");
    let _locks = locks().try_acquire().wait().unwrap().unwrap();
    assert!(locks().try_acquire().wait().unwrap().is_none());
    assert_eq!(requests(&proxy, code::MULTI_READ), 0);
}

#[test]
fn with_multi_reads_only_the_first_goes_out_alone() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.client_through(&proxy);
    for _ in 0..3 {
        lock_many(&client);
    }
    assert!(requests(&proxy, code::MULTI_READ) >= 3);
    assert_eq!(requests(&proxy, code::CONNECT), 1);
    assert_eq!(under_way_at_multi_read(&proxy.frames()), [0_i32; 0]);
}

#[test]
fn without_multi_reads_a_striped_sum_is_unsupported() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    proxy.hide_operation(code::MULTI_READ);
    let client = sandbox.client_through(&proxy);

    for _ in 0..3 {
        let error = client.striped_counter("/hits").sum().timeout(TIMEOUT).wait().unwrap_err();
        assert_eq!(error.code(), ErrorCode::Unsupported, "{error}");
        assert!(error.message().contains("3.6"), "{error}");
    }

    assert_eq!(requests(&proxy, code::MULTI_READ), 1);
    // Everything else works.
    lock_many(&client);
    assert_eq!(client.counter("/c").increment().timeout(TIMEOUT).wait().unwrap(), 1);
}

/// Connects through a proxy, with a chroot and without one, and returns the message of the refusal.
fn refusals(proxy: &Proxy) -> [String; 2] {
    ["", &fresh_root()].map(|chroot| {
        let error = Client::builder(format!("{}{chroot}", proxy.address())).connect().wait().unwrap_err();
        assert_eq!(error.code(), ErrorCode::Unsupported, "{error}");

        error.message().to_owned()
    })
}

#[test]
fn a_server_before_3_5_is_refused_on_connect() {
    let proxy = Proxy::start(&shared().host(0)).unwrap();
    proxy.imitate(Imitation::ZooKeeper34);
    let too_old =
        format!("{} runs ZooKeeper 3.4.14, which is too old; upgrade it to 3.5 or later", proxy.address());
    assert_eq!(refusals(&proxy), [too_old.clone(), too_old.clone()]);
    // The version is known although the server only closes the connection.
    proxy.close_at_operation(code::CREATE_CONTAINER);
    assert_eq!(refusals(&proxy), [too_old.clone(), too_old]);
    // The command `srvr` may be forbidden, or tell another version.
    let proxy = Proxy::start(&shared().host(0)).unwrap();
    proxy.hide_operation(code::CREATE_CONTAINER);
    for message in refusals(&proxy) {
        assert!(message.contains("use ZooKeeper 3.5 or later"), "{message}");
    }
}

#[test]
fn clickhouse_keeper_is_refused_by_name() {
    let proxy = Proxy::start(&shared().host(0)).unwrap();
    proxy.imitate(Imitation::Keeper);
    let named = format!("{} runs ClickHouse Keeper, which is not supported", proxy.address());
    for message in refusals(&proxy) {
        assert!(message.starts_with(&named), "{message}");
    }
    assert_eq!(requests(&proxy, code::CLOSE_SESSION), 2, "its sessions are closed");
    assert!(!proxy.frames().iter().any(|frame| frame.path.is_some()), "it is asked for no node");

    let login = Client::builder(proxy.address())
        .sasl(Sasl::digest("user", "password"))
        .acl(zkcoord::Acl::Open)
        .connect()
        .wait();
    let error = login.unwrap_err();
    assert!(error.message().starts_with(&named), "{error}");
}

#[test]
fn a_zookeeper_whose_first_connections_are_cut_at_any_request_is_accepted() {
    const CUTS: usize = 4;
    let hosts = |proxy: &Proxy| format!("{}{}", proxy.address(), fresh_root());
    let connect = |proxy: &Proxy| Client::builder(hosts(proxy)).connect_timeout(TIMEOUT).connect();
    let proxy = Proxy::start(&shared().host(0)).unwrap();
    drop(connect(&proxy).wait().unwrap());
    let sent = proxy.frames().into_iter().filter(|frame| frame.direction == Direction::ToServer);
    let codes: BTreeSet<_> =
        sent.map(|frame| frame.code).filter(|code| *code != code::CLOSE_SESSION).collect();
    assert!(codes.is_superset(&[code::CONNECT, code::PING, code::CREATE_CONTAINER].into()), "{codes:?}");

    for code in codes {
        let proxy = Proxy::start(&shared().host(0)).unwrap();
        proxy.close_at_operation(code);
        let connecting = started([connect(&proxy)]);
        assert!(eventually(TIMEOUT, || requests(&proxy, code) >= CUTS), "{code}");
        proxy.allow_operation(code);
        let client = all_at_once(connecting).remove(0);
        // It still uses containers, and keeps a lock through a lost connection.
        let guard = client.mutex("/a/lock").acquire().timeout(TIMEOUT).wait().unwrap();
        client.access("/a").timeout(TIMEOUT).wait().unwrap().container.unwrap();
        proxy.cut();
        client.counter("/n").increment().timeout(TIMEOUT).wait().unwrap();
        assert!(guard.is_held(), "{code}");
    }
}

/// The paths of the containers that clients asked for, in creates of their own.
fn created_containers(proxy: &Proxy) -> Vec<String> {
    let frames = proxy.frames().into_iter();
    let creates = frames.filter(|frame| frame.is_request(Op::Create) && frame.code == code::CREATE_CONTAINER);
    creates.filter_map(|frame| frame.path).collect()
}

#[test]
fn connections_that_are_lost_at_the_question_do_not_answer_it() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let lost = [proxy.swallow_reply(Op::Create, 1), proxy.swallow_request(Op::Create, 2)];
    let client = sandbox.client_through(&proxy);
    client
        .mutex("/a/lock")
        .acquire()
        .timeout(TIMEOUT)
        .wait()
        .unwrap()
        .release()
        .timeout(TIMEOUT)
        .wait()
        .unwrap();
    assert!(lost.iter().all(|rule| rule.wait_fired(TIMEOUT)));
    // The other sessions and connections of this client are not asked.
    proxy.cut();
    lock_many(&client);
    client.counter("/n/counter").increment().timeout(TIMEOUT).wait().unwrap();
    let is_question = |path: &str| path.ends_with("/zkcoord-fence/none");
    assert_eq!(created_containers(&proxy).iter().filter(|path| is_question(path)).count(), 3);
    client.access("/n").timeout(TIMEOUT).wait().unwrap().container.unwrap();
}

#[test]
#[ignore = "long"]
fn local_sessions_without_upgrading_are_named_also_where_only_multis_create_nodes() {
    let zookeeper = ZooKeeper::builder().nodes(2).property("localSessionsEnabled", "true").start().unwrap();
    let follower = zookeeper.host(1 - zookeeper.leader().unwrap());
    let client =
        Client::builder(follower).session_timeout(SESSION).connect_timeout(TIMEOUT).connect().wait().unwrap();
    let access = client.access("/lock").timeout(TIMEOUT).wait().unwrap();
    let semaphore = client.semaphore("/semaphore", 2).acquire(2).timeout(TIMEOUT).wait();
    for error in [access.create.unwrap_err(), semaphore.unwrap_err()] {
        assert_eq!(error.code(), ErrorCode::Unsupported, "{error}");
        assert!(error.message().contains("localSessionsUpgradingEnabled=true"), "{error}");
    }
    assert_eq!(client.counter("/counter").add(1).timeout(TIMEOUT).wait().unwrap(), 1);
}

#[test]
fn throttled_requests_are_made_again() {
    const CLIENTS: usize = 4;
    const ADDS: usize = 50;
    // Of the requests at one moment, the server works on two, and puts off those that wait for more than a millisecond.
    let zookeeper = ZooKeeper::builder()
        .java_option("-Dzookeeper.request_throttle_max_requests=2")
        .java_option("-Dzookeeper.request_throttle_stall_time=5")
        .java_option("-Dzookeeper.throttled_op_wait_time=1")
        .java_option("-Dzookeeper.forceSync=yes")
        .start()
        .unwrap();
    let proxy = Proxy::start(&zookeeper.host(0)).unwrap();
    let connect = |_| Client::builder(proxy.address()).connect().wait().unwrap();
    let clients: Vec<_> = (0..CLIENTS).map(connect).collect();
    let adds = (0..CLIENTS * ADDS).map(|number| {
        let counter = clients[number % CLIENTS].counter(format!("/counters/{}", number % 10));
        counter.increment()
    });
    all_at_once(adds.collect());
    clients.iter().for_each(lock_many);
    let put_off = proxy.frames().iter().filter(|frame| frame.error == THROTTLED).count();
    eprintln!("{put_off} requests were throttled");
    assert!(put_off > 0, "the server throttled no request");
    for number in 0..10 {
        let value = clients[0].counter(format!("/counters/{number}")).get().timeout(TIMEOUT).wait().unwrap();
        assert_eq!(value, i64::try_from(CLIENTS * ADDS / 10).unwrap());
    }
}

#[test]
fn an_answer_that_no_request_expects_ends_the_connection_and_is_logged() {
    let _log = LOG.lock();
    let sandbox = Sandbox::new();
    // The forged answer is that to a listing, which a lock in a new directory does not need.
    sandbox.observer.create_all(&sandbox.path("/lock")).unwrap();
    let server = HostileServer::start(&shared().host(0), "answer to request 2^31-1").unwrap();
    let lines = Arc::new(Mutex::new(Vec::new()));
    let sink = lines.clone();
    log::set(log::Level::Warn, move |_, line| sink.lock().unwrap().push(line.to_owned())).unwrap();
    let client = sandbox.client_at(&server.address());
    drop(client.mutex("/lock").acquire().timeout(TIMEOUT).wait().unwrap());
    assert!(server.fired());
    let is_told = |line: &String| line.contains("connection is cut") && line.contains("no request expects");
    assert!(eventually(TIMEOUT, || lines.lock().unwrap().iter().any(is_told)), "{lines:?}");
    log::unset();
}

#[test]
fn locks_that_are_acquired_together_have_the_tokens_of_their_nodes() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let paths: Vec<_> = (0..LOCKS).map(|number| sandbox.path(&format!("/locks/{number}"))).collect();
    paths.iter().for_each(|path| sandbox.observer.create_all(path).unwrap());
    for guard in acquire_many(&client) {
        let stat = sandbox.observer.exists(&sandbox.path(guard.node())).unwrap().unwrap();
        assert_eq!(guard.token(), stat.czxid as u64);
    }
}
