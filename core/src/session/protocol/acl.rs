//! The permissions of the nodes that a client creates.

use super::Stat;
use crate::error::{Error, Result};

/// The access control list of the nodes that a client creates.
///
/// # Examples
/// ```no_run
/// use zkcoord::{Acl, Client};
///
/// # async fn example() -> zkcoord::Result<()> {
/// let client = Client::builder("zk1:2181/app").auth("digest", "app:secret").acl(Acl::Creator).connect().await?;
/// # Ok(()) }
/// ```
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Acl {
    /// Every client may do everything. This is the default of ZooKeeper and of Curator.
    #[default]
    Open,
    /// Only clients that are authenticated like the creator may do anything.
    Creator,
    /// Clients that are authenticated like the creator may do everything, all others may read. To wait for a lock, a client
    /// only needs to read the nodes of the others.
    Read,
}

impl Acl {
    /// Returns the ACL that has this name in the bindings: `open`, `creator` or `read`.
    ///
    /// # Errors
    /// `INVALID_ARGUMENT` for any other name.
    ///
    /// # Examples
    /// ```
    /// use zkcoord::{Acl, ErrorCode};
    ///
    /// assert_eq!(Acl::from_name("creator").unwrap(), Acl::Creator);
    /// assert_eq!(Acl::from_name("nobody").unwrap_err().code(), ErrorCode::InvalidArgument);
    /// ```
    pub fn from_name(name: &str) -> Result<Acl> {
        match name {
            "open" => Ok(Acl::Open),
            "creator" => Ok(Acl::Creator),
            "read" => Ok(Acl::Read),
            _ => Err(Error::invalid_argument("acl", name, "must be \"open\", \"creator\" or \"read\"")),
        }
    }
}

/// The ACL of an existing node, and the metadata that comes with it.
#[derive(Debug)]
pub(crate) struct NodeAcl {
    pub(crate) entries: Vec<AclEntry>,
    /// The number of times that the ACL was set after the node was created, which zkcoord never does.
    pub(crate) version: i32,
    pub(crate) stat: Stat,
}

impl NodeAcl {
    /// Returns whether an entry duplicates another one, but without permissions. Release 0.1.3 labelled its containers that way.
    pub(crate) fn is_legacy_container_label(&self, entry: &AclEntry) -> bool {
        let is_original =
            |it: &AclEntry| it.permissions != 0 && it.scheme == entry.scheme && it.id == entry.id;
        entry.permissions == 0 && self.entries.iter().any(is_original)
    }
}

/// The permissions of one identity.
#[derive(Clone, Debug)]
pub(crate) struct AclEntry {
    pub(crate) permissions: i32,
    pub(crate) scheme: String,
    pub(crate) id: String,
}

impl AclEntry {
    /// Permission bits, as in `ZooDefs.Perms`.
    pub(crate) const READ: i32 = 1;
    const WRITE: i32 = 2;
    const CREATE: i32 = 4;
    const DELETE: i32 = 8;
    pub(crate) const ALL: i32 = 31;

    /// Returns whether the identity may also read and write the node and delete its children, if it may create any.
    pub(crate) fn writes_if_it_creates(&self) -> bool {
        let others = AclEntry::READ | AclEntry::WRITE | AclEntry::DELETE;
        self.permissions & AclEntry::CREATE == 0 || self.permissions & others == others
    }
}
