//! The options that a client connects with, checked.

mod connect_string;
mod options;
mod tls;

pub(crate) use connect_string::{ConnectString, Server, without_credentials};
pub(crate) use options::ClientOptions;
pub use tls::Tls;
pub(crate) use tls::TlsCredentials;
