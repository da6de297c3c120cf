//! The last resort for a failure that reaches neither the caller nor a handler. The log is off by default.

use std::io::Write;
use std::sync::atomic::{AtomicU32, Ordering};

/// Prints one line. A full pipe blocks, so the runtime must not call this.
pub(crate) fn print(node: &str, message: &str) {
    if cfg!(not(simulation)) && !is_broken() {
        // Unlike eprintln!, this does not panic if the stream is closed.
        drop(std::io::stderr().write_all(format!("zkcoord: lock {node}: {message}\n").as_bytes()));
    }
}

/// Like [`print()`], but only the first call in each process prints. A child of fork() is another process.
pub(crate) fn print_once(node: &str, message: &str) {
    static PRINTED_BY: AtomicU32 = AtomicU32::new(0);
    let process = std::process::id();
    if PRINTED_BY.swap(process, Ordering::Relaxed) != process {
        print(node, message);
    }
}

/// Returns whether the stream has lost its reader. A write would then raise SIGPIPE, which ends a C program.
#[cfg(unix)]
fn is_broken() -> bool {
    use rustix::event::{PollFd, PollFlags, Timespec, poll};

    let stream = std::io::stderr();
    let mut polled = [PollFd::new(&stream, PollFlags::OUT)];
    poll(&mut polled, Some(&Timespec::default())).is_ok()
        && polled[0].revents().intersects(PollFlags::ERR | PollFlags::HUP)
}

#[cfg(not(unix))]
fn is_broken() -> bool {
    false
}
