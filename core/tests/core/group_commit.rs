//! Many locks at once share requests, and a lock that fails does not affect the others. Against a real server.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::mpsc::{self, TryRecvError};
use std::time::Duration;

use crate::support::{Sandbox, TIMEOUT, all_at_once, outcomes_at_once, size, started, while_paused};
use zkcoord::{Acl, Client, Error, ErrorCode, Guard};
use zkcoord_testkit::wire::THROTTLED;
use zkcoord_testkit::{Frame, Observer, Op, Proxy, ZooKeeper, eventually, shared};

const LOCKS: usize = 1000;

/// The number of locks whose directories are missing.
const FRESH: usize = 300;

fn path(number: usize) -> String {
    format!("/locks/{number}")
}

/// A client that keeps its connection while the answers are held back, however long the machine takes to start the tasks.
fn patient_client(sandbox: &Sandbox, proxy: &Proxy) -> Client {
    sandbox.client_with(&proxy.address(), 2 * TIMEOUT)
}

type Acquires = Vec<zkcoord::Op<Guard>>;

fn mutexes(client: &Client, paths: impl Iterator<Item = String>) -> Acquires {
    paths.map(|path| client.mutex(path).acquire()).collect()
}

/// Starts the acquires, and holds back all answers until each has requested what it needs first. So the requests do not depend on
/// how fast the machine runs the tasks.
fn start_together(client: &Client, proxy: &Proxy, ops: Acquires) -> Acquires {
    let ops = while_paused(client, || {
        proxy.clear_frames();
        proxy.hold_replies(true);
        started(ops)
    });
    // Tasks first run in the order in which they started, and this one's request waits for no other.
    let mut last = client.counter("/last").get();
    assert!(last.wait_for(Duration::ZERO).is_none());
    assert!(proxy.wait_for(TIMEOUT, |frames| frames.iter().any(|frame| frame.is_request(Op::GetData))));
    proxy.hold_replies(false);
    ops
}

fn outcomes(mut ops: Acquires) -> Vec<Result<Guard, Error>> {
    ops.iter_mut().map(|op| op.wait_for(TIMEOUT).unwrap()).collect()
}

/// Creates all directories except the first five. Only another user may access the last five.
fn prepare(sandbox: &Sandbox) {
    let hosts = format!("{}{}", shared().hosts(), sandbox.root);
    let owner = Client::builder(hosts).auth("digest", "owner:secret").acl(Acl::Creator);
    let owner = owner.connect().wait().unwrap();
    sandbox.observer.create_all(&sandbox.path("/locks")).unwrap();
    let directories: Vec<_> = (5..LOCKS - 5).map(|number| sandbox.path(&path(number))).collect();
    sandbox.observer.create_many(&directories, b"").unwrap();
    // Persistent nodes, because the server may delete the empty directory of a lock at any time.
    let guard = owner.mutex("/prepare").acquire().wait().unwrap();
    for number in LOCKS - 5..LOCKS {
        guard.create(path(number), "").wait().unwrap();
    }
    owner.close().wait().unwrap();
}

/// Counts the requests, but not the read with which a guard begins to watch its node when it has been held for a second.
fn requests(proxy: &Proxy) -> usize {
    let mut frames = proxy.frames();
    let watches_begin = frames.first().map_or(Duration::ZERO, |first| first.at + Duration::from_secs(1));
    frames.retain(|frame| !frame.is_request(Op::GetData) || frame.at < watches_begin);
    let counts = |op| frames.iter().filter(|frame| frame.is_request(op)).count();
    counts(Op::Any) - counts(Op::Ping) - counts(Op::Heartbeat)
}

fn by_code(proxy: &Proxy) -> BTreeMap<i32, usize> {
    let mut counts = BTreeMap::new();
    for frame in proxy.frames().iter().filter(|frame| frame.is_request(Op::Any)) {
        *counts.entry(frame.code).or_default() += 1;
    }
    counts
}

/// Asserts that every lock is held once, except the forbidden ones.
fn check(sandbox: &Sandbox, outcomes: &[Result<Guard, Error>]) {
    for (number, outcome) in outcomes.iter().enumerate() {
        match outcome {
            Ok(guard) => {
                assert!(number < LOCKS - 5 && guard.is_held(), "{number}");
                let stat = sandbox.observer.exists(&sandbox.path(guard.node())).unwrap().unwrap();
                assert_eq!(guard.token(), stat.czxid as u64, "{number}");
                assert_eq!(sandbox.children(&path(number)).len(), 1, "{number}");
            }
            Err(error) => {
                assert!(number >= LOCKS - 5, "{number}: {error}");
                assert_eq!(error.code(), ErrorCode::NotAuthorized, "{error}");
            }
        }
    }
}

