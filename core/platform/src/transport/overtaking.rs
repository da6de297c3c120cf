//! Puts the answer to the handshake before the answers that have overtaken it.
//!
//! zookeeper-client sends its login together with the connect request. A server on Netty may then write the login's answer first: it
//! reads on as soon as the session exists, while the handshake's answer is still queued for the same thread
//! (`ZooKeeperServer.finishSessionInit`). Only the order on the wire is wrong, so it is restored here.
//!
//! Holding the login back would also work, but costs a round trip in which nothing renews the session. At a slow server, that would
//! end sessions.

use std::io::Result;
use std::task::{Poll, ready};

use crate::transport::fields::Fields;

/// The length of the longest answer that is kept back. Those to a login have some hundred bytes.
const MAX_LENGTH: usize = 64 * 1024;

/// The first bytes that a server sends.
#[derive(Debug, Default)]
pub(crate) struct FirstAnswers {
    /// The bytes that have not been handed on.
    bytes: Vec<u8>,
    is_in_order: bool,
}

impl FirstAnswers {
    /// Fills `buffer` with what `read` gets from the server, in the right order. `pending` requests await an answer.
    pub(crate) fn poll_read(
        &mut self,
        buffer: &mut [u8],
        pending: usize,
        mut read: impl FnMut(&mut [u8]) -> Poll<Result<usize>>,
    ) -> Poll<Result<usize>> {
        while !self.is_in_order {
            let count = ready!(read(buffer))?;
            self.bytes.extend_from_slice(&buffer[..count]);
            self.is_in_order = count == 0 || pending == 0 || reorder(&mut self.bytes, pending).is_some();
        }
        if self.bytes.is_empty() {
            return read(buffer);
        }
        let count = buffer.len().min(self.bytes.len());
        buffer[..count].copy_from_slice(&self.bytes[..count]);
        self.bytes = self.bytes.split_off(count);
        Poll::Ready(Ok(count))
    }
}

/// Moves the handshake's answer to the front, from behind at most `pending` others. Returns `None` if that needs more bytes. Bytes that
/// make no sense stay as they are, for the checker to refuse.
fn reorder(bytes: &mut [u8], pending: usize) -> Option<()> {
    let mut start = 0;
    for _ in 0..=pending {
        let mut frame = Fields(&bytes[start..]);
        let Ok(length @ 4..=MAX_LENGTH) = usize::try_from(frame.int()?) else { break };
        // The handshake's answer begins with the version of the protocol, 0. The others begin with their number, which is never 0.
        let is_handshake = frame.int()? == 0;
        if is_handshake && start == 0 {
            break;
        }
        let end = start + 4 + length;
        let frames = bytes.get_mut(..end)?;
        if is_handshake {
            frames.rotate_left(start);
            break;
        }
        start = end;
    }
    Some(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn frame(first: i32, rest: &[u8]) -> Vec<u8> {
        [&(4 + rest.len() as i32).to_be_bytes()[..], &first.to_be_bytes(), rest].concat()
    }

    /// Returns what is handed on if the server sends `bytes` in pieces of that size, and then nothing.
    fn handed_on(bytes: &[u8], piece: usize, pending: usize) -> Vec<u8> {
        let (mut answers, mut pieces) = (FirstAnswers::default(), bytes.chunks(piece));
        let mut read = |buffer: &mut [u8]| {
            let Some(piece) = pieces.next() else { return Poll::Pending };
            buffer[..piece.len()].copy_from_slice(piece);
            Poll::Ready(Ok(piece.len()))
        };
        let (mut buffer, mut found) = (vec![0; piece], Vec::new());
        while let Poll::Ready(count) = answers.poll_read(&mut buffer, pending, &mut read) {
            found.extend(&buffer[..count.unwrap()]);
        }
        found
    }

    #[test]
    fn the_answer_to_the_handshake_comes_first_however_the_bytes_arrive() {
        let frames = [frame(0, b"session"), frame(1, b"challenge"), frame(-4, b"auth")];
        for order in [[0, 1, 2], [1, 0, 2], [1, 2, 0]] {
            let sent = order.map(|index| frames[index].clone()).concat();
            for piece in 1..=sent.len() {
                assert_eq!(handed_on(&sent, piece, 2), frames.concat(), "{order:?}, {piece}");
            }
        }
    }

    #[test]
    fn bytes_that_answer_no_login_are_not_kept_back() {
        let surplus = [frame(1, b""), frame(2, b"")].concat();
        for (sent, pending) in [(&b"HTTP"[..], 1), (&surplus, 1), (&surplus[..5], 0)] {
            assert_eq!(handed_on(sent, 1, pending), sent);
        }
    }
}
