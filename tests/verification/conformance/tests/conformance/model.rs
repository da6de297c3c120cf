//! The model as the other side of a script.

use std::collections::{BTreeMap, VecDeque};

use zkcoord_memory_server::ensemble::{
    Config, ConnectionId, Ensemble, Millis, SessionId, ToClient, ToServer, Tree,
};

use crate::clients::Servers;

/// Several times as long as a request takes.
const ROUND_TRIP: Millis = 30;

pub(crate) struct Model {
    ensemble: Ensemble,
    now: Millis,
    received: BTreeMap<ConnectionId, VecDeque<ToClient>>,
}

impl Model {
    pub(crate) fn new(config: Config) -> Model {
        Model { ensemble: Ensemble::new(config), now: 0, received: BTreeMap::new() }
    }

    pub(crate) fn tree(&self) -> &Tree {
        self.ensemble.tree()
    }

    pub(crate) fn wait_for_containers(&mut self) {
        self.wait(20 * self.ensemble.config().container_interval);
    }

    pub(crate) fn wait(&mut self, time: Millis) {
        self.now += time;
        self.ensemble.advance(self.now);
        for (connection, message) in self.ensemble.take_output() {
            self.received.entry(connection).or_default().push_back(message);
        }
    }
}

impl Servers for Model {
    fn send(&mut self, server: usize, connection: ConnectionId, message: ToServer) {
        let server = (self.ensemble.leader().unwrap() + server) % self.ensemble.config().servers;
        self.ensemble.receive(server, connection, message);
    }

    fn receive(&mut self, connection: ConnectionId) -> ToClient {
        if self.received.entry(connection).or_default().is_empty() {
            self.wait(ROUND_TRIP);
        }
        self.received.entry(connection).or_default().pop_front().expect("the model does not answer")
    }

    fn settle(&mut self) {
        self.wait(ROUND_TRIP);
    }

    fn expire(&mut self, session: SessionId) {
        let tick = self.ensemble.config().tick;
        // The report of a follower would bring the long timeout back.
        self.wait(tick);
        self.send(0, ConnectionId::MAX, ToServer::Connect { session: Some(session), timeout: 0, user: None });
        self.wait(3 * tick);
    }
}
