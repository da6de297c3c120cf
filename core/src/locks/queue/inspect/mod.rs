//! Reading a lock's queue: the holders, the waiters, and whether their libraries exclude each other at all.
//!
//! 1. `sync` and list the directory.
//! 2. Order the contenders by number. Those that no contender ahead excludes are holders; the others wait.
//! 3. Warn of mixes of libraries that do not exclude each other. docs/locks.md lists them.
//! 4. Read every contender's node. Up to [`MAX_IN_FLIGHT`] nodes are read with one request each, in a single round trip. In a
//!    longer queue, each request reads several nodes, which costs the server and the client far less.
//! 5. If a holder has left since the listing, the next contenders hold the lock. List the directory again if the new holders
//!    cannot be determined, because none of the listed contenders is left, or because the holder may have been downgraded
//!    (`look.rs`).
//!
//! To read all locks below a path takes one more round trip, for the list of their directories.
//!
//! A queue may have a hundred thousand contenders, and the thread that does this also keeps the leases of held locks. So steps
//! 2 and 3 run elsewhere if the queue is long, and in step 4 a heartbeat never waits behind more than a few requests.

mod look;
mod lookalikes;
mod summary;
mod warnings;

use std::ops::Deref;
use std::time::{Duration, SystemTime};

use futures_util::future::join;
use futures_util::stream::{self, StreamExt, TryStreamExt};

use super::node_name::{ContenderName, Kind, Library};
use crate::context::{Attempt, Context};
use crate::error::Result;
use crate::op::Retry;
use crate::path::{ZnodePath, is_mailbox, name_of};
use crate::runtime::compute;
use crate::session::{Entry, Fault, Link, Refusal};
use look::QueueScan;
pub(crate) use lookalikes::without_lookalikes;
pub(crate) use summary::Summary;
use warnings::warnings;

/// A holder or a waiter in a lock's queue.
///
/// # Examples
/// ```no_run
/// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
/// let queue = client.mutex("/locks/report").inspect().await?;
/// for holder in queue.iter().filter(|contender| contender.is_holder) {
///     println!("held by {}, which queued at {:?}", holder.identity, holder.waiting_since);
/// }
/// # Ok(()) }
/// ```
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Contender {
    /// The path of its node, below the client's chroot.
    pub node: String,
    /// The text in its node. zkcoord writes `host:pid` or the client's configured identity, Curator the client's address,
    /// kazoo its `identifier`.
    pub identity: String,
    /// The session that it belongs to; 0 if the node is not ephemeral.
    pub session_id: i64,
    /// `true` if it holds the lock, `false` if it waits. If its library does not see some contenders ahead of it, as the queue's
    /// warnings say, it may hold the lock although it is listed as waiting.
    pub is_holder: bool,
    /// `true` if it asks for a read lock, which does not exclude other readers.
    pub is_reader: bool,
    /// The library that created the node.
    pub library: Library,
    /// The time at which it queued, by the server's clock. A holder may have been granted the lock much later.
    pub waiting_since: SystemTime,
}

/// A lock's queue, in order. Dereferences to a slice of its contenders.
///
/// # Examples
/// ```no_run
/// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
/// let queue = client.mutex("/locks/report").inspect().await?;
/// println!("{} in the queue", queue.len());
/// queue.warnings.iter().for_each(|warning| eprintln!("{warning}"));
/// # Ok(()) }
/// ```
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Queue {
    /// The contenders, in order of arrival.
    pub contenders: Vec<Contender>,
    /// Problems of the queue, each with the advice to solve it. Empty if all contenders can see each other.
    pub warnings: Vec<String>,
}

impl Deref for Queue {
    type Target = [Contender];

    fn deref(&self) -> &[Contender] {
        &self.contenders
    }
}

/// The number of nodes that are read at the same time.
pub(crate) const MAX_IN_FLIGHT: usize = 512;

/// The number of nodes that one request reads if there are many. Their data, of at most 1 MiB each by default, must fit in an
/// answer that our transport takes (16 MiB).
pub(crate) const NODES_PER_READ: usize = 15;

