//! Candidates that elect a leader by a mutex, again and again, while the server stops for so long that leases end and sessions
//! do not.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use crate::support::{OUTLASTING_SESSION, SHORT_SESSION, Sandbox, SetOnDrop, TIMEOUT, granted, setting};
use zkcoord::{Client, ErrorCode, Guard, State, unique_owner};
use zkcoord_testkit::{Observer, ZooKeeper, eventually};

const CANDIDATES: usize = 5;

/// Leads whenever elected, and keeps every lost guard while it campaigns again. The leader writes its token as long as the server accepts that.
fn run_for_leader(hosts: &str, number: usize, writes: &AtomicU64, stop: &AtomicBool) {
    let client = Client::builder(hosts).session_timeout(SHORT_SESSION).connect().wait().unwrap();
    let mutex = client.mutex("/election").handoff([0, 3][number % 2]).asked_by(unique_owner());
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

#[test]
fn a_leader_does_not_lead_again_once_a_check_or_a_write_has_failed() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.client_with(&proxy.address(), OUTLASTING_SESSION);
    let [asking, checking, writing, waiting, late] = ["/a", "/b", "/c", "/d", "/e"].map(|path| {
        let election = client.election(path);
        let guard = granted(&mut election.campaign());
        (election, guard)
    });
    let write = |guard: &Guard| guard.create("/progress", "").timeout(TIMEOUT);
    let assert_lost =
        |outcome: zkcoord::Result<()>| assert_eq!(outcome.unwrap_err().code(), ErrorCode::LockLost);

    let (session, probe) = (client.session_id().unwrap(), granted(&mut client.mutex("/probe").acquire()));
    proxy.hold_replies(true);
    assert!(eventually(TIMEOUT, || client.state().unwrap() == State::Suspended));
    assert_lost(write(&waiting.1).wait());
    probe.lost().timeout(TIMEOUT).wait().unwrap();
    assert!(!asking.1.is_held() && !late.1.is_held());
    assert_lost(checking.1.check());
    assert_lost(write(&writing.1).wait());
    proxy.hold_replies(false);
    let _renewed = granted(&mut client.mutex("/renewed").acquire());
    assert_eq!(client.session_id().unwrap(), session, "the session lives");

    let leads = [&asking, &checking, &writing, &waiting, &late].map(|(election, _)| election.is_leader());
    assert_eq!(leads, [true, false, false, false, true]);
    assert_lost(late.1.check());
    assert!(!late.0.is_leader());
    assert!(late.0.resign(), "its node still blocked the other candidates");
}
