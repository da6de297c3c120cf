//! Kerberos (RFC 4752), as ZooKeeper's Java client does it:
//!
//! 1. The client sends its ticket. Only making this message needs the KDC.
//! 2. The server offers security layers, signed with the ticket's key. That proves who the server is.
//! 3. The client chooses none, because ZooKeeper applies none, and signs that too.

use rsasl::prelude::{MessageSent, State};

use crate::sasl::gssapi::{Context, KerberosError, Tickets};
use crate::sasl::login::Exchange;

/// The bit of the first byte that stands for no security layer. The other three bytes are the length of a layer's buffer.
const NO_LAYER: u8 = 1;

pub(crate) struct Kerberos {
    context: Context,
    ticket: Vec<u8>,
}

impl Kerberos {
    pub(crate) fn new(service: &str, host: &str, tickets: Tickets) -> Result<Kerberos, KerberosError> {
        let (context, ticket) = Context::initiate(&format!("{service}@{host}"), tickets)?;
        Ok(Kerberos { context, ticket })
    }
}

impl Exchange for Kerberos {
    fn begin(&mut self) -> Vec<u8> {
        std::mem::take(&mut self.ticket)
    }

    fn respond(&mut self, challenge: &[u8], response: &mut Vec<u8>) -> Result<State, &'static str> {
        let offer = self
            .context
            .verify(challenge)
            .ok_or("could not prove that it has its Kerberos key; check whether it expects DIGEST-MD5")?;
        if !matches!(offer[..], [layers, _, _, _] if layers & NO_LAYER != 0) {
            return Err("demands a security layer of SASL, which ZooKeeper's protocol does not have");
        }
        *response = self
            .context
            .sign(&[NO_LAYER, 0, 0, 0])
            .ok_or("got no response, because Kerberos cannot sign it")?;
        Ok(State::Finished(MessageSent::Yes))
    }
}
