//! Connects byte streams to the model, without any I/O.
//!
//! The model responds to a request before the next one is parsed, so responses stay in order even if they do not come from it.

use std::collections::{BTreeMap, VecDeque};
use std::mem;

use crate::ensemble::{Code, ConnectionId, MAX_REQUEST, Standalone, ToClient, ToServer};

use crate::jute::Reader;
use crate::requests::{self, Handshake, Header};
use crate::{credentials, responses};

/// The requests of a client wait while it has this many bytes of responses to read.
const MAX_UNSENT: usize = 16 << 20;

pub(crate) struct Service {
    pub(crate) model: Standalone,
    connections: BTreeMap<ConnectionId, Connection>,
}

#[derive(Default)]
pub(crate) struct Connection {
    input: Vec<u8>,
    pub(crate) output: VecDeque<u8>,
    /// The connection ends once its output is sent.
    pub(crate) is_closing: bool,
    has_session: bool,
    last_request: Header,
}

impl Connection {
    pub(crate) fn wants_input(&self) -> bool {
        !self.is_closing && self.output.len() < MAX_UNSENT
    }
}

impl Service {
    pub(crate) fn new(model: Standalone) -> Service {
        Service { model, connections: BTreeMap::new() }
    }

    /// Returns a connection, which begins with its first use.
    pub(crate) fn connection(&mut self, id: ConnectionId) -> &mut Connection {
        self.connections.entry(id).or_default()
    }

    /// Ends a connection. Its session lives on until it expires.
    pub(crate) fn close(&mut self, id: ConnectionId) {
        self.connection(id).is_closing = true;
        self.model.receive(id, ToServer::Close);
    }

    pub(crate) fn remove(&mut self, id: ConnectionId) {
        self.close(id);
        self.connections.remove(&id);
    }

    /// Appends to the input of a connection, and handles its complete frames.
    pub(crate) fn receive(&mut self, id: ConnectionId, bytes: &[u8]) {
        let mut input = mem::take(&mut self.connection(id).input);
        input.extend_from_slice(bytes);
        let mut unread = &input[..];
        while self.connection(id).wants_input()
            && let Some((prefix, rest)) = unread.split_first_chunk()
        {
            let length = u32::from_be_bytes(*prefix) as usize;
            if length > MAX_REQUEST {
                if !self.connection(id).has_session && prefix.iter().all(u8::is_ascii_lowercase) {
                    self.send(id, responses::four_letter_word(prefix, &self.model).into());
                }
                return self.close(id);
            }
            let Some((frame, rest)) = rest.split_at_checked(length) else { break };
            unread = rest;
            let handle = if self.connection(id).has_session { Self::request } else { Self::handshake };
            match handle(self, id, &mut Reader(frame)) {
                Some(()) => self.collect_output(),
                None => self.close(id),
            }
        }
        input.drain(..input.len() - unread.len());
        self.connection(id).input = input;
    }

    /// Moves the messages of the model to the output of their connections.
    pub(crate) fn collect_output(&mut self) {
        let zxid = self.model.last_zxid();
        for (id, message) in self.model.take_output() {
            let Some(Connection { output, is_closing, last_request, .. }) = self.connections.get_mut(&id)
            else {
                continue;
            };
            match message {
                ToClient::Connected { session, timeout } => {
                    output.extend(responses::connected(session, timeout));
                }
                ToClient::Expired => output.extend(responses::expired()),
                ToClient::Response { result, .. } => {
                    output.extend(responses::response(last_request, zxid, &result));
                }
                ToClient::Event { path, event } => output.extend(responses::event(&path, event)),
                ToClient::Close => *is_closing = true,
            }
        }
    }

    /// Returns `None` if the connection must end.
    fn handshake(&mut self, id: ConnectionId, frame: &mut Reader<'_>) -> Option<()> {
        let Handshake { last_zxid_seen, timeout, session, password } = requests::handshake(frame)?;
        if last_zxid_seen > self.model.last_zxid() {
            return None;
        }
        if session.is_some_and(|session| password != credentials::password(session)) {
            self.send(id, responses::expired());
            return None;
        }
        self.connection(id).has_session = true;
        self.model.receive(id, ToServer::Connect { session, timeout, user: None });
        Some(())
    }

    /// Returns `None` if the connection must end.
    fn request(&mut self, id: ConnectionId, frame: &mut Reader<'_>) -> Option<()> {
        match requests::request(frame)? {
            (header, Ok(request)) => {
                self.model.receive(id, ToServer::Request { xid: header.xid, request });
                self.connection(id).last_request = header;
                Some(())
            }
            (header, Err(code)) => {
                self.send(id, responses::response(&header, self.model.last_zxid(), &Err(code)));
                (code != Code::AuthFailed).then_some(())
            }
        }
    }

    fn send(&mut self, id: ConnectionId, bytes: Vec<u8>) {
        self.connection(id).output.extend(bytes);
    }
}
