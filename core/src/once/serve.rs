//! Implements `serve`, which runs a job on its schedule from within the process.
//!
//! 1. Ask for the turn, without a timeout. While another client runs the job, that waits in the queue of the mutex, and so takes over
//!    if the run fails or its process dies.
//! 2. Offer the turn to the caller (`work/`). A function that returns while it has the lock has succeeded.
//! 3. Sleep until the next scheduled time or period. After a run, ask again sooner, with a back-off, because only the record
//!    shows whether the run counted as a success. An operator's change ends the sleep (`watch.rs`).

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::fmt::Debug;

use parking_lot::Mutex;
use tracing::Instrument;

use super::begin::Call;
use super::watch::JobWatch;
use super::{Once, OnceRun, SkipReason};
use crate::context::{Context, PerClient};
use crate::error::{Error, ErrorCode, Result};
use crate::locks::Guard;
use crate::metrics::labels::Run;
use crate::op::{Deadline, Op};
use crate::path::ZnodePath;
use crate::util::time::{Instant, sleep_until};
use crate::work::running::Running;
use crate::work::{Backoff, Dispatcher, JobTurn, OnError, Recipe, RunLoop, future};

/// The jobs whose `serve` loop was started after the client had closed. The first such start ends without an error, because it
/// may just have raced with the close. A second start fails with `CLOSED`, because code that restarts the loop would otherwise
/// spin forever.
#[derive(Default)]
struct StartsAfterClose(Mutex<BTreeSet<ZnodePath>>);

impl PerClient for StartsAfterClose {
    fn for_client(_: &Context) -> StartsAfterClose {
        StartsAfterClose::default()
    }
}

impl Once {
    /// Runs `job(guard)` for each scheduled time or period, until [`leave`](Once::leave) is called or the client is closed. Call it on
    /// every replica: one of them runs the job, and another takes over if that one fails or dies.
    ///
    /// A new schedule waits for its first time; a new job with a period starts at once. An error of `job` is logged and passed to
    /// `on_error`, and the run is [retried](OnError::Retry) unless it counts [from its start](crate::Counted::Start). Set
    /// [`attempts`](Once::attempts) to limit that. The job must stop when its guard is lost, as for [`run`](Once::run).
    ///
    /// # Errors
    /// Those of [`run_loop`](Once::run_loop); `BAD_DATA`, `NOT_AUTHORIZED`, `QUOTA`. An outage does not end it.
    ///
    /// # Cancel safety
    /// As for [`run`](Once::run), but the cancelled run does not count towards [`attempts`](Once::attempts).
    ///
    /// # Examples
    /// ```no_run
    /// # async fn write_report(guard: zkcoord::Guard) -> zkcoord::Result<()> { Ok(()) }
    /// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// client.once("/jobs/report").schedule("0 2 * * *").attempts(3).serve(write_report, |error| eprintln!("{error}")).await
    /// # }
    /// ```
    pub async fn serve<F, E>(
        &self,
        mut job: impl FnMut(Guard) -> F,
        mut on_error: impl FnMut(E),
    ) -> Result<(), E>
    where
        F: Future<Output = Result<(), E>>,
        E: From<Error> + Debug,
    {
        let run_loop = self.run_loop()?;
        future::run(run_loop, |_, guard| job(guard), future::classify, |_, error| on_error(error))
            .await
            .map(drop)
    }

    /// Starts the loop behind [`serve`](Once::serve). [`RunLoop`] has an example.
    ///
    /// # Errors
    /// `INVALID_ARGUMENT` if the job has neither a schedule nor a period; `CLOSED` from the second call after a close; those of
    /// [`path`](Once::path).
    pub fn run_loop(&self) -> Result<RunLoop> {
        let (nodes, policy) = self.nodes()?;
        if !policy.rule.is_timed() {
            let message =
                "serve: the job needs a schedule or a period (every); use run for a job that runs only once";
            return Err(Error::new(ErrorCode::InvalidArgument, message));
        }
        if let Err(closed) = nodes.context.shared::<Running>().check_open()
            && !nodes.context.shared::<StartsAfterClose>().0.lock().insert(nodes.record.clone())
        {
            return Err(closed);
        }
        nodes.context.shared::<Running>().nest_job();
        let job = self.clone();
        Ok(self.loops.get()?.start(&nodes.context, Recipe::Job, OnError::Retry, |dispatcher| {
            async move { dispatcher.run(Box::pin(job.run_on_schedule(&dispatcher))).await }.in_current_span()
        }))
    }

    /// Ends every [`serve`](Once::serve) of this handle and its clones, or the first one if none has started yet. A run that is under
    /// way keeps its lock, and `serve` returns once it has finished. From now on, [`begin`](Once::begin) and [`run`](Once::run)
    /// without a timeout no longer stand by. Does not wait.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(job: zkcoord::Once, shutdown: impl Future<Output = ()>) {
    /// shutdown.await;
    /// job.leave();
    /// # }
    /// ```
    pub fn leave(&self) {
        if let Ok(loops) = self.loops.get() {
            loops.leave();
        }
    }

    async fn run_on_schedule(&self, dispatcher: &Dispatcher) -> Result<Infallible> {
        let ((nodes, mut policy), mut backoff) = (self.nodes()?, Backoff::default());
        policy.serving_since = Some(Instant::now());
        let mut watch = JobWatch::new(nodes.clone());
        loop {
            let watched = watch.renew().await;
            let mut call = Call::new(self, nodes.clone(), policy, Deadline::Never);
            let turn = match watched {
                Ok(()) => call.turn().await,
                Err(error) => Err(error),
            };
            let (soon, next) = (Instant::now() + Backoff::MIN, call.next_call());
            policy = call.policy;
            let wake = match turn {
                Ok(Ok(run)) => match run.guard().share() {
                    Some(guard) => dispatcher.offer_turn(Box::new(run), guard, &mut backoff).await?.max(soon),
                    None => soon,
                },
                Ok(Err(skip)) if skip.why == SkipReason::Running => soon,
                Ok(Err(skip)) => {
                    if skip.why == SkipReason::Paused {
                        self.instruments.count_run(Run::Paused);
                    }
                    if skip.why != SkipReason::BackingOff {
                        // Use the middle of the sleep, so that a clock error cannot move this past a scheduled time at either end.
                        policy.idle_at = Some(call.asked + next.saturating_duration_since(call.asked) / 2);
                    }
                    backoff = Backoff::default();
                    next
                }
                Err(error) if error.is_outage() => {
                    // Sleep here, because the outage may have left the watches unset. `watch.changed()` below would then return
                    // at once, and the loop would spin.
                    sleep_until(soon).await;
                    soon
                }
                Err(error) => {
                    self.instruments.count_run(Run::Error);
                    return Err(error);
                }
            };
            tokio::select! {
                biased;
                () = sleep_until(wake.min(next)) => {}
                () = watch.changed() => {}
            }
            dispatcher.ready().await;
        }
    }
}

impl JobTurn for OnceRun {
    fn accept(&self) {
        self.deliver();
    }

    fn succeed(&self) -> Op<()> {
        OnceRun::succeed(self)
    }
}
