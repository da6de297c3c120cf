//! The guard, which holds a lock.

use std::ffi::{CString, c_char, c_void};
use std::ops::Deref;
use std::sync::Arc;

use zkcoord_core::{Guard, OnceRun};

use crate::error::zkcoord_error;
use crate::exported::exported;
use crate::into_c::IntoC;
use crate::op::{zkcoord_destroy_fn, zkcoord_done_fn};
use crate::panic::run_infallible;
use crate::pointer::{free, given, given_mut, handle};
use crate::status::zkcoord_status;
use crate::subscription::{subscribe, zkcoord_subscription};
use crate::text::{owned, slice, text};
use crate::time::{duration, milliseconds, timed};

/// A held lock, until it is released, freed or lost. A guard can also hold several locks, or permits of a semaphore.
///
/// A lock is lost if its session ends, or if someone deletes its node. It is also lost if no server has confirmed the session
/// for too long, and the program checks the guard or listens for its loss before one does. A loss is final. Except after a
/// deletion, the guard reports it before the server can grant the lock to another client.
pub struct zkcoord_guard {
    guard: Holder,
    /// Every node with its token.
    tokens: Vec<(CString, u64)>,
}

/// The owner of core's guard.
enum Holder {
    Lock(Guard),
    /// The run of a job, which the turn may own too.
    Run(Arc<OnceRun>),
    /// A shard or a leadership, which a piece of work may own too.
    Work(Option<u32>, Arc<Guard>),
}

/// Called when an operation that acquires a lock or permits has completed. The callee owns the guard, which is NULL
/// after a failure and if a try found the lock taken.
pub type zkcoord_guard_fn = Option<
    unsafe extern "C" fn(
        status: zkcoord_status,
        guard: *mut zkcoord_guard,
        error: *const zkcoord_error,
        user_data: *mut c_void,
    ),
>;

/// Returns the fencing token, which is larger than those of all earlier holders; 0 for NULL. Pass it along with every
/// write, and let the receiver refuse a token that is smaller than one it has already seen. Some guards of one client share a
/// token: docs/guarantees.md lists them. A read/write lock needs two numbers instead, as docs/lost-locks.md shows.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_guard_token(guard: Option<&zkcoord_guard>) -> u64 {
    guard.map_or(0, |guard| guard.guard.token())
}

/// Returns the scheduled time of a job's run, in milliseconds since 1970. A retry has the time of the run that failed, and a
/// triggered run that of the run that it repeats. Returns 0 for a job without a schedule or a period, for other guards, and for
/// NULL.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_guard_due(guard: Option<&zkcoord_guard>) -> i64 {
    guard.and_then(|guard| guard.guard.due()).map_or(0, crate::time::since_1970)
}

/// Returns the scheduled time of the job's last successful run, in milliseconds since 1970, so that this run can make up for the
/// times in between. Returns 0 if there is none, if it is not known, and wherever zkcoord_guard_due() does.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_guard_last_success_due(guard: Option<&zkcoord_guard>) -> i64 {
    guard.and_then(|guard| guard.guard.last_success_due()).map_or(0, crate::time::since_1970)
}

/// Returns the number of the shard that the guard holds; -1 for other guards and for NULL.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_guard_shard(guard: Option<&zkcoord_guard>) -> i64 {
    match guard {
        Some(zkcoord_guard { guard: Holder::Work(Some(shard), _), .. }) => (*shard).into(),
        _ => -1,
    }
}

/// Returns the path of the lock's node, below the client's chroot, or of the first one if there are several; NULL for
/// NULL. Valid until the guard is freed.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_guard_node(guard: Option<&zkcoord_guard>) -> *const c_char {
    zkcoord_guard_node_at(guard, 0)
}

/// Returns the number of nodes of the guard, each of which has a token: one per lock of a multi mutex, in the order of
/// the paths; one per permit of a semaphore; otherwise 1. Returns 0 for NULL.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_guard_token_count(guard: Option<&zkcoord_guard>) -> usize {
    guard.map_or(0, |guard| guard.tokens.len())
}

/// Returns the fencing token of the guard's node at `index`; 0 for NULL and if `index` is out of range. A token fences
/// only what its own lock protects, so compare only tokens of the same path.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_guard_token_at(guard: Option<&zkcoord_guard>, index: usize) -> u64 {
    guard.and_then(|guard| guard.tokens.get(index)).map_or(0, |(_, token)| *token)
}

exported! {
    /// Stores the fencing token of the guard's lock at `path` in `*out`. Each lock of a multi mutex has its own, and
    /// zkcoord_guard_token() fences only the path that sorts first.
    ///
    /// Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if the guard holds no mutex or read/write lock at `path`.
    fn zkcoord_guard_token_of(guard: Option<&zkcoord_guard>, path: *const c_char) -> u64 {
        // SAFETY: borrowed for the call.
        given("guard", guard)?.guard.token_of(unsafe { text("path", path) }?)?
    }
}

