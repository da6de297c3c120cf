//! The server's port on the loopback interface.

use std::io;
use std::net::{Ipv4Addr, Shutdown, SocketAddr};

use mio::net::TcpListener;
use socket2::{Domain, SockRef, Socket, Type};

const BACKLOG: i32 = 1024;

/// A socket that is bound to the port. Until it listens, it refuses connections but keeps the system from handing the port out.
pub(crate) struct Port(pub(crate) TcpListener);

impl Port {
    pub(crate) fn reserve(number: u16) -> io::Result<Port> {
        let socket = Socket::new(Domain::IPV4, Type::STREAM, None)?;
        // Windows ignores the connections of an earlier server anyway, and this option would let two servers share a port.
        socket.set_reuse_address(cfg!(unix))?;
        socket.set_nonblocking(true)?;
        socket.bind(&SocketAddr::from((Ipv4Addr::LOCALHOST, number)).into())?;
        Ok(Port(TcpListener::from_std(socket.into())))
    }

    pub(crate) fn listen(number: u16) -> io::Result<Port> {
        Port::reserve(number)
            .and_then(|port| SockRef::from(&port.0).listen(BACKLOG).map(|()| port))
            .map_err(|error| io::Error::new(error.kind(), format!("port {number}: {error}")))
    }
}

impl Drop for Port {
    fn drop(&mut self) {
        // Closing is not enough if a child of fork() has inherited the socket.
        drop(SockRef::from(&self.0).shutdown(Shutdown::Both));
    }
}
