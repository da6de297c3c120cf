//! The task that keeps a client connected: it opens the first session, reconnects it, and opens a new session when one has ended.
//!
//! "The life of a disconnect" in ARCHITECTURE.md follows it step by step.

use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::future::{FutureExt, TryFutureExt, maybe_done, pending, select};

use super::{CurrentSession, Supervisor};
use crate::error::{Error, ErrorCode, Result, shown};
use crate::runtime::{restarted, spawn};
use crate::session::connect::{Backoff, ConnectFault, Diagnosis};
use crate::session::link::Health;
use crate::session::orphans::closed_session::ClosedSession;
use crate::session::protocol::{LinkEnd, hexadecimal};
use crate::session::{BatchedLink, Link, LinkState, Session, State};
use crate::util::time::Instant;

/// How long a close waits for each of its steps: a connection, and the close request.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);

impl Supervisor {
    /// Checks the TLS files, and opens the first session if the caller will `wait` for it.
    pub(super) async fn open_first(&self, wait: bool) -> Result<Option<Arc<Link>>> {
        let diagnosis = Diagnosis::new(&self.connector);
        let opening = async {
            if let Some(credentials) = &self.options().tls
                && let Err(error) = credentials.options().await
                && error.code() != ErrorCode::ConnectionLost
            {
                return Err(error);
            }
            if wait { self.open().await.map(Some) } else { Ok(None) }
        };
        diagnosis.diagnose_during(opening).await.unwrap_or_else(|why| {
            let message =
                format!("could not connect within {}: {why}", shown(self.options().connect_timeout));
            Err(Error::new(ErrorCode::ConnectionLost, message))
        })
    }

    /// Starts the task. `link` belongs to the first session, if that is already open.
    pub(super) fn spawn_task(self: &Arc<Supervisor>, link: Option<Arc<Link>>) {
        let mut first = link.map(|link| self.publish_session(link));
        if first.is_none() {
            self.set_state(State::Suspended);
        }
        let supervisor = self.clone();
        spawn(restarted(move || supervisor.clone().run(first.take())));
    }

    /// Keeps one session after another connected, until the client is closed. `current` is `None` if the client did not wait for
    /// its first session, or if this task is restarted after a panic.
    async fn run(self: Arc<Supervisor>, mut current: Option<(Arc<Session>, Arc<BatchedLink>)>) {
        if current.is_none()
            && let Some(abandoned) = self.session_now()
        {
            abandoned.abandon();
        }
        loop {
            if let Some((session, link)) = current {
                let end = self.keep_connected(&session, link).await;
                session.set_link_state(LinkState::Gone);
                if end == SessionEnd::Closed {
                    break;
                }
                tracing::warn!(session = %hexadecimal(session.id()), "the session expired; opening a new one");
            }
            if matches!(self.current.send_replace(CurrentSession::Opening), CurrentSession::Open(_)) {
                self.expirations.fetch_add(1, Ordering::Relaxed);
                self.set_state(State::Expired);
            }
            let link = tokio::select! {
                () = self.close_requested() => break,
                link = Box::pin(self.explain(self.open_until_success())) => link,
            };
            current = Some(self.publish_session(link));
        }
        self.current.send_replace(CurrentSession::Closed);
        self.set_closed();
    }

    /// Makes the session of this link the current one.
    fn publish_session(&self, link: Arc<Link>) -> (Arc<Session>, Arc<BatchedLink>) {
        let link = BatchedLink::start(link);
        let session = Session::new(&link, self.options().grace_period);
        tracing::info!(session = %hexadecimal(session.id()), "connected, with a new session");
        self.generation.store(self.expirations.load(Ordering::Relaxed), Ordering::Release);
        self.current.send_replace(CurrentSession::Open(session.clone()));
        self.set_state(State::Connected);
        self.is_starting.store(false, Ordering::Release);
        (session, link)
    }

    fn set_state(&self, state: State) {
        self.outage.set(matches!(state, State::Suspended | State::Expired));
        self.state.send_replace(state);
    }

    async fn explain<T>(&self, connecting: impl Future<Output = T>) -> T {
        let is_starting = self.is_starting.load(Ordering::Acquire);
        let warning = if is_starting { "could not connect yet" } else { "could not reconnect" };
        self.outage.explain(&self.connector, warning, connecting).await
    }

