//! What a waiting attempt tells its recipe about the contenders ahead.

use std::fmt;
use std::sync::Arc;

use crate::error::Result;

/// The standing of an attempt that has other contenders ahead of it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Standing {
    /// The number of waiters ahead, not counting holders. Far back in a queue, it may be an upper bound.
    pub(crate) waiters: usize,
}

/// A callback that runs whenever an attempt learns its standing. If it returns an error, the attempt fails.
#[derive(Clone)]
pub(crate) struct OnStanding(Arc<dyn Fn(Standing) -> Result<()> + Send + Sync>);

impl OnStanding {
    pub(crate) fn new(callback: impl Fn(Standing) -> Result<()> + Send + Sync + 'static) -> OnStanding {
        OnStanding(Arc::new(callback))
    }

    pub(crate) fn call(&self, standing: Standing) -> Result<()> {
        (self.0)(standing)
    }
}

impl fmt::Debug for OnStanding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("OnStanding")
    }
}
