//! The origins of acquires and blocks, for `zkcoord why`.

use pyo3::prelude::*;
use pyo3::types::{PyString, PyTuple};

/// Announces the origin of this thread's next acquire or block.
#[pyfunction]
pub(crate) fn set_origin(
    site: &Bound<'_, PyString>,
    name: &Bound<'_, PyString>,
    runner: Option<u64>,
    thread: u64,
    blocks_thread: bool,
    scopes: &Bound<'_, PyTuple>,
) -> PyResult<()> {
    // Convert lossily, because the name of a file or a thread may have a lone surrogate.
    let (site, name) = (site.to_string_lossy().into_owned(), name.to_string_lossy());
    zkcoord::Origin::new(site, &name, ids(scopes)?).run_by(runner, thread, blocks_thread).announce();
    Ok(())
}

/// Returns the ids of scopes. PyO3's conversion of any sequence takes several times as long.
pub(crate) fn ids(scopes: &Bound<'_, PyTuple>) -> PyResult<Vec<u64>> {
    scopes.iter_borrowed().map(|scope| scope.extract()).collect()
}
