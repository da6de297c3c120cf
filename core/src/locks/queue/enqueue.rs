//! Entering a lock's queue: steps 1 to 3 of the [recipe](super).

use std::sync::Arc;

use futures_util::future::{OptionFuture, join3};

use super::blocker::identity;
use super::call_order::Place;
use super::node_name::{ContenderName, Kind, gate_prefix, prefix};
use super::order;
use super::own_node::{NodeState, OwnNode};
use super::position::is_sequence_exhausted;
use super::{Interruption, LockAttempt, State, View};
use crate::locks::acquire::Attempt;
use crate::locks::held::kept_guards;
use crate::locks::standing::Standing;
use crate::locks::succession::{GrantReceiver, OwnPositions, Successions};
use crate::op::AcquireCall;
use crate::path::name_of;
use crate::session::parents::{ParentsError, make_directory};
use crate::session::{BatchedLink, Created, Fault, Grouping, Link, Listing, Refusal, Session};

impl LockAttempt {
    /// Creates the attempt's node, behind those of this client's earlier calls if it has a `place` among them (`call_order.rs`).
    /// Returns the node, and the state in which the attempt goes on.
    pub(super) async fn enqueue(
        &mut self,
        session: &Arc<Session>,
        place: Option<Place>,
    ) -> Result<(Created, State), Interruption> {
        let positions = self.own_positions(session);
        let (own, view) = loop {
            let link = link_in_turn(session, place.as_ref()).await?;
            let created = self.create(session, &link, positions.as_ref(), place.as_ref()).await?;
            let is_in_order = match &place {
                Some(place) => place.is_in_order(created.as_ref().map(|(own, _)| own.czxid)).await,
                None => true,
            };
            match created {
                Some(created) if is_in_order => break created,
                _ => Box::pin(self.leave()).await,
            }
        };
        let receiver = positions.and_then(|positions| self.register(&positions, &own));
        let state = match (view, receiver) {
            (Some(view), receiver) => State::Listed(view, receiver),
            (None, Some(receiver)) => self.follow_unlisted(receiver)?,
            (None, None) => State::Listing,
        };
        Ok((own, state))
    }

    /// Returns the state of an attempt that is right behind a node of its client, and has not listed the queue.
    fn follow_unlisted(&self, receiver: GrantReceiver) -> Result<State, Interruption> {
        let waiters = receiver.max_ahead() - 1;
        // Refuse a call only for the exact number.
        if self.options.as_ref().is_some_and(|options| !options.accepts(waiters)) {
            return Ok(State::Listing);
        }
        if let Some(on_standing) = &self.on_standing {
            on_standing.call(Standing { waiters })?;
        }
        Ok(State::BehindOwn(receiver))
    }

    /// Returns whether the attempt can do without a listing for now: it must wait anyway, and an estimate of its position will do.
    fn skips_listing(&self, positions: &OwnPositions) -> bool {
        let is_enough = |options: &Arc<AcquireCall>| {
            positions.estimate_waiters().is_some_and(|waiters| options.accepts(waiters))
        };
        positions.has_waiter() && self.options.as_ref().is_none_or(is_enough)
    }

    /// Returns the registry of this client's nodes in the lock's directory (`locks/succession.rs`). Returns `None` if this
    /// attempt does not take part in succession.
    fn own_positions(&self, session: &Session) -> Option<Arc<OwnPositions>> {
        let registers = self.has_succession && self.gate.is_none() && !self.retry.is_never();
        registers.then(|| self.context.shared::<Successions>().positions(session, &self.directory))
    }

    /// Registers the position of the attempt's node. Returns a receiver if the node before it is this client's too.
    fn register(&mut self, positions: &Arc<OwnPositions>, own: &Created) -> Option<GrantReceiver> {
        let sequence = ContenderName::parse(name_of(&own.path))?.sequence;
        // Don't register the node if the directory's sequence numbers are exhausted, because other nodes may have the same
        // number.
        if is_sequence_exhausted(sequence) {
            return None;
        }
        let (position, receiver) =
            positions.register(own, sequence, self.identity.clone(), self.on_standing.clone());
        if let Some(before) = receiver.as_ref().and_then(GrantReceiver::identity) {
            let shown = identity(before.as_bytes()).unwrap_or_default();
            // Reuse the predecessor's string if it is unchanged, so that thousands of waiters share one allocation.
            self.blocker.set_own(
                sequence - 1,
                position.ahead(),
                if shown == before { before } else { shown },
            );
        }
        self.own_node.as_mut()?.position = Some(position);
        receiver
    }

