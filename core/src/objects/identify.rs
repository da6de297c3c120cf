//! Identifies the objects among the nodes that were read: step 4.
//!
//! An object is recognized by its data, by the names of its children, or by both. Where these are the same for two kinds, zkcoord
//! adds a mark that other libraries ignore: a digit in the name of a contender's node (`locks/queue/node_name.rs`), and a child of a
//! striped counter (`ledger/record.rs`).

use std::time::{Duration, SystemTime};

use super::tree::{Data, LOCKS, Node, may_be_member};
use super::{Depth, ObjectInfo, ObjectKind};
use crate::limits::miss_guard::is_key;
use crate::locks::queue::inspect::Summary;
use crate::locks::queue::node_name::Kind;
use crate::locks::semaphore::LEASES;
use crate::once::{self, Control, Progress, Record};
use crate::shards::WORKERS;

/// The name suffix of the lock that guards a kazoo semaphore. The lock is a sibling of the semaphore.
const KAZOO_LOCK_SUFFIX: &str = "-__lock__";

/// The nodes in which the servers keep their own settings.
const SERVER_NODES: [&str; 2] = ["/zookeeper/config", "/zookeeper/quota"];

/// Returns the objects at `root` and, with a `depth`, below it, sorted by path.
pub(super) fn list(root: Option<Node>, depth: Option<Depth>) -> Vec<ObjectInfo> {
    let mut found = Vec::new();
    // The nodes that are still to be identified, starting with the root.
    let mut waiting: Vec<_> = root.iter().map(|root| (root, None)).collect();
    let mut is_root = true;
    while let Some((node, gate)) = waiting.pop() {
        let objects = identify(node, gate);
        if depth.is_some_and(|depth| is_root || depth == Depth::All) {
            let others = node
                .children
                .iter()
                .filter(|child| !is_part(node, &objects, child) && !is_kazoo_semaphore_lock(child, node));
            waiting.extend(
                others.map(|child| (child, node.child(&format!("{}{KAZOO_LOCK_SUFFIX}", child.name())))),
            );
        }
        let is_directory = match &objects[..] {
            [] => node.count > 0,
            [only] => only.kind == ObjectKind::Value && node.members > 0,
            _ => false,
        };
        if is_directory && !is_root && depth == Some(Depth::Children) {
            found.push(object_of(node, ObjectKind::Directory, pluralize(node.count, "child", "children")));
        }
        found.extend(objects);
        is_root = false;
    }
    found.sort_unstable_by(|a, b| (&a.path, a.kind.name()).cmp(&(&b.path, b.kind.name())));
    found
}

/// Returns whether `node` should not be listed by itself, because it is ephemeral or is part of one of its parent's `objects`.
fn is_part(parent: &Node, objects: &[ObjectInfo], node: &Node) -> bool {
    let name = node.name();
    matches!(node.data, Data::Identity(_))
        || parent.queue.as_ref().is_some_and(|queue| queue.first == name)
        // Hide a job's record and history even if no job is listed, which happens when the job's only run was withdrawn.
        || [once::RECORD, once::HISTORY].contains(&name) && parent.child(once::HISTORY).is_some()
        || [once::RETRIES, once::SUCCESS].contains(&name)
        || matches!(node.data, Data::Control(_))
        || objects.iter().any(|object| match object.kind {
            ObjectKind::Semaphore => [LEASES, LOCKS].contains(&name),
            ObjectKind::Once => [once::LOCK, once::RECORD, once::HISTORY, once::ADOPTIONS, once::CONTROL].contains(&name),
            ObjectKind::Shards => [WORKERS, LOCKS].contains(&name),
            ObjectKind::MissGuard => is_key(name),
            _ => false,
        })
}

/// Returns whether the node is the lock of a sibling kazoo semaphore.
fn is_kazoo_semaphore_lock(node: &Node, parent: &Node) -> bool {
    let semaphore = node.name().strip_suffix(KAZOO_LOCK_SUFFIX).and_then(|name| parent.child(name));
    semaphore.is_some_and(|semaphore| matches!(semaphore.data, Data::Number(_)))
}

/// Returns the objects at this node. There may be several, because its data and its children can belong to different ones. `gate`
/// is the sibling that would be the lock of a kazoo semaphore here.
fn identify(node: &Node, gate: Option<&Node>) -> Vec<ObjectInfo> {
    let job = job(node);
    let lock = node.queue.as_ref().and_then(|queue| lock(node, queue));
    let others = match semaphore(node).or_else(|| kazoo_semaphore(node, gate)) {
        Some(semaphore) => [Some(semaphore), None],
        None => [object_in_data(node), miss_guard(node).or_else(|| group(node))],
    };
    [job, lock].into_iter().chain(others).flatten().collect()
}

