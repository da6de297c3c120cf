//! Tells an operator's ACL from the one that a client gives its own nodes.
//!
//! A node that is deleted comes back with the ACL of whoever uses it next, so cleanups must leave a node with any other ACL alone.

use super::options::ClientOptions;
use crate::session::protocol::{Acl, NodeAcl};

/// Permission bits, as in `ZooDefs.Perms`.
const READ: i32 = 1;
const ALL: i32 = 31;

impl Acl {
    /// Returns whether it gives anonymous clients the same rights as the ACL of a node.
    fn is_as_open_as(self, acl: &NodeAcl) -> bool {
        let world = acl.entries.iter().filter(|entry| entry.scheme == "world");
        let world = world.map(|entry| entry.permissions).reduce(|all, more| all | more);
        // ClickHouse Keeper stores no entry for an open node.
        let world = if acl.entries.is_empty() { Some(ALL) } else { world };
        matches!((self, world), (Acl::Open, Some(ALL)) | (Acl::Read, Some(READ)) | (Acl::Creator, None))
    }
}

impl ClientOptions {
    /// Returns whether deleting a node with this ACL loses no protection: it is open, or this client would create it the same way.
    pub(crate) fn can_recreate(&self, acl: &NodeAcl) -> bool {
        if Acl::Open.is_as_open_as(acl) {
            return true;
        }
        let others: Vec<_> =
            acl.entries.iter().filter(|entry| entry.scheme != "world" && !acl.is_label(entry)).collect();
        let is_like_own = self.acl.is_as_open_as(acl);
        let mut found: Vec<_> =
            others.iter().map(|entry| identity(&entry.scheme, entry.id.as_bytes())).collect();
        found.sort_unstable();
        // Servers ignore a client's certificate unless they ask for one.
        let has_own_identities = [true, false].into_iter().any(|x509| found == self.identities(x509));
        is_like_own && has_own_identities && !acl.was_changed && others.iter().all(|it| it.permissions == ALL)
    }

    /// Returns the identities that the servers put into the ACL of this client's nodes, sorted.
    fn identities(&self, with_certificate: bool) -> Vec<(&str, &[u8])> {
        let has_certificate = with_certificate && self.tls.as_ref().is_some_and(|tls| tls.has_certificate());
        let mut all: Vec<_> =
            self.auth.iter().map(|(scheme, credentials)| identity(scheme, credentials)).collect();
        all.extend(self.sasl.as_ref().map(|_| identity("sasl", b"")));
        all.extend(has_certificate.then(|| identity("x509", b"")));
        all.sort_unstable();
        all.dedup();
        all
    }
}

/// Returns the scheme, and the user of a digest. In other schemes, the servers' configuration decides what a client is called.
fn identity<'a>(scheme: &'a str, id: &'a [u8]) -> (&'a str, &'a [u8]) {
    let user = id.split(|byte| *byte == b':').next().filter(|_| scheme == "digest");
    (scheme, user.unwrap_or_default())
}