    /// Sends one create. Returns the node, with a listing that contains it unless another attempt of this client is waiting. Returns
    /// `None` if no node was created, and the attempt should try again.
    async fn create(
        &mut self,
        session: &Arc<Session>,
        link: &Arc<BatchedLink>,
        positions: Option<&Arc<OwnPositions>>,
        place: Option<&Place>,
    ) -> Result<Option<(Created, Option<View>)>, Interruption> {
        let lists = self.gate.is_none() && !positions.is_some_and(|positions| self.skips_listing(positions));
        // Defer the create if another attempt of this client will soon hold the lock, so that it can be sent with that attempt's
        // release.
        let is_deferred = !lists && positions.is_some_and(|positions| positions.regains_lock_soon());
        let grouping = match self.kind {
            _ if is_deferred => Grouping::Deferred,
            Kind::Read => Grouping::Shared,
            _ => Grouping::Separate,
        };
        // Use a new uuid for each create, because a server may still apply an earlier create that this attempt has given up on
        // (`session/orphans/late_creates.rs`).
        let uuid = self.context.uuids().next();
        let name_prefix = match &self.gate {
            Some(gate) => gate_prefix(uuid, gate.permits, gate.total),
            None => prefix(uuid, self.scheme.unwrap_or_default(), self.kind),
        };
        // Delete this client's lost nodes first, so that the attempt does not queue behind them.
        drop(session.delete_lost_in(link, &self.directory));
        let is_excluded_by = |kept: &[&str]| self.is_excluded_by(kept);
        self.taking_back =
            kept_guards::take_back(&self.context, session, link, &self.directory, is_excluded_by);
        let _room = link.claim(&self.directory, &name_prefix).map_err(|refusal| self.refused(refusal))?;
        let search = self.search.take();
        self.created_directories = 0;
        let create =
            link.create_grouped(self.directory.child(&name_prefix), self.identity.clone(), grouping, search);
        // Hold the later calls back only if they must wait for this one anyway. Readers and a semaphore's callers need not.
        if create.expects_new_directory() && self.kind != Kind::Read && self.gate.is_none() {
            place.inspect(|place| place.hold_back_crowd());
        }
        let lists = lists && !create.expects_new_directory();
        let listing = lists.then(|| link.children_grouped(&self.directory));
        let on_sent = self.gate.as_ref().filter(|_| !create.expects_new_directory()).map(|gate| {
            let sent = create.sent();
            Box::pin(async move {
                sent.await;
                (gate.on_sent)(session);
            })
        });
        let state = NodeState::Pending { name_prefix, create };
        let node = self.own_node.insert(OwnNode { session: session.clone(), state, position: None });
        let (created, names, _) =
            join3(node.answer(), OptionFuture::from(listing), OptionFuture::from(on_sent)).await;
        let created = match created {
            Ok((created, levels @ 1..)) => {
                self.created_directories = levels;
                let names = Arc::new(Listing::new(vec![name_of(&created.path).to_owned()]));
                return Ok(Some((created, Some(View { names, shared: None }))));
            }
            Ok((created, _)) => created,
            Err(Fault::Refused(refusal)) => {
                self.own_node = None;
                Box::pin(self.handle_refusal(link, session, refusal)).await?;
                return Ok(None);
            }
            Err(Fault::Gone) => return Err(Interruption::Requeue),
            Err(Fault::Unknown) => {
                place.inspect(|place| place.hold_back_later_calls());
                session.wait_reconnect(link).await;
                // Without a name prefix, the create was never sent.
                let Some(name_prefix) = node.unconfirmed_name_prefix() else { return Ok(None) };
                let Some(created) = Box::pin(self.recover(session, &name_prefix)).await? else {
                    session.give_up_create(&self.directory, &name_prefix);
                    self.own_node = None;
                    return Ok(None);
                };
                if let Some(node) = &mut self.own_node {
                    node.state = NodeState::Created(created.clone());
                }
                created
            }
        };
        let Some(names) = names else { return Ok(Some((created, None))) };
        let view = match names {
            Ok(names) if order::contains(&names, name_of(&created.path)) => View { names, shared: None },
            // List again, because this listing is older than the node: the create was refused at first, and was sent again.
            Ok(_) | Err(Fault::Refused(Refusal::NoNode)) => {
                View { names: Box::pin(self.list(session)).await?, shared: None }
            }
            Err(Fault::Unknown) => {
                session.wait_reconnect(link).await;
                Box::pin(self.list_shared(session)).await?
            }
            Err(fault) => return Err(self.interruption(fault)),
        };
        Ok(Some((created, Some(view))))
    }

