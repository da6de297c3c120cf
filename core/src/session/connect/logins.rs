//! Prepares the SASL login of each connection, and explains why a server did not accept it.
//!
//! 1. Kerberos blocks for as long as a KDC is silent, so a ticket is requested on another thread, before the connection is opened.
//! 2. A ticket request cannot be cancelled. So the next request for the same principal waits for the previous one, which bounds
//!    the number of blocked threads during an outage. Other principals do not wait, because their tickets may be in the cache.
//! 3. With a keytab, Kerberos asks the KDC as soon as half of a ticket's life is over. If that is slow, the cached ticket is used.
//! 4. A connection counts only if its login is complete. Servers without SASL, and those with `allowSaslFailedClients`, would serve the
//!    client as an anonymous one.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Semaphore;
use tokio::time::{sleep, timeout};

use super::ConnectFault;
use crate::runtime::try_compute;
use crate::session::config::{ClientOptions, Mechanism, Sasl};
use crate::session::wire::{self, ErrorKind, KerberosError, Login, Progress, Tickets};

/// How long a login waits for the KDC before it uses the cached ticket (step 3).
const TICKET_REFRESH_WAIT: Duration = Duration::from_millis(100);

/// The logins of one client.
#[derive(Debug, Default)]
pub(super) struct Logins {
    /// One permit for each principal, so that only one thread at a time asks for its ticket.
    ticket_permits: Mutex<BTreeMap<(String, Tickets), Arc<Semaphore>>>,
    kdc_problem: Mutex<Option<String>>,
}

impl Logins {
    /// Prepares the login at the server that the connect string calls `name`, within `limit`.
    pub(super) async fn prepare(
        &self,
        sasl: &Sasl,
        name: &str,
        limit: Duration,
    ) -> Result<Login, ConnectFault> {
        let (service, host) = match &sasl.0 {
            Mechanism::Digest { user, password } => return Ok(Login::digest(user, password)),
            Mechanism::Kerberos { service, host } => {
                (service.clone(), host.as_deref().unwrap_or(name).to_owned())
            }
        };
        let no_ticket = format!("Kerberos has no ticket for {service}/{host}");
        let silent = format!("{no_ticket}: the KDC does not answer");
        // Record the KDC as silent in advance, because the connect timeout may cancel this call.
        self.kdc_problem.lock().get_or_insert_with(|| silent.clone());
        let cached = async {
            sleep(TICKET_REFRESH_WAIT).await;
            self.kerberos(&service, &host, Tickets::Cached).await
        };
        let asking = async {
            tokio::select! {
                outcome = self.kerberos(&service, &host, Tickets::Refreshed) => outcome,
                Ok(login) = cached => Ok(login),
            }
        };
        let prepared = match timeout(limit, asking).await {
            Ok(Ok(login)) => Ok(login),
            Ok(Err(error)) if error.is_unreachable => {
                Err(ConnectFault::Unreachable(format!("{no_ticket}: {}", error.text)))
            }
            Ok(Err(error)) => Err(ConnectFault::NotAuthorized(format!(
                "{no_ticket}: {}; run kinit or name a keytab in KRB5_CLIENT_KTNAME, and check the service and the host given as sasl",
                error.text
            ))),
            Err(_elapsed) => Err(ConnectFault::Unreachable(silent)),
        };
        *self.kdc_problem.lock() = match &prepared {
            Err(ConnectFault::Unreachable(why)) => Some(why.clone()),
            _ => None,
        };
        prepared
    }

    async fn kerberos(&self, service: &str, host: &str, tickets: Tickets) -> Result<Login, KerberosError> {
        let (service, host) = (service.to_owned(), host.to_owned());
        let turn = self
            .ticket_permits
            .lock()
            .entry((host.clone(), tickets))
            .or_insert_with(|| Arc::new(Semaphore::new(1)))
            .clone();
        let permit = turn.acquire_owned().await;
        try_compute(move || {
            let _permit = permit;
            Login::kerberos(&service, &host, tickets)
        })
        .await
        .map_err(|error| KerberosError { text: error.to_string(), is_unreachable: true })?
    }

    /// Returns what is wrong with the KDC, if the latest request for a ticket has no answer.
    pub(super) fn kdc_problem(&self) -> Option<String> {
        self.kdc_problem.lock().clone()
    }
}

/// Fails with `NotAuthorized` if the server rejected the SASL login or did not complete it. `error` is the connection's error,
/// if any. An error that is unrelated to the login is left to the caller.
pub(super) fn check(
    login: &Login,
    error: Option<&wire::Error>,
    server: &str,
    options: &ClientOptions,
) -> Result<(), ConnectFault> {
    let is_refused = error.is_some_and(|error| error.kind() == ErrorKind::AuthFailed);
    let problem = match (login.progress(), options.sasl.as_ref().map(|sasl| &sasl.0)) {
        (Progress::Failed(why), _) => why,
        (Progress::Complete, _) => return Ok(()),
        _ if error.is_some() && !is_refused => return Ok(()),
        (Progress::Challenged, Some(Mechanism::Digest { password, .. })) if password.ends_with('\n') => {
            "refused the user or the password given as sasl; the password ends with a line break"
        }
        (Progress::Challenged, _) => "refused the user or the password given as sasl",
        (_, Some(Mechanism::Digest { .. })) if is_refused => {
            "refused DIGEST-MD5; check whether it expects Kerberos, or needs -Dzookeeper.fips-mode=false (ZooKeeper 3.9.6+)"
        }
        _ if is_refused => {
            "refused the Kerberos ticket; check the service and the host given as sasl, and the clocks"
        }
        _ => {
            "did not accept a login by SASL; check that its JAAS file has a section Server for this mechanism, or leave sasl out"
        }
    };
    Err(ConnectFault::NotAuthorized(format!("{server} {problem}")))
}

/// Returns the fault for an `AuthFailed` error that was not caused by a failed SASL login. The cause is guessed from the options,
/// because zookeeper-client reports "authentication required" (-124) and "credentials refused" (-115) as the same error.
pub(super) fn refusal(options: &ClientOptions) -> ConnectFault {
    let problem = match (options.auth.is_empty(), options.sasl.is_some()) {
        (true, false) => {
            "demands SASL, or a scheme in its enforce.auth.schemes; give sasl, or auth for that scheme"
        }
        (true, true) => "refused the authentication; check the servers' log and their enforce.auth.schemes",
        (false, true) => "refused the authentication; check the schemes and credentials given as auth",
        (false, false) => {
            "refused the authentication; check the schemes and credentials given as auth, or give sasl if it demands SASL"
        }
    };
    ConnectFault::NotAuthorized(format!("{} {problem}", options.hosts))
}
