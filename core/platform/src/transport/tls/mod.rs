//! Replaces the crate `futures-rustls` under `zookeeper-client`: it has the two types that `zookeeper-client` uses,
//! [`TlsConnector`] and [`TlsStream`](client::TlsStream).
//!
//! It differs from the original in four ways:
//!
//! 1. Every answer of a server is checked after it was decrypted, as `tcp.rs` does for plain connections. A damaged or
//!    malicious answer fails the read.
//! 2. A flush that is pending, because `tcp.rs` lets other tasks send first, is finished. The original takes it for done
//!    during a handshake.
//! 3. The core can put its own configuration of rustls in place of that of `zookeeper-client`, which has no option for it.
//! 4. A name that Java refuses as SNI is not sent.

mod stream;

use std::cell::Cell;
use std::future::poll_fn;
use std::io::{Error, Result};
use std::sync::Arc;

use futures_io::{AsyncRead, AsyncWrite};
use rustls::pki_types::ServerName;
use rustls::{ClientConfig, ClientConnection};

/// The connections of a client.
pub mod client {
    pub use super::stream::TlsStream;
}

/// Makes encrypted connections with one configuration.
#[derive(Clone)]
pub struct TlsConnector(Arc<ClientConfig>);

impl From<Arc<ClientConfig>> for TlsConnector {
    fn from(config: Arc<ClientConfig>) -> TlsConnector {
        TlsConnector(swap_replacement(None).unwrap_or(config))
    }
}

/// Sets the configuration for the next connector that this thread makes, and returns the previous one.
fn swap_replacement(config: Option<Arc<ClientConfig>>) -> Option<Arc<ClientConfig>> {
    thread_local!(static REPLACEMENT: Cell<Option<Arc<ClientConfig>>> = const { Cell::new(None) });
    REPLACEMENT.try_with(|replacement| replacement.replace(config)).ok().flatten()
}

impl TlsConnector {
    /// Runs `step`. The connector that it makes uses `config` in place of the configuration that it is given.
    pub fn with_config<T>(config: &Arc<ClientConfig>, step: impl FnOnce() -> T) -> T {
        /// Also after a panic, no other client may get this one's key.
        struct Reset;
        impl Drop for Reset {
            fn drop(&mut self) {
                swap_replacement(None);
            }
        }
        swap_replacement(Some(config.clone()));
        let _reset = Reset;
        step()
    }

    /// Returns the state of a new connection to the server `name`.
    ///
    /// A name with an underscore is verified but not sent as SNI, because Java would end the handshake (`SNIHostName`). Java's own
    /// clients omit it too.
    ///
    /// # Errors
    /// If rustls refuses the configuration.
    pub fn begin(mut config: Arc<ClientConfig>, name: ServerName<'static>) -> Result<ClientConnection> {
        if name.to_str().contains('_') {
            Arc::make_mut(&mut config).enable_sni = false;
        }
        ClientConnection::new(config, name).map_err(Error::other)
    }

    /// Encrypts `io`. Returns when the handshake is complete and the certificate of the server, which must be for `name`, is
    /// verified.
    pub async fn connect<IO>(&self, name: ServerName<'static>, io: IO) -> Result<client::TlsStream<IO>>
    where
        IO: AsyncRead + AsyncWrite + Unpin,
    {
        let tls = TlsConnector::begin(self.0.clone(), name)?;
        let mut stream = client::TlsStream::new(io, tls);
        poll_fn(|cx| stream.poll_handshake(cx)).await?;
        Ok(stream)
    }
}
