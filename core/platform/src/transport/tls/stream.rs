//! An encrypted connection.

use std::io::{Error, ErrorKind, IoSlice, Read, Result, Write};
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use futures_io::{AsyncRead, AsyncWrite};
use rustls::ClientConnection;

use crate::transport::Checker;

/// An encrypted connection over `IO`, whose decrypted answers are checked.
#[derive(Debug)]
pub struct TlsStream<IO> {
    encrypted: Encrypted<IO>,
    checker: Checker,
    /// True once the end of the connection was announced to the server.
    closing: bool,
}

/// The connection below the checker.
#[derive(Debug)]
struct Encrypted<IO> {
    io: IO,
    tls: ClientConnection,
}

impl<IO: AsyncRead + AsyncWrite + Unpin> TlsStream<IO> {
    pub(crate) fn new(io: IO, mut tls: ClientConnection) -> TlsStream<IO> {
        // A write is taken as a whole, because the checker cannot take note of a part of it. The next one waits until it is handed on.
        tls.set_buffer_limit(None);
        TlsStream { encrypted: Encrypted { io, tls }, checker: Checker::default(), closing: false }
    }

    pub(crate) fn poll_handshake(&mut self, cx: &mut Context<'_>) -> Poll<Result<()>> {
        self.encrypted.poll_handshake(cx)
    }
}

impl<IO: AsyncRead + AsyncWrite + Unpin> Encrypted<IO> {
    fn poll_handshake(&mut self, cx: &mut Context<'_>) -> Poll<Result<()>> {
        loop {
            ready!(self.poll_send(cx))?;
            if !self.tls.is_handshaking() {
                return Poll::Ready(Ok(()));
            }
            if ready!(self.poll_receive(cx))? == 0 {
                return Poll::Ready(Err(ErrorKind::UnexpectedEof.into()));
            }
        }
    }

    /// Reads decrypted bytes.
    fn poll_read(&mut self, cx: &mut Context<'_>, buf: &mut [u8]) -> Poll<Result<usize>> {
        loop {
            match self.tls.reader().read(buf) {
                Err(error) if error.kind() == ErrorKind::WouldBlock => {}
                outcome => return Poll::Ready(outcome),
            }
            // At the end of the connection, the next read fails or returns 0.
            ready!(self.poll_receive(cx))?;
        }
    }

    /// Receives encrypted bytes, and returns their number, which is 0 at the end of the connection.
    fn poll_receive(&mut self, cx: &mut Context<'_>) -> Poll<Result<usize>> {
        let received = match self.tls.read_tls(&mut Blocking { io: &mut self.io, cx }) {
            Ok(received) => received,
            Err(error) if error.kind() == ErrorKind::WouldBlock => return Poll::Pending,
            Err(error) => return Poll::Ready(Err(error)),
        };
        if let Err(error) = self.tls.process_new_packets() {
            // Sends the alert that tells the server why. If that fails or must wait, the error stays the same.
            let _best_effort = self.poll_send(cx);
            return Poll::Ready(Err(Error::new(ErrorKind::InvalidData, error)));
        }
        Poll::Ready(Ok(received))
    }

    /// Hands all encrypted bytes to `io`.
    fn poll_push(&mut self, cx: &mut Context<'_>) -> Poll<Result<()>> {
        while self.tls.wants_write() {
            match self.tls.write_tls(&mut Blocking { io: &mut self.io, cx }) {
                Ok(0) => return Poll::Ready(Err(ErrorKind::WriteZero.into())),
                Ok(_) => {}
                Err(error) if error.kind() == ErrorKind::WouldBlock => return Poll::Pending,
                Err(error) => return Poll::Ready(Err(error)),
            }
        }
        Poll::Ready(Ok(()))
    }

    /// Sends all encrypted bytes.
    fn poll_send(&mut self, cx: &mut Context<'_>) -> Poll<Result<()>> {
        ready!(self.poll_push(cx))?;
        Pin::new(&mut self.io).poll_flush(cx)
    }
}

impl<IO: AsyncRead + AsyncWrite + Unpin> AsyncRead for TlsStream<IO> {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut [u8]) -> Poll<Result<usize>> {
        let TlsStream { encrypted, checker, .. } = self.get_mut();
        let mut ping = Vec::new();
        if checker.send_own(&mut ping)? {
            encrypted.tls.writer().write_all(&ping)?;
            let _continued_by_the_next_read = encrypted.poll_send(cx)?;
        }
        checker.poll_read(buf, |buf| encrypted.poll_read(cx, buf))
    }
}

impl<IO: AsyncRead + AsyncWrite + Unpin> AsyncWrite for TlsStream<IO> {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<Result<usize>> {
        self.poll_write_vectored(cx, &[IoSlice::new(buf)])
    }

    /// Encrypts the slices as one record. The next write or flush sends it.
    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<Result<usize>> {
        let stream = self.get_mut();
        if stream.encrypted.poll_push(cx)?.is_pending() {
            stream.checker.note_blocked_write();
            return Poll::Pending;
        }
        let length = slices.iter().map(|slice| slice.len()).sum();
        let mut outgoing = Vec::with_capacity(length);
        for slice in slices {
            stream.checker.send(slice, &mut outgoing)?;
        }
        stream.encrypted.tls.writer().write_all(&outgoing)?;
        Poll::Ready(Ok(length))
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Result<()>> {
        self.get_mut().encrypted.poll_send(cx)
    }

    fn poll_close(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Result<()>> {
        let stream = self.get_mut();
        if !std::mem::replace(&mut stream.closing, true) {
            stream.encrypted.tls.send_close_notify();
        }
        ready!(stream.encrypted.poll_push(cx))?;
        Pin::new(&mut stream.encrypted.io).poll_close(cx)
    }
}

/// A connection in the form that rustls requires: reads and writes that cannot be done at once fail with `WouldBlock`.
struct Blocking<'a, 'b, IO> {
    io: &'a mut IO,
    cx: &'a mut Context<'b>,
}

/// Returns the outcome of a poll, which is `WouldBlock` if it is pending.
fn now<T>(poll: Poll<Result<T>>) -> Result<T> {
    match poll {
        Poll::Ready(outcome) => outcome,
        Poll::Pending => Err(ErrorKind::WouldBlock.into()),
    }
}

impl<IO: AsyncRead + Unpin> Read for Blocking<'_, '_, IO> {
    fn read(&mut self, buf: &mut [u8]) -> Result<usize> {
        now(Pin::new(&mut *self.io).poll_read(self.cx, buf))
    }
}

impl<IO: AsyncWrite + Unpin> Write for Blocking<'_, '_, IO> {
    fn write(&mut self, buf: &[u8]) -> Result<usize> {
        now(Pin::new(&mut *self.io).poll_write(self.cx, buf))
    }

    fn write_vectored(&mut self, slices: &[IoSlice<'_>]) -> Result<usize> {
        now(Pin::new(&mut *self.io).poll_write_vectored(self.cx, slices))
    }

    fn flush(&mut self) -> Result<()> {
        now(Pin::new(&mut *self.io).poll_flush(self.cx))
    }
}
