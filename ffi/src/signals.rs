//! Keeps the program's signals away from zkcoord's threads.
//!
//! 1. A thread starts with all signals blocked, except for faults and the profiler's. Its parent blocks them while it creates the
//!    thread, so that none can arrive in between.
//! 2. A callback runs with the mask that its thread would have had without step 1. A process that it starts inherits the mask, and
//!    would otherwise ignore SIGTERM. No fork handler could prevent that, because `system` and `posix_spawn` run none.
//! 3. A thread that is older than the first connection, such as that of the log, adds the signals that were blocked when the
//!    program connected. So the order in which a program sets up its log and its signals does not matter.
//! 4. A signal that is pending when a callback starts stays blocked, because it is waiting for one of the program's threads.

use std::cell::Cell;
use std::ffi::c_int;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};
use std::{io, mem, process, ptr};

use libc::{SIGABRT, SIGBUS, SIGFPE, SIGILL, SIGPROF, SIGSEGV, SIGSYS, SIGTRAP, sigset_t};
use zkcoord_core::callback::{Body, Spawn, ThreadHooks};

/// A set of signals, with one bit for each.
type Signals = u64;

/// Crash handlers and profilers need these signals on the thread that caused them.
const SYNCHRONOUS: [c_int; 8] = [SIGABRT, SIGBUS, SIGFPE, SIGILL, SIGPROF, SIGSEGV, SIGSYS, SIGTRAP];

/// Apple's functions do not check that a signal exists.
const LAST_SIGNAL: c_int = if cfg!(target_vendor = "apple") { 31 } else { 64 };

/// The id of the process that has connected, so that a child of fork() has a first connection of its own.
static CONNECTED_PROCESS: AtomicU32 = AtomicU32::new(0);
static BLOCKED_AT_CONNECT: AtomicU64 = AtomicU64::new(0);

thread_local! {
    /// `None` on the program's threads and during a callback, where the thread's actual mask is the program's.
    static PROGRAM_MASK: Cell<Option<ProgramMask>> = const { Cell::new(None) };
}

/// The mask for the callbacks of one thread (steps 2 and 3).
#[derive(Clone, Copy)]
struct ProgramMask {
    inherited: Signals,
    precedes_connect: bool,
}

/// Applies these rules to all threads that start from now on.
pub(crate) fn install_hooks() {
    ThreadHooks { spawn, call }.install();
}

/// Records the caller's mask if this is the first connection of the process (step 3).
pub(crate) fn note_connect() {
    if CONNECTED_PROCESS.swap(process::id(), Ordering::Relaxed) != process::id() {
        BLOCKED_AT_CONNECT.store(blocked(), Ordering::Relaxed);
    }
}

fn spawn(body: Body, spawn: Spawn<'_>) -> io::Result<()> {
    let mask = PROGRAM_MASK.get().unwrap_or_else(|| ProgramMask {
        inherited: blocked(),
        precedes_connect: CONNECTED_PROCESS.load(Ordering::Relaxed) != process::id(),
    });
    let synchronous: Signals = SYNCHRONOUS.into_iter().map(bit).sum();
    let _restore = MaskGuard::set(mask.inherited | !synchronous);
    spawn(Box::new(move || {
        PROGRAM_MASK.set(Some(mask));
        body();
    }))
}

fn call(callback: Body) {
    let _restore = PROGRAM_MASK.get().map(|mask| {
        let at_connect = if mask.precedes_connect { BLOCKED_AT_CONNECT.load(Ordering::Relaxed) } else { 0 };
        MaskGuard::set(mask.inherited | at_connect | pending())
    });
    callback();
}

/// Replaces the thread's signal mask, and clears its `PROGRAM_MASK`, until it is dropped.
struct MaskGuard(sigset_t, Option<ProgramMask>);

impl MaskGuard {
    fn set(signals: Signals) -> MaskGuard {
        let mut set = empty_set();
        for signal in (1..=LAST_SIGNAL).filter(|&signal| signals & bit(signal) != 0) {
            // SAFETY: the set is initialized. The call refuses the signals that the C library reserves.
            unsafe { libc::sigaddset(&raw mut set, signal) };
        }
        MaskGuard(swap_mask(Some(&set)), PROGRAM_MASK.take())
    }
}

impl Drop for MaskGuard {
    fn drop(&mut self) {
        swap_mask(Some(&self.0));
        PROGRAM_MASK.set(self.1);
    }
}

/// Returns the thread's mask, and replaces it if a new one is given.
fn swap_mask(new: Option<&sigset_t>) -> sigset_t {
    let mut old = empty_set();
    // SAFETY: both sets outlive the call, and the first may be NULL.
    unsafe { libc::pthread_sigmask(libc::SIG_SETMASK, new.map_or(ptr::null(), ptr::from_ref), &raw mut old) };
    old
}

fn blocked() -> Signals {
    members(&swap_mask(None))
}

fn pending() -> Signals {
    let mut set = empty_set();
    // SAFETY: the set outlives the call.
    unsafe { libc::sigpending(&raw mut set) };
    members(&set)
}

fn members(set: &sigset_t) -> Signals {
    // SAFETY: the set is initialized.
    (1..=LAST_SIGNAL).filter(|&signal| unsafe { libc::sigismember(set, signal) } == 1).map(bit).sum()
}

fn empty_set() -> sigset_t {
    // SAFETY: a set consists of integers, and outlives the call.
    unsafe {
        let mut set = mem::zeroed();
        libc::sigemptyset(&raw mut set);
        set
    }
}

fn bit(signal: c_int) -> Signals {
    1 << (signal - 1)
}
