//! Deleting what counts no more.

use std::ffi::{CString, c_char, c_void};

use zkcoord_core::{Subscription, SweepOptions, SweepReport};

use crate::client::zkcoord_client;
use crate::error::zkcoord_error;
use crate::exported::exported;
use crate::into_c::IntoC;
use crate::op::zkcoord_destroy_fn;
use crate::pointer::{free, given, handle};
use crate::status::zkcoord_status;
use crate::subscription::{subscribe, zkcoord_subscription};
use crate::text::{owned, text};
use crate::time::{duration, timed};

/// The counts of what zkcoord_client_sweep() has deleted, or would in a dry run. It does not change. Its numbers are false or 0
/// for NULL.
pub struct zkcoord_sweep_report(SweepReport);

/// Options for zkcoord_client_sweep(). Must not be set by two threads at the same time, nor while they are in use.
#[derive(Clone, Default)]
pub struct zkcoord_sweep_options(SweepOptions);

/// Called when zkcoord_client_sweep_async() has completed. The callee owns the report, which is NULL after a failure.
pub type zkcoord_sweep_report_fn = Option<
    unsafe extern "C" fn(
        status: zkcoord_status,
        report: *mut zkcoord_sweep_report,
        error: *const zkcoord_error,
        user_data: *mut c_void,
    ),
>;

/// Called with the counts of a sweep so far. The report is valid during the call.
pub type zkcoord_sweep_progress_fn =
    Option<unsafe extern "C" fn(report: *const zkcoord_sweep_report, user_data: *mut c_void)>;

/// Called with the path of an object that a sweep deletes. The path is valid during the call.
pub type zkcoord_sweep_path_fn = Option<unsafe extern "C" fn(path: *const c_char, user_data: *mut c_void)>;

exported! {
    /// Deletes what counts no more at `path` and below it, and never a value that does: idle rate limiters and window
    /// counters, expired keys of miss guards, and the records and stripes of clients that are gone. It is safe while clients
    /// use the path. `path` may be "/", and `options` NULL. Blocks until it has examined all nodes; what was deleted before a
    /// timeout stays deleted. Returns a new report; free it with zkcoord_sweep_report_free().
    fn zkcoord_client_sweep(
        client: Option<&zkcoord_client>,
        path: *const c_char,
        options: Option<&zkcoord_sweep_options>,
        timeout_ms: i64
    ) -> *mut zkcoord_sweep_report {
        let client = given("client", client)?;
        // SAFETY: borrowed for the call.
        let path = unsafe { text("path", path) }?;
        let options = options.map(|options| options.0.clone()).unwrap_or_default();
        timed(client.0.sweep(path, options), timeout_ms)
    }
    /// `done` receives the new report.
    async fn zkcoord_client_sweep_async(done: zkcoord_sweep_report_fn);
}

/// Returns new options with the default values; free them with zkcoord_sweep_options_free().
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_sweep_options_new() -> *mut zkcoord_sweep_options {
    handle(zkcoord_sweep_options::default())
}

exported! {
    /// Sets whether the sweep only counts what it would delete. Default: false.
    fn zkcoord_sweep_options_set_dry_run(options: Option<&mut zkcoord_sweep_options>, dry_run: bool) {
        let options = given("options", options)?;
        options.0 = options.0.clone().dry_run(dry_run);
    }
}

exported! {
    /// Also deletes the keys of jobs that do not run, and whose record has not been written for so many milliseconds. The job
    /// of such a key runs again if a client asks for it. Default: all keys are kept.
    ///
    /// Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `age_ms` is negative.
    fn zkcoord_sweep_options_set_once_older_than(options: Option<&mut zkcoord_sweep_options>, age_ms: i64) {
        let options = given("options", options)?;
        options.0 = options.0.clone().once_older_than(duration("once_older_than", age_ms)?);
    }
}

exported! {
    /// Sets whether the sweep also deletes the nodes that have no data, and no children any more, such as the directories of
    /// free locks. The servers do not tell which program has created them. Default: false.
    fn zkcoord_sweep_options_set_empty_directories(options: Option<&mut zkcoord_sweep_options>, on: bool) {
        let options = given("options", options)?;
        options.0 = options.0.clone().empty_directories(on);
    }
}

