//! A hook on each new guard, through which a closing client waits for the locks that are still granted, or refuses them.

use std::sync::OnceLock;

use super::Guard;
use crate::context::{Context, PerClient};
use crate::error::Result;

/// The check for new guards, which the close of a client sets.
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

    /// # Errors
    /// `CLOSED` if the guard must not reach its caller.
    pub(crate) fn check(&self, guard: &Guard) -> Result<()> {
        self.0.get().map_or(Ok(()), |check| check(guard))
    }
}
