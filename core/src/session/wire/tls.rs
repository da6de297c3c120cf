//! The certificates and keys of a connection, in the form that zookeeper-client takes.

use zookeeper_client as zk;

#[cfg(feature = "tls")]
#[derive(Clone, Debug)]
pub(crate) struct TlsOptions(zk::TlsOptions);

#[cfg(feature = "tls")]
impl TlsOptions {
    /// Makes options that trust the authorities in this PEM text.
    pub(crate) fn new(ca: &str, verify_hostname: bool) -> Result<TlsOptions, super::error::Error> {
        let options = zk::TlsOptions::new().with_pem_ca(ca)?;
        Ok(TlsOptions(if verify_hostname {
            options
        } else {
            zkcoord_any_host_name::accept_any_host_name(options)
        }))
    }

    /// Adds the client's certificate and its key, both in PEM.
    pub(crate) fn with_identity(self, cert: &str, key: &str) -> Result<TlsOptions, super::error::Error> {
        Ok(TlsOptions(self.0.with_pem_identity(cert, key)?))
    }

    pub(super) fn secure(&self, connector: zk::Connector) -> zk::Connector {
        connector.with_tls(self.0.clone())
    }
}

/// Has no value in a build without TLS.
#[cfg(not(feature = "tls"))]
#[derive(Debug)]
pub(crate) enum TlsOptions {}

#[cfg(not(feature = "tls"))]
impl TlsOptions {
    pub(super) fn secure(&self, _connector: zk::Connector) -> zk::Connector {
        match *self {}
    }
}
