//! The retry loop for idempotent requests that are not tied to a particular session.
//!
//! Writes that must find out what became of a lost response, and requests that are bound to one session, have their own loops.

use std::future::Future;
use std::sync::Arc;

use super::Context;
use crate::error::{Error, ErrorCode, Result};
use crate::op::Retry;
use crate::session::{BatchedLink, Fault, Session};

/// One attempt of [`Context::request`].
pub(crate) struct Attempt {
    pub(crate) session: Arc<Session>,
    pub(crate) link: Arc<BatchedLink>,
    /// True if an earlier attempt may have taken effect.
    pub(crate) is_repeated: bool,
}

impl Context {
    /// Calls `send` with one connection after another until a server responds. The caller enforces the deadline.
    ///
    /// # Errors
    /// The server's refusal, in a message that starts with `action`, such as "reading /a". `CONNECTION_LOST` instead of waiting
    /// for a connection, with [`Retry::Never`]. `CLOSED`.
    pub(crate) async fn request<T, F>(
        &self,
        retry: Retry,
        action: impl FnOnce() -> String,
        send: impl Fn(Attempt) -> F,
    ) -> Result<T>
    where
        F: Future<Output = Result<T, Fault>>,
    {
        let mut is_repeated = false;
        loop {
            let session = self.session(retry).await?;
            let Ok(link) = session.link().await else { continue };
            match send(Attempt { session: session.clone(), link: link.clone(), is_repeated }).await {
                Ok(response) => return Ok(response),
                Err(Fault::Refused(refusal)) => return Err(refusal.into_error(&action())),
                Err(Fault::Unknown) if retry.is_never() => {
                    // If the client is closing, fail before cutting the link, because the close request still has to be sent
                    // over it.
                    self.check_open()?;
                    link.cut();
                    let message = format!("{}: the connection was lost before the server answered", action());
                    return Err(Error::new(ErrorCode::ConnectionLost, message));
                }
                Err(Fault::Unknown) => session.wait_reconnect(&link).await,
                Err(Fault::Gone) => {}
            }
            is_repeated = true;
        }
    }
}
