//! Finds out which workers are alive: step 3 of the [recipe](super).
//!
//! A worker that was killed stays in the group until its session expires, so a crash loop fills the group with dead workers. To
//! show that it is alive, each worker therefore *answers* every join by rewriting its own node. No watches on these nodes are
//! needed, because the last worker to answer sees all answers and can write the plan.

use std::collections::BTreeSet;

use futures_util::future::try_join_all;

use crate::locks::queue::inspect::NODES_PER_READ;
use crate::path::ZnodePath;
use crate::session::{Entry, Fault, Link, Refusal, Write};

/// Rewrites the node of the worker `own` to show that it is alive. Returns the workers that have not done so since the most
/// recent join.
pub(super) async fn silent_workers(
    link: &Link,
    group: &ZnodePath,
    workers: &BTreeSet<String>,
    own: &str,
) -> Result<BTreeSet<String>, Fault> {
    let mut entries = read(link, group, workers).await?;
    let last_join = entries.iter().map(|(_, entry)| entry.czxid).max().unwrap_or(0);
    let has_answered = |entry: &Entry| entry.mzxid > last_join;
    if let Some((_, entry)) = entries.iter().find(|(name, entry)| *name == own && !has_answered(entry)) {
        let answer = Write::Set { path: &group.child(own), data: &entry.data, version: None };
        link.multi(&[answer]).await.map_err(|failed| failed.fault)?;
        entries = read(link, group, workers).await?;
    }
    // Assume that a worker whose node was never rewritten is alive. It may have just joined, and all workers
    // must judge alike, or they would overwrite each other's plans.
    let alive = entries.into_iter().filter(|(_, entry)| has_answered(entry) || entry.version == 0);
    Ok(workers - &alive.map(|(name, _)| name.clone()).collect())
}

/// Reads the nodes of the workers, except those that are gone by now.
async fn read<'a>(
    link: &Link,
    group: &ZnodePath,
    workers: &'a BTreeSet<String>,
) -> Result<Vec<(&'a String, Entry)>, Fault> {
    let paths: Vec<_> = workers.iter().map(|name| group.child(name)).collect();
    let paths: Vec<_> = paths.iter().map(String::as_str).collect();
    let entries = try_join_all(paths.chunks(NODES_PER_READ).map(|paths| link.get_all(paths))).await?;
    let entries = workers.iter().zip(entries.into_iter().flatten());
    let present = entries.filter(|(_, entry)| !matches!(entry, Err(Fault::Refused(Refusal::NoNode))));
    present.map(|(name, entry)| Ok((name, entry?))).collect()
}
