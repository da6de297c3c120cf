//! The in-memory server. Its thread never needs the interpreter, and answers each call at once.

use std::io;
use std::time::Duration;

use pyo3::exceptions::PyValueError;
use pyo3::prelude::*;

#[pyclass(frozen)]
pub(crate) struct MemoryServer(zkcoord::testing::MemoryServer);

#[pymethods]
impl MemoryServer {
    #[new]
    fn new(port: u16, tick_time: f64) -> PyResult<Self> {
        let tick_time = Duration::try_from_secs_f64(tick_time).unwrap_or(Duration::MAX);
        let builder = zkcoord::testing::MemoryServer::builder().port(port).tick_time(tick_time);
        builder.start().map(Self).map_err(exception)
    }

    fn hosts(&self) -> String {
        self.0.hosts()
    }

    fn is_running(&self) -> bool {
        self.0.is_running()
    }

    fn expire(&self, py: Python<'_>, session_id: i64) -> PyResult<()> {
        py.detach(|| self.0.expire(session_id)).map_err(exception)
    }

    fn pause(&self) -> PyResult<()> {
        self.0.pause().map_err(exception)
    }

    fn resume(&self) -> PyResult<()> {
        self.0.resume().map_err(exception)
    }

    fn stop(&self) -> PyResult<()> {
        self.0.stop().map_err(exception)
    }

    fn start(&self) -> PyResult<()> {
        self.0.start().map_err(exception)
    }

    fn close(&self) {
        self.0.close();
    }
}

/// Calls `end`, which ends a session on a real server, and waits for its client as `MemoryServer::expire` does.
#[pyfunction]
pub(crate) fn expire_with(session_id: i64, end: &Bound<'_, PyAny>) -> PyResult<()> {
    let wait = zkcoord::testing::before_expiry(session_id);
    end.call0()?;
    if let Some(wait) = wait {
        end.py().detach(wait);
    }
    Ok(())
}

fn exception(error: io::Error) -> PyErr {
    match error.kind() {
        io::ErrorKind::InvalidInput => PyValueError::new_err(error.to_string()),
        _ => error.into(),
    }
}
