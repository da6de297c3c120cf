//! Calls functions that return futures: the part of `run` that is specific to Rust.

use std::any::type_name;
use std::fmt::Debug;
use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::sync::Arc;

use futures_util::stream::{FuturesUnordered, StreamExt};

use super::running::{Function, Kind};
use super::{RunLoop, Verdict, Work, WorkOutcome};
use crate::context::Context;
use crate::error::Error;
use crate::locks::held::hold::Hold;
use crate::locks::held::{HeldNode, HoldState};
use crate::locks::{Guard, unique_owner, within};
use crate::path::name_of;
use crate::session::Loss;

/// A running user function. The function has its own guard on the lock, so the lock stays held if it drops that guard.
pub(crate) struct RunningFunction<F> {
    scope: u64,
    // Declared before `lent`, so that it is dropped first. A guard that the future still owns is then already released when
    // `lent` checks it.
    future: Pin<Box<F>>,
    lent: LentGuard,
}

/// Tracks the guard that was passed to a function. If the function is cancelled after moving that guard to another thread or
/// task, dropping this resigns the lock, which tells that code to stop too.
struct LentGuard {
    context: Arc<Context>,
    hold: Arc<Hold>,
    has_returned: bool,
}

impl Drop for LentGuard {
    fn drop(&mut self) {
        if self.has_returned || self.hold.has_ended() || self.context.runtime().process().check().is_err() {
            return;
        }
        self.hold.attach(Box::new(self.hold.held_node().open_block(&[])));
        self.hold.held_node().resign();
        let mut orphan = Function::new(Kind::Work, &self.hold, unique_owner(), true);
        orphan.thread = None;
        self.hold.attach(Box::new(orphan.register(&self.context)));
    }
}

/// Attached to the guard that a function was given. Once the function drops that guard, it cannot check the lock, so a lapse
/// cancels it.
struct CancelAtLapse(Arc<HeldNode>);

impl Drop for CancelAtLapse {
    fn drop(&mut self) {
        self.0.set_cancellable();
    }
}

impl<F: Future> RunningFunction<F> {
    /// Calls `function`, unless the lock is lost.
    pub(crate) fn new(
        guard: &Guard,
        scope: u64,
        function: impl FnOnce(Guard) -> F,
    ) -> Option<RunningFunction<F>> {
        let guard = guard.share()?;
        let (context, hold) = (guard.context().ok()?.clone(), guard.hold().ok()?.clone());
        hold.attach(Box::new(CancelAtLapse(hold.held_node().clone())));
        let lent = LentGuard { context, hold, has_returned: false };
        Some(RunningFunction { scope, future: Box::pin(within([scope], || function(guard))), lent })
    }

    /// Awaits the function's result. If the lock is lost after the function has dropped its guard, the function cannot notice the
    /// loss, so this cancels it and returns `None`.
    pub(crate) async fn finish(mut self) -> Option<F::Output> {
        let output = self.output().await;
        match output {
            Some(_) => self.lent.has_returned = true,
            None => self.lent.hold.held_node().note_listener_notified(),
        }
        output
    }

    async fn output(&mut self) -> Option<F::Output> {
        let RunningFunction { scope, future, lent: LentGuard { hold, .. } } = self;
        let node = hold.held_node();
        // Don't start polling the function if the lock has been lost since its future was created.
        node.lose_if_uncertain();
        if node.state() != HoldState::Held {
            return None;
        }
        let is_lost_without_guard = async {
            node.ended().await;
            hold.state() == HoldState::Released
        };
        tokio::select! {
            biased;
            output = poll_fn(|cx| within([*scope], || future.as_mut().poll(cx))) => Some(output),
            true = is_lost_without_guard => None,
        }
    }
}

/// Tells the work when the future of its loop is dropped. A panic drops that future too, but is a failure of the function.
struct NoteCancellation<'a>(&'a Work);

impl Drop for NoteCancellation<'_> {
    fn drop(&mut self) {
        if !std::thread::panicking() {
            self.0.note_cancelled();
        }
    }
}

/// Classifies a function's error: `Interrupted` if it contains the `LOCK_LOST` error of this guard, and `Failed` otherwise.
///
/// This searches the error's debug text for the lock's unique node name, which every `LOCK_LOST` message contains. Following
/// `source()` is not possible, because `anyhow::Error` and `Box<dyn Error>` do not implement `Error`. Checking whether the guard
/// is lost is not enough either, because a cleanup may have failed after the loss. [`run`] still checks the guard, so that a
/// wrapper that hides its source does not end the loop.
pub(crate) fn classify<E: Debug>(error: &E, guard: &Guard) -> Option<WorkOutcome> {
    let text = format!("{error:?}");
    if text.contains(name_of(guard.node())) {
        Some(WorkOutcome::Interrupted(text))
    } else {
        Some(WorkOutcome::Failed(text))
    }
}

/// Runs all functions of a loop within this future. `classify` returns `None` for an error that cannot be printed.
pub(crate) async fn run<F, T, E>(
    run_loop: RunLoop,
    mut function: impl FnMut(u32, Guard) -> F,
    classify: fn(&E, &Guard) -> Option<WorkOutcome>,
    mut on_error: impl FnMut(u32, E),
) -> Result<Option<T>, E>
where
    F: Future<Output = Result<T, E>>,
    E: From<Error>,
{
    let (mut next, mut running, mut end) = (run_loop.next(), FuturesUnordered::new(), None);
    loop {
        tokio::select! {
            biased;
            Some(ended) = running.next() => match ended {
                (shard, Verdict::Report, Some(Err(error))) => on_error(shard, error),
                (_, Verdict::Return | Verdict::Raise, result) => end = end.or(result),
                _ => {}
            },
            offer = &mut next, if running.is_empty() || run_loop.is_concurrent() => {
                let (work, guard) = match offer {
                    Ok(Some(offer)) => offer,
                    Err(error) if end.is_none() => return Err(error.into()),
                    _ => return end.transpose(),
                };
                next = run_loop.next();
                let (shard, scope) = (work.shard().unwrap_or(0), unique_owner());
                if work.start(scope)
                    && let Some(called) = RunningFunction::new(&guard, scope, |guard| function(shard, guard))
                {
                    running.push(async move {
                        let finishing = pin!(called.finish());
                        // Declared after `finishing`, so that it is dropped before the function can give up the lock.
                        let _cancellation = NoteCancellation(&work);
                        let result = finishing.await;
                        let outcome = match &result {
                            Some(Err(error)) => classify(error, &guard),
                            _ => Some(WorkOutcome::Returned),
                        };
                        let loss = guard.hold().ok().and_then(|hold| hold.peek_loss());
                        let may_be_loss = loss.is_some_and(|loss| loss != Loss::Resigned)
                            || (outcome.is_none() && work.may_wrap_outage());
                        let outcome =
                            outcome.unwrap_or_else(|| WorkOutcome::Interrupted(type_name::<E>().into()));
                        (shard, work.complete_with(outcome, may_be_loss, |failure| failure.warn()), result)
                    });
                }
            }
        }
    }
}
