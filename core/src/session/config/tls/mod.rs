//! Encrypted connections: the authorities to trust, and the certificate to show.

#[cfg(feature = "tls")]
mod authorities;
#[cfg_attr(not(feature = "tls"), path = "no_credentials.rs")]
mod credentials;
#[cfg(feature = "tls")]
mod der;
#[cfg(feature = "tls")]
mod file;
#[cfg(feature = "tls")]
mod handshake;
#[cfg(feature = "tls")]
mod identity;
#[cfg(feature = "tls")]
mod pem;
#[cfg(feature = "tls")]
mod private_key;
#[cfg(feature = "tls")]
mod system;
#[cfg(feature = "tls")]
mod verifier;

use std::fmt;
use std::path::{Path, PathBuf};

pub(crate) use credentials::TlsCredentials;
pub(super) use credentials::is_host_name;

/// Settings for encrypted connections: the authorities to trust, and the certificate to show to servers.
///
/// The files hold PEM or DER. They are checked before anything is sent, and read again for every new connection, so that
/// renewed certificates need no restart. If the new contents of a file cannot be used, the client continues with the previous
/// ones.
///
/// PEM may be ASCII or UTF-8; for other formats, the error gives a command that converts the file. A failed handshake is retried until
/// the connect timeout, because other servers may be ready. A server's name with an underscore is verified, but not sent as SNI.
///
/// A client with a certificate is authenticated by it, with the scheme `x509` and the certificate's subject.
///
/// # Examples
/// ```no_run
/// use zkcoord::{Client, Tls};
///
/// # async fn example() -> zkcoord::Result<()> {
/// let tls = Tls::new().ca("/etc/zk/ca.pem").cert("/etc/zk/worker.pem").key("/etc/zk/worker.key");
/// let client = Client::builder("zk1:2281,zk2:2281/app").tls(tls).connect().await?;
/// # Ok(()) }
/// ```
#[derive(Clone, PartialEq, Eq)]
#[must_use = "does nothing until a ClientBuilder gets it"]
pub struct Tls {
    ca: Option<PathBuf>,
    cert: Option<PathBuf>,
    key: Option<PathBuf>,
    key_password: Option<Vec<u8>>,
    verify_hostname: bool,
}

impl Tls {
    /// Creates settings that trust the authorities that this system trusts, show no certificate, and verify host names.
    ///
    /// # Examples
    /// ```no_run
    /// use zkcoord::{Client, Tls};
    ///
    /// # async fn example() -> zkcoord::Result<()> {
    /// let client = Client::builder("zk1.example.com:2281").tls(Tls::new()).connect().await?;
    /// # Ok(()) }
    /// ```
    pub fn new() -> Tls {
        Tls { ca: None, cert: None, key: None, key_password: None, verify_hostname: true }
    }

    /// Sets the file with the certificates of the trusted authorities. No other authorities are trusted. The file may also
    /// hold certificate revocation lists. Default: the authorities of the system, or the file that the environment variable
    /// `SSL_CERT_FILE` names.
    ///
    /// # Examples
    /// ```
    /// use zkcoord::Tls;
    ///
    /// let tls = Tls::new().ca("/etc/zk/ca.pem");
    /// ```
    pub fn ca(mut self, file: impl Into<PathBuf>) -> Tls {
        self.ca = Some(file.into());
        self
    }

    /// Sets the file with the client's certificate, which is shown to the servers, and the intermediate certificates
    /// between it and the authority. Servers ask for a certificate unless their `ssl.clientAuth` is `none`. Requires
    /// [`key`](Tls::key).
    ///
    /// # Examples
    /// ```
    /// use zkcoord::Tls;
    ///
    /// let tls = Tls::new().cert("/etc/zk/worker.pem").key("/etc/zk/worker.key");
    /// ```
    pub fn cert(mut self, file: impl Into<PathBuf>) -> Tls {
        self.cert = Some(file.into());
        self
    }

    /// Sets the file with the private key of [`cert`](Tls::cert). The file may be the same as that of the certificate.
    ///
    /// # Examples
    /// ```
    /// use zkcoord::Tls;
    ///
    /// // One file with both the certificate and the key.
    /// let tls = Tls::new().cert("/etc/zk/worker.pem").key("/etc/zk/worker.pem");
    /// ```
    pub fn key(mut self, file: impl Into<PathBuf>) -> Tls {
        self.key = Some(file.into());
        self
    }

