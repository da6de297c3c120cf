//! The side of one server that its clients see: connections, the order of responses, and watches (`CommitProcessor`,
//! `FinalRequestProcessor`).
//!
//! 1. A request waits behind the earlier ones of its session, also behind those of a connection that has ended.
//! 2. A read at the head of that queue is answered from this server's tree, however old that is.
//! 3. A write at the head is answered by the next commit of its session that has its number, whichever request that commit stems from.
//! 4. The events of a transaction go out before its response.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use crate::ensemble::acl::READ;
use crate::ensemble::protocol::{
    Code, ConnectionId, Event, Read, Request, Response, SessionId, ToClient, User, WatchKind,
};
use crate::ensemble::tree::{Action, Origin, Transaction, Tree, Trigger};

#[derive(Debug, Default)]
pub(super) struct Server {
    pub(super) tree: Tree,
    /// The number of transactions that were applied.
    pub(super) applied: usize,
    pub(super) last_zxid: i64,
    pub(super) connections: BTreeMap<ConnectionId, Connection>,
    queues: BTreeMap<SessionId, VecDeque<Queued>>,
    pub(super) outbox: Vec<(ConnectionId, ToClient)>,
    /// The first write that got the response to a write of another connection.
    pub(super) misanswered: Origin,
}

#[derive(Debug)]
pub(super) struct Connection {
    pub(super) session: SessionId,
    pub(super) timeout: u64,
    pub(super) users: Vec<User>,
    pub(super) watches: BTreeSet<(WatchKind, String)>,
}

#[derive(Debug)]
struct Queued {
    connection: ConnectionId,
    xid: i32,
    waits_for: WaitsFor,
}

#[derive(Debug)]
pub(super) enum WaitsFor {
    Commit,
    /// The leader's answer to a `sync`.
    Leader,
    /// Only its turn.
    Turn(Request),
    /// Only its turn, at which it is refused.
    Refusal(Code),
}

impl Server {
    pub(super) fn enqueue(&mut self, connection: ConnectionId, xid: i32, waits_for: WaitsFor) {
        let session = self.connections[&connection].session;
        self.queues.entry(session).or_default().push_back(Queued { connection, xid, waits_for });
        self.answer_reads(session);
    }

    /// Applies a transaction, and returns its events.
    pub(super) fn commit(&mut self, txn: &Transaction) -> Vec<Trigger> {
        let (result, events) = self.tree.apply(txn);
        self.applied += 1;
        self.last_zxid = txn.zxid;
        for Trigger { path, event, acl } in &events {
            for (id, connection) in &mut self.connections {
                let fired =
                    event.fires().iter().filter(|kind| connection.watches.remove(&(**kind, path.clone())));
                if fired.count() > 0 && acl.allows(READ, &connection.users) {
                    self.outbox.push((*id, ToClient::Event { path: path.clone(), event: *event }));
                }
            }
        }
        if let Action::OpenSession { .. } = txn.action {
            self.connections_of(txn.session).into_iter().for_each(|connection| self.accept(connection));
        }
        if let Some((connection, xid)) = txn.origin
            && let Some(head) =
                self.pop_if(txn.session, |head| matches!(head.waits_for, WaitsFor::Commit) && head.xid == xid)
        {
            let is_sent =
                self.connections.contains_key(&head.connection) && !matches!(result, Err(Code::SessionMoved));
            if is_sent && head.connection != connection {
                self.misanswered.get_or_insert((head.connection, xid));
            }
            self.respond(head.connection, head.xid, result);
        }
        if let Action::Request(Request::CloseSession) = txn.action {
            self.close_connections_of(txn.session);
        }
        self.answer_reads(txn.session);
        events
    }

    pub(super) fn synced(&mut self, session: SessionId) {
        if let Some(head) = self.pop_if(session, |head| matches!(head.waits_for, WaitsFor::Leader)) {
            self.respond(head.connection, head.xid, Ok(Response::Done));
        }
        self.answer_reads(session);
    }

    /// Answers the handshake of a connection.
    pub(super) fn accept(&mut self, id: ConnectionId) {
        if let Some(&Connection { session, timeout, .. }) = self.connections.get(&id) {
            self.outbox.push((id, ToClient::Connected { session, timeout }));
        }
    }

