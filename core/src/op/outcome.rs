//! An outcome that has been computed but not yet taken by the caller, who may have stopped waiting.

use std::fmt;
use std::time::Duration;

use crate::error::{Error, Result};

/// A callback that sees an outcome, and how long it took, when the caller takes it.
pub(super) type ObserverFn<T> = Box<dyn FnOnce(&Result<T>, Duration) + Send>;

/// The outcome of an operation, until it is taken. A value that is dropped instead counts as never received: the watch of a
/// counter returns it from the next call, and a lock is released.
///
/// # Examples
/// ```no_run
/// # fn example(client: zkcoord::Client) {
/// client.mutex("/locks/report").acquire().on_outcome(|outcome| match outcome.take() {
///     Ok(guard) => println!("acquired with token {}", guard.token()),
///     Err(error) => println!("{error}"),
/// });
/// # }
/// ```
#[must_use = "an outcome that is not taken counts as never received"]
pub struct Outcome<T> {
    pub(super) outcome: Result<T>,
    pub(super) observer: Option<(ObserverFn<T>, Duration)>,
}

impl<T> Outcome<T> {
    /// Takes the result.
    ///
    /// # Errors
    /// Those of the operation.
    ///
    /// # Examples
    /// ```no_run
    /// # fn example(outcome: zkcoord::Outcome<i64>) -> zkcoord::Result<()> {
    /// println!("the counter is at {}", outcome.take()?);
    /// # Ok(()) }
    /// ```
    pub fn take(self) -> Result<T> {
        if let Some((callback, took)) = self.observer {
            callback(&self.outcome, took);
        }
        self.outcome
    }

    pub(super) fn failed(error: Error) -> Outcome<T> {
        Outcome { outcome: Err(error), observer: None }
    }
}

impl<T: fmt::Debug> fmt::Debug for Outcome<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Outcome").field(&self.outcome).finish()
    }
}
