//! An ensemble of one server, which responds to each message at once.

use crate::ensemble::protocol::{ConnectionId, Millis, SessionId, ToClient, ToServer};
use crate::ensemble::{Config, Ensemble, Fault, Role, START, Tree};

#[derive(Debug)]
pub struct Standalone {
    ensemble: Ensemble,
}

impl Standalone {
    /// Starts a server whose zxids count up from `base`. Its session ids derive from that too, so a later server does not reuse them.
    pub fn new(tick: Millis, max_session_timeout: Millis, base: i64) -> Standalone {
        let mut ensemble = Ensemble::new(Config { servers: 1, tick, latency: 0, ..Config::default() });
        ensemble.max_session_timeout = max_session_timeout;
        ensemble.last_session = base << 8;
        ensemble.peers[0].server.tree = Tree::with_system_nodes();
        ensemble.peers[0].server.last_zxid = base;
        let mut standalone = Standalone { ensemble };
        standalone.continue_zxids();
        standalone
    }

    pub fn tree(&self) -> &Tree {
        self.ensemble.tree()
    }

    pub fn last_zxid(&self) -> i64 {
        self.ensemble.peers[0].server.last_zxid
    }

    pub fn next_timer(&self) -> Millis {
        self.ensemble.next_timer()
    }

    /// Lets the time pass until `now`, when the wall clock shows `unix_millis`.
    pub fn advance(&mut self, now: Millis, unix_millis: i64) {
        self.ensemble.peers[0].clock_offset = unix_millis - START - now as i64;
        self.ensemble.advance(now);
    }

    pub fn receive(&mut self, connection: ConnectionId, message: ToServer) {
        self.ensemble.receive(0, connection, message);
        self.ensemble.advance(self.ensemble.now);
    }

    pub fn take_output(&mut self) -> Vec<(ConnectionId, ToClient)> {
        self.ensemble.take_output()
    }

    pub fn expire(&mut self, session: SessionId) {
        self.ensemble.expire(0, session);
        self.ensemble.advance(self.ensemble.now);
    }

    /// Closes all connections. Nodes and sessions are kept.
    pub fn stop(&mut self) {
        self.ensemble.inject(0, Fault::Kill);
    }

    /// Serves again, and gives each session its whole timeout to reconnect.
    pub fn start(&mut self) {
        self.ensemble.inject(0, Fault::Start);
        self.ensemble.change_roles();
        self.continue_zxids();
    }

    /// Unlike an elected leader, a standalone server does not begin a new epoch.
    fn continue_zxids(&mut self) {
        let peer = &mut self.ensemble.peers[0];
        if let Role::Leading(_, leader) = &mut peer.role {
            leader.last_zxid = peer.server.last_zxid;
        }
    }
}
