//! Tries all addresses until one yields a link. Any address may lead to several servers, so no attempt waits for a slow one to end.
//!
//! 1. Each name is resolved on its own, again and again. While that is slow or fails, its last addresses are used.
//! 2. The first attempt at an address starts when that at the previous address has failed, or after the stagger.
//! 3. The next attempt at an address follows a failed one with back-off, and starts beside a slow one.
//! 4. The first link wins. Attempts that resume a session take turns (`resumption.rs`).
//! 5. If the servers stay behind (`addresses.rs`), the client accepts that they have lost its history, and gives up its session.

use std::pin::pin;
use std::time::Duration;

use futures_util::future::{FutureExt, select_all};
use futures_util::stream::{self, FuturesUnordered, StreamExt};
use tokio::sync::Mutex;
use tokio::time::{sleep, timeout};

use super::addresses::Candidate;
use super::attempt::Attempt;
use super::resumption::Resumption;
use super::{Backoff, ConnectFault, Connector, Outcome};
use crate::session::link::Link;
use crate::session::wire;
use crate::util::random;
use crate::util::time::{Instant, sleep_until};

/// The longest head start of an attempt, as RFC 8305 recommends it.
const STAGGER: Duration = Duration::from_millis(250);

/// An attempt to resume is slow after the session timeout divided by this. About ten then fit into what a silent server leaves of a lease.
const ATTEMPTS_PER_TIMEOUT: u32 = 40;

/// One search for a connection.
pub(super) struct Race<'a> {
    connector: &'a Connector,
    resumed: Option<&'a Link>,
    session_timeout: Duration,
    stagger: Duration,
    /// Held by the latest attempt during its head start.
    head_start: Mutex<()>,
    resumption: Option<Resumption<'a>>,
}

impl<'a> Race<'a> {
    pub(super) fn new(connector: &'a Connector, resumed: Option<&'a Link>) -> Race<'a> {
        let session_timeout = resumed.map_or(connector.options.session_timeout, Link::session_timeout);
        let stagger = STAGGER.min(session_timeout / ATTEMPTS_PER_TIMEOUT);
        let resumption = resumed.map(|lost| Resumption::new(connector, lost, stagger));
        Race { connector, resumed, session_timeout, stagger, head_start: Mutex::default(), resumption }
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

    /// Steps 2 and 3.
    async fn try_address(&self, candidate: Candidate) -> Outcome {
        let addresses = &self.connector.addresses;
        // The address whose connection has just ended is the least promising one.
        if addresses.lock().last_used == Some(candidate) {
            sleep(self.stagger / 10).await;
        }
        let mut head_start = Some(self.head_start.lock().await);
        let mut attempts = FuturesUnordered::from_iter([self.attempt(candidate)]);
        let (started, mut backoff) = (Instant::now(), Backoff::after_failure(self.session_timeout));
        let mut next = started + self.pace(1);
        loop {
            tokio::select! {
                biased;
                Some(outcome) = attempts.next() => match outcome {
                    Ok(link) => {
                        addresses.lock().last_used = Some(candidate);
                        return Ok(link);
                    }
                    Err(fault) => {
                        self.note_fault(candidate, fault)?;
                        head_start = None;
                        if attempts.is_empty() {
                            next = Instant::now() + backoff.next();
                        }
                    }
                },
                () = sleep_until(started + self.stagger), if head_start.is_some() => head_start = None,
                () = sleep_until(next) => {
                    // A late timer shows that this process is what is slow. More attempts would only add to its load.
                    let is_overloaded = !attempts.is_empty() && next.elapsed() > self.stagger / 2;
                    let is_waiting = self.resumption.as_ref().is_some_and(|it| it.is_waiting(candidate));
                    if !is_waiting && !is_overloaded && addresses.lock().of(candidate.server).contains(&candidate) {
                        attempts.push(self.attempt(candidate));
                    }
                    next = Instant::now() + self.pace(attempts.len());
                }
            }
        }
    }

    /// Returns the time after which another attempt starts beside so many. Servers may be slow because they are overloaded, so the
    /// addresses share one rate, which falls quickly unless there is a lease to save.
    fn pace(&self, in_flight: usize) -> Duration {
        let (slow, doublings) = match self.resumed {
            Some(link) if link.lease().is_valid() => {
                (self.session_timeout / ATTEMPTS_PER_TIMEOUT, in_flight / 4)
            }
            Some(_) => (self.session_timeout / ATTEMPTS_PER_TIMEOUT, in_flight.saturating_sub(1)),
            None => {
                let time = self.session_timeout.min(self.connector.options.connect_timeout);
                (STAGGER.max(time / 16), in_flight.saturating_sub(3))
            }
        };
        slow * self.connector.addresses.lock().count().max(1) as u32 * (1 << doublings.min(4))
    }

    async fn attempt(&self, candidate: Candidate) -> Outcome {
        match &self.resumption {
            Some(resumption) => resumption.attempt(candidate).await,
            None => Attempt::new(self.connector, candidate, self.session_timeout).link(None).await,
        }
    }

    /// Records why an attempt has failed, and fails if that ends the race.
    fn note_fault(&self, candidate: Candidate, fault: ConnectFault) -> Result<(), ConnectFault> {
        let (connector, server) = (self.connector, candidate.address);
        tracing::debug!(%server, %fault, "could not connect");
        if connector.addresses.lock().note_fault(candidate, fault.clone()) {
            tracing::warn!(%server, "refusing a server that lacks changes which this client has seen");
        }
        connector.failures.send_replace(connector.addresses.lock().have_all_failed());
        let gives_up =
            |why| connector.addresses.lock().gives_up(candidate, why, self.session_timeout, Instant::now());
        match fault {
            ConnectFault::Expired | ConnectFault::Unsupported(_) => Err(fault),
            ConnectFault::NotAuthorized(_) if connector.options.sasl.is_none() => Err(fault),
            ConnectFault::Behind(why) if gives_up(why) => {
                connector.accept_rollback();
                Err(ConnectFault::Expired)
            }
            _ => connector.addresses.lock().refusal().map_or(Ok(()), Err),
        }
    }
}
