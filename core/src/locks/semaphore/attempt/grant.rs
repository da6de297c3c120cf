//! Counts and creates permits while the attempt holds the gate: steps 2, 3 and 5 of [acquiring permits](super).

use std::sync::Arc;

use futures_util::future::join;

use super::transaction::{Transaction, resolve_transaction};
use super::{GATE_LEVELS, PermitAttempt};
use crate::error::{Error, Result};
use crate::locks::guard::Guard;
use crate::locks::held::HeldNode;
use crate::locks::semaphore::behind;
use crate::locks::semaphore::count::{self, StoredTotal, count_held};
use crate::path::name_of;
use crate::session::{BatchedLink, Fault, NodeMode, Refusal, TrackedNode, Watch, Write, Written};

/// The outcome of counting the permits once.
pub(super) enum RoundOutcome {
    Granted(Guard),
    /// Too few permits are free. The watch fires when the set of held permits changes.
    Full(Watch),
    /// The result was inconclusive, so the permits must be counted again.
    Again,
    /// The gate or the session is lost.
    GateLost,
}

/// Why counting or creating the permits failed.
enum Failure {
    Fault(Fault),
    Fatal(Error),
}

impl From<Fault> for Failure {
    fn from(fault: Fault) -> Failure {
        Failure::Fault(fault)
    }
}

impl From<Error> for Failure {
    fn from(error: Error) -> Failure {
        Failure::Fatal(error)
    }
}

impl PermitAttempt {
    /// Counts the free permits, and takes them if there are enough (steps 2 and 3, and 5 if the connection is lost).
    pub(super) async fn take_permits(&mut self) -> Result<RoundOutcome> {
        let held_node = self.gate.as_ref().and_then(|gate| gate.holds().first());
        let Some(gate) = held_node.map(|hold| hold.held_node().clone()) else {
            return Ok(RoundOutcome::GateLost);
        };
        // Renew the lease first if it has run out. The gate can be held without a valid lease, but permits must not be granted
        // without one.
        let Ok(()) = gate.session().confirm().await else { return Ok(RoundOutcome::GateLost) };
        let Ok(link) = gate.session().caught_up_link().await else { return Ok(RoundOutcome::GateLost) };
        match self.count_and_take(&gate, &link).await {
            Ok(round) => Ok(round),
            Err(Failure::Fatal(error)) => Err(error),
            Err(Failure::Fault(fault)) => self.recover(&gate, &link, fault).await,
        }
    }

    async fn count_and_take(
        &mut self,
        gate: &Arc<HeldNode>,
        link: &Arc<BatchedLink>,
    ) -> Result<RoundOutcome, Failure> {
        // Delete the nodes of this client's lost permits first, so that they are not counted as held.
        for answer in gate.session().delete_lost_in(link, &self.leases) {
            drop(answer.await);
        }
        if let Some((stored, held)) = self.take_read_ahead_count(gate)
            && let Some(left) = self.request.total.checked_sub(held.unwrap_or(0) + self.request.wanted)
        {
            stored.check(&self.path, self.request.total)?;
            return self.take(gate, link, stored, left, held.is_none()).await;
        }
        let arrived = self.caller.arrived();
        let (stored, listed) =
            join(StoredTotal::read(link, &self.path), link.watch_children(self.leases.as_str())).await;
        let stored = stored?;
        stored.check(&self.path, self.request.total)?;
        let (held, watch) = match listed {
            Ok((names, watch)) => (count_held(&names), watch),
            Err(Fault::Refused(Refusal::NoNode)) => {
                let left = self.request.total.saturating_sub(self.request.wanted);
                return self.take(gate, link, stored, left, true).await;
            }
            Err(fault) => return Err(fault.into()),
        };
        match self.request.total.saturating_sub(held).checked_sub(self.request.wanted) {
            Some(left) => self.take(gate, link, stored, left, false).await,
            None => {
                self.held_permits = Some(held);
                self.caller.note_shortage(arrived, held);
                self.watch_total(link, stored).await?;
                if held < self.request.total && !self.is_marked && !self.retry.is_never() {
                    self.is_marked = true;
                    behind::mark_as_waiting(link, gate.node(), &self.request.identity).await;
                }
                Ok(RoundOutcome::Full(watch))
            }
        }
    }

    /// Returns the stored total and the number of held permits, if the requests that acquired the gate have already revealed
    /// them. The result is consumed, so a second call returns `None`. The inner `None` means that the `leases` directory is
    /// missing.
    fn take_read_ahead_count(&mut self, gate: &HeldNode) -> Option<(StoredTotal, Option<usize>)> {
        if std::mem::take(&mut self.gate_attempt.created_directories) >= GATE_LEVELS.into() {
            return Some((StoredTotal::Nothing { version: 0 }, None));
        }
        let (entry, leases) = self.gate_attempt.read_ahead.as_mut()?.take(name_of(gate.node()))?;
        let held = match leases {
            Err(Fault::Refused(Refusal::NoNode)) => None,
            leases => Some(count_held(&leases.ok()?)),
        };
        Some((StoredTotal::from_response(entry).ok()?, held))
    }

