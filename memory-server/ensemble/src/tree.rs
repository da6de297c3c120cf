//! The nodes of one server, and what reads and transactions do with them (`DataTree`, `PrepRequestProcessor`).
//!
//! A real leader works out the effect of a write before it proposes it. Here every server does that when it applies the write, which comes
//! to the same because all apply the same log.

use std::collections::{BTreeMap, BTreeSet};

use crate::protocol::{
    Acl, Code, ConnectionId, Data, Event, Mode, Read, Request, Response, SessionId, Stat, User, Write,
};

/// One entry of the log.
#[derive(Clone, Debug)]
pub(crate) struct Transaction {
    pub(crate) zxid: i64,
    /// By the leader's clock, in milliseconds since 1970.
    pub(crate) time: i64,
    pub(crate) session: SessionId,
    pub(crate) user: Option<User>,
    pub(crate) origin: Origin,
    pub(crate) action: Action,
}

/// The connection and the number of the request that has caused a transaction, if one has. Real servers know only the number.
pub(crate) type Origin = Option<(ConnectionId, i32)>;

#[derive(Clone, Debug)]
pub(crate) enum Action {
    OpenSession {
        timeout: u64,
    },
    Request(Request),
    /// The leader has refused the request because of its session.
    Refuse(Code),
    DeleteContainer(String),
}

#[derive(Clone, Debug, Default)]
pub struct Node {
    pub data: Data,
    pub stat: Stat,
    pub is_container: bool,
    /// The only user who may write, and whether others may read.
    restriction: Option<(User, bool)>,
    /// The number of children that were ever created, which names the next sequential one.
    created: i32,
}

#[derive(Clone, Debug)]
pub struct Tree {
    nodes: BTreeMap<String, Node>,
    /// The open sessions, with the timeouts at which they were opened.
    pub(crate) sessions: BTreeMap<SessionId, u64>,
    /// See [`Config::is_old`](crate::Config::is_old).
    pub(crate) is_old: bool,
}

/// An event for the watches of a path.
pub(crate) struct Trigger {
    pub(crate) path: String,
    pub(crate) event: Event,
    /// The only user who may read the node. The watches of others end without an event (`NIOServerCnxn.process`).
    pub(crate) only_reader: Option<User>,
}

/// The effects of a transaction so far.
#[derive(Default)]
struct Effects {
    /// The nodes as they were, with which a multi that fails is undone.
    before: Vec<(String, Option<Node>)>,
    events: Vec<Trigger>,
}

impl Default for Tree {
    fn default() -> Tree {
        Tree {
            nodes: BTreeMap::from([("/".into(), Node::default())]),
            sessions: BTreeMap::new(),
            is_old: false,
        }
    }
}

impl Tree {
    pub fn nodes(&self) -> &BTreeMap<String, Node> {
        &self.nodes
    }

    pub fn has_session(&self, session: SessionId) -> bool {
        self.sessions.contains_key(&session)
    }

    pub(crate) fn read(&self, read: &Read, user: Option<User>) -> Result<Response, Code> {
        let (Read::Exists(path) | Read::Data(path) | Read::Children(path)) = read;
        let node = self.nodes.get(path).ok_or(Code::NoNode)?;
        let may_read = node.only_reader().is_none_or(|reader| user == Some(reader));
        match read {
            Read::Exists(_) if may_read || self.is_old => Ok(Response::Stat(node.stat)),
            Read::Data(_) if may_read => Ok(Response::Data(node.data.clone(), node.stat)),
            Read::Children(_) if may_read => Ok(Response::Children(self.children(path))),
            _ => Err(Code::NoAuth),
        }
    }

    fn children(&self, path: &str) -> Vec<String> {
        let prefix = format!("{}/", path.trim_end_matches('/'));
        let below = self.nodes.range(prefix.clone()..).map_while(|(path, _)| path.strip_prefix(&prefix));
        below.filter(|name| !name.is_empty() && !name.contains('/')).map(str::to_owned).collect()
    }

    /// Returns the containers that have had children and have none.
    pub(crate) fn empty_containers(&self) -> Vec<String> {
        self.nodes
            .iter()
            .filter(|(_, node)| node.is_empty_container())
            .map(|(path, _)| path.clone())
            .collect()
    }

    /// Applies a transaction. Returns its result, and the events for watches.
    pub(crate) fn apply(&mut self, txn: &Transaction) -> (Result<Response, Code>, Vec<Trigger>) {
        let mut effects = Effects::default();
        let mut result = Ok(Response::Done);
        match &txn.action {
            Action::OpenSession { timeout } => drop(self.sessions.insert(txn.session, *timeout)),
            Action::Refuse(code) => result = Err(*code),
            Action::DeleteContainer(path) => {
                // The leader does not check that it is still the container that it has found.
                if self.nodes.get(path).is_some_and(|node| node.stat.children == 0 && node.stat.owner == 0) {
                    self.remove(path, txn, &mut effects);
                }
            }
            Action::Request(Request::Write(write)) => result = self.write(write, txn, &mut effects),
            Action::Request(Request::Multi(writes)) => result = Ok(self.multi(writes, txn, &mut effects)),
            Action::Request(_close_session) => {
                self.sessions.remove(&txn.session);
                let own = self.nodes.iter().filter(|(_, node)| node.stat.owner == txn.session);
                for path in own.map(|(path, _)| path.clone()).collect::<BTreeSet<_>>() {
                    self.remove(&path, txn, &mut effects);
                }
            }
        }
        (result, effects.events)
    }

