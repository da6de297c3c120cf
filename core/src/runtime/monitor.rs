//! A mutex with a condition variable that is safe to use across `fork()`.
//!
//! It uses the standard library, which leaves waiting threads to the kernel. `parking_lot` keeps them in a process-wide table, so
//! a child of `fork()` would inherit entries for threads that it does not have. Its own threads reuse that memory, and corrupt
//! the table.

use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};

use crate::util::time::Instant;

/// A mutex and its condition variable. A panic does not poison it.
#[derive(Debug, Default)]
pub(super) struct Monitor<T> {
    value: Mutex<T>,
    changed: Condvar,
}

impl<T> Monitor<T> {
    pub(super) fn lock(&self) -> MutexGuard<'_, T> {
        self.value.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn notify_one(&self) {
        self.changed.notify_one();
    }

    pub(super) fn notify_all(&self) {
        self.changed.notify_all();
    }

    /// Waits while `condition` holds, but not beyond `until`.
    pub(super) fn wait_while<'a>(
        &self,
        value: MutexGuard<'a, T>,
        until: Option<Instant>,
        condition: impl FnMut(&mut T) -> bool,
    ) -> MutexGuard<'a, T> {
        let Some(until) = until else {
            return self.changed.wait_while(value, condition).unwrap_or_else(PoisonError::into_inner);
        };
        let left = until.saturating_duration_since(Instant::now());
        self.changed.wait_timeout_while(value, left, condition).unwrap_or_else(PoisonError::into_inner).0
    }
}
