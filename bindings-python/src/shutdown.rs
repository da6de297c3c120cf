//! The end of the interpreter while other threads still run.
//!
//! The clients are closed then, and the error would make daemon threads that wait print a traceback, as the last output of
//! a program that ends normally. So such a thread gets the error after a delay, in which the process usually ends. It does
//! get the error, because somebody may wait for the thread to end.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc;
use std::time::Duration;

use pyo3::exceptions::{PyKeyboardInterrupt, PySystemExit};
use pyo3::prelude::*;
use zkcoord::{ErrorCode, Result};

use crate::log;
use crate::op::{Op, SLICE, none};

static HAS_BEGUN: AtomicBool = AtomicBool::new(false);

const DELAY: Duration = Duration::from_secs(3);

/// How long an exit waits for the warnings of the log, in case a callback of the program is stuck ahead of it.
const WARNING_DELAY: Duration = Duration::from_millis(500);

/// Begins the grace period of all running functions but `callers`. Returns the wait for them, if any is running.
#[pyfunction]
pub(crate) fn drain(callers: Vec<u64>) -> Option<Op> {
    zkcoord::drain_at_exit(&callers).map(|draining| Op::new(draining, None, none))
}

/// Closes all clients because the interpreter exits, and waits for the servers as long as the end of any process does. Only
/// `KeyboardInterrupt` ends the grace period.
#[pyfunction]
pub(crate) fn shut_down(py: Python<'_>) -> PyResult<()> {
    HAS_BEGUN.store(true, Ordering::Relaxed);
    let drained = wait_for_other_threads(py);
    if drained.is_err() {
        let _finished_below = py.detach(|| zkcoord::shutdown().timeout(Duration::ZERO).wait());
    }
    py.detach(|| zkcoord::close_at_exit(None));
    drained?;
    if log::is_passed() {
        py.detach(wait_for_warnings);
    }
    check_interrupt(py)
}

/// Gives the functions on other threads their grace period.
fn wait_for_other_threads(py: Python<'_>) -> PyResult<()> {
    let Some(mut draining) = zkcoord::drain_at_exit(&[zkcoord::thread_owner()]) else { return Ok(()) };
    while py.detach(|| draining.wait_for(SLICE)).is_none() {
        check_interrupt(py)?;
    }
    Ok(())
}

/// Waits for the callback thread, which may still have to log a warning, such as one that the close has just caused.
fn wait_for_warnings() {
    let (sender, receiver) = mpsc::channel::<()>();
    zkcoord::callback::dispatch(move || drop(sender));
    let _bounded = receiver.recv_timeout(WARNING_DELAY);
}

/// Runs the pending signal handlers, and fails only with `KeyboardInterrupt`. A process often gets SIGTERM twice, from its supervisor
/// and from a wrapper script, and the second must not cut a step short.
fn check_interrupt(py: Python<'_>) -> PyResult<()> {
    match py.check_signals() {
        Err(error) if error.is_instance_of::<PyKeyboardInterrupt>(py) => return Err(error),
        Err(error) if !error.is_instance_of::<PySystemExit>(py) => error.write_unraisable(py, None),
        _ => {}
    }
    Ok(())
}

/// The delay in seconds before this thread raises the error that its client is closed.
#[pyfunction]
pub(crate) fn closed_error_delay(py: Python<'_>) -> PyResult<f64> {
    let is_delayed = HAS_BEGUN.load(Ordering::Relaxed) && !on_main_thread(py)?;
    Ok(if is_delayed { DELAY.as_secs_f64() } else { 0.0 })
}

/// Sleeps for that delay if the outcome is that error.
pub(crate) fn delay_closed_error<T>(py: Python<'_>, outcome: &Result<T>) -> PyResult<()> {
    let is_closed = matches!(outcome, Err(error) if error.code() == ErrorCode::Closed);
    if is_closed && closed_error_delay(py)? > 0.0 {
        py.detach(|| std::thread::sleep(DELAY));
    }
    Ok(())
}

/// Returns whether this is the main thread, on which signals are handled and the interpreter exits.
pub(crate) fn on_main_thread(py: Python<'_>) -> PyResult<bool> {
    let threading = py.import("threading")?;
    let main = threading.call_method0("main_thread")?.getattr("ident")?;
    threading.call_method0("get_ident")?.eq(main)
}
