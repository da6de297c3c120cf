//! The requests of a call that waits in the queue of a job's mutex (`standby.rs`).

use std::sync::Arc;

use super::nodes::{Nodes, none_if_missing};
use super::record::Record;
use crate::error::Result;
use crate::locks::queue::node_name::ContenderName;
use crate::session::{BatchedLink, Fault, Refusal, Watch};

/// How many nodes of waiters are read in one request.
const BATCH_SIZE: usize = 8;

/// The numbers of waiters for a job's mutex that have queued before a certain time, and since then.
pub(super) struct Waiters {
    pub(super) earlier: usize,
    pub(super) later: usize,
}

impl Nodes {
    /// Reads the record, and watches for its next change.
    pub(super) async fn watch_record(&self) -> Result<(Option<Record>, Watch)> {
        let read = |link: Arc<BatchedLink>| async move {
            loop {
                if let Some((entry, watch)) = none_if_missing(link.watch_entry(self.record.as_str()).await)? {
                    return Ok((Some(entry), watch));
                }
                if let (false, watch) = link.watch_existence(self.record.as_str()).await? {
                    return Ok((None, watch));
                }
            }
        };
        let (entry, watch) = self.request("watching", read).await?;
        Ok((self.decode(entry.as_ref())?, watch))
    }

    /// Counts the waiters that have queued before `time`, and the others. One that has just left may count as earlier.
    pub(super) async fn waiters(&self, time: i64) -> Result<Waiters> {
        let count = |link: Arc<BatchedLink>| async move {
            let names = none_if_missing(link.children(self.lock.as_str()).await)?.unwrap_or_default();
            let mut queue: Vec<_> = names.iter().filter_map(|name| ContenderName::parse(name)).collect();
            queue.sort_by_key(|contender| contender.sequence);
            let waiters: Vec<_> = queue.iter().skip(1).map(|waiter| self.lock.child(waiter.name)).collect();
            let mut earlier = 0;
            // Read only up to the first later waiter, because a whole fleet may be counting at once.
            for batch in waiters.chunks(BATCH_SIZE) {
                for entry in link.get_all(&batch.iter().map(String::as_str).collect::<Vec<_>>()).await? {
                    match entry {
                        Ok(entry) if entry.ctime >= time => {
                            return Ok(Waiters { earlier, later: waiters.len() - earlier });
                        }
                        Ok(_) | Err(Fault::Refused(Refusal::NoNode | Refusal::NotAuthorized)) => earlier += 1,
                        Err(fault) => return Err(fault),
                    }
                }
            }
            Ok(Waiters { earlier, later: 0 })
        };
        self.request("reading", count).await
    }
}
