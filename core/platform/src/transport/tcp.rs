//! Replaces the crate `async-net` under `zookeeper-client`: it has the one type that `zookeeper-client` uses,
//! [`TcpStream`], on tokio.
//!
//! It differs from a plain socket in four ways:
//!
//! 1. `TCP_NODELAY` is set. With Nagle's algorithm, a second small request waits for the reply to the first, which costs a round trip.
//! 2. Every answer of a server over a plain connection is checked, and a damaged or malicious answer fails the read. See
//!    `checker.rs`. `tls/` does the same with what it decrypts.
//! 3. No two connections use the same numbers for their requests; see `numbers.rs`.
//! 4. It sends pings of its own when the core asks for them (`pings.rs`).

use std::io::{IoSlice, Result};
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use futures_io::{AsyncRead, AsyncWrite};
use tokio::io::{AsyncRead as _, AsyncWrite as _, ReadBuf};
use tokio::net::ToSocketAddrs;

use crate::transport::checker::Checker;
use crate::transport::peer::Peer;
use crate::transport::step::Step;

/// The number of buffered bytes from which a write goes to the socket before the flush.
const BUFFER_LIMIT: usize = 64 * 1024;

/// The capacity of the buffer that is kept for the next write. The rest is freed when a burst of requests is sent.
const KEPT_CAPACITY: usize = 4 * 1024;

/// A TCP connection that buffers writes until it is flushed.
#[derive(Debug)]
pub struct TcpStream {
    socket: tokio::net::TcpStream,
    buffer: Vec<u8>,
    /// The number of bytes of `buffer` that the socket has accepted.
    sent: usize,
    checker: Checker,
}

impl TcpStream {
    /// Connects to the address that the core has chosen, or else to one of `addresses`.
    pub async fn connect<A: ToSocketAddrs>(addresses: A) -> Result<TcpStream> {
        // When `zookeeper-client` loses a connection, it connects again by itself at once. Its owner aborts it then, and makes
        // a connection of its own. This gives the owner the time to do so before the server sees two connections. One yield
        // is not enough, because tokio's scheduler ends some early, before all tasks that were ready have run.
        for _ in 0..3 {
            tokio::task::yield_now().await;
        }
        let socket = match Peer::current().address {
            Some(address) => tokio::net::TcpStream::connect(address).await?,
            None => tokio::net::TcpStream::connect(addresses).await?,
        };
        socket.set_nodelay(true)?;
        let buffer = Vec::with_capacity(KEPT_CAPACITY);
        Ok(TcpStream { socket, buffer, sent: 0, checker: Checker::default() })
    }

    fn push(&mut self, cx: &mut Context<'_>, slices: &[IoSlice<'_>]) -> Poll<Result<usize>> {
        if self.buffer.len() >= BUFFER_LIMIT && self.drain(cx)?.is_pending() {
            self.checker.note_blocked_write();
            return Poll::Pending;
        }
        for slice in slices {
            self.checker.send(slice, &mut self.buffer)?;
        }
        Poll::Ready(Ok(slices.iter().map(|slice| slice.len()).sum()))
    }

    fn drain(&mut self, cx: &mut Context<'_>) -> Poll<Result<()>> {
        while self.sent < self.buffer.len() {
            self.sent += ready!(Pin::new(&mut self.socket).poll_write(cx, &self.buffer[self.sent..]))?;
            Step::note(|step| step.has_sent = true);
        }
        self.buffer.clear();
        self.buffer.shrink_to(KEPT_CAPACITY);
        self.sent = 0;
        Poll::Ready(Ok(()))
    }
}

impl AsyncRead for TcpStream {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut [u8]) -> Poll<Result<usize>> {
        let stream = self.get_mut();
        if stream.checker.send_own(&mut stream.buffer)? {
            let _continued_by_the_next_read = stream.drain(cx)?;
        }
        let TcpStream { socket, checker, .. } = stream;
        checker.poll_read(buf, |buf| {
            let mut buf = ReadBuf::new(buf);
            ready!(Pin::new(&mut *socket).poll_read(cx, &mut buf))?;
            Step::note(|step| step.has_received |= !buf.filled().is_empty());
            Poll::Ready(Ok(buf.filled().len()))
        })
    }
}

impl AsyncWrite for TcpStream {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<Result<usize>> {
        self.push(cx, &[IoSlice::new(buf)])
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<Result<usize>> {
        self.push(cx, slices)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Result<()>> {
        self.drain(cx)
    }

    fn poll_close(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Result<()>> {
        ready!(self.drain(cx))?;
        Pin::new(&mut self.socket).poll_shutdown(cx)
    }
}