    /// Sets the password of an encrypted [`key`](Tls::key). It is ignored if the key is not encrypted.
    ///
    /// # Examples
    /// ```
    /// use zkcoord::Tls;
    ///
    /// let tls = Tls::new().cert("/etc/zk/worker.pem").key("/etc/zk/worker.key").key_password("secret");
    /// ```
    pub fn key_password(mut self, password: impl Into<Vec<u8>>) -> Tls {
        self.key_password = Some(password.into());
        self
    }

    /// Sets whether a server's certificate must be issued for the host that is named in `hosts`. Default `true`.
    ///
    /// Without this check, any holder of a certificate of a trusted authority can pose as the server. Everything else in the
    /// certificate is still verified.
    ///
    /// # Examples
    /// ```
    /// use zkcoord::Tls;
    ///
    /// // For servers that are reached by IP address while their certificates name hosts of a private authority.
    /// let tls = Tls::new().ca("/etc/zk/private-ca.pem").verify_hostname(false);
    /// ```
    pub fn verify_hostname(mut self, verify: bool) -> Tls {
        self.verify_hostname = verify;
        self
    }
}

/// Returns whether a text that was given as a path is the contents of a file.
fn looks_like_file_contents(path: &Path) -> bool {
    let text = path.to_string_lossy();
    text.contains(['\n', '\r']) || text.contains("-----BEGIN")
}

/// Returns a path for a message, unless it may be a key or a password that was given in its place.
fn redacted_path(path: &Path) -> String {
    const EXTENSIONS: [&str; 9] = ["pem", "key", "crt", "cer", "cert", "der", "p12", "pfx", "jks"];
    let has_extension = path.extension().is_some_and(|found| EXTENSIONS.iter().any(|known| found == *known));
    let is_in_folder = || path.parent().is_some_and(|folder| folder.file_name().is_some() && folder.is_dir());
    // Trust a leading slash only if the rest looks like a plain lower-case path. One random Base64 password in 64 begins with a
    // slash too, but nearly all of them contain a capital letter.
    let is_plain = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || "/._-".contains(c);
    let is_absolute = path.is_absolute() && path.to_string_lossy().chars().all(is_plain);
    match !looks_like_file_contents(path) && (has_extension || is_absolute || path.exists() || is_in_folder())
    {
        true => format!("{path:?}"),
        false => "(not shown, because it may be a secret in place of a path)".to_owned(),
    }
}

/// Leaves the key and its password out.
impl fmt::Debug for Tls {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Tls")
            .field("ca", &format_args!("{}", self.ca.as_deref().map_or("None".into(), redacted_path)))
            .field("cert", &format_args!("{}", self.cert.as_deref().map_or("None".into(), redacted_path)))
            .field("verify_hostname", &self.verify_hostname)
            .finish_non_exhaustive()
    }
}

impl Default for Tls {
    fn default() -> Tls {
        Tls::new()
    }
}

#[cfg_attr(not(feature = "tls"), allow(dead_code, reason = "a build without TLS reads no file"))]
impl Tls {
    pub(crate) fn ca_file(&self) -> Option<&Path> {
        self.ca.as_deref()
    }

    pub(crate) fn cert_file(&self) -> Option<&Path> {
        self.cert.as_deref()
    }

    pub(crate) fn key_file(&self) -> Option<&Path> {
        self.key.as_deref()
    }

    pub(crate) fn password(&self) -> Option<&[u8]> {
        self.key_password.as_deref()
    }

    pub(crate) fn verifies_hostname(&self) -> bool {
        self.verify_hostname
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_that_was_given_in_place_of_its_path_is_not_shown() {
        let text = "-----BEGIN PRIVATE KEY-----\nc2VjcmV0";
        let shown = format!("{:?}", Tls::new().ca("/ca.pem").cert(text).key(text).key_password("c2VjcmV0"));
        assert!(shown.contains("/ca.pem") && !shown.contains("c2VjcmV0"), "{shown}");
    }
}
