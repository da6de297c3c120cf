//! A value, and the iterator over its contents.

use pyo3::prelude::*;
use zkcoord::Stored;

use crate::op::{Op, none};

/// A value at a path.
#[pyclass(frozen)]
pub(crate) struct Value {
    pub(crate) core: zkcoord::Value,
}

#[pymethods]
impl Value {
    fn get(&self, stale: bool, timeout: Option<f64>) -> Op {
        Op::new(if stale { self.core.get_stale() } else { self.core.get() }, timeout, data_and_version)
    }

    fn children(&self, timeout: Option<f64>) -> Op {
        Op::new(self.core.children(), timeout, |names| names)
    }

    fn set(&self, data: &[u8], timeout: Option<f64>) -> Op {
        Op::new(self.core.set(data), timeout, none)
    }

    fn compare_and_set(&self, version: Option<i32>, data: &[u8], timeout: Option<f64>) -> Op {
        Op::new(self.core.compare_and_set(version, data), timeout, |written| written)
    }

    fn delete(&self, version: Option<i32>, timeout: Option<f64>) -> Op {
        Op::new(self.core.delete(version), timeout, |deleted| deleted)
    }

    fn watch(&self) -> ValueWatch {
        ValueWatch { core: self.core.watch() }
    }
}

/// An iterator over the contents of a value.
#[pyclass(frozen)]
pub(crate) struct ValueWatch {
    core: zkcoord::ValueWatch,
}

#[pymethods]
impl ValueWatch {
    fn next(&self, timeout: Option<f64>) -> Op {
        Op::new(self.core.next(), timeout, data_and_version).interruptible()
    }
}

fn data_and_version(stored: Option<Stored>) -> Option<(Vec<u8>, i32)> {
    stored.map(|stored| (stored.data, stored.version))
}
