//! The start of a `with` block, for `_interpreter/bare_guards.py`.

use pyo3::intern;
use pyo3::prelude::*;

/// A descriptor around `__enter__` that clears a guard's `_is_bare` when it is loaded. One in Python would run the pending signal
/// handlers first.
#[pyclass(frozen, subclass)]
pub(crate) struct Enter {
    method: Py<PyAny>,
    /// The attribute that has the guard, unless the object is a guard itself.
    attribute: Option<String>,
}

#[pymethods]
impl Enter {
    #[new]
    fn new(method: Py<PyAny>, attribute: Option<String>) -> Enter {
        Enter { method, attribute }
    }

    fn __get__<'py>(&self, owner: Bound<'py, PyAny>, kind: Bound<'py, PyAny>) -> PyResult<Bound<'py, PyAny>> {
        let py = owner.py();
        if !owner.is_none() {
            let guard =
                self.attribute.as_ref().map_or_else(|| Ok(owner.clone()), |name| owner.getattr(name))?;
            guard.setattr(intern!(py, "_is_bare"), false)?;
        }
        self.method.bind(py).call_method1(intern!(py, "__get__"), (owner, kind))
    }
}
