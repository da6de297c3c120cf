//! Access control lists with the schemes `world`, `auth`, `digest` and `ip`.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;
use std::sync::Arc;

use crate::ensemble::protocol::{Code, User};

pub(super) const READ: i32 = 1;
pub(super) const WRITE: i32 = 2;
pub(super) const CREATE: i32 = 4;
pub(super) const DELETE: i32 = 8;
pub(super) const ADMIN: i32 = 16;
const ALL: i32 = 31;

/// The ACL that a request asks for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Acl {
    Open,
    /// Only the creator may do anything.
    Creator,
    /// Others may read.
    Read,
    Custom(Vec<Grant>),
}

/// One entry of an ACL.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Grant {
    pub permissions: i32,
    pub scheme: String,
    pub id: String,
}

/// The ACL of a node. Most nodes are open to everyone, which takes no memory.
#[derive(Clone, Debug, Default)]
pub(super) struct StoredAcl(Option<Arc<[Grant]>>);

impl Acl {
    pub fn grants(&self) -> Vec<Grant> {
        match self {
            Acl::Open => vec![Grant::new(ALL, "world", "anyone")],
            Acl::Creator => vec![Grant::new(ALL, "auth", "")],
            Acl::Read => vec![Grant::new(ALL, "auth", ""), Grant::new(READ, "world", "anyone")],
            Acl::Custom(grants) => grants.clone(),
        }
    }

    /// Validates the entries, drops duplicates, and replaces `auth` with the caller's identities (`fixupACL`).
    pub(super) fn resolve(&self, users: &[User]) -> Result<StoredAcl, Code> {
        let (mut seen, mut resolved) = (BTreeSet::new(), Vec::new());
        for grant in self.grants().iter().filter(|grant| seen.insert(*grant)) {
            if grant.scheme == "auth" && !users.is_empty() {
                resolved.extend(users.iter().map(|user| Grant::new(grant.permissions, "digest", user)));
            } else if grant.is_valid() {
                resolved.push(grant.clone());
            } else {
                return Err(Code::InvalidAcl);
            }
        }
        match &resolved[..] {
            [] => Err(Code::InvalidAcl),
            [only] if only.scheme == "world" && only.permissions == ALL => Ok(StoredAcl(None)),
            _ => Ok(StoredAcl(Some(resolved.into()))),
        }
    }
}

impl Grant {
    pub fn new(permissions: i32, scheme: &str, id: &str) -> Grant {
        Grant { permissions, scheme: scheme.into(), id: id.into() }
    }

    fn is_valid(&self) -> bool {
        match &*self.scheme {
            "world" => self.id == "anyone",
            "digest" => self.id.trim_end_matches(':').split(':').count() == 2,
            "ip" => includes_localhost(&self.id).is_some(),
            _ => false,
        }
    }

    fn applies_to(&self, users: &[User]) -> bool {
        match &*self.scheme {
            "digest" => users.contains(&self.id),
            "ip" => includes_localhost(&self.id) == Some(true),
            scheme => scheme == "world",
        }
    }
}

impl StoredAcl {
    pub(super) fn read_only() -> StoredAcl {
        StoredAcl(Some([Grant::new(READ, "world", "anyone")].into()))
    }

    /// Returns whether a client with these identities has any of the permissions.
    pub(super) fn allows(&self, permissions: i32, users: &[User]) -> bool {
        let allows = |grant: &Grant| grant.permissions & permissions != 0 && grant.applies_to(users);
        self.0.as_ref().is_none_or(|grants| grants.iter().any(allows))
    }

    /// Returns the entries. Only an administrator of the node sees the password hashes.
    pub(super) fn shown_to(&self, users: &[User]) -> Vec<Grant> {
        let mut grants = self.0.as_deref().map_or_else(|| Acl::Open.grants(), <[Grant]>::to_vec);
        if !self.allows(ADMIN, users) {
            for grant in grants.iter_mut().filter(|grant| grant.scheme == "digest") {
                grant.id = format!("{}:x", grant.id.split(':').next().unwrap_or_default());
            }
        }
        grants
    }
}

/// Returns whether a network like `10.0.0.0/8` includes 127.0.0.1, the address of every client, or `None` if it is malformed.
fn includes_localhost(network: &str) -> Option<bool> {
    let (address, bits) = network.split_once('/').unwrap_or((network, "32"));
    let difference = address.parse::<Ipv4Addr>().ok()?.to_bits() ^ Ipv4Addr::LOCALHOST.to_bits();
    Some(difference.leading_zeros() >= bits.parse().ok().filter(|bits| *bits <= 32)?)
}
