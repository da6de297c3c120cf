//! Random scripts of three clients below a root of their own. They look at the model's tree, so that most requests meet a node.

use std::collections::{BTreeMap, VecDeque};

use fastrand::Rng;
use zkcoord_memory_server::ensemble::{
    Acl, ConnectionId, Data, MAX_REQUEST, Mode, Read, Request, Tree, WatchKind, Write,
};

use crate::clients::Step;
use crate::{create, encoding};

const STEPS: usize = 16;
/// The digests are those of the password `password`.
pub(crate) const USERS: [Option<&str>; 3] =
    [Some("user1:CGujN0OWj2wmttV5NJgM2ja68PQ="), Some("user2:8vtUIYYEWvkNoLkeIjZGl+Qy66U="), None];

pub(crate) struct Script {
    random: Rng,
    root: String,
    servers: usize,
    steps: usize,
    clients: [Option<Client>; 3],
    connections: usize,
    /// The steps that follow the random ones.
    ending: Option<VecDeque<Step>>,
}

#[derive(Clone, Copy)]
struct Client {
    session: ConnectionId,
    connection: ConnectionId,
    /// The handshake of the connection has succeeded.
    is_confirmed: bool,
}

impl Script {
    pub(crate) fn new(seed: u64, servers: usize) -> Script {
        let (random, root) = (Rng::with_seed(seed), format!("/{seed}"));
        Script { random, root, servers, steps: 0, clients: [None; 3], connections: 0, ending: None }
    }

    /// Returns the next step, given the model's tree and the connections that are open.
    pub(crate) fn next(&mut self, tree: &Tree, open: &BTreeMap<ConnectionId, usize>) -> Option<Step> {
        if let Some(ending) = &mut self.ending {
            return ending.pop_front();
        }
        for number in 0..USERS.len() {
            match &mut self.clients[number] {
                Some(client) if open.contains_key(&client.connection) => client.is_confirmed = true,
                client => {
                    let session = client.filter(|client| client.is_confirmed).map(|client| client.session);
                    return Some(self.connect(number, session));
                }
            }
        }
        self.steps += 1;
        let clients = self.clients.map(Option::unwrap);
        if self.steps == 1 {
            return Some(Step::Send(
                clients[0].connection,
                vec![Request::Write(create(&self.root, Mode::Persistent))],
            ));
        } else if self.steps < STEPS {
            return Some(self.step(tree, open, &clients));
        }
        let reads = self
            .paths(tree)
            .into_iter()
            .flat_map(|path| [Read::Exists, Read::Data, Read::Children].map(|read| read(path.clone())));
        let reads = reads.map(|read| Request::Read { read, watch: true }).collect();
        self.ending = Some(
            clients.iter().map(|client| Step::Send(client.connection, vec![Request::CloseSession])).collect(),
        );
        Some(Step::Send(clients[2].connection, reads))
    }

    fn connect(&mut self, number: usize, session: Option<ConnectionId>) -> Step {
        self.connections += 1;
        let connection = self.connections;
        self.clients[number] =
            Some(Client { session: session.unwrap_or(connection), connection, is_confirmed: false });
        Step::Connect { connection, server: self.random.usize(..self.servers), session, user: USERS[number] }
    }

    fn step(&mut self, tree: &Tree, open: &BTreeMap<ConnectionId, usize>, clients: &[Client]) -> Step {
        let number = self.random.usize(..clients.len());
        let Client { session, connection, .. } = clients[number];
        let left: Vec<_> =
            open.keys().filter(|id| clients.iter().all(|client| client.connection != **id)).collect();
        match self.random.usize(..200) {
            0 => Step::Send(connection, vec![self.large(tree)]),
            1..3 => Step::Expire(session),
            3..7 => Step::Send(connection, vec![Request::CloseSession]),
            7..11 => Step::Disconnect(connection),
            chance if chance < 5 + 10 * self.servers => self.connect(number, Some(session)),
            // Only one request, because the first write closes a connection that its session has left.
            160.. if !left.is_empty() => {
                let request =
                    if self.random.u8(..8) == 0 { Request::CloseSession } else { self.request(tree) };
                Step::Send(*self.random.choice(left).unwrap(), vec![request])
            }
            _ => Step::Send(connection, (0..self.random.usize(1..=6)).map(|_| self.request(tree)).collect()),
        }
    }

