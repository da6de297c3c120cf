//! One pending operation: the foundation of the API in every language.

mod acquire_options;
mod answer;
mod canceller;
pub(crate) mod deadline;
mod outcome;
mod report;
mod timed;
mod tracker;

use std::fmt;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker, ready};
use std::time::Duration;

use futures_util::FutureExt;

use crate::error::{Error, Result};
use crate::metrics::Instruments;
use crate::runtime::{ProcessBound, Runtime, callback};
use crate::util::time::Instant;

pub use acquire_options::AcquireOptions;
pub(crate) use acquire_options::{AcquireCall, CallOptions};
pub(crate) use answer::{Answer, answered, spawned};
use answer::{Recipe, spawned_boxed};
pub use canceller::Canceller;
pub(crate) use deadline::{Deadline, Retry};
use outcome::ObserverFn;
pub use outcome::Outcome;
use report::report;
use tracker::Tracked;
pub(crate) use tracker::{SuccessHook, Tracker};

/// A pending operation. Await it on any executor, [`wait`](Op::wait) for it on a thread, or
/// [pass a callback](Op::on_done).
///
/// An operation starts when it is first awaited or waited for, and its [`timeout`](Op::timeout) counts from then.
///
/// # Cancel safety
/// Dropping an operation cancels it and cleans up in the background: a contender leaves the queue, and a lock that is
/// granted at that moment is released. A write that was already sent may be applied or not.
///
/// # Examples
/// ```no_run
/// # use std::time::Duration;
/// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
/// let mutex = client.mutex("/locks/report");
/// let guard = mutex.acquire().timeout(Duration::from_secs(5)).await?;   // on any executor
/// guard.release().wait()?;                                              // or on a plain thread
/// # Ok(()) }
/// ```
#[must_use = "an operation does nothing unless it is awaited or waited for"]
pub struct Op<T> {
    runtime: Option<Runtime>,
    timeout: Option<Duration>,
    stage: Stage<T>,
    observer: Option<Observer<T>>,
    count: Option<(Arc<Instruments>, Count<T>)>,
    tracked: Option<Tracked<T>>,
}

/// Counts an outcome in the metrics.
type Count<T> = fn(&Instruments, &Result<T>);

/// A callback that sees an outcome when the caller takes it.
struct Observer<T> {
    started: Option<Instant>,
    callback: ObserverFn<T>,
}

type Start<T> = Box<dyn FnOnce(Deadline, CallOptions) -> Result<Work<T>> + Send>;

/// Where an operation's future is polled.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum PollSite {
    /// In a task of its own.
    OwnTask,
    /// Inline, when the `Op` itself is polled. This is used if the `Op` will be polled by a task of our runtime anyway.
    Inline,
}

/// The work that an operation waits for.
enum Work<T> {
    Recipe(Recipe<T>),
    Answer(Answer<T>),
}

enum Stage<T> {
    Ready(Start<T>),
    Running(ProcessBound<Work<T>>),
    Failed(Error),
    Done,
}

