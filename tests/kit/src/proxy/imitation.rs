//! Servers that a proxy can imitate in front of a real ZooKeeper, as far as a client gets before it refuses them.

use crate::wire::code;

/// The length of Keeper's answer to the handshake, which ends before the read-only flag (`KeeperTCPHandler::sendHandshake`).
pub(super) const KEEPER_HANDSHAKE_LENGTH: usize = 36;

/// A kind of server that zkcoord does not support.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Imitation {
    /// ClickHouse Keeper. It sends no read-only flag, and closes the connection at a SASL login.
    Keeper,
    /// ZooKeeper 3.4. It answers an operation that it does not know with an error, ahead of earlier requests, and closes the
    /// connection.
    ZooKeeper34,
}

impl Imitation {
    /// The operations that came with ZooKeeper 3.5 and 3.6.
    pub(super) const AFTER_3_4: [i32; 12] =
        [code::CREATE2, 16, 17, 18, code::CREATE_CONTAINER, 20, 21, code::MULTI_READ, 103, 104, 105, 106];

    /// Returns the server's answer to the command `srvr`.
    pub(super) fn status(self) -> String {
        let version = match self {
            Imitation::Keeper => "ClickHouse Keeper version: v25.8.1.1-lts",
            Imitation::ZooKeeper34 => {
                "Zookeeper version: 3.4.14-4c25d480e66aadd371de8bd2fd8da255ac140bcf, built on 03/06/2019 16:18 GMT"
            }
        };
        format!(
            "{version}\nLatency min/avg/max: 0/0/0\nReceived: 1\nSent: 0\nConnections: 1\nOutstanding: 0\nZxid: 0x0\n\
             Mode: standalone\nNode count: 4\n"
        )
    }
}
