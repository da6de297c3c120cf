//! The contender that a waiting attempt is blocked by, for the message of a timeout.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use parking_lot::Mutex;

use super::node_name::{ContenderName, belong_to_same_client};
use crate::context::Context;
use crate::locks::wait_reason::WaitReason;
use crate::session::REVOCATIONS;

/// Identities are truncated to this many characters to bound memory: any program can write large data to a node, and each of a
/// thousand waiting attempts keeps an identity.
const MAX_IDENTITY_CHARS: usize = 60;

/// The nearest predecessor of an attempt, as seen last. Can be read while the attempt runs.
#[derive(Debug, Default)]
pub(crate) struct Blocker {
    predecessor: Mutex<Option<Predecessor>>,
    /// The number of contenders that were ahead at first, or 0.
    first_ahead: AtomicUsize,
}

#[derive(Debug)]
struct Predecessor {
    /// Its identity, or its node's name while the identity is not known.
    name: Arc<str>,
    /// The number of contenders ahead, itself included.
    ahead: usize,
    is_holder: bool,
    is_of_this_client: bool,
    sequence: i32,
}

impl Blocker {
    /// Records the nearest predecessor of the node `own` by its name. If the predecessor has not changed, the identity that is already known
    /// is kept.
    pub(super) fn set(&self, own: &str, node_name: &str, ahead: usize, is_holder: bool) {
        self.note_first_ahead(ahead);
        let sequence = ContenderName::parse(node_name).map_or(i32::MAX, |name| name.sequence);
        let mut predecessor = self.predecessor.lock();
        let known = predecessor.take().filter(|known| known.sequence == sequence);
        let name = known.map_or_else(|| node_name.into(), |known| known.name);
        let is_of_this_client = belong_to_same_client(own, node_name);
        *predecessor = Some(Predecessor { name, ahead, is_holder, is_of_this_client, sequence });
    }

    /// Notes that the nearest predecessor has this number and is of the same client as the attempt.
    pub(super) fn set_own(&self, sequence: i32, ahead: usize, name: Arc<str>) {
        self.note_first_ahead(ahead);
        *self.predecessor.lock() =
            Some(Predecessor { name, ahead, is_holder: ahead == 1, is_of_this_client: true, sequence });
    }

    fn note_first_ahead(&self, ahead: usize) {
        if self.first_ahead() == 0 {
            self.first_ahead.store(ahead, Ordering::Relaxed);
        }
    }

    /// Returns how many contenders were ahead when the attempt queued.
    pub(crate) fn first_ahead(&self) -> usize {
        self.first_ahead.load(Ordering::Relaxed)
    }

    /// Notes how many contenders are ahead of the attempt now.
    pub(super) fn set_ahead(&self, ahead: usize) {
        if let Some(predecessor) = &mut *self.predecessor.lock() {
            (predecessor.ahead, predecessor.is_holder) = (ahead, ahead == 1);
        }
    }

    /// Forgets the predecessor, because the lock is acquired.
    pub(super) fn clear(&self) {
        *self.predecessor.lock() = None;
    }

    /// Notes the identity of the nearest predecessor.
    pub(super) fn set_identity(&self, identity: Arc<str>) {
        // Don't replace a name that is already equal, because other attempts of this client may share its allocation.
        if let Some(predecessor) = &mut *self.predecessor.lock()
            && predecessor.name != identity
        {
            predecessor.name = identity;
        }
    }

    /// Returns why the attempt waits: `held by web-2:4711` if the predecessor is the only contender ahead.
    pub(crate) fn reason(&self, context: &Context) -> WaitReason {
        if !is_connected(context) {
            return WaitReason::NOT_CONNECTED;
        }
        match &*self.predecessor.lock() {
            None => WaitReason::NO_ANSWER,
            Some(Predecessor { name, is_holder: true, is_of_this_client, .. }) => {
                let whose = if *is_of_this_client { " (this client)" } else { "" };
                WaitReason::contended(format!("held by {name}{whose}"))
            }
            Some(Predecessor { name, ahead, .. }) => {
                WaitReason::contended(format!("queued behind {name} ({ahead} ahead)"))
            }
        }
    }
}

/// Returns whether the client is connected at this moment.
pub(crate) fn is_connected(context: &Context) -> bool {
    context.supervisor().session_now().is_some_and(|session| session.linked_now().is_some())
}

/// Returns the identity in a node's data, shortened and without control characters. Returns `None` if there is none: if the
/// node is empty, or was overwritten by a request to revoke the lock.
pub(crate) fn identity(data: &[u8]) -> Option<Arc<str>> {
    if data.is_empty() || REVOCATIONS.contains(&data) {
        return None;
    }
    // Decode only enough bytes for `MAX_IDENTITY_CHARS + 1` characters of up to 4 bytes each. The extra character shows whether to
    // append "...".
    let start = &data[..data.len().min(4 * (MAX_IDENTITY_CHARS + 1))];
    let text = String::from_utf8_lossy(start);
    let printable = |c: char| if c.is_control() { char::REPLACEMENT_CHARACTER } else { c };
    let mut identity: String = text.chars().take(MAX_IDENTITY_CHARS).map(printable).collect();
    if text.chars().nth(MAX_IDENTITY_CHARS).is_some() {
        identity.push_str("...");
    }
    Some(identity.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_identity_is_printable_and_short() {
        let cases: &[(&[u8], Option<&str>)] = &[
            (b"", None),
            (b"__REVOKE__", None),
            (b"unlock", None),
            (b"web-2:4711", Some("web-2:4711")),
            (b"a\nb\xff", Some("a\u{fffd}b\u{fffd}")),
        ];
        for (data, expected) in cases {
            assert_eq!(identity(data).as_deref(), *expected, "{data:?}");
        }
        for character in ["x", "ä", "🔒"] {
            let shown = character.repeat(MAX_IDENTITY_CHARS);
            assert_eq!(identity(shown.as_bytes()).as_deref(), Some(shown.as_str()));
            let long = character.repeat(100_000);
            assert_eq!(identity(long.as_bytes()), Some(format!("{shown}...").into()));
        }
    }
}
