//! Counts the bytes of a session's ephemeral paths, and refuses a create that would make the session too large for the servers to
//! close.
//!
//! From 3.6 on, the transaction that ends a session lists all its ephemeral paths (`CloseSessionTxn`): 48 bytes, and for each path
//! 4 bytes and its UTF-8. The leader writes it whatever its size. But followers cannot read it from the leader, and no server from
//! its log, if it is longer than `jute.maxbuffer` plus `zookeeper.jute.maxbuffer.extrasize`, which are 1,048,575 bytes each by
//! default (`BinaryInputArchive.checkLength`, ZOOKEEPER-4306). Such a server does not start again.
//!
//! All writes of a session pass through here (`requests.rs`), so no recipe can forget to count:
//!
//! 1. Just before a create is sent, its node becomes *expected*, and counts towards the limit. If that would exceed the limit,
//!    the request is not sent. A lock [reserves](Link::claim) the bytes even earlier, so that it does not create a directory
//!    for a node that is then refused.
//! 2. If the server refuses the create, the node is expected no more. If it applies the create, the node *exists*.
//! 3. Without an answer the node stays expected, until the recipe has looked for it ([`Session::find`](crate::session::Session::find)) or
//!    deleted it. Every recipe does so, because the node would block others.
//! 4. A node counts until it is known to be gone: by the answer to a delete, or because a recipe [says so](Ephemerals::note_gone).
//!
//! Nodes are identified by path, so a node that is reported twice counts once. An expected sequential node has no number yet, and
//! is identified by its path without the number. That is unique, because the names of our sequential nodes contain a uuid. Group
//! members have neither a uuid nor a number, and `known` keeps their whole paths.
//!
//! The paths also serve to check whether the session lives (`connect/resumption.rs`), and to delete its nodes if it must
//! outlast its client (`orphans/closed_session.rs`).

use parking_lot::Mutex;

use super::Link;
use crate::path::{ZnodePath, split};
use crate::session::config::ClientOptions;
use crate::session::protocol::{Fault, MultiFault, NodeMode, Refusal, Write, Written};
use crate::util::hash::{FastMap, FastSet, hash_of};

/// The bytes of the length that precedes each path in the transaction.
const LENGTH_PREFIX_BYTES: usize = 4;

/// The bytes that a server appends to the name of a sequential node.
const SEQUENCE_SUFFIX_BYTES: usize = 10;

/// The hash tables are never shrunk below this capacity.
const MIN_CAPACITY: usize = 64;

/// The hash of a path. Hashes save memory, because a client may have many thousands of nodes.
type Key = u64;

/// The ephemeral nodes of one session. Its links share it.
#[derive(Debug)]
#[cfg_attr(threads, derive(Default))]
pub(crate) struct Ephemerals {
    max_bytes: usize,
    /// The bytes that each node adds to the session's closing transaction in addition to its path: the length prefix and the chroot.
    overhead: usize,
    nodes: Mutex<Nodes>,
}

#[derive(Debug, Default)]
struct Nodes {
    /// The total size of the existing and the expected nodes.
    bytes: usize,
    existing: FastSet<Key>,
    /// The nodes whose creates are planned or unanswered, keyed by path without the sequence number. Semaphore permits that are
    /// created together share an entry.
    expected: FastMap<Key, ExpectedNode>,
    /// The paths of the existing nodes, and of the expected ones whose creates were sent.
    known: FastMap<Key, KnownNode>,
}

/// A node that exists or may exist.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct KnownNode {
    pub(crate) path: Box<str>,
    /// True if `path` is only a prefix, because the node is sequential and its sequence number is not known yet.
    pub(crate) lacks_sequence_number: bool,
}

#[derive(Debug)]
struct ExpectedNode {
    bytes: usize,
    /// The number of [`Claim`]s and unanswered creates that refer to this entry. The entry is removed when this drops to zero.
    references: usize,
}

/// The number of bytes that the creates of one path count towards the session's limit.
#[derive(Clone, Copy, Debug)]
pub(super) struct RequiredBytes {
    key: Key,
    bytes: usize,
}

/// Reserves part of the session's byte limit for a node that is about to be created. Dropping it cancels the reservation.
#[derive(Debug)]
pub(crate) struct Claim<'a>(&'a Ephemerals, RequiredBytes);

/// Returns how much of `max_ephemeral_bytes` the sequential node `name_prefix` in `directory` takes.
pub(crate) fn sequential_bytes(options: &ClientOptions, directory: &ZnodePath, name_prefix: &str) -> usize {
    overhead(options) + directory.as_str().len() + 1 + name_prefix.len() + SEQUENCE_SUFFIX_BYTES
}

fn overhead(options: &ClientOptions) -> usize {
    LENGTH_PREFIX_BYTES + options.hosts.chroot.as_ref().map_or(0, |chroot| chroot.as_str().len())
}

