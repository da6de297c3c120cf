//! Random scripts get the same answers from the simulator's model of an ensemble as from real servers.
//!
//! `ZKCOORD_FULL=1` runs more scripts, and `ZKCOORD_TEST_SEED` runs only one.

#![allow(clippy::unwrap_used, reason = "all of this is a test")]

mod clients;
mod encoding;
mod frames;
mod model;
mod real;
mod script;

use std::collections::BTreeSet;
use std::sync::{Mutex, mpsc};
use std::time::Duration;
use std::{env, thread};

use clients::{Clients, Step};
use fastrand::Rng;
use model::Model;
use real::Real;
use script::Script;
use zkcoord_memory_server::MemoryServer;
use zkcoord_memory_server::ensemble::{Acl, Config, Data, Mode, Request, Write};
use zkcoord_testkit::{Builder, Observer, ZooKeeper, eventually};

const CONNECT: Step = Step::Connect { connection: 0, server: 0, session: None, user: None };
const THREADS: usize = 4;
const TIMEOUT: Duration = Duration::from_secs(60);

/// The scripts must get each of these answers, or they prove too little.
const ANSWERS: &str = "NoNode NodeExists NotEmpty BadVersion NoAuth InvalidAcl NoChildrenForEphemerals NoWatcher Expired \
    Multi(Ok Multi(Err((0 Multi(Err((2 MultiRead event:Created event:Deleted event:DataChanged event:ChildrenChanged";

#[test]
fn scripts_get_the_same_answers_from_one_server() {
    let answers = compare(1, 300, 10_000);
    assert!(
        env::var("ZKCOORD_TEST_SEED").is_ok() || answers == BTreeSet::from_iter(ANSWERS.split(' ')),
        "{answers:?}"
    );
}

/// Sessions also move between the leader and the followers, and go on using the connections that they have left.
#[test]
fn scripts_get_the_same_answers_from_three_servers() {
    compare(3, 40, 1000);
}

/// Covers several sessions, pipelining and expiry over the wire. `frames.rs` compares that server directly with a real one.
#[test]
fn scripts_get_the_same_answers_from_the_memory_server() {
    for seed in 0..100 {
        let server = MemoryServer::builder().tick_time(Duration::from_millis(25)).start().unwrap();
        run_script(
            Real::at(vec![server.hosts()]),
            Config { servers: 1, container_interval: 1 << 40, seed, ..Config::default() },
        );
    }
}

/// The scripts run without the deletion of containers, which comes at a moment that they cannot choose.
#[test]
fn the_same_containers_are_deleted() {
    let zookeeper = builder(1, 20).java_option("-Dznode.container.maxPerMinute=1000000").start().unwrap();
    let mut real = Clients::new(Real::new(&zookeeper));
    let mut model = Clients::new(Model::new(config(&zookeeper)));
    let (requests, paths) = forest(&mut Rng::with_seed(1));
    for step in [CONNECT, Step::Send(0, requests)] {
        assert_eq!(model.run(&step), real.run(&step));
    }
    let before = model.servers.tree().nodes().len();
    model.servers.wait_for_containers();
    let expected: Vec<_> =
        paths.iter().filter(|path| model.servers.tree().nodes().contains_key(*path)).collect();
    assert!(expected.len() + 10 < before, "too few containers were deleted");

    let observer = Observer::connect(&zookeeper.hosts()).unwrap();
    let left = || paths.iter().filter(|path| observer.exists(path).unwrap().is_some()).collect::<Vec<_>>();
    assert!(eventually(TIMEOUT, || left().len() <= expected.len()), "{:?}", left());
    // Two more searches for containers delete these, and must delete nothing else.
    let nested = ["/last", "/last/inner", "/last/inner/leaf"].map(|path| create(path, Mode::Container));
    real.run(&Step::Send(0, vec![Request::Multi([&nested[..], &[delete("/last/inner/leaf")]].concat())]));
    assert!(eventually(TIMEOUT, || observer.exists("/last").unwrap().is_none()));
    assert_eq!(left(), expected);
}

