//! The mutex that its owner may acquire several times.

use std::ffi::c_char;

use zkcoord_core::ReentrantMutex;

use super::acquire_options::zkcoord_acquire_options;
use super::guard::{zkcoord_guard, zkcoord_guard_fn};
use super::mutex_options::{with_scheme, zkcoord_mutex_options};
use super::queue::{zkcoord_queue, zkcoord_queue_fn};
use crate::client::zkcoord_client;
use crate::exported::exported;
use crate::owner::Owner;
use crate::pointer::{free, given, handle};
use crate::stats::zkcoord_stats;
use crate::text::text;
use crate::time::timed;

/// A mutual exclusion lock that its owner may acquire several times. The owner is the thread that calls
/// zkcoord_reentrant_mutex_acquire(). While it holds the lock it can acquire it again at once, without any request,
/// through any zkcoord_reentrant_mutex of the same client and path. These guards share one node and one token. The lock
/// is released when the last of them is released or freed, by any thread; until then the owner stays the owner.
///
/// Asynchronous calls exclude each other, also on one thread: each is an owner of its own, unless
/// zkcoord_mutex_options_set_owner() or zkcoord_set_thread_owner() names the owner.
///
/// Re-entering a lost lock fails with ZKCOORD_STATUS_LOCK_LOST. Once the owner knows of the loss, its next acquire queues
/// again. For other owners it behaves like a zkcoord_mutex.
pub struct zkcoord_reentrant_mutex {
    mutex: ReentrantMutex,
    owner: Owner,
}

exported! {
    /// Creates a reentrant mutex at `path`, an absolute znode path below the client's chroot. Sends no request. Borrows
    /// both for the call. Returns a new reentrant mutex; free it with zkcoord_reentrant_mutex_free().
    ///
    /// Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `path` is invalid.
    fn zkcoord_reentrant_mutex_new(
        client: Option<&zkcoord_client>,
        path: *const c_char
    ) -> *mut zkcoord_reentrant_mutex;

    /// Creates a reentrant mutex as zkcoord_reentrant_mutex_new() does, with options, which it borrows for the call;
    /// NULL means the defaults.
    fn zkcoord_reentrant_mutex_new_with_options(options: Option<&zkcoord_mutex_options>) {
        let client = given("client", client)?;
        // SAFETY: borrowed for the call.
        let mutex = client.0.reentrant_mutex(unsafe { text("path", path) }?);
        zkcoord_mutex_options::refuse_handoff(options)?;
        let mutex = with_scheme!(mutex, options);
        mutex.path()?;
        handle(zkcoord_reentrant_mutex { mutex, owner: zkcoord_mutex_options::owner(options) })
    }
}

exported! {
    /// Acquires the lock, and blocks until this thread holds it. Returns at once if the thread already holds it.
    /// Returns a new guard; free it with zkcoord_guard_free(), which releases this acquisition of the lock.
    ///
    /// Fails with ZKCOORD_STATUS_WOULD_DEADLOCK also if this thread holds a lock at the path through a zkcoord_rw_lock
    /// of the same client. Waits for a lock that the thread holds through a zkcoord_mutex, because that has no owner.
    /// Otherwise as zkcoord_mutex_acquire().
    #[must_use]
    fn zkcoord_reentrant_mutex_acquire(
        mutex: Option<&zkcoord_reentrant_mutex>,
        timeout_ms: i64
    ) -> *mut zkcoord_guard {
        timed(given("mutex", mutex)?.for_owner().acquire(), timeout_ms)
    }
    /// `done` receives the new guard.
    async fn zkcoord_reentrant_mutex_acquire_async(done: zkcoord_guard_fn);
}

exported! {
    /// Acquires the lock as zkcoord_reentrant_mutex_acquire() does, with options, which it borrows for the call; NULL means the
    /// defaults.
    #[must_use]
    fn zkcoord_reentrant_mutex_acquire_with_options(
        mutex: Option<&zkcoord_reentrant_mutex>,
        timeout_ms: i64,
        options: Option<&zkcoord_acquire_options>
    ) -> *mut zkcoord_guard {
        let mutex = given("mutex", mutex)?.for_owner();
        timed(zkcoord_acquire_options::start(options, || mutex.acquire(), || mutex.try_acquire()), timeout_ms)
    }
    /// `done` receives the new guard.
    async fn zkcoord_reentrant_mutex_acquire_with_options_async(done: zkcoord_guard_fn);
}

exported! {
    /// Reads the queue of the lock as zkcoord_mutex_inspect() does. A lock that a thread has acquired several times
    /// appears once.
    fn zkcoord_reentrant_mutex_inspect(
        mutex: Option<&zkcoord_reentrant_mutex>,
        timeout_ms: i64
    ) -> *mut zkcoord_queue {
        timed(given("mutex", mutex)?.mutex.inspect(), timeout_ms)
    }
    /// `done` receives the new queue.
    async fn zkcoord_reentrant_mutex_inspect_async(done: zkcoord_queue_fn);
}

exported! {
    /// Returns new statistics as zkcoord_mutex_stats() does; free them with zkcoord_stats_free().
    fn zkcoord_reentrant_mutex_stats(mutex: Option<&zkcoord_reentrant_mutex>) -> *mut zkcoord_stats {
        let mutex = &given("mutex", mutex)?.mutex;
        mutex.path()?; // fails in a child of fork()
        handle(zkcoord_stats(mutex.stats()))
    }
}

/// Takes ownership of the reentrant mutex and frees it. NULL is allowed. Its guards stay valid.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_reentrant_mutex_free(mutex: Option<Box<zkcoord_reentrant_mutex>>) {
    free(mutex);
}

impl zkcoord_reentrant_mutex {
    /// Returns the mutex with the owner set for which this call acquires it.
    fn for_owner(&self) -> ReentrantMutex {
        self.mutex.clone().owned_by(self.owner.id())
    }
}