impl Link {
    /// Reserves bytes for the sequential node `name_prefix` in `directory`, until the returned guard is dropped (step 1).
    pub(crate) fn claim(&self, directory: &ZnodePath, name_prefix: &str) -> Result<Claim<'_>, Refusal> {
        let need =
            self.ephemerals.required_bytes(directory.as_str(), name_prefix, NodeMode::EphemeralSequential);
        self.ephemerals.nodes.lock().reserve(&[need], self.ephemerals.max_bytes)?;
        Ok(Claim(&self.ephemerals, need))
    }
}

impl Drop for Claim<'_> {
    fn drop(&mut self) {
        self.0.nodes.lock().withdraw(self.1);
    }
}

impl Ephemerals {
    pub(crate) fn new(options: &ClientOptions) -> Ephemerals {
        Ephemerals {
            max_bytes: options.max_ephemeral_bytes,
            overhead: overhead(options),
            nodes: Mutex::default(),
        }
    }

    /// Reserves bytes for the ephemeral nodes that `writes` is about to create. Fails without reserving any if they do not all
    /// fit (step 1).
    pub(super) fn reserve(&self, writes: &[Write<'_>]) -> Result<Vec<RequiredBytes>, Fault> {
        let mut needs: Vec<RequiredBytes> = Vec::new();
        for (path, mode) in surviving_ephemeral_creates(writes) {
            let (directory, name) = split(path);
            let need = self.required_bytes(directory, name, mode);
            match needs.last_mut() {
                Some(last) if last.key == need.key => last.bytes += need.bytes,
                _ => needs.push(need),
            }
        }
        let mut nodes = self.nodes.lock();
        nodes.reserve(&needs, self.max_bytes).map_err(Fault::Refused)?;
        for (path, mode) in surviving_ephemeral_creates(writes) {
            let (directory, name) = split(path);
            let node = KnownNode { path: path.into(), lacks_sequence_number: mode.is_sequential() };
            // Key a non-sequential node by its whole path. Its name may end in digits that are not a sequence number, as a
            // group member's can.
            let key =
                if node.lacks_sequence_number { key_without_number(directory, name) } else { hash_of(path) };
            nodes.known.insert(key, node);
        }
        Ok(needs)
    }

    /// Returns the nodes that exist or may exist, in the order of their paths.
    pub(crate) fn known_nodes(&self) -> Vec<KnownNode> {
        let mut known: Vec<_> = self.nodes.lock().known.values().cloned().collect();
        known.sort_unstable();
        known
    }

    /// Updates the counts from the outcome of a transaction (steps 2 and 4). `needs` is what [`reserve`](Self::reserve) returned.
    pub(super) fn note_multi(
        &self,
        writes: &[Write<'_>],
        needs: &[RequiredBytes],
        outcome: &Result<Vec<Written>, MultiFault>,
    ) {
        let written = match outcome {
            Ok(written) => written,
            Err(MultiFault { fault, member }) => {
                self.note_failed(needs, fault);
                if let (Fault::Refused(Refusal::NoNode), Some(member)) = (fault, *member)
                    && let Some(Write::Delete { path, .. }) = writes.get(member)
                    // Ignore a `NoNode` that an earlier delete in the same transaction caused. The transaction was not applied,
                    // so the node still exists.
                    && !deletes(&writes[..member], path)
                {
                    self.note_gone(path);
                }
                return;
            }
        };
        let mut nodes = self.nodes.lock();
        for (write, written) in writes.iter().zip(written) {
            match (write, written) {
                (Write::Create { mode, .. }, Written::Created { path, .. }) if mode.is_ephemeral() => {
                    self.add(&mut nodes, path);
                }
                (Write::Delete { path, .. }, _) => self.remove(&mut nodes, path),
                _ => {}
            }
        }
    }

    /// Frees the bytes reserved for a request if the server refused it (step 2). If the outcome is unknown, the nodes may
    /// exist, so the bytes stay reserved (step 3).
    pub(super) fn note_failed(&self, needs: &[RequiredBytes], fault: &Fault) {
        if let Fault::Refused(_) = fault {
            let mut nodes = self.nodes.lock();
            needs.iter().for_each(|need| nodes.withdraw(*need));
        }
    }

    /// Notes that an expected node exists (step 2).
    pub(super) fn note_created(&self, path: &str) {
        self.add(&mut self.nodes.lock(), path);
    }

    /// Notes that the creates of `name_prefix` in `directory` have made the nodes with these names, and no others (step 3).
    pub(crate) fn note_found(&self, directory: &ZnodePath, name_prefix: &str, names: &[String]) {
        let mut nodes = self.nodes.lock();
        nodes.remove_expected(key_without_number(directory.as_str(), name_prefix));
        names.iter().for_each(|name| self.add(&mut nodes, &directory.child(name)));
    }

    /// Records that a node no longer exists (step 4). A recipe must call this when it skips a delete because it knows that the
    /// node is gone. It is harmless to pass a node of another session.
    pub(crate) fn note_gone(&self, path: &str) {
        self.remove(&mut self.nodes.lock(), path);
    }

    /// Returns the number of bytes that a node adds to the transaction that ends the session.
    pub(crate) fn bytes_of(&self, path: &str) -> usize {
        self.overhead + path.len()
    }

    fn add(&self, nodes: &mut Nodes, path: &str) {
        let (directory, name) = split(path);
        nodes.remove_expected(key_without_number(directory, name));
        if nodes.existing.insert(hash_of(path)) {
            nodes.bytes += self.bytes_of(path);
            nodes.known.insert(hash_of(path), KnownNode { path: path.into(), lacks_sequence_number: false });
        }
    }

    fn remove(&self, nodes: &mut Nodes, path: &str) {
        if !nodes.expected.is_empty() {
            let (directory, name) = split(path);
            nodes.remove_expected(key_without_number(directory, name));
        }
        let key = hash_of(path);
        nodes.forget_path(key);
        if nodes.existing.remove(&key) {
            nodes.bytes -= self.bytes_of(path);
            if let Some(capacity) = smaller_capacity(nodes.existing.len(), nodes.existing.capacity()) {
                nodes.existing.shrink_to(capacity);
            }
        }
    }

    fn required_bytes(&self, directory: &str, name: &str, mode: NodeMode) -> RequiredBytes {
        let number = if mode.is_sequential() { SEQUENCE_SUFFIX_BYTES } else { 0 };
        let bytes = self.bytes_of(directory) + "/".len() + name.len() + number;
        RequiredBytes { key: key_without_number(directory, name), bytes }
    }
}

fn key_without_number(directory: &str, name: &str) -> Key {
    // Strip a minus sign too, because a sequence number that has overflowed is negative.
    let number = name.bytes().rev().take_while(|byte| byte.is_ascii_digit() || *byte == b'-').count();
    hash_of((directory, &name[..name.len() - number]))
}

impl Nodes {
    /// Adds a reference to the reservation of each node. Fails if the nodes that have no reservation yet would exceed `max_bytes`.
    fn reserve(&mut self, needs: &[RequiredBytes], max_bytes: usize) -> Result<(), Refusal> {
        let new = needs.iter().filter(|need| !self.expected.contains_key(&need.key));
        let more: usize = new.map(|need| need.bytes).sum();
        if more > max_bytes.saturating_sub(self.bytes) {
            return Err(Refusal::SessionFull(max_bytes));
        }
        for &RequiredBytes { key, bytes } in needs {
            let expected = self.expected.entry(key).or_insert_with(|| {
                self.bytes += bytes;
                ExpectedNode { bytes, references: 0 }
            });
            expected.references += 1;
        }
        Ok(())
    }

    /// Drops one reference to a node's reservation, and removes the reservation if that was the last reference.
    fn withdraw(&mut self, need: RequiredBytes) {
        let Some(expected) = self.expected.get_mut(&need.key) else { return };
        expected.references -= 1;
        if expected.references == 0 {
            self.remove_expected(need.key);
        }
    }

    fn forget_path(&mut self, key: Key) {
        self.known.remove(&key);
        if let Some(capacity) = smaller_capacity(self.known.len(), self.known.capacity()) {
            self.known.shrink_to(capacity);
        }
    }

    /// Removes a node's reservation, because it is now known whether the node exists.
    fn remove_expected(&mut self, key: Key) {
        let Some(expected) = self.expected.remove(&key) else { return };
        self.bytes -= expected.bytes;
        self.forget_path(key);
        if let Some(capacity) = smaller_capacity(self.expected.len(), self.expected.capacity()) {
            self.expected.shrink_to(capacity);
        }
    }
}

/// Returns the capacity to which a table should shrink, if a burst of locks has left it mostly empty.
fn smaller_capacity(len: usize, capacity: usize) -> Option<usize> {
    let wanted = len.max(MIN_CAPACITY);
    (capacity > 8 * wanted).then_some(wanted)
}

/// Returns the ephemeral nodes that a transaction creates, except those that it also deletes.
fn surviving_ephemeral_creates<'a>(writes: &'a [Write<'a>]) -> impl Iterator<Item = (&'a str, NodeMode)> {
    writes.iter().filter_map(|write| {
        let Write::Create { path, mode, .. } = *write else { return None };
        (mode.is_ephemeral() && (mode.is_sequential() || !deletes(writes, path))).then_some((path, mode))
    })
}

fn deletes(writes: &[Write<'_>], node: &str) -> bool {
    writes.iter().any(|write| matches!(write, Write::Delete { path, .. } if *path == node))
}
