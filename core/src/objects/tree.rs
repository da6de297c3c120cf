//! Reads the nodes below a path, level by level: steps 1 to 3.

use std::sync::Arc;

use futures_util::future::join;
use futures_util::stream::{self, StreamExt};

use super::Depth;
use crate::counters::counter::likely_value;
use crate::counters::stripes::is_stripe;
use crate::counters::window_counter;
use crate::groups::is_reserved;
use crate::ledger::{STRIPED_MARKER, is_queue, is_record};
use crate::limits::miss_guard::{TOMBSTONE, has_misses, is_key};
use crate::limits::rate_limiter;
use crate::locks::queue::identity;
use crate::locks::queue::inspect::{MAX_IN_FLIGHT, NODES_PER_READ, Summary};
use crate::locks::queue::node_name::ContenderName;
use crate::locks::semaphore::LEASES;
use crate::once::{self, Control, Record};
use crate::path::{is_mailbox, name_of};
use crate::runtime::compute;
use crate::session::{Entry, Fault, Found, Link, Read, Refusal};
use crate::shards::{self, WORKERS};

/// The names of the child nodes that are internal parts of a semaphore, a job or shards.
pub(super) const LOCKS: &str = "locks";
const PARTS: [&str; 7] = [LEASES, LOCKS, once::LOCK, once::RECORD, once::ADOPTIONS, once::CONTROL, WORKERS];

/// A summary of a node's data and its children's names. The data and names themselves are not kept, because they may be large.
#[derive(Debug)]
pub(super) struct Node {
    pub(super) path: String,
    pub(super) data: Data,
    /// Milliseconds since 1970, by the server's clock.
    pub(super) created: i64,
    pub(super) queue: Option<Summary>,
    /// The number of children that were ever created in it.
    pub(super) numbers_used: u32,
    shard_part: Option<ShardPart>,
    /// The number of stripes, or `None` if this is not a striped counter.
    pub(super) stripes: Option<usize>,
    /// The number of children whose names may be those of a miss guard's keys, or of kazoo's leases.
    pub(super) keys: usize,
    /// `true` if the node is a miss guard's key with a miss.
    pub(super) has_tombstone: bool,
    /// The number of children whose names may be those of a group's members.
    pub(super) members: usize,
    /// The number of all its children.
    pub(super) count: usize,
    /// The children that were read, sorted by name.
    pub(super) children: Vec<Node>,
}

/// The place of a node among the locks of shards.
#[derive(Clone, Copy, Debug)]
enum ShardPart {
    /// The directory of all locks.
    Locks,
    /// The lock of one shard.
    Lock,
}

/// The meaning of a node's data.
#[derive(Debug)]
pub(super) enum Data {
    /// The identity in an ephemeral node.
    Identity(Option<Arc<str>>),
    Run(Record),
    /// The record of a job in a newer format, with a text that says so.
    NewerRun(String),
    Control(Control),
    Window(String),
    Limit(String),
    Shards(String),
    Misses,
    Number(i64),
    /// Plain bytes, of this length.
    Value(usize),
    /// The node is empty, and has or had children.
    Directory,
    /// This client may not read the node, or it has too many children to list.
    Unreadable,
}

impl Data {
    fn read(name: &str, entry: &Entry) -> Data {
        let data = &entry.data[..];
        if entry.owner != 0 {
            return Data::Identity(identity(data));
        }
        if let Ok(Some(run)) = Record::decode("", data) {
            return Data::Run(run);
        }
        if name == once::CONTROL
            && let Ok(control) = Control::decode("", data)
        {
            return Data::Control(control);
        }
        let described = window_counter::describe(data).map(Data::Window);
        let described = described.or_else(|| rate_limiter::describe(data).map(Data::Limit));
        let described = described.or_else(|| shards::describe(data).map(Data::Shards));
        let described = described.or_else(|| Record::FORMAT.describe_newer(data).map(Data::NewerRun));
        described.unwrap_or_else(|| match likely_value(data) {
            Some(value) => Data::Number(value),
            None if is_key(name) && has_misses(data) => Data::Misses,
            None if data.is_empty() && (entry.children.count > 0 || entry.children.deleted > 0) => {
                Data::Directory
            }
            None => Data::Value(data.len()),
        })
    }
}