    pub(super) fn close(&mut self, connection: ConnectionId) {
        self.connections.remove(&connection);
        self.outbox.push((connection, ToClient::Close));
    }

    pub(super) fn close_connections_of(&mut self, session: SessionId) {
        self.connections_of(session).into_iter().for_each(|connection| self.close(connection));
    }

    /// Ends all connections and forgets their requests, as a server does that has lost its leader.
    pub(super) fn stop_serving(&mut self) {
        self.queues.clear();
        std::mem::take(&mut self.connections).into_keys().for_each(|connection| self.close(connection));
    }

    fn connections_of(&self, session: SessionId) -> Vec<ConnectionId> {
        self.connections.iter().filter(|(_, other)| other.session == session).map(|(id, _)| *id).collect()
    }

    fn pop_if(&mut self, session: SessionId, is_due: impl Fn(&Queued) -> bool) -> Option<Queued> {
        let queue = self.queues.get_mut(&session)?;
        let head = if is_due(queue.front()?) { queue.pop_front() } else { None };
        if queue.is_empty() {
            self.queues.remove(&session);
        }
        head
    }

    fn answer_reads(&mut self, session: SessionId) {
        let is_local = |head: &Queued| matches!(head.waits_for, WaitsFor::Turn(_) | WaitsFor::Refusal(_));
        while let Some(Queued { connection, xid, waits_for }) = self.pop_if(session, is_local) {
            let result = match (waits_for, self.connections.get_mut(&connection)) {
                (WaitsFor::Turn(Request::SetWatches { since, reads }), Some(Connection { watches, .. })) => {
                    for read in reads {
                        let (kind, path) = read.watch();
                        match missed_event(&self.tree, &read, since) {
                            Some(event) => self.outbox.push((connection, ToClient::Event { path, event })),
                            None => _ = watches.insert((kind, path)),
                        }
                    }
                    Ok(Response::Done)
                }
                (WaitsFor::Turn(request), Some(connection)) => answer(&self.tree, connection, request),
                (WaitsFor::Refusal(code), _) => Err(code),
                _ => continue,
            };
            self.respond(connection, xid, result);
        }
    }

    fn respond(&mut self, connection: ConnectionId, xid: i32, result: Result<Response, Code>) {
        match result {
            _ if !self.connections.contains_key(&connection) => {}
            Err(Code::SessionMoved) => self.close(connection),
            result => self.outbox.push((connection, ToClient::Response { xid, result })),
        }
    }
}

fn answer(tree: &Tree, connection: &mut Connection, request: Request) -> Result<Response, Code> {
    match request {
        Request::Read { read, watch } => {
            let result = tree.read(&read, &connection.users);
            if watch && matches!((&read, &result), (_, Ok(_)) | (Read::Exists(_), Err(Code::NoNode))) {
                connection.watches.insert(read.watch());
            }
            result
        }
        Request::MultiRead(reads) => {
            Ok(Response::MultiRead(reads.iter().map(|read| tree.read(read, &connection.users)).collect()))
        }
        Request::RemoveWatch(kind, path) if !connection.watches.remove(&(kind, path.clone())) => {
            Err(Code::NoWatcher)
        }
        Request::CheckWatches { kinds, path, remove } => {
            let watches = &mut connection.watches;
            let named = kinds.iter().map(|kind| (*kind, path.clone()));
            let found =
                named.filter(|watch| if remove { watches.remove(watch) } else { watches.contains(watch) });
            if found.count() > 0 { Ok(Response::Done) } else { Err(Code::NoWatcher) }
        }
        Request::Authenticate(user) if !connection.users.contains(&user) => {
            connection.users.push(user);
            Ok(Response::Done)
        }
        _ => Ok(Response::Done),
    }
}

/// Returns the event that a watch missed after the zxid `since`. Clients restore it as `Exists` only if the node was absent.
fn missed_event(tree: &Tree, read: &Read, since: i64) -> Option<Event> {
    match (read, tree.nodes().get(&read.watch().1)) {
        (Read::Exists(_), node) => node.map(|_| Event::Created),
        (_, None) => Some(Event::Deleted),
        (Read::Data(_), Some(node)) => (node.stat.mzxid > since).then_some(Event::DataChanged),
        (_, Some(node)) => (node.stat.pzxid > since).then_some(Event::ChildrenChanged),
    }
}