#[test]
fn a_node_that_replaces_a_listed_container_is_deleted() {
    // One delete a second.
    let zookeeper = builder(1, 20).java_option("-Dznode.container.maxPerMinute=60").start().unwrap();
    let observer = Observer::connect(&zookeeper.hosts()).unwrap();
    let mut real = Clients::new(Real::new(&zookeeper));
    let mut model = Clients::new(Model::new(Config { container_pause: 1000, ..config(&zookeeper) }));
    let paths = || (0..30).map(|number| format!("/top/{number}"));
    let emptied = paths().flat_map(|path| {
        let child = format!("{path}/child");
        [create(&path, Mode::Container), create(&child, Mode::Persistent), delete(&child)]
    });
    let writes = [create("/top", Mode::Persistent)].into_iter().chain(emptied).collect();
    assert_eq!(model.run(&CONNECT), real.run(&CONNECT));
    // Empty the containers in the second for which the server sleeps after another delete. A search beside the multi could list only
    // the first of them, and no listed container would be left to replace.
    let first =
        [create("/first", Mode::Container), create("/first/child", Mode::Persistent), delete("/first/child")];
    let first = Step::Send(0, vec![Request::Multi(first.into())]);
    assert_eq!(model.run(&first), real.run(&first));
    assert!(eventually(TIMEOUT, || observer.exists("/first").unwrap().is_none()));
    let empty = Step::Send(0, vec![Request::Multi(writes)]);
    assert_eq!(model.run(&empty), real.run(&empty));
    let replacements = paths().flat_map(|path| [delete(&path), create(&path, Mode::Persistent)]);
    let replace = Step::Send(0, replacements.map(Request::Write).collect());

    let left = || observer.children("/top").unwrap().unwrap().len();
    assert!(eventually(TIMEOUT, || left() < 30));
    real.run(&replace);
    assert!(eventually(TIMEOUT, || left() < 30));

    let left = |model: &Model| model.tree().nodes()["/top"].stat.children;
    while left(&model.servers) == 30 {
        model.servers.wait(500);
        model.run(&Step::Send(0, vec![Request::Sync]));
    }
    model.run(&replace);
    model.servers.wait(2000);
    assert!(left(&model.servers) < 30);
}

#[test]
fn a_quota_refuses_the_same_creates() {
    let zookeeper = builder(1, i32::MAX).java_option("-Dzookeeper.enforceQuota=true").start().unwrap();
    let mut real = Clients::new(Real::new(&zookeeper));
    let mut model = Clients::new(Model::new(Config { quota: Some(("/top", 3)), ..config(&zookeeper) }));
    let mut is_refused = |step| {
        let answers = real.run(&step);
        assert_eq!(model.run(&step), answers);
        format!("{answers:?}").contains("QuotaExceeded")
    };
    let multi = |writes: &[Write]| Step::Send(0, vec![Request::Multi(writes.to_vec())]);
    let node = |path| create(path, Mode::Persistent);
    assert!(!is_refused(CONNECT) && !is_refused(multi(&[node("/top")])));
    let observer = Observer::connect(&zookeeper.hosts()).unwrap();
    observer.create_all("/zookeeper/quota/top").unwrap();
    observer.create("/zookeeper/quota/top/zookeeper_limits", b"count=-1,bytes=-1=;countHardLimit=3").unwrap();
    observer.create("/zookeeper/quota/top/zookeeper_stats", b"count=0,bytes=0").unwrap();
    assert!(!is_refused(multi(&["/top/a", "/top/b", "/top/c"].map(node))));
    assert!(!is_refused(multi(&[delete("/top/c"), node("/other")])));
    assert!(is_refused(multi(&[delete("/top/b"), node("/top/b")])));
    assert!(!is_refused(multi(&[delete("/top/b")])) && !is_refused(multi(&[node("/top/b")])));
}

/// Returns requests that create random trees and then delete most of their leaves, and all paths.
fn forest(random: &mut Rng) -> (Vec<Request>, Vec<String>) {
    let mut paths: Vec<String> = Vec::new();
    for number in 0..200 {
        let parent = random.choice(&paths).filter(|_| random.u8(..4) > 0).cloned().unwrap_or_default();
        paths.push(format!("{parent}/{number}"));
    }
    let modes = [Mode::Container, Mode::Container, Mode::Container, Mode::Persistent];
    let creates = paths.iter().map(|path| create(path, random.choice(modes).unwrap())).collect();
    let is_leaf = |path: &&String| !paths.iter().any(|other| other.starts_with(&format!("{path}/")));
    let deletes =
        paths.iter().filter(is_leaf).filter(|_| random.u8(..4) > 0).map(|path| delete(path)).collect();
    (vec![Request::Multi(creates), Request::Multi(deletes)], paths)
}

