//! A ledger's node as last seen.

use std::sync::Arc;

use super::Model;
use super::fairness::Fairness;
use super::queue::QueueMemory;
use crate::session::{Children, Entry, Write, Written};
use crate::util::time::BootInstant;

/// The node as last seen, with its decoded content.
#[derive(Clone, Debug)]
pub(super) enum Node<M: Model> {
    Absent,
    Present {
        state: M::State,
        version: i32,
        /// The zxid that created the node, which changes if the node is deleted and recreated. `None` right after this client
        /// created the node, because older servers do not report it then (see [`Written::Created`]).
        czxid: Option<i64>,
        /// The node's child counts. `None` right after this client created the node, or if the response to its write was lost.
        children: Option<Children>,
        /// The node was empty when it was read, so it may be a container, which the server deletes after its last child.
        may_be_container: bool,
        /// The version of the node's ACL when it was last read.
        acl_version: i32,
    },
}

/// The path and the last known version of this client's dedupe record. Another client writes the record only to serve a request
/// (`queue.rs`).
#[derive(Debug)]
pub(super) struct DedupeRecord {
    pub(super) path: Arc<str>,
    /// `None` if the record is not known to exist.
    pub(super) version: Option<i32>,
    /// Cleared once the queue has failed this client.
    pub(super) may_post: bool,
}

/// What the writer remembers between writes.
#[derive(Debug)]
pub(super) struct WriterMemory<M: Model> {
    pub(super) node: Option<Node<M>>,
    /// The dedupe record, or `None` if no name has been chosen for it yet.
    pub(super) dedupe: Option<DedupeRecord>,
    /// The sequence number of the latest write. Each write stores its number in the dedupe record.
    pub(super) number: u64,
    pub(super) fairness: Fairness,
    pub(super) queue: QueueMemory,
    /// The value of `Supervisor::rollbacks` when `node` was cached. If it has changed, the servers may have been restored from
    /// a backup.
    pub(super) rollbacks: u64,
}

impl<M: Model> Default for WriterMemory<M> {
    fn default() -> WriterMemory<M> {
        WriterMemory {
            node: None,
            dedupe: None,
            number: 0,
            fairness: Fairness::default(),
            queue: QueueMemory::default(),
            rollbacks: 0,
        }
    }
}

impl<M: Model> WriterMemory<M> {
    /// Remembers the node as it was just read or written.
    pub(super) fn cache_node(&mut self, node: Node<M>) {
        if let Some(children) = node.children() {
            self.fairness.observe_children(children, BootInstant::now());
        }
        self.node = Some(node);
    }

    /// Returns the version of the dedupe record, if the record is known to exist.
    pub(super) fn dedupe_version(&self) -> Option<i32> {
        self.dedupe.as_ref()?.version
    }

    pub(super) fn dedupe_path(&self) -> Option<Arc<str>> {
        Some(self.dedupe.as_ref()?.path.clone())
    }

    /// Notes the version of the dedupe record; `None` if the record is not known to exist.
    pub(super) fn set_dedupe_version(&mut self, version: Option<i32>) {
        if let Some(dedupe) = &mut self.dedupe {
            dedupe.version = version;
        }
    }

    /// Returns whether the client has a record with which it may post.
    pub(super) fn may_post(&self) -> bool {
        self.dedupe.as_ref().is_some_and(|dedupe| dedupe.may_post && dedupe.version.is_some())
    }

    /// Makes the client write directly until it has a new record.
    pub(super) fn forbid_posts(&mut self) {
        if let Some(dedupe) = &mut self.dedupe {
            dedupe.may_post = false;
        }
    }

    /// Updates the version of the dedupe record from the response to a multi, whose last member wrote the record.
    pub(super) fn note_written(&mut self, written: &[Written]) {
        self.set_dedupe_version(match written.last() {
            Some(Written::Set { version, .. }) => Some(*version),
            Some(Written::Created { .. }) => Some(0),
            Some(Written::Other) | None => None,
        });
    }
}

