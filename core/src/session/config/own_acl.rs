//! Distinguishes an ACL that an operator has set from the ACL that this client gives its own nodes.
//!
//! A cleanup must not delete a node with an operator's ACL. The next client to use the path would recreate the node with its
//! own ACL, and the operator's protection would be lost.

use super::options::ClientOptions;
use crate::session::protocol::{Acl, AclEntry, NodeAcl};

impl Acl {
    /// Returns whether `self` gives anonymous clients the same permissions as `acl` does.
    fn is_as_open_as(self, acl: &NodeAcl) -> bool {
        let world = acl.entries.iter().filter(|entry| entry.scheme == "world");
        let world = world.map(|entry| entry.permissions).reduce(|all, more| all | more);
        matches!(
            (self, world),
            (Acl::Open, Some(AclEntry::ALL)) | (Acl::Read, Some(AclEntry::READ)) | (Acl::Creator, None)
        )
    }
}

impl ClientOptions {
    /// Returns whether deleting a node with this ACL loses no protection: it is open, or this client would create it the same way.
    pub(crate) fn can_recreate(&self, acl: &NodeAcl) -> bool {
        if Acl::Open.is_as_open_as(acl) {
            return true;
        }
        let others: Vec<_> = acl
            .entries
            .iter()
            .filter(|entry| entry.scheme != "world" && !acl.is_legacy_container_label(entry))
            .collect();
        let is_like_own = self.acl.is_as_open_as(acl);
        let mut found: Vec<_> =
            others.iter().map(|entry| identity(&entry.scheme, entry.id.as_bytes())).collect();
        found.sort_unstable();
        // Compare both with and without the certificate's identity, because servers add it only if they ask for client certificates.
        let has_own_identities = [true, false].into_iter().any(|x509| found == self.identities(x509));
        is_like_own
            && has_own_identities
            && acl.version == 0
            && others.iter().all(|it| it.permissions == AclEntry::ALL)
    }

    /// Returns the identities that the servers put into the ACL of this client's nodes, sorted.
    fn identities(&self, with_certificate: bool) -> Vec<(&str, &[u8])> {
        let has_certificate = with_certificate && self.certificate_file().is_some();
        let mut all: Vec<_> =
            self.auth.iter().map(|(scheme, credentials)| identity(scheme, credentials)).collect();
        all.extend(self.sasl.as_ref().map(|_| identity("sasl", b"")));
        all.extend(has_certificate.then(|| identity("x509", b"")));
        all.sort_unstable();
        all.dedup();
        all
    }
}

/// Returns the parts of an identity that can be compared: the scheme and, for `digest`, the user name. For other schemes the
/// name is left empty, because it depends on the servers' configuration.
fn identity<'a>(scheme: &'a str, id: &'a [u8]) -> (&'a str, &'a [u8]) {
    let user = id.split(|byte| *byte == b':').next().filter(|_| scheme == "digest");
    (scheme, user.unwrap_or_default())
}
