//! Encrypts the connections of a server that has no TLS itself.

use std::io::{self, ErrorKind, Read, Write};
use std::net::{Ipv4Addr, Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use rustls::crypto::aws_lc_rs;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ServerConfig, ServerConnection};

use crate::{Certificates, Error};

/// A TLS port in front of a plain one. It closes when it is dropped.
#[derive(Debug)]
pub struct TlsFront {
    address: SocketAddr,
    ended: Arc<AtomicBool>,
    accepting: Option<JoinHandle<()>>,
}

impl TlsFront {
    /// Starts to pass on what clients send, without its encryption, to `upstream`, and back.
    pub fn start(upstream: SocketAddr, certificates: &Certificates) -> Result<Self, Error> {
        let config = server_config(certificates)?;
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        let address = listener.local_addr()?;
        let ended = Arc::new(AtomicBool::new(false));
        let over = ended.clone();
        let accepting = thread::spawn(move || {
            for client in listener.incoming() {
                if over.load(Ordering::SeqCst) {
                    return;
                }
                let (Ok(client), Ok(server)) = (client, TcpStream::connect(upstream)) else { continue };
                let Ok(tls) = ServerConnection::new(config.clone()) else { continue };
                let over = over.clone();
                thread::spawn(move || {
                    drop(forward(tls, &client, &server, &over));
                    drop(client.shutdown(Shutdown::Both).and(server.shutdown(Shutdown::Both)));
                });
            }
        });
        Ok(Self { address, ended, accepting: Some(accepting) })
    }

    /// Returns the address for clients. The certificate is valid for this name.
    #[must_use]
    pub fn address(&self) -> String {
        format!("localhost:{}", self.address.port())
    }
}

impl Drop for TlsFront {
    fn drop(&mut self) {
        self.ended.store(true, Ordering::SeqCst);
        drop(TcpStream::connect(self.address));
        drop(self.accepting.take().map(JoinHandle::join));
    }
}

fn server_config(certificates: &Certificates) -> Result<Arc<ServerConfig>, Error> {
    let unusable = |error: &dyn std::fmt::Display| Error::new(format!("the server's certificate: {error}"));
    let cert = CertificateDer::from_pem_file(certificates.server_cert()).map_err(|error| unusable(&error))?;
    let key = PrivateKeyDer::from_pem_file(certificates.server_key()).map_err(|error| unusable(&error))?;
    let config = ServerConfig::builder_with_provider(Arc::new(aws_lc_rs::default_provider()))
        .with_safe_default_protocol_versions()
        .and_then(|builder| builder.with_no_client_auth().with_single_cert(vec![cert], key))
        .map_err(|error| unusable(&error))?;
    Ok(Arc::new(config))
}

/// Passes on both directions of one connection until either side ends it.
fn forward(
    mut tls: ServerConnection,
    mut client: &TcpStream,
    mut server: &TcpStream,
    ended: &AtomicBool,
) -> io::Result<()> {
    for socket in [client, server] {
        socket.set_nodelay(true)?;
        socket.set_nonblocking(true)?;
    }
    let mut bytes = vec![0; 16 * 1024];
    let mut outgoing = Vec::new();
    while !ended.load(Ordering::SeqCst) {
        let mut idle = true;
        if let Some(received) = unless_blocked(tls.read_tls(&mut client))? {
            idle = false;
            tls.process_new_packets().map_err(io::Error::other)?;
            if received == 0 {
                return Ok(());
            }
            while let Some(length) = unless_blocked(tls.reader().read(&mut bytes))? {
                outgoing.extend_from_slice(&bytes[..length]);
            }
        }
        if let Some(sent) = unless_blocked(server.write(&outgoing))? {
            outgoing.drain(..sent);
        }
        if !tls.wants_write()
            && !tls.is_handshaking()
            && let Some(received) = unless_blocked(server.read(&mut bytes))?
        {
            idle = false;
            if received == 0 {
                return Ok(());
            }
            tls.writer().write_all(&bytes[..received])?;
        }
        while tls.wants_write() && unless_blocked(tls.write_tls(&mut client))?.is_some() {}
        if idle {
            thread::sleep(Duration::from_micros(300));
        }
    }
    Ok(())
}

/// Returns `None` for what cannot be done at once.
fn unless_blocked(outcome: io::Result<usize>) -> io::Result<Option<usize>> {
    match outcome {
        Err(error) if error.kind() == ErrorKind::WouldBlock => Ok(None),
        outcome => outcome.map(Some),
    }
}
