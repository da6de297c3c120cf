//! Decides when a client merges stripes: after a sum, when it creates its own stripe, and when it is idle.

use std::sync::Arc;

use tokio::task::JoinHandle;

use super::adder::Adder;
use super::sum::Snapshot;
use crate::context::Context;
use crate::counters::stripes::{is_abandoned_stripe, is_stripe, merge_page};
use crate::ledger::{page_size, shuffled_children, spawn_cleanup};
use crate::session::{BatchedLink, Entry, Fault, Link, Refusal};
use crate::util::random;

impl Adder {
    /// Starts a task that merges the abandoned stripes in `snapshot`. Returns `None` if there are none, or the client is
    /// disconnected.
    pub(super) fn merge_abandoned(
        self: &Arc<Self>,
        context: &Context,
        snapshot: &Snapshot,
    ) -> Option<JoinHandle<()>> {
        let now = snapshot.base.iter().chain(&snapshot.stripes).map(|part| part.mtime).max()?;
        let free =
            snapshot.stripes.iter().filter(|it| self.may_merge(&it.name, it.has_children, it.mtime, now));
        let mut names: Vec<_> = free.map(|stripe| stripe.name.clone()).collect();
        if names.is_empty() {
            return None;
        }
        random::shuffle(&mut names);
        let (adder, link) = (self.clone(), context.connected_now().ok()?.linked_now()?);
        spawn_cleanup(context, async move {
            let _merging = adder.merging.lock().await;
            for names in names.chunks(page_size(adder.path())) {
                if adder.merge(&link, names, now).await.is_none() {
                    return;
                }
            }
        })
    }

    /// Merges the stripes other than `own` that are abandoned at the time `now`, following the policy in `ledger/cleanup.rs`.
    pub(super) async fn merge_others(self: Arc<Self>, link: Arc<BatchedLink>, own: String, now: i64) {
        let _merging = self.merging.lock().await;
        let Ok(mut names) = shuffled_children(&link, self.path(), is_stripe).await else { return };
        names.retain(|name| *name != own);
        for names in names.chunks(page_size(self.path())) {
            if let None | Some(0) = self.merge(&link, names, now).await {
                return;
            }
        }
    }

    /// Merges the idle stripe that this client has given up. If that fails and the stripe still exists, it is kept for the next
    /// call.
    pub(super) async fn merge_given_up(&self, context: &Context) {
        let link = context.connected_now().ok().and_then(|session| session.linked_now());
        let (Some(link), Some(name)) = (link, self.given_up()) else { return };
        let path = self.path.child(&name);
        if self.merge(&link, &[name], i64::MAX).await == Some(1)
            || matches!(link.get_quorum_synced(&path).await, Err(Fault::Refused(Refusal::NoNode)))
        {
            self.forget_given_up();
        }
    }

    /// Merges one page. Returns the number of merged stripes, or `None` after a fault.
    async fn merge(&self, link: &Link, names: &[String], now: i64) -> Option<usize> {
        let is_free = |name: &str, it: &Entry| self.may_merge(name, it.children.count > 0, it.mtime, now);
        let merged = merge_page(link, self.path(), names, is_free, false).await.map(|paths| paths.len());
        merged.inspect_err(|fault| tracing::debug!(path = self.path(), ?fault, "merge failed")).ok()
    }

    /// Returns whether a stripe can be merged. Excludes the stripe that this client is writing, because it may be needed to
    /// resolve a lost response.
    fn may_merge(&self, name: &str, has_children: bool, mtime: i64, now: i64) -> bool {
        is_abandoned_stripe(has_children, mtime, now) && !self.is_writing(name)
    }
}