fn create(path: &str, mode: Mode) -> Write {
    Write::Create { path: path.into(), data: Data::default(), mode, acl: Acl::Open }
}

fn delete(path: &str) -> Write {
    Write::Delete { path: path.into(), version: None }
}

/// Configures servers with short ticks, so that a session can expire soon, and with limits that a loaded machine keeps.
fn builder(servers: usize, container_interval_ms: i32) -> Builder {
    ZooKeeper::builder()
        .nodes(servers)
        .tick_time(Duration::from_millis(25))
        .property("initLimit", "2400")
        .property("syncLimit", "2400")
        .property("maxSessionTimeout", "3600000")
        .java_option("-Dorg.slf4j.simpleLogger.defaultLogLevel=error")
        .java_option(&format!("-Dznode.container.checkIntervalMs={container_interval_ms}"))
}

/// Configures the model as these servers, which are of version 3.8.0 or of 3.9.2 and later.
fn config(zookeeper: &ZooKeeper) -> Config {
    let mut version = None;
    assert!(eventually(TIMEOUT, || {
        version = zookeeper.version(0);
        version.is_some()
    }));
    Config { servers: zookeeper.nodes(), is_old: version < Some([3, 9, 0]), ..Config::default() }
}

/// Runs the scripts of the short or the long form, and returns those of `ANSWERS` that occurred.
fn compare(servers: usize, short: u64, long: u64) -> BTreeSet<&'static str> {
    let seeds = match env::var("ZKCOORD_TEST_SEED").map(|seed| seed.parse::<u64>().unwrap()) {
        Ok(seed) => seed..seed + 1,
        Err(_) if env::var("ZKCOORD_FULL").is_ok_and(|full| full == "1") => 0..long,
        Err(_) => 0..short,
    };
    let zookeeper = builder(servers, i32::MAX).start().unwrap();
    let config = &Config { container_interval: 1 << 40, ..config(&zookeeper) };
    let answers = Mutex::new(BTreeSet::new());
    thread::scope(|scope| {
        let (running, scripts) = mpsc::channel();
        let real = Real::new(&zookeeper);
        scope.spawn(move || real.ping(&scripts));
        for first in 0..THREADS {
            let (seeds, zookeeper, answers, running) = (seeds.clone(), &zookeeper, &answers, running.clone());
            scope.spawn(move || {
                let _running = running;
                let mut real = Real::new(zookeeper);
                for seed in seeds.skip(first).step_by(THREADS) {
                    let history;
                    (real, history) = run_script(real, Config { seed, ..*config });
                    if seed < short {
                        let history = history.replace("event: ", "event:");
                        answers
                            .lock()
                            .unwrap()
                            .extend(ANSWERS.split(' ').filter(|one| history.contains(one)));
                    }
                }
            });
        }
    });
    answers.into_inner().unwrap()
}

/// Runs one script on a new model and on the servers. Returns the servers, and the answers as text.
fn run_script(real: Real, config: Config) -> (Real, String) {
    let Config { seed, servers, .. } = config;
    let (mut model, mut real) = (Clients::new(Model::new(config)), Clients::new(real));
    let mut script = Script::new(seed, servers);
    let (mut steps, mut answers) = (Vec::new(), Vec::new());
    while let Some(step) = script.next(model.servers.tree(), model.connections()) {
        let (expected, actual) = (model.run(&step), real.run(&step));
        steps.push(step);
        assert!(
            expected == actual,
            "ZKCOORD_TEST_SEED={seed}\n{}model: {expected:?}\nreal:  {actual:?}",
            steps.iter().map(|step| format!("{:.600}\n", format!("{step:?}"))).collect::<String>()
        );
        answers.push(actual);
    }
    assert_eq!(model.order_of_zxids(), real.order_of_zxids(), "ZKCOORD_TEST_SEED={seed}");
    (real.disconnect(), format!("{answers:?}"))
}