/// Returns the path of the guard's node at `index`, below the client's chroot; NULL for NULL and if `index` is out of
/// range. Valid until the guard is freed.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_guard_node_at(guard: Option<&zkcoord_guard>, index: usize) -> *const c_char {
    guard.and_then(|guard| guard.tokens.get(index)).map_or(std::ptr::null(), |(node, _)| node.as_ptr())
}

/// Returns whether the lock is certainly held at this moment; false for NULL and in a child of fork(). Sends no
/// request.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_guard_is_held(guard: Option<&zkcoord_guard>) -> bool {
    run_infallible(false, || guard.is_some_and(|guard| guard.guard.is_held()))
}

exported! {
    /// Checks that the lock is certainly held at this moment. Sends no request.
    ///
    /// Fails with ZKCOORD_STATUS_LOCK_LOST if the lock is no longer held, or may no longer be; the message gives the
    /// reason.
    #[must_use]
    fn zkcoord_guard_check(guard: Option<&zkcoord_guard>) {
        given("guard", guard)?.guard.check()?;
    }
}

/// Returns for how many more milliseconds the lock is certainly held if no server answers from now on; 0 if it is no
/// longer held, for NULL and in a child of fork(). Sends no request.
///
/// While servers commit writes promptly, it stays between 3/8 and 5/8 of the session timeout. When it reaches 0, the
/// lock is lost. The deletion of the lock's node by someone else is not announced in this way.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_guard_lease_remaining(guard: Option<&zkcoord_guard>) -> i64 {
    let remaining = |guard: &zkcoord_guard| guard.guard.lease_remaining().map_or(0, milliseconds);
    run_infallible(0, || guard.map_or(0, remaining))
}

exported! {
    /// Gives the lock up when it has been held for `limit_ms` milliseconds from now on, even if the program hangs. The
    /// guard is then lost, which is reported first; soon after, other clients can acquire the lock. The last call counts.
    /// Sends no request.
    ///
    /// Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `limit_ms` is negative.
    fn zkcoord_guard_max_hold(guard: Option<&zkcoord_guard>, limit_ms: i64) {
        given("guard", guard)?.guard.max_hold(duration("limit", limit_ms)?)?;
    }
}

/// Calls `fn(user_data)` once when the lock is lost: soon, if it is lost already; never, if it is released or freed first.
/// It runs on a thread that no other callback keeps busy. May be called several times.
///
/// Returns a new subscription; see "Callbacks" above. Once that has ended, `fn` no longer counts as listening for the loss.
/// The subscription does not keep the lock held.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn zkcoord_guard_subscribe_lost(
    guard: Option<&zkcoord_guard>,
    r#fn: Option<unsafe extern "C" fn(user_data: *mut c_void)>,
    user_data: *mut c_void,
    destroy: zkcoord_destroy_fn,
    subscription: *mut *mut zkcoord_subscription,
    err: *mut *mut zkcoord_error,
) -> zkcoord_status {
    subscribe(r#fn, user_data, destroy, subscription, err, |function, listener| {
        given("guard", guard)?.guard.subscribe_lost(move |_loss| listener.call(function))
    })
}

/// Returns whether another client has asked for the release of the lock, with zkcoord_client_request_revoke() or
/// Curator's Revoker; false for NULL and in a child of fork(). The lock stays held, and the holder decides.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_guard_is_revoke_requested(guard: Option<&zkcoord_guard>) -> bool {
    run_infallible(false, || guard.is_some_and(|guard| guard.guard.is_revoke_requested().unwrap_or(false)))
}

/// Calls `fn(user_data)` once when another client asks for the release of the lock: soon, if that has happened already;
/// never, if the lock is released, freed or lost first. May be called several times. Returns a new subscription; see
/// "Callbacks" above.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn zkcoord_guard_subscribe_revoke(
    guard: Option<&zkcoord_guard>,
    r#fn: Option<unsafe extern "C" fn(user_data: *mut c_void)>,
    user_data: *mut c_void,
    destroy: zkcoord_destroy_fn,
    subscription: *mut *mut zkcoord_subscription,
    err: *mut *mut zkcoord_error,
) -> zkcoord_status {
    subscribe(r#fn, user_data, destroy, subscription, err, |function, listener| {
        given("guard", guard)?.guard.subscribe_revoke(move || listener.call(function))
    })
}

exported! {
    /// Sets the data of the node at `path`, below the client's chroot, on two conditions, which the server itself
    /// checks: the lock is still held, and the node is at `version`, unless that is -1. Copies `data`. Blocks until the
    /// server has answered.
    ///
    /// Fails with ZKCOORD_STATUS_LOCK_LOST if the lock's node is gone, and with ZKCOORD_STATUS_INVALID_ARGUMENT if
    /// there is no node at `path` or it is at another version; nothing is written then. Fails with
    /// ZKCOORD_STATUS_INDETERMINATE if the connection was lost or the timeout expired after the write was sent, and
    /// with ZKCOORD_STATUS_NOT_AUTHORIZED or ZKCOORD_STATUS_QUOTA if the server refuses.
    fn zkcoord_guard_set_data(
        guard: Option<&zkcoord_guard>,
        path: *const c_char,
        data: *const u8,
        len: usize,
        version: i32,
        timeout_ms: i64
    ) {
        let guard = &given("guard", guard)?.guard;
        // SAFETY: borrowed for the call.
        let (path, data) = unsafe { (text("path", path)?, slice("data", data, len)?) };
        timed(guard.set_data(path, data, unless_any(version)), timeout_ms)
    }
    async fn zkcoord_guard_set_data_async(done: zkcoord_done_fn);
}

