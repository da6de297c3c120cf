//! Replaces the crate `futures-rustls` under `zookeeper-client`: it has the two types that `zookeeper-client` uses,
//! [`TlsConnector`] and [`TlsStream`](client::TlsStream).
//!
//! It differs from the original in two ways:
//!
//! 1. Every answer of a server is checked after it was decrypted, as `async-net` does for plain connections. A damaged or
//!    malicious answer fails the read.
//! 2. A flush that is pending, because `async-net` lets other tasks send first, is finished. The original takes it for done
//!    during a handshake.

#![forbid(unsafe_code)]

mod stream;

use std::future::poll_fn;
use std::io::{Error, Result};
use std::sync::Arc;

use futures_io::{AsyncRead, AsyncWrite};
use rustls::pki_types::ServerName;
use rustls::{ClientConfig, ClientConnection};

/// The connections of a client.
pub mod client {
    pub use crate::stream::TlsStream;
}

/// Makes encrypted connections with one configuration.
#[derive(Clone)]
pub struct TlsConnector(Arc<ClientConfig>);

impl From<Arc<ClientConfig>> for TlsConnector {
    fn from(config: Arc<ClientConfig>) -> TlsConnector {
        TlsConnector(config)
    }
}

impl TlsConnector {
    /// Tells the core that this crate stands in for the original (`core/src/session/wire/transport.rs`).
    pub const IS_ZKCOORD: bool = true;

    /// Encrypts `io`. Returns when the handshake is complete and the certificate of the server, which must be for `name`, is
    /// verified.
    pub async fn connect<IO>(&self, name: ServerName<'static>, io: IO) -> Result<client::TlsStream<IO>>
    where
        IO: AsyncRead + AsyncWrite + Unpin,
    {
        let tls = ClientConnection::new(self.0.clone(), name).map_err(Error::other)?;
        let mut stream = client::TlsStream::new(io, tls);
        poll_fn(|cx| stream.poll_handshake(cx)).await?;
        Ok(stream)
    }
}
