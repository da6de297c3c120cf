//! The way of a request through the ensemble.
//!
//! 1. A server queues the request (`server.rs`). It forwards a write, a `sync` or a handshake to its leader.
//! 2. The leader checks the session, and proposes the write or its refusal. Writes and `sync` wait for their turn
//!    (`PrepRequestProcessor`), but the handshake of a resumed session does not (`LearnerHandler`).
//! 3. The proposal is committed once a quorum follows that leader and can be reached.
//! 4. Each server applies it when the commit arrives, and answers its client.

use std::collections::{BTreeMap, BTreeSet};

use crate::ensemble::leader::{Leader, Outstanding};
use crate::ensemble::protocol::{
    Code, ConnectionId, MAX_REQUEST, Millis, Request, SessionId, ToClient, ToServer, User,
};
use crate::ensemble::server::{Connection, WaitsFor};
use crate::ensemble::tree::{Action, Origin, Transaction};
use crate::ensemble::{Ensemble, Envelope, Peer, Role, START, Timer};

/// A message between a follower and its leader.
#[derive(Debug)]
pub(super) enum Message {
    Forward {
        session: SessionId,
        users: Vec<User>,
        origin: Origin,
        action: Action,
    },
    Sync(SessionId),
    Resume {
        connection: ConnectionId,
        session: SessionId,
        timeout: Millis,
    },
    Report(BTreeMap<SessionId, Millis>),
    /// The log has so many transactions.
    Commit(usize),
    Synced(SessionId),
    Resumed {
        connection: ConnectionId,
        lives: bool,
    },
}

impl Ensemble {
    pub(super) fn deliver(&mut self, envelope: Envelope) {
        match envelope {
            Envelope::FromClient { server, .. } if self.peers[server].is_paused => self.held.push(envelope),
            Envelope::FromClient { server, connection, message } => self.serve(server, connection, message),
            Envelope::FromServer { follower: (follower, incarnation), .. }
                if self.peers[follower].incarnation != incarnation => {}
            Envelope::FromServer { from, to, .. }
                if self.peers[to].is_paused || self.peers[from].side != self.peers[to].side =>
            {
                self.held.push(envelope);
            }
            Envelope::FromServer { from, to, follower: (follower, _), message } => {
                if to == follower || self.follows(follower, to) {
                    self.handle(from, to, message);
                }
            }
        }
    }

    /// Handles the message of a client (step 1).
    fn serve(&mut self, at: usize, id: ConnectionId, message: ToServer) {
        let peer = &mut self.peers[at];
        match message {
            ToServer::Close => drop(peer.server.connections.remove(&id)),
            _ if matches!(peer.role, Role::Down | Role::Looking) => peer.server.close(id),
            ToServer::Connect { session, timeout, user } => self.handshake(at, id, session, timeout, user),
            ToServer::Request { request, .. } if request.bytes() > MAX_REQUEST => peer.server.close(id),
            ToServer::Request { xid, request } => {
                let Some(&Connection { session, timeout, ref users, .. }) = peer.server.connections.get(&id)
                else {
                    return;
                };
                let users = users.clone();
                let mut refusal = None;
                if let Role::Leading(_, leader) = &mut peer.role {
                    // A leader drops the requests of a session that it is closing, and checks the session of reads too.
                    if !leader.touch(session, timeout, self.now) {
                        return;
                    } else if !request.is_write() {
                        refusal = leader.check(session, at).err();
                    }
                } else {
                    peer.touched.insert(session, timeout);
                }
                let may_be_throttled = !matches!(request, Request::Ping | Request::CloseSession);
                if may_be_throttled && self.random.u8(..100) < peer.throttling {
                    refusal = Some(Code::Throttled);
                }
                if let Some(code) = refusal {
                    peer.server.enqueue(id, xid, WaitsFor::Refusal(code));
                } else if request.is_write() {
                    peer.server.enqueue(id, xid, WaitsFor::Commit);
                    self.tell_leader(
                        at,
                        Message::Forward {
                            session,
                            users,
                            origin: Some((id, xid)),
                            action: Action::Request(request),
                        },
                    );
                } else if matches!((&request, &peer.role), (Request::Sync, Role::Following { .. })) {
                    peer.server.enqueue(id, xid, WaitsFor::Leader);
                    self.tell_leader(at, Message::Sync(session));
                } else {
                    peer.server.enqueue(id, xid, WaitsFor::Turn(request));
                }
            }
        }
    }