exported! {
    /// Creates a persistent node at `path` with `data`, on condition that the lock is still held.
    ///
    /// Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if the node already exists or its parent does not exist. Otherwise as
    /// zkcoord_guard_set_data().
    fn zkcoord_guard_create(
        guard: Option<&zkcoord_guard>,
        path: *const c_char,
        data: *const u8,
        len: usize,
        timeout_ms: i64
    ) {
        let guard = &given("guard", guard)?.guard;
        // SAFETY: borrowed for the call.
        let (path, data) = unsafe { (text("path", path)?, slice("data", data, len)?) };
        timed(guard.create(path, data), timeout_ms)
    }
    async fn zkcoord_guard_create_async(done: zkcoord_done_fn);
}

exported! {
    /// Deletes the node at `path`, on condition that the lock is still held, and that the node is at `version`, unless
    /// that is -1.
    ///
    /// Fails with ZKCOORD_STATUS_INVALID_ARGUMENT also if the node has children. Otherwise as zkcoord_guard_set_data().
    fn zkcoord_guard_delete(
        guard: Option<&zkcoord_guard>,
        path: *const c_char,
        version: i32,
        timeout_ms: i64
    ) {
        let guard = &given("guard", guard)?.guard;
        // SAFETY: borrowed for the call.
        let path = unsafe { text("path", path) }?;
        timed(guard.delete(path, unless_any(version)), timeout_ms)
    }
    async fn zkcoord_guard_delete_async(done: zkcoord_done_fn);
}

exported! {
    /// Releases the lock, and blocks until the server has confirmed it. May be called more than once. It stops waiting
    /// when the lease ends. The guard must still be freed. After an outage, a lost lock stays until its guard is released or freed.
    ///
    /// Fails with ZKCOORD_STATUS_TIMEOUT if the server does not confirm it in time; the release continues in the
    /// background. Fails with ZKCOORD_STATUS_LOCK_LOST if no check or callback has reported that the session has expired, the node
    /// was deleted, max_hold has passed, or no server has answered for a session timeout; the guard is released all the same.
    fn zkcoord_guard_release(guard: *mut zkcoord_guard, timeout_ms: i64) {
        // SAFETY: borrowed for the call.
        timed(unsafe { given_mut("guard", guard) }?.guard.release(), timeout_ms)
    }
    async fn zkcoord_guard_release_async(done: zkcoord_done_fn);
}

/// Takes ownership of the guard, frees it, and releases its lock in the background. NULL is allowed. In a child of
/// fork(), the lock stays with the parent.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_guard_free(guard: Option<Box<zkcoord_guard>>) {
    free(guard);
}

impl Deref for Holder {
    type Target = Guard;

    fn deref(&self) -> &Guard {
        match self {
            Holder::Lock(guard) => guard,
            Holder::Work(_, guard) => guard,
            Holder::Run(run) => run.guard(),
        }
    }
}

impl From<Arc<OnceRun>> for zkcoord_guard {
    fn from(run: Arc<OnceRun>) -> zkcoord_guard {
        zkcoord_guard::of(Holder::Run(run))
    }
}

impl zkcoord_guard {
    pub(crate) fn of_work(shard: Option<u32>, guard: Arc<Guard>) -> zkcoord_guard {
        zkcoord_guard::of(Holder::Work(shard, guard))
    }

    fn of(guard: Holder) -> zkcoord_guard {
        // This fails only in a child of fork(), where nothing is acquired.
        let tokens = guard.tokens().unwrap_or_default();
        zkcoord_guard { tokens: tokens.iter().map(|(node, token)| (owned(node), *token)).collect(), guard }
    }
}

impl IntoC for Guard {
    type C = *mut zkcoord_guard;

    fn into_c(self) -> *mut zkcoord_guard {
        handle(zkcoord_guard::of(Holder::Lock(self)))
    }
}

impl IntoC for Option<Guard> {
    type C = *mut zkcoord_guard;

    fn into_c(self) -> *mut zkcoord_guard {
        self.map_or(std::ptr::null_mut(), Guard::into_c)
    }
}

/// A shard, unless its worker has left.
impl IntoC for Option<(u32, Guard)> {
    type C = *mut zkcoord_guard;

    fn into_c(self) -> *mut zkcoord_guard {
        self.map_or(std::ptr::null_mut(), |(shard, guard)| {
            handle(zkcoord_guard::of_work(Some(shard), guard.into()))
        })
    }
}

/// Converts a version argument: in C, -1 means any version.
fn unless_any(version: i32) -> Option<i32> {
    Some(version).filter(|version| *version != -1)
}
