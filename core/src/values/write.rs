//! Sets a value. Unlike a counter, it uses no dedupe record, which other clients would find among the node's children.
//!
//! 1. Read the node behind a quorum sync. A compare-and-set returns `false` if the version is not the expected one.
//! 2. Create the node if it is missing. Otherwise write it, on condition of the version that was read.
//! 3. If another client was faster, go to 1. A plain set then omits the version check, so that concurrent writers do not keep
//!    failing each other.
//! 4. If the parent is missing, create it and the nodes above it, and go to 1. They are persistent, because they may get values
//!    too. Each is written once after its creation, so that it is not mistaken for a container.
//! 5. If the node may be a container, step 2 also keeps the servers from deleting it (`node.rs`).
//! 6. If the response is lost, read the node behind a quorum sync:
//!    - If it is unchanged, send the same write again. Both have the same condition, so the one that is applied excludes the other.
//!    - If it has changed and holds the bytes, a set is done, even if another client wrote them. A compare-and-set is not: two callers may
//!      have sent the same bytes, and only one of them may get `true`.
//!    - Otherwise fail with `INDETERMINATE`. That includes a node that is still missing: repeating the create is unsafe, because
//!      a paused server may still apply the first create after the node has been deleted again.

use super::call::Call;
use super::{Attempt, Node, UNMARKED};
use crate::error::Result;
use crate::session::parents::{ParentsError, make_persistent_parents};
use crate::session::{Fault, NodeMode, Refusal, Write};

/// The condition that the caller puts on a write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Condition {
    Always,
    /// The node must be at this version, or must be missing if this is `None`.
    Version(Option<i32>),
}

/// Writes `data` if the condition holds, and returns whether it did.
pub(super) async fn run(call: &Call, condition: Condition, data: &[u8]) -> Result<bool> {
    let path = call.path.as_str();
    let mut is_contended = false;
    loop {
        let before = call.node(|link| async move { Node::read(&link, path).await }).await?;
        let version = before.stat().map(|before| before.version);
        if ![Condition::Always, Condition::Version(version)].contains(&condition) {
            return Ok(false);
        }
        let link = call.link().await?;
        let write = match version {
            None => Write::Create { path, data, mode: NodeMode::Persistent },
            // Treat a write at version -1 as unconditional, so that it is not resent after a lost response. A node reaches that
            // version after 2^32 - 1 writes, and the server reads it as "any".
            Some(_) => Write::Set { path, data, version: version.filter(|it| !is_contended && *it != -1) },
        };
        let fault = match call.write(&link, &before, &write).await {
            Ok(Attempt::Applied) => return Ok(true),
            Ok(Attempt::Unmarked) => return Err(call.indeterminate(UNMARKED)),
            Ok(Attempt::ReadAgain(_)) => continue,
            Err(fault) => fault,
        };
        match fault {
            Fault::Unknown => return resolve(call, condition, data, &before, &write).await.map(|()| true),
            Fault::Gone => call.abandon_link(&link, &Fault::Gone)?,
            Fault::Refused(Refusal::NoNode) if version.is_none() => {
                match make_persistent_parents(&link, &call.path).await {
                    Ok(()) => {}
                    Err(ParentsError::Fault(fault)) => call.abandon_link(&link, &fault)?,
                    Err(ParentsError::Refused(error)) => return Err(error),
                }
            }
            Fault::Refused(Refusal::NoNode | Refusal::NodeExists | Refusal::BadVersion) => {
                is_contended = condition == Condition::Always;
            }
            fault => return Err(fault.into_error(&call.action("writing"))),
        }
    }
}

/// Finds out whether `write` was applied after its response was lost, and repeats it if that is safe (step 6). `before` is the
/// node as it was read before the write. Returns `Ok` once the value is set.
async fn resolve(
    call: &Call,
    condition: Condition,
    data: &[u8],
    before: &Node<'_>,
    write: &Write<'_>,
) -> Result<()> {
    let unknown =
        |why: &str| Err(call.indeterminate(&format!("the response to a write was lost, and {why}")));
    if matches!(write, Write::Set { version: None, .. }) {
        return unknown("other clients write the node too");
    }
    loop {
        let Some(now) = call.get().await? else {
            return unknown("the node is missing");
        };
        if before.stat().is_none_or(|before| (before.czxid, before.version) != (now.czxid, now.version)) {
            return match condition {
                _ if now.data != data => unknown("another client has written the node"),
                // The node holds the wanted bytes, so a plain set is done. The exception is an empty node that was never written,
                // which may be a container that another client has created.
                Condition::Always if !now.stat().is_unwritten() => Ok(()),
                _ => unknown("the node holds its bytes, which another client may have written too"),
            };
        }
        let link = call.link().await?;
        match call.write(&link, before, write).await {
            Ok(Attempt::Applied) => return Ok(()),
            Ok(_) => return unknown("another client has changed the node"),
            Err(Fault::Refused(Refusal::BadVersion | Refusal::NoNode)) => {}
            Err(fault @ Fault::Refused(_)) => return Err(fault.into_error(&call.action("writing"))),
            Err(fault) => call.abandon_link(&link, &fault)?,
        }
    }
}