impl<T: Send + 'static> Op<T> {
    /// Returns an operation that runs `recipe` as a task of the runtime. Cancelling drops the recipe's future there.
    pub(crate) fn new<R, F>(runtime: &Runtime, recipe: R) -> Op<T>
    where
        R: FnOnce(Deadline) -> F + Send + 'static,
        F: Future<Output = Result<T>> + Send + 'static,
    {
        Op::with_options(runtime, move |deadline, _| recipe(deadline))
    }

    /// Returns an operation as [`new`](Op::new) does, whose recipe also gets the options of an acquire.
    pub(crate) fn with_options<R, F>(runtime: &Runtime, recipe: R) -> Op<T>
    where
        R: FnOnce(Deadline, CallOptions) -> F + Send + 'static,
        F: Future<Output = Result<T>> + Send + 'static,
    {
        Op::ready(runtime, move |deadline, options| Ok(Work::Recipe(Box::pin(recipe(deadline, options)))))
    }

    /// Returns an operation that needs no task of its own. When the operation starts, it calls `start` and waits on the
    /// returned receiver.
    pub(crate) fn starting(
        runtime: &Runtime,
        start: impl FnOnce(Deadline) -> Result<Answer<T>> + Send + 'static,
    ) -> Op<T> {
        Op::starting_with_options(runtime, move |deadline, _| start(deadline))
    }

    /// Returns an operation as [`starting`](Op::starting) does, whose `start` also gets the options of an acquire.
    pub(crate) fn starting_with_options(
        runtime: &Runtime,
        start: impl FnOnce(Deadline, CallOptions) -> Result<Answer<T>> + Send + 'static,
    ) -> Op<T> {
        Op::ready(runtime, move |deadline, options| start(deadline, options).map(Work::Answer))
    }

    fn ready(
        runtime: &Runtime,
        start: impl FnOnce(Deadline, CallOptions) -> Result<Work<T>> + Send + 'static,
    ) -> Op<T> {
        let stage = Stage::Ready(Box::new(start));
        Op {
            runtime: Some(runtime.clone()),
            timeout: None,
            stage,
            observer: None,
            count: None,
            tracked: None,
        }
    }

    /// Returns an operation that fails with `error`.
    pub(crate) fn failed(error: Error) -> Op<T> {
        Op {
            runtime: None,
            timeout: None,
            stage: Stage::Failed(error),
            observer: None,
            count: None,
            tracked: None,
        }
    }

    /// Returns the operation made by `make`, or one that fails with its error.
    pub(crate) fn attempt(make: impl FnOnce() -> Result<Op<T>>) -> Op<T> {
        make().unwrap_or_else(Op::failed)
    }

    /// Passes these options to the recipe, unless other options are set later.
    pub(crate) fn given(mut self, options: CallOptions) -> Op<T> {
        self.stage = match self.stage {
            Stage::Ready(start) if options.is_some() => {
                Stage::Ready(Box::new(move |deadline, later| start(deadline, later.or(options))))
            }
            stage => stage,
        };
        self
    }

    /// Calls `callback` with the outcome, and the time since the start, at the moment when the caller takes the outcome. It is
    /// not called for an operation that is dropped.
    pub(crate) fn observed(mut self, callback: impl FnOnce(&Result<T>, Duration) + Send + 'static) -> Op<T> {
        self.observer = Some(Observer { started: None, callback: Box::new(callback) });
        self
    }

    /// Counts the outcome in the metrics, unless the operation is dropped first. Unlike an observer, this neither allocates nor
    /// reads the clock.
    pub(crate) fn counted(mut self, instruments: &Arc<Instruments>, count: Count<T>) -> Op<T> {
        self.count = Some((instruments.clone(), count));
        self
    }

    /// Limits the operation to `timeout`, counted from its start, also while no server can be reached. Zero tries once.
    /// Without a timeout the operation waits forever. It has no effect on an operation that has been started.
    ///
    /// # Examples
    /// ```no_run
    /// # use std::time::Duration;
    /// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// let guard = client.mutex("/locks/report").acquire().timeout(Duration::from_secs(5)).await?;
    /// # Ok(()) }
    /// ```
    pub fn timeout(mut self, timeout: Duration) -> Op<T> {
        self.timeout = Some(timeout);
        self
    }

    /// Sets the timeout to the time left until `deadline`, for an operation that is part of another call.
    pub(crate) fn until(mut self, deadline: Deadline) -> Op<T> {
        self.timeout = deadline.remaining();
        self
    }

    /// Returns an operation that runs this one within its own timeout, and passes the value and its options to `then`.
    pub(crate) fn and_then<U: Send + 'static>(
        self,
        then: impl FnOnce(T, CallOptions) -> Result<U> + Send + 'static,
    ) -> Op<U> {
        Op::attempt(|| {
            let op = self.checked()?;
            let runtime = op.runtime.clone().ok_or_else(reused_error)?;
            Ok(Op::with_options(&runtime, |deadline, options| async move {
                then(op.until(deadline).await?, options)
            }))
        })
    }

    /// Starts the operation, unless that has been done.
    fn start(&mut self, site: PollSite) {
        self.start_as(site, false);
    }

    /// `is_blocking` tells whether the calling thread waits for the operation.
    fn start_as(&mut self, site: PollSite, is_blocking: bool) {
        self.stage = match std::mem::replace(&mut self.stage, Stage::Done) {
            Stage::Ready(start) => {
                if let Some(observer) = &mut self.observer {
                    observer.started = Some(Instant::now());
                }
                match start_deadline(self.runtime.as_ref(), self.timeout)
                    .inspect(|deadline| self.start_tracker(*deadline, is_blocking))
                    .and_then(|deadline| start(deadline, None))
                {
                    Ok(work) => Stage::Running(ProcessBound::new(self.spawn_if_needed(work, site))),
                    Err(error) => Stage::Failed(error),
                }
            }
            started => started,
        };
    }

    /// Spawns a recipe if it is to run in its own task.
    fn spawn_if_needed(&self, work: Work<T>, site: PollSite) -> Work<T> {
        match (work, site, &self.runtime) {
            (Work::Recipe(recipe), PollSite::OwnTask, Some(runtime)) => {
                Work::Answer(spawned_boxed(runtime, recipe))
            }
            (work, ..) => work,
        }
    }

    fn poll_result(&mut self, cx: &mut Context<'_>) -> Poll<Result<T>> {
        self.poll_outcome(cx).map(Outcome::take)
    }

    fn poll_outcome(&mut self, cx: &mut Context<'_>) -> Poll<Outcome<T>> {
        self.start(PollSite::OwnTask);
        if let Stage::Running(work) = &mut self.stage {
            let outcome = match work.get_mut() {
                Ok(Work::Recipe(recipe)) => ready!(recipe.as_mut().poll(cx)),
                Ok(Work::Answer(answer)) => {
                    ready!(answer.poll_unpin(cx)).unwrap_or_else(|_| Err(lost_task_error()))
                }
                Err(forked) => Err(forked),
            };
            self.stage = Stage::Done;
            return Poll::Ready(self.finish(outcome));
        }
        let outcome = match std::mem::replace(&mut self.stage, Stage::Done) {
            Stage::Failed(error) => Err(error),
            _ => Err(reused_error()),
        };
        Poll::Ready(self.finish(outcome))
    }

    fn finish(&mut self, outcome: Result<T>) -> Outcome<T> {
        let outcome = outcome.map_err(|error| error.during(self.runtime.as_ref().and_then(Runtime::outage)));
        if let (Err(error), Some(runtime)) = (&outcome, &self.runtime)
            && error.is_outage()
        {
            runtime.note_outage_error(error);
        }
        if let Some((Tracker::Running(hook), value_of)) = self.tracked.take()
            && let Some(value) = outcome.as_ref().ok().and_then(value_of)
        {
            hook.succeed(value);
        }
        if let Some((instruments, count)) = self.count.take() {
            count(&instruments, &outcome);
        }
        let observer = self.observer.take();
        let observer =
            observer.and_then(|Observer { started, callback }| Some((callback, started?.elapsed())));
        Outcome { outcome, observer }
    }

    /// Blocks the current thread until the operation is done.
    ///
    /// # Errors
    /// Those of the operation, and `WOULD_DEADLOCK` on a thread that runs zkcoord's callbacks.
    ///
    /// # Examples
    /// ```no_run
    /// # fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// let guard = client.mutex("/locks/report").acquire().wait()?;
    /// # Ok(()) }
    /// ```
    pub fn wait(mut self) -> Result<T> {
        callback::check_may_wait()?;
        self.wait_until(None).unwrap_or_else(|| Err(lost_task_error()))
    }

    /// Blocks the current thread for at most `slice`. Returns `None` if the operation is still pending. It is meant for
    /// callers that have other work in between, such as handling signals.
    ///
    /// # Examples
    /// ```no_run
    /// # use std::time::Duration;
    /// # fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// let mut acquiring = client.mutex("/locks/report").acquire();
    /// let guard = loop {
    ///     match acquiring.wait_for(Duration::from_millis(100)) {
    ///         Some(outcome) => break outcome?,
    ///         None => println!("still waiting"),
    ///     }
    /// };
    /// # Ok(()) }
    /// ```
    pub fn wait_for(&mut self, slice: Duration) -> Option<Result<T>> {
        if let Err(error) = callback::check_may_wait() {
            return Some(Err(error));
        }
        self.wait_anywhere(slice)
    }

    /// Like [`wait_for`](Op::wait_for), but also allowed on threads that forbid waiting, because exit handlers can run on any
    /// thread.
    pub(crate) fn wait_anywhere(&mut self, slice: Duration) -> Option<Result<T>> {
        self.wait_until(Instant::now().checked_add(slice))
    }

    fn wait_until(&mut self, until: Option<Instant>) -> Option<Result<T>> {
        self.start_as(PollSite::OwnTask, true);
        // Poll once before blocking, because many operations complete at once.
        if let Poll::Ready(outcome) = self.poll_result(&mut Context::from_waker(Waker::noop())) {
            return Some(outcome);
        }
        let runtime = self.runtime.clone()?;
        let mut outcome = None;
        runtime.wait_until(until, &mut |cx| self.poll_result(cx).map(|taken| outcome = Some(taken)));
        outcome
    }

    /// Returns the operation, unless it is known to fail before it starts: because of an invalid argument, or in a child of
    /// fork().
    ///
    /// # Errors
    /// Those of the operation.
    ///
    /// # Examples
    /// ```no_run
    /// # fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// let mut acquiring = client.mutex("no slash").acquire().checked()?; // INVALID_ARGUMENT
    /// # Ok(()) }
    /// ```
    pub fn checked(self) -> Result<Op<T>> {
        match &self.stage {
            Stage::Failed(error) => Err(error.clone()),
            _ => start_deadline(self.runtime.as_ref(), None).map(|_deadline| self),
        }
    }

    /// Returns whether only a task of our runtime may poll the started operation.
    fn needs_task(&self) -> bool {
        matches!(&self.stage, Stage::Running(work) if matches!(work.get(), Ok(Work::Recipe(_))))
    }

    /// Starts the operation, and polls it once unless it needs a task.
    pub(crate) fn outcome_now(&mut self) -> Option<Outcome<T>> {
        self.start(PollSite::Inline);
        if self.needs_task() {
            return None;
        }
        match self.poll_outcome(&mut Context::from_waker(Waker::noop())) {
            Poll::Ready(outcome) => Some(outcome),
            Poll::Pending => None,
        }
    }

    /// Starts the operation and calls `done` with its outcome: exactly once, never inside this call, on the runtime's thread.
    /// `done` must not block there; [`callback::dispatch`] can run code that does.
    ///
    /// # Examples
    /// ```no_run
    /// # fn example(client: zkcoord::Client) {
    /// client.counter("/counters/runs").add(1).on_done(|outcome| println!("{outcome:?}"));
    /// # }
    /// ```
    pub fn on_done(self, done: impl FnOnce(Result<T>) + Send + 'static) -> Canceller {
        self.on_outcome(move |outcome| done(outcome.take()))
    }

    /// Starts the operation as [`on_done`](Op::on_done) does, with a canceller that exists before `done` can be called.
    ///
    /// # Examples
    /// ```no_run
    /// # fn example(client: zkcoord::Client) {
    /// let canceller = zkcoord::Canceller::new();
    /// let adding = client.counter("/counters/runs").add(1);
    /// adding.on_done_unless(&canceller, |outcome| println!("{outcome:?}"));
    /// # }
    /// ```
    pub fn on_done_unless(self, canceller: &Canceller, done: impl FnOnce(Result<T>) + Send + 'static) {
        self.on_outcome_unless(canceller, move |outcome| done(outcome.take()));
    }

    /// Starts the operation as [`on_done`](Op::on_done) does, for callers that pass the outcome on to a receiver that may be
    /// gone by then. An outcome that is dropped before it is taken counts as never received.
    ///
    /// # Examples
    /// ```no_run
    /// # fn example(client: zkcoord::Client, results: std::sync::mpsc::Sender<zkcoord::Outcome<zkcoord::Guard>>) {
    /// // If the receiver is gone, the outcome is dropped, and a lock in it is released.
    /// client.mutex("/locks/report").acquire().on_outcome(move |outcome| drop(results.send(outcome)));
    /// # }
    /// ```
    pub fn on_outcome(self, done: impl FnOnce(Outcome<T>) + Send + 'static) -> Canceller {
        let canceller = Canceller::new();
        self.on_outcome_unless(&canceller, done);
        canceller
    }

    fn on_outcome_unless(mut self, canceller: &Canceller, done: impl FnOnce(Outcome<T>) + Send + 'static) {
        self.start(PollSite::Inline);
        report(self, canceller, done);
    }
}

impl<T: Send + 'static> Future for Op<T> {
    type Output = Result<T>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Result<T>> {
        self.poll_result(cx)
    }
}

// An `Op` is `Unpin` at every stage, because it holds only a channel's receiver or a boxed future or closure.
impl<T> Unpin for Op<T> {}

impl<T> fmt::Debug for Op<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let stage = match self.stage {
            Stage::Ready(_) => "ready",
            Stage::Running(_) => "running",
            Stage::Failed(_) | Stage::Done => "done",
        };
        f.debug_struct("Op").field("stage", &stage).field("timeout", &self.timeout).finish_non_exhaustive()
    }
}

/// Returns the deadline of an operation that starts now, or an error in a child of fork().
fn start_deadline(runtime: Option<&Runtime>, timeout: Option<Duration>) -> Result<Deadline> {
    if let Some(runtime) = runtime {
        runtime.process().check()?;
    }
    Ok(Deadline::after(timeout))
}

#[cold]
fn reused_error() -> Error {
    Error::internal("an operation was used again after its end")
}

#[cold]
fn lost_task_error() -> Error {
    Error::internal("the operation's task ended without an answer")
}

#[cfg(test)]
mod tests;
