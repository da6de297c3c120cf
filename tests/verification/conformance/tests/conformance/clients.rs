//! Runs the steps of a script on the model or on real servers, and removes from the answers what may differ.

use std::collections::{BTreeMap, BTreeSet};

use zkcoord_memory_server::ensemble::{
    ConnectionId, Millis, Request, Response, SessionId, Stat, ToClient, ToServer, User,
};

/// The timeout of all sessions, which the model and the real servers both grant.
pub(crate) const SESSION: Millis = 40_000;

/// The model, or real servers. Server 0 is the leader.
pub(crate) trait Servers {
    fn send(&mut self, server: usize, connection: ConnectionId, message: ToServer);

    /// Waits for the next message of a connection.
    fn receive(&mut self, connection: ConnectionId) -> ToClient;

    /// Waits until every server has applied all that is committed.
    fn settle(&mut self);

    /// Resumes a session at the leader with the shortest timeout, and is silent until it has expired.
    fn expire(&mut self, session: SessionId);
}

/// A step of a script. It names a session by the connection that opened it.
#[derive(Debug)]
pub(crate) enum Step {
    Connect {
        connection: ConnectionId,
        server: usize,
        session: Option<ConnectionId>,
        user: Option<&'static str>,
    },
    /// Sends these requests without waiting in between.
    Send(ConnectionId, Vec<Request>),
    Disconnect(ConnectionId),
    Expire(ConnectionId),
}

/// The answers to one step.
#[derive(Debug, Default, PartialEq)]
pub(crate) struct Answers {
    messages: BTreeMap<ConnectionId, Vec<ToClient>>,
    /// The `cversion`, the number of children and the owner of each stat, which its `Debug` leaves out.
    stats: Vec<(i32, i32, SessionId)>,
}

pub(crate) struct Clients<S> {
    pub(crate) servers: S,
    /// The server of each open connection.
    connections: BTreeMap<ConnectionId, usize>,
    sessions: BTreeMap<ConnectionId, SessionId>,
    last_xid: i32,
    /// The zxids of all stats so far, and the times that belong to them.
    zxids: Vec<i64>,
    times: BTreeSet<(i64, i64)>,
}

impl<S: Servers> Clients<S> {
    pub(crate) fn new(servers: S) -> Self {
        let (connections, sessions) = Default::default();
        Clients { servers, connections, sessions, last_xid: 0, zxids: Vec::new(), times: BTreeSet::new() }
    }

    pub(crate) fn connections(&self) -> &BTreeMap<ConnectionId, usize> {
        &self.connections
    }

    pub(crate) fn disconnect(mut self) -> S {
        for (connection, server) in self.connections {
            self.servers.send(server, connection, ToServer::Close);
        }
        self.servers
    }

    /// Runs a step, and then a `sync` on each connection, which brings the events of the step.
    pub(crate) fn run(&mut self, step: &Step) -> Answers {
        let mut messages = BTreeMap::new();
        match step {
            &Step::Connect { connection, server, session, user } => {
                let session = session.map(|first| self.sessions[&first]);
                let user = user.map(User::from);
                self.connections.insert(connection, server);
                self.servers.send(server, connection, ToServer::Connect { session, timeout: SESSION, user });
                self.receive(connection, &mut messages);
            }
            Step::Send(connection, requests) => {
                requests.iter().for_each(|request| self.send(*connection, request.clone()));
                self.receive(*connection, &mut messages);
            }
            Step::Disconnect(connection) => {
                let server = self.connections.remove(connection).unwrap();
                self.servers.send(server, *connection, ToServer::Close);
            }
            Step::Expire(first) => self.servers.expire(self.sessions[first]),
        }
        self.servers.settle();
        self.last_xid += 1;
        let open = self.connections.clone();
        for (connection, server) in &open {
            self.servers.send(
                *server,
                *connection,
                ToServer::Request { xid: self.last_xid, request: Request::Sync },
            );
        }
        open.into_keys().for_each(|connection| self.receive(connection, &mut messages));
        self.normalize(step, messages)
    }

