//! Processes that hang while they hold a lock with `max_hold`: others get the lock, and the holder learns of the loss.

use std::process::Command;
use std::time::Duration;

use crate::support::machine_clock::now;
use crate::support::peer::Peer;
use crate::support::{SESSION, SHORT_SESSION, Sandbox, TIMEOUT, program};
use zkcoord_testkit::shared;

/// A process that holds `/lock` with a limit of 500 ms, and hangs.
struct Hanger {
    peer: Peer,
    token: u64,
}

impl Hanger {
    fn start(sandbox: &Sandbox, session_timeout: Duration) -> Hanger {
        let hosts = format!("{}{}", shared().hosts(), sandbox.root);
        let peer =
            Peer::start(program("hanger").args([&hosts, &session_timeout.as_millis().to_string(), "500"]));
        let token = peer.answer().strip_prefix("held ").unwrap().parse().unwrap();
        Hanger { peer, token }
    }

    fn signal(&self, name: &str) {
        let signal = Command::new("kill").args(["-s", name, &self.peer.pid().to_string()]).status().unwrap();
        assert!(signal.success());
    }

    /// Returns the time at which the process learnt of the loss, and the reason.
    fn loss(&self) -> (i64, String) {
        let answer = self.peer.answer();
        let (time, reason) = answer.strip_prefix("lost ").unwrap().split_once(' ').unwrap();
        (time.parse().unwrap(), reason.to_owned())
    }
}

#[test]
fn a_program_that_hangs_loses_its_lock_after_max_hold_and_learns_it_first() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let hanger = Hanger::start(&sandbox, SESSION);
    // The process renews its session, so without the limit this would time out.
    let guard = client.mutex("/lock").acquire().timeout(TIMEOUT).wait().unwrap();
    let granted = now();
    let (lost, reason) = hanger.loss();
    assert_eq!(reason, "HeldTooLong");
    assert!(lost <= granted, "lost {} us after the next grant", lost - granted);
    assert!(guard.token() > hanger.token);
    guard.check().unwrap();
}

#[test]
fn a_process_that_is_stopped_loses_its_lock_with_its_session_and_learns_it_when_it_continues() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let hanger = Hanger::start(&sandbox, SHORT_SESSION);
    hanger.signal("STOP");
    let guard = client.mutex("/lock").acquire().timeout(TIMEOUT).wait().unwrap();
    assert!(guard.token() > hanger.token);
    hanger.signal("CONT");
    // Both have happened by now.
    let (_, reason) = hanger.loss();
    assert!(["HeldTooLong", "LeaseEnded"].contains(&&*reason), "{reason}");
    guard.check().unwrap();
}
