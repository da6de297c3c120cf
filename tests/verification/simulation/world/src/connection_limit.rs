//! A server's limit on the connections from one address (`maxClientCnxns` in `NIOServerCnxnFactory`).
//!
//! 1. A server closes a new connection if its address already has 60. A paused server does so when it continues.
//! 2. A server does not read from a connection whose handshake is pending. So an abandoned handshake counts until it is answered.
//! 3. If the server does not see the close of a connection, it drops it after a silence of the session timeout, rounded up to 10 s.

use std::collections::BTreeMap;

use zkcoord_memory_server::ensemble::{ConnectionId, Millis, ToClient, ToServer};

use crate::{Host, with};

const MAX_CONNECTIONS: usize = 60;
const EXPIRY_INTERVAL: Millis = 10_000;

#[derive(Debug, Default)]
pub(crate) struct ConnectionLimit {
    is_address_shared: bool,
    admitted: BTreeMap<ConnectionId, Admitted>,
    /// The refused connections that their servers have yet to close.
    pub(crate) closing: Vec<(usize, ConnectionId)>,
    refusals: usize,
}

#[derive(Debug)]
struct Admitted {
    host: Host,
    server: usize,
    timeout: Millis,
    last_heard: Millis,
    /// The time before which a slow disk holds back the response to the handshake.
    logged: Millis,
    is_answered: bool,
    has_close_arrived: bool,
}

/// Puts all hosts behind one address, like processes on one machine. Otherwise each has its own.
pub fn share_address() {
    with(|world| world.connection_limit.is_address_shared = true);
}

/// Returns how many connections the servers have refused.
pub fn refusals() -> usize {
    with(|world| world.connection_limit.refusals)
}

impl ConnectionLimit {
    /// Stops counting the connections whose end the servers have noticed (steps 2 and 3).
    pub(crate) fn forget_ended(&mut self, now: Millis, is_closed_by_client: impl Fn(ConnectionId) -> bool) {
        self.admitted.retain(|id, it| {
            let is_close_read = it.has_close_arrived && it.is_answered && it.logged <= now;
            let has_expired = (it.last_heard + it.timeout).next_multiple_of(EXPIRY_INTERVAL) <= now;
            !(is_close_read || has_expired && is_closed_by_client(*id))
        });
    }

    /// Notes a message that arrives `now`, and whose response waits for the disk until `logged`. Returns whether the server reads it.
    pub(crate) fn admits(
        &mut self,
        (id, host, server): (ConnectionId, Host, usize),
        message: &ToServer,
        now: Millis,
        logged: Millis,
    ) -> bool {
        if let ToServer::Connect { timeout, .. } = *message {
            let competes =
                |it: &&Admitted| it.server == server && (self.is_address_shared || it.host == host);
            if self.admitted.values().filter(competes).count() >= MAX_CONNECTIONS {
                self.refusals += 1;
                self.closing.push((server, id));
                return false;
            }
            let (is_answered, has_close_arrived) = (false, false);
            let admitted =
                Admitted { host, server, timeout, last_heard: now, logged, is_answered, has_close_arrived };
            self.admitted.insert(id, admitted);
        }
        let Some(admitted) = self.admitted.get_mut(&id) else { return true };
        if let ToServer::Close = message {
            admitted.has_close_arrived = true;
            return admitted.is_answered;
        }
        admitted.last_heard = now;
        true
    }

    /// Notes a server's message. Returns whether it answers an abandoned handshake, so that the server now reads the close.
    pub(crate) fn note_response(&mut self, id: ConnectionId, message: &ToClient) -> bool {
        let Some(admitted) = self.admitted.get_mut(&id) else { return false };
        let was_abandoned = !std::mem::replace(&mut admitted.is_answered, true) && admitted.has_close_arrived;
        if let ToClient::Close = message {
            self.admitted.remove(&id);
        }
        was_abandoned
    }
}