    fn handshake(
        &mut self,
        at: usize,
        connection: ConnectionId,
        resumed: Option<SessionId>,
        timeout: Millis,
        user: Option<User>,
    ) {
        let timeout = timeout.clamp(2 * self.config.tick, self.max_session_timeout);
        let users = Vec::from_iter(user);
        let session = resumed.unwrap_or_else(|| {
            self.last_session += 1;
            self.last_session
        });
        let server = &mut self.peers[at].server;
        server.close_connections_of(session);
        server.connections.insert(
            connection,
            Connection { session, timeout, users: users.clone(), watches: BTreeSet::new() },
        );
        let message = match resumed {
            Some(_) => Message::Resume { connection, session, timeout },
            None => {
                Message::Forward { session, users, origin: None, action: Action::OpenSession { timeout } }
            }
        };
        self.tell_leader(at, message);
    }

    fn tell_leader(&mut self, from: usize, message: Message) {
        match self.peers[from].role {
            Role::Following { leader, .. } => self.send(from, leader, from, message),
            _ => self.handle(from, from, message),
        }
    }

    fn tell_follower(&mut self, leader: usize, to: usize, message: Message) {
        if to == leader { self.handle(leader, to, message) } else { self.send(leader, to, to, message) }
    }

    fn send(&mut self, from: usize, to: usize, follower: usize, message: Message) {
        let peer = &mut self.peers[follower];
        let last = &mut peer.last_arrival[usize::from(to == follower)];
        // Mostly the commits lag, because the follower is slow to apply them.
        let lag = if to == follower { peer.lag } else { 0 };
        *last = (*last).max(self.now + lag + self.random.u64(..=self.config.latency));
        let (arrival, follower) = (*last, (follower, peer.incarnation));
        self.set_timer(arrival, Timer::Arrival(Envelope::FromServer { from, to, follower, message }));
    }

    fn handle(&mut self, from: usize, to: usize, message: Message) {
        let may_wait = self.config.backlog > 0 && self.now <= self.config.backlog_end;
        if may_wait && matches!(message, Message::Forward { .. } | Message::Sync(_)) {
            let leader = (to, self.peers[to].incarnation);
            self.set_timer(self.after(self.config.backlog), Timer::Turn { leader, from, message });
        } else {
            self.handle_now(from, to, message);
        }
    }

    /// Returns the end of a delay at a busy leader that begins now.
    fn after(&self, delay: Millis) -> Millis {
        (self.now + delay).min(self.config.backlog_end).max(self.now)
    }

    pub(super) fn take_turn(&mut self, (at, incarnation): (usize, u64), from: usize, message: Message) {
        if self.peers[at].incarnation == incarnation {
            self.handle_now(from, at, message);
        }
    }

    fn handle_now(&mut self, from: usize, to: usize, message: Message) {
        let (now, peer) = (self.now, &mut self.peers[to]);
        match (message, &mut peer.role) {
            (Message::Commit(length), _) => self.apply(to, length),
            (Message::Synced(session), _) => peer.server.synced(session),
            (Message::Resumed { connection, lives: true }, _) => peer.server.accept(connection),
            (Message::Resumed { connection, lives: false }, _) => {
                peer.server.outbox.push((connection, ToClient::Expired));
                peer.server.close(connection);
            }
            (Message::Forward { session, users, origin, action }, Role::Leading(_, leader)) => {
                let action = prepare(leader, from, session, action, now);
                self.propose(to, session, users, origin, action);
            }
            (Message::Sync(session), Role::Leading(_, leader)) => {
                leader.outstanding.push_back(Outstanding::Sync { server: from, session });
                self.commit();
            }
            (Message::Resume { connection, session, timeout }, Role::Leading(_, leader)) => {
                let lives = leader.resume(session, timeout, from, now);
                self.tell_follower(to, from, Message::Resumed { connection, lives });
            }
            (Message::Report(touched), Role::Leading(_, leader)) => {
                touched.into_iter().for_each(|(session, timeout)| _ = leader.touch(session, timeout, now));
            }
            _ => {}
        }
    }

