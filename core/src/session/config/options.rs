//! The options of a client: how it connects, and what it writes into its nodes.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use super::connect_string::ConnectString;
use super::sasl::Sasl;
use super::tls::TlsCredentials;
use crate::error::{Error, Result};
use crate::ranges;
use crate::session::protocol::Acl;

/// The options of a client. [`check`](ClientOptions::check) validates them.
#[derive(Clone)]
pub(crate) struct ClientOptions {
    pub(crate) hosts: ConnectString,
    pub(crate) creates_chroot: bool,
    pub(crate) session_timeout: Duration,
    pub(crate) connect_timeout: Duration,
    pub(crate) grace_period: Option<Duration>,
    pub(crate) identity: Arc<str>,
    pub(crate) auth: Vec<(String, Vec<u8>)>,
    pub(crate) sasl: Option<Sasl>,
    pub(crate) tls: Option<Arc<TlsCredentials>>,
    pub(crate) acl: Acl,
    pub(crate) max_ephemeral_bytes: usize,
}

impl std::fmt::Debug for ClientOptions {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        // `auth` is left out, because it holds passwords.
        f.debug_struct("ClientOptions")
            .field("hosts", &self.hosts)
            .field("session_timeout", &self.session_timeout)
            .field("identity", &self.identity)
            .finish_non_exhaustive()
    }
}

impl ClientOptions {
    const MAX_IDENTITY_BYTES: usize = 1024;

    /// The size limit of one `auth` entry. It is checked up front, because a server closes the connection if a request exceeds
    /// `jute.maxbuffer`, which would look like an outage.
    const MAX_AUTH_BYTES: usize = 1_000_000;

    /// Validates the options.
    ///
    /// # Errors
    /// `INVALID_ARGUMENT`, with the name of the option at fault; `UNSUPPORTED` if Kerberos is needed and not installed.
    pub(crate) fn check(&self) -> Result<()> {
        ranges::SESSION_TIMEOUT.check(self.session_timeout)?;
        ranges::CONNECT_TIMEOUT.check(self.connect_timeout)?;
        self.grace_period.map_or(Ok(()), |period| ranges::GRACE_PERIOD.check(period))?;
        ranges::MAX_EPHEMERAL_BYTES.check(self.max_ephemeral_bytes)?;
        Self::check_identity(&self.identity)?;
        // Servers treat a client with a certificate as authenticated by it (the scheme "x509").
        let has_certificate = self.certificate_file().is_some();
        if self.acl != Acl::Open && self.auth.is_empty() && self.sasl.is_none() && !has_certificate {
            let name = format!("{:?}", self.acl).to_lowercase();
            return Err(Error::invalid_argument(
                "acl",
                name,
                "needs an authenticated client: give auth or sasl too, or a client certificate",
            ));
        }
        self.sasl.iter().try_for_each(Sasl::check)?;
        if self.auth.iter().any(|(scheme, secret)| scheme.len() + secret.len() > Self::MAX_AUTH_BYTES) {
            let problem = format!("must be at most {} bytes long", Self::MAX_AUTH_BYTES);
            return Err(Error::invalid_argument("auth", "...", problem));
        }
        // Reject a scheme that looks like `user:password`. The arguments are probably swapped, and the servers would log the
        // password.
        if self.auth.iter().any(|(scheme, _)| scheme.contains(':')) {
            let problem = "must be a name like \"digest\", without \":\"; give the scheme first and the credentials second";
            return Err(Error::invalid_argument("auth (scheme)", "...", problem));
        }
        if self.auth.iter().any(|(scheme, secret)| scheme == "digest" && secret.ends_with(b"\n")) {
            tracing::warn!(
                "the credentials in auth end with a line break, which makes this client another user"
            );
        }
        match self.auth.iter().find(|(scheme, _)| scheme.is_empty()) {
            Some((scheme, _)) => Err(Error::invalid_argument("auth (scheme)", scheme, "must not be empty")),
            None => Ok(()),
        }
    }

    /// Validates the identity of a client or of a lock.
    pub(crate) fn check_identity(identity: &str) -> Result<()> {
        let problem = match identity {
            // Reject these two values because the identity is stored in lock nodes, where they mean "please release the lock"
            // to Curator's `Revoker` and to the recipe in ZooKeeper's manual.
            "__REVOKE__" | "unlock" => "is reserved; choose another one",
            _ if identity.len() > Self::MAX_IDENTITY_BYTES => "must be at most 1024 bytes long",
            _ => return Ok(()),
        };
        Err(Error::invalid_argument("identity", identity, problem))
    }

    /// Returns `host:pid`, the default identity of a client in the queues of its locks.
    pub(crate) fn default_identity() -> String {
        #[cfg(unix)]
        let host = rustix::system::uname().nodename().to_string_lossy().into_owned();
        #[cfg(windows)]
        let host = std::env::var("COMPUTERNAME").unwrap_or_default();
        format!("{host}:{}", std::process::id())
    }

    pub(super) fn certificate_file(&self) -> Option<&Path> {
        self.tls.as_ref()?.certificate_file()
    }

    /// Returns whether both clients name the same servers, and present the same credentials to them.
    pub(crate) fn has_servers_and_login_of(&self, other: &ClientOptions) -> bool {
        let [own, others] = [self, other].map(|options| {
            let servers: BTreeSet<_> = options.hosts.servers.iter().map(ToString::to_string).collect();
            (servers, &options.auth, &options.sasl, options.certificate_file())
        });
        own == others
    }
}
