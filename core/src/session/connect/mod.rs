//! Makes a link: connects to one of the servers, for a new session or for one that lost its connection.
//!
//! 1. The names of all servers are resolved. Every address is a candidate (`candidates.rs`).
//! 2. The candidates are tried one after the other, in random order. Each gets a share of the time for its connection and
//!    its handshake, so that silent ones do not keep the client away from those that answer. With SASL, the handshake includes a
//!    login (`logins.rs`).
//! 3. Without our transport, a server that resumes a session has to catch up first (`barrier.rs`).
//! 4. The connection finds out what its server supports, as far as that is not known (`support.rs`).
//! 5. For a new session, the chroot is created if it is missing (`link/parents.rs`).
//!
//! The supervisor pauses between attempts (`backoff.rs`), and asks why the first ones fail (`diagnosis.rs`).

mod backoff;
mod barrier;
mod candidates;
mod diagnosis;
mod logins;
mod support;

use std::ops::RangeInclusive;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{FutureExt, OptionFuture};
use tokio::time::timeout;

use super::config::ClientOptions;
use super::link::parents::find_or_create_chroot;
use super::link::{Ephemerals, Lease, Link, ServerFacts};
use super::protocol::Fault;
use super::wire::{self, Client, ErrorKind, SessionKey, Settings, TlsOptions};
use crate::runtime::OwnedTask;
use crate::util::time::BootInstant;
use barrier::Barrier;
use candidates::Candidate;
use logins::Logins;
use support::{Support, Unanswered};

pub(super) use backoff::Backoff;
pub(super) use diagnosis::Diagnosis;

/// The time that a connection which is of no use gets to close its session.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);

/// The bounds of a session timeout that a server may grant. Our transport has the same lower bound; the upper one is the largest
/// that the protocol can express.
const GRANTABLE: RangeInclusive<Duration> =
    Duration::from_millis(40)..=Duration::from_millis(i32::MAX as u64);

/// The reason why no link was made.
#[derive(Clone, Debug)]
pub(super) enum ConnectFault {
    /// No server accepted the connection. The text says what was tried.
    Unreachable(String),
    /// The session to be resumed has ended.
    Expired,
    /// The servers refused the authentication, or the creation of the chroot. The text says which, and what to do.
    NotAuthorized(String),
    /// A server, or the transport, lacks something without which nothing works. The text says what, and what to do.
    Unsupported(String),
}

/// Makes the links of one client, and keeps what they find out about the servers.
#[derive(Debug)]
pub(super) struct Connector {
    pub(super) options: ClientOptions,
    barrier: Barrier,
    support: Support,
    pub(super) facts: ServerFacts,
    logins: Logins,
}

impl Connector {
    pub(super) fn new(options: ClientOptions) -> Connector {
        Connector {
            options,
            barrier: Barrier::default(),
            support: Support::default(),
            facts: ServerFacts::default(),
            logins: Logins::default(),
        }
    }

    /// Returns what is wrong with the KDC, if the client waits for it. The servers cannot be blamed then.
    pub(super) fn kdc_problem(&self) -> Option<String> {
        self.logins.kdc_problem()
    }

    /// Connects to any of the servers, for a new session or to continue the session of `resumed`. Each candidate gets the
    /// more time the more attempts failed before, as `failures` says.
    pub(super) async fn connect(
        &self,
        resumed: Option<&Link>,
        failures: u32,
    ) -> Result<Arc<Link>, ConnectFault> {
        let options = &self.options;
        wire::check_transport(options.tls.is_some()).map_err(ConnectFault::Unsupported)?;
        let tls = OptionFuture::from(options.tls.as_ref().map(|credentials| credentials.options())).await;
        let tls = tls.transpose().map_err(|error| ConnectFault::Unreachable(error.to_string()))?;
        let candidates = candidates::resolve(&options.hosts, failures).await;
        let share = candidates::share(candidates.len(), failures, longest_silence(options, resumed));
        let mut fault = ConnectFault::Unreachable(format!("no server of {} is known by name", options.hosts));
        let (mut refusal, mut may_be_slow) = (None, false);
        for candidate in candidates {
            let server = &candidate.endpoint;
            let connecting = self.connect_to(&candidate, tls.as_ref(), share, resumed);
            // zookeeper-client panics at answers that are too short; see `Link::distrust`.
            match AssertUnwindSafe(connecting).catch_unwind().await {
                Ok(Err(ConnectFault::Unreachable(why))) => {
                    // The first shares are short, so one server's refusal does not end the attempts before the others had longer ones.
                    may_be_slow = failures < 2;
                    fault = ConnectFault::Unreachable(why);
                }
                // Each server has a JAAS file and a principal of its own.
                Ok(Err(refused @ ConnectFault::NotAuthorized(_))) if options.sasl.is_some() => {
                    refusal = Some(refused);
                }
                Ok(decided) => return decided,
                Err(_) => fault = ConnectFault::Unreachable(format!("{server} gave a damaged answer")),
            }
        }
        Err(refusal.filter(|_| !may_be_slow).unwrap_or(fault))
    }

