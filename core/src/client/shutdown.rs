//! Closes all clients when the process exits, so that their locks are freed at once rather than a session timeout later.
//!
//! 1. Every client registers here when it has connected.
//! 2. When the process exits, no further callback starts, because the objects that it uses may already be destroyed.
//! 3. Running functions get their grace period (`work/running.rs`), except those of the exiting thread, which will never continue,
//!    and those that have lost their lock, which must not.
//! 4. All clients are closed at the same time, including dropped ones whose close is still under way.
//! 5. The process waits for that, but no longer than half a second. Half of this time is left for the release of the locks if the
//!    flush of striped counters takes longer.
//! 6. Other threads keep running meanwhile. Their calls block rather than fail because of the close, since an exception would
//!    abort the process.
//!
//! Python and Node close their clients earlier, while their own exit handlers run; then nothing is left to do here. A child of
//! fork() closes its own clients only.

use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwapOption;
use futures_util::future::join_all;
use zkcoord_at_exit::at_exit;

use super::close::{WeakClient, close_all, drain, grace};
use crate::error::ErrorCode;
use crate::locks::thread_owner;
use crate::op::Op;
use crate::runtime::{Runtime, callback};
use crate::util::time::Instant;
use crate::work::running::{EXIT_DELAY, Function, Kind, Running};

/// How long an exiting process waits for the servers to release its locks.
const EXIT_TIMEOUT: Duration = Duration::from_millis(500);

/// The clients of this process, and perhaps some of its parent. Lock-free, so that a fork by one thread cannot leave the child
/// with a lock that another thread held.
pub(super) static CLIENTS: ArcSwapOption<Vec<WeakClient>> = ArcSwapOption::const_empty();

static EXIT: ArcSwapOption<Exit> = ArcSwapOption::const_empty();

/// The state of a process exit that has begun.
struct Exit {
    thread: u64,
    running: Vec<Arc<Running>>,
    /// When errors are no longer held back.
    until: Instant,
}

/// Registers the client to be closed at the end of the process.
pub(super) fn register(client: WeakClient) {
    CLIENTS.rcu(|clients| {
        let clients = clients.iter().flat_map(|clients| clients.iter());
        let open = clients.filter(|client| client.is_open()).chain([&client]);
        Some(Arc::new(open.cloned().collect::<Vec<_>>()))
    });
    at_exit(end_process);
    #[cfg(feature = "testing")]
    zkcoord_memory_server::set_expiry_hook(super::expiry::before_expiry);
}

/// Closes all clients of the process at the same time, as [`Client::close`](crate::Client::close) does.
///
/// A program that returns from `main` or calls [`std::process::exit`] does so by itself, and waits half a second at most for the servers.
/// Call this function to wait longer, to learn of errors, or before the process ends in another way. Inside the function of a leader,
/// shard or job, it returns while that client is still open, and the session ends with the function or at the exit.
///
/// # Errors
/// Those of [`Client::close`](crate::Client::close). All clients are closed in any case.
///
/// # Cancel safety
/// As for [`Client::close`](crate::Client::close).
///
/// # Examples
/// ```no_run
/// # use std::time::Duration;
/// fn main() -> zkcoord::Result<()> {
///     // ... the program ...
///     zkcoord::shutdown().timeout(Duration::from_secs(5)).wait()
/// }
/// ```
pub fn shutdown() -> Op<()> {
    // Leave the clients registered, because if the caller is a running function, the exit may have to finish their close.
    close_all(CLIENTS.load().iter().flat_map(|clients| clients.iter()).filter(|it| it.is_open()).cloned())
}

