//! Options for rate limiters.

use std::ffi::c_char;

use zkcoord_core::{OnUnreachable, RateLimiter};

use crate::exported::exported;
use crate::number::number;
use crate::pointer::{free, given, handle};
use crate::text::text;

/// Options for zkcoord_rate_limiter_new_with_options(). Must not be set by two threads at the same time, nor while they
/// are in use.
#[derive(Clone, Default)]
pub struct zkcoord_rate_limiter_options {
    burst: Option<u64>,
    pub(super) prefers_stored: bool,
    on_unreachable: OnUnreachable,
    name: Option<String>,
}

/// Returns new options with the default values; free them with zkcoord_rate_limiter_options_free().
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_rate_limiter_options_new() -> *mut zkcoord_rate_limiter_options {
    handle(zkcoord_rate_limiter_options::default())
}

exported! {
    /// Sets how many permits may be used at once, from 1 to 1000000. Default: the permits of one period.
    ///
    /// That many are granted after a pause, and no more until `per_ms * burst / permits` has passed since then. After that,
    /// callers that have to wait are served evenly. With a smaller burst, even
    /// the permits after a pause are spread: with 100 permits per second and a burst of 10, at most 10 permits are
    /// granted in any tenth of a second, and at most 100 in any second. A larger burst makes it coarser: after a pause
    /// more permits may be granted at once, and the long-term rate is the same.
    ///
    /// Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `burst` is negative. zkcoord_rate_limiter_new_with_options()
    /// checks the rest.
    fn zkcoord_rate_limiter_options_set_burst(
        options: Option<&mut zkcoord_rate_limiter_options>,
        burst: i64
    ) {
        given("options", options)?.burst = Some(number("burst", burst)?);
    }
}

exported! {
    /// Sets what happens when no server answers: "raise", "allow" or "deny". Default: "raise", which fails, or waits for a
    /// connection if the call waits.
    ///
    /// "allow" and "deny" answer as if there were no limit, or as if it were exhausted:
    /// zkcoord_rate_limiter_check() and zkcoord_rate_limiter_peek() if there is no connection, or no answer in time;
    /// zkcoord_rate_limiter_acquire() when no server could be reached for a quarter of the session timeout, or at its own
    /// timeout. "deny" makes the latter fail with ZKCOORD_STATUS_TIMEOUT.
    /// A frozen server takes up to half of the session timeout to notice. A waiting call that times out in the first
    /// quarter fails, whatever the choice.
    ///
    /// Fails with ZKCOORD_STATUS_INVALID_ARGUMENT for any other choice.
    fn zkcoord_rate_limiter_options_set_on_unreachable(
        options: Option<&mut zkcoord_rate_limiter_options>,
        choice: *const c_char
    ) {
        let options = given("options", options)?;
        // SAFETY: borrowed for the call.
        options.on_unreachable = OnUnreachable::from_name(unsafe { text("choice", choice) }?)?;
    }
}

exported! {
    /// Sets whether the rate limiter uses the stored limit instead of bringing its own. Its own numbers then apply only
    /// while no limit is stored. Default: false.
    fn zkcoord_rate_limiter_options_set_prefer_stored(options: Option<&mut zkcoord_rate_limiter_options>, on: bool) {
        given("options", options)?.prefers_stored = on;
    }
}

exported! {
    /// Sets the label in metrics, as zkcoord_mutex_options_set_name() does.
    fn zkcoord_rate_limiter_options_set_name(options: Option<&mut zkcoord_rate_limiter_options>, name: *const c_char) {
        let options = given("options", options)?;
        // SAFETY: borrowed for the call.
        options.name = Some(unsafe { text("name", name) }?.to_owned());
    }
}

/// Returns a new copy of the options, or NULL for NULL; free it with zkcoord_rate_limiter_options_free().
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_rate_limiter_options_clone(
    options: Option<&zkcoord_rate_limiter_options>,
) -> *mut zkcoord_rate_limiter_options {
    options.cloned().map_or(std::ptr::null_mut(), handle)
}

/// Takes ownership of the options and frees them. NULL is allowed. Rate limiters that were created with them are not
/// affected.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_rate_limiter_options_free(options: Option<Box<zkcoord_rate_limiter_options>>) {
    free(options);
}

impl zkcoord_rate_limiter_options {
    /// Returns the rate limiter with these options, or unchanged for NULL.
    pub(crate) fn apply(options: Option<&Self>, limiter: RateLimiter) -> RateLimiter {
        let Some(options) = options else { return limiter };
        let limiter = options
            .name
            .iter()
            .fold(limiter, RateLimiter::name)
            .on_unreachable(options.on_unreachable)
            .prefer_stored(options.prefers_stored);
        options.burst.into_iter().fold(limiter, RateLimiter::burst)
    }
}
