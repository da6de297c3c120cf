//! Stands in for `credentials.rs` in a build without TLS.

use super::Tls;
use crate::error::{Error, ErrorCode, Result};
use crate::session::wire::{Socket, TlsOptions};

/// An uninhabited stand-in, because a build without TLS has no credentials.
#[derive(Debug)]
pub(crate) enum TlsCredentials {}

impl TlsCredentials {
    pub(crate) fn new(_tls: Tls) -> Result<TlsCredentials> {
        Err(Error::new(
            ErrorCode::Unsupported,
            "tls: this build of zkcoord has no TLS; build it with the feature \"tls\"",
        ))
    }

    pub(crate) fn certificate_file(&self) -> Option<&std::path::Path> {
        match *self {}
    }

    pub(in crate::session) async fn options(&self) -> Result<TlsOptions> {
        match *self {}
    }

    pub(in crate::session) async fn ask(
        &self,
        _socket: Socket,
        _host: &str,
        _command: &[u8],
    ) -> Result<Vec<u8>, String> {
        match *self {}
    }
}

pub(in crate::session) fn is_host_name(_host: &str) -> bool {
    true
}
