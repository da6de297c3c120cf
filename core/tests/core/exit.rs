//! The end of a process releases its locks at once, and not a session timeout later. tests/c/exit.c has more ways to end.

use std::process::Stdio;

use zkcoord_testkit::{eventually, shared};

use crate::support::{Sandbox, TIMEOUT, program, setting, size};

#[test]
fn locks_do_not_outlive_their_process() {
    let sandbox = Sandbox::new();
    let hosts = format!("{}{}", shared().hosts(), sandbox.root);
    let client = sandbox.client();
    // ZKCOORD_TEST_EXITS is the number of processes for each way.
    let count = setting("ZKCOORD_TEST_EXITS", size(1, 3));
    for (way, succeeds) in [("free", true), ("hold", true), ("idle", true), ("panic", false)] {
        let mut process = program("leaver");
        process.args([&*hosts, way]).stderr(Stdio::null());
        for _ in 0..count {
            let status = process.status().unwrap();
            assert_eq!(status.success(), succeeds, "{way}: {status}");
            // The session timeout is longer.
            assert!(eventually(TIMEOUT, || sandbox.children("/lock").is_empty()), "{way}");
        }
    }
    assert_eq!(client.striped_counter("/bytes").sum().wait().unwrap(), 5 * count);
}
