//! Calls functions that return futures: the part of `run` that is specific to Rust.

use std::any::type_name;
use std::fmt::Debug;
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;

use futures_util::stream::{FuturesUnordered, StreamExt};

use super::running::{Function, Kind};
use super::{RunLoop, Verdict, WorkOutcome};
use crate::context::Context;
use crate::error::Error;
use crate::locks::held::hold::Hold;
use crate::locks::held::{HeldNode, HoldState};
use crate::locks::{Guard, unique_owner, within};
use crate::path::name_of;
use crate::session::Loss;

/// The future of a function, which has a guard of its own: dropping that guard does not release the lock.
pub(crate) struct Called<F> {
    owner: u64,
    // Dropped first, and with it a guard that the function has kept to itself.
    future: Pin<Box<F>>,
    lent: Lent,
}

/// The guard that a function was given. If the function is dropped, the guard may live on in a thread or task that must stop too.
struct Lent {
    context: Arc<Context>,
    hold: Arc<Hold>,
    has_returned: bool,
}

impl Drop for Lent {
    fn drop(&mut self) {
        if self.has_returned || self.hold.has_ended() || self.context.runtime().process().check().is_err() {
            return;
        }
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

impl<F: Future> Called<F> {
    /// Calls `function`, unless the lock is lost.
    pub(crate) fn new(guard: &Guard, owner: u64, function: impl FnOnce(Guard) -> F) -> Option<Called<F>> {
        let guard = guard.share()?;
        let (context, hold) = (guard.context().ok()?.clone(), guard.hold().ok()?.clone());
        hold.attach(Box::new(CancelAtLapse(hold.held_node().clone())));
        let lent = Lent { context, hold, has_returned: false };
        Some(Called { owner, future: Box::pin(within([owner], || function(guard))), lent })
    }

    /// Awaits the function. One that has dropped its guard cannot learn of a loss, and is dropped then.
    pub(crate) async fn finish(mut self) -> Option<F::Output> {
        let output = self.output().await;
        match output {
            Some(_) => self.lent.has_returned = true,
            None => self.lent.hold.held_node().note_listener_notified(&[]),
        }
        output
    }

    async fn output(&mut self) -> Option<F::Output> {
        let Called { owner, future, lent: Lent { hold, .. } } = self;
        let node = hold.held_node();
        // The lock may have been lost before the first poll.
        node.lose_if_uncertain();
        if node.state() != HoldState::Held {
            return None;
        }
        let is_lost_unheard = async {
            node.ended().await;
            hold.state() == HoldState::Released
        };
        tokio::select! {
            biased;
            output = poll_fn(|cx| within([*owner], || future.as_mut().poll(cx))) => Some(output),
            true = is_lost_unheard => None,
        }
    }
}

/// Returns the outcome of a function that failed with `error`.
///
/// No trait leads from every error type to its source: `anyhow::Error` and `Box<dyn Error>` do not implement `Error`. But wrappers
/// print their source, and each `LOCK_LOST` names its node, which is unique. The guard alone could not tell that error from a
/// failed cleanup. It does keep an opaque wrapper from ending the loop, in [`run`].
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
                let (shard, owner) = (work.shard().unwrap_or(0), unique_owner());
                if work.start(owner)
                    && let Some(called) = Called::new(&guard, owner, |guard| function(shard, guard))
                {
                    running.push(async move {
                        let result = called.finish().await;
                        let outcome = match &result {
                            Some(Err(error)) => classify(error, &guard),
                            _ => Some(WorkOutcome::Returned),
                        };
                        let loss = guard.hold().ok().and_then(|hold| hold.peek_loss());
                        let may_be_loss = loss.is_some_and(|loss| loss != Loss::Resigned)
                            || (outcome.is_none() && work.may_wrap_outage());
                        let outcome =
                            outcome.unwrap_or_else(|| WorkOutcome::Interrupted(type_name::<E>().into()));
                        (shard, work.complete_with(outcome, may_be_loss), result)
                    });
                }
            }
        }
    }
}
