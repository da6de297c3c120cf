//! Registers the user code that a binding runs under a plain lock, so that closing the client waits for it.

use super::running::{Function, Kind};
use crate::error::Result;
use crate::locks::{Guard, unique_owner};

impl Guard {
    /// Registers a function that runs under this lock, so that closing the client waits until this guard is released. The
    /// arguments are those of [`OnceRun::start`](crate::OnceRun::start).
    ///
    /// # Errors
    /// `CLOSED` if the client is being closed, and the function must not start; `FORKED`.
    #[doc(hidden)]
    pub fn start_function(&self, owner: u64, can_stop: bool) -> Result<()> {
        self.start(Kind::Locked, owner, can_stop)
    }

    /// Registers a block, such as Python's `with`, so that closing the client waits for it. `entered_by` identifies the block's
    /// thread or task. A close that is called from [`within`](crate::within) that thread or task does not wait.
    ///
    /// # Errors
    /// As for [`start_function`](Guard::start_function).
    #[doc(hidden)]
    pub fn start_block(&self, owner: u64, entered_by: u64) -> Result<()> {
        self.start(Kind::Block(entered_by), owner, true)
    }

    /// Registers a guard that is granted while the client is closing, so that the close waits for its release. Runs before the
    /// caller gets the guard.
    pub(super) fn start_bare(&self) -> Result<()> {
        let hold = self.hold()?;
        let mut code = Function::new(Kind::Bare, hold, unique_owner(), true);
        code.thread = None;
        hold.attach(Box::new(code.register(self.context()?)?));
        Ok(())
    }

    pub(crate) fn start(&self, kind: Kind, owner: u64, can_stop: bool) -> Result<()> {
        let hold = self.hold()?;
        hold.attach(Box::new(Function::new(kind, hold, owner, can_stop).register(self.context()?)?));
        self.open_block(owner, if let Kind::Block(entered_by) = kind { entered_by } else { owner });
        Ok(())
    }
}