    /// Sets a watch on the stored total, and checks the total against this client's. Does nothing for a try, if the watch is
    /// already set, or if the stored data is unusable.
    async fn watch_total(&mut self, link: &BatchedLink, stored: StoredTotal) -> Result<(), Failure> {
        if self.retry.is_never() || stored == StoredTotal::Unusable {
            return Ok(());
        }
        if self.total_watch.as_ref().is_none_or(Watch::has_ended) {
            let (stored, watch) = StoredTotal::watch(link, &self.path).await?;
            stored.check(&self.path, self.request.total)?;
            self.total_watch = watch;
        }
        Ok(())
    }

    /// Creates the permits' nodes (step 3). `left` permits remain for other callers.
    async fn take(
        &mut self,
        gate: &Arc<HeldNode>,
        link: &BatchedLink,
        stored: StoredTotal,
        left: usize,
        makes_directory: bool,
    ) -> Result<RoundOutcome, Failure> {
        let transaction =
            Transaction::new(&self.context, self.leases.clone(), gate.clone(), &self.request, left);
        // Store the transaction before sending it, so that a dropped attempt can still find and delete its nodes.
        let transaction = self.transaction.insert(transaction);
        let for_others: usize = transaction.others().map(|(_, request)| request.wanted).sum();
        self.caller.note_grant(gate.node(), left - for_others);
        let (prefix, total) = (transaction.prefix(), count::encode_total(self.request.total));
        let create = |data| Write::Create { path: &prefix, data, mode: NodeMode::EphemeralSequential };
        let mut writes = vec![Write::Check { path: gate.node() }];
        if makes_directory {
            writes.push(Write::Create { path: self.leases.as_str(), data: b"", mode: NodeMode::Container });
        }
        let first_permit = writes.len();
        writes.resize(first_permit + self.request.wanted, create(self.request.identity.as_bytes()));
        for (waiter, request) in transaction.others() {
            writes.push(Write::Delete { path: &waiter.node.path, version: None });
            writes.resize(writes.len() + request.wanted, create(request.identity.as_bytes()));
        }
        let (is_alone, others) = (transaction.others().next().is_none(), writes.len());
        if let StoredTotal::Nothing { version } = stored
            && self.may_store_total
        {
            writes.push(Write::Set { path: self.path.as_str(), data: &total, version: Some(version) });
        }
        let fault = match link.multi(&writes).await {
            Ok(written) => {
                let nodes = written.into_iter().skip(first_permit).filter_map(|written| match written {
                    Written::Created { path, .. } => Some(path),
                    _ => None,
                });
                let permits = self.transaction.take().and_then(|transaction| transaction.grant(nodes));
                return Ok(permits.map_or(RoundOutcome::Again, RoundOutcome::Granted));
            }
            Err(fault) => fault,
        };
        match fault.refusal() {
            // The gate's node is gone.
            Some((Refusal::NoNode, 0)) => Ok(RoundOutcome::GateLost),
            Some((Refusal::NodeExists, 1)) if makes_directory => Ok(RoundOutcome::Again),
            Some((refusal, member)) if member == others => {
                // `BadVersion` only means that another client stored the total first. After any other refusal, stop trying to
                // store it.
                if *refusal != Refusal::BadVersion {
                    let path = self.path.as_str();
                    tracing::warn!(path, ?refusal, "cannot store a semaphore's number of permits");
                    self.may_store_total = false;
                }
                Ok(RoundOutcome::Again)
            }
            // Retry instead of failing. The transaction also served other callers, and one of their writes may have caused the
            // refusal.
            Some(_) if !is_alone => Ok(RoundOutcome::Again),
            _ => Err(fault.fault.into()),
        }
    }

    /// Handles a failed request. After a lost connection, finds out whether the permits were created (step 5).
    async fn recover(
        &mut self,
        gate: &HeldNode,
        link: &Arc<BatchedLink>,
        fault: Fault,
    ) -> Result<RoundOutcome> {
        let session = gate.session();
        match fault {
            Fault::Unknown => session.wait_reconnect(link).await,
            Fault::Gone => return Ok(RoundOutcome::GateLost),
            // The directory was deleted since it was listed.
            Fault::Refused(Refusal::NoNode) => return Ok(RoundOutcome::Again),
            Fault::Refused(refusal) => {
                return Err(refusal.into_error(&format!("creating permits in {}", self.leases.as_str())));
            }
        }
        match resolve_transaction(&mut self.transaction).await {
            Ok(permits) => Ok(permits.map_or(RoundOutcome::Again, RoundOutcome::Granted)),
            Err(Fault::Gone) => Ok(RoundOutcome::GateLost),
            Err(fault) => Err(fault.into_error(&format!("reading {}", self.leases.as_str()))),
        }
    }
}
