//! Options from Python, which passes them as the typed dictionaries of `_zkcoord.pyi`. Times are in seconds.

use std::path::PathBuf;
use std::sync::{Arc, OnceLock};

use pyo3::exceptions::PyKeyError;
use pyo3::prelude::*;
use pyo3::types::PyDict;
use zkcoord::{Counted, Once, Sasl, Tls};

use crate::callback;
use crate::error::to_python;
use crate::fields::Fields;
use crate::op::seconds;

#[derive(Default)]
pub(crate) struct AcquireOptions {
    max_hold: Option<f64>,
    max_waiters: Option<usize>,
    on_queued: Option<Py<PyAny>>,
    position: Option<Py<Position>>,
}

// Reads only the items that are there, because most calls have none.
impl FromPyObject<'_, '_> for AcquireOptions {
    type Error = PyErr;

    fn extract(given: Borrowed<'_, '_, PyAny>) -> PyResult<AcquireOptions> {
        let mut options = AcquireOptions::default();
        for (key, value) in given.cast::<PyDict>()?.iter() {
            match key.extract::<&str>()? {
                "max_hold" => options.max_hold = value.extract()?,
                "max_waiters" => options.max_waiters = value.extract()?,
                "on_queued" => options.on_queued = value.extract()?,
                "position" => options.position = value.extract()?,
                other => return Err(PyKeyError::new_err(other.to_owned())),
            }
        }
        Ok(options)
    }
}

/// Receives the first position of an acquire in its queue, without the GIL.
#[pyclass(frozen, module = "zkcoord._zkcoord")]
pub(crate) struct Position(Arc<OnceLock<usize>>);

#[pymethods]
impl Position {
    #[new]
    fn new() -> Position {
        Position(Arc::default())
    }

    fn get(&self) -> Option<usize> {
        self.0.get().copied()
    }
}

impl From<AcquireOptions> for zkcoord::AcquireOptions {
    fn from(given: AcquireOptions) -> Self {
        let mut options = Self::new().max_hold(given.max_hold.map(seconds)).max_waiters(given.max_waiters);
        if let Some(first) = given.position.map(|position| position.get().0.clone()) {
            options = options.on_position(move |position| _ = first.set(position));
        }
        let Some(function) = given.on_queued else { return options };
        options.on_queued(move |position| callback::call(&function, (position,)))
    }
}

#[derive(FromPyObject)]
#[pyo3(from_item_all)]
pub(crate) struct OnceOptions {
    every: Option<f64>,
    schedule: Option<String>,
    tz: Option<String>,
    max_delay: Option<f64>,
    attempts: Option<u32>,
    key: Option<String>,
    counts_from_start: bool,
}

impl OnceOptions {
    pub(crate) fn apply(self, job: Once) -> Once {
        let job = self.every.map(seconds).into_iter().fold(job, Once::every);
        let job = self.schedule.iter().fold(job, Once::schedule);
        let job = self.tz.iter().fold(job, Once::tz);
        let job = self.max_delay.map(seconds).into_iter().fold(job, Once::max_delay);
        let job = self.attempts.into_iter().fold(job, Once::attempts);
        let job = self.key.iter().fold(job, Once::key);
        job.counted(if self.counts_from_start { Counted::Start } else { Counted::Success })
    }
}

#[derive(FromPyObject)]
#[pyo3(from_item_all)]
pub(crate) struct SweepOptions {
    dry_run: bool,
    once_older_than: Option<f64>,
    empty_directories: bool,
    on_path: Option<Py<PyAny>>,
    on_progress: Option<Py<PyAny>>,
}

impl From<SweepOptions> for zkcoord::SweepOptions {
    fn from(given: SweepOptions) -> Self {
        let options = Self::new().dry_run(given.dry_run).empty_directories(given.empty_directories);
        let mut options = options.once_older_than(given.once_older_than.map(seconds));
        if let Some(function) = given.on_path {
            options = options.on_path(move |path| callback::call(&function, (path.to_owned(),)));
        }
        let Some(function) = given.on_progress else { return options };
        options.on_progress(move |so_far| callback::call(&function, (Fields(so_far),)))
    }
}

#[derive(FromPyObject)]
#[pyo3(from_item_all)]
pub(crate) struct TlsOptions {
    ca: Option<PathBuf>,
    cert: Option<PathBuf>,
    key: Option<PathBuf>,
    key_password: Option<Vec<u8>>,
    verify_hostname: bool,
}

impl From<TlsOptions> for Tls {
    fn from(given: TlsOptions) -> Tls {
        let tls = Tls::new().verify_hostname(given.verify_hostname);
        let tls = given.ca.into_iter().fold(tls, Tls::ca);
        let tls = given.cert.into_iter().fold(tls, Tls::cert);
        let tls = given.key.into_iter().fold(tls, Tls::key);
        given.key_password.into_iter().fold(tls, Tls::key_password)
    }
}

/// DIGEST-MD5 for the user `name` if there is a password, and otherwise Kerberos for the service `name`.
#[derive(FromPyObject)]
#[pyo3(from_item_all)]
pub(crate) struct SaslOptions {
    name: String,
    password: Option<String>,
    host: Option<String>,
}

impl From<SaslOptions> for Sasl {
    fn from(given: SaslOptions) -> Sasl {
        match given.password {
            Some(password) => Sasl::digest(given.name, password),
            None => Sasl::kerberos(given.name, given.host.as_deref()),
        }
    }
}

/// The core's range of an argument, as error messages state it.
#[pyfunction]
pub(crate) fn requirement(key: &str) -> Option<&'static str> {
    zkcoord::ranges::requirement(key)
}

/// The core's defaults, with which a test compares the signatures: function, option, value.
#[pyfunction]
pub(crate) fn defaults(py: Python<'_>) -> PyResult<Vec<(&'static str, String, Py<PyAny>)>> {
    let row = |(function, option, value)| Ok((function, option, to_python(py, &value)?));
    zkcoord::defaults::all().into_iter().map(row).collect()
}
