//! Parses and validates the options that a client connects with.

mod connect_string;
mod options;
mod own_acl;
mod sasl;
mod tls;

pub(crate) use connect_string::{ConnectString, Server, without_credentials};
pub(crate) use options::ClientOptions;
pub(super) use sasl::Mechanism;
pub use sasl::Sasl;
pub use tls::Tls;
pub(crate) use tls::TlsCredentials;
