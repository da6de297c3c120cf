//! The loop behind `run`. The caller takes work from a [`RunLoop`], and the recipe's task supplies it through a [`Dispatcher`]
//! (steps 1, 5 and 6 of the [overview](super)).

use std::convert::Infallible;
use std::fmt;
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use tokio::sync::{Mutex, mpsc, oneshot, watch};

use super::call::{Call, Control, JobTurn, Work};
use super::running::{ClosedDelay, Running};
use super::verdict::{Backoff, OnError, Recipe};
use crate::context::Context;
use crate::error::{Error, ErrorCode, Result};
use crate::locks::Guard;
use crate::locks::held::acquirer::Acquirer;
use crate::locks::held::hold::{Attachment, Hold};
use crate::op::Op;
use crate::runtime::{ProcessBound, Runtime, guarded};
use crate::util::time::Instant;

/// The loop behind [`Election::run`](crate::Election::run), [`Shards::run`](crate::Shards::run) and
/// [`Once::serve`](crate::Once::serve), for programs that call their functions themselves, for example on threads. It leaves when it is dropped.
///
/// # Examples
/// ```no_run
/// use zkcoord::{OnError, WorkOutcome};
///
/// # fn lead(_: &zkcoord::Guard) -> std::io::Result<()> { Ok(()) }
/// # fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
/// let candidacy = client.election("/leader").run_loop(OnError::Retry)?;
/// while let Some((work, guard)) = candidacy.next().wait()? {
///     if work.start(zkcoord::thread_owner()) {
///         work.complete(match lead(&guard) {
///             Ok(()) => WorkOutcome::Returned,
///             Err(error) => WorkOutcome::Failed(error.to_string()),
///         });
///     }
/// }
/// # Ok(()) }
/// ```
#[must_use = "a loop that is dropped leaves"]
pub struct RunLoop {
    runtime: Runtime,
    state: ProcessBound<Arc<State>>,
}

/// The state that a loop shares with its task.
struct State {
    control: Arc<Control>,
    /// The work that the recipe's task has offered to the caller. The channel closes when that task ends.
    offers: Mutex<mpsc::UnboundedReceiver<(Work, Guard)>>,
    /// `false` from when the caller takes a piece of work until it asks for the next.
    is_ready: watch::Sender<bool>,
    /// The result of the recipe's task. It is set before `offers` closes, and stays unset if the task panics.
    end: OnceLock<Result<()>>,
}

impl RunLoop {
    /// Waits for the next piece of work, and returns it with the guard for its function. Returns `None` once the loop has ended and
    /// all work that was started is complete.
    ///
    /// # Errors
    /// `TIMEOUT` if nothing comes before the deadline. Any other error takes the place of `None`: `CLOSED` if closing the client
    /// ended an election or shards that had not left, and the errors of [`Election::campaign`](crate::Election::campaign) or
    /// [`ShardWorker::next`](crate::ShardWorker::next).
    ///
    /// # Cancel safety
    /// Safe: work that a cancelled call did not deliver is offered again.
    pub fn next(&self) -> Op<Option<(Work, Guard)>> {
        self.next_as(|offer| offer)
    }

    pub(crate) fn next_as<T: Send + 'static>(&self, convert: fn((Work, Guard)) -> T) -> Op<Option<T>> {
        Op::attempt(|| {
            let (state, acquirer) = (self.state.get()?.clone(), Acquirer::current());
            Ok(Op::new(&self.runtime, move |deadline| async move {
                let next = deadline.with_timeout_if_once(Duration::ZERO).run(state.next()).await;
                let message = match state.control.recipe {
                    Recipe::Election => "timed out waiting to lead",
                    Recipe::Shards => "timed out waiting for another shard",
                    Recipe::Job => "timed out waiting for the next run",
                };
                let next = next.ok_or_else(|| Error::new(ErrorCode::Timeout, message))??;
                Ok(next.inspect(|(_, guard)| guard.set_acquirer(Some(acquirer))).map(convert))
            }))
        })
    }

    /// Returns whether the loop offers further work while a function runs.
    pub(super) fn is_concurrent(&self) -> bool {
        self.state.get().is_ok_and(|state| state.control.recipe == Recipe::Shards)
    }

    /// Returns the next piece of work if one is ready. Does not wait.
    pub fn try_next(&self) -> Option<(Work, Guard)> {
        self.state.get().ok()?.try_next().inspect(|(_, guard)| guard.set_acquirer(Some(Acquirer::current())))
    }

    /// Ends the loop, in the background: no further work starts, and the guards are lost with
    /// [`Loss::Resigned`](crate::Loss::Resigned), except that of a running job. May be called again.
    pub fn leave(&self) {
        if let Ok(state) = self.state.get() {
            state.control.leave();
        }
    }
}

