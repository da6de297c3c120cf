//! The result of listing a node's children, shared between callers together with its parsed form.

use std::any::Any;
use std::fmt;
use std::ops::Deref;
use std::sync::{Arc, OnceLock};

use tokio::sync::OnceCell;

use super::fault::Fault;

/// A listing that all its callers share. If each had a copy, a thousand waiters in one queue would store a million names.
pub(crate) type Names = Arc<Listing>;

/// The listing that the waiters of a directory share after a reconnect. It lives for as long as any of them keeps it.
#[derive(Debug, Default)]
pub(crate) struct SharedListing(pub(crate) OnceCell<Result<Names, Fault>>);

/// The names of a node's children.
#[derive(Default)]
pub(crate) struct Listing {
    names: Vec<String>,
    derived: OnceLock<Box<dyn Any + Send + Sync>>,
}

impl Listing {
    pub(crate) fn new(names: Vec<String>) -> Listing {
        Listing { names, derived: OnceLock::new() }
    }

    /// Returns a value computed from the names by `make`, which runs only for the first caller. So a thousand waiters do not each
    /// parse a thousand names.
    pub(crate) fn derived<T: Any + Send + Sync>(&self, make: impl FnOnce(&[String]) -> T) -> &T {
        let derived = self.derived.get_or_init(|| Box::new(make(&self.names)));
        derived.downcast_ref().expect("the callers of a listing make the same of it")
    }
}

impl Deref for Listing {
    type Target = [String];

    fn deref(&self) -> &[String] {
        &self.names
    }
}

impl fmt::Debug for Listing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.names.fmt(f)
    }
}
