//! The past and the next run of a job.

use std::ffi::{CString, c_char, c_void};
use std::time::SystemTime;

use zkcoord_core::JobStatus;

use crate::error::zkcoord_error;
use crate::into_c::IntoC;
use crate::pointer::{free, handle};
use crate::status::zkcoord_status;
use crate::text::owned;
use crate::time::{milliseconds, since_1970};

/// The answer of zkcoord_once_status(). It does not change. Its times are milliseconds since 1970 by the clock of the
/// ensemble's leader, and 0 if there is none. For NULL the functions below return the value for "none", or false.
pub struct zkcoord_job_status {
    status: JobStatus,
    by: Option<CString>,
}

/// Called when zkcoord_once_status_async() has completed. The callee owns `job_status`, which is NULL after a failure.
pub type zkcoord_job_status_fn = Option<
    unsafe extern "C" fn(
        status: zkcoord_status,
        job_status: *mut zkcoord_job_status,
        error: *const zkcoord_error,
        user_data: *mut c_void,
    ),
>;

/// Returns the time at which the last successful run ended.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_job_status_last_success(job_status: Option<&zkcoord_job_status>) -> i64 {
    time(job_status, |status| status.last_success)
}

/// Returns the time at which the last failed run began. A run has failed too if its process died.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_job_status_last_failure(job_status: Option<&zkcoord_job_status>) -> i64 {
    time(job_status, |status| status.last_failure)
}

/// Returns the duration of the last successful run in milliseconds; -1 if there is none.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_job_status_duration_ms(job_status: Option<&zkcoord_job_status>) -> i64 {
    job_status.and_then(|job| job.status.duration).map_or(-1, milliseconds)
}

/// Returns the identity of the client that runs the job, or began the last run; NULL if there is none. Valid until the
/// status is freed.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_job_status_by(job_status: Option<&zkcoord_job_status>) -> *const c_char {
    job_status.and_then(|job| job.by.as_ref()).map_or(std::ptr::null(), |by| by.as_ptr())
}

/// Returns whether a client runs the job.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_job_status_running(job_status: Option<&zkcoord_job_status>) -> bool {
    job_status.is_some_and(|job| job.status.running)
}

/// Returns the time of the next run that is to begin, which may have passed. There is none without a period or a schedule.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_job_status_next_due(job_status: Option<&zkcoord_job_status>) -> i64 {
    time(job_status, |status| status.next_due)
}

/// Returns true from when a run fails or is late until a run succeeds; false for NULL. Late means by five minutes, or by a
/// quarter of the time between two runs if that is less. A job that has never run is overdue, unless it is waiting for its
/// first scheduled time. A paused job is never overdue.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_job_status_overdue(job_status: Option<&zkcoord_job_status>) -> bool {
    job_status.is_some_and(|job| job.status.overdue)
}

/// Returns whether the job is paused.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_job_status_paused(job_status: Option<&zkcoord_job_status>) -> bool {
    job_status.is_some_and(|job| job.status.paused)
}

/// Returns true from a trigger until its run starts.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_job_status_triggered(job_status: Option<&zkcoord_job_status>) -> bool {
    job_status.is_some_and(|job| job.status.triggered)
}

/// Returns the number of attempts at the last run; 0 once it has succeeded, and for a job without a limit of attempts.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_job_status_attempts(job_status: Option<&zkcoord_job_status>) -> u32 {
    job_status.map_or(0, |job| job.status.attempts)
}

/// Returns true from when the last attempt has failed until the job's next time.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_job_status_given_up(job_status: Option<&zkcoord_job_status>) -> bool {
    job_status.is_some_and(|job| job.status.given_up)
}

/// Takes ownership of the status and frees it. NULL is allowed.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_job_status_free(job_status: Option<Box<zkcoord_job_status>>) {
    free(job_status);
}

fn time(job_status: Option<&zkcoord_job_status>, of: fn(&JobStatus) -> Option<SystemTime>) -> i64 {
    job_status.and_then(|job| of(&job.status)).map_or(0, since_1970)
}

impl IntoC for JobStatus {
    type C = *mut zkcoord_job_status;

    fn into_c(self) -> *mut zkcoord_job_status {
        handle(zkcoord_job_status { by: self.by.as_deref().map(owned), status: self })
    }
}
