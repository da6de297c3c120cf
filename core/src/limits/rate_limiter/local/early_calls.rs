//! Keeps the calls of a limiter in order while they wait for the client's first session.

use std::sync::Arc;

use futures_util::future::OptionFuture;
use tokio::sync::{Mutex, OwnedMutexGuard};

use crate::context::Context;

/// The calls that have not reached the scheduler yet. Each has a clone of the mutex, which serves them in the order of arrival.
#[derive(Debug, Default)]
pub(crate) struct EarlyCalls(Arc<Mutex<()>>);

impl EarlyCalls {
    /// Returns a future that waits for the first session and for the earlier calls, or `None` if there is nothing to wait for. Later
    /// calls wait until the future or its output is dropped.
    pub(crate) fn turn(
        &self,
        context: &Context,
    ) -> Option<impl Future<Output = OwnedMutexGuard<()>> + use<>> {
        let first_session = context.supervisor().first_session();
        let line = (first_session.is_some() || Arc::strong_count(&self.0) > 1).then(|| self.0.clone())?;
        Some(async move {
            let turn = line.lock_owned().await;
            OptionFuture::from(first_session).await;
            turn
        })
    }
}