/// Sets a callback for the counts so far, and returns a new subscription; see "Callbacks" above. `fn` is called at most five
/// times a second, perhaps also when the sweep has ended.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn zkcoord_sweep_options_subscribe_progress(
    options: Option<&mut zkcoord_sweep_options>,
    r#fn: zkcoord_sweep_progress_fn,
    user_data: *mut c_void,
    destroy: zkcoord_destroy_fn,
    subscription: *mut *mut zkcoord_subscription,
    err: *mut *mut zkcoord_error,
) -> zkcoord_status {
    subscribe(r#fn, user_data, destroy, subscription, err, |function, listener| {
        let options = given("options", options)?;
        let (subscription, callback) = Subscription::wrap(move |report| {
            // SAFETY: the caller passed both, to be called like this on the callback thread.
            unsafe { function(&zkcoord_sweep_report(report), listener.user_data()) };
        });
        options.0 = std::mem::take(&mut options.0).on_progress(callback);
        Ok(subscription)
    })
}

/// Sets a callback for the path of each object that is deleted, or would be in a dry run, and returns a new subscription; see
/// "Callbacks" above. The sweep waits for `fn`.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn zkcoord_sweep_options_subscribe_path(
    options: Option<&mut zkcoord_sweep_options>,
    r#fn: zkcoord_sweep_path_fn,
    user_data: *mut c_void,
    destroy: zkcoord_destroy_fn,
    subscription: *mut *mut zkcoord_subscription,
    err: *mut *mut zkcoord_error,
) -> zkcoord_status {
    subscribe(r#fn, user_data, destroy, subscription, err, |function, listener| {
        let options = given("options", options)?;
        let (subscription, callback) = Subscription::wrap(move |path: CString| {
            // SAFETY: the caller passed both, to be called like this on the callback thread.
            unsafe { function(path.as_ptr(), listener.user_data()) };
        });
        options.0 = std::mem::take(&mut options.0).on_path(move |path| callback(owned(path)));
        Ok(subscription)
    })
}

/// Returns a new copy of the options, or NULL for NULL; free it with zkcoord_sweep_options_free().
/// The copy shares their callbacks.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_sweep_options_clone(
    options: Option<&zkcoord_sweep_options>,
) -> *mut zkcoord_sweep_options {
    options.cloned().map_or(std::ptr::null_mut(), handle)
}

/// Takes ownership of the options and frees them. NULL is allowed. Calls that were started with them are not affected.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_sweep_options_free(options: Option<Box<zkcoord_sweep_options>>) {
    free(options);
}

/// Returns whether it was a dry run, in which nothing was really deleted.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_sweep_report_dry_run(report: Option<&zkcoord_sweep_report>) -> bool {
    report.is_some_and(|report| report.0.dry_run)
}

/// Returns the number of nodes that were read.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_sweep_report_examined(report: Option<&zkcoord_sweep_report>) -> usize {
    report.map_or(0, |report| report.0.examined)
}

/// Returns the sum of the counts by kind.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_sweep_report_deleted(report: Option<&zkcoord_sweep_report>) -> usize {
    report.map_or(0, |report| report.0.deleted)
}

/// Returns the number of rate limiters of which no permit counted any more.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_sweep_report_rate_limiters(report: Option<&zkcoord_sweep_report>) -> usize {
    report.map_or(0, |report| report.0.rate_limiters)
}

/// Returns the number of window counters of which no event counted any more.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_sweep_report_window_counters(report: Option<&zkcoord_sweep_report>) -> usize {
    report.map_or(0, |report| report.0.window_counters)
}

/// Returns the number of keys of miss guards that were neither held absent nor in use.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_sweep_report_miss_keys(report: Option<&zkcoord_sweep_report>) -> usize {
    report.map_or(0, |report| report.0.miss_keys)
}

/// Returns the number of keys of jobs.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_sweep_report_once_keys(report: Option<&zkcoord_sweep_report>) -> usize {
    report.map_or(0, |report| report.0.once_keys)
}

/// Returns the number of records that clients which are gone have left.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_sweep_report_records(report: Option<&zkcoord_sweep_report>) -> usize {
    report.map_or(0, |report| report.0.records)
}

/// Returns the number of stripes that were merged into their striped counters.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_sweep_report_stripes(report: Option<&zkcoord_sweep_report>) -> usize {
    report.map_or(0, |report| report.0.stripes)
}

/// Returns the number of empty directories.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_sweep_report_directories(report: Option<&zkcoord_sweep_report>) -> usize {
    report.map_or(0, |report| report.0.directories)
}

/// Returns the number of nodes that were left out because of an operator's ACL or a refused request.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_sweep_report_refused(report: Option<&zkcoord_sweep_report>) -> usize {
    report.map_or(0, |report| report.0.refused)
}

/// Takes ownership of the report and frees it. NULL is allowed.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_sweep_report_free(report: Option<Box<zkcoord_sweep_report>>) {
    free(report);
}

impl IntoC for SweepReport {
    type C = *mut zkcoord_sweep_report;

    fn into_c(self) -> *mut zkcoord_sweep_report {
        handle(zkcoord_sweep_report(self))
    }
}
