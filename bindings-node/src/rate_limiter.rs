//! The core's `RateLimiter`, method by method.

use napi_derive::napi;

use crate::permit_reservation::PermitReservation;
use crate::promise::{Pending, milliseconds};
use crate::stats::{WaitStats, in_milliseconds};

/// Core's `Decision`, times in milliseconds.
#[napi(object, object_from_js = false)]
pub struct Decision {
    /// Core's `Decision::allowed`.
    pub allowed: bool,
    /// Core's `Decision::limit`.
    pub limit: f64,
    /// Core's `Decision::remaining`.
    pub remaining: f64,
    /// Core's `Decision::retry_after`.
    pub retry_after: f64,
    /// Core's `Decision::reset_after`.
    pub reset_after: f64,
    /// Core's `Decision::per`.
    pub per: f64,
    /// Core's `Decision::degraded`.
    pub degraded: bool,
}

impl From<zkcoord::Decision> for Decision {
    fn from(decision: zkcoord::Decision) -> Decision {
        Decision {
            allowed: decision.allowed,
            limit: decision.limit as f64,
            remaining: decision.remaining as f64,
            retry_after: in_milliseconds(decision.retry_after),
            reset_after: in_milliseconds(decision.reset_after),
            per: in_milliseconds(decision.per),
            degraded: decision.degraded,
        }
    }
}

/// A limit of permits in any interval of a given length.
#[napi]
pub struct RateLimiter(pub(crate) zkcoord::RateLimiter);

#[napi]
impl RateLimiter {
    /// Core's `RateLimiter::acquire`.
    #[napi(catch_unwind, ts_return_type = "Pending<void>")]
    pub fn acquire(&self, permits: u32, timeout: Option<f64>) -> Pending {
        Pending::new(self.0.acquire(u64::from(permits)), timeout, |()| ())
    }

    /// Core's `RateLimiter::try_acquire`.
    #[napi(catch_unwind, ts_return_type = "Pending<boolean>")]
    pub fn try_acquire(&self, permits: u32, timeout: Option<f64>) -> Pending {
        Pending::new(self.0.try_acquire(u64::from(permits)), timeout, |acquired| acquired)
    }

    /// Core's `RateLimiter::check`.
    #[napi(catch_unwind, ts_return_type = "Pending<Decision>")]
    pub fn check(&self, permits: u32, timeout: Option<f64>) -> Pending {
        Pending::new(self.0.check(u64::from(permits)), timeout, Decision::from)
    }

    /// Core's `RateLimiter::peek`.
    #[napi(catch_unwind, ts_return_type = "Pending<Decision>")]
    pub fn peek(&self, permits: u32, timeout: Option<f64>) -> Pending {
        Pending::new(self.0.peek(u64::from(permits)), timeout, Decision::from)
    }

    /// Core's `RateLimiter::refund`.
    #[napi(catch_unwind, ts_return_type = "Pending<void>")]
    pub fn refund(&self, permits: u32, timeout: Option<f64>) -> Pending {
        Pending::new(self.0.refund(u64::from(permits)), timeout, |()| ())
    }

    /// Core's `RateLimiter::update`.
    #[napi(catch_unwind, ts_return_type = "Pending<void>")]
    pub fn update(
        &self,
        permits: Option<f64>,
        per: Option<f64>,
        burst: Option<u32>,
        timeout: Option<f64>,
    ) -> Pending {
        let update = self.0.update(permits, per.map(milliseconds), burst.map(u64::from));
        Pending::new(update, timeout, |()| ())
    }

    /// Core's `RateLimiter::reset`.
    #[napi(catch_unwind, ts_return_type = "Pending<void>")]
    pub fn reset(&self, timeout: Option<f64>) -> Pending {
        Pending::new(self.0.reset(), timeout, |()| ())
    }

    /// Core's `RateLimiter::pause`.
    #[napi(catch_unwind, ts_return_type = "Pending<void>")]
    pub fn pause(&self, duration: f64, timeout: Option<f64>) -> Pending {
        Pending::new(self.0.pause(milliseconds(duration)), timeout, |()| ())
    }

    /// Core's `RateLimiter::reserve`.
    #[napi(catch_unwind, ts_return_type = "Pending<PermitReservation>")]
    pub fn reserve(&self, permits: u32, timeout: Option<f64>) -> Pending {
        Pending::new(self.0.reserve(u64::from(permits)), timeout, PermitReservation)
    }

    /// Core's `RateLimiter::stats`.
    #[napi]
    pub fn stats(&self) -> WaitStats {
        WaitStats(self.0.stats())
    }
}
