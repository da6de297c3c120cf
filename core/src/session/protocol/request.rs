//! The contents of requests and answers, in the terms of this crate.

use std::sync::Arc;

use super::acl::AclEntry;
use super::fault::Fault;

/// The kinds of nodes that recipes create.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum NodeMode {
    Persistent,
    Ephemeral,
    EphemeralSequential,
    /// The server deletes it some time after its last child is gone (from ZooKeeper 3.5.3).
    Container,
}

impl NodeMode {
    pub(crate) fn is_ephemeral(self) -> bool {
        matches!(self, NodeMode::Ephemeral | NodeMode::EphemeralSequential)
    }

    pub(crate) fn is_sequential(self) -> bool {
        self == NodeMode::EphemeralSequential
    }
}

/// A node that was created.
#[derive(Clone, Debug)]
pub(crate) struct Created {
    /// The full path, with the sequence number if there is one.
    pub(crate) path: Arc<str>,
    /// The number of the transaction that created the node.
    pub(crate) czxid: i64,
}

/// A node that was read.
#[derive(Clone, Debug)]
pub(crate) struct Entry {
    pub(crate) data: Vec<u8>,
    pub(crate) version: i32,
    pub(crate) czxid: i64,
    pub(crate) mzxid: i64,
    /// The time at which the node was created: milliseconds since 1970, by the server's clock.
    pub(crate) ctime: i64,
    /// The time of the node's last write: milliseconds since 1970, by the server's clock.
    pub(crate) mtime: i64,
    /// The session that an ephemeral node belongs to, or 0 for other nodes.
    pub(crate) owner: i64,
    /// The number of times that its ACL was set after its creation, which zkcoord never does.
    pub(crate) acl_version: i32,
    pub(crate) children: Children,
}

impl Entry {
    pub(crate) fn stat(&self) -> Stat {
        let Entry { version, czxid, mzxid, children, .. } = *self;
        Stat { version, czxid, mzxid, data_length: self.data.len(), children }
    }
}

/// The metadata of a node.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Stat {
    pub(crate) version: i32,
    pub(crate) czxid: i64,
    pub(crate) mzxid: i64,
    pub(crate) data_length: usize,
    pub(crate) children: Children,
}

/// What a node's Stat says about its children.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Children {
    /// The number of children now.
    pub(crate) count: usize,
    /// The number of children that have ever been deleted, modulo 2^31.
    pub(crate) deleted: u32,
    /// `true` if a child was created or deleted after the last write of the node itself.
    pub(crate) changed_last: bool,
    /// The zxid of the last creation or deletion of a child.
    pub(crate) pzxid: i64,
}

impl Children {
    /// Returns the number of children that have ever been created, modulo 2^31. This is also the next sequence number.
    pub(crate) fn created(self) -> u32 {
        self.deleted.wrapping_add(self.count as u32) & (u32::MAX >> 1)
    }
}

/// One member of a multi-read.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Read<'a> {
    Data(&'a str),
    Children(&'a str),
}

impl Read<'_> {
    /// Returns an upper bound for the encoded size of this read.
    pub(crate) fn bytes(&self) -> usize {
        let (Read::Data(path) | Read::Children(path)) = self;
        path.len() + 16
    }
}

/// The result of one member of a multi-read.
#[derive(Clone, Debug)]
pub(crate) enum Found {
    Entry(Entry),
    Children(Vec<String>),
}

impl Found {
    pub(crate) fn entry(self) -> Result<Entry, Fault> {
        if let Found::Entry(entry) = self { Ok(entry) } else { Err(Fault::Unknown) }
    }

    pub(crate) fn children(self) -> Result<Vec<String>, Fault> {
        if let Found::Children(names) = self { Ok(names) } else { Err(Fault::Unknown) }
    }
}

/// One member of a multi.
#[derive(Clone, Debug)]
pub(crate) enum Write<'a> {
    Create {
        path: &'a str,
        data: &'a [u8],
        mode: NodeMode,
    },
    /// Creates an empty container with this ACL, instead of the client's.
    CreateContainer {
        path: &'a str,
        acl: &'a [AclEntry],
    },
    Set {
        path: &'a str,
        data: &'a [u8],
        version: Option<i32>,
    },
    Delete {
        path: &'a str,
        version: Option<i32>,
    },
    /// Changes nothing. It is refused if the node does not exist.
    Check {
        path: &'a str,
    },
    /// Changes nothing. It is refused if the node does not exist, or is at another version.
    CheckVersion {
        path: &'a str,
        version: i32,
    },
}

impl Write<'_> {
    /// Returns an upper bound for the encoded size of this write.
    pub(crate) fn bytes(&self) -> usize {
        // An upper bound for everything but the path and the data. A create with an open or a creator ACL needs 53 bytes.
        const OVERHEAD_BYTES: usize = 64;
        match self {
            Write::Create { path, data, .. } | Write::Set { path, data, .. } => {
                path.len() + data.len() + OVERHEAD_BYTES
            }
            Write::CreateContainer { path, acl } => {
                let entries = acl.iter().map(|entry| entry.scheme.len() + entry.id.len() + 12);
                path.len() + entries.sum::<usize>() + OVERHEAD_BYTES
            }
            Write::Delete { path, .. } | Write::Check { path } | Write::CheckVersion { path, .. } => {
                path.len() + OVERHEAD_BYTES
            }
        }
    }
}

/// The result of one member of a multi that was applied.
#[derive(Clone, Debug)]
pub(crate) enum Written {
    /// A node was created.
    Created {
        path: String,
        /// Invalid before 3.7.2 and 3.8.2, like the rest of the Stat (ZOOKEEPER-4026).
        czxid: i64,
    },
    Set {
        version: i32,
        czxid: i64,
        mzxid: i64,
        /// The time at which it was applied: milliseconds since 1970, by the leader's clock.
        mtime: i64,
        children: Children,
    },
    Other,
}

impl Written {
    /// Returns the number of the transaction, if this is the outcome of a [`Write::Set`].
    pub(crate) fn mzxid(&self) -> Option<i64> {
        match self {
            Written::Set { mzxid, .. } => Some(*mzxid),
            Written::Created { .. } | Written::Other => None,
        }
    }
}