    /// Connects to one server, which has to answer within `share`.
    async fn connect_to(
        &self,
        candidate: &Candidate<'_>,
        tls: Option<&TlsOptions>,
        share: Duration,
        resumed: Option<&Link>,
    ) -> Result<Arc<Link>, ConnectFault> {
        let (options, server) = (&self.options, candidate.endpoint.as_str());
        // Without it, a dead connection may go unnoticed until after the lease has ended.
        let longest_silence = longest_silence(options, resumed);
        let target = Target { candidate, tls, share, longest_silence };
        let silent = |_| ConnectFault::Unreachable(format!("{server} does not answer"));
        let mut opened = self.handshake(&target, resumed.map(Link::session)).await?;
        if resumed.is_none() && self.support.doubts_resumption() {
            opened = Box::pin(self.try_resumption(&target, opened)).await?;
        }
        let Opened { task, mut client, sent } = opened;
        let passed = timeout(longest_silence, self.barrier.pass(&client, resumed.is_some())).await;
        passed.map_err(silent)?.map_err(|error| connect_fault(error, options))?;
        // Half of the time, because zookeeper-client takes a connection for lost after all of it.
        let features = match self.support.ask(&client, longest_silence / 2).await {
            Ok(features) => features,
            Err(Unanswered(operation, error)) => {
                // Otherwise it would connect again by itself, and then end the session.
                drop(task);
                return Err(match Fault::from(error.clone()) {
                    Fault::Gone => connect_fault(error, options),
                    _ => self.support.conclude(operation, &error, options, longest_silence).await,
                });
            }
        };
        if let Some(chroot) = &options.hosts.chroot {
            let chroot = chroot.as_str();
            if resumed.is_none() {
                // A server that answers pings only would keep the client waiting for ever.
                let found = timeout(longest_silence, find_or_create_chroot(&client, chroot)).await;
                if let Err(error) = found.map_err(silent)? {
                    drop(client);
                    let _bounded = timeout(CLOSE_TIMEOUT, task.finished()).await;
                    return Err(chroot_fault(error, chroot, options));
                }
            }
            let refused =
                || ConnectFault::Unreachable(format!("zookeeper-client refused the chroot {chroot}"));
            client = client.with_chroot(chroot).ok_or_else(refused)?;
        }
        // A server may open a new session in place of an expired one.
        let (lease, ephemerals) = match resumed.filter(|link| link.session_id() == client.session().id()) {
            Some(link) => (link.lease().clone(), link.ephemerals().clone()),
            None => (
                Arc::new(Lease::new(client.session_timeout(), sent)),
                Arc::new(Ephemerals::new(options, !features.resumes_sessions)),
            ),
        };
        lease.grant(client.session_timeout(), sent);
        Ok(Link::start(client, task, lease, ephemerals, features, &self.facts))
    }

