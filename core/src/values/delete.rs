//! Deletes a value.
//!
//! 1. Read the node, to learn whether it is a directory or has a marker (`node.rs`).
//! 2. Delete it, on condition of the caller's version if there is one. Children are an error.
//! 3. If the response is lost, fail with `INDETERMINATE`. A missing node does not tell who deleted it. And if a second delete were applied,
//!    the first one, which a paused server may still have, could hit the next node at this path.

use super::call::Call;
use super::{Attempt, Node};
use crate::error::{Error, Result};
use crate::session::{Fault, Refusal, Write};

/// Deletes the node if it is at `version`, and returns whether it did.
pub(super) async fn run(call: &Call, version: Option<i32>) -> Result<bool> {
    let path = call.path.as_str();
    loop {
        let node = call.node(|link| async move { Node::read_if_allowed(&link, path).await }).await?;
        let link = call.link().await?;
        match call.write(&link, &node, &Write::Delete { path, version }).await {
            Ok(Attempt::ReadAgain(_)) => {}
            Ok(_) => return Ok(true),
            Err(Fault::Unknown) => return Err(call.indeterminate("the response to a delete was lost")),
            Err(Fault::Gone) => call.abandon_link(&link, &Fault::Gone)?,
            Err(Fault::Refused(Refusal::NoNode | Refusal::BadVersion)) => return Ok(false),
            Err(Fault::Refused(Refusal::NotEmpty)) => {
                return Err(Error::invalid_argument(
                    "path",
                    path,
                    "the node has children; delete them first",
                ));
            }
            Err(fault) => return Err(fault.into_error(&call.action("deleting"))),
        }
    }
}
