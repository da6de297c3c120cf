//! Deletes the nodes of locks that were lost while their session may live on.
//!
//! Nobody holds a lost lock, but its node would block every contender, including this client, for as long as the session lives. So:
//!
//! 1. The loss is reported. The node stays until the handlers of the loss have returned, but not beyond its grace period
//!    (`locks/held/grace.rs`). It also stays for the code that runs under it (`locks/held/retention.rs`).
//! 2. Then the node is deleted, as soon as there is a connection. The token fences off the work that the former
//!    holder still does.
//! 3. A new acquire by the same client waits for the loss handlers like any other contender. But it does not wait for the
//!    background delete of step 2: it sends the delete itself, ahead of its own requests.

use std::sync::Arc;

use tokio::sync::oneshot;

use crate::path::ZnodePath;
use crate::runtime::Runtime;
use crate::session::{BatchedLink, Fault, Session, TrackedNode};

impl Session {
    /// Deletes the nodes of this session's lost locks in `directory`, except those that must still stay (step 3). The deletes are
    /// sent before any later request, even if the caller drops the receivers.
    pub(crate) fn delete_lost_in(
        &self,
        link: &BatchedLink,
        directory: &ZnodePath,
    ) -> Vec<oneshot::Receiver<Result<(), Fault>>> {
        let lost = self.lost_nodes.deletable_in(directory);
        lost.into_iter().map(|node| link.queue_delete(node)).collect()
    }

    /// Deletes the node of a lost lock, in the background (steps 1 and 2).
    pub(crate) fn delete_lost(
        &self,
        lost: Arc<dyn TrackedNode>,
        deletable: impl Future<Output = ()> + Send + 'static,
    ) {
        // Use the private runtime explicitly, because a loss can also be reported on a caller's thread.
        let Some(runtime) = Runtime::get().ok().filter(|_| !self.is_gone()) else { return };
        self.lost_nodes.insert(lost.clone());
        runtime.spawn(async move {
            let (session, node) = (lost.session(), &**lost.node());
            deletable.await;
            if let Err(fault) = session.delete(lost.node().clone()).await {
                tracing::warn!(node, ?fault, "could not delete the node of a lost lock");
            }
            session.lost_nodes.remove(node);
        });
    }
}