/// Returns the miss guard at this node, if it has a key.
fn miss_guard(node: &Node) -> Option<ObjectInfo> {
    let is_missed = |key: &Node| {
        let is_loaded = key.queue.as_ref().is_some_and(|queue| queue.purpose == Some(Kind::Load));
        is_key(key.name()) && (is_loaded || key.has_tombstone || matches!(key.data, Data::Misses))
    };
    let has_key = node.children.iter().any(is_missed);
    has_key.then(|| object_of(node, ObjectKind::MissGuard, pluralize(node.keys, "key", "keys")))
}

/// Returns the object that is stored in the node's data, such as a counter, a rate limiter or a value.
fn object_in_data(node: &Node) -> Option<ObjectInfo> {
    let of = |kind, detail: String| Some(object_of(node, kind, detail));
    match (&node.data, node.stripes) {
        (_, Some(stripes)) => of(ObjectKind::StripedCounter, pluralize(stripes, "stripe", "stripes")),
        (Data::Window(window), _) => of(ObjectKind::WindowCounter, window.clone()),
        (Data::Limit(limit), _) => of(ObjectKind::RateLimiter, limit.clone()),
        (Data::Shards(plan), _) => Some(shards(node, plan)),
        (Data::Number(value), _) => of(ObjectKind::Counter, value.to_string()),
        (Data::Unreadable, _) => of(ObjectKind::Unreadable, String::new()),
        _ if node.path == "/" || SERVER_NODES.iter().any(|own| node.path.starts_with(own)) => None,
        (Data::Value(0), _) if node.count > 0 => None,
        // Show only the size, because a value may be a secret.
        (Data::Value(size), _) => of(ObjectKind::Value, pluralize(*size, "byte", "bytes")),
        _ => None,
    }
}

/// Returns the shards with this plan. Their holder is the oldest one that keeps another worker waiting.
fn shards(node: &Node, plan: &str) -> ObjectInfo {
    let workers = node.child(WORKERS).map_or(0, |workers| workers.members);
    let detail = format!("{plan}, {}", pluralize(workers, "worker", "workers"));
    let locks = || node.child(LOCKS).into_iter().flat_map(|locks| &locks.children);
    let waiters = locks().filter_map(|lock| lock.queue.as_ref()).map(|queue| queue.waiters).sum();
    let oldest = locks().flat_map(|lock| &lock.children).min_by_key(|holder| holder.created);
    ObjectInfo { waiters, ..held_by(oldest, object_of(node, ObjectKind::Shards, detail)) }
}

/// Returns the group at this node, if it has a member. Children that were not read count as members.
fn group(node: &Node) -> Option<ObjectInfo> {
    let read = node.children.iter().filter(|child| may_be_member(child.name()));
    let (members, others): (Vec<_>, Vec<_>) = read.partition(|child| matches!(child.data, Data::Identity(_)));
    let detail = pluralize(node.members.saturating_sub(others.len()), "member", "members");
    (node.may_be_group() && !members.is_empty() && node.path != "/")
        .then(|| object_of(node, ObjectKind::Group, detail))
}

fn object_of(node: &Node, kind: ObjectKind, detail: String) -> ObjectInfo {
    ObjectInfo {
        path: node.path.clone(),
        kind,
        holder: None,
        since: None,
        waiters: 0,
        detail,
        numbers_used: 0,
    }
}

/// Returns the job at this node, if there is one.
fn job(node: &Node) -> Option<ObjectInfo> {
    let control = match node.child(once::CONTROL).map(|control| &control.data) {
        Some(Data::Control(control)) => control,
        _ => &Control::default(),
    };
    let states = [(control.pause.is_some(), "paused, "), (control.is_triggered, "triggered, ")];
    let states: String = states.iter().filter_map(|(applies, state)| applies.then_some(*state)).collect();
    let job = match node.child(once::RECORD).map(|record| &record.data) {
        Some(Data::Run(run)) => job_with_run(node, run, control),
        Some(Data::NewerRun(newer)) => object_of(node, ObjectKind::Once, newer.clone()),
        _ if states.is_empty() && node.child(once::ADOPTIONS).is_none() => return None,
        _ => object_of(node, ObjectKind::Once, "not run yet".into()),
    };
    Some(ObjectInfo { detail: states + &job.detail, ..job })
}

/// Returns the job whose last run is `run`.
fn job_with_run(node: &Node, run: &Record, control: &Control) -> ObjectInfo {
    let contenders = node.child(once::LOCK).and_then(|lock| lock.queue.as_ref()).map_or(0, length);
    // After a failure, the holder of the mutex may be a standby that backs off.
    let is_running = run.progress != Progress::Done && contenders > 0 && !control.has_failed(run);
    let detail = match run.progress {
        _ if is_running => "running".to_owned(),
        Progress::Running => match control.attempts_of(run) {
            Some(attempts) if attempts.count >= attempts.limit => {
                format!("given up after {}", pluralize(attempts.count as usize, "attempt", "attempts"))
            }
            _ => format!("not finished by {}", run.by),
        },
        Progress::Started | Progress::Done => format!("done by {}", run.by),
    };
    ObjectInfo {
        holder: is_running.then(|| run.by.clone()),
        since: time(run.began),
        waiters: contenders.saturating_sub(is_running.into()),
        ..object_of(node, ObjectKind::Once, detail)
    }
}

