//! The contract between the core and its bindings: the items that are hidden from Rust's users, and the order of their calls.
//!
//! The core decides when a lock is lost, how long its node stays, and what a close waits for. But it cannot see the program's
//! code. So a binding must tell it which code runs under a guard, and which code makes a call. ARCHITECTURE.md explains lapses,
//! retained nodes and grace periods under "The life of a disconnect".
//!
//! # The life of a block
//! A *block* is the code under one guard, such as the body of a `with` statement. A *scope id* identifies a block or a call of a
//! function. Tasks and threads have ids too, which can make them the *owner* of a lock.
//! Take ids from `unique_owner` and `thread_owner`, or count them below 2^63. Never reuse one.
//!
//! 1. **Acquire.** Pass the id of the calling task or thread to `owned_by` for a reentrant mutex, and to `asked_by` for other locks.
//!    Give a read/write lock an owner only where the program asks for one, as by a block of that lock.
//!    If the caller gives up, drop or cancel the `Op`, and release any guard that you have taken from it.
//!    Re-entering a plain mutex with `asked_by` waits for itself, unless it was lost in a lapse: a bare guard then yields, and a
//!    block gives `WOULD_DEADLOCK` (`locks/held/retention.rs`).
//! 2. **Start.** If the program had the guard before the block, `check` it first. Make a new id for the block, and call
//!    `within(enclosing, || guard.start_block(id, entered_by))` once, on the thread that runs it. `enclosing` has the ids of the
//!    blocks and functions around it, and `entered_by` is its task or thread. If that fails, release the guard and raise the error
//!    without running the block. Otherwise the core counts the block as running until the guard is released.
//!    Entering a started guard again only checks it, and the first exit releases it. A construct with no hook for its start, such as
//!    JavaScript's `await using`, skips this step, and its guard stays *bare*. Call `note_scoped` for it.
//! 3. **Run.** Keep the guard alive, and keep the id in a context that child tasks inherit. `within` lasts only for its closure, so
//!    wrap each call that needs it. For an `Op`, wrap the call that creates it.
//! 4. **Check.** A failed check (`check`, `is_held`, `loss`, `lease_remaining`) tells the program of the loss, and turns a lapse into
//!    one. So for your own purposes, such as printing a guard, use `peek_held` and `peek_loss`.
//! 5. **Listen.** Call `on_lost` or `lost` only if the program asks, for the same reason. `relay_loss` reports a loss without these
//!    effects. Callbacks run on the core's threads, and must not make waiting calls. If you pass the loss to an event loop, take a
//!    `loss_handler` when the program begins to listen, and drop it once its callback has returned or the guard is released.
//!    If a listener can outlive the code that it would stop, call `disregard_listeners` before step 6.
//!    The core never interrupts a block. If you cancel one, wait for `until_cancellation`, let its cleanup finish while
//!    `is_handing_over`, but no longer than `grace`, and raise the loss even if the block returns.
//! 6. **End.** However the block ends, even by a signal, remove its id from the context and start `release`. The lock's node stays
//!    until then. Wait 2 s at most and ignore a `TIMEOUT`, since the release goes on in the background. Ignore `FORKED` too. Raise
//!    `LOCK_LOST`, but let no error of the release hide the block's own.
//!
//! Garbage collection must not release a guard that the program has received, because its code may still be running.
//!
//! | in step 2, call | for | a close from elsewhere | a close from inside |
//! | --- | --- | --- | --- |
//! | `start_block` | a block, or a callback that stands for one | reports a loss, and waits for the grace period at most | by `entered_by`: does not wait; the node stays until the block ends |
//! | `start_function` | a decorated function, which gets no guard | the same, but reports the loss only if it `can_stop` | returns; the session ends with the function |
//!
//! # Origins
//! `zkcoord why` shows where a hold comes from. Call `Origin::announce` just before an acquire, a job or a block starts, on that thread,
//! and `note_dropped` if garbage collection finds a guard that was not released.
//!
//! # Loops and jobs
//! For a leader, a shard or a served job, `RunLoop::next` is step 1, `Work::start` step 2, and `Work::complete` step 6. Create the loop
//! `within` the enclosing ids, and do as each `Verdict` says (`work/mod.rs`). **Describe a failure with the unchanged messages of all
//! its causes**, because the core recognizes an outage by searching that text for its own errors (`runtime/outage_errors.rs`). If your
//! language's log can carry an exception, call `complete_unlogged` instead, and log its line as an error.
//!
//! For a single run of a job, step 1 is `begin`, also `within` the enclosing ids, and step 2 is `OnceRun::start`. It ends with `succeed`,
//! or with a release if it has failed. If a signal has stopped it, call `note_planned_stop` before the release.
//!
//! # Closing and exiting
//! While a job, leader or shard runs, a close delays the loss of plain locks, by up to two thirds of the grace period, or longer if they
//! are nested in that work (`work/running.rs`). A block can still start if it is nested in running code, or if work runs that has not
//! been interrupted. Otherwise step 2 fails with `CLOSED`. If any uncaught error ends the process, as in Node, track the pending closes.
//! Delay each `CLOSED` until they finish or the caller gives up, unless the caller is nested in running code.
//!
//! A bare guard keeps its lock unless its acquirer has ended, or is the closer (`locks/held/acquirer.rs`). The core knows threads,
//! tokio's tasks and the innermost id of `within`. For tasks of your own, call `name_acquirer` on each new guard.
//!
//! Call `close` `within` the ids of the current task and of all enclosing code, inherited or not, or it may wait for its own caller.
//! Use `close_as` to add what the core cannot see, such as that the caller is a signal handler ([`Closer`]).
//! The core closes all clients at the end of the process. If your
//! runtime ends earlier, call `close_at_exit` then, after [`drain_at_exit`] if it must keep running during the wait. If an uncaught
//! error in another thread would abort the exit, pass each error's code to [`hold_back_at_exit`] before you raise it.
//!
//! # The items
//! All hidden methods are in this folder, and the core calls none of them. Elsewhere, `ranges` and `defaults` describe arguments, and
//! `callback::ThreadHooks` wraps the core's threads if it is installed before the first one starts.

mod calls;
mod command_line;
mod guard;
mod why;

#[cfg(feature = "testing")]
pub use crate::client::expiry::before_expiry;
pub use crate::client::{drain_at_exit, hold_back_at_exit, shutdown_as};
pub use crate::locks::LossHandler;
pub use crate::locks::held::acquirer::Closer;
pub use crate::locks::why::Origin;
pub use crate::util::stderr::rely_on_log;