/// A listing with this many names is parsed on another thread, so that it does not delay heartbeats.
const LONG_QUEUE_LEN: usize = 1_000;

/// How many times a queue is listed if its holders keep leaving while it is read. After that, it is returned without a holder.
const MAX_LISTINGS: usize = 8;

/// Reads the queue in `directory`. A missing directory is an empty queue.
pub(crate) async fn inspect(context: &Context, directory: &ZnodePath, retry: Retry) -> Result<Queue> {
    let queues = read_all(context, directory, retry, Depth::Queue).await?;
    Ok(queues.into_iter().map(|(_, queue)| queue).next().unwrap_or_default())
}

/// Reads the queues in all directories below `root`, by their names. Empty queues are left out.
pub(crate) async fn inspect_queues(
    context: &Context,
    root: &ZnodePath,
    retry: Retry,
) -> Result<Vec<(String, Queue)>> {
    let mut queues = read_all(context, root, retry, Depth::Queues).await?;
    queues.retain(|(_, queue)| !queue.is_empty());
    Ok(queues)
}

/// Where the queues are, relative to the given path.
#[derive(Clone, Copy, Debug)]
enum Depth {
    /// One queue, in the directory itself.
    Queue,
    /// The queues in the directories below.
    Queues,
}

/// Reads the queues at or below `path`, each with its directory's name.
async fn read_all(
    context: &Context,
    path: &ZnodePath,
    retry: Retry,
    depth: Depth,
) -> Result<Vec<(String, Queue)>> {
    let send = |Attempt { link, is_repeated, .. }| async move {
        // On a retry, read the nodes one by one, in case the response to a group was too long.
        let group = if is_repeated { 1 } else { NODES_PER_READ };
        let read = async {
            let mut names = match depth {
                Depth::Queue => vec![name_of(path.as_str()).to_owned()],
                Depth::Queues => children(&link, path.as_str()).await?,
            };
            names.sort_unstable();
            let directory = |name: &String| match depth {
                Depth::Queue => path.as_str().to_owned(),
                Depth::Queues => path.child(name),
            };
            let queues = read_queues(&link, names.iter().map(directory).collect(), group).await?;
            Ok::<Vec<_>, Fault>(names.into_iter().zip(queues).collect())
        };
        let (synced, queues) = join(link.sync(path.as_str()), read).await;
        synced.and(queues)
    };
    context.request(retry, || format!("inspecting {}", path.as_str()), send).await
}

/// Reads the queues in these directories. If there are many nodes, one request reads up to `group` of them.
async fn read_queues(link: &Link, directories: Vec<String>, group: usize) -> Result<Vec<Queue>, Fault> {
    let mut queues = vec![Queue::default(); directories.len()];
    let mut unclear: Vec<_> = directories.into_iter().enumerate().collect();
    for _ in 0..MAX_LISTINGS {
        let looks =
            look(link, unclear.iter().map(|(_, directory)| directory.clone()).collect(), group).await?;
        let mut looks = looks.into_iter();
        unclear.retain(|(index, _)| {
            looks.next().is_some_and(|mut look| {
                let is_clear = look.finish();
                queues[*index] = look.queue;
                !is_clear
            })
        });
        if unclear.is_empty() {
            break;
        }
    }
    Ok(queues)
}

