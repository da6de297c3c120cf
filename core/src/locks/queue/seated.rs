//! Waiting behind another node of the same client: see [seats](crate::locks::seats).

use std::sync::Arc;

use super::blocker::identity;
use super::node_name::{ContenderName, Kind};
use super::position::is_used_up;
use super::watches::Watches;
use super::{Interruption, LockAttempt};
use crate::locks::seats::{FAR, LOOK_EVERY, News, Row, Seat, Seats, Told, WATCH_AFTER};
use crate::path::name_of;
use crate::session::{Created, Fault, Refusal, Session, WatchEvent};

impl LockAttempt {
    /// Returns the seats of this client in the lock's directory. `None` if the attempt takes none: if it is not for a mutex, or
    /// needs to know its place at once.
    pub(super) fn row(&self, session: &Session) -> Option<Arc<Row>> {
        let is_mutex = !matches!(self.kind, Kind::Read | Kind::Write);
        let may_sit = is_mutex && !self.retry.is_never() && self.on_behind.is_none();
        may_sit.then(|| self.context.shared::<Seats>().row(session, &self.directory))
    }

    pub(super) fn seat(&self) -> Option<&Arc<Seat>> {
        self.own_node.as_ref()?.seat.as_ref()
    }

    /// Takes the seat of the attempt's node. Returns the wait to be told if the node before it is this client's too.
    pub(super) fn sit(&mut self, row: &Arc<Row>, own: &Arc<Created>) -> Option<Told> {
        let sequence = ContenderName::parse(name_of(&own.path))?.sequence;
        // Others may have the same number.
        if is_used_up(sequence) {
            return None;
        }
        let (seat, told) = row.sit(own, sequence, self.errand.clone());
        if told.is_some() {
            let identity = || identity(self.context.options().identity.as_bytes()).unwrap_or_default();
            self.blocker.set_own(sequence - 1, seat.ahead(), row.identity.get_or_init(identity).clone());
        }
        self.own_node.as_mut()?.seat = Some(seat);
        told
    }

    /// Step 5, behind a node of the same client.
    pub(super) async fn wait_to_be_told(
        &self,
        session: &Arc<Session>,
        own: &Created,
        told: &mut Told,
        watches: &mut Watches,
    ) -> Result<News, Interruption> {
        let mut patience = WATCH_AFTER;
        loop {
            match Box::pin(told.within(patience)).await {
                Some(News::Unclear) => {
                    watches.note_wait();
                    return Ok(News::Unclear);
                }
                // If the lock is granted, nobody wrote to the own node: its release has proved that.
                Some(news) => return Ok(news),
                // Some that were ahead may have gone.
                None => self.blocker.set_ahead(told.ahead()),
            }
            if told.ahead() <= FAR {
                break;
            }
            patience = LOOK_EVERY;
        }
        loop {
            let watched = tokio::select! {
                // First, so that a watch that is set already goes to the guard.
                biased;
                watched = Box::pin(self.watch_own(session, own, watches)) => Ok(watched),
                // A lost connection, or thousands of others, may delay the watch. The lock does not wait for that.
                news = &mut *told => Err(news),
            };
            let ended = match watched {
                Err(news) => {
                    watches.note_wait();
                    return Ok(news);
                }
                Ok(Ok(())) => match watches.told_or_event(told).await {
                    Ok(news) => return Ok(news),
                    Err(WatchEvent::Deleted) => Interruption::Requeue,
                    // The data has changed: another client may ask for the lock. Or the connection was lost.
                    Err(WatchEvent::Changed | WatchEvent::LinkEnded) => continue,
                },
                Ok(Err(ended)) => ended,
            };
            // The holder may have deleted the node. Then its news are on their way.
            return match self.seat().is_some_and(|seat| seat.is_called()) {
                true => Ok(told.await),
                false => Err(ended),
            };
        }
    }

    /// Watches the own node, over as many connections as it takes.
    async fn watch_own(
        &self,
        session: &Arc<Session>,
        own: &Created,
        watches: &mut Watches,
    ) -> Result<(), Interruption> {
        let turn = session.turn_to_watch().await;
        loop {
            let link = session.settled_link().await.map_err(|_| Interruption::Requeue)?;
            match watches.watch_own(&link, &own.path).await {
                Ok(()) => return Ok(()),
                Err(Fault::Unknown) => session.wait_reconnect(&link).await,
                // The release ahead tells the attempt, or lets it look for itself, without a watch too.
                Err(Fault::Refused(Refusal::NotAuthorized)) => {
                    drop(turn);
                    return std::future::pending().await;
                }
                Err(fault) => return Err(self.interruption(fault)),
            }
        }
    }
}
