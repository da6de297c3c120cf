//! The messages between a client and a server.

use std::fmt;

use crate::ensemble::acl::{Acl, Grant};

/// The default of `jute.maxbuffer`. A server closes the connection at a larger request.
pub const MAX_REQUEST: usize = 0xfffff;

/// A time or a duration in milliseconds.
pub type Millis = u64;
pub type SessionId = i64;
/// The number that the caller has given to a connection.
pub type ConnectionId = usize;
/// A `digest` identity of a connection: `name:hash`.
pub type User = String;

#[derive(Clone, Debug)]
pub enum ToServer {
    /// The handshake, which resumes `session` or opens a new one.
    Connect {
        session: Option<SessionId>,
        timeout: Millis,
        user: Option<User>,
    },
    Request {
        xid: i32,
        request: Request,
    },
    /// The client has closed the connection.
    Close,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ToClient {
    Connected {
        session: SessionId,
        timeout: Millis,
    },
    /// The session of the handshake has ended.
    Expired,
    Response {
        xid: i32,
        result: Result<Response, Code>,
    },
    Event {
        path: String,
        event: Event,
    },
    /// The server has closed the connection.
    Close,
}

#[derive(Clone, Debug)]
pub enum Request {
    Write(Write),
    Multi(Vec<Write>),
    Read {
        read: Read,
        watch: bool,
    },
    MultiRead(Vec<Read>),
    RemoveWatch(WatchKind, String),
    /// Fails unless the connection has one of these watches, and may remove them.
    CheckWatches {
        kinds: &'static [WatchKind],
        path: String,
        remove: bool,
    },
    /// Restores the watches of these reads after a reconnect. Those that missed a change after the zxid `since` fire at once.
    SetWatches {
        since: i64,
        reads: Vec<Read>,
    },
    Authenticate(User),
    Sync,
    Ping,
    CloseSession,
}

impl Request {
    /// Returns whether a quorum has to commit it.
    pub fn is_write(&self) -> bool {
        matches!(self, Request::Write(_) | Request::Multi(_) | Request::CloseSession)
    }

    /// Returns its size on the wire if it writes, and a lower bound of that otherwise.
    pub fn bytes(&self) -> usize {
        // A multi has one before each member and one at the end.
        const MULTI_HEADER: usize = 9;
        let acl_bytes = |acl: &Acl| {
            4 + acl.grants().iter().map(|grant| grant.scheme.len() + grant.id.len() + 12).sum::<usize>()
        };
        let bytes = |write: &Write| match write {
            Write::Create { path, data, acl, .. } => path.len() + data.bytes().len() + acl_bytes(acl) + 12,
            Write::Set { path, data, .. } => path.len() + data.bytes().len() + 12,
            Write::SetAcl { path, acl, .. } => path.len() + acl_bytes(acl) + 8,
            Write::Delete { path, .. } | Write::Check { path, .. } => path.len() + 8,
        };
        8 + match self {
            Request::Write(write) => bytes(write),
            Request::Multi(writes) => {
                MULTI_HEADER + writes.iter().map(|write| MULTI_HEADER + bytes(write)).sum::<usize>()
            }
            _ => 0,
        }
    }
}

#[derive(Clone, Debug)]
pub enum Write {
    Create { path: String, data: Data, mode: Mode, acl: Acl },
    Set { path: String, data: Data, version: Option<i32> },
    SetAcl { path: String, acl: Acl, version: Option<i32> },
    Delete { path: String, version: Option<i32> },
    Check { path: String, version: Option<i32> },
}

#[derive(Clone, Debug)]
pub enum Read {
    Exists(String),
    Data(String),
    Children(String),
    ChildrenAndStat(String),
    Acl(String),
}

impl Read {
    /// Returns the watch that it sets if it is asked to.
    pub fn watch(&self) -> (WatchKind, String) {
        match self {
            Read::Exists(path) | Read::Data(path) | Read::Acl(path) => (WatchKind::Data, path.clone()),
            Read::Children(path) | Read::ChildrenAndStat(path) => (WatchKind::Children, path.clone()),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Response {
    Done,
    Created(String, Stat),
    Stat(Stat),
    Data(Data, Stat),
    Children(Vec<String>),
    ChildrenAndStat(Vec<String>, Stat),
    Acl(Vec<Grant>, Stat),
    /// The results of all members, or the index and the error of the first that failed.
    Multi(Result<Vec<Response>, (usize, Code)>),
    MultiRead(Vec<Result<Response, Code>>),
}

/// An error, with its number on the wire.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Code {
    Unimplemented = -6,
    BadArguments = -8,
    NoNode = -101,
    NoAuth = -102,
    BadVersion = -103,
    NoChildrenForEphemerals = -108,
    NodeExists = -110,
    NotEmpty = -111,
    SessionExpired = -112,
    InvalidAcl = -114,
    AuthFailed = -115,
    SessionMoved = -118,
    NoWatcher = -121,
    QuotaExceeded = -125,
    Throttled = -127,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    Persistent,
    PersistentSequential,
    Ephemeral,
    EphemeralSequential,
    Container,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum WatchKind {
    Data,
    Children,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Event {
    Created,
    Deleted,
    DataChanged,
    ChildrenChanged,
}

impl Event {
    /// Returns the kinds of watches that it fires.
    pub fn fires(self) -> &'static [WatchKind] {
        match self {
            Event::Created | Event::DataChanged => &[WatchKind::Data],
            Event::ChildrenChanged => &[WatchKind::Children],
            Event::Deleted => &[WatchKind::Data, WatchKind::Children],
        }
    }
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub struct Stat {
    pub czxid: i64,
    pub mzxid: i64,
    pub pzxid: i64,
    pub ctime: i64,
    pub mtime: i64,
    pub version: i32,
    /// The number of children that were created or deleted.
    pub cversion: i32,
    /// The number of changes of the ACL.
    pub aversion: i32,
    pub data_length: i32,
    pub children: i32,
    /// The session of an ephemeral node, or 0.
    pub owner: SessionId,
}

impl fmt::Debug for Stat {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "czxid {} version {} mtime {}", self.czxid, self.version, self.mtime)
    }
}

/// The bytes of a node, which a history shows as text. ZooKeeper tells null from empty.
#[derive(Clone, PartialEq, Eq)]
pub struct Data(pub Option<Vec<u8>>);

impl Data {
    pub fn bytes(&self) -> &[u8] {
        self.0.as_deref().unwrap_or_default()
    }
}

impl Default for Data {
    fn default() -> Data {
        Data(Some(Vec::new()))
    }
}

impl From<&[u8]> for Data {
    fn from(bytes: &[u8]) -> Data {
        Data(Some(bytes.into()))
    }
}

impl fmt::Debug for Data {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.0 {
            Some(bytes) => write!(f, "\"{}\"", bytes.escape_ascii()),
            None => f.write_str("null"),
        }
    }
}