impl Drop for RunLoop {
    fn drop(&mut self) {
        self.leave();
    }
}

impl fmt::Debug for RunLoop {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RunLoop").finish_non_exhaustive()
    }
}

impl State {
    async fn next(&self) -> Result<Option<(Work, Guard)>> {
        let mut offers = self.offers.lock().await;
        self.is_ready.send_replace(true);
        while let Some((work, guard)) = offers.recv().await {
            if guard.is_held() {
                self.is_ready.send_replace(false);
                return Ok(Some((work, guard)));
            }
        }
        self.control.active.closed().await;
        let panicked = || Err(Error::internal("the task of a run loop panicked"));
        // Don't report `CLOSED` as an error for a job's loop, which has no result to return, or for a loop that was told to leave
        // anyway.
        let expects_end = self.control.recipe == Recipe::Job || *self.control.is_leaving.borrow();
        match self.end.get().cloned().unwrap_or_else(panicked) {
            Err(error) if error.code() == ErrorCode::Closed && expects_end => Ok(None),
            end => end.map(|()| None),
        }
    }

    fn try_next(&self) -> Option<(Work, Guard)> {
        let mut offers = self.offers.try_lock().ok()?;
        let offer = offers.try_recv().ok();
        self.is_ready.send_replace(offer.is_none());
        offer
    }
}

/// The loops of a handle and its clones.
#[derive(Debug, Default)]
pub(crate) struct Loops {
    /// The loops that have been started. Ended loops are pruned only when a new one is added, so this is empty only before the
    /// first.
    started: parking_lot::Mutex<Vec<Weak<Control>>>,
    has_left: watch::Sender<bool>,
}

impl Loops {
    /// Starts a loop, with the task that `task` returns.
    pub(crate) fn start<F>(
        &self,
        context: &Arc<Context>,
        recipe: Recipe,
        on_error: OnError,
        task: impl FnOnce(Dispatcher) -> F,
    ) -> RunLoop
    where
        F: Future<Output = Result<()>> + Send + 'static,
    {
        let (is_leaving, active) = Default::default();
        let control = Arc::new(Control { recipe, on_error, is_leaving, active });
        self.add(&control);
        let (offers, receiver) = mpsc::unbounded_channel();
        let is_ready = watch::Sender::new(true);
        let state = Arc::new(State { control, offers: receiver.into(), is_ready, end: OnceLock::new() });
        let dispatcher = Dispatcher { context: context.clone(), state: state.clone(), offers };
        let (task, delay) = (task(dispatcher.clone()), ClosedDelay::new(context));
        let task = async move {
            let end = task.await;
            delay.wait(end.as_ref().err()).await;
            drop(dispatcher.state.end.set(end));
            // Close the `offers` channel only now, so that the caller finds the result in `end` when it wakes up.
            drop(dispatcher);
        };
        // A panic needs no handler: it drops the locks and the channel, which wakes the caller.
        context.spawn(guarded(Box::pin(task), Box::new(|| ())));
        RunLoop { runtime: context.runtime().clone(), state: ProcessBound::new(state) }
    }

    fn add(&self, control: &Arc<Control>) {
        let mut started = self.started.lock();
        if *self.has_left.borrow() && started.is_empty() {
            control.leave();
        }
        started.retain(|other| other.strong_count() > 0);
        started.push(Arc::downgrade(control));
    }

    /// Ends the loops that have started.
    pub(crate) fn end_current(&self) {
        self.started.lock().iter().filter_map(Weak::upgrade).for_each(|control| control.leave());
    }

