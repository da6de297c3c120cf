//! The limit on the ephemeral paths of a session: servers survive a client that reaches it, and the count is exact.

use std::time::Duration;

use crate::support::misses::{KEY, LONG, strict, turn};
use crate::support::{DEADLINE, SESSION, Sandbox, TIMEOUT, granted, outcomes_at_once, size, start_waiting};
use zkcoord::{Client, ClientBuilder, ErrorCode, Guard, Loss, OnUnreachable};
use zkcoord_testkit::{Observer, Op, Proxy, ZooKeeper, eventually, shared};

const SMALL: usize = 3000;

/// The bytes that a mutex takes beside its path: the length, `/_c_`, a uuid, `-lock-` and the number.
const NODE: usize = 4 + 4 + 36 + 6 + 10;

/// A client with room for few locks.
struct Small {
    sandbox: Sandbox,
    proxy: Proxy,
    client: Client,
    session: i64,
}

impl Small {
    fn new() -> Small {
        let sandbox = Sandbox::new();
        let proxy = sandbox.proxy();
        let builder = Client::builder(format!("{}{}", proxy.address(), sandbox.root));
        let client = builder.session_timeout(SESSION).max_ephemeral_bytes(SMALL).connect().wait().unwrap();
        Small { session: client.session_id().unwrap(), sandbox, proxy, client }
    }

    /// Acquires a mutex whose node takes exactly so many bytes.
    fn take(&self, bytes: usize) -> zkcoord::Result<Guard> {
        let length = bytes - NODE - self.sandbox.root.len() - "/\u{8def}".len();
        self.client.mutex(format!("/\u{8def}{}", "x".repeat(length))).acquire().timeout(TIMEOUT).wait()
    }

    /// Asserts that the client comes to count exactly these nodes.
    #[track_caller]
    fn assert_counts(&self, nodes: &[&str]) {
        let used: usize = nodes.iter().map(|node| 4 + self.sandbox.path(node).len()).sum();
        // Nodes are deleted in the background.
        let has_room = eventually(TIMEOUT, || {
            self.take(SMALL - used).and_then(|guard| guard.release().timeout(TIMEOUT).wait()).is_ok()
        });
        assert!(has_room, "more than {used} bytes are counted");
        assert_eq!(self.take(SMALL - used + 1).unwrap_err().code(), ErrorCode::Quota);
        assert_eq!(self.client.session_id().unwrap(), self.session);
    }

    fn acquire(&self, path: &str) -> Guard {
        self.client.mutex(path).acquire().timeout(TIMEOUT).wait().unwrap()
    }
}

#[test]
fn every_recipe_is_refused_at_the_limit_leaves_nothing_and_works_after_a_release() {
    type Use = fn(&Client) -> zkcoord::Result<()>;
    let uses: [Use; 12] = [
        |client| client.mutex("/new/a").acquire().wait().map(drop),
        |client| client.mutex("/new/b").try_acquire().wait().map(drop),
        |client| client.mutex("/new/c").handoff(8).acquire().wait().map(drop),
        |client| client.mutex("/new/d").linger(Duration::from_millis(50)).acquire().wait().map(drop),
        |client| client.reentrant_mutex("/new/e").owned_by(1).acquire().wait().map(drop),
        |client| client.rw_lock("/new/f").read().acquire().wait().map(drop),
        |client| client.multi_mutex(["/new/g", "/new/h"]).acquire().wait().map(drop),
        |client| client.semaphore("/new/i", 3).acquire(2).wait().map(drop),
        |client| client.semaphore("/new/j", 3).try_acquire(2).wait().map(drop),
        |client| client.election("/new/k").campaign().wait().map(drop),
        |client| client.once("/new/l").key("a").begin().wait().map(drop),
        |client| {
            client.miss_guard("/misses").on_unreachable(OnUnreachable::Allow).begin(KEY).wait().map(drop)
        },
    ];
    let small = Small::new();
    let all = small.take(SMALL).unwrap();
    for (index, use_recipe) in uses.iter().enumerate() {
        let error = use_recipe(&small.client).expect_err(&format!("recipe {index}"));
        assert_eq!(error.code(), ErrorCode::Quota, "{index}: {error}");
        assert!(error.message().contains("3000 bytes") && error.message().contains("max_ephemeral_bytes"));
    }
    assert!(small.sandbox.observer.exists(&small.sandbox.path("/new")).unwrap().is_none());

    // Calls that leave no ephemeral node need no room.
    small.client.counter("/counter").add(1).timeout(TIMEOUT).wait().unwrap();
    small.client.rate_limiter("/limiter", 5, LONG).acquire(1).timeout(TIMEOUT).wait().unwrap();
    assert!(small.client.access("/new").timeout(TIMEOUT).wait().unwrap().create.is_ok());

    assert!(all.is_held());
    all.release().wait().unwrap();
    uses.iter().for_each(|use_recipe| use_recipe(&small.client).unwrap());
    small.assert_counts(&[]);
}