impl Node {
    pub(super) fn name(&self) -> &str {
        name_of(&self.path)
    }

    /// Returns a child that was read.
    pub(super) fn child(&self, name: &str) -> Option<&Node> {
        let index = self.children.binary_search_by(|child| child.name().cmp(name)).ok()?;
        self.children.get(index)
    }

    pub(super) fn new(path: String, data: Data, created: i64, names: &[String]) -> Node {
        let count = |has: fn(&str) -> bool| names.iter().filter(|name| has(name)).count();
        let stripes = count(is_stripe);
        let is_striped = stripes > 0 || names.iter().any(|name| name == STRIPED_MARKER);
        Node {
            path,
            data,
            created,
            queue: Summary::of(names),
            numbers_used: 0,
            shard_part: None,
            stripes: is_striped.then_some(stripes),
            keys: count(is_key),
            has_tombstone: count(|name| name.starts_with(TOMBSTONE)) > 0,
            members: count(may_be_member),
            count: names.len(),
            children: Vec::new(),
        }
    }

    /// Returns whether ephemeral children would make the node a group.
    pub(super) fn may_be_group(&self) -> bool {
        let is_plain = matches!(self.data, Data::Directory | Data::Value(_) | Data::Number(_));
        is_plain && self.queue.is_none() && self.stripes.is_none()
    }

    /// Returns the place of the child with this name among the locks of shards.
    fn shard_part_of(&self, child: &str) -> Option<ShardPart> {
        match (&self.data, self.shard_part) {
            (Data::Shards(_), _) if child == LOCKS => Some(ShardPart::Locks),
            (_, Some(ShardPart::Locks)) => Some(ShardPart::Lock),
            _ => None,
        }
    }

    /// Returns the paths of the children to read next: every possible object if `all` is set, and otherwise only the node's own
    /// parts. With `is_listed`, includes one child that shows whether the node is a group.
    fn next(&self, mut names: Vec<String>, all: bool, is_listed: bool) -> Vec<String> {
        let parent = self.path.trim_end_matches('/');
        let path_of = |name: &String| format!("{parent}/{name}");
        match self.shard_part {
            Some(ShardPart::Locks) => return names.iter().map(path_of).collect(),
            // There may be thousands of shards, so read only the holders that keep a worker waiting.
            Some(ShardPart::Lock) => {
                let contended = self.queue.iter().filter(|queue| queue.waiters > 0);
                return contended.map(|queue| path_of(&queue.first)).collect();
            }
            None => {}
        }
        if let Data::Shards(_) = self.data {
            names.retain(|name| name != shards::DRAINING);
        }
        let may_be_group = is_listed && self.may_be_group();
        let member = names.iter().filter(|name| may_be_group && may_be_member(name)).min().cloned();
        let first = self.queue.as_ref().map(|queue| queue.first.as_str());
        let is_private =
            |name: &str| is_record(name) || is_queue(name) || is_stripe(name) || name.starts_with(TOMBSTONE);
        let mut keys = 0..NODES_PER_READ;
        let mut is_read = |name: &str| {
            let is_queued = first.is_some() && ContenderName::parse(name).is_some_and(|name| name.is_known());
            first == Some(name)
                || all && !is_queued && !is_private(name)
                || member.as_deref() == Some(name)
                || PARTS.contains(&name)
                || is_key(name) && keys.next().is_some()
        };
        names.iter().filter(|name| is_read(name)).map(path_of).collect()
    }
}

/// Returns whether an ephemeral node with this name is a member of a group, unless its parent is another object.
pub(super) fn may_be_member(name: &str) -> bool {
    !is_reserved(name) && !name.starts_with(TOMBSTONE)
}