    /// Ends all running loops. If none has been started yet, the first one will end at once, because a signal handler may call
    /// this just before `run`.
    pub(crate) fn leave(&self) {
        self.has_left.send_replace(true);
        self.end_current();
    }

    /// Waits until [`leave`](Loops::leave) has been called.
    pub(crate) async fn left(&self) {
        drop(self.has_left.subscribe().wait_for(|has_left| *has_left).await);
    }
}

/// Passes the locks that a recipe acquires to the caller.
#[derive(Clone)]
pub(crate) struct Dispatcher {
    context: Arc<Context>,
    state: Arc<State>,
    offers: mpsc::UnboundedSender<(Work, Guard)>,
}

impl Dispatcher {
    /// Runs a recipe until it fails, the loop leaves, or the client is being closed.
    pub(crate) async fn run(&self, recipe: impl Future<Output = Result<Infallible>>) -> Result<()> {
        let (running, mut is_leaving) =
            (self.context.shared::<Running>(), self.state.control.is_leaving.subscribe());
        let end = tokio::select! {
            biased;
            _ = is_leaving.wait_for(|is_leaving| *is_leaving) => Ok(()),
            () = running.draining() => Err(Error::closed()),
            Err(error) = recipe => Err(error),
        };
        // Drop the offers that the caller has not taken. No function runs under them, so they need no grace period.
        while let Some((_, guard)) = self.state.try_next() {
            guard.set_in_use(false);
        }
        end
    }

    /// Waits until the caller asks for more work. A recipe calls this before it acquires again, so that it does not hold the lock
    /// idle, and block other clients, while the caller's error handler runs.
    pub(crate) async fn ready(&self) {
        drop(self.state.is_ready.subscribe().wait_for(|is_ready| *is_ready).await);
    }

    /// Offers a lock, and waits until its work is complete and the lock is no longer held. Returns the time before which the work
    /// must not be retried. `kept` lives as long as the work. Dropping the future gives the lock up.
    pub(crate) async fn offer(
        &self,
        shard: Option<u32>,
        guard: Guard,
        kept: Attachment,
        backoff: &mut Backoff,
    ) -> Result<Instant> {
        let _owned = ResignOnDrop(guard.hold()?.clone());
        self.dispatch(shard, guard, kept, None, backoff).await
    }

    /// Like [`offer`](Dispatcher::offer), but a job that has started keeps its lock if the future is dropped.
    pub(crate) async fn offer_turn(
        &self,
        turn: Box<dyn JobTurn>,
        guard: Guard,
        backoff: &mut Backoff,
    ) -> Result<Instant> {
        self.dispatch(None, guard, Box::new(()), Some(turn), backoff).await
    }

    async fn dispatch(
        &self,
        shard: Option<u32>,
        guard: Guard,
        kept: Attachment,
        turn: Option<Box<dyn JobTurn>>,
        backoff: &mut Backoff,
    ) -> Result<Instant> {
        let (hold, (has_failed, completed), offered) =
            (guard.hold()?.clone(), oneshot::channel(), Instant::now());
        let (context, control, node) =
            (self.context.clone(), self.state.control.clone(), hold.held_node().clone());
        let outage_errors = context.runtime().outage_errors();
        let call = Call {
            context,
            control,
            hold,
            started: None,
            _kept: kept,
            turn,
            offered,
            outage_errors,
            has_failed,
        };
        drop(self.offers.send((Work::new(shard, call), guard)));
        let has_failed = completed.await.unwrap_or(false);
        node.retention_ended().await;
        Ok(Instant::now() + backoff.after(has_failed, offered.elapsed()))
    }
}

/// Resigns the lock when dropped, so that cancelling [`Dispatcher::offer`] tells the caller's function to stop.
struct ResignOnDrop(Arc<Hold>);

impl Drop for ResignOnDrop {
    fn drop(&mut self) {
        // Keep the node for the grace period, so that the function has time to stop. Do this first, because the check below may
        // turn a lapse that the function has not seen into a loss.
        if self.0.peek_loss().is_none() {
            self.0.keep_after_loss();
        }
        // Check the session first, so that its end is reported as the reason instead of a resignation.
        self.0.held_node().lose_if_uncertain();
        self.0.resign();
    }
}
