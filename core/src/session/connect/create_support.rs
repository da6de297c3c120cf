//! Finds out whether the servers create nodes as ZooKeeper does from 3.5: as containers, and with a Stat in the answer
//! (`create2`).
//!
//! ZooKeeper before 3.5 refuses such a request as unknown. ClickHouse Keeper and similar servers close the connection, which
//! looks like any lost connection. So a connection begins with a question, until the client knows the answer:
//!
//! 1. It tries to create a container below a node that does not exist. A server that has containers refuses this, because the
//!    parent is missing. Nothing changes.
//! 2. If the server does not know the operation, it is too old, and the client does not connect.
//! 3. If the connection ends instead, the command `srvr` may tell what the servers are. Otherwise the next connection asks
//!    again. After [`MAX_CLOSED`] connections that ended in this way, one after the other, the servers are taken for some that
//!    do not have these operations. Should a bad network have caused this, no harm is done: every server has the plain ones.
//!    Without our transport the client cannot use those, and its connect fails with `UNSUPPORTED`.
//!
//! With plain creates, missing parents are persistent nodes, and the transport makes the creates of a multi plain, which
//! zookeeper-client cannot (`transport/async-net/src/requests.rs`). The answer to a plain create has no `czxid`, so that
//! creates of lock nodes go out with the probe that reports it (`group_commit/write.rs`).

use std::sync::atomic::{AtomicU8, Ordering};
use std::time::Duration;

use tokio::time::timeout;

use super::ConnectFault;
use super::diagnosis::{ServerKind, find_kind};
use crate::session::config::ClientOptions;
use crate::session::protocol::limits::FENCE_PATH;
use crate::session::protocol::{Fault, NodeMode, Refusal};
use crate::session::wire::{self, Client};

/// The number of connections in succession that have to end at the question before it counts as answered.
const MAX_CLOSED: u8 = 3;

/// Stored in place of the number of connections that ended: the servers create nodes as ZooKeeper does.
const COMPLETE: u8 = u8::MAX;
/// Stored in place of the number of connections that ended: the servers have plain creates only.
const PLAIN: u8 = u8::MAX - 1;

/// The knowledge of one client about its servers. The connections of the client share it.
#[derive(Debug, Default)]
pub(super) struct CreateSupport(AtomicU8);

impl CreateSupport {
    /// Returns whether the servers have plain creates only.
    pub(super) fn is_plain(&self) -> bool {
        self.get() == PLAIN
    }

    /// Asks the server of a new connection, unless the answer is known. A server that does not answer within `limit`, although it
    /// opened a session, is not asked again on this connection.
    ///
    /// # Errors
    /// `Unimplemented` if the server is too old, or the reason why the connection ended.
    pub(super) async fn ask(&self, client: &Client, limit: Duration) -> Result<(), wire::Error> {
        match self.get() {
            COMPLETE => return Ok(()),
            PLAIN => {
                // The transport waits for this sign. The request is sent now, and nobody needs the answer.
                drop(client.create_open(FENCE_PATH, NodeMode::Persistent));
                return Ok(());
            }
            _unknown => {}
        }
        match timeout(limit, client.create_open(FENCE_PATH, NodeMode::Container)).await {
            Err(_elapsed) => {}
            Ok(Ok(())) => self.set(COMPLETE),
            Ok(Err(error)) => match Fault::from(error.clone()) {
                Fault::Refused(Refusal::Throttled) => {}
                Fault::Refused(refusal) if refusal != Refusal::Unimplemented => self.set(COMPLETE),
                _ => return Err(error),
            },
        }
        Ok(())
    }

    /// Draws the conclusion from a connection that ended at the question (step 3).
    pub(super) async fn note_closed(&self, options: &ClientOptions) -> ConnectFault {
        let closed = match self.get() {
            // Another connection knows the answer.
            COMPLETE | PLAIN => 0,
            closed => closed,
        };
        let kind = if closed == 0 { find_kind(options).await } else { ServerKind::Unknown };
        let is_plain = match kind {
            ServerKind::TooOld(server) => return ConnectFault::Unsupported(server),
            ServerKind::Keeper => true,
            ServerKind::Unknown => closed + 1 >= MAX_CLOSED,
        };
        if !is_plain {
            self.set(closed + 1);
        } else if options.tls.is_none() && !wire::has_our_sockets() {
            return ConnectFault::Unsupported(format!(
                "{} close the connection at operations like create2, as ClickHouse Keeper does; \
                 use ZooKeeper 3.5 or later, or {}",
                options.hosts,
                wire::ADD_THE_PATCH
            ));
        } else if options.tls.is_none() {
            tracing::warn!(
                "the servers have no containers: missing parents are created as persistent nodes, which stay"
            );
            self.set(PLAIN);
        } else if matches!(kind, ServerKind::Keeper) {
            return ConnectFault::Unsupported(format!(
                "{} do not have the operation create2, which zkcoord needs over TLS; \
                 use a port without TLS, or ZooKeeper 3.5 or later",
                options.hosts
            ));
        }
        ConnectFault::Unreachable(format!(
            "{} closed the connection at an operation that ZooKeeper has from 3.5",
            options.hosts
        ))
    }

    fn get(&self) -> u8 {
        self.0.load(Ordering::Relaxed)
    }

    fn set(&self, state: u8) {
        self.0.store(state, Ordering::Relaxed);
    }
}

/// Makes the fault of a server that does not know containers (step 2).
pub(super) async fn too_old(options: &ClientOptions) -> ConnectFault {
    ConnectFault::Unsupported(match find_kind(options).await {
        ServerKind::TooOld(server) => server,
        _ => format!("{} cannot create containers; use ZooKeeper 3.5 or later", options.hosts),
    })
}
