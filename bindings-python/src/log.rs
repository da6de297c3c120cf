//! The log of the core, for Python's module `logging`.

use std::sync::atomic::{AtomicU32, Ordering};

use pyo3::prelude::*;
use zkcoord::log::{self, Level};

use crate::callback;

/// The process whose log is passed on. A child of `fork()` needs another callback thread.
static PROCESS: AtomicU32 = AtomicU32::new(0);

/// Calls `callback(level, line)` with every line of the log from now on, with the levels of `logging`. Only the first call
/// in a process counts.
#[pyfunction]
pub(crate) fn pass_log_to(callback: Py<PyAny>) {
    let process = std::process::id();
    if PROCESS.swap(process, Ordering::Relaxed) == process {
        return;
    }
    zkcoord::rely_on_log();
    // This fails if the system cannot start a thread. Connecting then fails with that reason.
    let _passed = log::set(Level::Debug, move |level, line| callback::call(&callback, (number(level), line)));
}

/// Returns whether this process passes its log on, which it does once it has connected.
pub(crate) fn is_passed() -> bool {
    PROCESS.load(Ordering::Relaxed) == std::process::id()
}

fn number(level: Level) -> u8 {
    match level {
        Level::Error => 40,
        Level::Warn => 30,
        Level::Info => 20,
        Level::Debug => 10,
    }
}