#[test]
fn a_thousand_locks_cost_few_requests() {
    let sandbox = Sandbox::new();
    prepare(&sandbox);
    let proxy = sandbox.proxy();
    let client = patient_client(&sandbox, &proxy);
    let outcomes = outcomes(start_together(&client, &proxy, mutexes(&client, (0..LOCKS).map(path))));
    let cost = requests(&proxy);
    eprintln!("{LOCKS} acquires, 5 directories missing and 5 forbidden: {cost} requests");
    assert!(cost <= 40, "{cost} requests: {:?}", by_code(&proxy));
    check(&sandbox, &outcomes);
    proxy.clear_frames();
    drop(outcomes);
    for number in 5..LOCKS - 5 {
        sandbox.await_children(&path(number), 0);
    }
    eprintln!("their release: {} requests", requests(&proxy));
}

#[test]
fn a_hundred_readers_cost_few_requests() {
    let sandbox = Sandbox::new();
    sandbox.observer.create(&sandbox.path("/shared"), b"").unwrap();
    let proxy = sandbox.proxy();
    let client = patient_client(&sandbox, &proxy);
    let readers = (0..100).map(|_| client.rw_lock("/shared").read().acquire()).collect();
    let guards = outcomes(start_together(&client, &proxy, readers));
    let cost = requests(&proxy);
    eprintln!("100 readers: {cost} requests");
    assert!(cost <= 40, "{cost} requests: {:?}", by_code(&proxy));
    assert!(guards.iter().all(|guard| guard.as_ref().unwrap().is_held()));
}

#[test]
fn readers_that_share_requests_do_not_overtake_a_writer() {
    let sandbox = Sandbox::new();
    sandbox.observer.create(&sandbox.path("/shared"), b"").unwrap();
    let proxy = sandbox.proxy();
    let client = patient_client(&sandbox, &proxy);
    let lock = client.rw_lock("/shared");
    let contenders = (0..101).map(|number| if number == 50 { lock.write() } else { lock.read() }.acquire());
    let _waiting = start_together(&client, &proxy, contenders.collect());
    sandbox.await_children("/shared", 101);
    let mut nodes = sandbox.children("/shared");
    nodes.sort_by_key(|node| node[node.len() - 10..].to_owned());
    assert!(nodes[50].contains("__WRIT__"), "{nodes:?}");
}

#[test]
fn a_lost_reply_to_a_multi_leaves_no_orphan() {
    let sandbox = Sandbox::new();
    prepare(&sandbox);
    let proxy = sandbox.proxy();
    let client = patient_client(&sandbox, &proxy);
    let rules = [proxy.swallow_reply(Op::Multi, 1), proxy.swallow_reply(Op::Multi, 7)];
    let outcomes = outcomes(while_paused(&client, || started(mutexes(&client, (0..LOCKS).map(path)))));
    assert!(rules.iter().all(|rule| rule.fired() == 1));
    check(&sandbox, &outcomes);
}

#[test]
fn contenders_of_one_lock_never_share_a_token() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let (sender, receiver) = mpsc::channel();
    for number in 0..100 {
        let sender = sender.clone();
        let lock = number % 10;
        // The guard is dropped at the end of the callback, so the next contender acquires the lock.
        client.mutex(format!("/l/{lock}")).acquire().timeout(TIMEOUT).on_done(move |guard| {
            sender.send((lock, guard.unwrap().token())).unwrap();
        });
    }
    drop(sender);
    let mut tokens = vec![Vec::new(); 10];
    receiver.iter().for_each(|(lock, token): (usize, u64)| tokens[lock].push(token));
    for tokens in tokens {
        assert!(tokens.len() == 10 && tokens.is_sorted_by(|a, b| a < b), "{tokens:?}");
    }
}

/// The directories of the locks are missing, and two levels above them.
fn fresh_path(number: usize) -> String {
    format!("/orders/{}/{number}", number % 3)
}

