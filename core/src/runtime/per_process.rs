//! A value that all clients of a process share.

use std::sync::Arc;

use arc_swap::ArcSwapOption;

use super::Process;

/// A child of fork() gets a new value, because it may inherit the parent's mutexes in the locked state.
pub(crate) struct PerProcess<T>(ArcSwapOption<(Process, Arc<T>)>);

impl<T: Default> PerProcess<T> {
    pub(crate) const fn new() -> PerProcess<T> {
        PerProcess(ArcSwapOption::const_empty())
    }

    pub(crate) fn get(&self) -> Arc<T> {
        // Each schedule of the threads' models starts anew, but they share one process.
        if cfg!(threads) {
            return Arc::default();
        }
        loop {
            let current = self.0.load();
            if let Some((_, value)) = current.as_deref().filter(|(process, _)| process.is_current()) {
                return value.clone();
            }
            // Leak the parent's value, which another thread may have been changing.
            std::mem::forget(Option::clone(&current));
            self.0.compare_and_swap(&current, Some(Arc::new((Process::current(), Arc::default()))));
        }
    }
}
