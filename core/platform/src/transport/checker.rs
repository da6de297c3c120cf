//! Checks both directions of a connection to a ZooKeeper server, as they are without encryption.
//!
//! zookeeper-client trusts its server. A length or a count that is wrong makes it allocate without bound, and an answer that
//! is too short makes it panic, or the task that waits for the answer. So no answer is handed on before it is known to be
//! one that its request can have:
//!
//! 1. The bytes that are sent are split into frames (`frames.rs`). Each request is remembered until it is answered (`requests.rs`).
//! 2. The bytes that are received are split into frames too. The length of a frame has a limit. The handshake's answer
//!    comes first (`overtaking.rs`).
//! 3. The server answers requests in the order in which they were sent. Each answer is checked against its request
//!    (`answers.rs`): its fields must fill the frame exactly.
//! 4. All bytes before the last piece of a frame are handed on as they arrive, so that a long answer over a slow line counts
//!    as a sign of life. The last piece is handed on if the frame is good. So zookeeper-client never decodes a bad frame.
//! 5. The first bad frame ends the connection: reading fails, and the library connects again.
//!
//! Encrypted bytes pass unchecked: `tls/` has a checker of its own for what they contain. They start with
//! another first byte than a connect request, whose length is below 2^24.

use std::io::{Error, ErrorKind, Result};
use std::sync::atomic::Ordering;
use std::task::{Poll, ready};

use crate::transport::answers::{Answers, Incoming};
use crate::transport::frames::{Frames, Reason};
use crate::transport::numbers::Numbers;
use crate::transport::overtaking::FirstAnswers;
use crate::transport::peer::Peer;
use crate::transport::pings::{CLOSE, PING, Pings};
use crate::transport::requests::Requests;
use crate::transport::step::Step;

/// The checks of one connection.
#[derive(Debug)]
pub struct Checker {
    state: State,
    numbers: Numbers,
    first_answers: FirstAnswers,
    peer: Peer,
    /// Set while a ping of our own is unanswered, and from the close request on.
    pings: Option<Pings>,
    /// Whether zookeeper-client has requests that the connection could not take yet.
    is_write_blocked: bool,
}

impl Default for Checker {
    fn default() -> Checker {
        let (state, numbers, first_answers) = Default::default();
        Checker { state, numbers, first_answers, peer: Peer::current(), pings: None, is_write_blocked: false }
    }
}

/// The state of the checks.
#[derive(Debug, Default)]
enum State {
    /// Nothing was sent yet.
    #[default]
    Undecided,
    /// The connection is encrypted, or not one of ZooKeeper's sessions.
    Off,
    On(Box<Conversation>),
}

/// Both directions of a connection.
#[derive(Debug, Default)]
struct Conversation {
    outgoing: Frames,
    requests: Requests,
    incoming: Frames,
    answers: Answers,
    refused: Option<Reason>,
}

impl Checker {
    /// Takes note of a request, and appends it to `outgoing` in the form in which it goes out: with another number (`numbers.rs`).
    ///
    /// # Errors
    /// If it does not keep to the protocol.
    pub fn send(&mut self, request: &[u8], outgoing: &mut Vec<u8>) -> Result<()> {
        self.is_write_blocked = false;
        match &mut self.pings {
            // Send nothing behind the close request. A server that closes the connection with unread bytes resets it, and its
            // last responses are lost.
            Some(pings) if pings.is_closing() => return Ok(()),
            Some(pings) if request == PING => pings.sent(false),
            _ => {}
        }
        self.append(request, outgoing)
    }

    /// Notes that the connection is too full for a write. The close request then waits for that write.
    pub fn note_blocked_write(&mut self) {
        self.is_write_blocked = true;
    }

    /// Appends a ping or the close request to `outgoing` if the core asks for one. Returns whether one is unanswered, and so may still
    /// have to be flushed.
    ///
    /// # Errors
    /// As for [`send`](Checker::send).
    pub fn send_own(&mut self, outgoing: &mut Vec<u8>) -> Result<bool> {
        let Step { is_ping_due, is_close_due, .. } = Step::current();
        let is_close_due = is_close_due && !self.is_write_blocked;
        // Not before the handshake's answer: a server that closes the connection with unread bytes resets it, and its "expired" is lost.
        if let State::On(conversation) = &self.state
            && (is_ping_due || is_close_due)
            && !self.pings.as_ref().is_some_and(Pings::is_closing)
            && conversation.answers.has_session
            && conversation.outgoing.is_at_start()
        {
            let new = || Pings::new(&conversation.incoming, conversation.requests.pings);
            let pings = self.pings.get_or_insert_with(new);
            if is_close_due {
                pings.sent_close();
            } else {
                pings.sent(true);
                Step::note(|step| (step.is_ping_due, step.has_pinged) = (false, true));
            }
            self.append(if is_close_due { &CLOSE } else { &PING }, outgoing)?;
        }
        Ok(self.pings.is_some())
    }