#[test]
fn fresh_names_cost_a_few_requests_more_than_old_ones() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = patient_client(&sandbox, &proxy);
    let mut costs = Vec::new();
    for _ in 0..2 {
        let guards = outcomes(start_together(&client, &proxy, mutexes(&client, (0..FRESH).map(fresh_path))));
        costs.push(requests(&proxy));
        eprintln!("{FRESH} acquires: {} requests: {:?}", requests(&proxy), by_code(&proxy));
        let tokens: BTreeSet<_> = guards
            .iter()
            .map(|guard| {
                let guard = guard.as_ref().unwrap();
                let stat = sandbox.observer.exists(&sandbox.path(guard.node())).unwrap().unwrap();
                assert_eq!(guard.token(), stat.czxid as u64);
                guard.token()
            })
            .collect();
        all_at_once(guards.iter().flatten().map(Guard::release).collect());
        assert!(tokens.len() <= costs[0], "{} tokens", tokens.len());
    }
    assert!(costs[0] <= costs[1] + 30, "{costs:?}");
    for number in 0..FRESH {
        assert!(sandbox.children(&fresh_path(number)).is_empty(), "{number}");
    }
}

#[test]
fn fresh_names_do_not_hold_up_other_locks() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = patient_client(&sandbox, &proxy);
    client.mutex("/other").acquire().wait().unwrap().release().wait().unwrap();
    proxy.delay(Duration::from_millis(5));
    let fresh = start_together(&client, &proxy, mutexes(&client, (0..FRESH).map(fresh_path)));
    proxy.clear_frames();
    let guard = client.mutex("/other").acquire().timeout(TIMEOUT).wait().unwrap();
    guard.release().wait().unwrap();
    let cost = requests(&proxy);
    eprintln!("the other lock: {cost} requests: {:?}", by_code(&proxy));
    assert!(cost <= 40, "the other lock waited for {cost} requests: {:?}", by_code(&proxy));
    drop(all_at_once(fresh));
}

#[test]
fn refused_locks_do_not_cost_a_round_trip_each() {
    let sandbox = Sandbox::new();
    let hosts = format!("{}{}", shared().hosts(), sandbox.root);
    let owner = Client::builder(hosts).auth("digest", "owner:secret").acl(Acl::Creator);
    let owner = owner.connect().wait().unwrap();
    sandbox.observer.create_all(&sandbox.path("/locks")).unwrap();
    // The server deletes the directories of locks that nobody holds, sooner or later.
    let private = (0..100).map(|number| format!("/locks/private{number}")).chain(["/private".into()]);
    let _held: Vec<_> = private.map(|path| owner.mutex(path).acquire().wait().unwrap()).collect();
    let client = sandbox.client();
    // Existing directories, fresh ones, forbidden ones, and fresh ones below a forbidden one.
    let paths = (0..400).map(|number| match number % 4 {
        0 => format!("/private/{number}"),
        1 => format!("/locks/private{}", number / 4),
        2 => format!("/fresh/{number}"),
        _ => format!("/locks/{number}"),
    });
    for (number, outcome) in outcomes_at_once(mutexes(&client, paths)).into_iter().enumerate() {
        match outcome {
            Ok(guard) => assert!(number % 4 >= 2 && guard.is_held(), "{number}"),
            Err(error) => {
                assert!(number % 4 < 2, "{number}: {error}");
                assert_eq!(error.code(), ErrorCode::NotAuthorized, "{error}");
                let place = if number % 4 == 0 { "/private" } else { "/locks/private" };
                assert!(error.to_string().contains(place), "{error}");
            }
        }
    }
}

/// Starts to acquire all the locks, and releases each as soon as it is granted. Returns the outcomes.
fn pass_through(ops: impl Iterator<Item = zkcoord::Op<Guard>>) -> mpsc::Receiver<Result<(), Error>> {
    let (sender, receiver) = mpsc::channel();
    for op in ops {
        let sender = sender.clone();
        op.on_done(move |guard| sender.send(guard.map(drop)).unwrap());
    }
    receiver
}

#[test]
fn two_clients_create_the_same_directories() {
    let sandbox = Sandbox::new();
    let clients = [sandbox.client(), sandbox.client()];
    let acquire = |number: usize| {
        let client = &clients[number % 2];
        client.mutex(fresh_path(number / 2)).acquire().timeout(TIMEOUT)
    };
    let outcomes: Vec<_> = pass_through((0..2 * FRESH).map(acquire)).iter().collect();
    assert_eq!(outcomes.len(), 2 * FRESH);
    outcomes.into_iter().for_each(Result::unwrap);
    for number in 0..FRESH {
        sandbox.await_children(&fresh_path(number), 0);
    }
}