    fn multi(&mut self, writes: &[Write], txn: &Transaction, effects: &mut Effects) -> Response {
        let members = writes.iter().enumerate();
        let results =
            members.map(|(index, write)| self.write(write, txn, effects).map_err(|code| (index, code)));
        let mut results: Result<Vec<_>, _> = results.collect();
        for (result, write) in results.iter_mut().flatten().zip(writes).filter(|_| self.is_old) {
            if let Response::Created(_, stat) = result
                && !matches!(write, Write::Create { mode: Mode::Container, .. })
            {
                *stat = Stat::default();
            }
        }
        if results.is_err() {
            for (path, node) in std::mem::take(effects).before.into_iter().rev() {
                match node {
                    Some(node) => self.nodes.insert(path, node),
                    None => self.nodes.remove(&path),
                };
            }
        }
        Response::Multi(results)
    }

    fn write(&mut self, write: &Write, txn: &Transaction, effects: &mut Effects) -> Result<Response, Code> {
        match write {
            Write::Create { path, data, mode, acl } => self.create(path, data, *mode, *acl, txn, effects),
            Write::Set { path, data, version } => {
                self.writable(path, txn.user)?.check_version(*version)?;
                let node = self.change(path, effects);
                node.data = data.clone();
                node.stat.version = node.stat.version.wrapping_add(1);
                (node.stat.mzxid, node.stat.mtime) = (txn.zxid, txn.time);
                effects.events.push(node.trigger(path, Event::DataChanged));
                Ok(Response::Stat(node.stat))
            }
            Write::Delete { path, version } => {
                self.writable(parent(path), txn.user)?;
                let node = self.nodes.get(path).ok_or(Code::NoNode)?;
                node.check_version(*version)?;
                if node.stat.children > 0 {
                    return Err(Code::NotEmpty);
                }
                self.remove(path, txn, effects);
                Ok(Response::Done)
            }
            Write::Check { path, version } => {
                self.read(&Read::Data(path.clone()), txn.user)?;
                self.nodes[path].check_version(*version).map(|()| Response::Done)
            }
        }
    }

    fn create(
        &mut self,
        path: &str,
        data: &Data,
        mode: Mode,
        acl: Acl,
        txn: &Transaction,
        effects: &mut Effects,
    ) -> Result<Response, Code> {
        let restriction = match acl {
            Acl::Open => None,
            _ => Some((txn.user.ok_or(Code::InvalidAcl)?, acl == Acl::Read)),
        };
        let above = self.writable(parent(path), txn.user)?;
        let path = match mode {
            Mode::PersistentSequential | Mode::EphemeralSequential => format!("{path}{:010}", above.created),
            _ => path.to_owned(),
        };
        if self.nodes.contains_key(&path) {
            return Err(Code::NodeExists);
        } else if above.stat.owner != 0 {
            return Err(Code::NoChildrenForEphemerals);
        }
        let owner = if matches!(mode, Mode::Ephemeral | Mode::EphemeralSequential) { txn.session } else { 0 };
        let (zxid, time) = (txn.zxid, txn.time);
        let stat = Stat {
            czxid: zxid,
            mzxid: zxid,
            pzxid: zxid,
            ctime: time,
            mtime: time,
            owner,
            ..Stat::default()
        };
        let node =
            Node { data: data.clone(), stat, is_container: mode == Mode::Container, restriction, created: 0 };
        effects.events.push(node.trigger(&path, Event::Created));
        effects.before.push((path.clone(), self.nodes.insert(path.clone(), node)));
        self.count_child(&path, 1, txn, effects);
        Ok(Response::Created(path, stat))
    }

    fn remove(&mut self, path: &str, txn: &Transaction, effects: &mut Effects) {
        effects.events.push(self.nodes[path].trigger(path, Event::Deleted));
        effects.before.push((path.to_owned(), self.nodes.remove(path)));
        self.count_child(path, -1, txn, effects);
    }

    fn count_child(&mut self, child: &str, difference: i32, txn: &Transaction, effects: &mut Effects) {
        let node = self.change(parent(child), effects);
        node.created += difference.max(0);
        node.stat.children += difference;
        node.stat.cversion += 1;
        node.stat.pzxid = txn.zxid;
        effects.events.push(node.trigger(parent(child), Event::ChildrenChanged));
    }

    fn change(&mut self, path: &str, effects: &mut Effects) -> &mut Node {
        let node = self.nodes.get_mut(path).expect("the node was checked");
        effects.before.push((path.to_owned(), Some(node.clone())));
        node
    }

    fn writable(&self, path: &str, user: Option<User>) -> Result<&Node, Code> {
        let node = self.nodes.get(path).ok_or(Code::NoNode)?;
        if node.restriction.is_some_and(|(owner, _)| user != Some(owner)) {
            Err(Code::NoAuth)
        } else {
            Ok(node)
        }
    }
}

impl Node {
    fn only_reader(&self) -> Option<User> {
        self.restriction.and_then(|(owner, others_read)| (!others_read).then_some(owner))
    }

    fn trigger(&self, path: &str, event: Event) -> Trigger {
        Trigger { path: path.to_owned(), event, only_reader: self.only_reader() }
    }

    fn check_version(&self, version: Option<i32>) -> Result<(), Code> {
        if version.is_none_or(|version| version == self.stat.version) {
            Ok(())
        } else {
            Err(Code::BadVersion)
        }
    }

    fn is_empty_container(&self) -> bool {
        self.is_container && self.created > 0 && self.stat.children == 0
    }
}

fn parent(path: &str) -> &str {
    &path[..path.rfind('/').unwrap_or(0).max(1)]
}
