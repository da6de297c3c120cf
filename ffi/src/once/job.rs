//! A job that runs once per period or per key.

use std::ffi::c_char;

use zkcoord_core::Once;

use super::job_status::{zkcoord_job_status, zkcoord_job_status_fn};
use super::once_options::zkcoord_once_options;
use super::turn::{zkcoord_turn, zkcoord_turn_fn};
use crate::client::zkcoord_client;
use crate::exported::exported;
use crate::op::zkcoord_done_fn;
use crate::panic::run_infallible;
use crate::pointer::{free, given, handle};
use crate::run_loop::zkcoord_run_loop;
use crate::text::text;
use crate::time::timed;

/// A job that runs at most once per period, per time of a schedule, or per key, over all clients. A mutex alone does not
/// remember: the second of two hosts that start a job a second apart would run it again.
///
/// @code
/// zkcoord_turn *turn = NULL;
/// if (zkcoord_once_begin(nightly, 0, &turn, &err)) goto done;
/// zkcoord_guard *guard = zkcoord_turn_guard(turn);
/// if (guard) {
///     write_report(zkcoord_guard_token(guard));
///     if (zkcoord_turn_succeed(turn, 5000, &err)) goto done;
/// }
/// @endcode
pub struct zkcoord_once(Once);

exported! {
    /// Creates a job at `path`, an absolute znode path below the client's chroot, that runs once and never again. Sends no
    /// request. Borrows both for the call. Returns a new job; free it with zkcoord_once_free().
    ///
    /// Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `path` is invalid.
    fn zkcoord_once_new(client: Option<&zkcoord_client>, path: *const c_char) -> *mut zkcoord_once;

    /// Creates a job as zkcoord_once_new() does, with options, such as the period; it borrows them for the call. NULL means
    /// the defaults.
    ///
    /// Fails with ZKCOORD_STATUS_INVALID_ARGUMENT also if an option is invalid, or more than one of period, schedule and key
    /// is set.
    fn zkcoord_once_new_with_options(options: Option<&zkcoord_once_options>) {
        let client = given("client", client)?;
        // SAFETY: borrowed for the call.
        let job = client.0.once(unsafe { text("path", path) }?);
        let job = zkcoord_once_options::apply(options, job);
        job.path()?;
        handle(zkcoord_once(job))
    }
}

exported! {
    /// Asks for the turn to run the job, and returns the answer as a new turn; free it with zkcoord_turn_free(). Blocks for
    /// the server's answers: one round trip if the job is done, and about five otherwise.
    ///
    /// While another client runs the job, this waits for the outcome until `timeout_ms` expires, and takes over if that client
    /// fails or dies. With a negative timeout it waits at most until the next run is due, and with 0 not at all. A call up to a
    /// minute before a scheduled time first waits for that time, if its timeout allows that.
    ///
    /// With a negative timeout, a call skips a recurring job if eight others have waited for its run for 30 s. Such a call takes
    /// over 10 s after a failure, and at once after a planned stop. Closing the client ends any wait for a recurring job with a
    /// skip.
    ///
    /// Fails with ZKCOORD_STATUS_TIMEOUT if the servers do not answer in time, with ZKCOORD_STATUS_BAD_DATA if the job's
    /// record was written by another program, and with ZKCOORD_STATUS_NOT_AUTHORIZED or ZKCOORD_STATUS_QUOTA if the
    /// server refuses. With a negative timeout, it fails with ZKCOORD_STATUS_CONNECTION_LOST if no server answers for the
    /// connect timeout. If runs count from their start, it fails with ZKCOORD_STATUS_INDETERMINATE if the start may have been
    /// recorded.
    #[must_use]
    fn zkcoord_once_begin(once: Option<&zkcoord_once>, timeout_ms: i64) -> *mut zkcoord_turn {
        timed(given("once", once)?.0.begin(), timeout_ms)
    }
    /// `done` receives the new turn.
    async fn zkcoord_once_begin_async(done: zkcoord_turn_fn);
}

exported! {
    /// Like zkcoord_once_begin(), for a program that needs the work of a job that does not recur, such as a migration.
    ///
    /// Fails with ZKCOORD_STATUS_NOT_DONE instead of skipping such a job, unless it is done. With a timeout of 0, it also skips
    /// one that runs elsewhere or backs off.
    #[must_use]
    fn zkcoord_once_begin_checked(once: Option<&zkcoord_once>, timeout_ms: i64) -> *mut zkcoord_turn {
        timed(given("once", once)?.0.begin_checked(), timeout_ms)
    }
    /// `done` receives the new turn.
    async fn zkcoord_once_begin_checked_async(done: zkcoord_turn_fn);
}

