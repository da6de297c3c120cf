//! A hook that runs on each new guard. A closing client uses it either to wait for a lock that is granted during the close, or to
//! refuse the grant.

use std::sync::OnceLock;

use super::Guard;
use crate::context::{Context, PerClient};
use crate::error::Result;

/// The check that each new guard must pass. It is unset until the client starts to close.
#[derive(Debug, Default)]
pub(crate) struct Admission(OnceLock<fn(&Guard) -> Result<()>>);

impl PerClient for Admission {
    fn for_client(_: &Context) -> Admission {
        Admission::default()
    }
}

impl Admission {
    pub(crate) fn require(&self, check: fn(&Guard) -> Result<()>) {
        self.0.get_or_init(|| check);
    }

    /// Runs the check, if one is set. Fails with `CLOSED` if the guard must not be handed to its caller.
    pub(crate) fn check(&self, guard: &Guard) -> Result<()> {
        self.0.get().map_or(Ok(()), |check| check(guard))
    }
}
