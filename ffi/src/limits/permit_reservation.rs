//! Permits of a rate limiter that were taken as an estimate.

use std::ffi::c_void;

use zkcoord_core::PermitReservation;

use crate::error::zkcoord_error;
use crate::exported::exported;
use crate::into_c::IntoC;
use crate::number::number;
use crate::op::zkcoord_done_fn;
use crate::pointer::{free, given, handle};
use crate::status::zkcoord_status;
use crate::time::timed;

/// Permits that zkcoord_rate_limiter_reserve() took as an estimate. Call zkcoord_permit_reservation_settle() when the real cost
/// is known. A reservation that is freed without that costs its estimate. It may outlive its rate limiter.
pub struct zkcoord_permit_reservation(PermitReservation);

/// Called when zkcoord_rate_limiter_reserve_async() has completed. The callee owns the reservation, which is NULL after a
/// failure.
pub type zkcoord_permit_reservation_fn = Option<
    unsafe extern "C" fn(
        status: zkcoord_status,
        reservation: *mut zkcoord_permit_reservation,
        error: *const zkcoord_error,
        user_data: *mut c_void,
    ),
>;

/// Returns the estimate: the number of permits that were reserved. Returns 0 for NULL.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_permit_reservation_permits(
    reservation: Option<&zkcoord_permit_reservation>,
) -> i64 {
    reservation.map_or(0, |reservation| reservation.0.permits().into_c())
}

/// Returns whether no server responded, so `on_unreachable` granted the permits. They are not counted then, and settling frees
/// none. Returns false for NULL.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_permit_reservation_degraded(
    reservation: Option<&zkcoord_permit_reservation>,
) -> bool {
    reservation.is_some_and(|reservation| reservation.0.degraded())
}

exported! {
    /// Reports that the call really used `used` permits. Below the estimate, the rest of this reservation's permits becomes
    /// free, if they still count. Above it, the excess counts from now for one period, even beyond the limit. Never waits for
    /// permits. Waits at most `timeout_ms` for the server's answer; if that is negative or 0, a quarter of the session timeout.
    ///
    /// Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `used` is negative or the reservation is already settled, and with
    /// ZKCOORD_STATUS_INDETERMINATE if the request was sent and not answered, after which it counts as settled. After other
    /// failures the call may be repeated. If `on_unreachable` is "allow" or "deny", an outage is no failure.
    fn zkcoord_permit_reservation_settle(reservation: Option<&zkcoord_permit_reservation>, used: i64, timeout_ms: i64) {
        timed(given("reservation", reservation)?.0.settle(number("used", used)?), timeout_ms)
    }
    async fn zkcoord_permit_reservation_settle_async(done: zkcoord_done_fn);
}

/// Takes ownership of the reservation and frees it, without settling it. NULL is allowed.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_permit_reservation_free(reservation: Option<Box<zkcoord_permit_reservation>>) {
    free(reservation);
}

impl IntoC for PermitReservation {
    type C = *mut zkcoord_permit_reservation;

    fn into_c(self) -> *mut zkcoord_permit_reservation {
        handle(zkcoord_permit_reservation(self))
    }
}
