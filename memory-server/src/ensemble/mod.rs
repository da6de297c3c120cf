//! A model of a ZooKeeper ensemble: a state machine on virtual time, without I/O.
//!
//! The caller hands it the messages of clients, lets its time [advance](Ensemble::advance), and [takes](Ensemble::take_output) what the
//! servers send. It has what a client can observe of a real ensemble, above all in a fault:
//!
//! - A follower answers reads from its own tree, which lags behind the leader's, and goes on for a while after it has lost the leader.
//! - A leader that was replaced answers reads, `sync` and handshakes until it notices, but commits nothing.
//! - Only the leader expires sessions, at its ticks. Followers tell it every half tick which sessions they have heard from.
//! - A busy leader answers handshakes at once, ahead of the writes that wait for it or for the disks.
//! - A paused server finds old requests and handshakes in its buffers when it continues.
//!
//! | file | content |
//! | --- | --- |
//! | `protocol.rs` | the messages of clients |
//! | `tree.rs` | nodes, reads and transactions |
//! | `acl.rs` | permissions |
//! | `server.rs` | connections, the order of responses, watches |
//! | `leader.rs` | the expiry of sessions |
//! | `replication.rs` | the way of a request through the leader |
//! | `containers.rs` | the deletion of empty containers |
//! | `membership.rs` | faults of servers, and elections |
//! | `journal.rs` | the past of every node |
//! | `standalone.rs` | the single server behind `MemoryServer` |
//!
//! This module is public only for zkcoord's own tests, and may change in any release.

mod acl;
mod containers;
mod journal;
mod leader;
mod membership;
mod protocol;
mod replication;
mod server;
mod standalone;
mod tree;

use std::collections::{BTreeMap, VecDeque};

pub use acl::{Acl, Grant};
pub use journal::{Commit, Incarnation, Journal};
use leader::Leader;
pub use membership::Fault;
pub use protocol::*;
use replication::Message;
use server::Server;
pub use standalone::Standalone;
use tree::Transaction;
pub use tree::{Node, Tree};

/// The settings of all servers.
#[derive(Clone, Debug)]
pub struct Config {
    pub servers: usize,
    pub tick: Millis,
    /// The time by which the reports of followers come after the half ticks at which sessions expire. The two have different timers.
    pub report_phase: Millis,
    /// The number of ticks for which leaders and followers do without each other.
    pub sync_limit: u64,
    /// The longest time that a message takes between two servers.
    pub latency: Millis,
    /// The time for which a write waits before the leader checks it.
    pub backlog: Millis,
    /// The time that slow disks add to the logging of a write.
    pub log_delay: Millis,
    /// The time at which both delays end.
    pub backlog_end: Millis,
    /// The time between two searches for empty containers.
    pub container_interval: Millis,
    /// The time between two deletes of the containers that one search has found.
    pub container_pause: Millis,
    /// An enforced limit on the number of nodes whose paths start with a prefix.
    pub quota: Option<(&'static str, usize)>,
    /// The servers behave as 3.8.0 instead of 3.9: `exists` needs no permission, and the creates of a multi, except those of
    /// containers, have the default instead of their stat (ZOOKEEPER-4026).
    pub is_old: bool,
    pub seed: u64,
}

impl Default for Config {
    /// Returns ZooKeeper's sample configuration.
    fn default() -> Config {
        Config {
            servers: 3,
            tick: 2000,
            report_phase: 0,
            sync_limit: 5,
            latency: 2,
            backlog: 0,
            log_delay: 0,
            backlog_end: 0,
            container_interval: 60_000,
            container_pause: 0,
            quota: None,
            is_old: false,
            seed: 0,
        }
    }
}

#[derive(Debug)]
pub struct Ensemble {
    config: Config,
    random: fastrand::Rng,
    now: Millis,
    peers: Vec<Peer>,
    /// The latest epoch. Only its leader can commit.
    epoch: u32,
    /// The committed transactions, without the first `truncated`, which every server has applied.
    log: VecDeque<Transaction>,
    truncated: usize,
    last_session: SessionId,
    max_session_timeout: Millis,
    /// The timers, by their time and the order in which they were set.
    timers: BTreeMap<(Millis, u64), Timer>,
    timers_set: u64,
    /// The messages that wait for a paused server or for the end of a partition.
    held: Vec<Envelope>,
    journal: Option<Journal>,
}

/// One server, with its place in the ensemble.
#[derive(Debug, Default)]
struct Peer {
    server: Server,
    role: Role,
    /// Counts the changes of the role. Each ends the connections to the other servers, with the messages in them.
    incarnation: u64,
    is_paused: bool,
    /// Servers on different sides cannot reach each other.
    side: u8,
    /// The time at which it leaves its role, unless it reaches its leader or its quorum before.
    gives_up: Option<Millis>,
    /// The delay of messages from and to the leader.
    lag: Millis,
    /// The times at which the last messages from and to the leader arrive.
    last_arrival: [Millis; 2],
    /// The share of requests that it throttles, in percent.
    throttling: u8,
    /// The difference between its wall clock and the true time.
    clock_offset: i64,
    /// The sessions that it has heard from since its last report, with their timeouts.
    touched: BTreeMap<SessionId, Millis>,
}

#[derive(Debug, Default)]
enum Role {
    Down,
    #[default]
    Looking,
    Following {
        leader: usize,
        epoch: u32,
    },
    Leading(u32, Leader),
}

#[derive(Debug)]
enum Timer {
    Reports,
    Expiry,
    Containers,
    /// A leader may be able to commit.
    Logged,
    /// A server may have to change its role.
    Roles,
    Arrival(Envelope),
    /// A busy leader, in this incarnation, comes to the request of a server.
    Turn {
        leader: (usize, u64),
        from: usize,
        message: Message,
    },
}

#[derive(Debug)]
enum Envelope {
    FromClient { server: usize, connection: ConnectionId, message: ToServer },
    FromServer { from: usize, to: usize, follower: (usize, u64), message: Message },
}

/// The true time at which a run begins, in milliseconds since 1970: 2030-01-01.
pub const START: i64 = 1_893_456_000_000;

impl Ensemble {
    /// Makes an ensemble that has elected its leader.
    pub fn new(config: Config) -> Ensemble {
        let mut ensemble = Ensemble {
            random: fastrand::Rng::with_seed(config.seed),
            now: 0,
            peers: (0..config.servers).map(|_| Peer::default()).collect(),
            epoch: 0,
            log: VecDeque::new(),
            truncated: 0,
            last_session: 0,
            max_session_timeout: 20 * config.tick,
            timers: BTreeMap::new(),
            timers_set: 0,
            held: Vec::new(),
            journal: None,
            config,
        };
        for tree in ensemble.peers.iter_mut().map(|peer| &mut peer.server.tree) {
            (tree.is_old, tree.quota) = (ensemble.config.is_old, ensemble.config.quota);
        }
        ensemble.change_roles();
        ensemble.set_timer(ensemble.config.tick / 2 + ensemble.config.report_phase, Timer::Reports);
        ensemble.set_timer(ensemble.config.tick / 2, Timer::Expiry);
        ensemble.set_timer(ensemble.config.container_interval, Timer::Containers);
        ensemble
    }