    /// Returns the rank of each zxid so far. Checks that each has one time, and that times do not fall as zxids grow.
    pub(crate) fn order_of_zxids(&self) -> Vec<usize> {
        let mut pairs = self.times.iter().zip(self.times.iter().skip(1));
        assert!(pairs.all(|(one, next)| one.0 < next.0 && one.1 <= next.1), "{:?}", self.times);
        let sorted = Vec::from_iter(self.zxids.iter().collect::<BTreeSet<_>>());
        self.zxids.iter().map(|zxid| sorted.binary_search(&zxid).unwrap()).collect()
    }

    fn send(&mut self, connection: ConnectionId, request: Request) {
        self.last_xid += 1;
        let message = ToServer::Request { xid: self.last_xid, request };
        self.servers.send(self.connections[&connection], connection, message);
    }

    /// Receives until the handshake or the last request is answered, or the connection is closed.
    fn receive(&mut self, connection: ConnectionId, messages: &mut BTreeMap<ConnectionId, Vec<ToClient>>) {
        loop {
            let message = self.servers.receive(connection);
            let is_last = match message {
                ToClient::Connected { session, .. } => {
                    self.sessions.insert(connection, session);
                    true
                }
                ToClient::Response { xid, .. } => xid == self.last_xid,
                ToClient::Close => self.connections.remove(&connection).is_some(),
                ToClient::Expired | ToClient::Event { .. } => false,
            };
            messages.entry(connection).or_default().push(message);
            if is_last {
                return;
            }
        }
    }

    fn normalize(&mut self, step: &Step, mut messages: BTreeMap<ConnectionId, Vec<ToClient>>) -> Answers {
        let is_event = |message: &ToClient| matches!(message, ToClient::Event { .. });
        let ends_session = match step {
            Step::Send(_, requests) => matches!(requests[..], [Request::CloseSession]),
            step => matches!(step, Step::Expire(_)),
        };
        let mut stats = Vec::new();
        for received in messages.values_mut() {
            // A server that closes a connection by itself may not have written the last events.
            if received.iter().all(|message| is_event(message) || *message == ToClient::Close) {
                received.retain(|message| !is_event(message));
            }
            // A server deletes the nodes of a session in the order of a hash set.
            if ends_session {
                for events in received.chunk_by_mut(|one, next| is_event(one) && is_event(next)) {
                    events.sort_by_key(|event| format!("{event:?}"));
                }
            }
            for message in received {
                match message {
                    ToClient::Connected { session, .. } => *session = self.name(*session),
                    ToClient::Response { result: Ok(response), .. } => self.strip(response, &mut stats),
                    _ => {}
                }
            }
        }
        Answers { messages, stats }
    }

    /// Moves the zxids and times out of the stats of a response.
    fn strip(&mut self, response: &mut Response, stats: &mut Vec<(i32, i32, SessionId)>) {
        match response {
            Response::Created(_, stat) | Response::Stat(stat) | Response::Data(_, stat)
                if *stat != Stat::default() =>
            {
                self.zxids.extend([stat.czxid, stat.mzxid, stat.pzxid]);
                self.times.extend([(stat.czxid, stat.ctime), (stat.mzxid, stat.mtime)]);
                *stat = Stat {
                    czxid: 1,
                    mzxid: 0,
                    pzxid: 0,
                    ctime: 0,
                    mtime: 0,
                    owner: self.name(stat.owner),
                    ..*stat
                };
                stats.push((stat.cversion, stat.children, stat.owner));
            }
            Response::Multi(Ok(members)) => members.iter_mut().for_each(|member| self.strip(member, stats)),
            Response::MultiRead(members) => {
                members.iter_mut().flatten().for_each(|member| self.strip(member, stats));
            }
            _ => {}
        }
    }

    /// Returns a number for a session that is the same on both sides, or the id itself if no connection has that session.
    fn name(&self, session: SessionId) -> SessionId {
        self.sessions
            .values()
            .position(|other| *other == session)
            .map_or(session, |index| -1 - index as SessionId)
    }
}
