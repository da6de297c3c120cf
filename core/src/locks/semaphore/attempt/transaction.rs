//! The transaction that creates permits for the gate's holder, and for the same client's attempts that are queued right behind
//! it.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};

use parking_lot::Mutex;

use crate::context::Context;
use crate::locks::guard::Guard;
use crate::locks::held::HeldNode;
use crate::locks::semaphore::count::MAX_PERMITS_PER_ACQUIRE;
use crate::locks::succession::{Claimed, DelegatedWork, Waiter};
use crate::path::ZnodePath;
use crate::session::{Fault, TrackedNode};

/// The permits that an attempt wants. The gate's holder can grant them if it is of the same client.
#[derive(Debug)]
pub(super) struct PermitRequest {
    pub(super) total: usize,
    pub(super) wanted: usize,
    /// The identity to store in the permits' nodes.
    pub(super) identity: Arc<str>,
    /// `true` from when the gate's holder includes the permits in its transaction, until the attempt lists the gate's queue again.
    pub(super) is_claimed: AtomicBool,
    /// The guard of the permits, set when the gate's holder has created them on this attempt's behalf.
    pub(super) granted: Mutex<Option<Guard>>,
}

/// A transaction that creates permits, kept until its outcome is known. Dropping it wakes the other attempts that it includes,
/// which then list the gate's queue.
#[derive(Debug)]
pub(super) struct Transaction {
    /// Weak, so that a transaction with an unknown outcome does not keep a dropped client open.
    context: Weak<Context>,
    leases: ZnodePath,
    gate: Arc<HeldNode>,
    /// The number of permits for the holder of the gate.
    wanted: usize,
    identity: Arc<str>,
    /// The unique part of the names of all the permits' nodes.
    name_prefix: String,
    claimed: Option<Claimed>,
}

impl Transaction {
    /// Begins a transaction for the gate's holder, and adds the next attempts of its client while their permits fit into `left`.
    pub(super) fn new(
        context: &Arc<Context>,
        leases: ZnodePath,
        gate: Arc<HeldNode>,
        own: &PermitRequest,
        left: usize,
    ) -> Transaction {
        let name_prefix = format!("_c_{}-lease-", context.uuids().next().hyphenated());
        let mut left = left.min(MAX_PERMITS_PER_ACQUIRE - own.wanted);
        let fits = |work: &DelegatedWork| {
            let request = work.downcast_ref::<PermitRequest>().filter(|request| request.total == own.total);
            request.filter(|request| request.wanted <= left).is_some_and(|request| {
                left -= request.wanted;
                request.is_claimed.store(true, Ordering::Relaxed);
                true
            })
        };
        let claimed = gate.position().map(|position| position.claim(fits));
        Transaction {
            context: Arc::downgrade(context),
            leases,
            gate,
            wanted: own.wanted,
            identity: own.identity.clone(),
            name_prefix,
            claimed,
        }
    }

    /// Returns the path of the permits' nodes without their numbers.
    pub(super) fn prefix(&self) -> String {
        self.leases.child(&self.name_prefix)
    }

    /// Returns the attempts that get permits beside the holder of the gate.
    pub(super) fn others(&self) -> impl Iterator<Item = (&Waiter, &PermitRequest)> {
        let waiters = self.claimed.iter().flat_map(|claimed| &claimed.waiters);
        waiters.filter_map(|waiter| Some((waiter, waiter.work.as_ref()?.downcast_ref()?)))
    }

    /// Distributes the created nodes among the attempts in this transaction, and returns the guard for the gate's holder. Returns
    /// `None` if the client has been dropped, in which case the nodes disappear with its session.
    pub(super) fn grant(self, nodes: impl IntoIterator<Item = String>) -> Option<Guard> {
        let context = self.context.upgrade()?;
        let mut nodes = nodes.into_iter();
        let mut guard = |wanted: usize, identity: &Arc<str>, token: u64| {
            let holds = nodes.by_ref().take(wanted);
            let holds =
                holds.map(|node| HeldNode::begin(self.gate.session(), node.into(), identity.clone(), token));
            Guard::of_holds(context.clone(), holds.collect())
        };
        let own = guard(self.wanted, &self.identity, self.gate.token());
        for (waiter, request) in self.others() {
            *request.granted.lock() =
                Some(guard(request.wanted, &request.identity, waiter.node.czxid as u64));
        }
        if let Some((position, claimed)) = self.gate.position().zip(self.claimed) {
            position.complete(claimed);
        }
        Some(own)
    }
}

/// Finds out whether a transaction with an unknown outcome created its permits, and if so distributes them. Returns the guard for
/// the gate's holder, or `None` if it got no permits. It is safe to cancel this call and repeat it.
pub(super) async fn resolve_transaction(
    transaction: &mut Option<Transaction>,
) -> Result<Option<Guard>, Fault> {
    let Some(Transaction { leases, gate, name_prefix, wanted, .. }) = transaction else { return Ok(None) };
    let names = gate.session().find(leases, name_prefix).await?;
    let nodes: Vec<_> = names.iter().map(|name| leases.child(name)).collect();
    if nodes.is_empty() {
        // Treat the transaction as not applied. If a server applies it late, the session deletes its nodes
        // (`session/orphans/late_creates.rs`).
        *transaction = None;
        return Ok(None);
    }
    let wanted = *wanted;
    let is_complete = |transaction: &mut Transaction| {
        nodes.len() == wanted + transaction.others().map(|(_, request)| request.wanted).sum::<usize>()
    };
    if let Some(transaction) = transaction.take_if(is_complete) {
        return Ok(transaction.grant(nodes));
    }
    // Another program has deleted some of the nodes, so delete the rest and start over.
    if let Some(Transaction { leases, gate, name_prefix, .. }) = transaction {
        drop(gate.session().delete_by_prefix(leases, name_prefix).await);
    }
    *transaction = None;
    Ok(None)
}
