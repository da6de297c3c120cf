//! The mechanism and the credentials with which a client logs in.

use std::fmt;

use crate::error::{Error, ErrorCode, Result};
use crate::session::wire::load_kerberos;

/// A login by SASL, which a client makes on each of its connections. See [`ClientBuilder::sasl`](crate::ClientBuilder::sasl).
///
/// A server has one mechanism, which its JAAS file sets. SASL encrypts nothing: use [`Tls`](crate::Tls) for that.
///
/// If a login is refused after a reconnect, the client loses its locks, logs a warning and keeps trying. Before ZooKeeper 3.5.9, a
/// failed login can look like an outage.
///
/// # Examples
/// ```no_run
/// use zkcoord::{Acl, Client, Sasl};
///
/// # async fn example() -> zkcoord::Result<()> {
/// let sasl = Sasl::digest("worker", "secret");
/// let client = Client::builder("zk1:2181/app").sasl(sasl).acl(Acl::Creator).connect().await?;
/// # Ok(()) }
/// ```
#[derive(Clone, PartialEq, Eq)]
pub struct Sasl(pub(in crate::session) Mechanism);

#[derive(Clone, PartialEq, Eq)]
pub(in crate::session) enum Mechanism {
    Digest { user: String, password: String },
    Kerberos { service: String, host: Option<String> },
}

impl Sasl {
    /// Logs in by DIGEST-MD5. The user must be ASCII, without quotes and backslashes.
    ///
    /// # Examples
    /// ```
    /// let sasl = zkcoord::Sasl::digest("worker", "secret");
    /// assert!(!format!("{sasl:?}").contains("secret"));
    /// ```
    pub fn digest(user: impl Into<String>, password: impl Into<String>) -> Sasl {
        Sasl(Mechanism::Digest { user: user.into(), password: password.into() })
    }

    /// Logs in by Kerberos, with the tickets of `kinit` or the keytab in `KRB5_CLIENT_KTNAME`. The principal of a server is
    /// `service/host`, where the service is usually `zookeeper`. Without `host`, each server's name in the connect string is taken.
    ///
    /// The library of MIT Kerberos must be installed where the program runs.
    ///
    /// # Examples
    /// ```
    /// let each_by_its_name = zkcoord::Sasl::kerberos("zookeeper", None);
    /// let one_for_all = zkcoord::Sasl::kerberos("zookeeper", Some("zk.example.com"));
    /// ```
    pub fn kerberos(service: impl Into<String>, host: Option<&str>) -> Sasl {
        Sasl(Mechanism::Kerberos { service: service.into(), host: host.map(str::to_owned) })
    }

    /// Validates the arguments. No message shows a value, because each may be a password in the wrong place.
    ///
    /// # Errors
    /// `INVALID_ARGUMENT`, and `UNSUPPORTED` if Kerberos is not installed.
    pub(super) fn check(&self) -> Result<()> {
        let require = |holds: bool, name: &str, problem: &str| match holds {
            true => Ok(()),
            false => Err(Error::invalid_argument(name, "...", problem)),
        };
        let require_short =
            |name, text: &str| require(text.len() <= 1024, name, "must be at most 1024 bytes long");
        match &self.0 {
            Mechanism::Digest { user, password } => {
                require_short("sasl.user", user)?;
                let is_plain =
                    consists_of(user, |byte| matches!(byte, b' '..=b'~') && !br#""\"#.contains(&byte));
                require(is_plain, "sasl.user", "must be a name in ASCII, without quotes and backslashes")?;
                require(!password.is_empty(), "sasl.password", "must not be empty")
            }
            Mechanism::Kerberos { service, host } => {
                require_short("sasl.service", service)?;
                require_short("sasl.host", host.as_deref().unwrap_or_default())?;
                let is_name = |name: &str| {
                    consists_of(name, |byte| byte.is_ascii_alphanumeric() || b"-._".contains(&byte))
                };
                let problem = "must be only the first part of the servers' principal, like \"zookeeper\"";
                require(is_name(service), "sasl.service", problem)?;
                let problem =
                    "must be a host name, without a port and without the realm, which krb5.conf sets";
                require(host.as_deref().is_none_or(is_name), "sasl.host", problem)?;
                // Don't load the Kerberos library on Windows or macOS. Their loaders also search the working directory, which
                // may be untrusted.
                if cfg!(any(windows, target_os = "macos")) {
                    return Err(Error::new(ErrorCode::Unsupported, "sasl: Kerberos needs Linux"));
                }
                load_kerberos().map_err(|why| {
                    let message = format!(
                        "sasl: Kerberos is not installed ({why}); install the package libgssapi-krb5-2 (Debian, Ubuntu) \
                         or krb5-libs (Red Hat, Alpine)"
                    );
                    Error::new(ErrorCode::Unsupported, message)
                })
            }
        }
    }
}

fn consists_of(text: &str, is_allowed: impl Fn(u8) -> bool) -> bool {
    !text.is_empty() && text.bytes().all(is_allowed)
}

impl fmt::Debug for Sasl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.0 {
            // Omit the user as well as the password, in case the caller has swapped the two arguments.
            Mechanism::Digest { .. } => f.debug_struct("Digest").finish_non_exhaustive(),
            Mechanism::Kerberos { service, host } => {
                f.debug_struct("Kerberos").field("service", service).field("host", host).finish()
            }
        }
    }
}
