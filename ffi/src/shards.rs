//! Shards: work that is spread over the live workers.

use std::ffi::c_char;

use zkcoord_core::{Error, Scheme, ShardWorker, Shards};

use crate::client::zkcoord_client;
use crate::exported::exported;
use crate::locks::guard::{zkcoord_guard, zkcoord_guard_fn};
use crate::locks::mutex_options::{labelled, zkcoord_mutex_options};
use crate::locks::queue::{zkcoord_queue, zkcoord_queue_fn};
use crate::number::number;
use crate::panic::run_infallible;
use crate::pointer::{free, given, handle};
use crate::run_loop::{on_error, zkcoord_run_loop};
use crate::text::text;
use crate::time::timed;

/// Pieces of work, numbered from 0, that are spread evenly over the live workers of a path.
///
/// Each shard is a lock: it never has two owners, and its guard has a fencing token and reports a loss in time. When a worker
/// joins or leaves, as few shards move as possible. The guard of a shard that moves is lost. The next owner gets the shard
/// when the work is complete.
pub struct zkcoord_shards(Shards);

exported! {
    /// Creates `count` shards at `path`, an absolute znode path below the client's chroot. All workers must give the same
    /// count. Sends no request. Borrows both for the call. Returns new shards; free them with zkcoord_shards_free().
    ///
    /// Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `path` is invalid or `count` is not from 1 to 65536.
    fn zkcoord_shards_new(client: Option<&zkcoord_client>, path: *const c_char, count: i64) -> *mut zkcoord_shards;

    /// Creates shards as zkcoord_shards_new() does, with the identity and the name of the options, which it borrows for the
    /// call; NULL means the defaults. Shards have only the scheme "curator".
    fn zkcoord_shards_new_with_options(options: Option<&zkcoord_mutex_options>) {
        zkcoord_mutex_options::refuse_handoff(options)?;
        if options.is_some_and(|options| options.scheme == Some(Scheme::Kazoo)) {
            return Err(Error::invalid_argument("scheme", "kazoo", "must be \"curator\" for shards"));
        }
        let client = given("client", client)?;
        // SAFETY: borrowed for the call.
        let path = unsafe { text("path", path) }?;
        let shards = labelled!(client.0.shards(path, number("count", count)?), options);
        shards.path()?;
        handle(zkcoord_shards(shards))
    }
}

exported! {
    /// Reads the owner of each shard that has one, in the order of the shards; zkcoord_queue_shard() returns their numbers.
    /// Blocks for the server's answers. Returns a new queue; free it with zkcoord_queue_free().
    ///
    /// Fails with ZKCOORD_STATUS_NOT_AUTHORIZED if the server refuses.
    fn zkcoord_shards_owners(shards: Option<&zkcoord_shards>, timeout_ms: i64) -> *mut zkcoord_queue {
        timed(given("shards", shards)?.0.owners(), timeout_ms)
    }
    /// `done` receives the new queue.
    async fn zkcoord_shards_owners_async(done: zkcoord_queue_fn);
}

exported! {
    /// Starts a loop that joins as a worker, and offers work for each shard that it gets. Run the functions side by side.
    /// Returns a new loop; free it with zkcoord_run_loop_free().
    ///
    /// A shard whose function returns early is offered again, at most once a second. A failure after the shard has moved is
    /// only logged. An earlier one ends the loop, unless `retry` is set: that shard is then retried, and the others go on.
    fn zkcoord_shards_run_loop(shards: Option<&zkcoord_shards>, retry: bool) -> *mut zkcoord_run_loop {
        handle(zkcoord_run_loop(given("shards", shards)?.0.run_loop(on_error(retry))?))
    }
}

/// Lets all workers and run loops of these shards leave, as zkcoord_shard_worker_leave() does. NULL is allowed.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_shards_leave(shards: Option<&zkcoord_shards>) {
    run_infallible((), || shards.iter().for_each(|shards| shards.0.leave()));
}

/// Takes ownership of the shards and frees them. NULL is allowed. Their workers are not affected.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_shards_free(shards: Option<Box<zkcoord_shards>>) {
    free(shards);
}

/// One worker of zkcoord_shards. It joins again by itself after its session has expired.
pub struct zkcoord_shard_worker(ShardWorker);

exported! {
    /// Starts a worker, which joins in the background. Borrows the shards for the call. Returns a new worker; free it with
    /// zkcoord_shard_worker_free().
    fn zkcoord_shard_worker_new(shards: Option<&zkcoord_shards>) -> *mut zkcoord_shard_worker {
        handle(zkcoord_shard_worker(given("shards", shards)?.0.worker()?))
    }
}

exported! {
    /// Blocks until the worker gets a shard. Returns a new guard, whose shard zkcoord_guard_shard() returns, or NULL with
    /// ZKCOORD_STATUS_OK when the worker has left. Work on the shard until the guard is lost, then free it with
    /// zkcoord_guard_free(). A shard whose guard is freed or lost while it belongs to this worker is returned again, at most
    /// once a second. Keep calling this: a shard that is not taken stays with the worker all the same.
    ///
    /// Fails with ZKCOORD_STATUS_TIMEOUT if no shard comes in time; the next call continues. Fails with
    /// ZKCOORD_STATUS_INVALID_ARGUMENT if live workers have another count, with ZKCOORD_STATUS_BAD_DATA if the path holds
    /// other data, and as zkcoord_mutex_acquire() does; then the worker has left.
    #[must_use]
    fn zkcoord_shard_worker_next(worker: Option<&zkcoord_shard_worker>, timeout_ms: i64) -> *mut zkcoord_guard {
        timed(given("worker", worker)?.0.next(), timeout_ms)
    }
    /// `done` receives the new guard, or NULL with ZKCOORD_STATUS_OK when the worker has left.
    async fn zkcoord_shard_worker_next_async(done: zkcoord_guard_fn);
}

/// Lets the worker leave, in the background: its guards are lost, and other workers get its shards. NULL is allowed. May be
/// called again, and by any thread.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_shard_worker_leave(worker: Option<&zkcoord_shard_worker>) {
    run_infallible((), || worker.iter().for_each(|worker| worker.0.leave()));
}

/// Takes ownership of the worker and frees it, which lets it leave. NULL is allowed. Its guards must still be freed.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_shard_worker_free(worker: Option<Box<zkcoord_shard_worker>>) {
    free(worker);
}
