//! DIGEST-MD5 (RFC 2831): the mechanism of zookeeper-client, which gets only challenges that it can parse.

use rsasl::callback::{Context, Request, SessionCallback, SessionData};
use rsasl::prelude::{Mechname, Registry, SASLClient, SASLConfig, Session, SessionError, State};
use rsasl::property::{AuthId, Password};
use rsasl::registry::MECHANISMS;

use crate::sasl::login::Exchange;

pub(crate) const NAME: &Mechname = Mechname::const_new_unchecked(b"DIGEST-MD5");

/// Challenges are shorter than this (RFC 2831, 2.1.1).
const MAX_CHALLENGE: usize = 2048;

const NOT_DIGEST: &str = "sent a challenge that is not one of DIGEST-MD5";

pub(crate) struct Digest {
    /// `None` if zookeeper-client's mechanism is not linked.
    session: Option<Session>,
    has_responded: bool,
}

impl Digest {
    pub(crate) fn new(user: &str, password: &str) -> Digest {
        let credentials = Credentials { user: user.to_owned(), password: encoded(password) };
        Digest { session: start(credentials), has_responded: false }
    }
}

impl Exchange for Digest {
    fn begin(&mut self) -> Vec<u8> {
        Vec::new()
    }

    fn respond(&mut self, challenge: &[u8], response: &mut Vec<u8>) -> Result<State, &'static str> {
        let session = self.session.as_mut().ok_or("asks for DIGEST-MD5, which the linker has removed")?;
        // After a backslash the parser may loop for ever, or panic within a character. ZooKeeper sends neither.
        if challenge.len() >= MAX_CHALLENGE || !challenge.is_ascii() || challenge.contains(&b'\\') {
            return Err(NOT_DIGEST);
        }
        let is_proof = std::mem::replace(&mut self.has_responded, true);
        let problem = if is_proof { "could not prove that it knows the password" } else { NOT_DIGEST };
        session.step(Some(challenge), response).map_err(|_| problem)
    }
}

fn start(credentials: Credentials) -> Option<Session> {
    let mechanism = MECHANISMS.iter().find(|mechanism| mechanism.mechanism == NAME)?;
    let registry = Registry::with_mechanisms(std::slice::from_ref(mechanism));
    let config = SASLConfig::builder().with_registry(registry).with_callback(credentials).ok()?;
    SASLClient::new(config).start_suggested(&[NAME]).ok()
}

/// Returns the bytes that are hashed: ISO 8859-1 if that has all characters, and otherwise UTF-8 (RFC 2831, 2.1.2.1).
fn encoded(password: &str) -> Vec<u8> {
    password.chars().map(u8::try_from).collect::<Result<_, _>>().unwrap_or_else(|_| password.into())
}

struct Credentials {
    user: String,
    password: Vec<u8>,
}

impl SessionCallback for Credentials {
    fn callback(
        &self,
        _: &SessionData,
        _: &Context<'_>,
        request: &mut Request<'_>,
    ) -> Result<(), SessionError> {
        request.satisfy::<AuthId>(&self.user)?.satisfy::<Password>(&self.password)?;
        Ok(())
    }
}
