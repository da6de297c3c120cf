//! The turn to run a job.

use std::ffi::{CStr, CString, c_char, c_void};
use std::sync::Arc;
use std::time::SystemTime;

use zkcoord_core::{Error, ErrorCode, OnceRun, Op, Skip, SkipReason, callback};

use crate::error::zkcoord_error;
use crate::exported::exported;
use crate::into_c::IntoC;
use crate::locks::guard::zkcoord_guard;
use crate::op::zkcoord_done_fn;
use crate::owner::Starter;
use crate::panic::run_infallible;
use crate::pointer::{free, given, handle};
use crate::status::zkcoord_status;
use crate::text::owned;
use crate::time::{since_1970, timed};

/// The answer to zkcoord_once_begin(): either it is the caller's turn to run the job, or zkcoord_turn_why() says why not.
///
/// While it is the caller's turn, no other client runs the job. If the turn and its guard are freed without
/// zkcoord_turn_succeed(), the run has failed, and the next client that asks runs the job, unless a run counts from its
/// start. Without zkcoord_turn_start() either, that prints a warning.
pub struct zkcoord_turn(Answer);

enum Answer {
    Run(Arc<OnceRun>, Starter),
    NoTurn { why: &'static CStr, by: CString, since: SystemTime },
}

/// Called when zkcoord_once_begin_async() has completed. The callee owns the turn, which is NULL after a failure.
pub type zkcoord_turn_fn = Option<
    unsafe extern "C" fn(
        status: zkcoord_status,
        turn: *mut zkcoord_turn,
        error: *const zkcoord_error,
        user_data: *mut c_void,
    ),
>;

/// Returns a new guard of the job's lock, with the fencing token, if it is the caller's turn; free it with
/// zkcoord_guard_free(). Returns NULL if it is not, and for NULL. The job must stop when the lock is lost. The lock is
/// released when the turn and all its guards have been freed.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_turn_guard(turn: Option<&zkcoord_turn>) -> *mut zkcoord_guard {
    run_infallible(std::ptr::null_mut(), || match turn {
        Some(zkcoord_turn(Answer::Run(run, _))) => handle(zkcoord_guard::from(run.clone())),
        _ => std::ptr::null_mut(),
    })
}

/// Returns why it is not the caller's turn: "running" if another client runs the job, "done" if it has been run, "paused",
/// "backing_off" after a failure, or "given_up" after its last attempt. Returns NULL if it is the caller's turn, and for NULL. Valid
/// until the end of the process.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_turn_why(turn: Option<&zkcoord_turn>) -> *const c_char {
    match turn {
        Some(zkcoord_turn(Answer::NoTurn { why, .. })) => why.as_ptr(),
        _ => std::ptr::null(),
    }
}

/// Returns the identity of the client that runs, has run or has paused the job; see zkcoord_options_set_identity(). Returns
/// NULL if it is the caller's turn, and for NULL. Valid until the turn is freed.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_turn_by(turn: Option<&zkcoord_turn>) -> *const c_char {
    match turn {
        Some(zkcoord_turn(Answer::NoTurn { by, .. })) => by.as_ptr(),
        _ => std::ptr::null(),
    }
}

/// Returns the time at which that client did so, in milliseconds since 1970 by the server's clock. Returns 0 if it is the
/// caller's turn, and for NULL.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_turn_since(turn: Option<&zkcoord_turn>) -> i64 {
    match turn {
        Some(zkcoord_turn(Answer::NoTurn { since, .. })) => since_1970(*since),
        _ => 0,
    }
}

exported! {
    /// Announces that the job is about to run on the calling thread. If another thread closes the client or exits the
    /// process, it waits for the end of the turn, for the grace period at most. Set `can_stop` if the job watches
    /// its guard, which is then lost after two thirds of that time. Where tasks share threads, name them with
    /// zkcoord_set_thread_owner().
    ///
    /// Fails with ZKCOORD_STATUS_CLOSED if the session is about to close; the turn is then withdrawn. Fails with
    /// ZKCOORD_STATUS_LOCK_LOST if the turn is over, and with ZKCOORD_STATUS_INVALID_ARGUMENT if it is not the caller's turn.
    /// The job must not run after a failure.
    #[must_use]
    fn zkcoord_turn_start(turn: Option<&zkcoord_turn>, can_stop: bool) {
        let (run, starter) = run_of(turn)?;
        run.start(starter.record(), can_stop)?;
    }
}

