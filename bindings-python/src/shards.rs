//! Shards, and their workers.

use std::collections::BTreeMap;

use pyo3::prelude::*;

use crate::contender::contender;
use crate::error::OrRaise;
use crate::guard::Guard;
use crate::op::Op;

/// The shards at a path.
#[pyclass(frozen)]
pub(crate) struct Shards {
    pub(crate) core: zkcoord::Shards,
}

#[pymethods]
impl Shards {
    fn worker(&self, py: Python<'_>) -> PyResult<ShardWorker> {
        Ok(ShardWorker { core: self.core.worker().or_raise(py)? })
    }

    fn leave(&self) {
        self.core.leave();
    }

    fn owners(&self, timeout: Option<f64>) -> Op {
        Op::new(self.core.owners(), timeout, |owners| {
            owners.into_iter().map(|(shard, owner)| (shard, contender(owner))).collect::<BTreeMap<_, _>>()
        })
    }
}

/// One worker. It leaves when it is dropped.
#[pyclass(frozen)]
pub(crate) struct ShardWorker {
    core: zkcoord::ShardWorker,
}

#[pymethods]
impl ShardWorker {
    fn next(&self) -> Op {
        Op::new(self.core.next(), None, |granted| granted.map(|(shard, guard)| (shard, Guard::new(guard))))
    }

    fn leave(&self) {
        self.core.leave();
    }
}
