//! Runs long computations and blocking calls off the runtime's thread, which must stay free to renew leases.

use std::panic::resume_unwind;

use tokio::task::{JoinError, spawn_blocking};

/// Runs `work` on a thread of its own, and returns its result. A panic is propagated to the caller.
pub(crate) async fn compute<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
    try_compute(work).await.unwrap_or_else(|failed| resume_unwind(failed.into_panic()))
}

/// Does the same as [`compute`], but returns a panic as an error.
pub(crate) async fn try_compute<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, JoinError> {
    spawn_blocking(work).await
}
