//! The last resort for a failure that reaches neither the caller nor a handler. The log is off by default.

use std::io::Write;

/// Prints one line. A full pipe blocks, so the runtime must not call this.
pub(super) fn print(node: &str, message: &str) {
    if cfg!(not(simulation)) {
        // Unlike eprintln!, this does not panic if the stream is closed.
        drop(std::io::stderr().write_all(format!("zkcoord: lock {node}: {message}\n").as_bytes()));
    }
}
