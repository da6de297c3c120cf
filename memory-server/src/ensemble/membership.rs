//! The faults of servers, and the changes of roles that follow.
//!
//! 1. A follower that cannot reach its leader, and a leader without a quorum, give up: at once if their connections are reset, otherwise
//!    after `syncLimit` ticks. They close the connections of their clients, and look for a leader.
//! 2. A server that looks follows the latest leader if it can reach it. It catches up before it serves.
//! 3. Otherwise a quorum of servers that look elects one of them. Proposals of the last leader that have reached another server may be
//!    committed then, or be lost.

use std::collections::BTreeMap;

use crate::ensemble::leader::{Leader, Outstanding};
use crate::ensemble::protocol::Millis;
use crate::ensemble::tree::{Transaction, Tree};
use crate::ensemble::{Ensemble, Envelope, Role, Timer};

/// The longest time that an election takes.
const ELECTION: Millis = 400;

/// Something that happens to one server.
#[derive(Clone, Copy, Debug)]
pub enum Fault {
    Kill,
    Start,
    Pause,
    Continue,
    /// It can only reach the servers of this side. All begin on side 0.
    MoveToSide(u8),
    /// Its connections to the servers that it cannot reach are reset. Those hear nothing of that.
    Reset,
    /// The messages of its leader take so much longer.
    Lag(Millis),
    /// It throttles so many percent of the requests.
    Throttle(u8),
    /// Its wall clock is ahead by so many milliseconds.
    ClockOffset(i64),
}

impl Ensemble {
    pub fn inject(&mut self, at: usize, fault: Fault) {
        let peer = &mut self.peers[at];
        match fault {
            Fault::Kill => {
                peer.is_paused = false;
                self.leave_role(at, Role::Down);
            }
            Fault::Start if matches!(peer.role, Role::Down) => peer.role = Role::Looking,
            Fault::Start => {}
            Fault::Pause => peer.is_paused = !matches!(peer.role, Role::Down),
            Fault::Continue => peer.is_paused = false,
            Fault::MoveToSide(side) => peer.side = side,
            Fault::Reset => peer.gives_up = peer.gives_up.map(|_| self.now),
            Fault::Lag(lag) => peer.lag = lag,
            Fault::Throttle(percent) => peer.throttling = percent,
            Fault::ClockOffset(offset) => peer.clock_offset = offset,
        }
        self.deliver_held();
        self.commit();
        self.give_up_roles();
        self.look_for_leaders();
    }

    /// Adds a delay to the logging of each write, for a time.
    pub fn delay_log(&mut self, delay: Millis, time: Millis) {
        (self.config.log_delay, self.config.backlog_end) = (delay, self.now + time);
    }

    /// Kills all servers, and replaces their data. The epoch keeps growing, so the last zxid does not reveal that.
    pub fn restore(&mut self, backup: &Tree) {
        (0..self.peers.len()).for_each(|at| self.inject(at, Fault::Kill));
        for at in 0..self.peers.len() {
            self.apply(at, self.commits());
            self.peers[at].server.tree = backup.clone();
        }
        self.journal = None;
    }

    /// Returns the number of committed transactions.
    pub fn commits(&self) -> usize {
        self.truncated + self.log.len()
    }

    /// Delivers the messages that have waited. Each connection keeps its order, but a server reads its connections in any order.
    fn deliver_held(&mut self) {
        let (mut held, mut ranks) = (std::mem::take(&mut self.held), BTreeMap::new());
        held.sort_by_cached_key(|envelope| {
            let connection = match envelope {
                Envelope::FromClient { connection, .. } => (None, *connection),
                Envelope::FromServer { from, to, .. } => (Some(*from), *to),
            };
            *ranks.entry(connection).or_insert_with(|| self.random.u32(..))
        });
        held.into_iter().for_each(|envelope| self.deliver(envelope));
    }

    fn look_for_leaders(&mut self) {
        let time = self.now + self.random.u64(1..=ELECTION);
        self.set_timer(time, Timer::Roles);
    }

    pub(super) fn change_roles(&mut self) {
        self.give_up_roles();
        for at in 0..self.peers.len() {
            if self.looks(at) {
                match self.leader().filter(|leader| self.reaches(at, *leader)) {
                    Some(leader) => self.follow(at, leader),
                    None => self.elect(at),
                }
            }
        }
        self.commit();
        self.give_up_roles();
    }

