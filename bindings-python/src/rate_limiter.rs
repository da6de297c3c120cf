//! A rate limiter.

use pyo3::prelude::*;
use zkcoord::Decision;

use crate::fields::Fields;
use crate::op::{Op, none, seconds};
use crate::permit_reservation::PermitReservation;
use crate::recipe::Measured;

/// A rate limiter at a path.
#[pyclass(frozen)]
pub(crate) struct RateLimiter {
    pub(crate) core: zkcoord::RateLimiter,
}

#[pymethods]
impl RateLimiter {
    fn acquire(&self, permits: u64, timeout: Option<f64>) -> Op {
        Op::new(self.core.acquire(permits), timeout, none)
    }

    fn try_acquire(&self, permits: u64, timeout: Option<f64>) -> Op {
        Op::new(self.core.try_acquire(permits), timeout, |granted| granted)
    }

    fn check(&self, permits: u64, timeout: Option<f64>) -> Op {
        Op::new(self.core.check(permits), timeout, decision_tuple)
    }

    fn peek(&self, permits: u64, timeout: Option<f64>) -> Op {
        Op::new(self.core.peek(permits), timeout, decision_tuple)
    }

    fn update(&self, permits: Option<f64>, per: Option<f64>, burst: Option<u64>, timeout: Option<f64>) -> Op {
        Op::new(self.core.update(permits, per.map(seconds), burst), timeout, none)
    }

    fn reset(&self, timeout: Option<f64>) -> Op {
        Op::new(self.core.reset(), timeout, none)
    }

    fn pause(&self, duration: f64, timeout: Option<f64>) -> Op {
        Op::new(self.core.pause(seconds(duration)), timeout, none)
    }

    fn reserve(&self, permits: u64, timeout: Option<f64>) -> Op {
        Op::new(self.core.reserve(permits), timeout, |core| PermitReservation { core })
    }

    fn stats(&self, py: Python<'_>) -> PyResult<Fields<zkcoord::WaitStats>> {
        self.core.stats_fields(py)
    }
}

/// The values of `zkcoord.Decision`.
fn decision_tuple(decision: Decision) -> (bool, u64, u64, f64, f64, f64, bool) {
    let Decision { allowed, limit, remaining, retry_after, reset_after, per, degraded, .. } = decision;
    (
        allowed,
        limit,
        remaining,
        retry_after.as_secs_f64(),
        reset_after.as_secs_f64(),
        per.as_secs_f64(),
        degraded,
    )
}
