//! The core's `PermitReservation`, method by method.

use napi_derive::napi;

use crate::promise::Pending;

/// Permits that were taken as an estimate.
#[napi]
pub struct PermitReservation(pub(crate) zkcoord::PermitReservation);

#[napi]
impl PermitReservation {
    /// Core's `PermitReservation::degraded`.
    #[napi]
    pub fn degraded(&self) -> bool {
        self.0.degraded()
    }

    /// Core's `PermitReservation::settle`.
    #[napi(catch_unwind, ts_return_type = "Pending<void>")]
    pub fn settle(&self, used: u32, timeout: Option<f64>) -> Pending {
        Pending::new(self.0.settle(u64::from(used)), timeout, |()| ())
    }
}