    /// Keeps one session connected until it has ended.
    async fn keep_connected(&self, session: &Arc<Session>, mut link: Arc<BatchedLink>) -> SessionEnd {
        let mut backoff = Backoff::new(session.timeout());
        loop {
            let mut reconnecting = Box::pin(maybe_done(self.reconnect(&link, &mut backoff)));
            let searching = reconnecting.as_mut().then(|()| pending());
            tokio::select! {
                biased;
                end = self.follow_health(session, &link) => match end {
                    LinkEnd::Disconnected => {}
                    LinkEnd::Expired | LinkEnd::Closed => return SessionEnd::Expired,
                },
                () = self.close_requested() => {
                    drop(reconnecting);
                    match self.end_for_program(session) {
                        Some(nodes) => Box::pin(self.outlast_client(nodes, &link)).await,
                        None => close(&link).await,
                    }
                    return SessionEnd::Closed;
                }
                never = searching => never,
            }
            session.set_link_state(LinkState::Unlinked);
            if self.state() != State::Suspended {
                self.set_state(State::Suspended);
            }
            tracing::info!(session = %hexadecimal(session.id()), "the connection is lost; connecting again");
            let mut reconnecting = Box::pin(self.explain(async move {
                reconnecting.as_mut().await;
                reconnecting.as_mut().take_output().flatten()
            }));
            let reconnected = tokio::select! {
                link = &mut reconnecting => link,
                () = self.close_requested() => {
                    match self.end_for_program(session) {
                        Some(nodes) => {
                            drop(reconnecting);
                            Box::pin(self.outlast_client(nodes, &link)).await;
                        }
                        None => close_when_reconnected(session.id(), reconnecting).await,
                    }
                    return SessionEnd::Closed;
                }
            };
            drop(reconnecting);
            let Some(next) = reconnected else { return SessionEnd::Expired };
            link = BatchedLink::start(next.clone());
            session.set_link_state(LinkState::Linked(link.clone()));
            tracing::info!(session = %hexadecimal(session.id()), "connected again, with the same session");
            self.set_state(State::Connected);
            session.delete_late_nodes(next);
        }
    }

    /// Ends the session for the program. Returns its nodes if it must stay at the servers for running code.
    fn end_for_program(&self, session: &Session) -> Option<ClosedSession> {
        let nodes = ClosedSession::if_in_use(session).filter(|_| !*self.is_exiting.borrow());
        // Mark the session as closed before deleting its nodes, so that a waiter of this client does not mistake that for a grant.
        session.set_closed();
        nodes
    }

    /// Keeps the session of a closed client while code runs under its nodes, and then closes it (`orphans/closed_session.rs`).
    async fn outlast_client(&self, nodes: ClosedSession, last: &Arc<Link>) {
        // Go on over a new link. Tasks that still have the old one must fail, or a member would join its group again.
        let mut link = last.clone();
        link.cut();
        nodes.note_link(Some(&link));
        let resume = async |link: &Link, backoff: &mut Backoff| {
            let next = self.reconnect(link, backoff).await;
            nodes.note_link(next.as_deref());
            next
        };
        let (mut backoff, mut is_exiting) =
            (Backoff::without_spread(link.session_timeout()), self.is_exiting.subscribe());
        let mut is_over =
            pin!(select(Box::pin(nodes.unused()), Box::pin(is_exiting.wait_for(|it| *it).map(drop))));
        // Like any close, this one waits only briefly for the servers.
        let mut is_late =
            pin!(tokio::time::sleep(CLOSE_TIMEOUT).map(|()| self.set_closed()).then(|()| pending()));
        loop {
            let deleting = async {
                nodes.delete_others(&link).await?;
                self.set_closed();
                nodes.delete_when_unused(&link).await
            };
            let next = tokio::select! {
                biased;
                _ = &mut is_over => break,
                next = resume(&link, &mut backoff) => next,
                never = deleting.inspect_err(|_| link.cut()).then(|_| pending()) => never,
                never = &mut is_late => never,
            };
            let Some(next) = next else { return };
            std::mem::replace(&mut link, next).cut();
        }
        match link.has_ended() {
            true => close_when_reconnected(link.session_id(), resume(&link, &mut backoff)).await,
            false => close(&link).await,
        }
    }

    fn set_closed(&self) {
        self.outage.set(false);
        self.state.send_if_modified(|state| std::mem::replace(state, State::Closed) != State::Closed);
    }

    /// Waits until the link has ended. While its server is silent, the client is `Suspended` and calls wait.
    async fn follow_health(&self, session: &Session, link: &Arc<BatchedLink>) -> LinkEnd {
        loop {
            link.wait_for(|health| *health == Health::Silent).await;
            if link.has_ended() {
                return link.ended().await;
            }
            session.set_link_state(LinkState::Silent(link.clone()));
            self.set_state(State::Suspended);
            self.explain(link.wait_for(|health| *health != Health::Silent)).await;
            if !link.has_ended() {
                session.set_link_state(LinkState::Linked(link.clone()));
                self.set_state(State::Connected);
            }
        }
    }