#[test]
fn waiters_permits_downgrades_and_tombstones_count() {
    let small = Small::new();
    let Small { client, sandbox, .. } = &small;
    let _other = sandbox.client().mutex("/taken").acquire().wait().unwrap();
    let others = sandbox.children("/taken");
    let _waiting = start_waiting(&client.mutex("/taken"), 2);
    sandbox.await_children("/taken", 3);
    let _permits = client.semaphore("/s", 100).acquire(3).wait().unwrap();
    let lock = client.rw_lock("/rw").owned_by(1);
    let (_write, _read) = (lock.write().acquire().wait().unwrap(), lock.read().acquire().wait().unwrap());
    turn(&strict(client), KEY).missed().wait().unwrap();
    let key = format!("/misses/{}", sandbox.children("/misses")[0]);
    sandbox.await_children(&key, 1);

    let error = client.semaphore("/s", 100).acquire(50).wait().unwrap_err();
    assert_eq!(error.code(), ErrorCode::Quota, "{error}");
    let own = |directory: &str| {
        let names = sandbox.children(directory).into_iter().filter(|name| !others.contains(name));
        names.map(|name| format!("{directory}/{name}")).collect::<Vec<_>>()
    };
    let nodes = ["/taken", "/s/leases", "/rw", &key].map(own).concat();
    assert_eq!(nodes.len(), 2 + 3 + 2 + 1, "{nodes:?}");
    small.assert_counts(&nodes.iter().map(String::as_str).collect::<Vec<_>>());
}

#[test]
fn tombstones_leave_room_for_locks() {
    let small = Small::new();
    let guard = strict(&small.client);
    for key in 0..100 {
        turn(&guard, key.to_string()).missed().timeout(TIMEOUT).wait().unwrap();
    }
}

#[test]
fn nodes_that_are_lost_given_up_or_deleted_by_others_count_no_more() {
    let small = Small::new();
    let Small { client, sandbox, .. } = &small;
    let (deleted, lost) = (small.acquire("/deleted"), small.acquire("/lost"));
    sandbox.observer.delete(&sandbox.path(deleted.node())).unwrap();
    assert_eq!(deleted.lost().timeout(TIMEOUT).wait().unwrap(), Loss::NodeDeleted);
    lost.max_hold(Duration::ZERO).unwrap();

    let unnoticed = small.acquire("/unnoticed");
    sandbox.observer.delete(&sandbox.path(unnoticed.node())).unwrap();
    assert_eq!(unnoticed.release().wait().unwrap_err().code(), ErrorCode::LockLost);

    let held = small.acquire("/queue");
    let waiting = start_waiting(&client.mutex("/queue"), 3);
    sandbox.await_children("/queue", 4);
    for name in sandbox.children("/queue").iter().filter(|name| !held.node().ends_with(*name)) {
        sandbox.observer.delete(&sandbox.path(&format!("/queue/{name}"))).unwrap();
    }
    sandbox.await_children("/queue", 4);
    drop(waiting);
    let error = client.mutex("/queue").acquire().timeout(Duration::from_millis(50)).wait().unwrap_err();
    assert_eq!(error.code(), ErrorCode::Timeout);
    small.assert_counts(&[held.node()]);
}

