//! The nodes of one server, and what reads and transactions do with them (`DataTree`, `PrepRequestProcessor`).
//!
//! A real leader works out the effect of a write before it proposes it. Here every server does that when it applies the write, which comes
//! to the same because all apply the same log.

use std::collections::{BTreeMap, BTreeSet};

use crate::ensemble::acl::{ADMIN, Acl, CREATE, DELETE, READ, StoredAcl, WRITE};
use crate::ensemble::protocol::{
    Code, ConnectionId, Data, Event, Mode, Read, Request, Response, SessionId, Stat, User, Write,
};

/// The nodes of a new server, which cannot be deleted.
const SYSTEM_NODES: [&str; 4] = ["/", "/zookeeper", "/zookeeper/config", "/zookeeper/quota"];

/// One entry of the log.
#[derive(Clone, Debug)]
pub(super) struct Transaction {
    pub(super) zxid: i64,
    /// By the leader's clock, in milliseconds since 1970.
    pub(super) time: i64,
    pub(super) session: SessionId,
    pub(super) users: Vec<User>,
    pub(super) origin: Origin,
    pub(super) action: Action,
}

/// The connection and the number of the request that has caused a transaction, if one has. Real servers know only the number.
pub(super) type Origin = Option<(ConnectionId, i32)>;

#[derive(Clone, Debug)]
pub(super) enum Action {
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
    acl: StoredAcl,
    /// The number of children that were ever created, which names the next sequential one.
    created: i32,
}

#[derive(Clone, Debug)]
pub struct Tree {
    nodes: BTreeMap<String, Node>,
    /// The ephemeral nodes by their owner, so that closing a session does not scan the tree.
    ephemerals: BTreeSet<(SessionId, String)>,
    /// The open sessions, with the timeouts at which they were opened.
    pub(super) sessions: BTreeMap<SessionId, u64>,
    /// See [`Config::is_old`](crate::ensemble::Config::is_old).
    pub(super) is_old: bool,
    /// See [`Config::quota`](crate::ensemble::Config::quota).
    pub(super) quota: Option<(&'static str, usize)>,
}

/// An event for the watches of a path.
pub(super) struct Trigger {
    pub(super) path: String,
    pub(super) event: Event,
    /// The watches of clients that may not read the node end without an event (`NIOServerCnxn.process`).
    pub(super) acl: StoredAcl,
}

/// The effects of a transaction so far.
#[derive(Default)]
struct Effects {
    /// The nodes as they were, with which a multi that fails is undone.
    before: Vec<(String, Option<Node>)>,
    events: Vec<Trigger>,
    /// The prefix whose quota was used up beforehand. Earlier members of a multi do not count (`ZooKeeperServer.checkQuota`).
    full: Option<&'static str>,
}

impl Default for Tree {
    fn default() -> Tree {
        Tree {
            nodes: BTreeMap::from([("/".into(), Node::default())]),
            ephemerals: BTreeSet::new(),
            sessions: BTreeMap::new(),
            is_old: false,
            quota: None,
        }
    }
}

impl Tree {
    pub(super) fn with_system_nodes() -> Tree {
        // ZooKeeper derives `cversion` from the number of creates, which leaves these children out.
        let directory = |children: i32| Node {
            stat: Stat { children, cversion: -children, ..Stat::default() },
            ..Node::default()
        };
        let config = Node {
            acl: StoredAcl::read_only(),
            stat: Stat { aversion: -1, ..Stat::default() },
            ..Node::default()
        };
        let nodes = [directory(1), directory(2), config, directory(0)];
        Tree { nodes: SYSTEM_NODES.into_iter().map(String::from).zip(nodes).collect(), ..Tree::default() }
    }

    pub fn nodes(&self) -> &BTreeMap<String, Node> {
        &self.nodes
    }

    pub fn has_session(&self, session: SessionId) -> bool {
        self.sessions.contains_key(&session)
    }

