//! Runs the caller's functions under locks. The core decides; a binding only calls the function and reports how it ended.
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
//! step 2 (`locked.rs`). docs/shutdown.md states the rules.

mod call;
pub(crate) mod future;
mod locked;
mod run_loop;
pub(crate) mod running;
mod scope;
mod stderr;
mod verdict;

pub use call::Work;
pub(crate) use call::{JobTurn, RELEASE_TIMEOUT};
pub use run_loop::RunLoop;
pub(crate) use run_loop::{Dispatcher, Loops};
pub(crate) use scope::current_owners;
pub use scope::within;
pub(crate) use verdict::{Backoff, Recipe};
pub use verdict::{OnError, Verdict, WorkOutcome};
