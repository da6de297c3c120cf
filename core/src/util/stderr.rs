//! Prints a failure to stderr if neither the caller nor a handler will see it. Logging it is not enough, because the log is off
//! by default.

use std::io::Write;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};

use arc_swap::ArcSwapOption;

static IS_LOG_SHOWN: AtomicBool = AtomicBool::new(false);

/// Stops the printing, for a language whose log goes to stderr by default. Every line is logged too.
pub fn rely_on_log() {
    IS_LOG_SHOWN.store(true, Ordering::Relaxed);
}

/// Prints one line. Don't call this on the runtime's thread, because a full pipe blocks.
pub(crate) fn print(node: &str, message: &str) {
    if cfg!(not(simulation)) && !IS_LOG_SHOWN.load(Ordering::Relaxed) && !is_broken() {
        // Unlike eprintln!, this does not panic if the stream is closed.
        drop(std::io::stderr().write_all(format!("zkcoord: lock {node}: {message}\n").as_bytes()));
    }
}

/// The node and the message of each line that is still to be printed.
static DEFERRED: ArcSwapOption<Vec<(String, String)>> = ArcSwapOption::const_empty();

/// Queues a line for [`print_deferred`]. The exit of the process calls that too, whereas it drops pending callbacks.
pub(crate) fn defer(node: &str, message: &str) {
    DEFERRED.rcu(|lines| {
        let earlier = lines.iter().flat_map(|lines| lines.iter().cloned());
        Some(Arc::new(earlier.chain([(node.to_owned(), message.to_owned())]).collect()))
    });
}

/// Prints the queued lines. They leave the queue only afterwards, so that an exit waits for another thread that is printing them.
pub(crate) fn print_deferred() {
    if DEFERRED.load().is_none() {
        return;
    }
    let _printing = std::io::stderr().lock();
    let Some(printed) = DEFERRED.load_full() else { return };
    printed.iter().for_each(|(node, message)| print(node, message));
    DEFERRED.rcu(|lines| {
        let rest = lines.as_ref()?.get(printed.len()..)?;
        (!rest.is_empty()).then(|| Arc::new(rest.to_vec()))
    });
}

/// A warning that is printed only once in each process. A child of fork() is another process.
pub(crate) struct OnceEachProcess {
    printed_by: AtomicU32,
}

impl OnceEachProcess {
    pub(crate) const fn new() -> OnceEachProcess {
        OnceEachProcess { printed_by: AtomicU32::new(0) }
    }

    /// Like [`print()`], but only the first call in each process prints.
    pub(crate) fn print(&self, node: &str, message: &str) {
        let process = std::process::id();
        if self.printed_by.swap(process, Ordering::Relaxed) != process {
            print(node, message);
        }
    }
}

/// Returns whether stderr has lost its reader. A write would then raise SIGPIPE, which kills a C program.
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