    /// Makes an ensemble that keeps a [`Journal`], which grows with every write.
    pub fn with_journal(config: Config) -> Ensemble {
        Ensemble { journal: Some(Journal::default()), ..Ensemble::new(config) }
    }

    pub fn journal(&self) -> &Journal {
        self.journal.as_ref().expect("the ensemble keeps a journal")
    }

    /// Returns the time of the first commit that a read after a `sync` can miss, because a replaced leader answers it.
    pub fn stale_since(&self) -> Option<Millis> {
        let replaced = (0..self.peers.len()).filter(|server| self.is_replaced_leader(*server));
        let applied = replaced.map(|server| self.peers[server].server.applied).min()?;
        self.journal().times.get(applied).copied()
    }

    pub fn config(&self) -> &Config {
        &self.config
    }

    /// Hands a server the message of a client.
    pub fn receive(&mut self, server: usize, connection: ConnectionId, message: ToServer) {
        self.deliver(Envelope::FromClient { server, connection, message });
    }

    /// Returns the time at which something happens next, unless a client or a fault comes first.
    pub fn next_timer(&self) -> Millis {
        self.timers.first_key_value().map_or(Millis::MAX, |((time, _), _)| *time)
    }

    /// Lets the time pass until `now`.
    pub fn advance(&mut self, now: Millis) {
        while let Some(next) = self.timers.first_entry().filter(|next| next.key().0 <= now) {
            let ((time, _), timer) = next.remove_entry();
            self.now = time;
            match timer {
                Timer::Reports => self.report_sessions(),
                Timer::Expiry => self.expire_sessions(),
                Timer::Containers => self.delete_containers(),
                Timer::Logged => self.commit(),
                Timer::Roles => self.change_roles(),
                Timer::Arrival(envelope) => self.deliver(envelope),
                Timer::Turn { leader, from, message } => self.take_turn(leader, from, message),
            }
        }
        self.now = now;
    }

    /// Takes the messages that the servers have sent to their clients.
    pub fn take_output(&mut self) -> Vec<(ConnectionId, ToClient)> {
        self.peers.iter_mut().flat_map(|peer| peer.server.outbox.drain(..)).collect()
    }

    /// Returns the tree of the server that has applied most.
    pub fn tree(&self) -> &Tree {
        let newest = self.peers.iter().max_by_key(|peer| peer.server.applied);
        &newest.expect("there is a server").server.tree
    }

    /// Returns the paths of all watches.
    pub fn watches(&self) -> Vec<&str> {
        let connections = self.peers.iter().flat_map(|peer| peer.server.connections.values());
        connections.flat_map(|connection| &connection.watches).map(|(_, path)| path.as_str()).collect()
    }

    /// Returns the connection and the number of a write that got the response to a write of another connection.
    pub fn misanswered(&self) -> Option<(ConnectionId, i32)> {
        self.peers.iter().find_map(|peer| peer.server.misanswered)
    }

    /// Returns the leader of the latest epoch, unless it has given up.
    pub fn leader(&self) -> Option<usize> {
        self.peers.iter().position(|peer| matches!(peer.role, Role::Leading(epoch, _) if epoch == self.epoch))
    }

    /// Returns whether a server still leads an earlier epoch.
    pub fn is_replaced_leader(&self, server: usize) -> bool {
        matches!(self.peers[server].role, Role::Leading(epoch, _) if epoch < self.epoch)
    }

    /// Returns whether a server is paused.
    pub fn is_paused(&self, server: usize) -> bool {
        self.peers[server].is_paused
    }

    fn set_timer(&mut self, time: Millis, timer: Timer) {
        self.timers_set += 1;
        self.timers.insert((time, self.timers_set), timer);
    }
}
