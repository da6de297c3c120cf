//! Deletes nodes that a server creates late.
//!
//! A server can be paused while a create is still in its buffers. The client moves its session to another server, sends a
//! quorum sync, finds no node, and gives the create up. Normally the leader refuses the delayed create, because the session now
//! belongs to the other server (`SessionMovedException`). But if the session returns to the first server just as that server
//! wakes up, the leader may accept the create. The resulting node would block its lock for as long as the session lives. So:
//!
//! 1. A create that was given up is remembered, with its directory.
//! 2. After each reconnect, the client sends a quorum sync, lists the directory, and deletes the node if it exists. This server
//!    cannot create it later, because a server closes a session's older connections during the handshake, and processes their
//!    requests first.
//! 3. The session can also return to the paused server unnoticed, if that server finds an abandoned handshake in its buffers.
//!    The leader then refuses the client's next write, but a waiting client does not write. So while any create is remembered,
//!    the client sends a quorum sync once per session timeout. If that fails, the client reconnects, and step 2 follows.
//! 4. A create is forgotten after [`MAX_CREATE_DELAY`](crate::session::MAX_CREATE_DELAY). By then the leader has dropped a server
//!    that was silent for `syncLimit` ticks, and that server has closed its connections.

use std::sync::Arc;

use tokio::time::timeout;

use crate::path::ZnodePath;
use crate::runtime::spawn;
use crate::session::{Fault, Link, Session};

impl Session {
    /// Remembers a create that had no effect so far and that nobody waits for any more (step 1). `name_prefix` is the beginning of the
    /// node's name, which must not be used again.
    pub(crate) fn give_up_create(&self, directory: &ZnodePath, name_prefix: &str) {
        self.late_creates.add(directory, name_prefix);
        // Stop counting the node against `max_ephemeral_bytes`. Late nodes are rare and short-lived, so the limit's margin covers
        // them.
        self.ephemerals.note_found(directory, name_prefix, &[]);
    }

    /// Deletes late nodes over a new connection, in the background (steps 2 and 3).
    pub(in crate::session) fn delete_late_nodes(self: &Arc<Session>, link: Arc<Link>) {
        spawn(self.clone().send_quorum_syncs(link));
        for directory in self.late_creates.directories() {
            let session = self.clone();
            spawn(async move {
                // Ignore a failed listing: a missing directory has no late nodes.
                let Ok((names, _shared)) = session.list_shared(&directory).await else { return };
                for name in session.late_creates.filter_late(&directory, &names) {
                    tracing::warn!(name, "a server created a node late; deleting it");
                    let _logged = session.delete(directory.child(&name).into()).await;
                }
            });
        }
    }

    /// Sends a quorum sync once per session timeout while any create is remembered (step 3). It sleeps before the first check,
    /// because creates are given up only some time after a reconnect.
    async fn send_quorum_syncs(self: Arc<Session>, link: Arc<Link>) {
        while timeout(self.timeout(), link.ended()).await.is_err()
            && !self.late_creates.directories().is_empty()
        {
            if let Err(Fault::Unknown) = link.quorum_sync().await {
                link.cut();
            }
        }
    }
}
