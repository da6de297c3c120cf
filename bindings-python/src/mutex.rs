//! A mutual exclusion lock.

use pyo3::prelude::*;

use crate::fields::Fields;
use crate::guard::Guard;
use crate::op::Op;
use crate::options::AcquireOptions;
use crate::recipe::Measured;

/// A mutual exclusion lock at a path, or one side of a read/write lock.
#[pyclass(frozen)]
pub(crate) struct Mutex {
    pub(crate) core: zkcoord::Mutex,
    pub(crate) is_side: bool,
    /// The owner of the enclosing block of a read/write lock. Without it, each call of a side is a new owner.
    pub(crate) owner: Option<u64>,
}

impl Mutex {
    /// Returns the lock for one call, and the owner of its guard.
    fn called_by(&self, caller: Option<u64>) -> (zkcoord::Mutex, Option<u64>) {
        let core = self.core.clone().asked_by(owner_or_thread(caller));
        let owner = self.is_side.then(|| self.owner.unwrap_or_else(zkcoord::unique_owner));
        (owner.into_iter().fold(core, zkcoord::Mutex::owned_by), owner)
    }
}

#[pymethods]
impl Mutex {
    fn acquire(&self, timeout: Option<f64>, options: AcquireOptions, caller: Option<u64>) -> Op {
        let (core, owner) = self.called_by(caller);
        Op::new(core.acquire().options(options.into()), timeout, move |guard| Guard::owned_by(guard, owner))
    }

    fn try_acquire(&self, timeout: Option<f64>, caller: Option<u64>) -> Op {
        let (core, owner) = self.called_by(caller);
        Op::new(core.try_acquire(), timeout, move |guard| guard.map(|guard| Guard::owned_by(guard, owner)))
    }

    fn owned_by(&self, owner: u64) -> Mutex {
        Mutex { core: self.core.clone(), is_side: self.is_side, owner: Some(owner) }
    }

    fn inspect(&self, timeout: Option<f64>) -> Op {
        Op::new(self.core.inspect(), timeout, Fields)
    }

    fn stats(&self, py: Python<'_>) -> PyResult<Fields<zkcoord::WaitStats>> {
        self.core.stats_fields(py)
    }
}

/// The caller's number: one below 2^63 that it gives, for a task for example, and otherwise that of the calling thread.
pub(crate) fn owner_or_thread(owner: Option<u64>) -> u64 {
    owner.unwrap_or_else(zkcoord::thread_owner)
}