/// Returns the writes that set `data` only if the node is at `version`. Returns `None` for version -1, which cannot be checked
/// because ZooKeeper reads it as "any version".
///
/// Versions wrap around, and a server without ZOOKEEPER-4743 does not skip -1. So at version -2 this adds a second write, which
/// moves the node past -1 in the same transaction.
pub(crate) fn conditional_writes<'a>(path: &'a str, data: &'a [u8], version: i32) -> Option<Vec<Write<'a>>> {
    let write = |version| Write::Set { path, data, version };
    match version {
        -1 => None,
        -2 => Some(vec![write(Some(-2)), write(None)]),
        version => Some(vec![write(Some(version))]),
    }
}

impl<M: Model> Node<M> {
    /// Returns a node that was read, with its decoded content.
    pub(super) fn read(state: M::State, entry: &Entry) -> Node<M> {
        let Entry { version, czxid, children, acl_version, .. } = *entry;
        let may_be_container = entry.data.is_empty();
        Node::Present {
            state,
            version,
            czxid: Some(czxid),
            children: Some(children),
            may_be_container,
            acl_version,
        }
    }

    /// Returns whether `entry` is this node, rather than one that has replaced it.
    pub(super) fn is_same_node(&self, entry: &Entry) -> bool {
        matches!(self, Node::Present { czxid, .. } if *czxid == Some(entry.czxid))
    }

    pub(super) fn may_be_container(&self) -> bool {
        matches!(self, Node::Present { may_be_container: true, .. })
    }

    /// Returns the version of the node, unless the node is absent.
    pub(super) fn version(&self) -> Option<i32> {
        match self {
            Node::Absent => None,
            Node::Present { version, .. } => Some(*version),
        }
    }

    pub(super) fn acl_version(&self) -> i32 {
        match self {
            Node::Absent => 0,
            Node::Present { acl_version, .. } => *acl_version,
        }
    }

    /// Returns the children of the node, if they are known.
    pub(super) fn children(&self) -> Option<Children> {
        match self {
            Node::Absent => None,
            Node::Present { children, .. } => *children,
        }
    }

    /// Returns what the node looks like after `state` was successfully written on top of `self`. `written` is the server's
    /// response to that write, and is empty if the response was lost.
    pub(super) fn after_write(&self, state: M::State, written: &[Written]) -> Node<M> {
        let answered = written.iter().rev().find_map(|written| match written {
            Written::Set { version, czxid, children, .. } => Some((*version, *czxid, *children)),
            _ => None,
        });
        let (version, czxid, children) = match (answered, self) {
            (Some((version, czxid, children)), _) => (version, Some(czxid), Some(children)),
            (None, Node::Absent) => (0, None, None),
            (None, Node::Present { version: -2, czxid, .. }) => (0, *czxid, None),
            (None, Node::Present { version, czxid, .. }) => (version.wrapping_add(1), *czxid, None),
        };
        Node::Present {
            state,
            version,
            czxid,
            children,
            may_be_container: false,
            acl_version: self.acl_version(),
        }
    }

    /// Returns whether it is known that no child of this node has ever been deleted.
    pub(super) fn has_no_deleted_children(&self) -> bool {
        self.children().is_some_and(|children| children.deleted == 0)
    }

    /// Returns whether this node proves that nothing was written since `before`.
    pub(super) fn is_unchanged_since(&self, before: &Node<M>) -> bool {
        match (self, before) {
            (Node::Absent, Node::Absent) => true,
            (
                Node::Present { version, czxid: Some(czxid), .. },
                Node::Present { version: version_before, czxid: Some(czxid_before), .. },
            ) => version == version_before && czxid == czxid_before,
            _ => false,
        }
    }

    /// Returns whether exactly one write was made since `before`.
    pub(super) fn is_one_write_after(&self, before: &Node<M>) -> bool {
        match (self, before) {
            (
                Node::Present { version, czxid: Some(czxid), .. },
                Node::Present { version: version_before, czxid: Some(czxid_before), .. },
            ) => *version == version_before.wrapping_add(1) && czxid == czxid_before,
            _ => false,
        }
    }
}