/// Lists each of these directories once, and reads the nodes of its contenders.
async fn look(link: &Link, directories: Vec<String>, group: usize) -> Result<Vec<QueueScan>, Fault> {
    let listings = directories.into_iter().map(|directory| async move {
        let names = without_lookalikes(link, &directory, children(link, &directory).await?).await?;
        if names.len() < LONG_QUEUE_LEN {
            return Ok(QueueNames::read(directory, names));
        }
        Ok::<_, Fault>(compute(move || QueueNames::read(directory, names)).await)
    });
    let listings: Vec<QueueNames> = stream::iter(listings).buffered(MAX_IN_FLIGHT).try_collect().await?;
    let mut looks: Vec<_> =
        listings.iter().map(|listed| QueueScan::new(&listed.holders, listed.warnings.clone())).collect();
    let count: usize = listings.iter().map(|listed| listed.names.len()).sum();
    let group = if count > MAX_IN_FLIGHT { group } else { 1 };
    let mut all = listings
        .into_iter()
        .enumerate()
        .flat_map(|(index, listed)| std::iter::repeat(index).zip(listed.into_contenders()));
    let groups = std::iter::from_fn(|| {
        Some(all.by_ref().take(group).collect::<Vec<_>>()).filter(|group| !group.is_empty())
    });
    let reads = groups.map(|group| async move {
        let paths: Vec<_> = group.iter().map(|(_, contender)| contender.node.as_str()).collect();
        let entries = link.get_all(&paths).await;
        (group, entries)
    });
    let mut reads = stream::iter(reads).buffered(MAX_IN_FLIGHT / group);
    while let Some((group, entries)) = reads.next().await {
        for ((index, mut contender), entry) in group.into_iter().zip(entries?) {
            match entry {
                Ok(entry) => {
                    contender.describe(entry);
                    looks[index].queue.contenders.push(contender);
                }
                Err(Fault::Refused(Refusal::NoNode)) => looks[index].note_left(&contender),
                Err(fault) => return Err(fault),
            }
        }
    }
    Ok(looks)
}

/// Lists the node's children. A missing node has none.
async fn children(link: &Link, path: &str) -> Result<Vec<String>, Fault> {
    match link.children(path).await {
        Err(Fault::Refused(Refusal::NoNode)) => Ok(Vec::new()),
        names => names,
    }
}

/// What is known about a queue from its node names alone, before the nodes are read.
struct QueueNames {
    directory: String,
    /// The names of the contenders, in the order of the queue.
    names: Vec<String>,
    holders: Vec<bool>,
    warnings: Vec<String>,
}

impl QueueNames {
    fn read(directory: String, mut names: Vec<String>) -> QueueNames {
        let children = names.iter().filter(|name| !is_mailbox(name)).count();
        names.retain(|name| ContenderName::parse(name).is_some());
        names.sort_unstable();
        names.sort_by_cached_key(|name| ContenderName::parse(name).map(|name| name.sequence));
        let parsed = contenders_among(&names);
        let mut warnings = warnings(&parsed, children - parsed.len());
        warnings.extend((parsed.is_empty() && children > 0).then(|| no_queue_warning(&directory, children)));
        QueueNames { holders: holders(&parsed), directory, names, warnings }
    }

    /// Makes each contender only when its node is about to be read, so that a long queue is not in memory twice.
    fn into_contenders(self) -> impl Iterator<Item = Contender> {
        let QueueNames { directory, names, holders, .. } = self;
        names.into_iter().zip(holders).filter_map(move |(name, is_holder)| {
            let name = ContenderName::parse(&name)?;
            Some(Contender {
                node: format!("{directory}/{}", name.name),
                identity: String::new(),
                session_id: 0,
                is_holder,
                is_reader: name.kind() == Kind::Read,
                library: name.library(),
                waiting_since: SystemTime::UNIX_EPOCH,
            })
        })
    }
}

/// Returns the warning for a directory that has children but no contenders. The user may have passed the parent of several locks.
fn no_queue_warning(directory: &str, children: usize) -> String {
    let children = if children == 1 { "1 child".to_owned() } else { format!("{children} children") };
    format!(
        "{directory} has no queue, but {children}. To list the locks, counters and other objects below it, use `inspect_all` or \
         `zkcoord ls {directory}`"
    )
}

impl Contender {
    /// Fills in the identity, the session and the time from the contender's node.
    fn describe(&mut self, entry: Entry) {
        self.identity = String::from_utf8_lossy(&entry.data).into_owned();
        self.session_id = entry.owner;
        self.waiting_since += Duration::from_millis(entry.ctime.max(0) as u64);
    }
}

/// Returns the contenders among the names of a directory's children, ordered by number.
fn contenders_among(names: &[String]) -> Vec<ContenderName<'_>> {
    let mut contenders: Vec<_> = names.iter().filter_map(|name| ContenderName::parse(name)).collect();
    contenders.sort_unstable_by_key(|contender| (contender.sequence, contender.name));
    contenders
}