/// Returns the semaphore of zkcoord or Curator at this node, if there is one. Its directories stay for some time when all permits have
/// been released.
fn semaphore(node: &Node) -> Option<ObjectInfo> {
    let (leases, gate) = (node.child(LEASES)?, node.child(LOCKS));
    let held = match &leases.queue {
        Some(queue) if queue.purpose.is_none() => length(queue),
        None if leases.count == 0 && gate.is_some() => 0,
        _ => return None,
    };
    let waiters = gate.and_then(|gate| gate.queue.as_ref()).map_or(0, length);
    let numbers_used = leases.numbers_used.max(gate.map_or(0, |gate| gate.numbers_used));
    Some(ObjectInfo { numbers_used, ..semaphore_info(node, held, leases.children.first(), waiters) })
}

/// Returns the semaphore of kazoo at this node, if there is one. Its leases are children without a number.
fn kazoo_semaphore(node: &Node, gate: Option<&Node>) -> Option<ObjectInfo> {
    let lease = node.children.iter().find(|child| matches!(child.data, Data::Identity(_)));
    let lease = lease.filter(|lease| is_key(lease.name()));
    if !matches!(node.data, Data::Number(_)) || gate.or(lease).is_none() {
        return None;
    }
    let waiters = gate.and_then(|gate| gate.queue.as_ref()).map_or(0, length);
    Some(semaphore_info(node, node.keys, lease, waiters))
}

fn semaphore_info(node: &Node, held: usize, first: Option<&Node>, waiters: usize) -> ObjectInfo {
    let detail = match node.data {
        Data::Number(total) => {
            format!("{held} of {} held", pluralize(total.max(0) as usize, "permit", "permits"))
        }
        _ => format!("{} held", pluralize(held, "permit", "permits")),
    };
    ObjectInfo { waiters, ..held_by(first, object_of(node, ObjectKind::Semaphore, detail)) }
}

/// Returns the lock with this queue, unless it belongs to a miss guard or a semaphore.
fn lock(node: &Node, queue: &Summary) -> Option<ObjectInfo> {
    let kind = match queue.purpose? {
        Kind::Election => ObjectKind::Election,
        Kind::Read | Kind::Write => ObjectKind::RwLock,
        Kind::Load if is_key(node.name()) => return None,
        // Outside a miss guard's key, treat `Kind::Load` as a mutex. The first release put a random digit in that position of the
        // node's name, so its mutexes can look like loads.
        Kind::Mutex | Kind::Load => ObjectKind::Mutex,
    };
    let detail = if queue.holders > 1 { format!("{} readers", queue.holders) } else { String::new() };
    let first = node.child(&queue.first);
    Some(ObjectInfo {
        waiters: queue.waiters,
        numbers_used: node.numbers_used,
        ..held_by(first, object_of(node, kind, detail))
    })
}

/// Fills in the object's holder from the contender node `first`.
fn held_by(first: Option<&Node>, object: ObjectInfo) -> ObjectInfo {
    let Some(Node { data: Data::Identity(identity), created, .. }) = first else { return object };
    let holder = Some(identity.as_deref().unwrap_or_default().to_owned());
    ObjectInfo { holder, since: time(*created), ..object }
}

fn length(queue: &Summary) -> usize {
    queue.holders + queue.waiters
}

/// Converts milliseconds since 1970 to a time. Returns `None` if a binding could not represent it: C++ has no dates after 2262.
fn time(millis: i64) -> Option<SystemTime> {
    let millis = u64::try_from(millis).ok().filter(|_| millis < i64::MAX / 1_000_000)?;
    Some(SystemTime::UNIX_EPOCH + Duration::from_millis(millis))
}

fn pluralize(count: usize, one: &str, many: &str) -> String {
    format!("{count} {}", if count == 1 { one } else { many })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::objects::tree::assemble;

    /// Guards against quadratic time: scanning all siblings for each node would take hours.
    #[test]
    fn a_hundred_thousand_siblings_are_listed() {
        let node = |path| (0, Node::new(path, Data::Number(1), 0, &[]));
        let users = (0..100_000).map(|number| format!("/users/{number}"));
        let paths =
            ["/users".to_owned()].into_iter().chain(users).chain([format!("/users/7{KAZOO_LOCK_SUFFIX}")]);
        let found = list(assemble(paths.map(node).collect()), Some(Depth::Children));
        assert_eq!(found.len(), 100_001);
        let semaphores = found.iter().filter(|object| object.kind == ObjectKind::Semaphore);
        assert_eq!(semaphores.map(|object| &object.path).collect::<Vec<_>>(), ["/users/7"]);
    }
}