    pub(super) fn read(&self, read: &Read, users: &[User]) -> Result<Response, Code> {
        let readable = |path| self.permitted(path, READ, users);
        match read {
            Read::Exists(path) if self.is_old => self.node(path).map(|node| Response::Stat(node.stat)),
            Read::Exists(path) => readable(path).map(|node| Response::Stat(node.stat)),
            Read::Data(path) => readable(path).map(|node| Response::Data(node.data.clone(), node.stat)),
            Read::Children(path) => readable(path).map(|_| Response::Children(self.children(path))),
            Read::ChildrenAndStat(path) => {
                readable(path).map(|node| Response::ChildrenAndStat(self.children(path), node.stat))
            }
            Read::Acl(path) => {
                let node = self.permitted(path, READ | ADMIN, users)?;
                Ok(Response::Acl(node.acl.shown_to(users), node.stat))
            }
        }
    }

    fn children(&self, path: &str) -> Vec<String> {
        let prefix = format!("{}/", path.trim_end_matches('/'));
        let (mut names, mut below) = (Vec::new(), self.nodes.range(prefix.clone()..));
        while let Some(rest) = below.next().and_then(|(path, _)| path.strip_prefix(&prefix)) {
            match rest.split_once('/') {
                // Skips the child's subtree: '0' is the character after '/'.
                Some((child, _)) => below = self.nodes.range(format!("{prefix}{child}0")..),
                None if rest.is_empty() => {}
                None => names.push(rest.to_owned()),
            }
        }
        names
    }

    /// Returns the containers that have had children and have none.
    pub(super) fn empty_containers(&self) -> Vec<String> {
        self.nodes
            .iter()
            .filter(|(_, node)| node.is_empty_container())
            .map(|(path, _)| path.clone())
            .collect()
    }

    /// Applies a transaction. Returns its result, and the events for watches.
    pub(super) fn apply(&mut self, txn: &Transaction) -> (Result<Response, Code>, Vec<Trigger>) {
        let count = |prefix| self.nodes.keys().filter(|path| path.starts_with(prefix)).count();
        let full = self.quota.and_then(|(prefix, limit)| (count(prefix) >= limit).then_some(prefix));
        let mut effects = Effects { full, ..Effects::default() };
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
                let from_first = self.ephemerals.range((txn.session, String::new())..);
                let own = from_first.take_while(|(owner, _)| *owner == txn.session);
                for (_, path) in own.cloned().collect::<Vec<_>>() {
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
                self.replace(&path, node);
            }
        }
        Response::Multi(results)
    }

    fn write(&mut self, write: &Write, txn: &Transaction, effects: &mut Effects) -> Result<Response, Code> {
        match write {
            Write::Create { path, data, mode, acl } => self.create(path, data, *mode, acl, txn, effects),
            Write::Set { path, data, version } => {
                validate(path)?;
                check_version(self.permitted(path, WRITE, &txn.users)?.stat.version, *version)?;
                let node = self.change(path, effects);
                node.data = data.clone();
                node.stat.data_length = data.bytes().len() as i32;
                node.stat.version = node.stat.version.wrapping_add(1);
                (node.stat.mzxid, node.stat.mtime) = (txn.zxid, txn.time);
                effects.events.push(node.trigger(path, Event::DataChanged));
                Ok(Response::Stat(node.stat))
            }
            Write::SetAcl { path, acl, version } => {
                validate(path)?;
                let acl = acl.resolve(&txn.users)?;
                check_version(self.permitted(path, ADMIN, &txn.users)?.stat.aversion, *version)?;
                let node = self.change(path, effects);
                node.acl = acl;
                node.stat.aversion = node.stat.aversion.wrapping_add(1);
                Ok(Response::Stat(node.stat))
            }
            Write::Delete { path, version } => {
                if !has_parent(path) || SYSTEM_NODES.contains(&path.as_str()) {
                    return Err(Code::BadArguments);
                }
                self.permitted(parent(path), DELETE, &txn.users)?;
                let node = self.node(path)?;
                check_version(node.stat.version, *version)?;
                if node.stat.children > 0 {
                    return Err(Code::NotEmpty);
                }
                self.remove(path, txn, effects);
                Ok(Response::Done)
            }
            Write::Check { path, version } => {
                validate(path)?;
                check_version(self.permitted(path, READ, &txn.users)?.stat.version, *version)?;
                Ok(Response::Done)
            }
        }
    }

