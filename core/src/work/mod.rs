//! Runs the caller's functions under locks. The core decides what follows each call; `binding/mod.rs` lists a binding's duties.
//!
//! 1. A recipe acquires a lock, and offers it to the caller as a piece of [`Work`] (`run_loop.rs`).
//! 2. The caller starts the work, unless it is stale by then. The function now counts as running (`running.rs`).
//! 3. If the lock is lost, the function must end within the grace period. An overrun is reported when it happens.
//! 4. The caller reports a [`WorkOutcome`]. The lock is released, and the caller gets a [`Verdict`] (`verdict.rs`).
//! 5. Unless the verdict ends the loop, the recipe acquires the lock again, with a back-off after a failure.
//! 6. A loop that ends gives up its locks, and waits for its functions. Closing the client ends all its loops. A job counts only if
//!    it finishes, so it keeps its lock.
//!
//! `call.rs` has steps 2 to 4 for one function, and `future.rs` is the binding for Rust's futures. Code under a plain lock has only
//! step 2 (`locked.rs`).
//!
//! # The rules of stopping
//! When in doubt, closing the client waits: a needless wait costs one grace period, whereas returning early loses work.
//!
//! 1. While the session is healthy, a lock outlives the code that runs under it, for up to the grace period. If a function calls
//!    `close`, the call returns, and the session ends when the function does. If a block calls it, the close does not wait, and
//!    the block keeps its lock. `bare_guards.rs` has the rule for guards without a block.
//! 2. Running code is told to stop at once, by the loss of its guard. Only a planned stop lets its cleanup finish. Jobs are told
//!    later, and so is code under a plain lock that a job or a loop's function may depend on (`running.rs`).
//! 3. A loop holds or claims only what it can run now. A candidate does not campaign during its error handler, and another worker
//!    serves a shard whose call hangs.
//! 4. An outage ends no loop, and neither a stop nor an exit crashes one. An error is attributed to an outage if the lease has ended, or
//!    if an unanswered call is among its causes.
//! 5. No failure is silent: it reaches the caller, the error handler or stderr, and a back-off follows. Exceeding `max_hold` is a
//!    failure. A planned hand-over prints nothing.
//! 6. The caller's timeout wins, and no call waits for something that can no longer matter.
//! 7. A job is recorded only while it holds its lock, and only if no loss may have made it stop early (`locks/held/lapse.rs`).

pub(crate) mod bare_guards;
mod call;
pub(crate) mod future;
mod locked;
mod run_loop;
pub(crate) mod running;
mod verdict;

pub(crate) use call::JobTurn;
pub use call::Work;
pub use run_loop::RunLoop;
pub(crate) use run_loop::{Dispatcher, Loops};
pub(crate) use verdict::{Backoff, Recipe};
pub use verdict::{OnError, Verdict, WorkOutcome};
