//! Asks the owner of a lock's node to release the lock, as Curator's `Revoker` does.

use crate::context::{Attempt, Context};
use crate::error::{Error, Result};
use crate::locks::queue::node_name::ContenderName;
use crate::op::Retry;
use crate::path::{ZnodePath, name_of};
use crate::session::{Fault, REVOCATIONS, Refusal};

/// Checks that the path is that of a contender's node, because a revoke request would overwrite the data of any other node.
///
/// Refuses the node of a `LeaderLatch`. The write would fire the next candidate's watch, which Curator sets again only after a
/// deletion (`LeaderLatch.checkLeadership`).
pub(super) fn contender_path(node: &str) -> Result<ZnodePath> {
    let path = ZnodePath::parse("node", node)?;
    let problem = match ContenderName::parse(name_of(node)) {
        None => "is not the node of a contender",
        Some(name) if name.is_leader_latch() => {
            "belongs to a Curator LeaderLatch, which ignores such requests, and whose next candidate would then never lead; \
             stop that process instead"
        }
        Some(_) => return Ok(path),
    };
    Err(Error::invalid_argument("node", node, problem))
}

/// Writes the request, retrying after a lost connection, since writing it twice does no harm. Returns whether the node exists.
pub(super) async fn request_revoke(context: &Context, node: &ZnodePath, retry: Retry) -> Result<bool> {
    let write = |Attempt { link, .. }| async move {
        match link.set(node.as_str(), REVOCATIONS[0]).await {
            Err(Fault::Refused(Refusal::NoNode)) => Ok(false),
            written => written.map(|()| true),
        }
    };
    context.request(retry, || format!("writing {}", node.as_str()), write).await
}
