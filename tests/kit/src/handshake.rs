//! The first handshake of a server with TLS.
//!
//! A server loads its stores and Java's TLS classes only when the first client connects. On a busy machine, that takes longer than
//! a client's connect timeout, so the kit is that first client.

use std::io::{ErrorKind, Read, Write};
use std::net::{Ipv4Addr, TcpStream};
use std::sync::Arc;
use std::time::Duration;

use rustls::crypto::aws_lc_rs;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ClientConfig, ClientConnection, RootCertStore, Stream};

use crate::{Certificates, Error};

/// Sends `srvr` over TLS, and returns whether the server responds in time. A failed handshake counts, because a test may have
/// given the server other certificates.
pub(crate) fn responds(port: u16, certificates: &Certificates, timeout: Duration) -> Result<bool, Error> {
    let mut client = client(certificates).map_err(|error| Error::new(format!("the kit's TLS: {error}")))?;
    let Ok(mut socket) = TcpStream::connect((Ipv4Addr::LOCALHOST, port)) else { return Ok(false) };
    socket.set_read_timeout(Some(timeout))?;
    let mut stream = Stream::new(&mut client, &mut socket);
    let response = stream.write_all(b"srvr").and_then(|()| stream.read_exact(&mut [0]));
    Ok(!response.is_err_and(|error| error.kind() == ErrorKind::WouldBlock))
}

fn client(certificates: &Certificates) -> Result<ClientConnection, Box<dyn std::error::Error>> {
    let mut roots = RootCertStore::empty();
    roots.add(CertificateDer::from_pem_file(certificates.ca())?)?;
    let chain = vec![CertificateDer::from_pem_file(certificates.cert())?];
    let config = ClientConfig::builder_with_provider(Arc::new(aws_lc_rs::default_provider()))
        .with_safe_default_protocol_versions()?
        .with_root_certificates(roots)
        .with_client_auth_cert(chain, PrivateKeyDer::from_pem_file(certificates.key())?)?;
    Ok(ClientConnection::new(Arc::new(config), "localhost".try_into()?)?)
}
