//! Gives the requests of each connection numbers that no other connection uses.
//!
//! zookeeper-client numbers the requests of each connection from 1. A server finds the request that a committed write answers by
//! the session and this number alone (`CommitProcessor`). When a session has moved to a server that lags, the late commit of an
//! earlier connection's write would answer a new request with the same number. A refused write would count as applied then, and a
//! quorum sync as passed.
//!
//! 1. Each connection has a mask, whose bits are those of a process-wide counter in reverse. So masks differ at the high end, and
//!    the numbers of requests at the low end.
//! 2. The mask is applied to the number of each request that goes out, and to that of each answer. zookeeper-client sees its own
//!    numbers.
//! 3. Negative numbers have a meaning for the server (pings, events, authentication), and stay as they are. So does the handshake,
//!    which has no number.

use std::sync::atomic::{AtomicU32, Ordering};

/// The length of a frame, and the number of its request, which comes first in it. Both have four bytes.
const LENGTH: usize = 4;
const HEADER: usize = 8;

/// The numbers of one connection.
#[derive(Debug)]
pub(crate) struct Numbers {
    mask: [u8; 4],
    outgoing: Position,
    incoming: Position,
}

/// The place in one direction up to which the bytes have passed.
#[derive(Debug, Default)]
struct Position {
    greeted: bool,
    /// The number of bytes of the current frame that have passed, with those of its length.
    passed: usize,
    length: u32,
    is_negative: bool,
}

impl Default for Numbers {
    fn default() -> Numbers {
        static CONNECTIONS: AtomicU32 = AtomicU32::new(0);
        // The sign stays positive.
        let mask = CONNECTIONS.fetch_add(1, Ordering::Relaxed).reverse_bits() >> 1;
        Numbers { mask: mask.to_be_bytes(), outgoing: Position::default(), incoming: Position::default() }
    }
}

impl Numbers {
    /// Replaces the numbers in requests, which may come in pieces.
    pub(crate) fn send(&mut self, bytes: &mut [u8]) {
        self.outgoing.pass(bytes, self.mask);
    }

    /// Restores the numbers in answers, which may come in pieces.
    pub(crate) fn receive(&mut self, bytes: &mut [u8]) {
        self.incoming.pass(bytes, self.mask);
    }
}

impl Position {
    fn pass(&mut self, mut rest: &mut [u8], mask: [u8; 4]) {
        while let Some(first) = rest.first_mut() {
            let taken = match self.passed {
                0..LENGTH => {
                    self.length = self.length << 8 | u32::from(*first);
                    1
                }
                at @ LENGTH..HEADER => {
                    self.is_negative = if at == LENGTH { *first >= 0x80 } else { self.is_negative };
                    if self.greeted && !self.is_negative {
                        *first ^= mask[at - LENGTH];
                    }
                    1
                }
                passed => rest.len().min(LENGTH + self.length as usize - passed),
            };
            self.passed += taken;
            if self.passed >= LENGTH && self.passed - LENGTH == self.length as usize {
                *self = Position { greeted: true, ..Position::default() };
            }
            rest = &mut rest[taken..];
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn frame(number: i32, body: &[u8]) -> Vec<u8> {
        [&(4 + body.len() as u32).to_be_bytes()[..], &number.to_be_bytes(), body].concat()
    }

    /// A handshake and some requests, one of them empty.
    fn conversation() -> Vec<u8> {
        let pings = [frame(-2, b""), frame(1, b"get"), frame(i32::MAX, &[7; 300]), frame(-1, b"event")];
        [frame(0, b"a session"), pings.concat(), 0u32.to_be_bytes().to_vec(), frame(2, b"")].concat()
    }

    fn numbers_in(mut bytes: &[u8]) -> Vec<i32> {
        let mut numbers = Vec::new();
        while let Some((length, rest)) = bytes.split_first_chunk() {
            let (frame, next) = rest.split_at(u32::from_be_bytes(*length) as usize);
            numbers.extend(frame.first_chunk().map(|number| i32::from_be_bytes(*number)));
            bytes = next;
        }
        numbers
    }

    #[test]
    fn answers_get_the_numbers_of_their_requests_back_whatever_the_pieces() {
        let sent = conversation();
        for piece in [1, 2, 3, 5, 7, 11, sent.len()] {
            let (mut numbers, mut bytes) = (Numbers::default(), sent.clone());
            bytes.chunks_mut(piece).for_each(|piece| numbers.send(piece));
            let outside = numbers_in(&bytes);
            assert_eq!(outside.len(), 6);
            assert_eq!(
                (outside[0], outside[1], outside[4]),
                (0, -2, -1),
                "these have a meaning for the server"
            );
            assert!(outside.iter().skip(2).all(|number| *number >= -1), "{outside:?}");
            bytes.chunks_mut(piece + 1).for_each(|piece| numbers.receive(piece));
            assert_eq!(bytes, sent);
        }
    }

    #[test]
    fn no_two_connections_use_the_same_number() {
        let mut seen = std::collections::HashSet::new();
        for connection in 0..300 {
            let mut numbers = Numbers::default();
            numbers.send(&mut frame(0, b"a session"));
            for number in 1..300 {
                let mut request = frame(number, b"");
                numbers.send(&mut request);
                let [number] = numbers_in(&request)[..] else { panic!("one frame") };
                assert!(number >= 0 && seen.insert(number), "{number} again on connection {connection}");
            }
        }
    }
}
