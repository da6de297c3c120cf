//! Wakes a serving replica when its job is paused, resumed, triggered or forgotten.
//!
//! An ordinary run must not fire these watches, so that it costs no requests here. Every run writes the history's data, so
//! `forget` is detected with a child watch on the history instead. That node never has children, so the watch fires only when it
//! is deleted.

use std::sync::Arc;

use futures_util::FutureExt;
use futures_util::future::join;

use super::nodes::{Nodes, none_if_missing};
use crate::error::Result;
use crate::session::{BatchedLink, Fault, Watch, WatchEvent};

/// The watches of one `serve` loop. A watch is `None` before it is set and after it has fired.
pub(super) struct JobWatch {
    nodes: Nodes,
    control: Option<Watch>,
    history: Option<Watch>,
    /// `false` if the history was missing, so that its watch waits for its creation.
    has_history: bool,
}

impl JobWatch {
    pub(super) fn new(nodes: Nodes) -> JobWatch {
        JobWatch { nodes, control: None, history: None, has_history: false }
    }

    /// Sets the watches that are missing or have fired. Call it before reading the job, so that no change is missed.
    pub(super) async fn renew(&mut self) -> Result<()> {
        let JobWatch { nodes, control, history, has_history } = self;
        for watch in [&mut *control, &mut *history] {
            watch.take_if(|watch| watch.wait().now_or_never().is_some());
        }
        let (control, history) =
            join(watch_control(nodes, control), watch_history(nodes, history, has_history)).await;
        control.and(history)
    }

    /// Waits until the job may have changed, or the connection has ended. Cancel safe.
    pub(super) async fn changed(&mut self) {
        loop {
            let event = tokio::select! {
                biased;
                _ = fired(&mut self.control) => return,
                event = fired(&mut self.history) => event,
            };
            if self.has_history || event == WatchEvent::LinkEnded {
                return;
            }
            // The history was just created by the job's first run, not by an operator. Renew the watch and keep waiting, so that
            // the back-off after a failed first run is not cut short.
            let watched = watch_history(&self.nodes, &mut self.history, &mut self.has_history).await;
            if watched.is_err() || !self.has_history {
                return;
            }
        }
    }
}

async fn watch_control(nodes: &Nodes, slot: &mut Option<Watch>) -> Result<()> {
    if slot.is_none() {
        let watch =
            |link: Arc<BatchedLink>| async move { link.watch_existence(nodes.control.as_str()).await };
        *slot = Some(nodes.request("watching", watch).await?.1);
    }
    Ok(())
}

async fn watch_history(nodes: &Nodes, slot: &mut Option<Watch>, exists: &mut bool) -> Result<()> {
    if slot.is_none() {
        let watch = |link| watch_deletion_or_creation(link, nodes.history.as_str());
        let (is_there, watch) = nodes.request("watching", watch).await?;
        (*exists, *slot) = (is_there, Some(watch));
    }
    Ok(())
}

/// Returns whether the node exists, and a watch that fires when that changes.
async fn watch_deletion_or_creation(link: Arc<BatchedLink>, path: &str) -> Result<(bool, Watch), Fault> {
    loop {
        if let Some((_, watch)) = none_if_missing(link.watch_children(path).await)? {
            return Ok((true, watch));
        }
        if let (false, watch) = link.watch_existence(path).await? {
            return Ok((false, watch));
        }
    }
}

/// Waits until the watch fires, and removes it.
async fn fired(slot: &mut Option<Watch>) -> WatchEvent {
    let Some(watch) = slot else { return WatchEvent::LinkEnded };
    let event = watch.wait().await;
    *slot = None;
    event
}