    /// Step 1.
    fn give_up_roles(&mut self) {
        for at in 0..self.peers.len() {
            let (is_well, is_reset) = match self.peers[at].role {
                Role::Following { leader, .. } => {
                    let (follows, same_side) =
                        (self.follows(at, leader), self.peers[at].side == self.peers[leader].side);
                    (follows && self.reaches(at, leader), !follows && same_side)
                }
                Role::Leading(..) => (self.has_quorum(at), false),
                Role::Down | Role::Looking => (true, false),
            };
            let peer = &mut self.peers[at];
            if is_well {
                peer.gives_up = None;
            } else if !peer.is_paused && (is_reset || peer.gives_up.is_some_and(|time| time <= self.now)) {
                self.leave_role(at, Role::Looking);
                self.look_for_leaders();
            } else if peer.gives_up.is_none() {
                let time = self.now + self.config.sync_limit * self.config.tick;
                peer.gives_up = Some(time);
                self.set_timer(time, Timer::Roles);
            }
        }
    }

    fn leave_role(&mut self, at: usize, next: Role) {
        if self.leader() == Some(at) {
            self.end_epoch(at);
        }
        let peer = &mut self.peers[at];
        (peer.role, peer.gives_up, peer.last_arrival) = (next, None, [0; 2]);
        peer.incarnation += 1;
        peer.touched.clear();
        peer.server.stop_serving();
    }

    /// Decides which proposals of the latest leader the next one finds in its log.
    fn end_epoch(&mut self, at: usize) {
        let Role::Leading(_, leader) = &mut self.peers[at].role else { return };
        let proposals =
            std::mem::take(&mut leader.outstanding).into_iter().filter_map(|outstanding| match outstanding {
                Outstanding::Proposal { txn, is_replicated, .. } => Some(is_replicated.then_some(txn)),
                Outstanding::Sync { .. } => None,
            });
        let replicated: Vec<Transaction> = proposals.map_while(|txn| txn).collect();
        let kept = self.random.usize(..=replicated.len());
        self.log.extend(replicated.into_iter().take(kept));
    }

    /// Step 2.
    fn follow(&mut self, at: usize, leader: usize) {
        self.apply(at, self.truncated + self.log.len());
        self.peers[at].role = Role::Following { leader, epoch: self.epoch };
    }

    /// Step 3.
    fn elect(&mut self, at: usize) {
        let voters: Vec<_> =
            (0..self.peers.len()).filter(|other| self.looks(*other) && self.reaches(at, *other)).collect();
        if voters.len() * 2 <= self.peers.len() {
            return;
        }
        if let Some(last) = self.leader() {
            self.end_epoch(last);
        }
        self.epoch += 1;
        let winner = voters[self.random.usize(..voters.len())];
        voters.iter().for_each(|voter| self.follow(*voter, winner));
        let peer = &mut self.peers[winner];
        peer.role = Role::Leading(
            self.epoch,
            Leader::new(self.epoch, self.config.tick, &peer.server.tree.sessions, self.now),
        );
    }

    fn looks(&self, at: usize) -> bool {
        matches!(self.peers[at].role, Role::Looking) && !self.peers[at].is_paused
    }

    fn reaches(&self, one: usize, other: usize) -> bool {
        let (one, other) = (&self.peers[one], &self.peers[other]);
        one.side == other.side && !one.is_paused && !other.is_paused
    }

    /// Returns whether a server follows another one, which still leads in that epoch.
    pub(super) fn follows(&self, follower: usize, at: usize) -> bool {
        matches!((&self.peers[follower].role, &self.peers[at].role),
            (Role::Following { leader, epoch }, Role::Leading(own, _)) if *leader == at && epoch == own)
    }

    pub(super) fn followers_in_reach(&self, at: usize) -> Vec<usize> {
        (0..self.peers.len()).filter(|other| self.follows(*other, at) && self.reaches(*other, at)).collect()
    }

    pub(super) fn has_quorum(&self, at: usize) -> bool {
        !self.peers[at].is_paused && (self.followers_in_reach(at).len() + 1) * 2 > self.peers.len()
    }
}
