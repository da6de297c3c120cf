//! One call on a value: its reads, its writes, and its error.
//!
//! A call is *in doubt* from the moment at which it sends a write until the server has answered. After a lost response it stays
//! in doubt, because a paused server may still apply the write, and no read can rule that out
//! (`session/orphans/late_creates.rs`). If a call fails for any reason while it is in doubt, it fails with `INDETERMINATE`.

use std::future::Future;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use futures_util::future::join;

use super::{Attempt, Node};
use crate::context::Context;
use crate::error::{Error, ErrorCode, Result};
use crate::op::{Deadline, Retry};
use crate::path::ZnodePath;
use crate::session::containers::MARKER_CHILD;
use crate::session::{BatchedLink, Entry, Fault, Link, Refusal, Write};

/// One call on the value at a path.
pub(super) struct Call {
    context: Arc<Context>,
    pub(super) path: ZnodePath,
    retry: Retry,
    is_in_doubt: AtomicBool,
}

impl Call {
    /// Runs `work` until the deadline.
    pub(super) async fn run<T, F: Future<Output = Result<T>>>(
        context: Arc<Context>,
        path: ZnodePath,
        deadline: Deadline,
        work: impl FnOnce(Arc<Call>) -> F,
    ) -> Result<T> {
        // Set a time limit even for a call that tries only once, because an overloaded server can throttle its request
        // indefinitely.
        let end = deadline.with_timeout_if_once(context.options().session_timeout / 4);
        let call =
            Arc::new(Call { context, path, retry: deadline.retry(), is_in_doubt: AtomicBool::new(false) });
        end.answer(work(call.clone())).await.map_err(|error| match error.code() {
            ErrorCode::Indeterminate => error,
            _ if call.is_in_doubt.load(Ordering::Relaxed) => call.indeterminate(error.message()),
            _ => error,
        })
    }

    /// Returns the node as it is now, or `None` if it is missing.
    pub(super) async fn get(&self) -> Result<Option<Entry>> {
        self.read(|link| async move { link.get_quorum_synced(self.path.as_str()).await }).await
    }

    /// Returns the node as the connected server has it.
    pub(super) async fn get_stale(&self) -> Result<Option<Entry>> {
        self.read(|link| async move { link.get(self.path.as_str()).await }).await
    }

    /// Returns the sorted names of the node's children, read after a quorum sync. zkcoord's marker child, [`MARKER_CHILD`], is left out.
    pub(super) async fn children(&self) -> Result<Vec<String>> {
        let list = |link: Arc<BatchedLink>| async move {
            let quorum_sync = link.send_quorum_sync().await;
            let (quorum_synced, names) = join(quorum_sync.answer(), link.children(self.path.as_str())).await;
            quorum_synced.and(names)
        };
        let mut names = self.read(list).await?.unwrap_or_default();
        names.retain(|name| name != MARKER_CHILD);
        names.sort_unstable();
        Ok(names)
    }

    /// Retries a read until a server answers it. Returns `None` if the node is missing.
    async fn read<T, F>(&self, request: impl Fn(Arc<BatchedLink>) -> F) -> Result<Option<T>>
    where
        F: Future<Output = Result<T, Fault>>,
    {
        let request = &request;
        let send = |link| async move {
            match request(link).await {
                Err(Fault::Refused(Refusal::NoNode)) => Ok(None),
                found => found.map(Some),
            }
        };
        self.context.request(self.retry, || self.action("reading"), |attempt| send(attempt.link)).await
    }

    /// Reads the node's state in preparation for a write, retrying until a server answers.
    pub(super) async fn node<'a, F>(&self, read: impl Fn(Arc<BatchedLink>) -> F) -> Result<Node<'a>>
    where
        F: Future<Output = Result<Node<'a>, Fault>>,
    {
        self.context.request(self.retry, || self.action("reading"), |attempt| read(attempt.link)).await
    }

    /// Applies a write with [`Node::apply`], and keeps the call in doubt until the server has responded.
    pub(super) async fn write(
        &self,
        link: &Link,
        node: &Node<'_>,
        write: &Write<'_>,
    ) -> Result<Attempt, Fault> {
        let was_in_doubt = self.is_in_doubt.swap(true, Ordering::Relaxed);
        let outcome = node.apply(link, &[], write).await.map_err(|refused| refused.fault);
        match &outcome {
            // End the link, so that the next request waits for a new one.
            Err(Fault::Unknown) => link.cut(),
            _ => self.is_in_doubt.store(was_in_doubt, Ordering::Relaxed),
        }
        outcome
    }

    /// Waits for a connection, in the current session or a new one. A call that tries only once fails instead of waiting.
    pub(super) async fn link(&self) -> Result<Arc<BatchedLink>> {
        loop {
            if let Ok(link) = self.context.session(self.retry).await?.link().await {
                return Ok(link);
            }
        }
    }

    /// Gives up a link over which a request got no answer. Fails if the call tries only once.
    pub(super) fn abandon_link(&self, link: &Link, fault: &Fault) -> Result<()> {
        // Return before cutting the link if the client is closing, because it needs the link to send its close request.
        self.context.check_open()?;
        if matches!(fault, Fault::Unknown) {
            link.cut();
        }
        match self.retry {
            Retry::UntilDone => Ok(()),
            Retry::Never => Err(Error::new(
                ErrorCode::ConnectionLost,
                "the connection was lost before the server answered",
            )),
        }
    }

    /// Returns the beginning of an error's message, such as "reading value /a".
    pub(super) fn action(&self, verb: &str) -> String {
        format!("{verb} value {}", self.path.as_str())
    }

    pub(super) fn indeterminate(&self, why: &str) -> Error {
        let message = format!("value {}: {why}; the change may or may not be applied", self.path.as_str());
        Error::new(ErrorCode::Indeterminate, message)
    }
}
