//! Candidates that elect a leader by a mutex, again and again, while the server stops for so long that leases end and sessions
//! do not.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use crate::support::{SHORT_SESSION, SetOnDrop, TIMEOUT, setting};
use zkcoord::Client;
use zkcoord_testkit::{Observer, ZooKeeper, eventually};

const CANDIDATES: usize = 5;

/// Leads whenever elected, and keeps every lost guard. The leader writes its token as long as the server accepts that.
fn run_for_leader(hosts: &str, number: usize, writes: &AtomicU64, stop: &AtomicBool) {
    let client = Client::builder(hosts).session_timeout(SHORT_SESSION).connect().wait().unwrap();
    let mutex = client.mutex("/election").handoff([0, 3][number % 2]);
    let mut lost = Vec::new();
    while !stop.load(Ordering::Relaxed) {
        let Ok(guard) = mutex.acquire().timeout(Duration::from_millis(500)).wait() else { continue };
        let token = guard.token().to_string();
        while guard.is_held() && !stop.load(Ordering::Relaxed) {
            if guard.set_data("/leader", token.as_str(), None).timeout(SHORT_SESSION / 8).wait().is_ok() {
                writes.fetch_add(1, Ordering::Relaxed);
            }
            std::thread::sleep(Duration::from_millis(20));
        }
        if !guard.is_held() {
            lost.push(guard);
        }
    }
}

/// `ZKCOORD_TEST_ROUNDS` sets another number of rounds.
#[test]
fn a_new_leader_is_elected_although_the_last_one_keeps_its_lost_guard() {
    let zookeeper = ZooKeeper::start(1).unwrap();
    let observer = Observer::connect(&zookeeper.hosts()).unwrap();
    observer.create("/leader", b"0").unwrap();
    let rounds: u32 = setting("ZKCOORD_TEST_ROUNDS", 2);
    let (writes, stop) = (AtomicU64::new(0), AtomicBool::new(false));

    std::thread::scope(|scope| {
        let _stop = SetOnDrop(&stop);
        for number in 0..CANDIDATES {
            let (hosts, writes, stop) = (zookeeper.hosts(), &writes, &stop);
            scope.spawn(move || run_for_leader(&hosts, number, writes, stop));
        }
        // The token of a leader that has written since `before`. A smaller token may never follow a larger one.
        let token = || {
            String::from_utf8(observer.data("/leader").unwrap().unwrap().0).unwrap().parse::<u64>().unwrap()
        };
        let follows = |before: u64| {
            let mut last = before;
            eventually(TIMEOUT, || {
                let now = token();
                assert!(now >= last, "two leaders: {last} after {now}");
                last = now;
                now > before
            })
        };
        let mut leads = follows(0);
        for round in 0..rounds {
            let (before, written) = (token(), writes.load(Ordering::Relaxed));
            leads &= eventually(TIMEOUT, || writes.load(Ordering::Relaxed) > written + 5);
            zookeeper.pause(0).unwrap();
            // From 5/8 of the session timeout to just below all of it.
            std::thread::sleep(SHORT_SESSION * (21 + (round * 7) % 11) / 32);
            zookeeper.resume(0).unwrap();

            leads &= follows(before);
        }
        assert!(leads, "no leader");
    });

    let empty = || observer.children("/election").unwrap().unwrap_or_default().is_empty();
    assert!(eventually(TIMEOUT, empty));
}
