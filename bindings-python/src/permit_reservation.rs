//! Permits of a rate limiter that were taken as an estimate.

use pyo3::prelude::*;

use crate::op::{Op, none};

/// Permits that can be settled once.
#[pyclass(frozen)]
pub(crate) struct PermitReservation {
    pub(crate) core: zkcoord::PermitReservation,
}

#[pymethods]
impl PermitReservation {
    fn permits(&self) -> u64 {
        self.core.permits()
    }

    fn degraded(&self) -> bool {
        self.core.degraded()
    }

    fn settle(&self, used: u64, timeout: Option<f64>) -> Op {
        Op::new(self.core.settle(used), timeout, none)
    }
}
