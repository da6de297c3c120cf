//! The start of a `with` block, for `_interpreter/bare_guards.py`.

use pyo3::intern;
use pyo3::prelude::*;

/// Clears `_is_bare` of a guard, and returns `owner`, which is that guard or has it as this `attribute`. Runs no signal handler.
#[pyfunction]
pub(crate) fn clear_is_bare<'py>(
    attribute: Option<&str>,
    owner: Bound<'py, PyAny>,
) -> PyResult<Bound<'py, PyAny>> {
    let guard = attribute.map_or_else(|| Ok(owner.clone()), |name| owner.getattr(name))?;
    guard.setattr(intern!(owner.py(), "_is_bare"), false)?;
    Ok(owner)
}
