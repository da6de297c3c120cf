//! The memory that a program pays for each client, and for what it does with a client.

use std::process::{Command, Stdio};

use serde_json::json;
use zkcoord_testkit::ZooKeeper;

use crate::Result;
use crate::report::{publish, rounded};

/// The kinds of `bin/memory.rs`, how many of them are measured at once, and the goal for one in bytes, if there is one.
const KINDS: [(&str, &str, usize, Option<u32>); 5] = [
    ("client", "an idle client", 100, Some(1024 * 1024)),
    ("waiter", "a waiter", 5000, Some(2048)),
    ("lock", "a held lock", 5000, Some(2048)),
    ("counter", "an idle counter", 1000, Some(512)),
    ("used-counter", "the same, after the program has dropped its object", 1000, None),
];

/// Measures each kind in a process and on a server of its own.
pub(crate) fn run(title: &str) -> Result<()> {
    let program = std::env::current_exe()?.with_file_name("memory");
    let mut rows = Vec::new();
    for (kind, name, count, goal) in KINDS {
        let zookeeper = ZooKeeper::builder().unlimited_connections().start()?;
        let mut command = Command::new(&program);
        command.args([kind, &count.to_string(), &zookeeper.hosts()]).stderr(Stdio::inherit());
        let output = String::from_utf8(command.output()?.stdout)?;
        let (allocated, resident) = output.trim().split_once(' ').ok_or("no figures of the memory")?;
        let (allocated, resident) = (rounded(allocated.parse()?), rounded(resident.parse()?));
        println!("{name}: {allocated} bytes allocated, {resident} resident");
        let goals = goal.map(
            |most| json!({ "goal": format!("at most {most} bytes"), "at_most": most, "measured": allocated }),
        );
        rows.push(json!({
            "name": kind,
            "title": name,
            "rows": [{ "label": "allocated", "bytes": allocated }, { "label": "resident", "bytes": resident }],
            "goals": goals.as_slice(),
        }));
    }
    publish(title, json!({ "rounds": 1, "workloads": rows }))
}