    fn append(&mut self, request: &[u8], outgoing: &mut Vec<u8>) -> Result<()> {
        let start = outgoing.len();
        outgoing.extend_from_slice(request);
        let request = &mut outgoing[start..];
        self.state.sent(request).map_err(refused)?;
        if let State::On(_) = self.state {
            self.numbers.send(request);
        }
        Ok(())
    }

    /// Restores the numbers of answers. Returns how many of these bytes may be handed on.
    ///
    /// # Errors
    /// If none of them may, and none that follow.
    pub fn receive(&mut self, bytes: &mut [u8]) -> Result<usize> {
        if let State::On(_) = self.state {
            self.numbers.receive(bytes);
        }
        let count = self.state.received(bytes).map_err(refused)?;
        if let State::On(conversation) = &self.state {
            self.peer.last_zxid.store(conversation.answers.last_zxid, Ordering::Relaxed);
            if conversation.answers.omits_read_only_flag {
                self.peer.omits_read_only_flag.store(true, Ordering::Relaxed);
            }
        }
        Ok(count)
    }

    /// Fills `buffer` with bytes that may be handed on, and returns their number. `read` gets them from the server.
    ///
    /// # Errors
    /// If `read` fails, or as [`receive`](Checker::receive).
    pub fn poll_read(
        &mut self,
        buffer: &mut [u8],
        mut read: impl FnMut(&mut [u8]) -> Poll<Result<usize>>,
    ) -> Poll<Result<usize>> {
        loop {
            self.pings.take_if(|pings| pings.is_done());
            let Some(pings) = &mut self.pings else { return self.poll_checked(buffer, read) };
            if let count @ 1.. = pings.take(buffer) {
                return Poll::Ready(Ok(count));
            } else if pings.is_closed() {
                // Hide the end of the stream, or zookeeper-client would connect again. The core aborts it now.
                Step::note(|step| step.is_closed = true);
                return Poll::Pending;
            }
            let count = ready!(self.poll_checked(buffer, &mut read))?;
            let Some(pings) = self.pings.as_mut().filter(|_| count > 0) else {
                return Poll::Ready(Ok(count));
            };
            let answered = pings.received(&buffer[..count]).map_err(refused)?;
            Step::note(|step| step.answered_pings += answered);
        }
    }

    fn poll_checked(
        &mut self,
        buffer: &mut [u8],
        mut read: impl FnMut(&mut [u8]) -> Poll<Result<usize>>,
    ) -> Poll<Result<usize>> {
        let count = ready!(match &self.state {
            State::On(on) => self.first_answers.poll_read(buffer, on.requests.pending(), read),
            State::Undecided | State::Off => read(buffer),
        })?;
        Poll::Ready(self.receive(&mut buffer[..count]))
    }
}

/// Makes the error that ends a connection whose server, or whose client, does not keep to the protocol.
#[cold]
fn refused(reason: Reason) -> Error {
    tracing::warn!(target: "zkcoord::transport", reason, "a ZooKeeper connection is cut");
    Error::new(ErrorKind::InvalidData, reason)
}

impl State {
    fn sent(&mut self, bytes: &[u8]) -> std::result::Result<(), Reason> {
        if let State::Undecided = self
            && let Some(first) = bytes.first()
        {
            *self = if *first == 0 { State::On(Box::default()) } else { State::Off };
        }
        match self {
            State::On(conversation) => conversation.sent(bytes),
            _ => Ok(()),
        }
    }

    fn received(&mut self, bytes: &[u8]) -> std::result::Result<usize, Reason> {
        match self {
            State::On(conversation) => conversation.received(bytes),
            State::Off => Ok(bytes.len()),
            State::Undecided if bytes.is_empty() => Ok(0),
            State::Undecided => Err("an answer before the request"),
        }
    }
}

impl Conversation {
    fn sent(&mut self, bytes: &[u8]) -> std::result::Result<(), Reason> {
        self.outgoing.feed(bytes, &mut self.requests).map_err(|(_, reason)| reason)
    }

    fn received(&mut self, bytes: &[u8]) -> std::result::Result<usize, Reason> {
        if let Some(reason) = self.refused {
            return Err(reason);
        }
        let mut incoming = Incoming { answers: &mut self.answers, requests: &mut self.requests };
        match self.incoming.feed(bytes, &mut incoming) {
            Ok(()) => Ok(bytes.len()),
            Err((good, reason)) => {
                self.refused = Some(reason);
                if good == 0 { Err(reason) } else { Ok(good) }
            }
        }
    }
}

#[cfg(test)]
mod tests;
