//! Writes plain bytes to a node, for values and for guarded writes. The servers delete a childless container even if it has data,
//! so a node that may be a container also gets a *marker* child, [`MARKER_CHILD`] (`session/link/containers.rs`).

use std::sync::Arc;

use futures_util::future::{OptionFuture, join};

use crate::session::containers::MARKER_CHILD;
use crate::session::{Fault, Link, MultiFault, NodeMode, Refusal, Stat, Write, Written};

/// The reason that an error gives for [`Attempt::Unmarked`].
pub(crate) const UNMARKED: &str =
    "it may be a container, and it or the session ended before its data was protected";

/// What was found at a path that is about to be written.
#[derive(Debug)]
pub(crate) struct Node<'a> {
    path: &'a str,
    kind: Kind,
    /// `None` if the node is missing, or was not read.
    found: Option<Stat>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Unread,
    Missing,
    /// The node may be a container, so a write must add the marker child [`MARKER_CHILD`] to stop the servers from deleting it.
    Directory,
    /// The node already has the marker child.
    Kept,
    Plain,
}

/// The outcome of a write that has not failed.
#[derive(Debug)]
pub(crate) enum Attempt {
    Applied,
    /// The write was refused, because the node has changed since it was read.
    ReadAgain(Refusal),
    /// The write was applied, but the marker child could not be added. The servers may delete the node, or may already have done
    /// so.
    Unmarked,
}