/// Returns for each of the contenders, which are ordered by number, whether it holds the lock: no other contender ahead excludes
/// it. A write lock and the read lock to which it is being downgraded have the same number and do not exclude each other. If the
/// numbers are used up, no holder is known.
fn holders(contenders: &[ContenderName<'_>]) -> Vec<bool> {
    if contenders.iter().any(|it| it.sequence < 0 || it.sequence == i32::MAX) {
        return vec![false; contenders.len()];
    }
    let mut holders = Vec::with_capacity(contenders.len());
    let mut exclusive_ahead = false;
    for equals in contenders.chunk_by(|a, b| a.sequence == b.sequence) {
        let any_ahead = !holders.is_empty();
        let exclusive: Vec<_> = equals.iter().filter(|it| it.kind() != Kind::Read).collect();
        for this in equals {
            let holds = match this.kind() {
                _ if exclusive.len() > 1 => false,
                Kind::Read => !exclusive_ahead && is_first(this, exclusive.iter().copied()),
                _ => !any_ahead && is_first(this, equals.iter()),
            };
            holders.push(holds);
        }
        exclusive_ahead |= !exclusive.is_empty();
    }
    holders
}

/// Returns whether `this` is not blocked by `excluding`, the conflicting contenders with the same sequence number. That is so
/// only if each of them forms a downgrade pair with `this`.
fn is_first<'a>(this: &ContenderName<'_>, excluding: impl Iterator<Item = &'a ContenderName<'a>>) -> bool {
    // Allow several read locks with the write lock's number, because the node of a cancelled downgrade may still exist.
    excluding.filter(|other| other.name != this.name).all(|twin| twin.shares_position_with(this))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the same as [`holders`] for one contender, straight from the definition.
    fn is_holder(this: &ContenderName<'_>, all: &[ContenderName<'_>]) -> bool {
        let writers = all.iter().filter(|it| it.sequence == this.sequence && it.kind() != Kind::Read).count();
        let is_twin = |other: &ContenderName<'_>| writers == 1 && other.shares_position_with(this);
        let excluding = |other: &&ContenderName<'_>| {
            let is_exclusive = other.kind() != Kind::Read || this.kind() != Kind::Read;
            is_exclusive && other.name != this.name && !is_twin(other) && other.sequence <= this.sequence
        };
        all.iter().all(|it| it.sequence >= 0 && it.sequence < i32::MAX)
            && !all.iter().any(|it| excluding(&it))
    }

    #[test]
    fn the_holders_of_small_queues_are_those_of_the_definition() {
        let kinds = ["a-lock-", "a-__READ__", "a-__WRIT__", "_c_0123456789ab8def__lock__", "a__rlock__"];
        let numbers = ["0000000001", "0000000002", "0000000003", "2147483647"];
        // A linear congruential generator is random enough, and the same in every run.
        let mut state = 1_u32;
        let mut random = |limit: usize| {
            state = state.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
            (state >> 8) as usize % limit
        };
        let mut holding = 0;
        for _ in 0..20_000 {
            let count = random(6);
            // Pick the maximum sequence number rarely, because a queue that contains it has no holder.
            let number = |random: &mut dyn FnMut(usize) -> usize| numbers[random(25) / 8];
            let mut names: Vec<String> = (0..count)
                .map(|_| format!("{}{}", kinds[random(kinds.len())], number(&mut random)))
                .collect();
            names.sort_unstable();
            names.dedup();
            let mut parsed: Vec<_> = names.iter().filter_map(|name| ContenderName::parse(name)).collect();
            parsed.sort_unstable_by_key(|contender| (contender.sequence, contender.name));
            let expected: Vec<_> = parsed.iter().map(|this| is_holder(this, &parsed)).collect();
            assert_eq!(holders(&parsed), expected, "{names:?}");
            holding += expected.iter().filter(|is_holder| **is_holder).count();
        }
        assert!(holding > 10_000, "{holding}");
    }
}
