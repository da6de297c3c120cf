//! The answer of a rate limiter with what HTTP servers tell their clients.

use std::ffi::c_void;
use std::time::Duration;

use zkcoord_core::Decision;

use crate::error::zkcoord_error;
use crate::into_c::IntoC;
use crate::pointer::{free, handle};
use crate::status::zkcoord_status;
use crate::time::milliseconds;

/// The answer of zkcoord_rate_limiter_check() and zkcoord_rate_limiter_peek(). It does not change. Its numbers fit HTTP
/// headers such as Retry-After and RateLimit-Remaining; times are in milliseconds there, so divide and round up. They
/// are false or 0 for NULL.
pub struct zkcoord_decision(Decision);

/// Called when zkcoord_rate_limiter_check_async() or zkcoord_rate_limiter_peek_async() has completed. The callee owns
/// the decision, which is NULL after a failure.
pub type zkcoord_decision_fn = Option<
    unsafe extern "C" fn(
        status: zkcoord_status,
        decision: *mut zkcoord_decision,
        error: *const zkcoord_error,
        user_data: *mut c_void,
    ),
>;

/// Returns whether the permits were granted, or for a peek whether they would have been.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_decision_allowed(decision: Option<&zkcoord_decision>) -> bool {
    decision.is_some_and(|decision| decision.0.allowed)
}

/// Returns whether no server responded, so `on_unreachable` decided, or the call timed out. The numbers then mean nothing.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_decision_degraded(decision: Option<&zkcoord_decision>) -> bool {
    decision.is_some_and(|decision| decision.0.degraded)
}

/// Returns the permits of each period of the limit in force, which may be another client's.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_decision_limit(decision: Option<&zkcoord_decision>) -> i64 {
    decision.map_or(0, |decision| decision.0.limit.into_c())
}

/// Returns the period of the limit in force, in milliseconds.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_decision_per_ms(decision: Option<&zkcoord_decision>) -> i64 {
    rounded_up(decision, |decision| decision.per)
}

/// Returns the number of permits that are still free.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_decision_remaining(decision: Option<&zkcoord_decision>) -> i64 {
    decision.map_or(0, |decision| decision.0.remaining.into_c())
}

/// Returns the time after which the permits are free if nobody else takes them, in milliseconds; 0 if the call was
/// allowed.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_decision_retry_after_ms(decision: Option<&zkcoord_decision>) -> i64 {
    rounded_up(decision, |decision| decision.retry_after)
}

/// Returns the time after which all permits are free if nobody takes any, in milliseconds.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_decision_reset_after_ms(decision: Option<&zkcoord_decision>) -> i64 {
    rounded_up(decision, |decision| decision.reset_after)
}

/// Takes ownership of the decision and frees it. NULL is allowed.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_decision_free(decision: Option<Box<zkcoord_decision>>) {
    free(decision);
}

fn rounded_up(decision: Option<&zkcoord_decision>, time: fn(&Decision) -> Duration) -> i64 {
    decision.map_or(0, |decision| milliseconds(time(&decision.0) + Duration::from_nanos(999_999)))
}

impl IntoC for Decision {
    type C = *mut zkcoord_decision;

    fn into_c(self) -> *mut zkcoord_decision {
        handle(zkcoord_decision(self))
    }
}