impl<'a> Node<'a> {
    pub(crate) fn unread(path: &'a str) -> Node<'a> {
        Node { path, kind: Kind::Unread, found: None }
    }

    /// Reads the node behind a quorum sync, without its data.
    pub(super) async fn read(link: &Arc<Link>, path: &'a str) -> Result<Node<'a>, Fault> {
        let (quorum_synced, mut found) = join(link.send_quorum_sync().await.answer(), link.acl(path)).await;
        quorum_synced?;
        let mut marker = Ok(None);
        if found.as_ref().is_ok_and(|found| found.stat.children.count > 0) {
            // Look for the marker child, and then read the node again. If the marker is missing, the whole node may have been
            // deleted since the first read.
            (marker, found) = join(link.next_number(&format!("{path}/{MARKER_CHILD}")), link.acl(path)).await;
        }
        let found = match found {
            Err(Fault::Refused(Refusal::NoNode)) => {
                return Ok(Node { path, kind: Kind::Missing, found: None });
            }
            found => found?.stat,
        };
        let kind = if marker?.is_some() {
            Kind::Kept
        } else if found.is_directory() {
            Kind::Directory
        } else {
            Kind::Plain
        };
        Ok(Node { path, kind, found: Some(found) })
    }

    /// Like [`read`](Node::read), but returns an unread node if an ACL forbids reading, because the write may still be allowed.
    pub(crate) async fn read_if_allowed(link: &Arc<Link>, path: &'a str) -> Result<Node<'a>, Fault> {
        match Node::read(link, path).await {
            Err(Fault::Refused(Refusal::NotAuthorized)) => Ok(Node::unread(path)),
            node => node,
        }
    }

    /// Returns `None` if the node is missing, or was not read.
    pub(crate) fn stat(&self) -> Option<Stat> {
        self.found
    }

    /// Returns whether [`apply`](Node::apply) should need only one transaction: the node has no children other than its marker.
    pub(crate) fn is_plain(&self) -> bool {
        let markers = usize::from(self.kind == Kind::Kept);
        self.found.is_none_or(|stat| stat.children.count <= markers)
    }

    /// Predicts the node's state after the guard's pending writes, assuming that each write to a child deletes it. `is_written`
    /// tells whether a pending write targets the node itself. Returns `None` if a single transaction might not be enough to
    /// delete the node then.
    pub(crate) fn after(mut self, is_written: bool, writes_to_children: usize) -> Option<Node<'a>> {
        let children = &mut self.found.as_mut()?.children;
        // Assume that a pending set will add a marker child, even if the node already has data. The read may have run after the
        // set but before the marker's creation.
        let may_get_marker = is_written && children.created() > 0 && self.kind != Kind::Kept;
        children.count = children.count.saturating_sub(writes_to_children);
        (self.is_plain() && !may_get_marker).then_some(self)
    }

    /// Applies `write` to the node, in one transaction that begins with `checks`. The transaction is sent when the future is
    /// first polled.
    pub(crate) async fn apply(
        &self,
        link: &Link,
        checks: &[Write<'_>],
        write: &Write<'_>,
    ) -> Result<Attempt, MultiFault> {
        let kept = format!("{}/{MARKER_CHILD}", self.path);
        let keep = Write::Create { path: &kept, data: b"", mode: NodeMode::Persistent };
        let (before, after) = match (write, self.kind) {
            (Write::Create { path, data, .. }, _) if link.create_needs_marker(path, data) => {
                (vec![], vec![keep])
            }
            (Write::Set { .. }, Kind::Directory) => (vec![], vec![keep]),
            (Write::Set { .. }, Kind::Kept) => (vec![], vec![Write::Check { path: &kept }]),
            (Write::Delete { .. }, Kind::Kept) => {
                (vec![Write::Delete { path: &kept, version: None }], vec![])
            }
            (Write::Delete { .. }, Kind::Missing) => {
                link.multi(checks).await?;
                return Err(MultiFault {
                    fault: Fault::Refused(Refusal::NoNode),
                    member: Some(checks.len()),
                });
            }
            _ => (vec![], vec![]),
        };
        let writes = [checks, &before, std::slice::from_ref(write), &after].concat();
        let own = checks.len() + before.len();
        match (write, self.kind) {
            (Write::Delete { .. }, Kind::Directory | Kind::Kept) => link.note_directory_delete(self.path),
            (Write::Set { .. }, _) if after.is_empty() => {
                return self.set_then_mark(link, &writes).await;
            }
            _ => {}
        }
        let Err(fault) = link.multi(&writes).await else { return Ok(Attempt::Applied) };
        let Some((refusal, member)) = fault.refusal().filter(|(_, member)| *member >= checks.len()) else {
            return Err(fault);
        };
        match (refusal, write) {
            (Refusal::NotEmpty, Write::Delete { .. })
                if member == own && self.has_become_childless(link).await? =>
            {
                Ok(Attempt::ReadAgain(refusal.clone()))
            }
            (Refusal::NotEmpty, Write::Delete { .. }) => Err(fault),
            _ if member == own => Err(fault),
            (Refusal::NoNode | Refusal::NodeExists | Refusal::BadVersion | Refusal::NotEmpty, _) => {
                Ok(Attempt::ReadAgain(refusal.clone()))
            }
            // If the ACL forbids children, write the data without the marker.
            (Refusal::NotAuthorized, Write::Set { .. }) => {
                link.multi(&writes[..=own]).await.map(|_| Attempt::Applied)
            }
            _ => Err(fault),
        }
    }

    /// Applies `writes`, which end with a set, and then adds the marker if the node turns out to need one.
    async fn set_then_mark(&self, link: &Link, writes: &[Write<'_>]) -> Result<Attempt, MultiFault> {
        let read = OptionFuture::from(self.found.is_none().then(|| link.acl(self.path)));
        let (read, written) = join(read, link.multi(writes)).await;
        let Some(&Written::Set { version, czxid, children, .. }) = written?.last() else {
            return Ok(Attempt::Applied);
        };
        if children.created() == 0 || matches!(read, Some(Err(Fault::Refused(Refusal::NotAuthorized)))) {
            return Ok(Attempt::Applied);
        }
        // The node needs a marker only if it had never been written before. Trust the read for that only if it shows the same
        // node before this write, which a lagging or repeated read may not. Otherwise go by the new version.
        let was_unwritten = match read.and_then(Result::ok).map(|read| read.stat).or(self.found) {
            Some(before) if before.czxid == czxid && before.version < version => before.is_unwritten(),
            _ => version == 1,
        };
        if !was_unwritten {
            return Ok(Attempt::Applied);
        }
        match self.mark(link, czxid, version).await {
            // Accept the write without a marker if an ACL or a quota forbids one, because the node may be persistent and must
            // stay writable.
            Ok(()) | Err(Fault::Refused(Refusal::NotAuthorized | Refusal::Quota)) => Ok(Attempt::Applied),
            Err(Fault::Refused(_) | Fault::Gone) => Ok(Attempt::Unmarked),
            Err(Fault::Unknown) => Err(MultiFault::whole(Fault::Unknown)),
        }
    }

    /// Adds the marker to the node that was just written.
    async fn mark(&self, link: &Link, czxid: i64, version: i32) -> Result<(), Fault> {
        let kept = format!("{}/{MARKER_CHILD}", self.path);
        // Check the version too, or the marker could be added to a directory that has replaced the node.
        let mut writes = vec![
            Write::Create { path: &kept, data: b"", mode: NodeMode::Persistent },
            Write::CheckVersion { path: self.path, version },
        ];
        loop {
            let (marked, found) = join(link.multi(&writes), link.acl(self.path)).await;
            if found?.stat.czxid != czxid {
                return Err(Fault::Refused(Refusal::NoNode));
            }
            match marked.map_err(|refused| refused.fault) {
                Ok(_) | Err(Fault::Refused(Refusal::NodeExists)) => return Ok(()),
                // Retry without the version check, which could fail forever while other clients keep writing the node.
                Err(Fault::Refused(Refusal::BadVersion)) if writes.len() > 1 => writes.truncate(1),
                Err(fault) => return Err(fault),
            }
        }
    }

    /// Returns whether the children that made a delete fail are gone, so that it is worth another attempt.
    async fn has_become_childless(&self, link: &Link) -> Result<bool, MultiFault> {
        let names = match link.children(self.path).await {
            Err(Fault::Refused(refusal)) => return Ok(refusal == Refusal::NoNode),
            names => names.map_err(MultiFault::whole)?,
        };
        // Ignore the marker child if the node is readable, because the next attempt will find the marker and delete it too. For
        // an unread node it would not, so the marker counts as a real child.
        Ok(names.iter().all(|name| name == MARKER_CHILD && self.found.is_some()))
    }
}