    /// Resumes the session of `last` on a new link, once `last` has ended or a faster server is found. Returns `None` if the
    /// servers say that the session has expired.
    ///
    /// Unlike zookeeper-client, which gives up after 1.4 session timeouts, this keeps trying, because a session survives an
    /// outage of the whole ensemble however long it lasts.
    async fn reconnect(&self, last: &Link, backoff: &mut Backoff) -> Option<Arc<Link>> {
        let (mut linked_at, mut refused_since) = (Some(Instant::now()), None);
        loop {
            last.wait_for(|health| *health != Health::Responsive).await;
            if !last.has_ended() && !self.connector.should_replace(last).await {
                let _until_the_next_check =
                    tokio::time::timeout(last.session_timeout() / 16, last.ended()).await;
                continue;
            }
            linked_at.take_if(|_| last.has_ended()).inspect(|at| backoff.after_link(at.elapsed()));
            let pause = if last.has_ended() { backoff.next() } else { last.session_timeout() / 100 };
            tokio::time::sleep(pause).await;
            match self.connector.connect(Some(last)).await {
                Ok(link) if link.session_id() == last.session_id() => return Some(link),
                Ok(link) => {
                    // The server has opened a new session in place of the expired one.
                    close(&link).await;
                    return None;
                }
                Err(ConnectFault::Expired) => return None,
                Err(ConnectFault::NotAuthorized(why)) => {
                    let since = refused_since.get_or_insert_with(|| {
                        tracing::warn!(why, "could not reconnect; trying again");
                        Instant::now()
                    });
                    // The login keeps being refused, so stop trying for long enough to let the session expire. Even a refused login
                    // renews the session through its handshake, so constant retries would keep its lock nodes alive forever.
                    if since.elapsed() > last.session_timeout() {
                        tokio::time::sleep(last.session_timeout() * 2).await;
                    }
                }
                Err(fault) => tracing::debug!(?fault, "could not reconnect; trying again"),
            }
        }
    }

    /// Opens a new session. Tries again until the servers refuse the authentication or the chroot.
    ///
    /// # Errors
    /// `NOT_AUTHORIZED` if the servers refuse the authentication or the creation of the chroot, `UNSUPPORTED` if a server is too
    /// old or is ClickHouse Keeper.
    async fn open(&self) -> Result<Arc<Link>> {
        let mut backoff = Backoff::new(self.options().session_timeout);
        loop {
            match self.connector.connect(None).await {
                Ok(link) => return Ok(link),
                Err(ConnectFault::NotAuthorized(message)) => {
                    return Err(Error::new(ErrorCode::NotAuthorized, message));
                }
                Err(ConnectFault::Unsupported(message)) => {
                    return Err(Error::new(ErrorCode::Unsupported, message));
                }
                Err(fault) => tracing::debug!(%fault, "could not open a session; trying again"),
            }
            tokio::time::sleep(backoff.next()).await;
        }
    }

    /// Opens a new session, however long it takes.
    async fn open_until_success(&self) -> Arc<Link> {
        loop {
            match self.open().await {
                Ok(link) => return link,
                Err(refused) => {
                    tracing::warn!(%refused, "could not open a new session; trying again");
                    tokio::time::sleep(self.options().session_timeout).await;
                }
            }
        }
    }
}

/// Waits briefly for a connection to send the close request. Otherwise the session's locks stay until it expires.
async fn close_when_reconnected(session: i64, reconnecting: impl Future<Output = Option<Arc<Link>>>) {
    match tokio::time::timeout(CLOSE_TIMEOUT, reconnecting).await {
        Ok(Some(link)) => close(&link).await,
        Ok(None) => {}
        Err(_) => log_unconfirmed_close(session),
    }
}

/// Closes the session of a link, and its connection. If no server receives the close request in time, the session ends by its
/// timeout.
async fn close(link: &Link) {
    let end = tokio::time::timeout(CLOSE_TIMEOUT, link.close()).await;
    if !matches!(end, Ok(LinkEnd::Closed | LinkEnd::Expired)) {
        log_unconfirmed_close(link.session_id());
    }
    // Cut the link in any case, or it would stay open for as long as the server answers pings.
    link.cut();
}

fn log_unconfirmed_close(session: i64) {
    let session = hexadecimal(session);
    tracing::warn!(%session, "no server confirmed the close; the session's locks may stay until it expires");
}

/// The reason why a session ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum SessionEnd {
    Expired,
    Closed,
}