/// Reads the node at `root` and those below it. One request reads up to `group` nodes. Returns `None` if there is no such node.
///
/// Without a `depth`, it reads only the nodes that identify `root`.
pub(super) async fn read(
    link: &Link,
    root: &str,
    depth: Option<Depth>,
    group: usize,
) -> Result<Option<Node>, Fault> {
    // Each node with the index of its parent, which precedes it.
    let mut nodes: Vec<(usize, Node)> = Vec::new();
    let mut level = vec![(0, root.to_owned())];
    while !level.is_empty() {
        let all = depth.is_some_and(|depth| depth == Depth::All || nodes.is_empty());
        let groups = level.chunks(group).map(|paths| read_group(link, paths));
        let mut groups = stream::iter(groups.collect::<Vec<_>>()).buffered(MAX_IN_FLIGHT / group);
        let mut found = Vec::with_capacity(level.len());
        while let Some(group) = groups.next().await {
            found.extend(group?);
        }
        drop(groups);
        // Compute on another thread, because there may be hundreds of thousands of names, and this thread renews the leases.
        (nodes, level) = compute(move || {
            let mut next = Vec::new();
            for (parent, mut node, mut names) in found {
                if depth.is_none() && matches!(node.data, Data::Shards(_)) {
                    // The kind is known without the shards' locks, of which there may be thousands.
                    names.retain(|name| name != LOCKS);
                }
                node.shard_part = nodes.get(parent).and_then(|(_, parent)| parent.shard_part_of(node.name()));
                next.extend(node.next(names, all, parent == 0).into_iter().map(|path| (nodes.len(), path)));
                nodes.push((parent, node));
            }
            (nodes, next)
        })
        .await;
    }
    Ok(compute(move || assemble(nodes)).await)
}

/// Builds the tree and returns its root. Each node comes with the index of its parent, which precedes it.
pub(super) fn assemble(mut nodes: Vec<(usize, Node)>) -> Option<Node> {
    loop {
        let (parent, mut node) = nodes.pop()?;
        node.children.sort_unstable_by(|a, b| a.path.cmp(&b.path));
        match nodes.get_mut(parent) {
            Some((_, parent)) => parent.children.push(node),
            None => return Some(node),
        }
    }
}

/// A node that was read, with the index of its parent and the names of its children.
type Answer = (usize, Node, Vec<String>);

/// Reads the data and the names of the children of several nodes, in one request if the server can do so. Nodes that have been
/// deleted are left out.
async fn read_group(link: &Link, paths: &[(usize, String)]) -> Result<Vec<Answer>, Fault> {
    let reads: Vec<_> = paths.iter().flat_map(|(_, path)| [Read::Data(path), Read::Children(path)]).collect();
    // Don't use a multi-read for one node. A link's first waits for all other requests, which costs a command a round trip. And on a
    // retry after a response that may have been too long, only a separate listing can report that a node has too many children.
    let together = match paths.len() {
        1 => Err(Fault::Refused(Refusal::Unimplemented)),
        _ => link.read_all(&reads).await,
    };
    let answers: Vec<_> = match together {
        Ok(found) => {
            let mut found = found.into_iter();
            let mut next = || found.next().unwrap_or(Err(Fault::Unknown));
            let mut pair = |_| (next().and_then(Found::entry), next().and_then(Found::children));
            paths.iter().map(&mut pair).collect()
        }
        Err(Fault::Refused(_)) => {
            let mut answers = Vec::with_capacity(paths.len());
            for (_, path) in paths {
                answers.push(join(link.get(path), link.children(path)).await);
            }
            answers
        }
        Err(fault) => return Err(fault),
    };
    let mut nodes = Vec::with_capacity(paths.len());
    for ((parent, path), (entry, names)) in paths.iter().zip(answers) {
        let (mut data, created, numbers_used) = match entry {
            Ok(entry) => (Data::read(name_of(path), &entry), entry.ctime, entry.children.created()),
            Err(Fault::Refused(Refusal::NoNode)) => continue,
            Err(Fault::Refused(_)) => (Data::Unreadable, 0, 0),
            Err(fault) => return Err(fault),
        };
        let mut names = match names {
            Err(Fault::Refused(Refusal::TooManyChildren(_))) => {
                data = Data::Unreadable;
                Vec::new()
            }
            Err(Fault::Refused(_)) => Vec::new(),
            names => names?,
        };
        names.retain(|name| !is_mailbox(name));
        let node = Node { numbers_used, ..Node::new(path.clone(), data, created, &names) };
        nodes.push((*parent, node, names));
    }
    Ok(nodes)
}
