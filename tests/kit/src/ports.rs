//! Free loopback ports that remain free.

use std::net::{Ipv4Addr, SocketAddr, TcpListener, UdpSocket};
use std::sync::LazyLock;
use std::sync::atomic::{AtomicU32, Ordering};

use socket2::{Domain, Socket, Type};

use crate::Error;

// The ports are below the range of Linux's ports for outgoing connections. Otherwise a client could take the port of a
// server that is down, and the server could not start again.
const FIRST: u32 = 10_000;
const COUNT: u32 = 22_000;

/// Returns an address that refuses connections. This process has bound it, so no other program can listen there.
///
/// # Panics
/// If no port is free.
#[must_use]
pub fn refusing_address() -> String {
    static SOCKET: LazyLock<Socket> = LazyLock::new(|| {
        let socket = Socket::new(Domain::IPV4, Type::STREAM, None).expect("a socket");
        socket.bind(&SocketAddr::from((Ipv4Addr::LOCALHOST, 0)).into()).expect("a free port");
        socket
    });
    SOCKET.local_addr().ok().and_then(|address| address.as_socket()).expect("it is bound").to_string()
}

/// The TCP ports of one cluster. No other cluster, of any process, gets them until this is dropped.
///
/// A server does not hold its ports before it has started, nor while it is down. So the UDP port of the same number is the lock.
#[derive(Debug, Default)]
pub(crate) struct Reservations(Vec<UdpSocket>);

impl Reservations {
    /// Reserves a port that no process listens on.
    pub(crate) fn reserve(&mut self) -> Result<u16, Error> {
        static NEXT: AtomicU32 = AtomicU32::new(0);
        // Processes start at different ports, so that a client which outlives its server seldom meets another one there.
        let start = std::process::id().wrapping_mul(977) % COUNT;
        for _ in 0..COUNT {
            let step = NEXT.fetch_add(1, Ordering::Relaxed);
            let port = u16::try_from(FIRST + (start + step) % COUNT).unwrap_or(u16::MAX);
            if let Ok(lock) = UdpSocket::bind((Ipv4Addr::LOCALHOST, port))
                && TcpListener::bind((Ipv4Addr::LOCALHOST, port)).is_ok()
            {
                self.0.push(lock);
                return Ok(port);
            }
        }
        Err(Error::new(format!("no free port between {FIRST} and {}", FIRST + COUNT)))
    }
}
