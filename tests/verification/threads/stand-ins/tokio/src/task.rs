//! The handles of tasks.

use std::pin::Pin;
use std::task::{Context, Poll};

pub use futures_util::future::AbortHandle;
use futures_util::future::abortable;
use tokio::sync::oneshot;
pub use tokio::task::*;

use crate::runtime::Runtime;

pub fn spawn<F: Future<Output: Send> + Send + 'static>(future: F) -> JoinHandle<F::Output> {
    Runtime::current().spawn(future)
}

#[derive(Debug)]
pub struct JoinHandle<T>(oneshot::Receiver<T>, AbortHandle);

impl<T> JoinHandle<T> {
    /// Returns the task for a future, and its handle.
    pub(crate) fn of<F: Future<Output = T>>(future: F) -> (impl Future<Output = ()>, JoinHandle<T>) {
        let ((sender, output), (future, abort)) = (oneshot::channel(), abortable(future));
        (async move { drop(future.await.map(|output| sender.send(output))) }, JoinHandle(output, abort))
    }

    pub fn abort(&self) {
        self.1.abort();
    }

    pub fn abort_handle(&self) -> AbortHandle {
        self.1.clone()
    }

    pub fn is_finished(&self) -> bool {
        !self.0.is_empty() || self.0.is_terminated() || self.1.is_aborted()
    }
}

impl<T> Future for JoinHandle<T> {
    type Output = Result<T, oneshot::error::RecvError>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        Pin::new(&mut self.0).poll(cx)
    }
}