    /// Proposes a transaction (step 2).
    pub(super) fn propose(
        &mut self,
        at: usize,
        session: SessionId,
        users: Vec<User>,
        origin: Origin,
        action: Action,
    ) {
        let is_replicated = !self.followers_in_reach(at).is_empty();
        let acknowledgement = Millis::from(self.config.servers > 1);
        let logged =
            self.after(self.config.log_delay) + acknowledgement + self.random.u64(..=self.config.latency);
        let peer = &mut self.peers[at];
        let Role::Leading(_, leader) = &mut peer.role else { return };
        leader.last_zxid += 1;
        let time = START + self.now as i64 + peer.clock_offset;
        let txn = Transaction { zxid: leader.last_zxid, time, session, users, origin, action };
        leader.outstanding.push_back(Outstanding::Proposal { txn, logged, is_replicated });
        self.set_timer(logged, Timer::Logged);
    }

    /// Lets each leader commit what it can (step 3). It answers a `sync` once the proposals before it are committed.
    pub(super) fn commit(&mut self) {
        for at in 0..self.peers.len() {
            while let Some(outstanding) = self.next_to_commit(at) {
                match outstanding {
                    Outstanding::Sync { server, session } if self.follows(server, at) => {
                        self.tell_follower(at, server, Message::Synced(session));
                    }
                    Outstanding::Sync { .. } => {}
                    Outstanding::Proposal { txn, .. } => {
                        self.log.push_back(txn);
                        for to in (0..self.peers.len())
                            .filter(|to| *to == at || self.follows(*to, at))
                            .collect::<Vec<_>>()
                        {
                            self.tell_follower(at, to, Message::Commit(self.truncated + self.log.len()));
                        }
                    }
                }
            }
        }
    }

    fn next_to_commit(&mut self, at: usize) -> Option<Outstanding> {
        let Role::Leading(_, leader) = &self.peers[at].role else { return None };
        let is_due = match leader.outstanding.front()? {
            Outstanding::Proposal { logged, .. } => *logged <= self.now && self.has_quorum(at),
            Outstanding::Sync { .. } => !self.peers[at].is_paused,
        };
        let Role::Leading(_, leader) = &mut self.peers[at].role else { return None };
        if is_due { leader.outstanding.pop_front() } else { None }
    }

    /// Lets a server apply the log up to a length (step 4).
    pub(super) fn apply(&mut self, at: usize, length: usize) {
        let server = &mut self.peers[at].server;
        while server.applied < length {
            let txn = &self.log[server.applied - self.truncated];
            let events = server.commit(txn);
            if let Some(journal) =
                self.journal.as_mut().filter(|journal| journal.times.len() < server.applied)
            {
                journal.record(txn, self.now, &events, &server.tree);
            }
        }
        let applied = self.peers.iter().map(|peer| peer.server.applied).min().unwrap_or(0);
        self.log.drain(..applied - self.truncated);
        self.truncated = applied;
    }

    /// Lets followers report the sessions that they have heard from.
    pub(super) fn report_sessions(&mut self) {
        self.set_timer(self.now + self.config.tick / 2, Timer::Reports);
        for at in 0..self.peers.len() {
            let peer = &mut self.peers[at];
            if matches!(peer.role, Role::Following { .. }) && !peer.is_paused && !peer.touched.is_empty() {
                let touched = std::mem::take(&mut peer.touched);
                self.tell_leader(at, Message::Report(touched));
            }
        }
    }

    /// Lets leaders close the sessions that have expired.
    pub(super) fn expire_sessions(&mut self) {
        self.set_timer(self.now + self.config.tick / 2, Timer::Expiry);
        for at in 0..self.peers.len() {
            let Peer { role: Role::Leading(_, leader), is_paused: false, .. } = &self.peers[at] else {
                continue;
            };
            for session in leader.expired(self.now) {
                self.expire(at, session);
            }
        }
    }

    pub(super) fn expire(&mut self, at: usize, session: SessionId) {
        let action = Action::Request(Request::CloseSession);
        self.handle_now(at, at, Message::Forward { session, users: Vec::new(), origin: None, action });
    }
}

/// Returns what the leader proposes for a request that `server` has forwarded.
fn prepare(leader: &mut Leader, server: usize, session: SessionId, action: Action, now: Millis) -> Action {
    match action {
        Action::OpenSession { timeout } => {
            leader.track(session, timeout, now);
            leader.resume(session, timeout, server, now);
        }
        Action::Request(Request::CloseSession) => leader.forget(session),
        _ => return leader.check(session, server).map_or_else(Action::Refuse, |()| action),
    }
    action
}
