//! Makes a link: connects to one of the servers, for a new session or for one that lost its connection.
//!
//! 1. The names of all servers are resolved. Every address is a candidate (`candidates.rs`).
//! 2. The candidates are tried one after the other, in random order. Each gets a share of the time for its connection and
//!    its handshake, so that silent ones do not keep the client away from those that answer.
//! 3. The first connections find out which operations the servers have (`create_support.rs`).
//! 4. For a new session, the chroot is created if it is missing (`parents.rs`).

use std::ops::RangeInclusive;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use tokio::time::timeout;
use zookeeper_client as zk;

use super::candidates;
use super::create_support::too_old;
use super::ephemerals::Ephemerals;
use super::fault::Fault;
use super::lease::Lease;
use super::link::Link;
use super::options::ClientOptions;
use super::parents::find_or_create_chroot;
use super::spawner::capture_task;
use crate::util::time::BootInstant;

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
    /// A server lacks operations without which nothing works. The text says which server, and what to do.
    Unsupported(String),
}

impl Link {
    /// Connects to any of the servers, for a new session or to continue the session of `resumed`. Each candidate gets the
    /// more time the more attempts failed before, as `failures` says.
    pub(super) async fn connect(
        options: &ClientOptions,
        resumed: Option<&Link>,
        failures: u32,
    ) -> Result<Arc<Link>, ConnectFault> {
        let longest = longest_silence(options, resumed);
        let connector = connector(options, resumed).await?;
        let candidates = candidates::resolve(&options.hosts, failures).await;
        let share = candidates::share(candidates.len(), failures, longest);
        let mut fault = ConnectFault::Unreachable(format!("no server of {} is known by name", options.hosts));
        for server in candidates {
            let connecting = Link::connect_to(&server, connector.clone(), share, options, resumed);
            // zookeeper-client panics at answers that are too short; see `Link::distrust`.
            match AssertUnwindSafe(connecting).catch_unwind().await {
                Ok(Err(ConnectFault::Unreachable(why))) => fault = ConnectFault::Unreachable(why),
                Ok(decided) => return decided,
                Err(_) => fault = ConnectFault::Unreachable(format!("{server} gave a damaged answer")),
            }
        }
        Err(fault)
    }

    /// Connects to one server, which has to answer within `share`.
    async fn connect_to(
        server: &str,
        connector: zk::Connector,
        share: Duration,
        options: &ClientOptions,
        resumed: Option<&Link>,
    ) -> Result<Arc<Link>, ConnectFault> {
        let silent = |_| ConnectFault::Unreachable(format!("{server} does not answer"));
        let sent = BootInstant::now();
        let (connected, task) =
            timeout(share, capture_task(connector.connect(server))).await.map_err(silent)?;
        let mut client = connected.map_err(|error| connect_fault(error, options))?;
        let no_task = || ConnectFault::Unreachable("zookeeper-client spawned no task".into());
        let task = task.ok_or_else(no_task)?;
        check_granted(server, client.session_timeout())?;
        // Half of the time, because zookeeper-client takes a connection for lost after all of it.
        let asked = options.creates.ask(&client, longest_silence(options, resumed) / 2).await;
        if let Err(error) = asked {
            // Otherwise it would connect again by itself, and then end the session.
            drop(task);
            return Err(match error {
                zk::Error::Unimplemented => too_old(options).await,
                error if matches!(Fault::from(error.clone()), Fault::Gone) => connect_fault(error, options),
                _ => options.creates.note_closed(options).await,
            });
        }
        if let Some(chroot) = &options.hosts.chroot {
            let chroot = chroot.as_str();
            if resumed.is_none() {
                let acls = options.acl.to_zookeeper();
                let found = find_or_create_chroot(&client, chroot, &acls);
                // A server that answers pings only would keep the client waiting for ever.
                let found = timeout(longest_silence(options, None), found).await.map_err(silent)?;
                if let Err(error) = found {
                    drop(client);
                    task.finish().await;
                    return Err(chroot_fault(error, chroot, options));
                }
            }
            client = client.chroot(chroot).map_err(|_| {
                ConnectFault::Unreachable(format!("zookeeper-client refused the chroot {chroot}"))
            })?;
        }
        // ClickHouse Keeper opens a new session in place of an expired one, which needs a lease of its own.
        let lease = match resumed.filter(|link| link.session_id() == client.session_id().0) {
            Some(link) => link.lease().clone(),
            None => Arc::new(Lease::new(client.session_timeout(), sent)),
        };
        lease.grant(client.session_timeout(), sent);
        let ephemerals =
            resumed.map_or_else(|| Arc::new(Ephemerals::new(options)), |link| link.ephemerals.clone());
        Ok(Link::start(client, task.into_handle().ok_or_else(no_task)?, lease, ephemerals, options))
    }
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

async fn connector(options: &ClientOptions, resumed: Option<&Link>) -> Result<zk::Connector, ConnectFault> {
    let mut connector = zk::Client::connector()
        .with_session_timeout(options.session_timeout)
        // This is also the longest silence that zookeeper-client accepts on a live connection. Without it, a dead
        // connection may go unnoticed until after the lease has ended.
        .with_connection_timeout(longest_silence(options, resumed))
        .with_fail_eagerly();
    for (scheme, credentials) in &options.auth {
        connector = connector.with_auth(scheme, credentials);
    }
    if let Some(credentials) = &options.tls {
        let secured = credentials.secure(connector).await;
        connector = secured.map_err(|error| ConnectFault::Unreachable(error.to_string()))?;
    }
    if let Some(link) = resumed {
        connector = connector.with_session(link.session().clone());
    }
    Ok(options.creates.adapt(connector))
}

fn connect_fault(error: zk::Error, options: &ClientOptions) -> ConnectFault {
    match error {
        zk::Error::SessionExpired => ConnectFault::Expired,
        zk::Error::AuthFailed => ConnectFault::NotAuthorized(format!(
            "{} refused the authentication; check the schemes and credentials given as auth",
            options.hosts
        )),
        zk::Error::NoHosts | zk::Error::Timeout | zk::Error::ConnectionLoss => {
            ConnectFault::Unreachable(format!("no server of {} answers", options.hosts))
        }
        other => ConnectFault::Unreachable(format!("{}: {other}", options.hosts)),
    }
}

fn chroot_fault(error: zk::Error, chroot: &str, options: &ClientOptions) -> ConnectFault {
    match error {
        zk::Error::NoAuth => ConnectFault::NotAuthorized(format!(
            "{} refused to create the chroot {chroot}: the ACL of a node above it does not allow it; \
             create the chroot first, or give auth that may create it",
            options.hosts
        )),
        error => connect_fault(error, options),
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
