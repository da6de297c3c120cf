//! Creates the permits of several calls at once: steps 4 and 6 of [acquiring permits](crate::locks::semaphore::attempt).

use std::sync::Arc;

use super::counting::Count;
use super::{Dispatcher, Key};
use crate::locks::guard::Guard;
use crate::locks::held::HeldNode;
use crate::locks::semaphore::request::Verdict;
use crate::session::{BatchedLink, Fault, MultiFault, NodeMode, Refusal, Write, Written};

/// The result of a transaction that was not applied.
enum Setback {
    /// The count was out of date.
    Recount,
    Fault(Fault),
}

impl Dispatcher {
    /// Grants permits to the `served` calls. Leaves no count if that fails.
    pub(super) async fn take(&mut self, link: &Arc<BatchedLink>, served: Vec<Key>) {
        let uuid = self.context.upgrade().map(|context| context.uuids().next());
        let (Some(uuid), Some(mut count)) = (uuid, self.count.take()) else { return self.has_ended = true };
        // Use a new uuid each time, because a server may still apply a transaction that was given up
        // (`session/orphans/late_creates.rs`).
        let name_prefix = format!("_c_{}-lease-", uuid.hyphenated());
        self.set_being_served(&served, true);
        self.serves_one = false;
        let nodes = match self.commit(link, &count, &served, &name_prefix).await {
            Err(Setback::Fault(Fault::Unknown)) => {
                self.session.wait_reconnect(link).await;
                self.recover(&served, &name_prefix).await
            }
            outcome => outcome,
        };
        self.set_being_served(&served, nodes.is_ok());
        match nodes {
            Ok(nodes) => {
                (count.held, count.has_directory) = (count.held + nodes.len(), true);
                count.sole_lease = nodes.first().filter(|_| self.layout.total == 1).cloned();
                self.count = Some(count);
                self.grant(&served, nodes);
            }
            Err(Setback::Recount | Setback::Fault(Fault::Gone)) => {}
            Err(Setback::Fault(fault)) => match &served[..] {
                [only] => {
                    let action = format!("creating permits in {}", self.layout.leases.as_str());
                    self.end(only, Verdict::Failed(fault.into_error(&action)));
                }
                _ => self.serves_one = true,
            },
        }
    }

    fn set_being_served(&self, served: &[Key], is_being_served: bool) {
        served.iter().for_each(|key| self.waiters[key].call.request.set_being_served(is_being_served));
    }

    /// Sends the transaction (step 4). Returns the nodes of the permits.
    async fn commit(
        &mut self,
        link: &BatchedLink,
        count: &Count,
        served: &[Key],
        name_prefix: &str,
    ) -> Result<Vec<String>, Setback> {
        let leases = &self.layout.leases;
        let prefix = leases.child(name_prefix);
        let mut writes = Vec::new();
        for call in served.iter().map(|key| &self.waiters[key].call) {
            writes.push(Write::Delete { path: &call.node, version: None });
        }
        if !count.has_directory {
            writes.push(Write::Create { path: leases.as_str(), data: b"", mode: NodeMode::Container });
        }
        let first_permit = writes.len();
        for request in served.iter().map(|key| &self.waiters[key].call.request) {
            let (data, mode) = (request.identity.as_bytes(), NodeMode::EphemeralSequential);
            writes.resize(writes.len() + request.wanted, Write::Create { path: &prefix, data, mode });
        }
        match link.multi(&writes).await {
            Ok(written) => {
                let nodes = written.into_iter().skip(first_permit).filter_map(|written| match written {
                    Written::Created { path, .. } => Some(path),
                    _ => None,
                });
                Ok(nodes.collect())
            }
            // A node at the gate was deleted, or the directory of the leases has come or gone.
            Err(MultiFault { fault: Fault::Refused(Refusal::NoNode | Refusal::NodeExists), .. }) => {
                Err(Setback::Recount)
            }
            Err(fault) => Err(Setback::Fault(fault.fault)),
        }
    }

    /// Finds out whether a transaction whose response was lost has created the permits (step 6).
    async fn recover(&mut self, served: &[Key], name_prefix: &str) -> Result<Vec<String>, Setback> {
        let (session, leases) = (&self.session, &self.layout.leases);
        let names = session.find(leases, name_prefix).await.map_err(Setback::Fault)?;
        if names.is_empty() {
            return Err(Setback::Recount);
        }
        let calls = served.iter().map(|key| &self.waiters[key].call);
        calls.clone().for_each(|call| session.ephemerals().note_gone(&call.node));
        if names.len() == calls.map(|call| call.request.wanted).sum::<usize>() {
            return Ok(names.iter().map(|name| leases.child(name)).collect());
        }
        // Another program has deleted some of the nodes, so delete the rest and start over.
        drop(session.delete_by_prefix(leases, name_prefix).await);
        Err(Setback::Recount)
    }

    /// Distributes the `nodes` among the `served` calls. If the client has been dropped, the nodes disappear with its session.
    fn grant(&mut self, served: &[Key], nodes: Vec<String>) {
        let Some(context) = self.context.upgrade() else { return };
        let mut nodes = nodes.into_iter();
        for key in served {
            let call = &self.waiters[key].call;
            let hold = |node: String| {
                HeldNode::begin(&self.session, node.into(), call.request.identity.clone(), call.token)
            };
            let holds = nodes.by_ref().take(call.request.wanted).map(hold).collect();
            self.end(key, Verdict::Granted(Guard::of_holds(context.clone(), holds)));
        }
        self.tries.note_grant();
    }
}
