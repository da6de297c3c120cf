//! Paths for names that come from outside the program.

use pyo3::prelude::*;

use crate::error::OrRaise;

#[pyfunction]
pub(crate) fn key_path(py: Python<'_>, base: &str, keys: Vec<String>) -> PyResult<String> {
    zkcoord::key_path(base, keys).or_raise(py)
}
