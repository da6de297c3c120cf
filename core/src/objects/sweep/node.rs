//! Decides whether a node has expired (step 3). Data in a format that this release does not know never counts as expired.
//!
//! An empty node is deleted only if the caller asks for it, because servers do not reveal whether it is a container, such as a
//! lock's directory, or a persistent node that another program needs.

use super::SweepOptions;
use super::report::Kind;
use crate::counters::window_counter;
use crate::ledger;
use crate::limits::{miss_guard, rate_limiter};
use crate::once::{self, Control, Record};
use crate::path::name_of;
use crate::session::Entry;
use crate::session::containers::MARKER_CHILD;
use crate::shards;

/// The path of a node, its version, and the transaction that created it.
type Versioned = (String, i32, i64);

/// A node that was read. Its data is not kept, because it may be large.
#[derive(Debug)]
pub(super) struct Node {
    pub(super) path: String,
    czxid: i64,
    version: i32,
    content: Content,
    /// The number of its children that are left.
    pub(super) children: usize,
    /// The children that can only be deleted together with it.
    parts: Vec<Versioned>,
}

/// The meaning of a node's data. Times are microseconds since 1970, by the leader's clock.
#[derive(Clone, Copy, Debug)]
enum Content {
    /// Data that expires at this time.
    Expires(Kind, i64),
    Empty {
        had_children: bool,
    },
    /// A job's record, or its control node if the job is neither paused nor triggered. Contains the time of the last write.
    Run(i64),
    /// The directory of a job's key. Contains the time at which its record or control node was last written.
    OnceKey(i64),
    /// Data that never expires, or that belongs to a session or to another program.
    Other,
}

/// An expired node that is to be deleted.
#[derive(Debug)]
pub(super) struct ExpiredNode {
    pub(super) kind: Kind,
    pub(super) path: String,
    pub(super) czxid: i64,
    pub(super) version: i32,
    pub(super) parts: Vec<Versioned>,
}

impl ExpiredNode {
    /// Returns whether the node is a directory or has a marker child (`session/link/containers.rs`).
    pub(super) fn may_be_container(&self) -> bool {
        self.kind == Kind::Directory || self.parts.iter().any(|(path, ..)| name_of(path) == MARKER_CHILD)
    }
}

impl Content {
    fn read(name: &str, entry: &Entry) -> Content {
        let data = &entry.data[..];
        // Never sweep an ephemeral node, or a node whose version has wrapped to -1. ZooKeeper takes -1 as "any version", so that
        // delete would be unconditional.
        if entry.owner != 0 || entry.version == -1 {
            return Content::Other;
        }
        // Treat a shard plan as empty, because it only matters while there are workers or locks.
        if data.is_empty() || shards::is_plan(data) {
            return Content::Empty { had_children: entry.children.created() > 0 };
        }
        let is_idle = |control: Control| control.pause.is_none() && !control.is_triggered;
        if name == once::RECORD && Record::decode("", data).is_ok()
            || name == once::CONTROL && Control::decode("", data).is_ok_and(is_idle)
        {
            return Content::Run(entry.mtime.saturating_mul(1000));
        }
        let of = |kind, expiry: Option<i64>| expiry.map(|expiry| Content::Expires(kind, expiry));
        of(Kind::Record, ledger::record_expiry(name, entry))
            .or_else(|| of(Kind::MissKey, miss_guard::key_expiry(name, entry)))
            .or_else(|| of(Kind::WindowCounter, window_counter::expiry(data)))
            .or_else(|| of(Kind::RateLimiter, rate_limiter::expiry(data)))
            .unwrap_or(Content::Other)
    }
}

impl Node {
    pub(super) fn new(path: String, entry: &Entry) -> Node {
        let content = Content::read(name_of(&path), entry);
        let Entry { czxid, version, children, .. } = *entry;
        Node { path, czxid, version, content, children: children.count, parts: Vec::new() }
    }

    pub(super) fn is_empty(&self) -> bool {
        matches!(self.content, Content::Empty { .. })
    }

    pub(super) fn child(&self, name: &str) -> String {
        format!("{}/{name}", self.path.trim_end_matches('/'))
    }

    /// Notes a child that was not deleted. It may still be deleted together with this node, as one of its parts.
    pub(super) fn note_remaining(&mut self, child: Node) {
        use Content::{Empty, Expires, OnceKey, Run};
        let is_key = once::is_key(name_of(&self.path));
        let is_part = match (self.content, name_of(&child.path), child.content) {
            _ if child.children > 0 => false,
            (Expires(Kind::RateLimiter | Kind::WindowCounter, _), MARKER_CHILD, Empty { .. }) => true,
            (Expires(Kind::WindowCounter, _), name, Empty { .. }) => ledger::is_queue(name),
            (Empty { .. }, _, Run(written)) if is_key => {
                self.content = OnceKey(written);
                true
            }
            (OnceKey(other), _, Run(written)) => {
                self.content = OnceKey(written.max(other));
                true
            }
            (Empty { .. } | OnceKey(_), once::LOCK, Empty { .. }) => is_key,
            (Empty { .. } | OnceKey(_), once::HISTORY | once::RETRIES, _) => is_key,
            _ => false,
        };
        self.parts.extend(is_part.then_some((child.path, child.version, child.czxid)));
    }

    /// Returns the node's kind if it can be deleted, with the time it expires, if any. Call this after its children have been
    /// swept.
    pub(super) fn expiry(&self, options: &SweepOptions, is_root: bool) -> Option<(Kind, Option<i64>)> {
        match self.content {
            _ if self.children > self.parts.len() => None,
            Content::Expires(kind, expiry) => Some((kind, Some(expiry))),
            Content::OnceKey(written) => {
                let age = i64::try_from(options.once_older_than?.as_micros()).ok()?;
                Some((Kind::OnceKey, Some(written.saturating_add(age))))
            }
            Content::Empty { had_children } => {
                let is_directory =
                    had_children && self.children == 0 && !self.path.starts_with("/zookeeper/");
                (is_directory && options.empty_directories && !is_root).then_some((Kind::Directory, None))
            }
            Content::Run(_) | Content::Other => None,
        }
    }

    pub(super) fn into_expired(self, kind: Kind) -> ExpiredNode {
        let Node { path, czxid, version, parts, .. } = self;
        ExpiredNode { kind, path, czxid, version, parts }
    }
}