exported! {
    /// Reports that the job has succeeded, so that no client runs it again in this period or for this key, and releases the
    /// lock, also if the report fails. Blocks until the server has confirmed it.
    ///
    /// Fails with ZKCOORD_STATUS_LOCK_LOST if the lock was lost before: another client may run the job again. Fails with
    /// ZKCOORD_STATUS_INDETERMINATE if `timeout_ms` expires first, or if it is negative the session timeout; the report
    /// continues in the background. Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if it is not the caller's turn, and if the
    /// success was reported before. ZKCOORD_STATUS_WOULD_DEADLOCK leaves the turn unchanged.
    #[must_use]
    fn zkcoord_turn_succeed(turn: Option<&zkcoord_turn>, timeout_ms: i64) {
        // First, because the report can be made only once.
        callback::check_may_wait()?;
        end(turn, OnceRun::succeed, timeout_ms)?.wait()?;
    }
}

exported! {
    /// The asynchronous form of zkcoord_turn_succeed().
    async fn zkcoord_turn_succeed_async(
        done: zkcoord_done_fn,
        turn: Option<&zkcoord_turn>,
        timeout_ms: i64
    ) {
        end(turn, OnceRun::succeed, timeout_ms)?
    }
}

exported! {
    /// Gives the turn up because the job could not be started, and releases the lock. The run neither counts, even from its
    /// start, nor has it failed. Blocks and fails as zkcoord_turn_succeed() does.
    fn zkcoord_turn_withdraw(turn: Option<&zkcoord_turn>, timeout_ms: i64) {
        // First, because the report can be made only once.
        callback::check_may_wait()?;
        end(turn, OnceRun::withdraw, timeout_ms)?.wait()?;
    }
}

exported! {
    /// The asynchronous form of zkcoord_turn_withdraw().
    async fn zkcoord_turn_withdraw_async(
        done: zkcoord_done_fn,
        turn: Option<&zkcoord_turn>,
        timeout_ms: i64
    ) {
        end(turn, OnceRun::withdraw, timeout_ms)?
    }
}

/// Takes ownership of the turn and frees it. NULL is allowed.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_turn_free(turn: Option<Box<zkcoord_turn>>) {
    let is_lost = |run: &OnceRun| matches!(run.guard().peek_loss(), Ok(Some(_)));
    let was_stopped = matches!(turn.as_deref(), Some(zkcoord_turn(Answer::Run(run, _))) if is_lost(run));
    free(turn);
    if was_stopped {
        // If the exit has stopped the job, an exception may be on its way out of the thread.
        run_infallible((), || zkcoord_core::hold_back_at_exit(zkcoord_core::ErrorCode::Closed));
    }
}

fn end(
    turn: Option<&zkcoord_turn>,
    report: fn(&OnceRun) -> Op<()>,
    timeout_ms: i64,
) -> Result<Op<()>, Error> {
    timed(report(run_of(turn)?.0), timeout_ms).checked()
}

fn run_of(turn: Option<&zkcoord_turn>) -> Result<(&OnceRun, &Starter), Error> {
    match &given("turn", turn)?.0 {
        Answer::Run(run, starter) => Ok((run, starter)),
        Answer::NoTurn { .. } => {
            Err(Error::new(ErrorCode::InvalidArgument, "turn: another client runs the job, or has run it"))
        }
    }
}

impl IntoC for Result<OnceRun, Skip> {
    type C = *mut zkcoord_turn;

    fn into_c(self) -> *mut zkcoord_turn {
        handle(zkcoord_turn(match self {
            Ok(run) => Answer::Run(Arc::new(run), Starter::default()),
            Err(Skip { why, by, since, .. }) => Answer::NoTurn { why: name_of(why), by: owned(&by), since },
        }))
    }
}

/// Returns [`SkipReason::name`] with a terminating NUL.
fn name_of(why: SkipReason) -> &'static CStr {
    match why {
        SkipReason::Running => c"running",
        SkipReason::Paused => c"paused",
        SkipReason::BackingOff => c"backing_off",
        SkipReason::GivenUp => c"given_up",
        _ => c"done",
    }
}
