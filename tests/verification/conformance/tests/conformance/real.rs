//! Servers behind sockets as the other side of a script.

use std::collections::{BTreeMap, VecDeque};
use std::io::BufReader;
use std::net::TcpStream;
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::time::{Duration, Instant};

use zkcoord_memory_server::ensemble::{
    ConnectionId, Mode, Read, Request, Response, SessionId, ToClient, ToServer, User,
};
use zkcoord_testkit::wire::{Decoder, Encoder, read_frame, write_frame};
use zkcoord_testkit::{ZooKeeper, eventually};

use crate::clients::{SESSION, Servers};
use crate::{TIMEOUT, create, delete, encoding};

/// The connections that are not those of a script: one with which a session is left to expire, and one that lasts at each server,
/// `OWN - server`.
const EXPIRING: ConnectionId = ConnectionId::MAX;
const OWN: ConnectionId = ConnectionId::MAX - 1;

pub(crate) struct Real {
    hosts: Vec<String>,
    connections: BTreeMap<ConnectionId, Connection>,
    passwords: BTreeMap<SessionId, Vec<u8>>,
}

struct Connection {
    stream: BufReader<TcpStream>,
    user: Option<User>,
    is_established: bool,
    unanswered: VecDeque<(i32, Request)>,
}

impl Real {
    pub(crate) fn new(zookeeper: &ZooKeeper) -> Real {
        let (leader, count) = (zookeeper.leader().unwrap(), zookeeper.nodes());
        Real::at((0..count).map(|server| zookeeper.host((leader + server) % count)).collect())
    }

    /// Connects to servers, of which the first leads.
    pub(crate) fn at(hosts: Vec<String>) -> Real {
        let mut real = Real { hosts, connections: BTreeMap::new(), passwords: BTreeMap::new() };
        for server in 0..real.hosts.len() {
            // These sessions may be idle for long.
            real.send(
                server,
                OWN - server,
                ToServer::Connect { session: None, timeout: i32::MAX as u64, user: None },
            );
            real.receive(OWN - server);
        }
        real
    }

    /// Pings each server, without waiting for it, until all senders of `scripts` are dropped.
    ///
    /// From 3.6.0 to 3.8.0 a server of a quorum can miss that requests are queued, until the next one arrives (ZOOKEEPER-4537).
    /// The scripts send no pings while they wait, so their sessions would expire.
    pub(crate) fn ping(mut self, scripts: &Receiver<()>) {
        while scripts.recv_timeout(Duration::from_millis(100)) == Err(RecvTimeoutError::Timeout) {
            for server in 0..self.hosts.len() {
                self.send(server, OWN - server, ToServer::Request { xid: 0, request: Request::Ping });
            }
        }
    }

    fn call(&mut self, connection: ConnectionId, request: Request) -> Option<Response> {
        self.send(0, connection, ToServer::Request { xid: i32::MAX, request });
        match self.receive(connection) {
            ToClient::Response { result, .. } => result.ok(),
            other => panic!("{other:?}"),
        }
    }

    fn resume(&mut self, session: SessionId, timeout: u64) {
        self.send(0, EXPIRING, ToServer::Connect { session: Some(session), timeout, user: None });
        self.receive(EXPIRING);
    }
}

impl Servers for Real {
    fn send(&mut self, server: usize, id: ConnectionId, message: ToServer) {
        match message {
            ToServer::Connect { session, timeout, user } => {
                let stream = TcpStream::connect(&self.hosts[server]).unwrap();
                stream.set_nodelay(true).and(stream.set_read_timeout(Some(TIMEOUT))).unwrap();
                let stream = BufReader::new(stream);
                let mut connection =
                    Connection { stream, user, is_established: false, unanswered: VecDeque::new() };
                let password = session.map_or(&[0; 16][..], |session| &self.passwords[&session][..]);
                let start = Encoder::default().int(0).long(0).int(timeout as i32).long(session.unwrap_or(0));
                connection.write(&start.bytes(password).flag(false).0);
                self.connections.insert(id, connection);
            }
            ToServer::Request { xid, request } => {
                let connection = self.connections.get_mut(&id).unwrap();
                connection.write(&encoding::request(xid, &request));
                connection.unanswered.push_back((xid, request));
            }
            ToServer::Close => drop(self.connections.remove(&id)),
        }
    }

    fn receive(&mut self, id: ConnectionId) -> ToClient {
        let connection = self.connections.get_mut(&id).unwrap();
        let Some(frame) = connection.read() else {
            self.connections.remove(&id);
            return ToClient::Close;
        };
        let frame = &mut Decoder(&frame);
        if connection.is_established {
            return encoding::message(frame, &mut connection.unanswered).unwrap();
        }
        let (_version, timeout, session) = (frame.int(), frame.int().unwrap(), frame.long().unwrap());
        if timeout == 0 {
            return ToClient::Expired;
        }
        self.passwords.insert(session, frame.bytes().unwrap().into());
        connection.is_established = true;
        if let Some(user) = &connection.user {
            connection.write(&encoding::authentication(user));
            connection.read().unwrap();
        }
        ToClient::Connected { session, timeout: timeout as u64 }
    }

    fn settle(&mut self) {
        // A follower can apply a commit before its leader does, and a leader answers `sync` without waiting for that.
        if self.hosts.len() > 1 {
            self.call(OWN, Request::Write(delete("/missing")));
        }
        // A follower that applies the end of a session late closes a new connection of it, instead of answering that it has expired.
        for follower in 1..self.hosts.len() {
            self.call(OWN - follower, Request::Sync);
        }
    }

    fn expire(&mut self, session: SessionId) {
        let path = format!("/alive-{session}");
        self.resume(session, SESSION);
        self.call(EXPIRING, Request::Write(create(&path, Mode::Ephemeral))).unwrap();
        let exists = Request::Read { read: Read::Exists(path), watch: false };
        let start = Instant::now();
        // The late report of a follower brings the long timeout back.
        loop {
            self.resume(session, 0);
            if eventually(Duration::from_millis(500), || self.call(OWN, exists.clone()).is_none()) {
                return;
            }
            assert!(start.elapsed() < TIMEOUT, "the session does not expire");
        }
    }
}

impl Connection {
    fn write(&mut self, frame: &[u8]) {
        // The next read shows that the server has closed the connection.
        drop(write_frame(self.stream.get_mut(), frame));
    }

    fn read(&mut self) -> Option<Vec<u8>> {
        match read_frame(&mut self.stream) {
            Err(error) if error.kind() == std::io::ErrorKind::ConnectionReset => None,
            result => result.expect("the server does not answer"),
        }
    }
}
