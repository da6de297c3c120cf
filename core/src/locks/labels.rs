//! The identity that a lock writes into its nodes, by which other clients know the holder.

use std::sync::Arc;

use crate::context::Context;
use crate::error::Result;
use crate::session::ClientOptions;

/// The identity that the caller has set for one lock, if any.
#[derive(Clone, Debug, Default)]
pub(crate) struct Labels {
    identity: Option<Arc<str>>,
}

impl Labels {
    /// Sets the lock's identity. Fails with `INVALID_ARGUMENT` under the same rules as for a client's identity.
    pub(crate) fn set_identity(&mut self, identity: String) -> Result<()> {
        ClientOptions::check_identity(&identity)?;
        self.identity = Some(identity.into());
        Ok(())
    }

    /// Returns the data of the lock's nodes: its own identity, or else that of the client.
    pub(crate) fn identity(&self, context: &Context) -> Arc<str> {
        self.identity.as_ref().unwrap_or(&context.options().identity).clone()
    }
}

/// If `checked` is an error, stores it in `path`, so that a builder method can report an invalid option through every later
/// operation. An earlier error is not overwritten.
pub(crate) fn keep_error<T>(path: &mut Result<T>, checked: Result<()>) {
    if let (Ok(_), Err(error)) = (&*path, checked) {
        *path = Err(error);
    }
}