#[test]
fn a_node_that_the_server_refuses_to_create_does_not_count_and_one_that_it_keeps_does() {
    const READ_AND_CREATE: i32 = 1 | 4;
    let small = Small::new();
    small.sandbox.observer.create_childless(&small.sandbox.path("/closed"), b"").unwrap();
    assert_eq!(small.client.mutex("/closed").acquire().wait().unwrap_err().code(), ErrorCode::NotAuthorized);
    let kept = small.acquire("/kept");
    small.sandbox.observer.set_permissions(&small.sandbox.path("/kept"), READ_AND_CREATE).unwrap();
    assert_eq!(kept.release().wait().unwrap_err().code(), ErrorCode::NotAuthorized);
    small.assert_counts(&[kept.node()]);
}

#[test]
fn a_create_counts_while_its_outcome_is_unknown() {
    let small = Small::new();
    small.acquire("/lock").release().wait().unwrap();
    small.proxy.hold_replies(true);
    let error = small.client.mutex("/lock").acquire().timeout(DEADLINE).wait().unwrap_err();
    assert_eq!(error.code(), ErrorCode::Timeout);
    assert_eq!(small.take(SMALL).unwrap_err().code(), ErrorCode::Quota);
    small.proxy.cut();
    small.proxy.hold_replies(false);
    small.assert_counts(&[]);
}

#[test]
fn lost_requests_and_replies_leave_the_count_exact() {
    for swallow in [Proxy::swallow_reply, Proxy::swallow_request] {
        let small = Small::new();
        let Small { client, proxy, .. } = &small;
        small.acquire("/lock").release().wait().unwrap();
        let rule = swallow(proxy, Op::Create, 1);
        let guard = small.acquire("/lock");
        assert_eq!(rule.fired(), 1);
        small.assert_counts(&[guard.node()]);
        let rule = swallow(proxy, Op::Delete, 1);
        guard.release().timeout(TIMEOUT).wait().unwrap();
        assert_eq!(rule.fired(), 1);

        let lock = client.rw_lock("/rw").owned_by(1);
        let write = lock.write().acquire().wait().unwrap();
        let rule = swallow(proxy, Op::Multi, 1);
        let read = lock.read().acquire().timeout(TIMEOUT).wait().unwrap();
        assert_eq!(rule.fired(), 1);
        small.assert_counts(&[write.node(), read.node()]);
        drop((write, read));

        // The first waiter creates the permits of the others, and deletes their nodes at the gate.
        let all = small.sandbox.client().semaphore("/s", 6).acquire(6).wait().unwrap();
        small.sandbox.await_children("/s/locks", 0);
        let queue = |ahead: usize| {
            let mut waiting = client.semaphore("/s", 6).acquire(2);
            assert!(waiting.wait_for(Duration::ZERO).is_none());
            small.sandbox.await_children("/s/locks", ahead + 1);
            waiting
        };
        let mut waiting = [0, 1, 2].map(queue);
        // Its answer follows those to the creates.
        client.counter("/absent").get().wait().unwrap();
        let rule = swallow(proxy, Op::Multi, 1);
        all.release().wait().unwrap();
        drop(waiting.each_mut().map(granted));
        assert_eq!(rule.fired(), 1);
        small.assert_counts(&[]);
    }
}

