//! The SASL logins of zkcoord. zookeeper-client carries their messages, and a [`Login`] decides what is in them.
//!
//! 1. A login is prepared before its connection is opened. For Kerberos that asks the KDC, so the caller chooses the thread.
//! 2. Within [`Login::scope`], zookeeper-client's exchange gets this login in place of its own mechanism (`mechanism.rs`).
//! 3. The login responds to the server's challenges, without blocking (`digest.rs`, `kerberos.rs` over `gssapi.rs`).
//! 4. zookeeper-client takes any response without a challenge for success, and a server without SASL sends one at once. So the caller
//!    asks for the [`Progress`].

mod digest;
mod gssapi;
mod kerberos;
mod login;
mod mechanism;

pub use gssapi::{KerberosError, Tickets, load_kerberos};
pub use login::{Login, Progress};

impl Login {
    /// Prepares a login by DIGEST-MD5. The user must be ASCII without quotes and backslashes, because it is not escaped.
    #[must_use]
    pub fn digest(user: &str, password: &str) -> Login {
        Login::new(digest::Digest::new(user, password))
    }

    /// Prepares a login by Kerberos at the principal `service/host`. Blocks while it asks DNS and the KDC.
    ///
    /// # Errors
    /// If there is no ticket for that principal.
    pub fn kerberos(service: &str, host: &str, tickets: Tickets) -> Result<Login, KerberosError> {
        kerberos::Kerberos::new(service, host, tickets).map(Login::new)
    }

    /// Runs `step`. A SASL exchange that zookeeper-client begins meanwhile on this thread is this login.
    pub fn scope<T>(&self, step: impl FnOnce() -> T) -> T {
        mechanism::scope(self, step)
    }
}
