//! Gives ClickHouse Keeper's answers to multis and multi-reads the form of ZooKeeper's, the only one that zookeeper-client reads.
//!
//! Keeper begins the result of each member with that member's own operation code (`ZooKeeperMultiResponse::writeImpl`). So:
//!
//! - A read that failed has its code and the error, and no body. ZooKeeper's has the code -1, and the error once more as its body.
//! - A container has the code of `createContainer`. ZooKeeper's has that of `create2`, with the same body.
//!
//! The first makes the answer longer, and its length comes first. So answers are handed on only when they are whole. They are checked
//! afterwards, like those of any server.

use std::collections::VecDeque;

use crate::answers::{MAX_LENGTH, STAT_LENGTH};
use crate::code;
use crate::fields::Fields;
use crate::frames::{Frames, Reason, Sink};

/// The capacity that is kept for the next answers.
const KEPT_CAPACITY: usize = 16 * 1024;

/// The answers of one connection, from the beginning of a frame behind the handshake on.
#[derive(Debug, Default)]
pub(crate) struct Translator {
    frames: Frames,
    translated: Translated,
}

#[derive(Debug, Default)]
struct Translated {
    /// The numbers of the multis and multi-reads that await their answers. Keeper answers in order.
    awaited: VecDeque<i32>,
    bytes: Vec<u8>,
    /// The number of these that were handed on.
    taken: usize,
}

impl Translator {
    /// Takes note of a whole request, as it goes out.
    pub(crate) fn sent(&mut self, request: &[u8]) {
        let mut header = Fields(request);
        if let (Some(_length), Some(xid), Some(code::MULTI | code::MULTI_READ)) =
            (header.int(), header.int(), header.int())
        {
            self.translated.awaited.push_back(xid);
        }
    }

    /// Takes bytes of the server. Fails at a frame whose length is out of bounds.
    pub(crate) fn received(&mut self, bytes: &[u8]) -> Result<(), Reason> {
        self.frames.feed(bytes, &mut self.translated).map_err(|(_, reason)| reason)
    }

    /// Moves translated bytes to `buffer`, and returns their number.
    pub(crate) fn take(&mut self, buffer: &mut [u8]) -> usize {
        let Translated { bytes, taken, .. } = &mut self.translated;
        let count = buffer.len().min(bytes.len() - *taken);
        buffer[..count].copy_from_slice(&bytes[*taken..][..count]);
        *taken += count;
        if *taken == bytes.len() {
            *taken = 0;
            bytes.clear();
            bytes.shrink_to(KEPT_CAPACITY);
        }
        count
    }
}

impl Sink for Translated {
    fn max_length(&self) -> usize {
        MAX_LENGTH
    }

    fn frame(&mut self, frame: &[u8]) -> Result<(), Reason> {
        let is_awaited = Fields(frame).int().is_some_and(|xid| self.awaited.front() == Some(&xid));
        let translated = is_awaited.then(|| self.awaited.pop_front()).and_then(|_| translate(frame));
        let frame = translated.as_deref().unwrap_or(frame);
        self.bytes.extend_from_slice(&(frame.len() as u32).to_be_bytes());
        self.bytes.extend_from_slice(frame);
        Ok(())
    }
}

/// Returns the answer to a multi or a multi-read in ZooKeeper's form. `None` if it has no results, or is not laid out as expected.
fn translate(answer: &[u8]) -> Option<Vec<u8>> {
    let mut rest = Fields(answer);
    // The number, the zxid and the error code.
    let mut translated = rest.take(16)?.to_vec();
    loop {
        let member = rest.0;
        let (code, done, error) = (rest.int()?, rest.flag()?, rest.int()?);
        if done {
            translated.extend_from_slice(member);
            return Some(translated);
        }
        let has_no_body = error != 0 && matches!(code, code::GET_DATA | code::GET_CHILDREN);
        if !has_no_body {
            skip_body(code, &mut rest)?;
        }
        let code = match code {
            _ if has_no_body => code::ERROR,
            code::CREATE_CONTAINER => code::CREATE2,
            code => code,
        };
        translated.extend_from_slice(&code.to_be_bytes());
        translated.extend_from_slice(&member[4..member.len() - rest.0.len()]);
        if has_no_body {
            translated.extend_from_slice(&error.to_be_bytes());
        }
    }
}

fn skip_body(code: i32, body: &mut Fields<'_>) -> Option<()> {
    match code {
        code::ERROR => body.int().map(drop),
        code::CREATE => body.bytes().map(drop),
        code::CREATE2 | code::CREATE_CONTAINER | code::GET_DATA => {
            body.bytes().and_then(|_| body.take(STAT_LENGTH)).map(drop)
        }
        code::SET_DATA => body.take(STAT_LENGTH).map(drop),
        code::GET_CHILDREN => (0..body.int()?).try_for_each(|_| body.bytes().map(drop)),
        code::DELETE | code::CHECK => Some(()),
        _ => None,
    }
}
