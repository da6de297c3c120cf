//! Waits for a change: step 5 of [acquiring permits](crate::locks::semaphore::attempt). Only the client's first waiter has watches.
//!
//! 1. A waiter is *far* if [`NEAR`] contenders are ahead, or if they want so many permits that no release can help it. It watches
//!    the nearest contender that makes it so. A release therefore wakes only a few clients, however many wait.
//! 2. Any other waiter watches the leases, and its predecessor, which may give up. If there is only one permit, it
//!    watches that lease instead of all. Its deletion then needs no new count, which saves a round trip.
//! 3. If a call is undecided (`plan.rs`), the first node at the gate is watched for its mark, and so are the leases.
//! 4. The waiter's own node is watched, because another program may delete it. That watch is set only after [`WATCH_AFTER`].
//!    A short wait does without it, because the transaction checks the node.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use tokio::sync::oneshot;

use super::counting::{Count, Reads};
use super::plan::Plan;
use super::{Dispatcher, Key};
use crate::locks::succession::WATCH_AFTER;
use crate::path::split;
use crate::runtime::spawn;
use crate::session::{BatchedLink, Fault, Link, Refusal, Session, Watch, WatchEvent};

/// The number of waiters that a release wakes at most. So many can get their permits in one round.
const NEAR: usize = 8;

#[derive(Default)]
pub(super) struct Watches {
    leases: Option<Watch>,
    sole_lease: Option<NodeWatch<String>>,
    ahead: Option<NodeWatch<Key>>,
    first: Option<NodeWatch<Key>>,
    own: Option<NodeWatch<Key>>,
    /// The node that was last seen with a mark.
    marked: Option<Key>,
    /// The nodes that have left the gate since the last count.
    departed: Vec<Key>,
}

/// A watch that a task of its own sets, so that the dispatcher never waits for the response. Dropping it ends that task.
struct NodeWatch<T> {
    subject: T,
    change: oneshot::Receiver<Change>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Change {
    Deleted,
    Written,
    /// Anything may have happened, for example because the connection was lost.
    Unknown,
}

/// A node to watch.
struct Target {
    path: String,
    /// If this is set, any other version counts as a write.
    version: Option<i32>,
    delay: Duration,
}

impl Watches {
    pub(super) fn set_leases(&mut self, watch: Option<Watch>) {
        self.leases = watch;
    }

    pub(super) fn is_marked(&self, key: &Key) -> bool {
        self.marked.as_ref() == Some(key)
    }

    pub(super) fn take_departed(&mut self) -> Vec<Key> {
        std::mem::take(&mut self.departed)
    }
}

impl Dispatcher {
    /// Sets the watches that the plan needs. Returns whether a release may help its first waiter.
    pub(super) fn watch(&mut self, link: &Arc<BatchedLink>, plan: &Plan) -> bool {
        let (Some(count), Some(own)) = (&self.count, &plan.blocked) else {
            self.watches.own = None;
            return false;
        };
        let Some(waiter) = self.waiters.get_mut(own) else { return false };
        let (layout, request, watches) = (&self.layout, &waiter.call.request, &mut self.watches);
        let (session, obstacle) = (&self.session, obstacle(count, own, request.wanted, layout.total));
        session.note_waiter_in(&layout.leases);
        let node =
            |version, delay| move |key: &Key| Target { path: layout.gate.child(&key.name), version, delay };
        let mut ahead = count.others.range(..own).map(|(key, _)| key);
        let (first, predecessor) = (ahead.clone().next(), ahead.next_back());
        let undecided_behind = first.filter(|first| !self.undecided.is_empty() && !watches.is_marked(first));
        // Don't watch a node again whose deletion the next count will apply.
        let stays = |key: &&Key| !watches.departed.contains(key);
        let (awaited, undecided_behind) =
            (obstacle.or(predecessor).filter(stays), undecided_behind.filter(stays));
        NodeWatch::set(&mut watches.ahead, session, link, awaited, node(None, Duration::ZERO));
        NodeWatch::set(&mut watches.first, session, link, undecided_behind, node(Some(0), Duration::ZERO));
        NodeWatch::set(&mut watches.own, session, link, Some(own), node(None, WATCH_AFTER));
        if !watches.departed.is_empty() {
            self.due = self.due.max(Reads::Leases);
        }
        if obstacle.is_some() && self.undecided.is_empty() {
            return false;
        }
        if let Some(lease) = &count.sole_lease {
            let target = |path: &String| Target { path: path.clone(), version: None, delay: Duration::ZERO };
            NodeWatch::set(&mut watches.sole_lease, session, link, Some(lease), target);
        } else if watches.leases.is_none() && count.has_directory {
            self.due = self.due.max(Reads::Leases);
        } else if first.is_none()
            && count.held < layout.total
            && !std::mem::replace(&mut waiter.is_marked, true)
        {
            spawn(mark(link.clone(), waiter.call.node.clone(), request.identity.clone()));
        }
        true
    }

