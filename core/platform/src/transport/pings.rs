//! Sends pings and the close request, which zookeeper-client knows nothing of, and removes their answers from what it reads.
//!
//! A server renews a session when a message arrives, however late it responds. But zookeeper-client sends no ping while its last one is
//! unanswered, and none after the first until it has connected. So at a slow server it stays silent until its session expires. The core
//! decides when a ping is due (`core/src/session/protocol/contact.rs`).
//!
//! zookeeper-client closes a session only once its last handle is dropped, and each request in flight has one. So at a slow server, the
//! process would exit before the close request is sent.

use std::collections::VecDeque;

use crate::transport::answers::MAX_LENGTH;
use crate::transport::code::PING_XID;
use crate::transport::fields::Fields;
use crate::transport::frames::{Frames, Reason, Sink};

/// A whole ping: its length, its number and its operation.
pub(crate) const PING: [u8; 12] = [0, 0, 0, 8, 0xff, 0xff, 0xff, 0xfe, 0, 0, 0, 11];

/// The whole close request. Its number is the last one that zookeeper-client would use.
pub(crate) const CLOSE: [u8; 12] = [0, 0, 0, 8, 0x7f, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xf5];
const CLOSE_XID: i32 = i32::MAX;

/// The answers of a connection, for as long as a ping of ours is unanswered, and from the close request on.
#[derive(Debug)]
pub(crate) struct Pings {
    frames: Frames,
    kept: Kept,
}

#[derive(Debug, Default)]
struct Kept {
    /// For each unanswered ping, whether it is ours. Their answers look alike, and come in order.
    awaited: VecDeque<bool>,
    bytes: Vec<u8>,
    /// The number of these that were handed on. At first it counts the piece of a frame that had passed already.
    taken: usize,
    is_closing: bool,
    is_closed: bool,
}

impl Pings {
    /// Begins where `incoming` is, behind so many unanswered pings of zookeeper-client.
    pub(crate) fn new(incoming: &Frames, others: usize) -> Pings {
        let kept = Kept { awaited: vec![false; others].into(), taken: incoming.passed(), ..Kept::default() };
        Pings { frames: incoming.clone(), kept }
    }

    pub(crate) fn sent(&mut self, is_ours: bool) {
        self.kept.awaited.push_back(is_ours);
    }

    pub(crate) fn sent_close(&mut self) {
        self.kept.is_closing = true;
    }

    pub(crate) fn is_closing(&self) -> bool {
        self.kept.is_closing
    }

    pub(crate) fn is_closed(&self) -> bool {
        self.kept.is_closed
    }

    /// Takes bytes that have been checked. Returns the number of our pings that they answer.
    pub(crate) fn received(&mut self, bytes: &[u8]) -> Result<usize, Reason> {
        let before = self.unanswered();
        self.frames.feed(bytes, &mut self.kept).map_err(|(_, reason)| reason)?;
        Ok(before - self.unanswered())
    }

    /// Moves the bytes that zookeeper-client may read to `buffer`, and returns their number.
    pub(crate) fn take(&mut self, buffer: &mut [u8]) -> usize {
        let Kept { bytes, taken, .. } = &mut self.kept;
        let Some(ready) = bytes.get(*taken..) else { return 0 };
        let count = buffer.len().min(ready.len());
        buffer[..count].copy_from_slice(&ready[..count]);
        *taken += count;
        if *taken == bytes.len() {
            *taken = 0;
            bytes.clear();
        }
        count
    }

    /// Returns whether the following answers can pass untouched.
    pub(crate) fn is_done(&self) -> bool {
        !self.is_closing()
            && self.unanswered() == 0
            && self.frames.is_at_start()
            && self.kept.bytes.is_empty()
    }

    fn unanswered(&self) -> usize {
        self.kept.awaited.iter().filter(|is_ours| **is_ours).count()
    }
}

impl Sink for Kept {
    fn max_length(&self) -> usize {
        MAX_LENGTH
    }

    fn frame(&mut self, frame: &[u8]) -> Result<(), Reason> {
        let mut header = Fields(frame);
        let (xid, _zxid, error) = (header.int(), header.long(), header.int());
        let is_close = self.is_closing && xid == Some(CLOSE_XID);
        let is_ours = is_close || xid == Some(PING_XID) && self.awaited.pop_front() == Some(true);
        self.is_closed |= is_close && error == Some(0);
        // An error ends the connection, and tells zookeeper-client whether the session has expired.
        if !is_ours || error != Some(0) {
            self.bytes.extend_from_slice(&(frame.len() as u32).to_be_bytes());
            self.bytes.extend_from_slice(frame);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn answer(xid: i32, zxid: i64, error: i32) -> Vec<u8> {
        [&16i32.to_be_bytes()[..], &xid.to_be_bytes(), &zxid.to_be_bytes(), &error.to_be_bytes()].concat()
    }

    #[test]
    fn only_the_answers_to_our_pings_are_removed_however_the_bytes_arrive() {
        let answers = [(7, 0), (PING_XID, 0), (PING_XID, 0), (8, 0), (PING_XID, 0), (PING_XID, -112)];
        let answers: Vec<_> =
            (0..).zip(answers).map(|(zxid, (xid, error))| answer(xid, zxid, error)).collect();
        let (all, expected) = (answers.concat(), [0, 1, 3, 4, 5].map(|at| answers[at].clone()).concat());
        for (passed, piece) in (0..20).flat_map(|passed| [1, 3, 20, 200].map(|piece| (passed, piece))) {
            let mut incoming = Frames::default();
            incoming.feed(&all[..passed], &mut Pings::new(&Frames::default(), 0).kept).unwrap();
            let (mut pings, mut read, mut answered) = (Pings::new(&incoming, 1), all[..passed].to_vec(), 0);
            [true, false, true].into_iter().for_each(|is_ours| pings.sent(is_ours));
            for bytes in all[passed..].chunks(piece) {
                assert!(!pings.is_done());
                answered += pings.received(bytes).unwrap();
                let mut buffer = [0; 7];
                while let count @ 1.. = pings.take(&mut buffer) {
                    read.extend(&buffer[..count]);
                }
            }
            assert_eq!((&read, answered, pings.is_done()), (&expected, 2, true), "{passed}, {piece}");
        }
    }
}
