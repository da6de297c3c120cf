//! Several processes that acquire permits of one rate limiter as fast as they can: the limit holds, and no process that
//! waits starves.

use std::fs;

use std::path::PathBuf;
use std::thread;
use std::time::Duration;

use crate::support::grants::{Grant, assert_limit};
use crate::support::peer::{Folder, Peer};
use crate::support::{Sandbox, program, size};
use zkcoord_testkit::shared;

const PROCESSES: usize = 4;

const PERMITS: u64 = 100;

/// Lets the processes acquire permits of one limiter, and asserts that the limit holds. Returns the number of permits of each process
/// that was not killed.
fn race(call: &str, threads: usize, kills: bool) -> Vec<usize> {
    let seconds = size(4, 10);
    let sandbox = Sandbox::new();
    let folder = Folder::new("grants");
    let hosts = format!("{}{}", shared().hosts(), sandbox.root);
    let mut peers: Vec<_> = (0..PROCESSES).map(|_| Peer::start(program("taker").arg(&hosts))).collect();
    let files: Vec<PathBuf> = (0..PROCESSES).map(|number| folder.0.join(number.to_string())).collect();
    for (peer, file) in peers.iter_mut().zip(&files) {
        fs::write(file, "").unwrap();
        peer.send(&format!("race {call} /limit {PERMITS} 1000 {threads} {seconds} {}", file.display()));
    }
    if kills {
        thread::sleep(Duration::from_secs(seconds / 2));
        peers.pop().unwrap().kill();
    }
    for peer in &peers {
        assert!(peer.answer().starts_with("ok"));
    }
    let grants: Vec<_> = files.iter().map(|file| grants_in(&fs::read_to_string(file).unwrap())).collect();
    assert_limit(&grants.concat(), PERMITS, Duration::from_secs(1));
    grants[..peers.len()].iter().map(Vec::len).collect()
}

fn grants_in(text: &str) -> Vec<Grant> {
    let grant = |line: &str| {
        let (before, after) = line.split_once(' ').unwrap();
        Grant { before: before.parse().unwrap(), after: after.parse().unwrap(), permits: 1 }
    };
    text.lines().map(grant).collect()
}

fn assert_limit_is_kept(waiting_threads: usize, kills: bool) {
    let tried = race("try", 1, kills);
    assert!(tried.iter().any(|permits| *permits > 0), "{tried:?}");
    let waited = race("acquire", waiting_threads, kills);
    assert!(waited.iter().all(|permits| *permits > 0), "{waited:?}");
}

#[test]
fn four_processes_keep_to_the_limit() {
    assert_limit_is_kept(4, false);
}

#[test]
fn four_processes_keep_to_the_limit_when_one_is_killed() {
    assert_limit_is_kept(16, true);
}