    /// Handles a refused create: makes the directory if it was missing.
    async fn handle_refusal(
        &self,
        link: &Arc<Link>,
        session: &Arc<Session>,
        refusal: Refusal,
    ) -> Result<(), Interruption> {
        if refusal != Refusal::NoNode {
            return Err(self.refused(refusal));
        }
        match make_directory(link, &self.directory).await {
            Ok(()) => Ok(()),
            Err(ParentsError::Refused(error)) => Err(error.into()),
            Err(ParentsError::Fault(Fault::Gone)) => Err(Interruption::Requeue),
            Err(ParentsError::Fault(_)) => {
                session.wait_reconnect(link).await;
                Ok(())
            }
        }
    }

    fn refused(&self, refusal: Refusal) -> Interruption {
        refusal.into_error(&format!("creating a node in {}", self.directory.as_str())).into()
    }

    /// Step 3: returns the node of a create whose reply was lost with its connection, if the server applied it.
    async fn recover(
        &self,
        session: &Arc<Session>,
        name_prefix: &str,
    ) -> Result<Option<Created>, Interruption> {
        let (names, _shared) = match session.list_shared(&self.directory).await {
            Ok(seen) => seen,
            // The directory does not exist, and so neither does the node.
            Err(Fault::Refused(Refusal::NoNode)) => return Ok(None),
            Err(fault) => return Err(self.interruption(fault)),
        };
        let Some(name) = names.iter().find(|name| name.starts_with(name_prefix)) else { return Ok(None) };
        let path = self.directory.child(name);
        let _permit = session.watch_permit().await;
        loop {
            let link = session.caught_up_link().await.map_err(|_| Interruption::Requeue)?;
            match link.get(&path).await {
                Ok(entry) => {
                    session.ephemerals().note_found(&self.directory, name_prefix, std::slice::from_ref(name));
                    return Ok(Some(Created { path: path.into(), czxid: entry.czxid }));
                }
                Err(Fault::Refused(Refusal::NoNode)) => return Ok(None),
                Err(Fault::Unknown) => session.wait_reconnect(&link).await,
                Err(fault) => return Err(self.interruption(fault)),
            }
        }
    }

    /// Returns whether the holders of these nodes alone would keep the attempt waiting.
    fn is_excluded_by(&self, nodes: &[&str]) -> bool {
        match &self.gate {
            Some(gate) => nodes.len() + gate.permits > gate.total,
            None => nodes
                .iter()
                .filter_map(|node| ContenderName::parse(name_of(node)))
                .any(|it| it.excludes(self.kind)),
        }
    }
}

/// Waits until the attempt may send its create, and returns the link for it. The create must follow without an await.
async fn link_in_turn(session: &Session, place: Option<&Place>) -> Result<Arc<BatchedLink>, Interruption> {
    loop {
        if let Some(place) = place {
            place.turn().await;
        }
        let link = session.link().await.map_err(|_| Interruption::Requeue)?;
        // Stay out of the queue while the server is too slow for a lease, because the node could only block other clients
        // (`session/slow_server.rs`).
        if link.is_late() && !session.is_confirmed() {
            Box::pin(session.confirm()).await.map_err(|_| Interruption::Requeue)?;
        } else if place.is_none_or(Place::use_turn) {
            return Ok(link);
        }
    }
}
