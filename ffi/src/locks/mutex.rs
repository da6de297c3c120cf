//! The mutual exclusion lock.

use std::ffi::c_char;

use zkcoord_core::{Error, Mutex};

use super::acquire_options::zkcoord_acquire_options;
use super::guard::{zkcoord_guard, zkcoord_guard_fn};
use super::mutex_options::zkcoord_mutex_options;
use super::queue::{zkcoord_queue, zkcoord_queue_fn};
use crate::client::zkcoord_client;
use crate::exported::exported;
use crate::owner::Owner;
use crate::pointer::{free, given, handle};
use crate::stats::zkcoord_stats;
use crate::text::text;
use crate::time::timed;

/// A mutual exclusion lock: at most one holder among all clients of the ensemble, granted in order of arrival. It is
/// not reentrant: a second acquire waits for the first guard, even in the same thread. Its guard does not belong to a
/// thread: any thread may release it. See zkcoord_reentrant_mutex for the reentrant kind.
///
/// The two sides of a read/write lock also have this type; see zkcoord_rw_lock for their differences.
pub struct zkcoord_mutex {
    mutex: Mutex,
    owner: Owner,
    is_side: bool,
}

exported! {
    /// Creates a mutex at `path`, an absolute znode path below the client's chroot. Sends no request. Borrows both for
    /// the call. Returns a new mutex; free it with zkcoord_mutex_free().
    ///
    /// Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `path` is invalid.
    fn zkcoord_mutex_new(client: Option<&zkcoord_client>, path: *const c_char) -> *mut zkcoord_mutex;

    /// Creates a mutex as zkcoord_mutex_new() does, with options, which it borrows for the call; NULL means the
    /// defaults.
    fn zkcoord_mutex_new_with_options(options: Option<&zkcoord_mutex_options>) {
        let client = given("client", client)?;
        // SAFETY: borrowed for the call.
        let mutex = client.0.mutex(unsafe { text("path", path) }?);
        zkcoord_mutex::new_handle(zkcoord_mutex_options::apply(options, mutex), zkcoord_mutex_options::owner(options), false)?
    }
}

exported! {
    /// Acquires the lock, and blocks until it is held. Returns a new guard; free it with zkcoord_guard_free(), which
    /// releases the lock.
    ///
    /// Fails with ZKCOORD_STATUS_TIMEOUT if `timeout_ms` expires first. No lock is held then, and no node is left
    /// behind. So a timeout of 0 tries once, and zkcoord_error_is_unreachable() tells a slow server from a taken lock.
    ///
    /// Fails with ZKCOORD_STATUS_WOULD_DEADLOCK if this thread holds another kind of lock at the path with the same client,
    /// other than a zkcoord_mutex. Otherwise it waits, even for itself. Fails with ZKCOORD_STATUS_NOT_AUTHORIZED, ZKCOORD_STATUS_QUOTA or
    /// ZKCOORD_STATUS_SEQUENCE_EXHAUSTED if the server refuses.
    #[must_use]
    fn zkcoord_mutex_acquire(mutex: Option<&zkcoord_mutex>, timeout_ms: i64) -> *mut zkcoord_guard {
        timed(given("mutex", mutex)?.for_owner().acquire(), timeout_ms)
    }
    /// `done` receives the new guard.
    async fn zkcoord_mutex_acquire_async(done: zkcoord_guard_fn);
}

exported! {
    /// Acquires the lock as zkcoord_mutex_acquire() does, with options, which it borrows for the call; NULL means the
    /// defaults.
    #[must_use]
    fn zkcoord_mutex_acquire_with_options(
        mutex: Option<&zkcoord_mutex>,
        timeout_ms: i64,
        options: Option<&zkcoord_acquire_options>
    ) -> *mut zkcoord_guard {
        let mutex = given("mutex", mutex)?.for_owner();
        timed(zkcoord_acquire_options::start(options, || mutex.acquire(), || mutex.try_acquire()), timeout_ms)
    }
    /// `done` receives the new guard.
    async fn zkcoord_mutex_acquire_with_options_async(done: zkcoord_guard_fn);
}

exported! {
    /// Reads the holders and the waiters of the lock, and blocks for the server's answer. Returns a new queue; free it
    /// with zkcoord_queue_free().
    ///
    /// Fails with ZKCOORD_STATUS_NOT_AUTHORIZED if the server refuses.
    fn zkcoord_mutex_inspect(mutex: Option<&zkcoord_mutex>, timeout_ms: i64) -> *mut zkcoord_queue {
        timed(given("mutex", mutex)?.mutex.inspect(), timeout_ms)
    }
    /// `done` receives the new queue.
    async fn zkcoord_mutex_inspect_async(done: zkcoord_queue_fn);
}

exported! {
    /// Returns new statistics: how long the calls of zkcoord_mutex_acquire() with this mutex took so far, and how long
    /// it was held. Free them with zkcoord_stats_free(). Sends no request.
    fn zkcoord_mutex_stats(mutex: Option<&zkcoord_mutex>) -> *mut zkcoord_stats {
        let mutex = &given("mutex", mutex)?.mutex;
        mutex.path()?; // fails in a child of fork()
        handle(zkcoord_stats(mutex.stats()))
    }
}

/// Takes ownership of the mutex and frees it. NULL is allowed. Its guards stay valid.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_mutex_free(mutex: Option<Box<zkcoord_mutex>>) {
    free(mutex);
}

impl zkcoord_mutex {
    /// Returns a new object for the caller. Fails if the path is invalid, or in a child of fork().
    pub(crate) fn new_handle(mutex: Mutex, owner: Owner, is_side: bool) -> Result<*mut zkcoord_mutex, Error> {
        mutex.path()?;
        Ok(handle(zkcoord_mutex { mutex, owner, is_side }))
    }

    /// Returns the mutex for the current call. Only the options can give a plain mutex an owner.
    fn for_owner(&self) -> Mutex {
        let has_owner =
            if self.is_side { self.owner.is_named() } else { matches!(self.owner, Owner::Named(_)) };
        if has_owner {
            self.mutex.clone().owned_by(self.owner.id())
        } else {
            self.mutex.clone().asked_by(self.owner.id())
        }
    }
}
