//! Options for jobs that run once.

use std::ffi::c_char;
use std::time::Duration;

use zkcoord_core::{Counted, Once};

use crate::exported::exported;
use crate::pointer::{free, given, handle};
use crate::text::text;
use crate::time::duration;

/// Options for zkcoord_once_new_with_options(): the job runs once in each period, for each time of a schedule, or for each
/// key, and without any of them once and never again. Must not be set by two threads at the same time, nor while they are
/// in use.
#[derive(Clone, Default)]
pub struct zkcoord_once_options {
    every: Option<Duration>,
    schedule: Option<String>,
    tz: Option<String>,
    max_delay: Option<Duration>,
    attempts: Option<u32>,
    key: Option<String>,
    counted: Counted,
    name: Option<String>,
}

/// Returns new options with the default values; free them with zkcoord_once_options_free().
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_once_options_new() -> *mut zkcoord_once_options {
    handle(zkcoord_once_options::default())
}

exported! {
    /// Sets the period in milliseconds, from 1 to a century.
    ///
    /// The first run sets the job's hour, and each period begins a quarter of its length before that hour. So starts
    /// that vary by less than a quarter of a period neither repeat a run nor leave one out, and a late run does not cost
    /// the next one. Only the clock of the ensemble's leader counts.
    ///
    /// Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `every_ms` is negative. zkcoord_once_new_with_options() checks the
    /// rest.
    fn zkcoord_once_options_set_every(options: Option<&mut zkcoord_once_options>, every_ms: i64) {
        given("options", options)?.every = Some(duration("every", every_ms)?);
    }
}

exported! {
    /// Sets the schedule, a cron expression like "0 2 1 * *". The job is due if it has never run, or if one of these times
    /// has come since the last run began. zkcoord_once_run_loop() runs it at these times.
    ///
    /// Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `schedule` is NULL or not UTF-8. zkcoord_once_new_with_options() checks
    /// the rest.
    fn zkcoord_once_options_set_schedule(options: Option<&mut zkcoord_once_options>, schedule: *const c_char) {
        let options = given("options", options)?;
        // SAFETY: borrowed for the call.
        options.schedule = Some(unsafe { text("schedule", schedule) }?.to_owned());
    }
}

exported! {
    /// Sets the time zone of the schedule, by its IANA name, like "Europe/Berlin". Default "UTC".
    ///
    /// Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `tz` is NULL or not UTF-8. zkcoord_once_new_with_options() checks the
    /// rest.
    fn zkcoord_once_options_set_tz(options: Option<&mut zkcoord_once_options>, tz: *const c_char) {
        let options = given("options", options)?;
        // SAFETY: borrowed for the call.
        options.tz = Some(unsafe { text("tz", tz) }?.to_owned());
    }
}

exported! {
    /// Skips a scheduled time once it is older than this many milliseconds, even if the job has never run or its run has
    /// failed. By default there is no limit.
    ///
    /// Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `max_delay_ms` is negative. zkcoord_once_new_with_options() checks the
    /// rest.
    fn zkcoord_once_options_set_max_delay(options: Option<&mut zkcoord_once_options>, max_delay_ms: i64) {
        given("options", options)?.max_delay = Some(duration("max_delay", max_delay_ms)?);
    }
}

exported! {
    /// Starts at most this many runs for one scheduled time, period or key, over all hosts; a crash counts too. After a
    /// failure, all hosts wait for 10 s, doubling up to 6 minutes. After the last attempt, the job is given up until its next
    /// time, zkcoord_once_trigger() or zkcoord_once_forget(). By default there is no limit.
    ///
    /// zkcoord_once_new_with_options() checks that it is from 1 to 1000000.
    fn zkcoord_once_options_set_attempts(options: Option<&mut zkcoord_once_options>, attempts: u32) {
        given("options", options)?.attempts = Some(attempts);
    }
}

exported! {
    /// Sets the key, such as the date or the name of a release. Jobs with different keys are independent. Each key leaves
    /// a few small nodes, until zkcoord_once_forget().
    ///
    /// Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `key` is NULL or not UTF-8. zkcoord_once_new_with_options() refuses
    /// an empty key, and a key together with a period or a schedule.
    fn zkcoord_once_options_set_key(options: Option<&mut zkcoord_once_options>, key: *const c_char) {
        let options = given("options", options)?;
        // SAFETY: borrowed for the call.
        options.key = Some(unsafe { text("key", key) }?.to_owned());
    }
}

exported! {
    /// Sets from when on a run counts: "success" (the default) or "start". A run that does not count is repeated by the
    /// next client that asks. With "start" the job is never started twice, even if it fails.
    ///
    /// Fails with ZKCOORD_STATUS_INVALID_ARGUMENT for any other name.
    fn zkcoord_once_options_set_counted(options: Option<&mut zkcoord_once_options>, counted: *const c_char) {
        let options = given("options", options)?;
        // SAFETY: borrowed for the call.
        options.counted = Counted::from_name(unsafe { text("counted", counted) }?)?;
    }
}

exported! {
    /// Sets the label in metrics, as zkcoord_mutex_options_set_name() does.
    fn zkcoord_once_options_set_name(options: Option<&mut zkcoord_once_options>, name: *const c_char) {
        let options = given("options", options)?;
        // SAFETY: borrowed for the call.
        options.name = Some(unsafe { text("name", name) }?.to_owned());
    }
}

/// Returns a new copy of the options, or NULL for NULL; free it with zkcoord_once_options_free().
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_once_options_clone(
    options: Option<&zkcoord_once_options>,
) -> *mut zkcoord_once_options {
    options.cloned().map_or(std::ptr::null_mut(), handle)
}

/// Takes ownership of the options and frees them. NULL is allowed. Jobs that were created with them are not affected.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_once_options_free(options: Option<Box<zkcoord_once_options>>) {
    free(options);
}

impl zkcoord_once_options {
    /// Returns the job with these options, or unchanged for NULL.
    pub(super) fn apply(options: Option<&Self>, job: Once) -> Once {
        let Some(options) = options else { return job };
        let job = options.every.into_iter().fold(job, Once::every);
        let job = options.schedule.iter().fold(job, Once::schedule);
        let job = options.tz.iter().fold(job, Once::tz);
        let job = options.max_delay.into_iter().fold(job, Once::max_delay);
        let job = options.attempts.into_iter().fold(job, Once::attempts);
        let job = options.name.iter().fold(job, Once::name);
        options.key.iter().fold(job, Once::key).counted(options.counted)
    }
}