#[test]
fn nothing_counts_after_many_timeouts_refusals_and_lost_messages_at_once() {
    let small = Small::new();
    let Small { client, proxy, .. } = &small;
    for (seed, op) in (0..).zip([Op::Create, Op::Delete, Op::Multi]) {
        proxy.swallow_replies_at_random(op, 0.01, seed);
        proxy.swallow_requests_at_random(op, 0.01, seed + 10);
    }
    let contend = |thread: u64| {
        for round in 0..size(40, 100) {
            let acquire = match (thread + round) % 6 {
                0 => client.mutex("/mutex").acquire(),
                1 => client.mutex("/handed").handoff(4).acquire(),
                2 => client.rw_lock("/rw").read().acquire(),
                3 => client.semaphore("/s", 40).acquire(1 + round as usize % 30),
                4 => client.multi_mutex(["/mutex", "/other"]).acquire(),
                _ => client.mutex(format!("/fresh/{thread}-{round}")).acquire(),
            };
            // Some are granted, some time out, some are refused, and the others are cancelled.
            drop(
                acquire.timeout(Duration::from_millis(round % 7 * 20)).wait_for(Duration::from_millis(round)),
            );
        }
    };
    std::thread::scope(|scope| (0..12).for_each(|thread| drop(scope.spawn(move || contend(thread)))));
    proxy.clear_rules();
    small.assert_counts(&[]);
}

/// Acquires locks until the client refuses one, ends its session as after a kill, and restarts the servers. Returns the number of locks.
fn fill_and_restart(
    servers: &ZooKeeper,
    options: impl Fn(ClientBuilder) -> ClientBuilder,
    tries: usize,
) -> usize {
    let proxy = Proxy::start(&servers.host(0)).unwrap();
    let builder = Client::builder(format!("{}/shop", proxy.address())).session_timeout(SESSION);
    let client = options(builder).connect().wait().unwrap();
    let acquire = |number| client.mutex(format!("/locks/orders/{number}")).acquire();
    let batch = |first| outcomes_at_once((first..first + 500).map(acquire).collect());
    let outcomes: Vec<_> = (0..tries).step_by(500).flat_map(batch).collect();
    let refused = outcomes.iter().filter_map(|outcome| outcome.as_ref().err());
    refused.for_each(|error| assert_eq!(error.code(), ErrorCode::Quota, "{error}"));

    proxy.refuse(true);
    proxy.cut();
    servers.expire(client.session_id().unwrap()).unwrap();
    let is_free_everywhere = || {
        for node in 0..servers.nodes() {
            let observer = Observer::connect(&servers.host(node)).unwrap();
            let is_free =
                || observer.children("/shop/locks/orders/0").unwrap().unwrap_or_default().is_empty();
            assert!(eventually(TIMEOUT, is_free), "server {node}");
        }
    };
    is_free_everywhere();
    (0..servers.nodes()).for_each(|node| servers.kill(node).unwrap());
    (0..servers.nodes()).for_each(|node| servers.start_node(node).unwrap());
    servers.wait_ready(TIMEOUT).unwrap();
    is_free_everywhere();
    let next = Client::connect(format!("{}/shop", servers.hosts())).wait().unwrap();
    assert!(next.mutex("/locks/orders/0").acquire().timeout(TIMEOUT).wait().unwrap().is_held());
    outcomes.iter().flatten().count()
}

fn servers(nodes: usize) -> zkcoord_testkit::Builder {
    ZooKeeper::builder().nodes(nodes).tick_time(Duration::from_secs(2))
}

#[test]
#[ignore = "long"]
fn three_servers_with_the_default_settings_survive_a_client_at_the_default_limit() {
    let held = fill_and_restart(&servers(3).start().unwrap(), |builder| builder, 30_000);
    assert!((23_000..24_500).contains(&held), "{held}");
}

#[test]
fn a_server_with_another_buffer_survives_a_client_with_a_matching_limit() {
    let tenths = size(1, 10);
    let server = servers(1).java_option(&format!("-Djute.maxbuffer={}", tenths * 150_000)).start().unwrap();
    let held =
        fill_and_restart(&server, |builder| builder.max_ephemeral_bytes(tenths * 285_000), tenths * 3500);
    assert!((tenths * 3300..tenths * 3500).contains(&held), "{held}");
}

#[test]
fn a_limit_out_of_range_is_refused() {
    for bytes in [0, 1023, 1 << 31, usize::MAX] {
        let error =
            Client::builder(shared().hosts()).max_ephemeral_bytes(bytes).connect().wait().unwrap_err();
        assert_eq!(error.argument().unwrap().name(), "max_ephemeral_bytes", "{error}");
    }
}