    /// Handles the watches that have fired. Returns whether there were any.
    pub(super) fn handle_watches(&mut self, cx: &mut Context<'_>) -> bool {
        let watches = &mut self.watches;
        let leases = watches.leases.take_if(|watch| watch.poll(cx).is_ready());
        let [ahead, first, own] =
            [&mut watches.ahead, &mut watches.first, &mut watches.own].map(|slot| NodeWatch::poll(slot, cx));
        let sole_lease = NodeWatch::poll(&mut watches.sole_lease, cx);
        let has_fired =
            leases.is_some() || sole_lease.is_some() || [&ahead, &first, &own].iter().any(|it| it.is_some());
        let mut is_unknown =
            own.is_some_and(|(key, change)| change != Change::Written && self.waiters.contains_key(&key));
        for (key, change) in ahead.into_iter().chain(first) {
            match change {
                Change::Deleted => watches.departed.push(key),
                Change::Written => watches.marked = Some(key),
                Change::Unknown => is_unknown = true,
            }
        }
        match (sole_lease, &mut self.count) {
            (Some((lease, Change::Deleted)), Some(count)) if count.sole_lease.as_ref() == Some(&lease) => {
                (count.held, count.sole_lease) = (0, None);
            }
            (change, _) => is_unknown |= matches!(change, Some((_, Change::Unknown))),
        }
        if is_unknown {
            self.count = None;
        }
        has_fired
    }
}

/// Returns the nearest contender that makes the waiter with the node `own` far, if there is one (step 1).
fn obstacle<'a>(count: &'a Count, own: &Key, mut wanted: usize, total: usize) -> Option<&'a Key> {
    let mut ahead = count.others.range(..own).rev().zip(1..);
    let is_obstacle = |((_, permits), distance): &((&Key, &Option<usize>), usize)| {
        wanted = wanted.saturating_add(permits.unwrap_or(total));
        *distance == NEAR || wanted > total
    };
    ahead.find(is_obstacle).map(|((key, _), _)| key)
}

/// Rewrites the first node at the gate, to show the tries behind it that it waits for more permits than are free.
async fn mark(link: Arc<BatchedLink>, node: Arc<str>, identity: Arc<str>) {
    if let Err(fault) = link.set(&node, identity.as_bytes()).await {
        tracing::debug!(node = &*node, ?fault, "cannot mark the gate of a semaphore");
    }
}

impl<T: Clone + PartialEq> NodeWatch<T> {
    /// Makes `slot` watch the `subject`, unless it does so already.
    fn set(
        slot: &mut Option<NodeWatch<T>>,
        session: &Arc<Session>,
        link: &Arc<BatchedLink>,
        subject: Option<&T>,
        target: impl FnOnce(&T) -> Target,
    ) {
        let Some(subject) = subject.filter(|subject| slot.as_ref().is_none_or(|it| it.subject != **subject))
        else {
            return;
        };
        let (session, link, target) = (session.clone(), link.clone(), target(subject));
        let (mut sender, change) = oneshot::channel();
        spawn(async move {
            tokio::select! {
                biased;
                () = sender.closed() => {}
                change = target.changed(&session, &link) => drop(sender.send(change)),
            }
        });
        *slot = Some(NodeWatch { subject: subject.clone(), change });
    }

    /// Empties the `slot` if its node has changed.
    fn poll(slot: &mut Option<NodeWatch<T>>, cx: &mut Context<'_>) -> Option<(T, Change)> {
        let Poll::Ready(change) = Pin::new(&mut slot.as_mut()?.change).poll(cx) else { return None };
        Some((slot.take()?.subject, change.unwrap_or(Change::Unknown)))
    }
}

impl Target {
    async fn changed(&self, session: &Session, link: &Link) -> Change {
        if !self.delay.is_zero() {
            tokio::time::sleep(self.delay).await;
        }
        let permit = session.watch_permit().await;
        let watched = link.watch_entry(&self.path).await;
        drop(permit);
        match watched {
            Ok((entry, _)) if self.version.is_some_and(|version| version != entry.version) => Change::Written,
            Ok((_, mut watch)) => match watch.wait().await {
                WatchEvent::Deleted => Change::Deleted,
                WatchEvent::Changed => Change::Written,
                WatchEvent::LinkEnded => Change::Unknown,
            },
            Err(Fault::Refused(Refusal::NoNode)) => Change::Deleted,
            Err(Fault::Refused(Refusal::NotAuthorized)) => self.directory_changed(link).await,
            Err(_) => Change::Unknown,
        }
    }

    /// Watches the directory instead, because an ACL hides the node.
    async fn directory_changed(&self, link: &Link) -> Change {
        let (directory, name) = split(&self.path);
        if let Ok((names, mut watch)) = link.watch_children(directory).await
            && names.into_iter().any(|child| child == name)
        {
            watch.wait().await;
        }
        Change::Unknown
    }
}
