//! Processes that add once and end, on one counter and one striped counter. A tenth of them are killed.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread::scope;

use crate::support::peer::Peer;
use crate::support::{Sandbox, TIMEOUT, program, size};
use zkcoord_testkit::shared;

const PARALLEL: usize = 4;

/// Runs one process, and returns the value that its add gave the counter.
fn run(sandbox: &Sandbox, is_killed: bool) -> usize {
    let mut process = Peer::start(program("adder").arg(format!("{}{}", shared().hosts(), sandbox.root)));
    let value = process.ask("both /plain /striped").strip_prefix("ok ").unwrap().parse().unwrap();
    match is_killed {
        true => process.kill(),
        false => assert_eq!(process.ask("close"), "ok"),
    }
    value
}

fn stripes(sandbox: &Sandbox) -> Vec<String> {
    sandbox.children("/striped").into_iter().filter(|name| name.starts_with("stripe-")).collect()
}

#[test]
fn short_processes_count_exactly_and_only_killed_ones_leave_nodes_for_an_hour() {
    let (processes, sandbox, started) = (size(40, 1000), Sandbox::new(), AtomicUsize::new(0));
    let mut values = scope(|scope| {
        let numbers = || std::iter::repeat_with(|| started.fetch_add(1, Ordering::Relaxed));
        let sandbox = &sandbox;
        let run_all = move || -> Vec<_> {
            numbers()
                .take_while(|number| *number < processes)
                .map(|number| run(sandbox, number % 10 == 5))
                .collect()
        };
        [(); PARALLEL].map(|()| scope.spawn(run_all)).map(|thread| thread.join().unwrap()).concat()
    });
    values.sort_unstable();
    assert!(values.into_iter().eq(1..=processes));
    let (killed, records, unmerged) = (processes / 10, sandbox.children("/plain"), stripes(&sandbox).len());
    eprintln!("{processes} processes, {killed} killed: {} records and {unmerged} stripes", records.len());
    assert_eq!(records.len(), killed);
    assert!(unmerged <= killed + 2 * PARALLEL, "each process merges those that have ended before it");
    let client = sandbox.client();
    let sum = || client.striped_counter("/striped").sum().timeout(TIMEOUT).wait().unwrap() as usize;
    assert_eq!((sum(), stripes(&sandbox).len()), (processes, killed));

    // As if the hour were over.
    for record in records {
        sandbox.observer.set(&sandbox.path(&format!("/plain/{record}")), &[0; 12]).unwrap();
    }
    for stripe in stripes(&sandbox) {
        sandbox.observer.delete(&sandbox.path(&format!("/striped/{stripe}/live"))).unwrap();
    }
    assert_eq!(run(&sandbox, false), processes + 1);
    sandbox.await_children("/plain", 0);
    assert_eq!((sum(), stripes(&sandbox).len()), (processes + 1, 0));
}