    fn request(&mut self, tree: &Tree) -> Request {
        match self.random.u8(..40) {
            0..16 => Request::Write(self.write(tree, false)),
            16..22 => Request::Multi((0..self.random.u8(1..=4)).map(|_| self.write(tree, true)).collect()),
            22..34 => Request::Read { read: self.read(tree, false), watch: self.random.u8(..4) > 0 },
            34..36 => Request::MultiRead((0..self.random.u8(1..=4)).map(|_| self.read(tree, true)).collect()),
            36 => Request::RemoveWatch(WatchKind::Data, self.path(tree)),
            37 => Request::RemoveWatch(WatchKind::Children, self.path(tree)),
            38 => Request::Sync,
            _ => Request::Ping,
        }
    }

    /// Returns a write that has the largest size that a server accepts, or a byte more. It fails, so the servers store nothing.
    fn large(&mut self, tree: &Tree) -> Request {
        let others: Vec<_> = (0..self.random.u8(..4)).map(|_| self.write(tree, true)).collect();
        let request = |bytes: usize| {
            let write =
                Write::Set { path: "/missing".into(), data: Data(Some(vec![0; bytes])), version: None };
            if others.is_empty() {
                Request::Write(write)
            } else {
                Request::Multi([&others[..], &[write]].concat())
            }
        };
        request(MAX_REQUEST + self.random.usize(..2) - encoding::request(0, &request(0)).len())
    }

    fn write(&mut self, tree: &Tree, is_member: bool) -> Write {
        let data = Data(Some((0..self.random.u8(..4)).map(|_| self.random.u8(..)).collect()));
        let path = self.path(tree);
        let current = tree.nodes().get(&path).map_or(0, |node| node.stat.version);
        let version =
            self.random.choice([None, None, Some(current), Some(current), Some(current + 1)]).unwrap();
        match self.random.u8(..if is_member { 10 } else { 8 }) {
            0..4 => {
                let modes =
                    [Mode::PersistentSequential, Mode::Ephemeral, Mode::EphemeralSequential, Mode::Container];
                let mode = modes.get(self.random.usize(..6)).copied().unwrap_or(Mode::Persistent);
                let acl =
                    [Acl::Creator, Acl::Read].get(self.random.usize(..10)).cloned().unwrap_or(Acl::Open);
                Write::Create { path: self.child(tree), data, mode, acl }
            }
            4..6 => Write::Set { path, data, version },
            6..8 if path != self.root => Write::Delete { path, version },
            6..8 => Write::Delete { path: self.child(tree), version },
            _ => Write::Check { path, version },
        }
    }

    /// Returns a read. A multi cannot have an `exists`.
    fn read(&mut self, tree: &Tree, is_member: bool) -> Read {
        match self.random.u8(..if is_member { 2 } else { 4 }) {
            0 => Read::Data(self.path(tree)),
            1 => Read::Children(self.path(tree)),
            2 => Read::Exists(self.path(tree)),
            _ => Read::Exists(self.child(tree)),
        }
    }

    /// Returns a path that mostly exists.
    fn path(&mut self, tree: &Tree) -> String {
        let paths = self.paths(tree);
        if self.random.u8(..6) == 0 { self.child(tree) } else { self.random.choice(paths).unwrap() }
    }

    /// Returns a path whose parent mostly exists.
    fn child(&mut self, tree: &Tree) -> String {
        format!("{}/{}", self.path(tree), self.random.choice(["a", "a-", "b"]).unwrap())
    }

    fn paths(&self, tree: &Tree) -> Vec<String> {
        tree.nodes().keys().filter(|path| *path != "/").cloned().collect()
    }
}
