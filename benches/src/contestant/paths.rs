//! The paths of the workloads with a lock for each order or a counter for each user, and their limits: one multi for each step of a
//! whole batch.

use std::sync::atomic::{AtomicUsize, Ordering};

use zookeeper_client as zk;

use super::limits::{BARE, EPHEMERAL, OPEN, PERSISTENT, create_counter, created};
use crate::Result;
use crate::job::Job;
use crate::laps::Laps;

/// The number of paths that a verb ending in `-known` uses in turn.
const KNOWN: usize = 64;

/// Returns the path of the job's next operation.
pub(super) fn next(job: &Job) -> String {
    static NUMBER: AtomicUsize = AtomicUsize::new(0);
    let number = NUMBER.fetch_add(1, Ordering::Relaxed);
    format!("{}/{}", job.path, if job.verb.ends_with("-known") { number % KNOWN } else { number })
}

/// Runs the limit of `lock-new`, `add-new` or `add-known`.
pub(super) async fn limit(client: zk::Client, job: Job, laps: Laps) -> Result<Laps> {
    let mut laps = laps.ops_per_lap(job.crew);
    if job.verb == "add-known" && client.check_stat(&next(&job)).await?.is_none() {
        for _ in 0..KNOWN {
            create_counter(&client, &next(&job)).await?;
        }
    }
    while let Some(start) = laps.start() {
        let mut multi = client.new_multi_writer();
        for path in (0..job.crew).map(|_| next(&job)) {
            match job.verb.as_str() {
                "add-known" => multi.add_set_data(&path, &[0; 8], None)?,
                "add-new" => multi.add_create(&path, &[0; 8], &PERSISTENT)?,
                _ => {
                    multi.add_create(&path, b"", &zk::CreateMode::Container.with_acls(OPEN))?;
                    multi.add_create(&format!("{path}/{}", BARE.0), BARE.1, &EPHEMERAL)?;
                }
            }
        }
        let written = multi.commit().await?;
        if job.verb == "lock-new" {
            let mut contenders = written.into_iter().skip(1).step_by(2).filter_map(created);
            contenders.try_for_each(|node| multi.add_delete(&node, None))?;
            multi.commit().await?;
        }
        laps.end(start);
    }
    Ok(laps)
}

/// Runs `record-new` or `record-known`: the limit of an add, with the requests that make it count exactly once.
pub(super) async fn limit_with_records(client: zk::Client, job: Job, laps: Laps) -> Result<Laps> {
    let mut laps = laps.ops_per_lap(job.crew);
    let is_known = job.verb == "record-known";
    let record = |counter: &str| format!("{counter}/_zkcoord-{:032}-0", 0);
    if is_known && client.check_stat(&next(&job)).await?.is_none() {
        for path in (0..KNOWN).map(|_| next(&job)) {
            create_counter(&client, &path).await?;
            create_counter(&client, &record(&path)).await?;
        }
    }
    while let Some(start) = laps.start() {
        let paths: Vec<_> = (0..job.crew).map(|_| next(&job)).collect();
        if !is_known {
            let mut reads = client.new_multi_reader();
            paths.iter().chain([&job.path]).try_for_each(|path| reads.add_get_data(path))?;
            let (_fence, read) = tokio::join!(client.delete("/missing", None), reads.commit());
            read?;
        }
        let mut multi = client.new_multi_writer();
        for node in paths.iter().flat_map(|path| [path.clone(), record(path)]) {
            match is_known {
                true => multi.add_set_data(&node, &[0; 8], None)?,
                false => multi.add_create(&node, &[0; 8], &PERSISTENT)?,
            }
        }
        multi.commit().await?;
        laps.end(start);
    }
    Ok(laps)
}
