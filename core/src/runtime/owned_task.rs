//! A task that ends with its owner.

use std::future::Future;

use tokio::task::{AbortHandle, JoinHandle};

/// A task that is aborted on drop. If detached instead, it could keep a connection open for as long as the server answers pings.
pub(crate) struct OwnedTask(JoinHandle<()>);

impl OwnedTask {
    /// Spawns the task on the runtime that runs the caller.
    pub(crate) fn spawn(future: impl Future<Output = ()> + Send + 'static) -> OwnedTask {
        OwnedTask(super::spawn(future))
    }

    pub(crate) fn abort_handle(&self) -> AbortHandle {
        self.0.abort_handle()
    }

    /// Waits until the task has ended, in whatever way.
    pub(crate) async fn finished(mut self) {
        let _ended = (&mut self.0).await;
    }
}

impl Drop for OwnedTask {
    fn drop(&mut self) {
        self.0.abort();
    }
}
