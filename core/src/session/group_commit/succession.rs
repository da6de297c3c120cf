//! Releases a lock to the next attempt of the same client, and queues another attempt with the same request.
//!
//! While threads of one client take turns, each release is soon followed by the next acquire of the same thread, which has to wait
//! anyway. So the create of that attempt is deferred ([`MAX_DEFERRAL`](super::MAX_DEFERRAL)), to go out with the next release: one
//! transaction instead of two. The same is done if the lock will soon return to another thread of the client.

use super::batched_link::BatchedLink;
use crate::path::directory_of;
use crate::session::protocol::{MultiFault, Write, Written};

impl BatchedLink {
    /// Deletes `node`, by which a lock was held until now, and checks that the `next` node exists and was not written to. The server does
    /// both or neither.
    pub(crate) async fn release_to_successor(&self, node: &str, next: &str) -> Result<(), MultiFault> {
        let delete = Write::Delete { path: node, version: None };
        let check = Write::CheckVersion { path: next, version: 0 };
        if let Some(create) = self.group_commit.take_deferred(directory_of(node)) {
            create.note_sent();
            // Its `mzxid` is the number of the transaction, and so the token of the new node.
            let witness = Write::Set { path: node, data: b"", version: None };
            let writes = [witness, delete.clone(), check.clone(), create.write()];
            match self.multi(&writes).await {
                Ok(mut written) => {
                    let witnessed = written.first().and_then(Written::mzxid);
                    create.answer(self, written.pop().unwrap_or(Written::Other), witnessed, 0);
                    return Ok(());
                }
                Err(fault) => {
                    let refused = fault.refusal().map(|_| fault.member.unwrap_or(0));
                    match refused {
                        Some(_) => self.group_commit.write(create),
                        None => create.fail(fault.fault.clone()),
                    }
                    // Otherwise it was the witness that was refused, the create, or the request as a whole.
                    if !matches!(refused, Some(0 | 3)) {
                        return Err(fault);
                    }
                }
            }
        }
        self.multi(&[delete, check]).await.map(drop)
    }

    /// Notes that `node` is about to be deleted, and that the lock does not pass to this client next, as far as it knows. Nothing that is
    /// deferred may keep the lock idle.
    pub(crate) fn note_free(&self, node: &str) {
        self.group_commit.flush_deferred(directory_of(node));
    }
}