exported! {
    /// Starts a loop that offers work for each scheduled time or period, on one of the clients that run such a loop. Returns a
    /// new loop; free it with zkcoord_run_loop_free().
    ///
    /// A new schedule waits for its first time. ZKCOORD_WORK_OUTCOME_RETURNED records a success, and a failure is retried with
    /// a back-off. The loop ends without an error after zkcoord_once_leave(), or when the client is closed.
    ///
    /// Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if the job has neither a schedule nor a period.
    fn zkcoord_once_run_loop(once: Option<&zkcoord_once>) -> *mut zkcoord_run_loop {
        handle(zkcoord_run_loop(given("once", once)?.0.run_loop()?))
    }
}

/// Ends the run loops of this object, or its first one if none has started yet. A run that is under way keeps its lock until
/// it is complete. From now on, calls without a timeout no longer stand by. Does not block. NULL is allowed.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_once_leave(once: Option<&zkcoord_once>) {
    run_infallible((), || once.iter().for_each(|once| once.0.leave()));
}

exported! {
    /// Reads the past and the next run of the job, and returns them as a new status; free it with zkcoord_job_status_free().
    /// Without a period or a schedule in the options, that of the last run counts. Blocks for the server's answers.
    ///
    /// Fails with ZKCOORD_STATUS_BAD_DATA if the job's record was written by another program, and with
    /// ZKCOORD_STATUS_NOT_AUTHORIZED if the client may not read it, or may write at no node at or above it: only a write tells
    /// the leader's time.
    fn zkcoord_once_status(once: Option<&zkcoord_once>, timeout_ms: i64) -> *mut zkcoord_job_status {
        timed(given("once", once)?.0.status(), timeout_ms)
    }
    /// `done` receives the new status.
    async fn zkcoord_once_status_async(done: zkcoord_job_status_fn);
}

exported! {
    /// Forgets all runs and attempts, so that the job is due at once. A run that is under way is not affected, and will
    /// count. A paused job stays paused. Blocks until the server has answered.
    ///
    /// Fails with ZKCOORD_STATUS_NOT_AUTHORIZED if the server refuses, and with ZKCOORD_STATUS_INDETERMINATE if `timeout_ms`
    /// expires after the request was sent.
    fn zkcoord_once_forget(once: Option<&zkcoord_once>, timeout_ms: i64) {
        timed(given("once", once)?.0.forget(), timeout_ms)
    }
    async fn zkcoord_once_forget_async(done: zkcoord_done_fn);
}

exported! {
    /// Pauses the job on all hosts, until zkcoord_once_resume(). Once this has returned, only zkcoord_once_trigger() starts a
    /// run. One that is under way finishes. Blocks until the server has answered.
    ///
    /// Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if no job has been run or served at this path, with
    /// ZKCOORD_STATUS_BAD_DATA if another program has written its nodes, and otherwise as zkcoord_once_forget() does.
    fn zkcoord_once_pause(once: Option<&zkcoord_once>, timeout_ms: i64) {
        timed(given("once", once)?.0.pause(), timeout_ms)
    }
    async fn zkcoord_once_pause_async(done: zkcoord_done_fn);
}

exported! {
    /// Ends a pause, if there is one. One run then makes up for the times that were missed. Blocks and fails as
    /// zkcoord_once_pause() does.
    fn zkcoord_once_resume(once: Option<&zkcoord_once>, timeout_ms: i64) {
        timed(given("once", once)?.0.resume(), timeout_ms)
    }
    async fn zkcoord_once_resume_async(done: zkcoord_done_fn);
}

exported! {
    /// Makes one more run due, even if the job is done, paused or given up, and leaves the schedule as it is. All triggers
    /// before that run starts count as one. Does not wait for the run; blocks and fails as zkcoord_once_pause() does.
    fn zkcoord_once_trigger(once: Option<&zkcoord_once>, timeout_ms: i64) {
        timed(given("once", once)?.0.trigger(), timeout_ms)
    }
    async fn zkcoord_once_trigger_async(done: zkcoord_done_fn);
}

/// Takes ownership of the job and frees it. NULL is allowed. Its turns stay valid.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_once_free(once: Option<Box<zkcoord_once>>) {
    free(once);
}
