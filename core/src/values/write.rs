//! Sets a value. There is no dedupe record, as counters have it: other clients would find it among the node's children.
//!
//! 1. Read the node behind a fence. A compare-and-set returns `false` if the version is not the expected one.
//! 2. Create the node if it is missing. Otherwise write it, on condition of the version that was read.
//! 3. If another client was faster, go to 1. A set then leaves the condition out, so that many writers do not refuse each other.
//! 4. If the parent is missing, create it and the nodes above it, and go to 1. They are persistent, because they may get values too. Each is
//!    written once, which tells it from a container.
//! 5. The servers delete a container some time after its last child is gone, whatever it holds, and they do not say whether a node is one. An
//!    empty node that was never written and has had children may be one. So step 2 also gives it a child that stays, as in `ledger/writer.rs`.
//! 6. If the response is lost, read the node behind a fence:
//!    - If it is unchanged, send the same write again. Both have the same condition, so the one that is applied excludes the other.
//!    - If it has changed and holds the bytes, a set is done, even if another client wrote them. A compare-and-set is not: two callers may
//!      have sent the same bytes, and only one of them may get `true`.
//!    - Otherwise fail with `INDETERMINATE`. That includes a node that is still missing: if a second create were applied, the next delete
//!      would let the first one through, which a paused server may still have.

use super::call::Call;
use crate::error::Result;
use crate::ledger::KEPT;
use crate::session::parents::{ParentsError, make_persistent_parents};
use crate::session::{Entry, Fault, NodeMode, Refusal, Write};

/// The condition that the caller puts on a write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Condition {
    Always,
    /// The node is at this version, or is missing.
    Version(Option<i32>),
}

/// Writes `data` if the condition holds, and returns whether it did.
pub(super) async fn run(call: &Call, condition: Condition, data: &[u8]) -> Result<bool> {
    let (path, kept) = (call.path.as_str(), call.path.child(KEPT));
    let (mut is_contended, mut may_keep) = (false, true);
    loop {
        let before = call.get().await?;
        let version = before.as_ref().map(|before| before.version);
        if ![Condition::Always, Condition::Version(version)].contains(&condition) {
            return Ok(false);
        }
        let link = call.link().await?;
        let mut writes = vec![match version {
            None => Write::Create { path, data, mode: NodeMode::Persistent },
            // After 2^32 - 1 writes the version is -1, which is no condition.
            Some(_) => Write::Set { path, data, version: version.filter(|it| !is_contended && *it != -1) },
        }];
        let is_directory = |node: &Entry| is_unwritten(node) && node.children.created() > 0;
        if may_keep && link.has_containers() && before.as_ref().is_some_and(is_directory) {
            writes.push(Write::Create { path: &kept, data: b"", mode: NodeMode::Persistent });
        }
        let Err(refused) = call.write(&link, &writes).await else { return Ok(true) };
        match refused.fault {
            Fault::Unknown => return resolve(call, condition, data, before, &writes).await.map(|()| true),
            Fault::Gone => call.leave(&link, &Fault::Gone)?,
            // The child is there already, or the ACL forbids children.
            Fault::Refused(Refusal::NodeExists | Refusal::NotAuthorized) if refused.member == Some(1) => {
                may_keep = false;
            }
            Fault::Refused(Refusal::NoNode) if before.is_none() => {
                match make_persistent_parents(&link, &call.path).await {
                    Ok(()) => {}
                    Err(ParentsError::Fault(fault)) => call.leave(&link, &fault)?,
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

/// Does step 6 for `writes`, which were sent for the node `before`. Returns when the value is set.
async fn resolve(
    call: &Call,
    condition: Condition,
    data: &[u8],
    before: Option<Entry>,
    writes: &[Write<'_>],
) -> Result<()> {
    let unknown =
        |why: &str| Err(call.indeterminate(&format!("the response to a write was lost, and {why}")));
    if matches!(writes[0], Write::Set { version: None, .. }) {
        return unknown("other clients write the node too");
    }
    loop {
        let Some(now) = call.get().await? else { return unknown("the node is missing") };
        if before.as_ref().is_none_or(|before| (before.czxid, before.version) != (now.czxid, now.version)) {
            return match condition {
                _ if now.data != data => unknown("another client has written the node"),
                // An unwritten node may be a container that another client has created.
                Condition::Always if !is_unwritten(&now) => Ok(()),
                _ => unknown("the node holds its bytes, which another client may have written too"),
            };
        }
        let link = call.link().await?;
        match call.write(&link, writes).await.map_err(|refused| refused.fault) {
            Ok(()) => return Ok(()),
            Err(Fault::Refused(Refusal::BadVersion | Refusal::NoNode)) => {}
            Err(fault @ Fault::Refused(_)) => return Err(fault.into_error(&call.action("writing"))),
            Err(fault) => call.leave(&link, &fault)?,
        }
    }
}

/// Returns whether the node is as the recipes of all libraries create their parents.
fn is_unwritten(node: &Entry) -> bool {
    node.version == 0 && node.data.is_empty()
}
