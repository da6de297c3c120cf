//! One login on one connection, and how far it has come.

use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use rsasl::prelude::State;

/// The client's side of a mechanism.
pub(crate) trait Exchange: Send {
    /// Returns the message with which the client begins.
    fn begin(&mut self) -> Vec<u8>;

    /// Writes the response to a challenge. The error is the text of [`Progress::Failed`].
    fn respond(&mut self, challenge: &[u8], response: &mut Vec<u8>) -> Result<State, &'static str>;
}

/// The stage that a login has reached.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Progress {
    /// No server has been asked.
    Prepared,
    /// The server has sent no challenge.
    Begun,
    /// The server has sent a challenge, but not its last one.
    Challenged,
    /// The server has proved that it knows the password, or has the key of its principal.
    Complete,
    /// A challenge was not accepted. The text says why, and continues the server's name.
    Failed(&'static str),
}

/// One login on one connection. Its clones are the same login.
#[derive(Clone)]
pub struct Login(Arc<Mutex<Shared>>);

struct Shared {
    exchange: Box<dyn Exchange>,
    progress: Progress,
}

impl Login {
    pub(crate) fn new(exchange: impl Exchange + 'static) -> Login {
        Login(Arc::new(Mutex::new(Shared { exchange: Box::new(exchange), progress: Progress::Prepared })))
    }

    /// Returns how far the login has come.
    #[must_use]
    pub fn progress(&self) -> Progress {
        self.lock().progress
    }

    /// Returns the first message, or `None` if another connection has sent it.
    pub(crate) fn begin(&self) -> Option<Vec<u8>> {
        let mut shared = self.lock();
        (shared.progress == Progress::Prepared).then(|| {
            shared.progress = Progress::Begun;
            shared.exchange.begin()
        })
    }

    /// Writes the response to a challenge, or returns `None` if the login has failed.
    pub(crate) fn respond(&self, challenge: &[u8], response: &mut Vec<u8>) -> Option<State> {
        let mut shared = self.lock();
        let state = shared.exchange.respond(challenge, response);
        shared.progress = match state {
            Ok(State::Running) => Progress::Challenged,
            Ok(State::Finished(_)) => Progress::Complete,
            Err(why) => Progress::Failed(why),
        };
        state.ok()
    }

    fn lock(&self) -> MutexGuard<'_, Shared> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl fmt::Debug for Login {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Login").finish_non_exhaustive()
    }
}
