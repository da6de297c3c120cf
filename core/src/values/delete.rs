//! Deletes a value.
//!
//! 1. Delete the node, on condition of the caller's version if there is one.
//! 2. If it has children, try again together with the child that keeps a container (step 5 of `write.rs`). Other children are an error.
//! 3. If the response is lost, fail with `INDETERMINATE`. A missing node does not tell who deleted it. And if a second delete were applied,
//!    the first one, which a paused server may still have, could hit the next node at this path.

use super::call::Call;
use crate::error::{Error, Result};
use crate::ledger::KEPT;
use crate::session::{Fault, Refusal, Write};

/// Deletes the node if it is at `version`, and returns whether it did.
pub(super) async fn run(call: &Call, version: Option<i32>) -> Result<bool> {
    let (path, kept) = (call.path.as_str(), call.path.child(KEPT));
    let writes = [Write::Delete { path: &kept, version: None }, Write::Delete { path, version }];
    let mut with_kept = false;
    loop {
        let link = call.link().await?;
        let Err(refused) = call.write(&link, &writes[usize::from(!with_kept)..]).await else {
            return Ok(true);
        };
        match refused.fault {
            Fault::Unknown => return Err(call.indeterminate("the response to a delete was lost")),
            Fault::Gone => call.leave(&link, &Fault::Gone)?,
            Fault::Refused(Refusal::NoNode) if with_kept && refused.member == Some(0) => {
                // Without this look, a node that somebody has just deleted would be said to have children.
                if !call.children().await?.is_empty() {
                    return Err(has_children(path));
                }
                with_kept = false;
            }
            Fault::Refused(Refusal::NoNode | Refusal::BadVersion) => return Ok(false),
            Fault::Refused(Refusal::NotEmpty) if with_kept => return Err(has_children(path)),
            Fault::Refused(Refusal::NotEmpty) => with_kept = true,
            fault => return Err(fault.into_error(&call.action("deleting"))),
        }
    }
}

fn has_children(path: &str) -> Error {
    Error::invalid_argument("path", path, "the node has children; delete them first")
}
