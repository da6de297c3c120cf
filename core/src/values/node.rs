//! Writes plain bytes by the rules of `session/link/containers.rs`, for values and for the writes of guards.

use std::sync::Arc;

use crate::session::containers::{KEPT, Placeholder};
use crate::session::{Entry, Fault, Link, MultiFault, NodeMode, Refusal, Write, Written};

/// What was found at a path that is about to be written.
#[derive(Debug)]
pub(crate) struct Node<'a> {
    path: &'a str,
    kind: Kind,
    /// `None` if the node counts as missing, or was not read.
    pub(super) entry: Option<Entry>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Missing,
    Placeholder,
    Directory,
    /// It has the child [`KEPT`].
    Kept,
    Plain,
}

impl<'a> Node<'a> {
    /// Returns a node that is written exactly as the caller says.
    pub(crate) fn plain(path: &'a str) -> Node<'a> {
        Node { path, kind: Kind::Plain, entry: None }
    }

    /// Reads the node behind a fence.
    pub(super) async fn read(link: &Arc<Link>, path: &'a str) -> Result<Node<'a>, Fault> {
        let entry = match link.get_fenced(path).await {
            Err(Fault::Refused(Refusal::NoNode)) => {
                return Ok(Node { path, kind: Kind::Missing, entry: None });
            }
            entry => entry?,
        };
        let kind = if entry.is_placeholder() {
            return Ok(Node { path, kind: Kind::Placeholder, entry: None });
        } else if entry.children.count > 0 && link.next_number(&format!("{path}/{KEPT}")).await?.is_some() {
            Kind::Kept
        } else if entry.is_directory() && link.may_have_containers() {
            Kind::Directory
        } else {
            Kind::Plain
        };
        Ok(Node { path, kind, entry: Some(entry) })
    }

    /// Like [`read`](Node::read), for a write that needs no permission to read.
    pub(crate) async fn read_if_allowed(link: &Arc<Link>, path: &'a str) -> Result<Node<'a>, Fault> {
        match Node::read(link, path).await {
            Err(Fault::Refused(Refusal::NotAuthorized)) => Ok(Node::plain(path)),
            node => node,
        }
    }

    /// Applies a write to the node, in one transaction behind `checks`. Returns `false` if the node has to be read again first.
    pub(crate) async fn apply(
        &self,
        link: &Link,
        checks: &[Write<'_>],
        write: &Write<'_>,
    ) -> Result<bool, MultiFault> {
        let (kept, placeholder) = (format!("{}/{KEPT}", self.path), Placeholder::at(self.path));
        let keep = Write::Create { path: &kept, data: b"", mode: NodeMode::Persistent };
        let (before, after) = match (write, self.kind) {
            (Write::Create { .. }, Kind::Placeholder) => (placeholder.delete().to_vec(), vec![keep]),
            (Write::Set { .. }, Kind::Directory) => (vec![], vec![keep]),
            (Write::Set { .. }, Kind::Kept) => (vec![], vec![Write::Check { path: &kept }]),
            (Write::Delete { .. }, Kind::Kept) => {
                (vec![Write::Delete { path: &kept, version: None }], vec![])
            }
            (Write::Delete { .. }, Kind::Plain | Kind::Directory) if self.was_replaced(link).await? => {
                return Ok(false);
            }
            (Write::Set { .. } | Write::Delete { .. }, Kind::Missing | Kind::Placeholder) => {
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
        let outcome = match write {
            Write::Delete { .. } => link.delete_stored(self.path, self.may_be_container(), &writes).await,
            _ => match link.multi(&writes).await {
                Ok(written) => return self.keep_replacement(link, &kept, written.last()).await,
                Err(fault) => Err(fault),
            },
        };
        let Err(fault) = outcome else { return Ok(true) };
        let Some((refusal, member)) = fault.refusal().filter(|(_, member)| *member >= checks.len()) else {
            return Err(fault);
        };
        match (refusal, write) {
            (Refusal::NotEmpty, Write::Delete { .. })
                if member == own && self.delete_placeholders(link).await? =>
            {
                Ok(false)
            }
            (Refusal::NotEmpty, Write::Delete { .. }) => Err(fault),
            _ if member == own => Err(fault),
            (Refusal::NoNode | Refusal::NodeExists | Refusal::BadVersion | Refusal::NotEmpty, _) => Ok(false),
            // The ACL forbids children.
            (Refusal::NotAuthorized, Write::Set { .. }) => link.multi(&writes[..=own]).await.map(|_| true),
            _ => Err(fault),
        }
    }

    /// Returns whether a node that was read with children has been deleted since. [`read`](Node::read) looks for [`KEPT`] in a second
    /// request, and misses it if a delete comes in between. A second delete would then hit the placeholder that the first has left.
    async fn was_replaced(&self, link: &Link) -> Result<bool, MultiFault> {
        let Some(read) = self.entry.as_ref().filter(|read| read.children.count > 0) else { return Ok(false) };
        match link.get(self.path).await {
            Err(Fault::Refused(Refusal::NoNode | Refusal::NotAuthorized)) => Ok(true),
            now => Ok(now.map_err(MultiFault::whole)?.czxid != read.czxid),
        }
    }

    fn may_be_container(&self) -> bool {
        // A semaphore writes its number of permits into its directory, once, and lets the servers delete both.
        let is_semaphore = |node: &Entry| {
            node.version == 1 && matches!(node.data[..], [0, _, _, _]) && node.children.created() > 0
        };
        self.kind != Kind::Plain || self.entry.as_ref().is_some_and(is_semaphore)
    }

    /// Protects a directory that took the place of a plain node between the read and a set. Returns `false` if that came too late.
    async fn keep_replacement(
        &self,
        link: &Link,
        kept: &str,
        last: Option<&Written>,
    ) -> Result<bool, MultiFault> {
        if let (Some(Written::Set { czxid, children, .. }), Some(read)) = (last, &self.entry)
            && *czxid != read.czxid
            && children.created() > 0
        {
            return match link.create(kept, b"", NodeMode::Persistent).await {
                Err(Fault::Refused(Refusal::NoNode)) => Ok(false),
                Ok(_) | Err(Fault::Refused(_)) => Ok(true),
                Err(Fault::Unknown | Fault::Gone) => Err(MultiFault::whole(Fault::Unknown)),
            };
        }
        Ok(true)
    }

    /// Clears the way for a delete if all children count as missing. Returns whether they do.
    async fn delete_placeholders(&self, link: &Link) -> Result<bool, MultiFault> {
        let mut names = match link.children(self.path).await {
            Err(Fault::Refused(refusal)) => return Ok(refusal == Refusal::NoNode),
            names => names.map_err(MultiFault::whole)?,
        };
        // Only a node that is read before each attempt can be deleted with this child.
        names.retain(|name| name != KEPT || self.entry.is_none());
        link.delete_placeholders(self.path, &names).await.map_err(MultiFault::whole)
    }
}