    /// Opens a connection, and makes the handshake for this session or a new one.
    async fn handshake(
        &self,
        target: &Target<'_>,
        session: Option<&SessionKey>,
    ) -> Result<Opened, ConnectFault> {
        let Target { candidate, tls, share, longest_silence } = *target;
        let (options, server) = (&self.options, candidate.endpoint.as_str());
        let login = options.sasl.as_ref().map(|sasl| self.logins.prepare(sasl, candidate.name, share));
        let login = OptionFuture::from(login).await.transpose()?;
        let settings = Settings {
            session,
            session_timeout: options.session_timeout,
            longest_silence,
            auth: &options.auth,
            login: login.as_ref(),
            tls,
            acl: options.acl,
            lacking: self.support.lacking(),
            is_keeper: &self.support.is_keeper,
        };
        let silent = |_| ConnectFault::Unreachable(format!("{server} does not answer"));
        let sent = BootInstant::now();
        let connected = timeout(share, wire::connect(server, &settings)).await.map_err(silent)?;
        login.iter().try_for_each(|login| logins::check(login, connected.as_ref().err(), server, options))?;
        let (client, task) = connected.map_err(|error| connect_fault(error, options))?;
        let opened = Opened { task, client, sent };
        check_granted(server, opened.client.session_timeout())?;
        Ok(opened)
    }

    /// Ends the connection of a new session, and makes another one for it, to see whether the server resumes it (`support.rs`).
    async fn try_resumption(&self, target: &Target<'_>, opened: Opened) -> Result<Opened, ConnectFault> {
        let session = opened.client.session();
        drop(opened);
        let again = self.handshake(target, Some(&session)).await;
        match &again {
            Ok(again) => self.support.note_resumption(again.client.session().id() == session.id()),
            Err(ConnectFault::Expired) => self.support.note_resumption(false),
            Err(_) => {}
        }
        again
    }
}

/// A server, and how to connect to it.
struct Target<'a> {
    candidate: &'a Candidate<'a>,
    tls: Option<&'a TlsOptions>,
    /// The time within which it has to answer a handshake.
    share: Duration,
    longest_silence: Duration,
}

/// A connection whose handshake is over.
struct Opened {
    /// Dropped first, or zookeeper-client would close the session.
    task: OwnedTask,
    client: Client,
    /// The time just before the handshake was sent.
    sent: BootInstant,
}

/// Refuses a session timeout that is out of bounds. With less than the smallest one, no lease could be renewed in time; a
/// negative one looks like an age to zookeeper-client, and would make a lease that never ends.
fn check_granted(server: &str, granted: Duration) -> Result<(), ConnectFault> {
    if GRANTABLE.contains(&granted) {
        return Ok(());
    }
    let text = format!("{server} granted a session timeout of {granted:?}, which is out of bounds");
    tracing::warn!("{text}");
    Err(ConnectFault::Unreachable(text))
}

/// Returns the longest time for which a server may say nothing, during a handshake as on a live connection.
fn longest_silence(options: &ClientOptions, resumed: Option<&Link>) -> Duration {
    resumed.map_or(options.session_timeout, Link::session_timeout) / 4
}

fn connect_fault(error: wire::Error, options: &ClientOptions) -> ConnectFault {
    match error.kind() {
        ErrorKind::SessionExpired => ConnectFault::Expired,
        ErrorKind::AuthFailed => logins::refusal(options),
        ErrorKind::NoResponse => ConnectFault::Unreachable(format!("no server of {} answers", options.hosts)),
        _ => ConnectFault::Unreachable(format!("{}: {error}", options.hosts)),
    }
}

fn chroot_fault(error: wire::Error, chroot: &str, options: &ClientOptions) -> ConnectFault {
    match error.kind() {
        ErrorKind::NoAuth => ConnectFault::NotAuthorized(format!(
            "{} refused to create the chroot {chroot}: the ACL of a node above it does not allow it; \
             create the chroot first, or give auth that may create it",
            options.hosts
        )),
        _ => connect_fault(error, options),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_granted_session_timeout_out_of_bounds_is_refused_by_name() {
        for granted in [40, 2_000, i32::MAX as u64] {
            assert!(check_granted("zk1:2281", Duration::from_millis(granted)).is_ok(), "{granted}");
        }
        // zookeeper-client reads -1 ms as the largest number of its kind, and 0 as a few milliseconds.
        for granted in [0, 8, 39, -1i32 as u64, i32::MIN as u64] {
            match check_granted("zk1:2281", Duration::from_millis(granted)) {
                Err(ConnectFault::Unreachable(why)) => {
                    assert!(why.starts_with("zk1:2281 granted a session timeout of "), "{why}");
                }
                other => panic!("{granted}: {other:?}"),
            }
        }
    }
}
