//! The requests of a call that waits in the queue of a job's mutex (`standby.rs`).

use std::ops::Range;
use std::sync::Arc;

use super::nodes::{Nodes, none_if_missing};
use super::record::Record;
use crate::error::Result;
use crate::locks::queue::node_name::ContenderName;
use crate::session::{BatchedLink, Fault, Refusal, Watch};

/// How many nodes of waiters are read in one request.
const BATCH_SIZE: usize = 8;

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

    /// Returns whether at least `number` waiters have queued within `times`.
    pub(super) async fn has_waiters(&self, number: usize, times: &Range<i64>) -> Result<bool> {
        let count = |link: Arc<BatchedLink>| async move {
            let names = none_if_missing(link.children(self.lock.as_str()).await)?.unwrap_or_default();
            let mut queue: Vec<_> = names.iter().filter_map(|name| ContenderName::parse(name)).collect();
            queue.sort_by_key(|contender| contender.sequence);
            let waiters: Vec<_> = queue.iter().skip(1).map(|waiter| self.lock.child(waiter.name)).collect();
            let mut found = 0;
            // Read only as far as necessary, because a whole fleet may be counting at once.
            for batch in waiters.chunks(BATCH_SIZE) {
                for entry in link.get_all(&batch.iter().map(String::as_str).collect::<Vec<_>>()).await? {
                    match entry {
                        Ok(entry) if entry.ctime >= times.end => return Ok(false),
                        Ok(entry) => found += usize::from(entry.ctime >= times.start),
                        Err(Fault::Refused(Refusal::NoNode | Refusal::NotAuthorized)) => {}
                        Err(fault) => return Err(fault),
                    }
                    if found == number {
                        return Ok(true);
                    }
                }
            }
            Ok(false)
        };
        self.request("reading", count).await
    }
}
