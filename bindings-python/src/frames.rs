//! Describes the frames of a call, for `_interpreter/origin.py`. It reads no variable of the program, and runs no Python code.

use std::collections::HashMap;
use std::path::Path;
use std::sync::{Arc, LazyLock, Mutex, PoisonError};

use pyo3::intern;
use pyo3::prelude::*;
use pyo3::types::PyDict;

/// The frames that a site shows. The nearest alone is often a wrapper that all of a program's locks share.
const FRAMES: usize = 3;
const MAX_CACHED: usize = 4096;

/// Whose code a frame runs.
#[derive(Clone)]
enum Place {
    Zkcoord,
    /// An exit stack or a pool, which may leave a block on another thread or task.
    Mover,
    /// The event loop. The frames beyond it only show where it was started.
    EventLoop,
    Library,
    Program(Arc<str>),
}

/// The places by the address of a code object and an instruction, because finding a line is slow. Each entry keeps its code alive, so
/// that the address stays unique.
type Places = HashMap<(usize, Option<i64>), (Py<PyAny>, Place)>;

// Never locked during a call into Python, so that fork() cannot copy a locked one.
static PLACES: LazyLock<Mutex<Places>> = LazyLock::new(Mutex::default);

/// Returns the nearest frames of the program from `frame` outwards, such as `shop/pay.py:12 in transfer < shop/api.py:80 in post`.
#[pyfunction]
pub(crate) fn call_site(mut frame: Bound<'_, PyAny>, function: &Bound<'_, PyAny>) -> PyResult<String> {
    let (function, mut site, mut found) = (text(function)?, String::new(), 0);
    while !frame.is_none() && found < FRAMES {
        match place(&frame)? {
            Place::Program(line) => {
                site.extend([if found == 0 { "" } else { " < " }, &line]);
                if found == 0 && !function.is_empty() {
                    site.extend([", for ", &function]);
                }
                found += 1;
            }
            Place::EventLoop => break,
            _ => {}
        }
        frame = frame.getattr(intern!(frame.py(), "f_back"))?;
    }
    Ok(if found == 0 { function } else { site })
}

/// Returns whether zkcoord's caller, from `frame` outwards, is an exit stack or a pool.
#[pyfunction]
pub(crate) fn may_move(mut frame: Bound<'_, PyAny>) -> PyResult<bool> {
    while !frame.is_none() {
        match place(&frame)? {
            Place::Zkcoord => frame = frame.getattr(intern!(frame.py(), "f_back"))?,
            place => return Ok(matches!(place, Place::Mover)),
        }
    }
    Ok(false)
}

/// Describes a `line` of a code object. The folder tells one `views.py` from another.
///
/// The line is a Rust number, because formatting a Python object runs pending signal handlers and discards their exceptions.
#[pyfunction]
pub(crate) fn describe_line(code: &Bound<'_, PyAny>, line: Option<i64>) -> PyResult<String> {
    let (path, name) = (text(&code.getattr("co_filename")?)?, text(&code.getattr("co_name")?)?);
    let path = Path::new(&path);
    let folder = Path::new(path.parent().and_then(Path::file_name).unwrap_or_default());
    let file = folder.join(path.file_name().unwrap_or_default());
    Ok(format!("{}:{} in {name}", file.display(), line.unwrap_or_default()))
}

fn place(frame: &Bound<'_, PyAny>) -> PyResult<Place> {
    let (py, places) = (frame.py(), || PLACES.lock().unwrap_or_else(PoisonError::into_inner));
    let code = frame.getattr(intern!(py, "f_code"))?;
    let key = (code.as_ptr().addr(), frame.getattr(intern!(py, "f_lasti"))?.extract()?);
    if let Some((_, place)) = places().get(&key) {
        return Ok(place.clone());
    }
    let module = frame.getattr("f_globals")?.cast_into::<PyDict>()?.get_item("__name__")?;
    let module = module.as_ref().map(text).transpose()?.unwrap_or_default();
    let place = match module.split('.').next() {
        _ if module == "asyncio.events" => Place::EventLoop,
        Some("zkcoord") => Place::Zkcoord,
        Some("contextlib" | "concurrent") => Place::Mover,
        Some("asyncio" | "threading" | "runpy") => Place::Library,
        _ => Place::Program(describe_line(&code, frame.getattr("f_lineno")?.extract()?)?.into()),
    };
    let mut places = places();
    let evicted = (places.len() >= MAX_CACHED).then(|| std::mem::take(&mut *places));
    places.insert(key, (code.unbind(), place.clone()));
    // Unlock first, because freeing a code object can run a finalizer.
    drop(places);
    drop(evicted);
    Ok(place)
}

/// Converts lossily, because the name of a file may have a lone surrogate.
fn text(value: &Bound<'_, PyAny>) -> PyResult<String> {
    Ok(value.str()?.to_string_lossy().into_owned())
}