    fn create(
        &mut self,
        path: &str,
        data: &Data,
        mode: Mode,
        acl: &Acl,
        txn: &Transaction,
        effects: &mut Effects,
    ) -> Result<Response, Code> {
        if !has_parent(path) {
            return Err(Code::BadArguments);
        }
        let acl = acl.resolve(&txn.users)?;
        let above = self.permitted(parent(path), CREATE, &txn.users)?;
        let path = match mode {
            Mode::PersistentSequential | Mode::EphemeralSequential => format!("{path}{:010}", above.created),
            _ => path.to_owned(),
        };
        validate(&path)?;
        if self.nodes.contains_key(&path) {
            return Err(Code::NodeExists);
        } else if above.stat.owner != 0 {
            return Err(Code::NoChildrenForEphemerals);
        } else if effects.full.is_some_and(|prefix| path.starts_with(prefix)) {
            return Err(Code::QuotaExceeded);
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
            data_length: data.bytes().len() as i32,
            ..Stat::default()
        };
        let node = Node { data: data.clone(), stat, is_container: mode == Mode::Container, acl, created: 0 };
        effects.events.push(node.trigger(&path, Event::Created));
        effects.before.push((path.clone(), self.replace(&path, Some(node))));
        self.count_child(&path, 1, txn, effects);
        Ok(Response::Created(path, stat))
    }

    fn remove(&mut self, path: &str, txn: &Transaction, effects: &mut Effects) {
        effects.events.push(self.nodes[path].trigger(path, Event::Deleted));
        effects.before.push((path.to_owned(), self.replace(path, None)));
        self.count_child(path, -1, txn, effects);
    }

    /// Stores or removes a node, and returns the previous one.
    fn replace(&mut self, path: &str, node: Option<Node>) -> Option<Node> {
        let ephemeral = |node: &Node| (node.stat.owner != 0).then(|| (node.stat.owner, path.to_owned()));
        let previous = self.nodes.remove(path);
        if let Some(entry) = previous.as_ref().and_then(ephemeral) {
            self.ephemerals.remove(&entry);
        }
        if let Some(node) = node {
            self.ephemerals.extend(ephemeral(&node));
            self.nodes.insert(path.to_owned(), node);
        }
        previous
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

    fn node(&self, path: &str) -> Result<&Node, Code> {
        self.nodes.get(path).ok_or(Code::NoNode)
    }

    fn permitted(&self, path: &str, permissions: i32, users: &[User]) -> Result<&Node, Code> {
        let node = self.node(path)?;
        if node.acl.allows(permissions, users) { Ok(node) } else { Err(Code::NoAuth) }
    }
}

impl Node {
    fn trigger(&self, path: &str, event: Event) -> Trigger {
        Trigger { path: path.to_owned(), event, acl: self.acl.clone() }
    }

    fn is_empty_container(&self) -> bool {
        self.is_container && self.created > 0 && self.stat.children == 0
    }
}

fn check_version(actual: i32, expected: Option<i32>) -> Result<(), Code> {
    if expected.is_none_or(|expected| expected == actual) { Ok(()) } else { Err(Code::BadVersion) }
}

/// Checks a path as `PathUtils.validatePath` does. Java sees characters beyond U+FFFF as surrogates, which it refuses.
fn validate(path: &str) -> Result<(), Code> {
    let is_forbidden = |c: char| c.is_control() || matches!(c, '\u{e000}'..='\u{f8ff}' | '\u{fff0}'..);
    let is_name = |name: &str| !matches!(name, "" | "." | "..") && !name.contains(is_forbidden);
    match path.strip_prefix('/') {
        Some(names) if names.is_empty() || names.split('/').all(is_name) => Ok(()),
        _ => Err(Code::BadArguments),
    }
}

/// The only check of a path that ZooKeeper makes before it looks up the parent.
fn has_parent(path: &str) -> bool {
    path.contains('/') && !path.contains('\0')
}

fn parent(path: &str) -> &str {
    &path[..path.rfind('/').unwrap_or(0).max(1)]
}
