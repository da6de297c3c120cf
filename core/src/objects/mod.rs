//! Lists the objects below a path: every lock, semaphore, counter and the like, whichever library made it.
//!
//! 1. `sync`, and read the node at the path: its data, and the names of its children.
//! 2. Read the next level in the same way. Requests of up to [`NODES_PER_READ`] nodes are pipelined, so each level takes one round trip.
//!    In a queue, only the first holder is read, because the names tell the rest. If only the path's children are listed, one
//!    child of each is read, to distinguish a group from a directory. The holder of a shard is read only if another worker waits.
//! 3. Go on until no level is left, or, if only the children of the path are listed, until everything is read that belongs to them.
//! 4. Identify the nodes, from the top down (`identify.rs`).
//!
//! `sweep/` deletes expired objects.

mod identify;
mod sweep;
mod tree;

use std::time::SystemTime;

use futures_util::future::join;

use crate::context::{Attempt, Context};
use crate::error::Result;
use crate::locks::queue::inspect::NODES_PER_READ;
use crate::op::Retry;
use crate::path::ZnodePath;
use crate::runtime::compute;

pub(crate) use sweep::sweep;
pub use sweep::{SweepOptions, SweepReport};

/// The depth to which [`Client::inspect_all`](crate::Client::inspect_all) looks.
///
/// # Examples
/// ```no_run
/// # use zkcoord::Depth;
/// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
/// println!("{} objects in all", client.inspect_all("/", Depth::All).await?.len());
/// # Ok(()) }
/// ```
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Depth {
    /// Only the children of the path.
    #[default]
    Children,
    /// Everything below the path.
    All,
}

/// The kind of an object that is stored in ZooKeeper.
///
/// # Examples
/// ```no_run
/// # use zkcoord::{Depth, ObjectKind};
/// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
/// let objects = client.inspect_all("/", Depth::All).await?;
/// let locks = objects.iter().filter(|object| object.kind == ObjectKind::Mutex);
/// println!("{} mutexes are in use", locks.count());
/// # Ok(()) }
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum ObjectKind {
    /// A mutex. Curator's `LeaderSelector` and kazoo's `Election` are mutexes too.
    Mutex,
    /// A read/write lock.
    RwLock,
    /// A semaphore.
    Semaphore,
    /// An election of zkcoord, or a `LeaderLatch` of Curator.
    Election,
    /// A job that runs once per period or key.
    Once,
    /// A counter, also one whose numbers are handed out as unique numbers.
    Counter,
    /// A striped counter.
    StripedCounter,
    /// A window counter.
    WindowCounter,
    /// A rate limiter.
    RateLimiter,
    /// A miss guard.
    MissGuard,
    /// A node that has children but is not an object. Only listed with [`Depth::Children`].
    Directory,
    /// A node that this client may not read, or with too many children to list them.
    Unreadable,
    /// A group with at least one member, also that of Curator's `GroupMember` or kazoo's `Party`.
    Group,
    /// Shards, with their workers and their locks.
    Shards,
    /// A value: a persistent node whose bytes are not in any other object's format.
    Value,
}

impl ObjectKind {
    /// Returns the name of the kind, the same in every language. It is that of the client's method, as in `rw_lock`.
    ///
    /// # Examples
    /// ```
    /// assert_eq!(zkcoord::ObjectKind::RwLock.name(), "rw_lock");
    /// ```
    pub const fn name(self) -> &'static str {
        match self {
            ObjectKind::Mutex => "mutex",
            ObjectKind::RwLock => "rw_lock",
            ObjectKind::Semaphore => "semaphore",
            ObjectKind::Election => "election",
            ObjectKind::Once => "once",
            ObjectKind::Counter => "counter",
            ObjectKind::StripedCounter => "striped_counter",
            ObjectKind::WindowCounter => "window_counter",
            ObjectKind::RateLimiter => "rate_limiter",
            ObjectKind::MissGuard => "miss_guard",
            ObjectKind::Group => "group",
            ObjectKind::Shards => "shards",
            ObjectKind::Value => "value",
            ObjectKind::Directory => "directory",
            ObjectKind::Unreadable => "unreadable",
        }
    }
}

/// An object that is stored in ZooKeeper, as [`Client::inspect_all`](crate::Client::inspect_all) lists it.
///
/// # Examples
/// ```no_run
/// # use zkcoord::Depth;
/// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
/// for object in client.inspect_all("/locks", Depth::All).await? {
///     let holder = object.holder.as_deref().unwrap_or("nobody");
///     println!("{} {}: held by {holder}, {} wait", object.kind.name(), object.path, object.waiters);
/// }
/// # Ok(()) }
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ObjectInfo {
    /// The path to make the object with, below the client's chroot.
    pub path: String,
    /// The kind of the object.
    pub kind: ObjectKind,
    /// The identity of the client that holds the object, or of the first in the queue if several do. For a job, the client that
    /// runs it. For shards, the oldest holder that keeps another worker waiting.
    pub holder: Option<String>,
    /// The time at which the holder queued, or at which the last run of a job began, by the server's clock. The holder may
    /// have been granted the lock much later.
    pub since: Option<SystemTime>,
    /// The number of callers that wait.
    pub waiters: usize,
    /// Human-readable details, such as the value of a counter, the limit of a rate limiter, or the number of permits that are
    /// held. May be empty.
    pub detail: String,
    /// The number of children that were ever created in the directory of the lock's queue, or 0 if the object is not a lock.
    pub(crate) numbers_used: u32,
}

/// Lists the objects at `path` and, with a `depth`, below it, sorted by path. No `path` stands for the root.
pub(crate) async fn inspect_all(
    context: &Context,
    path: Option<&ZnodePath>,
    depth: Option<Depth>,
    retry: Retry,
) -> Result<Vec<ObjectInfo>> {
    let path = path.map_or("/", ZnodePath::as_str);
    let read = |Attempt { link, is_repeated, .. }| async move {
        // On a retry, read the nodes one by one, in case the response to a group was too long.
        let group = if is_repeated { 1 } else { NODES_PER_READ };
        let (synced, tree) = join(link.sync(path), tree::read(&link, path, depth, group)).await;
        synced.and(tree)
    };
    let tree = context.request(retry, || format!("inspecting {path}"), read).await?;
    Ok(compute(move || identify::list(tree, depth)).await)
}
