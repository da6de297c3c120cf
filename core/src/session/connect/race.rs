//! Tries all addresses until one yields a link. Nothing that is slow delays the others by more than the stagger.
//!
//! 1. Each name is resolved on its own, again and again. While that is slow or fails, its last addresses are used.
//! 2. Each address is tried on its own, with back-off. An attempt starts when the previous one has failed, or after the stagger.
//! 3. For a new session, the first link wins.
//! 4. Only one attempt at a time may resume a session, because each handshake takes it away from the other servers. Meanwhile the
//!    others *probe* their servers with a throwaway session. So does an address that was silent, before it gets another turn.
//! 5. A probe that succeeds has measured how long connecting takes. If the resuming attempt takes clearly longer, it is abandoned.
//! 6. A server's "expired" is believed only after a probe has shown that the server is not behind, or if no server permits one.
//! 7. If the servers stay behind (`addresses.rs`), the client accepts that they have lost its history, and gives up its session.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{FutureExt, OptionFuture, select_all};
use futures_util::stream::{self, FuturesUnordered, StreamExt};
use tokio::sync::{Mutex, Notify};
use tokio::time::{sleep, timeout};

use super::addresses::Candidate;
use super::attempt::Attempt;
use super::{Backoff, ConnectFault, Connector};
use crate::session::link::Link;
use crate::session::wire;
use crate::util::random;
use crate::util::time::Instant;

/// The longest head start of an attempt, as RFC 8305 recommends it.
const STAGGER: Duration = Duration::from_millis(250);

type Outcome = Result<Arc<Link>, ConnectFault>;

/// One search for a connection.
pub(super) struct Race<'a> {
    connector: &'a Connector,
    resumed: Option<&'a Link>,
    session_timeout: Duration,
    stagger: Duration,
    /// Held by the latest attempt during its head start.
    head_start: Mutex<()>,
    resuming: Mutex<()>,
    overtaken: Notify,
}

impl<'a> Race<'a> {
    pub(super) fn new(connector: &'a Connector, resumed: Option<&'a Link>) -> Race<'a> {
        let session_timeout = resumed.map_or(connector.options.session_timeout, Link::session_timeout);
        let stagger = STAGGER.min(session_timeout / 16);
        let (head_start, resuming, overtaken) = Default::default();
        Race { connector, resumed, session_timeout, stagger, head_start, resuming, overtaken }
    }

    pub(super) async fn run(&self) -> Outcome {
        let mut servers: Vec<_> = (0..self.connector.options.hosts.servers.len()).collect();
        random::shuffle(&mut servers);
        select_all(servers.into_iter().map(|server| self.try_name(server).boxed())).await.0
    }

    /// Step 1.
    async fn try_name(&self, server: usize) -> Outcome {
        let (name, addresses) = (&self.connector.options.hosts.servers[server], &self.connector.addresses);
        let mut lookups = pin!(stream::unfold(false, |is_repeated| async move {
            if is_repeated {
                sleep(2 * STAGGER).await;
            }
            let found = wire::resolve((name.host.as_str(), name.port)).await;
            addresses.lock().note_lookup(server, found.map(Iterator::collect));
            Some(((), true))
        }));
        let _resolved_or_slow = timeout(self.stagger, lookups.next()).await;
        let (mut attempts, mut started) = (FuturesUnordered::new(), Vec::new());
        loop {
            let mut new = addresses.lock().of(server);
            new.retain(|candidate| !started.contains(candidate));
            random::shuffle(&mut new);
            attempts.extend(new.iter().map(|candidate| self.try_address(*candidate)));
            started.extend(new);
            tokio::select! {
                biased;
                Some(outcome) = attempts.next() => return outcome,
                _ = lookups.next() => {}
            }
        }
    }

    /// Step 2.
    async fn try_address(&self, candidate: Candidate) -> Outcome {
        let addresses = &self.connector.addresses;
        // The server whose connection has just ended is the least promising one.
        let goes_last = addresses.lock().last_used == Some(candidate);
        if goes_last && addresses.lock().has_several() {
            sleep(self.stagger / 10).await;
        }
        let (mut backoff, mut was_silent) = (Backoff::new(self.session_timeout), false);
        loop {
            if addresses.lock().of(candidate.server).contains(&candidate) {
                let head_start = OptionFuture::from((!was_silent).then(|| self.head_start.lock())).await;
                let (started, mut attempt) = (Instant::now(), self.attempt(candidate, was_silent).boxed());
                let early = timeout(self.stagger, &mut attempt).await;
                drop(head_start);
                let outcome = if let Ok(outcome) = early { outcome } else { attempt.await };
                was_silent = started.elapsed() >= self.session_timeout / 4 && addresses.lock().has_several();
                match outcome {
                    Ok(link) => {
                        addresses.lock().last_used = Some(candidate);
                        return Ok(link);
                    }
                    Err(fault) => self.note_fault(candidate, fault)?,
                }
            }
            sleep(backoff.next()).await;
        }
    }

    /// Steps 3 to 6.
    async fn attempt(&self, candidate: Candidate, was_silent: bool) -> Outcome {
        let attempt = Attempt::new(self.connector, candidate, self.session_timeout);
        if self.resumed.is_none() {
            return attempt.link(None).await;
        }
        let outcome = if !was_silent && let Ok(_resuming) = self.resuming.try_lock() {
            tokio::select! {
                biased;
                outcome = attempt.link(self.resumed) => outcome,
                () = self.overtaken.notified() => Err(attempt.silent()),
            }
        } else {
            let started = Instant::now();
            attempt.probe().await?;
            let mut turn = pin!(self.resuming.lock());
            let _resuming = match timeout(started.elapsed() / 4, &mut turn).await {
                Ok(resuming) => resuming,
                Err(_) => {
                    self.overtaken.notify_waiters();
                    turn.await
                }
            };
            attempt.link(self.resumed).await
        };
        if let Err(ConnectFault::Expired) = outcome {
            match attempt.probe().await {
                Err(ConnectFault::NotAuthorized(_))
                    if self.connector.addresses.lock().others_refuse(candidate) => {}
                probed => probed?,
            }
        }
        outcome
    }

    /// Records why an attempt has failed, and fails if that ends the race.
    fn note_fault(&self, candidate: Candidate, fault: ConnectFault) -> Result<(), ConnectFault> {
        let (connector, server) = (self.connector, candidate.address);
        tracing::debug!(%server, %fault, "could not connect");
        connector.failures.send_replace(());
        if connector.addresses.lock().note_fault(candidate, fault.clone(), Instant::now()) {
            tracing::warn!(%server, "refusing a server that lacks changes which this client has seen");
        }
        match fault {
            ConnectFault::Expired | ConnectFault::Unsupported(_) => Err(fault),
            ConnectFault::NotAuthorized(_) if connector.options.sasl.is_none() => Err(fault),
            _ if connector.addresses.lock().is_rolled_back(self.session_timeout, Instant::now()) => {
                connector.accept_rollback();
                Err(ConnectFault::Expired)
            }
            _ => connector.addresses.lock().refusal().map_or(Ok(()), Err),
        }
    }
}
