//! The semaphore.

use std::ffi::c_char;

use zkcoord_core::{Error, Scheme, Semaphore};

use super::acquire_options::zkcoord_acquire_options;
use super::guard::{zkcoord_guard, zkcoord_guard_fn};
use super::mutex_options::{labelled, zkcoord_mutex_options};
use super::queue::{zkcoord_queue, zkcoord_queue_fn};
use crate::client::zkcoord_client;
use crate::exported::exported;
use crate::number::number;
use crate::pointer::{free, given, handle};
use crate::stats::zkcoord_stats;
use crate::text::text;
use crate::time::timed;

/// A semaphore: a number of permits that all clients of the ensemble share. Callers wait in order of arrival. A request for
/// many permits is never delayed by later requests for few.
///
/// No caller takes permits beyond the number that its own handle gives, so a deploy can change that number. The nodes are
/// those of Curator's InterProcessSemaphoreV2.
pub struct zkcoord_semaphore(Semaphore);

exported! {
    /// Creates a semaphore with `permits` permits at `path`, an absolute znode path below the client's chroot. Sends no
    /// request. Borrows both for the call. Returns a new semaphore; free it with zkcoord_semaphore_free().
    ///
    /// Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `path` is invalid or `permits` is not from 1 to 2147483647.
    fn zkcoord_semaphore_new(
        client: Option<&zkcoord_client>,
        path: *const c_char,
        permits: i64
    ) -> *mut zkcoord_semaphore;

    /// Creates a semaphore as zkcoord_semaphore_new() does, with the identity and the name of the options, which it borrows
    /// for the call; NULL means the defaults. Permits have no owner, and only the scheme "curator".
    fn zkcoord_semaphore_new_with_options(options: Option<&zkcoord_mutex_options>) {
        zkcoord_mutex_options::refuse_handoff(options)?;
        if options.is_some_and(|options| options.scheme == Some(Scheme::Kazoo)) {
            return Err(Error::invalid_argument("scheme", "kazoo", "must be \"curator\" for a semaphore"));
        }
        let client = given("client", client)?;
        // SAFETY: borrowed for the call.
        let path = unsafe { text("path", path) }?;
        let semaphore = labelled!(client.0.semaphore(path, number("semaphore.permits", permits)?), options);
        semaphore.path()?;
        handle(zkcoord_semaphore(semaphore))
    }
}

exported! {
    /// Acquires `permits` permits, all at once, and blocks until they are held. Returns a new guard; free it with
    /// zkcoord_guard_free(), which releases them.
    ///
    /// Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `permits` is 0, more than 500, or more than the semaphore has.
    /// The message of a timeout names holders. Otherwise as zkcoord_mutex_acquire().
    #[must_use]
    fn zkcoord_semaphore_acquire(
        semaphore: Option<&zkcoord_semaphore>,
        permits: i64,
        timeout_ms: i64
    ) -> *mut zkcoord_guard {
        timed(given("semaphore", semaphore)?.0.acquire(number("permits", permits)?), timeout_ms)
    }
    /// `done` receives the new guard.
    async fn zkcoord_semaphore_acquire_async(done: zkcoord_guard_fn);
}

exported! {
    /// Acquires permits as zkcoord_semaphore_acquire() does, with options, which it borrows for the call; NULL means the
    /// defaults.
    #[must_use]
    fn zkcoord_semaphore_acquire_with_options(
        semaphore: Option<&zkcoord_semaphore>,
        permits: i64,
        timeout_ms: i64,
        options: Option<&zkcoord_acquire_options>
    ) -> *mut zkcoord_guard {
        let (semaphore, permits) = (&given("semaphore", semaphore)?.0, number("permits", permits)?);
        let op = zkcoord_acquire_options::start(options, || semaphore.acquire(permits), || semaphore.try_acquire(permits));
        timed(op, timeout_ms)
    }
    /// `done` receives the new guard.
    async fn zkcoord_semaphore_acquire_with_options_async(done: zkcoord_guard_fn);
}

exported! {
    /// Reads the holders of permits, one entry for each permit, and after them the waiters. Blocks for the server's
    /// answer. Returns a new queue; free it with zkcoord_queue_free(). A warning in it tells if Curator or
    /// zkcoord 0.3 has stored another number of permits.
    ///
    /// Fails with ZKCOORD_STATUS_NOT_AUTHORIZED if the server refuses.
    fn zkcoord_semaphore_inspect(semaphore: Option<&zkcoord_semaphore>, timeout_ms: i64) -> *mut zkcoord_queue {
        timed(given("semaphore", semaphore)?.0.inspect(), timeout_ms)
    }
    /// `done` receives the new queue.
    async fn zkcoord_semaphore_inspect_async(done: zkcoord_queue_fn);
}

exported! {
    /// Returns new statistics as zkcoord_mutex_stats() does; free them with zkcoord_stats_free().
    fn zkcoord_semaphore_stats(semaphore: Option<&zkcoord_semaphore>) -> *mut zkcoord_stats {
        let semaphore = &given("semaphore", semaphore)?.0;
        semaphore.path()?; // fails in a child of fork()
        handle(zkcoord_stats(semaphore.stats()))
    }
}

/// Takes ownership of the semaphore and frees it. NULL is allowed. Its guards stay valid.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_semaphore_free(semaphore: Option<Box<zkcoord_semaphore>>) {
    free(semaphore);
}
