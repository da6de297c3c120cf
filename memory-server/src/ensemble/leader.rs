//! The state that only a leader has: when sessions expire, which server owns them, and what is proposed (`SessionTrackerImpl`, `Leader`).

use std::collections::{BTreeMap, VecDeque};

use crate::ensemble::protocol::{Code, Millis, SessionId};
use crate::ensemble::tree::Transaction;

#[derive(Debug)]
pub(super) struct Leader {
    tick: Millis,
    sessions: BTreeMap<SessionId, Tracked>,
    /// The proposals that wait for a quorum, with the `sync` requests between them.
    pub(super) outstanding: VecDeque<Outstanding>,
    pub(super) last_zxid: i64,
    /// The paths of the empty containers that it has found, and has yet to delete.
    pub(super) listed: VecDeque<String>,
}

#[derive(Debug)]
pub(super) enum Outstanding {
    Proposal {
        txn: Transaction,
        /// The time by which a quorum that can be reached has logged it.
        logged: Millis,
        /// Another server has received it, so that it can outlive this leader.
        is_replicated: bool,
    },
    Sync {
        server: usize,
        session: SessionId,
    },
}

#[derive(Debug)]
struct Tracked {
    timeout: Millis,
    expires: Millis,
    owner: Option<usize>,
}

impl Leader {
    /// Makes the leader of an epoch, which gives each of these sessions its whole timeout.
    pub(super) fn new(
        epoch: u32,
        tick: Millis,
        sessions: &BTreeMap<SessionId, Millis>,
        now: Millis,
    ) -> Leader {
        let last_zxid = i64::from(epoch) << 32;
        let mut leader = Leader {
            tick,
            sessions: BTreeMap::new(),
            outstanding: VecDeque::new(),
            last_zxid,
            listed: VecDeque::new(),
        };
        sessions.iter().for_each(|(session, timeout)| leader.track(*session, *timeout, now));
        leader
    }

    pub(super) fn track(&mut self, session: SessionId, timeout: Millis, now: Millis) {
        self.sessions.insert(session, Tracked { timeout, expires: 0, owner: None });
        self.touch(session, timeout, now);
    }

    /// Notes a contact, and returns whether the session lives.
    pub(super) fn touch(&mut self, session: SessionId, timeout: Millis, now: Millis) -> bool {
        let Some(tracked) = self.sessions.get_mut(&session) else { return false };
        tracked.timeout = timeout;
        tracked.expires = ((now + timeout) / self.tick + 1) * self.tick;
        true
    }

    /// Notes a handshake at `server`, and returns whether the session lives.
    pub(super) fn resume(&mut self, session: SessionId, timeout: Millis, server: usize, now: Millis) -> bool {
        self.sessions.entry(session).and_modify(|tracked| tracked.owner = Some(server));
        self.touch(session, timeout, now)
    }

    /// Checks that `server` may write for a session.
    pub(super) fn check(&mut self, session: SessionId, server: usize) -> Result<(), Code> {
        let tracked = self.sessions.get_mut(&session).ok_or(Code::SessionExpired)?;
        if *tracked.owner.get_or_insert(server) == server { Ok(()) } else { Err(Code::SessionMoved) }
    }

    pub(super) fn forget(&mut self, session: SessionId) {
        self.sessions.remove(&session);
    }

    pub(super) fn expired(&self, now: Millis) -> Vec<SessionId> {
        self.sessions
            .iter()
            .filter(|(_, tracked)| tracked.expires <= now)
            .map(|(session, _)| *session)
            .collect()
    }
}
