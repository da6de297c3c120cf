//! One leader among candidates of zkcoord, Curator and kazoo, while leaders are killed and resign.
//!
//! Each leader writes its token to a record again and again. The server accepts a write only if the leader's lock exists and nobody
//! else has written in the meantime. So two leaders at a time would refuse each other's writes, which the candidates report.

use std::time::{Duration, Instant};

use crate::support::peer::{Peer, java, python};
use crate::support::{SHORT_SESSION, Sandbox, TIMEOUT, program};
use zkcoord::Scheme;
use zkcoord_testkit::{eventually, shared};

/// One candidate of each library.
const CANDIDATES: usize = 3;

/// The changes of leader in the suite: each candidate is killed once while it leads, and resigns once.
const CHANGES: usize = 2 * CANDIDATES;

/// A leader, as the record tells it.
struct Leader {
    token: u64,
    pid: u32,
}

/// Starts a candidate: ours, Curator's or kazoo's. tests/peers/README.md describes them.
fn start(sandbox: &Sandbox, number: usize) -> Peer {
    let mut command = match number {
        0 => program("leader"),
        1 => java("CuratorLeader"),
        _ => python("kazoo_leader"),
    };
    command.args([&shared().hosts(), &sandbox.path("/leader"), &sandbox.path("/record")]);
    Peer::start(command.arg(SHORT_SESSION.as_millis().to_string()))
}

fn leader(sandbox: &Sandbox) -> Leader {
    let (data, _) = sandbox.observer.data(&sandbox.path("/record")).unwrap().unwrap();
    let text = String::from_utf8(data).unwrap();
    let (token, pid) = text.split_once(' ').unwrap();
    Leader { token: token.parse().unwrap(), pid: pid.parse().unwrap() }
}

/// Waits until a leader has written that follows the one with the token `before`.
fn await_next(sandbox: &Sandbox, before: u64) {
    let follows = || {
        let Leader { token, .. } = leader(sandbox);
        assert!(token >= before, "two leaders: {token} after {before}");
        token > before
    };
    assert!(eventually(TIMEOUT, follows), "no leader after {before}");
}

fn describe(mut times: Vec<Duration>) -> String {
    times.sort_unstable();
    let [least, median, most] = [0, times.len() / 2, times.len() - 1].map(|index| times[index]);
    format!("after {least:.3?} to {most:.3?}, half of them within {median:.3?}")
}

/// `ZKCOORD_TEST_LEADERS` sets a larger number of changes.
#[test]
fn candidates_of_three_libraries_lead_one_after_the_other() {
    let given = std::env::var("ZKCOORD_TEST_LEADERS").map_or(CHANGES, |changes| changes.parse().unwrap());
    let changes = given.max(CHANGES);

    let sandbox = Sandbox::new();
    // Plain nodes: the server removes empty containers, and kazoo does not create its directory again.
    sandbox.observer.create(&sandbox.path("/leader"), b"").unwrap();
    sandbox.observer.create(&sandbox.path("/record"), b"0 0").unwrap();
    let mut candidates: Vec<_> = (0..CANDIDATES).map(|number| start(&sandbox, number)).collect();
    await_next(&sandbox, 0);
    let (mut killed, mut resigned) = (Vec::new(), Vec::new());
    for change in 0..changes {
        // All are in the queue, so they lead in turn.
        sandbox.await_children("/leader", CANDIDATES);
        let Leader { token, pid } = leader(&sandbox);
        let number = candidates.iter().position(|candidate| candidate.pid() == pid).unwrap();
        // This fails if the candidate has reported a second leader.
        assert_eq!(candidates[number].ask("check"), "ok");
        let begin = Instant::now();
        if (change / CANDIDATES).is_multiple_of(2) {
            candidates[number].kill();
            candidates[number] = std::thread::scope(|scope| {
                let restarted = scope.spawn(|| start(&sandbox, number));
                await_next(&sandbox, token);
                killed.push(begin.elapsed());
                restarted.join().unwrap()
            });
        } else {
            assert_eq!(candidates[number].ask("resign"), "ok");
            await_next(&sandbox, token);
            resigned.push(begin.elapsed());
        }
    }
    candidates.iter_mut().for_each(|candidate| assert_eq!(candidate.ask("check"), "ok"));
    let writes = sandbox.observer.exists(&sandbox.path("/record")).unwrap().unwrap().version;
    eprintln!("{changes} changes of leader, {writes} writes, session timeout {SHORT_SESSION:?}");
    eprintln!("a new leader, kill -9: {}", describe(killed));
    eprintln!("a new leader, clean resign: {}", describe(resigned));
}

#[test]
fn curator_and_kazoo_read_the_identity_of_a_candidate() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let lead =
        |path, scheme| client.election(path).scheme(scheme).identity("10.0.0.7:8080").campaign().wait();
    let _guards = [lead("/leader", Scheme::Curator).unwrap(), lead("/other", Scheme::Kazoo).unwrap()];
    assert_eq!(start(&sandbox, 1).ask("leader"), "ok 10.0.0.7:8080");
    assert_eq!(start(&sandbox, 2).ask(&format!("contenders {}", sandbox.path("/other"))), "ok 10.0.0.7:8080");
}
