//! Keeps a session that survives at a slow server from blocking other clients.
//!
//! A parked attempt (`connect/attempt.rs`) renews the session, but the recipes have no link. They can neither release a lock nor take
//! their turn in a queue, while other clients may be perfectly healthy. So the attempt does what an expiry would have done:
//!
//! 1. Wait until the spell has lasted for [`PATIENCE`] session timeouts, so that a short one costs no waiter its place. The lease must
//!    be long over too, so that no node is just being granted or lost.
//! 2. Give up the provisional nodes (`lease_keeper.rs`).
//! 3. Delete the session's nodes, except those whose holders may still be working (`lost_nodes.rs`). Those follow once they may go.
//!
//! The recipes send a fence over the next link before they look for their nodes, and recover as if another program had deleted them.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use parking_lot::Mutex;
use tokio::time::sleep;

use super::link::KnownNode;
use super::wire::Client;
use super::{Fault, Session};
use crate::path::split;
use crate::util::time::Instant;

const PATIENCE: u32 = 3;

/// The number of session timeouts without a parked attempt that end a spell.
const LONGEST_GAP: u32 = 2;

/// Few enough for one fsync, because the read that renews the session waits behind them.
const MAX_AT_ONCE: usize = 500;

/// The time during which a session's attempts keep getting parked. With jitter, each ends at one prompt response, which is too little
/// for the recipes to get anything done.
#[derive(Debug, Default)]
pub(super) struct SlowSpell(Mutex<Option<Range<Instant>>>);

impl SlowSpell {
    /// Extends the spell to the present if an attempt is parked, and returns its length.
    fn update(&self, is_parked: bool, longest_gap: Duration) -> Duration {
        let (mut spell, now) = (self.0.lock(), Instant::now());
        spell.take_if(|spell| spell.end.elapsed() > longest_gap);
        if is_parked {
            spell.get_or_insert(now..now).end = now;
        }
        spell.as_ref().map_or(Duration::ZERO, |spell| spell.end - spell.start)
    }
}

impl Session {
    /// Runs until an attempt gets a prompt response. `client` is its connection, which has no chroot yet.
    pub(super) async fn unblock_others(self: Arc<Session>, client: Client, chroot: String) -> Infallible {
        let (started, timeout, mut deleted) = (Instant::now(), self.timeout(), BTreeSet::new());
        loop {
            let spell = self.slow_spell.update(started.elapsed() >= timeout / 4, timeout * LONGEST_GAP);
            let is_due = spell >= timeout * PATIENCE && self.may_have_expired();
            // After the check, so that a process that was paused has time to report its losses.
            sleep(timeout / 20).await;
            if !is_due {
                continue;
            }
            self.lease_keeper.give_up_provisional();
            let mut in_use: BTreeSet<_> =
                self.lease_keeper.tenants().iter().map(|it| it.node().clone()).collect();
            in_use.extend(self.lost_nodes.staying());
            let is_in_use = |node: &KnownNode| match node.lacks_number {
                true => in_use.iter().any(|path| path.starts_with(&*node.path)),
                false => in_use.contains(&*node.path),
            };
            let nodes = self.ephemerals.known_nodes().into_iter();
            let due = nodes.filter(|node| !deleted.contains(node) && !is_in_use(node));
            let deletes = due.take(MAX_AT_ONCE).map(async |node| {
                let outcome = self.delete_known(&client, &chroot, &node).await;
                matches!(outcome, Ok(()) | Err(Fault::Refused(_))).then_some(node)
            });
            let outcomes = join_all(deletes).await;
            deleted.extend(outcomes.into_iter().flatten());
        }
    }

    async fn delete_known(&self, client: &Client, chroot: &str, node: &KnownNode) -> Result<(), Fault> {
        let path = format!("{chroot}{}", node.path);
        if !node.lacks_number {
            return self.delete_if_owned(client, path).await;
        }
        let (directory, marker) = split(&path);
        let names = client.children(directory).await?;
        let own = names.iter().filter(|name| name.starts_with(marker));
        let deletes = own.map(|name| self.delete_if_owned(client, format!("{directory}/{name}")));
        join_all(deletes).await.into_iter().collect()
    }

    /// A member's name has no uuid, so the node may be another session's.
    async fn delete_if_owned(&self, client: &Client, path: String) -> Result<(), Fault> {
        if client.get(&path).await?.owner == self.id {
            client.delete(&path).await?;
        }
        Ok(())
    }
}
