//! The certificates and keys of a connection, in the form that zookeeper-client takes.

#[cfg(feature = "tls")]
use std::{fmt, sync::Arc};

#[cfg(feature = "tls")]
use rustls::ClientConfig;
use zookeeper_client as zk;

#[cfg(feature = "tls")]
#[derive(Clone)]
pub(crate) struct TlsOptions {
    options: zk::TlsOptions,
    config: Arc<ClientConfig>,
}

#[cfg(feature = "tls")]
impl TlsOptions {
    /// True if connections use the core's rustls configuration. That needs our transport, because zookeeper-client has no way
    /// to pass one in.
    pub(crate) const USES_CONFIG: bool = super::transport::HAS_OUR_TLS;

    /// Makes options that trust the authorities in this PEM text.
    pub(crate) fn new(
        ca: &str,
        verify_hostname: bool,
        config: Arc<ClientConfig>,
    ) -> Result<TlsOptions, super::error::Error> {
        let options = zk::TlsOptions::new().with_pem_ca(ca)?;
        let options =
            if verify_hostname { options } else { zkcoord_any_host_name::accept_any_host_name(options) };
        Ok(TlsOptions { options, config })
    }

    /// Adds the client's certificate and its key, both in PEM.
    pub(crate) fn with_identity(self, cert: &str, key: &str) -> Result<TlsOptions, super::error::Error> {
        Ok(TlsOptions { options: self.options.with_pem_identity(cert, key)?, ..self })
    }

    pub(super) fn secure(&self, connector: zk::Connector) -> zk::Connector {
        connector.with_tls(self.options.clone())
    }

    /// Runs `step`, one poll of the connect future. If zookeeper-client sets up TLS during this poll, our transport substitutes
    /// `self.config`.
    pub(super) fn scope<T>(&self, step: impl FnOnce() -> T) -> T {
        futures_rustls::TlsConnector::with_config(&self.config, step)
    }
}

#[cfg(feature = "tls")]
impl fmt::Debug for TlsOptions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // Omit the fields, because their `Debug` output might include the private key.
        f.debug_struct("TlsOptions").finish_non_exhaustive()
    }
}

/// A no-op fallback for the original futures-rustls. Our transport's connector has an inherent `with_config`, which takes
/// precedence.
#[cfg(feature = "tls")]
#[allow(dead_code, reason = "unused if the crate is ours")]
trait UnpatchedFallback {
    fn with_config<T>(_config: &Arc<ClientConfig>, step: impl FnOnce() -> T) -> T {
        step()
    }
}

#[cfg(feature = "tls")]
impl UnpatchedFallback for futures_rustls::TlsConnector {}

/// An uninhabited stand-in for builds without TLS.
#[cfg(not(feature = "tls"))]
#[derive(Debug)]
pub(crate) enum TlsOptions {}

#[cfg(not(feature = "tls"))]
impl TlsOptions {
    pub(super) fn secure(&self, _connector: zk::Connector) -> zk::Connector {
        match *self {}
    }

    pub(super) fn scope<T>(&self, _step: impl FnOnce() -> T) -> T {
        match *self {}
    }
}
