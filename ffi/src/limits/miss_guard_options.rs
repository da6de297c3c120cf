//! Options for miss guards.

use std::ffi::c_char;
use std::time::Duration;

use zkcoord_core::{MissGuard, OnUnreachable};

use crate::exported::exported;
use crate::number::number;
use crate::pointer::{free, given, handle};
use crate::text::text;
use crate::time::duration;

/// Options for zkcoord_miss_guard_new_with_options(). All clients that share a path should use the same values. Must
/// not be set by two threads at the same time, nor while they are in use.
#[derive(Clone, Default)]
pub struct zkcoord_miss_guard_options {
    threshold: Option<u32>,
    window: Option<Duration>,
    hold: Option<Duration>,
    share: Option<bool>,
    load_timeout: Option<Duration>,
    on_unreachable: OnUnreachable,
    name: Option<String>,
}

/// Returns new options with the default values; free them with zkcoord_miss_guard_options_free().
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_miss_guard_options_new() -> *mut zkcoord_miss_guard_options {
    handle(zkcoord_miss_guard_options::default())
}

exported! {
    /// Sets the number of misses within the window after which a key is held absent, from 1 to 1000. Default: 3.
    ///
    /// This and the functions below fail with ZKCOORD_STATUS_INVALID_ARGUMENT if the number is negative or too large to
    /// represent. zkcoord_miss_guard_new_with_options() checks the rest.
    fn zkcoord_miss_guard_options_set_threshold(
        options: Option<&mut zkcoord_miss_guard_options>,
        threshold: i64
    ) {
        given("options", options)?.threshold = Some(number("threshold", threshold)?);
    }
}

exported! {
    /// Sets the window in which misses are counted together, in milliseconds, from 1 ms to 24 h. Default: 60000.
    fn zkcoord_miss_guard_options_set_window(
        options: Option<&mut zkcoord_miss_guard_options>,
        window_ms: i64
    ) {
        given("options", options)?.window = Some(duration("miss_guard.window", window_ms)?);
    }
}

exported! {
    /// Sets the hold: for how many milliseconds a key is then answered absent, from 1 ms to 24 h. Default: 30000.
    fn zkcoord_miss_guard_options_set_hold(options: Option<&mut zkcoord_miss_guard_options>, hold_ms: i64) {
        given("options", options)?.hold = Some(duration("hold", hold_ms)?);
    }
}

exported! {
    /// Sets whether zkcoord_miss_guard_begin_shared() returns values that other callers of the same client share, and
    /// whether zkcoord_load_turn_share() shares them. Default: true.
    fn zkcoord_miss_guard_options_set_share(options: Option<&mut zkcoord_miss_guard_options>, share: bool) {
        given("options", options)?.share = Some(share);
    }
}

exported! {
    /// Sets for how many milliseconds a caller may load a key before others may load it too, from 1 ms to 24 h. Default:
    /// 60000. The load is not interrupted, and its value is good, but it will not count as a miss.
    fn zkcoord_miss_guard_options_set_load_timeout(
        options: Option<&mut zkcoord_miss_guard_options>,
        load_timeout_ms: i64
    ) {
        given("options", options)?.load_timeout = Some(duration("load_timeout", load_timeout_ms)?);
    }
}

exported! {
    /// Sets what happens when no server answers: "raise", "allow" or "deny". Default: "raise", which waits for a connection,
    /// and fails if the timeout is 0.
    ///
    /// With "allow", the caller gets a turn when no server could be reached for a quarter of the session timeout, or at its
    /// own timeout if that expires first. Callers of the same client still wait for each other, but misses are not
    /// recorded. With "deny", the key is answered absent then.
    /// A frozen server takes up to half of the session timeout to notice. A waiting call that times out in the first
    /// quarter fails, whatever the choice.
    ///
    /// Fails with ZKCOORD_STATUS_INVALID_ARGUMENT for any other choice.
    fn zkcoord_miss_guard_options_set_on_unreachable(
        options: Option<&mut zkcoord_miss_guard_options>,
        choice: *const c_char
    ) {
        let options = given("options", options)?;
        // SAFETY: borrowed for the call.
        options.on_unreachable = OnUnreachable::from_name(unsafe { text("choice", choice) }?)?;
    }
}

exported! {
    /// Sets the label in metrics, as zkcoord_mutex_options_set_name() does.
    fn zkcoord_miss_guard_options_set_name(options: Option<&mut zkcoord_miss_guard_options>, name: *const c_char) {
        let options = given("options", options)?;
        // SAFETY: borrowed for the call.
        options.name = Some(unsafe { text("name", name) }?.to_owned());
    }
}

/// Returns a new copy of the options, or NULL for NULL; free it with zkcoord_miss_guard_options_free().
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_miss_guard_options_clone(
    options: Option<&zkcoord_miss_guard_options>,
) -> *mut zkcoord_miss_guard_options {
    options.cloned().map_or(std::ptr::null_mut(), handle)
}

/// Takes ownership of the options and frees them. NULL is allowed. Miss guards that were created with them are not
/// affected.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_miss_guard_options_free(options: Option<Box<zkcoord_miss_guard_options>>) {
    free(options);
}

impl zkcoord_miss_guard_options {
    /// Returns the miss guard with these options, or unchanged for NULL.
    pub(crate) fn apply(options: Option<&Self>, guard: MissGuard) -> MissGuard {
        let Some(options) = options else { return guard };
        let guard = options.threshold.into_iter().fold(guard, MissGuard::threshold);
        let guard = options.window.into_iter().fold(guard, MissGuard::window);
        let guard = options.hold.into_iter().fold(guard, MissGuard::hold);
        let guard = options.share.into_iter().fold(guard, MissGuard::share);
        let guard = options.load_timeout.into_iter().fold(guard, MissGuard::load_timeout);
        options.name.iter().fold(guard, MissGuard::name).on_unreachable(options.on_unreachable)
    }
}
