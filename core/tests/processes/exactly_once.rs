//! Processes that are killed while they add: of each killed thread, at most one add counts that was not acknowledged.

use std::time::Duration;

use crate::support::peer::Peer;
use crate::support::{Sandbox, TIMEOUT, program};
use zkcoord_testkit::{Op, eventually};

const PROCESSES: usize = 4;
const THREADS: usize = 4;

/// The number of processes that are killed.
const KILLS: usize = 8;

/// The number of acknowledged adds between two kills.
const ADDS: usize = 100;

/// The share of messages that is lost.
const LOSS: f64 = 0.01;

#[test]
fn a_killed_thread_leaves_at_most_one_add_that_was_not_acknowledged() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let hosts = format!("{}{}", proxy.address(), sandbox.root);
    let log = std::env::temp_dir().join(format!("zkcoord-adds-{}", std::process::id()));
    let acknowledged = || std::fs::metadata(&log).map_or(0, |file| file.len() as usize);
    let start = || {
        let mut peer = Peer::start(program("adder").arg(&hosts));
        peer.send(&format!("log /c {THREADS} {}", log.display()));
        peer
    };
    let _rules = [
        proxy.swallow_replies_at_random(Op::Multi, LOSS, 1),
        proxy.swallow_requests_at_random(Op::Multi, LOSS, 2),
    ];
    let mut peers: Vec<_> = (0..PROCESSES).map(|_| start()).collect();
    for kill in 0..KILLS {
        let goal = acknowledged() + ADDS;
        assert!(eventually(2 * TIMEOUT, || acknowledged() >= goal), "{} of {goal}", acknowledged());
        if kill % 3 == 0 {
            proxy.cut();
        }
        // The old process is killed, and another one takes its place.
        peers[kill % PROCESSES] = start();
    }
    let killed = (KILLS + PROCESSES) * THREADS;
    drop(peers);
    // Writes that are under way when a process ends may still be applied.
    let value = || {
        let (data, _) = sandbox.observer.data(&sandbox.path("/c")).unwrap().unwrap();
        i64::from_be_bytes(data.try_into().unwrap()) as usize
    };
    let mut settled = value();
    assert!(eventually(TIMEOUT, || {
        std::thread::sleep(Duration::from_millis(500));
        std::mem::replace(&mut settled, value()) == settled
    }));
    let (acknowledged, value) = (acknowledged(), settled);
    let _removed = std::fs::remove_file(&log);
    eprintln!("{acknowledged} acknowledged, final value {value}, {killed} threads killed");
    assert!(acknowledged <= value && value <= acknowledged + killed);
}