/// Closes these clients, or all clients of the process, blocking no longer than a process exit would. Meant for the exit handlers
/// of other languages, which run on any thread and cannot report errors.
///
/// # Examples
/// ```no_run
/// zkcoord::close_at_exit(None);
/// ```
pub fn close_at_exit(clients: Option<Vec<WeakClient>>) {
    let clients = clients.unwrap_or_else(take_open);
    if let Some((mut draining, grace)) =
        draining(&clients, |function| function.thread == Some(thread_owner()))
    {
        let _bounded = draining.wait_anywhere(grace + EXIT_TIMEOUT);
    }
    let half = EXIT_TIMEOUT / 2;
    // Call it twice: if the first call times out, the second waits for the close that the first has begun.
    for _ in 0..2 {
        if clients.is_empty()
            || close_all(clients.clone())
                .timeout(half)
                .wait_anywhere(half)
                .is_some_and(|outcome| outcome.is_ok())
        {
            return;
        }
    }
    tracing::warn!(
        "no server confirmed the close before the process ended; its locks may stay until its session expires"
    );
}

/// Gives the running functions of all clients their grace period, except those of these owners or threads. For exit handlers that
/// handle signals or run greenlets while they wait. Returns `None` if none is running.
#[doc(hidden)]
pub fn drain_at_exit(owners: &[u64]) -> Option<Op<()>> {
    let is_blocked =
        |it: &Function| owners.iter().any(|&owner| it.owner == owner || it.thread == Some(owner));
    let (draining, _) = draining(&CLIENTS.load_full()?, is_blocked)?;
    Some(draining)
}

/// Starts the grace period (step 3). Returns an operation that waits for it and its longest duration, or `None` if nothing is
/// running.
fn draining(clients: &[WeakClient], is_blocked: impl Fn(&Function) -> bool) -> Option<(Op<()>, Duration)> {
    let mut busy: Vec<_> = clients.iter().filter_map(WeakClient::context).collect();
    // Don't wait for a bare guard that an earlier close has granted, because it may belong to the exiting thread.
    let is_exempt = |it: &Function| is_blocked(it) || it.has_lost_its_lock() || it.kind == Kind::Bare;
    busy.retain(|context| context.shared::<Running>().begin_drain(context, is_exempt));
    let slowest = busy.iter().max_by_key(|context| grace(context))?.clone();
    let draining = Op::new(slowest.runtime(), |_| async move {
        join_all(busy.iter().map(|context| drain(context, grace(context)))).await;
        Ok(())
    });
    Some((draining, grace(&slowest)))
}

fn take_open() -> Vec<WeakClient> {
    let clients = CLIENTS.swap(None);
    clients.iter().flat_map(|clients| clients.iter()).filter(|client| client.is_open()).cloned().collect()
}

/// Blocks a call that is about to fail with `code` if another thread is exiting the process (step 6). Code that the exit waits
/// for is not blocked, so that it still learns of a lost lock, on any of its threads.
#[doc(hidden)]
pub fn hold_back_at_exit(code: ErrorCode) {
    let Some(exit) = EXIT.load_full().filter(|exit| exit.thread != thread_owner()) else { return };
    let is_awaited = |running: &Arc<Running>| match code {
        ErrorCode::Closed => running.includes(&[thread_owner()]),
        _ => !running.is_idle(),
    };
    if !exit.running.iter().any(is_awaited)
        && let Ok(runtime) = Runtime::get()
    {
        let never = &mut Op::<()>::new(&runtime, |_| std::future::pending());
        never.wait_for(exit.until.saturating_duration_since(Instant::now()));
    }
}

fn end_process() {
    callback::stop();
    let (clients, mut running, mut longest) = (take_open(), Vec::new(), Duration::ZERO);
    for context in clients.iter().filter_map(WeakClient::context) {
        let code = context.shared::<Running>();
        code.note_exit();
        if !code.is_idle() {
            longest = longest.max(grace(&context));
        }
        running.push(code);
    }
    if !running.is_empty() {
        let until = Instant::now() + longest + EXIT_DELAY;
        EXIT.store(Some(Arc::new(Exit { thread: thread_owner(), running, until })));
    }
    close_at_exit(Some(clients));
}
