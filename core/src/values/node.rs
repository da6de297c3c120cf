//! Writes plain bytes by the rules of `session/link/containers.rs`, for values and for the writes of guards.

use std::sync::Arc;

use futures_util::future::{OptionFuture, join, join3};

use crate::session::containers::{KEPT, Placeholder};
use crate::session::{Fault, Link, MultiFault, NodeAcl, NodeMode, Refusal, Stat, Write, Written};

/// Explains [`Attempt::Unmarked`].
pub(crate) const UNMARKED: &str =
    "it may be a container, and it or the session ended before its data was protected";

/// What was found at a path that is about to be written.
#[derive(Debug)]
pub(crate) struct Node<'a> {
    path: &'a str,
    kind: Kind,
    /// `None` if the node is missing, or was not read.
    found: Option<NodeAcl>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Unread,
    Missing,
    Placeholder,
    /// Its data needs the child [`KEPT`].
    Directory,
    /// It has that child.
    Kept,
    Plain,
}

/// The outcome of a write that has not failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Attempt {
    Applied,
    /// The write was not applied, because the node has changed since it was read.
    ReadAgain,
    /// The write was applied, but the servers may delete the data or have done so.
    Unmarked,
}

impl<'a> Node<'a> {
    pub(crate) fn unread(path: &'a str) -> Node<'a> {
        Node { path, kind: Kind::Unread, found: None }
    }

    /// Reads the node behind a fence, without its data.
    pub(super) async fn read(link: &Arc<Link>, path: &'a str) -> Result<Node<'a>, Fault> {
        let (fenced, mut found) = join(link.send_fence().await.answer(), link.acl(path)).await;
        fenced?;
        let mut marker = Ok(None);
        if found.as_ref().is_ok_and(|found| found.stat.children.count > 0) {
            // The node is read again, because a missing marker may have been deleted with it.
            (marker, found) = join(link.next_number(&format!("{path}/{KEPT}")), link.acl(path)).await;
        }
        let found = match found {
            Err(Fault::Refused(Refusal::NoNode)) => {
                return Ok(Node { path, kind: Kind::Missing, found: None });
            }
            found => found?,
        };
        let kind = if found.stat.is_placeholder() {
            Kind::Placeholder
        } else if marker?.is_some() {
            Kind::Kept
        } else if found.needs_marker() && link.may_have_containers() {
            Kind::Directory
        } else {
            Kind::Plain
        };
        Ok(Node { path, kind, found: Some(found) })
    }

    /// Like [`read`](Node::read), for a write that needs no permission to read.
    pub(crate) async fn read_if_allowed(link: &Arc<Link>, path: &'a str) -> Result<Node<'a>, Fault> {
        match Node::read(link, path).await {
            Err(Fault::Refused(Refusal::NotAuthorized)) => Ok(Node::unread(path)),
            node => node,
        }
    }

    /// Returns `None` if the node counts as missing, or was not read.
    pub(crate) fn stat(&self) -> Option<Stat> {
        self.found.as_ref().map(|found| found.stat).filter(|_| !self.is_placeholder())
    }

    pub(crate) fn is_placeholder(&self) -> bool {
        self.kind == Kind::Placeholder
    }

    /// Returns whether the first transaction of [`apply`](Node::apply) is expected to decide the outcome.
    pub(crate) fn is_plain(&self) -> bool {
        let has_children = self.stat().is_some_and(|stat| stat.children.count > 0);
        !(has_children || self.is_placeholder() || self.kind == Kind::Kept || self.is_labelled())
    }

    /// Predicts the node after pending sets and deletes, which may empty it. Returns `None` if it might then need more than a plain delete.
    pub(crate) fn after(mut self, is_written: bool, writes_to_children: usize) -> Option<Node<'a>> {
        let children = &mut self.found.as_mut()?.stat.children;
        // The read may fall between a pending set and its marker, when a directory no longer looks like one.
        let may_get_marker = is_written && children.created() > 0;
        children.count = children.count.saturating_sub(writes_to_children);
        (self.is_plain() && !may_get_marker).then_some(self)
    }

    pub(crate) fn is_labelled(&self) -> bool {
        self.found.as_ref().is_some_and(NodeAcl::is_labelled)
    }

    /// Applies a write to the node, in one transaction behind `checks`, which the first poll sends.
    pub(crate) async fn apply(
        &self,
        link: &Link,
        checks: &[Write<'_>],
        write: &Write<'_>,
    ) -> Result<Attempt, MultiFault> {
        let (kept, placeholder) = (format!("{}/{KEPT}", self.path), Placeholder::at(self.path));
        let keep = Write::Create { path: &kept, data: b"", mode: NodeMode::Persistent };
        let (before, after) = match (write, self.kind) {
            (Write::Create { .. }, Kind::Placeholder) => (placeholder.delete().to_vec(), vec![keep]),
            (Write::Set { .. }, Kind::Directory) => (vec![], vec![keep]),
            (Write::Set { .. }, Kind::Kept) => (vec![], vec![Write::Check { path: &kept }]),
            (Write::Delete { .. }, Kind::Kept) => {
                (vec![Write::Delete { path: &kept, version: None }], vec![])
            }
            (Write::Delete { .. }, Kind::Missing | Kind::Placeholder) => {
                link.multi(checks).await?;
                return Err(MultiFault {
                    fault: Fault::Refused(Refusal::NoNode),
                    member: Some(checks.len()),
                });
            }
            _ => (vec![], vec![]),
        };
        let mut writes = [checks, &before, std::slice::from_ref(write), &after].concat();
        let own = checks.len() + before.len();
        if let Write::Create { mode, .. } = &mut writes[own]
            && self.is_placeholder()
            && self.is_labelled()
        {
            *mode = NodeMode::Labelled;
        }
        let outcome = match write {
            Write::Delete { .. } => link.delete_stored(self.path, self.found.as_ref(), &writes).await,
            Write::Set { .. } if after.is_empty() && link.may_have_containers() => {
                return self.set_then_mark(link, &writes).await;
            }
            _ => link.multi(&writes).await.map(drop),
        };
        let Err(fault) = outcome else { return Ok(Attempt::Applied) };
        let Some((refusal, member)) = fault.refusal().filter(|(_, member)| *member >= checks.len()) else {
            return Err(fault);
        };
        match (refusal, write) {
            (Refusal::NotEmpty, Write::Delete { .. })
                if member == own && self.delete_placeholders(link).await? =>
            {
                Ok(Attempt::ReadAgain)
            }
            (Refusal::NotEmpty, Write::Delete { .. }) => Err(fault),
            _ if member == own => Err(fault),
            (Refusal::NoNode | Refusal::NodeExists | Refusal::BadVersion | Refusal::NotEmpty, _) => {
                Ok(Attempt::ReadAgain)
            }
            // The ACL forbids children.
            (Refusal::NotAuthorized, Write::Set { .. }) => {
                link.multi(&writes[..=own]).await.map(|_| Attempt::Applied)
            }
            _ => Err(fault),
        }
    }

    /// Applies `writes`, which end with a set, and then adds the marker if the node turns out to need one.
    async fn set_then_mark(&self, link: &Link, writes: &[Write<'_>]) -> Result<Attempt, MultiFault> {
        let read = OptionFuture::from(self.found.is_none().then(|| link.acl(self.path)));
        let kept = format!("{}/{KEPT}", self.path);
        let marker = OptionFuture::from(self.found.is_none().then(|| link.next_number(&kept)));
        let (read, marker, written) = join3(read, marker, link.multi(writes)).await;
        let Some(&Written::Set { version, czxid, children, .. }) = written?.last() else {
            return Ok(Attempt::Applied);
        };
        if children.created() == 0 || matches!(read, Some(Err(Fault::Refused(Refusal::NotAuthorized)))) {
            return Ok(Attempt::Applied);
        }
        let read = read.and_then(Result::ok);
        // Marking it again would fail a write that has succeeded, if another client deletes the node in response.
        if matches!(marker, Some(Ok(Some(_)))) && read.as_ref().is_some_and(|it| it.stat.czxid == czxid) {
            return Ok(Attempt::Applied);
        }
        let mut is_unlabelled = false;
        let protect = async {
            let reread;
            // A lagging server may have shown an earlier node at the path, or none.
            let found = match read.as_ref().or(self.found.as_ref()).filter(|it| it.stat.czxid == czxid) {
                Some(found) => found,
                None => {
                    reread = self.read_same(link, czxid).await?;
                    &reread
                }
            };
            is_unlabelled = !found.is_labelled();
            // A read that was repeated or throttled cannot show whether the node was empty.
            let was_unwritten =
                if found.stat.version < version { found.stat.is_unwritten() } else { version == 1 };
            let needs_marker = found.is_labelled() || was_unwritten;
            if needs_marker { self.mark(link, czxid, version).await } else { Ok(()) }
        };
        let Err(fault) = protect.await else { return Ok(Attempt::Applied) };
        match fault {
            // The data is gone with its container, or soon will be.
            Fault::Refused(Refusal::NoNode | Refusal::Quota) if !is_unlabelled => {
                Err(MultiFault { fault, member: Some(writes.len() - 1) })
            }
            // A node that is probably persistent must stay writable where it can get no child.
            Fault::Refused(Refusal::NotAuthorized | Refusal::Quota) => Ok(Attempt::Applied),
            Fault::Refused(_) | Fault::Gone => Ok(Attempt::Unmarked),
            Fault::Unknown => Err(MultiFault::whole(fault)),
        }
    }

    /// Reads the node that the transaction `czxid` created. One that has replaced it counts as missing.
    async fn read_same(&self, link: &Link, czxid: i64) -> Result<NodeAcl, Fault> {
        let found = link.acl(self.path).await?;
        if found.stat.czxid == czxid { Ok(found) } else { Err(Fault::Refused(Refusal::NoNode)) }
    }

    /// Adds the marker to the node that was just written.
    async fn mark(&self, link: &Link, czxid: i64, version: i32) -> Result<(), Fault> {
        let kept = format!("{}/{KEPT}", self.path);
        // Without the check, the marker could turn the placeholder of a concurrent delete into an empty value.
        let mut writes = vec![
            Write::Create { path: &kept, data: b"", mode: NodeMode::Persistent },
            Write::CheckVersion { path: self.path, version },
        ];
        loop {
            let (marked, same) = join(link.multi(&writes), self.read_same(link, czxid)).await;
            same?;
            match marked.map_err(|refused| refused.fault) {
                Ok(_) | Err(Fault::Refused(Refusal::NodeExists)) => return Ok(()),
                // A stream of writes would fail every check.
                Err(Fault::Refused(Refusal::BadVersion)) if writes.len() > 1 => writes.truncate(1),
                Err(fault) => return Err(fault),
            }
        }
    }

    /// Clears the way for a delete if all children count as missing. Returns whether they do.
    async fn delete_placeholders(&self, link: &Link) -> Result<bool, MultiFault> {
        let mut names = match link.children(self.path).await {
            Err(Fault::Refused(refusal)) => return Ok(refusal == Refusal::NoNode),
            names => names.map_err(MultiFault::whole)?,
        };
        // Only a node that is read before each attempt can be deleted with this child.
        names.retain(|name| name != KEPT || self.found.is_none());
        link.delete_placeholders(self.path, &names).await.map_err(MultiFault::whole)
    }
}
