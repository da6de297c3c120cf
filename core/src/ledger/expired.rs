//! The nodes of rate limiters and window counters, when they are worth nothing any more.
//!
//! Some time after its last change, the state of such a node is equivalent to that of a missing one. The client that wrote it last
//! deletes it then, so that a limiter for each user costs nothing when the user has gone:
//!
//! 1. A ledger that becomes idle gives up its memory and its record (`record.rs`). Path, version and expiry of the node remain.
//! 2. When the leader's clock shows the expiry, the node is deleted, on condition that it is still the same one, with the same version.
//!    Otherwise another client wrote it later, and deletes it.
//! 3. A node with children cannot be deleted. They are records of clients that still use it, or have died. The client looks again
//!    later, each time after twice as long, and deletes records that need not be kept any longer. Only the child that keeps a container
//!    is deleted together with the node.
//! 4. A node that was deleted may be created again, and reach the same version. So a client writes an existing node only as read
//!    behind the creation of its own record there, which keeps the node from being deleted (`writer.rs`).

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use parking_lot::Mutex;

use super::record::{KEPT, delete_old_records};
use crate::context::Context;
use crate::session::{Fault, Link, Moment, Refusal, Write, time_probe};
use crate::util::time::{BootInstant, Instant};

/// The number of nodes that are deleted at the same time.
const PARALLEL: usize = 500;

/// A node that this client wrote last, as far as it knows.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Expiring {
    /// The time from which on it can be deleted, in microseconds since 1970 by the leader's clock.
    pub(super) expiry: i64,
    pub(super) path: Box<str>,
    pub(super) version: i32,
    /// The transaction that created it, if that is known: a node that is deleted and created again may reach the same version.
    pub(super) czxid: Option<i64>,
    /// The number of times that it had children.
    pub(super) tries: u8,
}

/// The nodes that this client is to delete.
#[derive(Debug, Default)]
pub(super) struct ExpiringNodes(Mutex<Queue>);

#[derive(Debug, Default)]
struct Queue {
    nodes: BinaryHeap<Reverse<Expiring>>,
    /// The time before which none expires. `None` if that is not known.
    next: Option<Instant>,
}

impl ExpiringNodes {
    pub(super) fn add(&self, node: Expiring) {
        // A delete that is conditional on version -1 would be unconditional.
        if node.version != -1 {
            let mut queue = self.0.lock();
            queue.nodes.push(Reverse(node));
            queue.next = None;
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.lock().nodes.is_empty()
    }

    /// Deletes the expired nodes. `pause` is the time after which a node that has children is looked at for the second time.
    pub(super) async fn delete_expired(&self, context: &Context, link: &Arc<Link>, pause: Duration) {
        let is_early = |at: Instant| at > Instant::now();
        if self.is_empty() || self.0.lock().next.is_some_and(is_early) {
            return;
        }
        self.learn_time(context, link).await;
        while let Some(now) = context.server_time_now() {
            let expired = self.0.lock().take_expired(now, Instant::now());
            if expired.is_empty() {
                return;
            }
            let deletes = expired.into_iter().map(|node| delete(link, node, now, pause));
            let kept = join_all(deletes).await;
            kept.into_iter().flatten().for_each(|node| self.add(node));
            if link.has_ended() {
                return;
            }
        }
    }

    /// Learns the leader's time if it is unknown, by a child of the node that expires first.
    async fn learn_time(&self, context: &Context, link: &Link) {
        while context.server_time_now().is_none() {
            let Some(node) = self.0.lock().nodes.peek().map(|Reverse(node)| node.path.clone()) else {
                return;
            };
            let child = format!("{node}/_zkcoord-time");
            let sent = BootInstant::now();
            match link.multi(&time_probe(&child)).await.map_err(|fault| fault.fault) {
                Ok(written) => return context.clock().note(link, &written, sent),
                // Somebody has deleted the node.
                Err(Fault::Refused(Refusal::NoNode)) => drop(self.0.lock().nodes.pop()),
                Err(_) => return,
            }
        }
    }
}

impl Queue {
    /// Takes out some of the nodes that have expired. If there are none, notes when the next one expires. `now` and `instant` are
    /// the same time on the leader's clock and on this one.
    fn take_expired(&mut self, now: Moment, instant: Instant) -> Vec<Expiring> {
        let mut expired = Vec::new();
        while expired.len() < PARALLEL
            && let Some(first) = self.nodes.peek()
            && first.0.expiry <= now.earliest
        {
            expired.extend(self.nodes.pop().map(|Reverse(node)| node));
        }
        if expired.is_empty() {
            self.nodes.shrink_to(self.nodes.len() * 2);
            let wait = self.nodes.peek().map(|first| first.0.expiry.saturating_sub(now.earliest));
            self.next = wait.and_then(|wait| instant.checked_add(Duration::from_micros(wait as u64)));
        }
        expired
    }
}

/// Deletes a node, and returns it if it has to be tried again.
async fn delete(link: &Arc<Link>, node: Expiring, now: Moment, pause: Duration) -> Option<Expiring> {
    match delete_unchanged(link, &node).await {
        Err(Fault::Unknown | Fault::Gone) => Some(node),
        Err(Fault::Refused(Refusal::NotEmpty)) => {
            delete_old_records(link, &node.path, now.earliest / 1000).await;
            let pause = pause.saturating_mul(1 << node.tries.min(16)).as_micros() as i64;
            Some(Expiring {
                expiry: now.latest.saturating_add(pause),
                tries: node.tries.saturating_add(1),
                ..node
            })
        }
        // It is gone, or another client wrote it later.
        _ => None,
    }
}

/// Deletes a node unless another client wrote it later, together with the child that keeps a container.
async fn delete_unchanged(link: &Link, node: &Expiring) -> Result<(), Fault> {
    let entry = link.get(&node.path).await?;
    if entry.version != node.version || node.czxid.is_some_and(|czxid| czxid != entry.czxid) {
        return Ok(());
    }
    let kept = format!("{}/{KEPT}", node.path);
    let kept = Write::Delete { path: &kept, version: None };
    let delete = Write::Delete { path: &node.path, version: Some(node.version) };
    let outcome = link.multi(std::slice::from_ref(&delete)).await.map_err(|fault| fault.fault);
    if !matches!(outcome, Err(Fault::Refused(Refusal::NotEmpty))) {
        return outcome.map(drop);
    }
    match link.multi(&[kept, delete]).await.map_err(|fault| fault.fault) {
        // There is no such child, but others.
        Err(Fault::Refused(Refusal::NoNode)) => Err(Fault::Refused(Refusal::NotEmpty)),
        outcome => outcome.map(drop),
    }
}