#[test]
fn directories_may_vanish_at_any_time() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let (alive, stopped) = mpsc::channel::<()>();
    // As a server does with containers that have been empty for some time, but much sooner.
    let observer = Observer::connect(&shared().hosts()).unwrap();
    let directories: Vec<_> = (0..50).map(|number| sandbox.path(&fresh_path(number))).collect();
    let parents = ["/orders/0", "/orders/1", "/orders/2", "/orders"].map(|path| sandbox.path(path));
    let reaper = std::thread::spawn(move || {
        let mut reaped = 0;
        while stopped.try_recv() == Err(TryRecvError::Empty) {
            reaped += directories.iter().filter(|path| observer.delete(path).is_ok()).count();
            parents.iter().for_each(|path| drop(observer.delete(path)));
        }
        reaped
    });
    for _ in 0..size(5, 20) {
        let acquire = |number| client.mutex(fresh_path(number)).acquire().timeout(TIMEOUT);
        for outcome in pass_through((0..50).map(acquire)) {
            outcome.unwrap();
        }
    }
    drop(alive);
    let reaped = reaper.join().unwrap();
    eprintln!("{reaped} directories deleted during the acquires");
    assert!(reaped > 0);
}

#[test]
fn a_chroot_that_was_deleted_is_created_again_for_all() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    client.counter("/c").get().wait().unwrap();
    sandbox.observer.delete(&sandbox.root).unwrap();
    for outcome in
        pass_through((0..100).map(|number| client.mutex(fresh_path(number)).acquire().timeout(TIMEOUT)))
    {
        outcome.unwrap();
    }
    sandbox.await_children("/orders/1/1", 0);
    assert_eq!(sandbox.children("/orders").len(), 3);
}

#[test]
fn a_create_that_is_put_off_leaves_nothing_if_its_caller_gives_up() {
    // Of the requests at one moment, the server works on two, and puts off those that wait for more than a millisecond.
    let zookeeper = ZooKeeper::builder()
        .java_option("-Dzookeeper.request_throttle_max_requests=2")
        .java_option("-Dzookeeper.request_throttle_stall_time=5")
        .java_option("-Dzookeeper.throttled_op_wait_time=1")
        .java_option("-Dzookeeper.forceSync=yes")
        .start()
        .unwrap();
    let proxy = Proxy::start(&zookeeper.host(0)).unwrap();
    let client = Client::connect(proxy.address()).wait().unwrap();
    let others: Vec<_> = (0..4).map(|_| Client::connect(zookeeper.hosts()).wait().unwrap()).collect();
    client.mutex("/l").acquire().wait().unwrap().release().wait().unwrap();
    // The observer's own requests are put off as well.
    let mut observer = None;
    let connects = || {
        observer = Observer::connect(&zookeeper.hosts()).ok();
        observer.is_some()
    };
    assert!(eventually(TIMEOUT, connects));
    let observer = observer.unwrap();
    let mut put_off = 0;
    for _ in 0..20 {
        proxy.clear_frames();
        let adds = (0..200)
            .map(|number| others[number % 4].counter(format!("/counters/{}", number % 50)).increment());
        let mut adds: Vec<_> = adds.collect();
        adds.iter_mut().for_each(|op| drop(op.wait_for(Duration::ZERO)));
        let mut op = client.mutex("/l").acquire();
        let _early = op.wait_for(Duration::ZERO);
        let is_answer = |frame: &&Frame| frame.is_reply(Op::Create) || frame.is_reply(Op::Multi);
        let answered = |frames: &[Frame]| frames.iter().any(|frame| is_answer(&frame));
        assert!(proxy.wait_for(TIMEOUT, answered));
        put_off += usize::from(proxy.frames().iter().filter(is_answer).any(|frame| frame.error == THROTTLED));
        drop(op);
        drop(adds);
    }
    eprintln!("{put_off} creates were throttled when their callers gave up");
    assert!(put_off > 0, "the server throttled no create");
    let is_empty = || observer.children("/l").is_ok_and(|names| names == Some(Vec::new()));
    assert!(eventually(TIMEOUT, is_empty), "{:?}", observer.children("/l"));
}
