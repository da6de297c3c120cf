//! Releases a lock to the next attempt of the same client, and queues another attempt with the same request.
//!
//! When threads of one client take turns on a lock, each release is soon followed by a new acquire that has to wait anyway. The
//! create of that acquire is deferred ([`MAX_DEFERRAL`](super::MAX_DEFERRAL)) and sent with the next release, so that the two
//! share one transaction. A create is also deferred if the lock will soon return to another thread of the client.

use super::batched_link::BatchedLink;
use crate::path::directory_of;
use crate::session::protocol::{MultiFault, Write, Written};

impl BatchedLink {
    /// Deletes the holder's `node`, in one transaction with a check that the `next` node exists and was never written to.
    pub(crate) async fn release_to_successor(&self, node: &str, next: &str) -> Result<(), MultiFault> {
        let delete = Write::Delete { path: node, version: None };
        let check = Write::CheckVersion { path: next, version: 0 };
        if let Some(create) = self.group_commit.take_deferred(directory_of(node)) {
            create.note_sent();
            // Write the old node first, because the `mzxid` in that response is the transaction's zxid, and so the new node's
            // token.
            let set_for_zxid = Write::Set { path: node, data: b"", version: None };
            let writes = [set_for_zxid, delete.clone(), check.clone(), create.write()];
            match self.multi(&writes).await {
                Ok(mut written) => {
                    let zxid = written.first().and_then(Written::mzxid);
                    create.answer(self, written.pop().unwrap_or(Written::Other), zxid, 0);
                    return Ok(());
                }
                Err(fault) => {
                    let refused = fault.refusal().map(|_| fault.member.unwrap_or(0));
                    match refused {
                        Some(_) => self.group_commit.write(create),
                        None => create.fail(fault.fault.clone()),
                    }
                    // Retry without the create if the refusal concerned the extra set, the create, or the request as a whole.
                    if !matches!(refused, Some(0 | 3)) {
                        return Err(fault);
                    }
                }
            }
        }
        self.multi(&[delete, check]).await.map(drop)
    }

    /// Sends the deferred creates of `node`'s queue at once. Call it before deleting `node` without a successor, so that the lock
    /// does not stay idle while they are deferred.
    pub(crate) fn flush_deferred_creates(&self, node: &str) {
        self.group_commit.flush_deferred(directory_of(node));
    }
}
