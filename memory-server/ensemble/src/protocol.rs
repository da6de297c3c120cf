//! The messages between a client and a server.

use std::fmt;

/// A time or a duration in milliseconds.
pub type Millis = u64;
pub type SessionId = i64;
/// The number that the caller has given to a connection.
pub type ConnectionId = usize;
/// The identity as which a connection is authenticated.
pub type User = u32;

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
    Read { read: Read, watch: bool },
    MultiRead(Vec<Read>),
    RemoveWatch(WatchKind, String),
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
        let bytes = |write: &Write| match write {
            Write::Create { path, data, acl, .. } => {
                let acl = match acl {
                    Acl::Open => 27,
                    Acl::Creator => 20,
                    Acl::Read => 43,
                };
                path.len() + data.0.len() + acl + 12
            }
            Write::Set { path, data, .. } => path.len() + data.0.len() + 12,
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
    Delete { path: String, version: Option<i32> },
    Check { path: String, version: Option<i32> },
}

#[derive(Clone, Debug)]
pub enum Read {
    Exists(String),
    Data(String),
    Children(String),
}

impl Read {
    /// Returns the watch that it sets if it is asked to.
    pub fn watch(&self) -> (WatchKind, String) {
        match self {
            Read::Exists(path) | Read::Data(path) => (WatchKind::Data, path.clone()),
            Read::Children(path) => (WatchKind::Children, path.clone()),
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
    /// The results of all members, or the index and the error of the first that failed.
    Multi(Result<Vec<Response>, (usize, Code)>),
    MultiRead(Vec<Result<Response, Code>>),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Code {
    NoNode,
    NodeExists,
    NotEmpty,
    BadVersion,
    NoAuth,
    InvalidAcl,
    NoChildrenForEphemerals,
    NoWatcher,
    SessionExpired,
    SessionMoved,
    Throttled,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    Persistent,
    PersistentSequential,
    Ephemeral,
    EphemeralSequential,
    Container,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Acl {
    Open,
    /// Only the creator may do anything.
    Creator,
    /// Others may read.
    Read,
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
    pub children: i32,
    /// The session of an ephemeral node, or 0.
    pub owner: SessionId,
}

impl fmt::Debug for Stat {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "czxid {} version {} mtime {}", self.czxid, self.version, self.mtime)
    }
}

/// The bytes of a node, which a history shows as text.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Data(pub Vec<u8>);

impl fmt::Debug for Data {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "\"{}\"", self.0.escape_ascii())
    }
}
