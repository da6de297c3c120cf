//! Values that belong to one process and may not be touched in a child of fork().

use crate::error::{Error, Result};

/// Identifies the process that created a value, to detect its use after fork(). A fork handler counts the forks, so a check
/// costs only an atomic load. `_Fork` and a bare `clone` skip the handler, but their children may only call async-signal-safe
/// functions, which rules out this library.
#[derive(Clone, Debug)]
pub(crate) struct Process(forkguard::Guard);

impl Process {
    pub(crate) fn current() -> Process {
        Process(forkguard::new())
    }

    /// Returns whether this is still that process, and not a child of its fork().
    pub(crate) fn is_current(&self) -> bool {
        // Call `detected_fork` on a clone, because the call resets the guard, which would then report the fork only once.
        !self.0.clone().detected_fork()
    }

    pub(crate) fn check(&self) -> Result<()> {
        if self.is_current() { Ok(()) } else { Err(Error::forked()) }
    }
}

/// A value that is dropped only in the process that made it. Values that hold on to the runtime (channels, tasks, sockets)
/// must not be dropped in a child of fork(): a drop wakes tasks of a runtime whose locks another thread may have held.
#[derive(Debug)]
pub(crate) struct ProcessBound<T> {
    process: Process,
    content: Option<T>,
}

impl<T> ProcessBound<T> {
    pub(crate) fn new(content: T) -> ProcessBound<T> {
        ProcessBound { process: Process::current(), content: Some(content) }
    }

    /// Returns the content.
    ///
    /// # Errors
    /// `FORKED` in a child of the process that made it.
    pub(crate) fn get(&self) -> Result<&T> {
        self.process.check()?;
        self.content.as_ref().ok_or_else(Error::closed)
    }

    /// Like [`get`](ProcessBound::get), but mutable.
    pub(crate) fn get_mut(&mut self) -> Result<&mut T> {
        self.process.check()?;
        self.content.as_mut().ok_or_else(Error::closed)
    }

    /// Takes the content out; `None` in a child of the process that made it.
    pub(crate) fn into_inner(mut self) -> Option<T> {
        if self.process.is_current() { self.content.take() } else { None }
    }
}

impl<T> Drop for ProcessBound<T> {
    fn drop(&mut self) {
        if !self.process.is_current() {
            std::mem::forget(self.content.take());
        }
    }
}
