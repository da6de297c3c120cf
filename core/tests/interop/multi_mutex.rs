//! Multi-mutexes beside Curator's multi-locks and nested mutexes, on one real server.

use crate::support::peer::{ExclusionFolder, Peer};
use crate::support::{Sandbox, TIMEOUT};
use zkcoord::{Client, Guard, Op};
use zkcoord_testkit::shared;

/// The number of times that each contender acquires its locks.
const ROUNDS: usize = 25;

/// Any two of these sets overlap, so their holders exclude each other.
const SETS: [&[&str]; 4] = [&["/a", "/b"], &["/b", "/c"], &["/a", "/c"], &["/a", "/b", "/c"]];

type Acquire = fn(&Client, &[&str]) -> Vec<Guard>;

const TOGETHER: Acquire = |client, paths| vec![wait(client.multi_mutex(paths.iter().rev()).acquire())];
const NESTED: Acquire = |client, paths| paths.iter().map(|path| wait(client.mutex(path).acquire())).collect();

fn wait(acquire: Op<Guard>) -> Guard {
    acquire.timeout(TIMEOUT).wait().unwrap()
}

#[test]
fn overlapping_multi_mutexes_take_turns_with_curators_and_with_nested_mutexes() {
    let (sandbox, exclusion) = (Sandbox::new(), ExclusionFolder::new());
    let mut peers = [SETS[0], SETS[1]].map(|paths| (Peer::curator(&shared().hosts()), paths));
    let blocker = TOGETHER(&sandbox.client(), SETS[3]);
    for (peer, paths) in &mut peers {
        let paths = paths.iter().map(|path| sandbox.path(path)).collect::<Vec<_>>().join(",");
        peer.send(&format!("contend multi {paths} {ROUNDS} {}", exclusion.folder().display()));
    }
    let ours = SETS.map(|paths| (TOGETHER, paths)).into_iter().chain([(NESTED, SETS[2]), (NESTED, SETS[3])]);
    std::thread::scope(|scope| {
        for (number, (acquire, paths)) in ours.enumerate() {
            let (sandbox, exclusion) = (&sandbox, &exclusion);
            scope.spawn(move || {
                for round in 0..ROUNDS {
                    // Each call is the first of its client, and so queues for all its paths at once.
                    let client = sandbox.client();
                    let guards = acquire(&client, paths);
                    let node = guards[0].node().rsplit('/').next().unwrap();
                    exclusion.hold_exclusively(&format!("ours-{number}-{round}"), node);
                    guards.iter().for_each(|guard| guard.release().wait().unwrap());
                }
            });
        }
        // All wait at their first paths, and nowhere else.
        for (path, waiters) in [("/a", 6), ("/b", 2), ("/c", 0)] {
            sandbox.await_children(path, 1 + waiters);
        }
        drop(blocker);
    });
    peers.iter().for_each(|(peer, _)| assert_eq!(peer.answer(), "ok"));
    assert_eq!(exclusion.journal().len(), 8 * ROUNDS);
    for path in SETS[3] {
        sandbox.await_children(path, 0);
    }
}
