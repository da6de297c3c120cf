//! The links between servers, which a test can partition.
//!
//! Each server reaches the quorum port of each other one through a relay of its own. Followers and observers connect to their
//! leader there. The ports for elections stay open: a majority can elect a new leader, but nobody can follow one across a partition.

use std::io::{Read, Write};
use std::net::{Ipv4Addr, Shutdown, TcpListener, TcpStream};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;

use crate::{Error, eventually};

/// The time for which a relay tries to reach a leader, which may listen a little later than its followers connect.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);

/// The ways in which a partition shows at the two ends of a link.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Partition {
    /// Neither notices it: all that they send is lost.
    Silent,
    /// The connection is reset at the follower or observer. The leader notices nothing.
    ResetAtLearner,
    /// The connection is reset at the leader. The follower or observer notices nothing.
    ResetAtLeader,
    /// The connection is reset at both ends.
    ResetAtBoth,
}

/// The relays between the servers of one ensemble. They end when this is dropped.
#[derive(Debug, Default)]
pub(crate) struct Network(Vec<Arc<Relay>>);

/// Forwards the connections of the node `from` to the node `to`.
#[derive(Debug)]
struct Relay {
    from: usize,
    to: usize,
    port: u16,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    is_cut: bool,
    /// The sockets that face the node `from`, and those that face the node `to`.
    learners: Vec<Arc<TcpStream>>,
    leaders: Vec<Arc<TcpStream>>,
}

impl Network {
    /// Starts the relay from one node to the quorum port of another, and returns the port to connect to.
    pub(crate) fn relay(&mut self, from: usize, to: usize, quorum_port: u16) -> Result<u16, Error> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        let port = listener.local_addr()?.port();
        let relay = Arc::new(Relay { from, to, port, state: Mutex::default() });
        let weak = Arc::downgrade(&relay);
        std::thread::spawn(move || accept(&listener, &weak, quorum_port));
        self.0.push(relay);
        Ok(port)
    }

    /// Cuts the links between these nodes and all others.
    pub(crate) fn partition(&self, nodes: &[usize], how: Partition) -> Result<(), Error> {
        if self.0.is_empty() {
            return Err(Error::new("the servers were not started as partitionable"));
        }
        let crosses = |relay: &&Arc<Relay>| nodes.contains(&relay.from) != nodes.contains(&relay.to);
        for relay in self.0.iter().filter(crosses) {
            let mut state = relay.state();
            state.is_cut = true;
            if matches!(how, Partition::ResetAtLearner | Partition::ResetAtBoth) {
                reset(&mut state.learners);
            }
            if matches!(how, Partition::ResetAtLeader | Partition::ResetAtBoth) {
                reset(&mut state.leaders);
            }
        }
        Ok(())
    }

    /// Lets all nodes connect again. The connections that were cut have lost data, so they are reset.
    pub(crate) fn heal(&self) {
        for relay in &self.0 {
            let mut state = relay.state();
            if std::mem::take(&mut state.is_cut) {
                reset(&mut state.learners);
                reset(&mut state.leaders);
            }
        }
    }
}

impl Drop for Network {
    fn drop(&mut self) {
        for relay in self.0.drain(..) {
            let port = relay.port;
            drop(relay);
            // Wakes the relay's thread, which then finds the relay gone.
            drop(TcpStream::connect((Ipv4Addr::LOCALHOST, port)));
        }
    }
}

impl Relay {
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn accept(listener: &TcpListener, weak: &Weak<Relay>, quorum_port: u16) {
    for learner in listener.incoming().map_while(Result::ok) {
        let Some(relay) = weak.upgrade() else { return };
        let mut leader = None;
        let _in_time = eventually(CONNECT_TIMEOUT, || {
            leader = TcpStream::connect((Ipv4Addr::LOCALHOST, quorum_port)).ok();
            leader.is_some()
        });
        let mut state = relay.state();
        let Some(leader) = leader.filter(|_| !state.is_cut) else { continue };
        let (learner, leader) = (Arc::new(learner), Arc::new(leader));
        for (source, sink) in [(&learner, &leader), (&leader, &learner)] {
            drop(sink.set_nodelay(true));
            let (relay, source, sink) = (weak.clone(), source.clone(), Arc::downgrade(sink));
            std::thread::spawn(move || copy(&relay, &source, &sink));
        }
        state.learners.push(learner);
        state.leaders.push(leader);
    }
}

/// Copies one direction of a connection. Across a partition nothing arrives, not even the end of the connection.
fn copy(relay: &Weak<Relay>, mut source: &TcpStream, sink: &Weak<TcpStream>) {
    let open_sink = || sink.upgrade().filter(|_| relay.upgrade().is_some_and(|relay| !relay.state().is_cut));
    let mut buffer = vec![0; 1 << 16];
    while let Ok(length @ 1..) = source.read(&mut buffer) {
        if let Some(sink) = open_sink() {
            drop((&*sink).write_all(&buffer[..length]));
        }
    }
    open_sink().inspect(|sink| drop(sink.shutdown(Shutdown::Both)));
}

/// Resets connections. This wakes the reader of each, and the RST is sent when that drops the socket.
fn reset(sockets: &mut Vec<Arc<TcpStream>>) {
    for socket in sockets.drain(..) {
        drop(socket2::SockRef::from(&*socket).set_linger(Some(Duration::ZERO)));
        drop(socket.shutdown(Shutdown::Read));
    }
}
