//! The uuids in the names of nodes.

use std::sync::atomic::{AtomicU64, Ordering};

use uuid::Uuid;

/// Returns a uuid from the operating system's random source. The thread-local generator is not used, because a child of fork()
/// would produce the same uuids as its parent.
#[cfg(not(simulation))]
pub(crate) fn random() -> Uuid {
    Uuid::new_v4()
}

#[cfg(simulation)]
pub(crate) fn random() -> Uuid {
    uuid::Builder::from_random_bytes(fastrand::u128(..).to_be_bytes()).into_uuid()
}

/// A source of uuids that counts up from a random one, to avoid a system call for each. A child of fork() cannot repeat them,
/// because it cannot use the client.
///
/// They have version 8, "for vendors" (RFC 9562), which is all that distinguishes our nodes from Curator's.
#[derive(Debug)]
pub(crate) struct Uuids {
    first: u128,
    issued: AtomicU64,
}

impl Default for Uuids {
    fn default() -> Uuids {
        Uuids { first: random().as_u128(), issued: AtomicU64::new(0) }
    }
}

impl Uuids {
    pub(crate) fn next(&self) -> Uuid {
        let number = self.first.wrapping_add(self.issued.fetch_add(1, Ordering::Relaxed).into());
        uuid::Builder::from_custom_bytes(number.to_be_bytes()).into_uuid()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;

    use super::*;

    #[test]
    fn uuids_are_not_repeated() {
        for first in [0, 1, u64::MAX.into(), u128::MAX, random().as_u128()] {
            let uuids = Uuids { first, issued: AtomicU64::new(0) };
            let issued: HashSet<_> = (0..1000).map(|_| uuids.next()).collect();
            assert_eq!(issued.len(), 1000);
            assert!(issued.iter().all(|uuid| uuid.get_version_num() == 8));
        }
    }
}
