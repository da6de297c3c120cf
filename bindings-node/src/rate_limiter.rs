//! The core's `RateLimiter`, method by method.

use napi::bindgen_prelude::{Env, ToNapiValue};
use napi::{JsValue, sys};
use napi_derive::napi;

use crate::completion_queue::CompletionQueue;
use crate::permit_reservation::PermitReservation;
use crate::promise::{Pending, milliseconds};
use crate::stats::{WaitStats, in_milliseconds};

/// The `DecisionValues` of native.header.txt.
struct DecisionValues(zkcoord::Decision);

impl ToNapiValue for DecisionValues {
    unsafe fn to_napi_value(env: sys::napi_env, Self(decision): Self) -> napi::Result<sys::napi_value> {
        let env = Env::from_raw(env);
        let values = (
            decision.allowed,
            decision.limit as f64,
            decision.remaining as f64,
            in_milliseconds(decision.retry_after),
            in_milliseconds(decision.reset_after),
            in_milliseconds(decision.per),
            decision.degraded,
        );
        Ok(CompletionQueue::of(&env)?.array_of(&env, values)?.raw())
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
    #[napi(catch_unwind, ts_return_type = "Pending<DecisionValues>")]
    pub fn check(&self, permits: u32, timeout: Option<f64>) -> Pending {
        Pending::new(self.0.check(u64::from(permits)), timeout, DecisionValues)
    }

    /// Core's `RateLimiter::peek`.
    #[napi(catch_unwind, ts_return_type = "Pending<DecisionValues>")]
    pub fn peek(&self, permits: u32, timeout: Option<f64>) -> Pending {
        Pending::new(self.0.peek(u64::from(permits)), timeout, DecisionValues)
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
