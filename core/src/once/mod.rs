//! One run per period, per time of a schedule, or per key, over all hosts.
//!
//! | file | content |
//! | --- | --- |
//! | `options.rs` | the options of a job |
//! | `begin.rs`, `decide.rs`, `skip.rs` | the algorithm, its steps under the mutex, and the reasons for skipping a run |
//! | `standby.rs`, `queue.rs` | waiting for another client's run, and its requests |
//! | `host_zone.rs`, `shared_path.rs`, `unreported.rs` | mistakes of a caller that would skip or repeat runs in silence |
//! | `new_key.rs` | a shorter way to the first run for a key |
//! | `run.rs`, `ending.rs` | the turn to run the job, and what each end of a run means |
//! | `function.rs`, `serve.rs`, `watch.rs` | running a function as the job, once or on its schedule |
//! | `operator.rs` | pause, resume, trigger and forget |
//! | `status.rs` | the past and the next run |
//! | `policy.rs`, `recurrence.rs`, `schedule.rs`, `expression.rs`, `fields.rs` | when a run is due |
//! | `nodes.rs`, `record_node.rs`, `control_node.rs` | requests without the mutex, writes of the record, writes of the control node |
//! | `record.rs`, `history.rs`, `last_success.rs`, `adoptions.rs`, `control.rs`, `retries.rs`, `key.rs` | what is stored |

mod adoptions;
mod begin;
mod control;
mod control_node;
mod decide;
mod ending;
mod expression;
mod fields;
mod function;
mod history;
mod host_zone;
mod key;
mod last_success;
mod new_key;
mod nodes;
mod operator;
mod options;
mod policy;
#[cfg(any(test, fuzzing))]
pub(crate) mod property;
mod queue;
mod record;
mod record_node;
mod recurrence;
mod retries;
mod run;
mod schedule;
mod serve;
mod shared_path;
mod skip;
mod standby;
mod status;
mod unreported;
mod watch;

use std::sync::Arc;
use std::time::Duration;

use tracing::Instrument;

use crate::context::{Context, SharedContext};
use crate::error::{ErrorCode, Result};
use crate::locks::Mutex;
use crate::locks::acquire::TRY_TIMEOUT_DIVISOR;
use crate::locks::held::acquirer::Acquirer;
use crate::locks::owner::role::Role;
use crate::locks::why::Wanted;
use crate::metrics::labels::Run;
use crate::metrics::{Instruments, Kind};
use crate::op::{Deadline, Op};
use crate::path::ZnodePath;
use crate::runtime::{ProcessBound, callback};
use crate::util::debug::debug_fields;
use crate::util::stderr;
use crate::work::Loops;
use crate::work::running::{ClosedDelay, Running};

use begin::Call;
pub(crate) use control::Control;
use expression::Expression;
pub use expression::schedule_ambiguity;
pub(crate) use key::is_key;
use nodes::Nodes;
pub(crate) use nodes::{ADOPTIONS, CONTROL, HISTORY, LOCK, RECORD, RETRIES, SUCCESS};
pub use options::Counted;
use policy::Policy;
pub(crate) use record::{Progress, Record};
pub use run::OnceRun;
use schedule::Zone;
pub use schedule::scheduled_times;
pub use skip::{Skip, SkipReason};
pub use status::JobStatus;

/// A job that runs at most once per [period](Once::every), per time of a [schedule](Once::schedule), or per [key](Once::key), over all
/// clients. Without any of them it runs once and never again. Made by [`Client::once`](crate::Client::once), without any request.
///
/// Times are those of the ensemble's leader; the clocks of the hosts do not matter.
///
/// # Examples
/// ```no_run
/// # use std::time::Duration;
///
/// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
/// let nightly = client.once("/jobs/report").every(Duration::from_secs(24 * 3600));
/// match nightly.begin().await? {
///     Ok(run) => {
///         println!("writing the report with fencing token {}", run.guard().token());
///         run.succeed().await?;
///     }
///     Err(skip) => println!("the report is {}, by {}", skip.why.name(), skip.by),
/// }
/// # Ok(()) }
/// ```
#[derive(Clone)]
pub struct Once {
    context: SharedContext,
    path: Result<ZnodePath>,
    every: Option<Duration>,
    schedule: Option<Expression>,
    zone: Option<Zone>,
    max_delay: Option<Duration>,
    attempts: Option<u32>,
    keyed: bool,
    pub(crate) asks_once: bool,
    counted: Counted,
    instruments: Arc<Instruments>,
    loops: Arc<ProcessBound<Loops>>,
}

debug_fields!(Once, path, every, schedule, counted);

impl Once {
    pub(crate) fn new(context: SharedContext, path: Result<ZnodePath>) -> Once {
        Once {
            instruments: context.instruments(Kind::Once),
            context,
            path,
            every: None,
            schedule: None,
            zone: None,
            max_delay: None,
            attempts: None,
            loops: Arc::new(ProcessBound::new(Loops::default())),
            keyed: false,
            asks_once: false,
            counted: Counted::default(),
        }
    }

    /// Returns the job's directory, below the client's chroot. Each [key](Once::key) has a directory of its own.
    ///
    /// # Errors
    /// `INVALID_ARGUMENT` if the path or an option is invalid, `FORKED` in a child of fork(). Every operation then fails with the
    /// same error.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// assert_eq!(client.once("/jobs/report").path()?, "/jobs/report");
    /// assert!(client.once("/jobs/report").key("").path().is_err());
    /// # Ok(()) }
    /// ```
    pub fn path(&self) -> Result<&str> {
        self.context.get()?;
        self.checked().map(|(path, _)| path.as_str())
    }

    /// Asks for the turn to run the job. Returns the run, or the reason why the caller is to skip it.
    ///
    /// While another client runs it, this *stands by*: it waits for the outcome, and takes over if that client fails or dies. It also
    /// waits for the next of a failed job's [attempts](Once::attempts). It skips with [`SkipReason::Running`] or
    /// [`SkipReason::BackingOff`] if that would outlast the [timeout](Op::timeout), or without one the time until the next run is due.
    /// With a timeout of 0 it skips at once, and so does a call without a timeout after [`leave`](Once::leave).
    ///
    /// Without a timeout, a call skips a recurring job if eight others, or `attempts` if that is more, have stood by for its run for
    /// 30 s. Such a standby takes over 10 s after a failure unless `attempts` sets the back-off, and at once after a planned stop.
    /// Closing the client ends any standby for a recurring job with a skip.
    ///
    /// A call shortly before a time of the [schedule](Once::schedule) waits for that time, because the clock of its host may be ahead:
    /// for at most a minute, or a sixtieth of the time between two runs if that is less. It does so only if the time comes within its
    /// timeout, or with a timeout of 0 within a second.
    ///
    /// # Errors
    /// `TIMEOUT` if the servers do not answer in time; without a timeout `CONNECTION_LOST` if none answers for the
    /// [connect timeout](crate::ClientBuilder::connect_timeout); with a timeout of 0 that if there is no connection, and `LOCK_LOST`
    /// if the session ends meanwhile. No run counts after these. With [`Counted::Start`], `INDETERMINATE` takes their place if the start
    /// may have been recorded; the client takes it back if it reaches a server before its lock is lost. `BAD_DATA` if the record was
    /// written by another program. `INVALID_ARGUMENT` if a schedule without a [`tz`](Once::tz) is due in the host's zone but not in
    /// UTC. `NOT_AUTHORIZED`, `QUOTA`, `CLOSED`, `FORKED`.
    ///
    /// # Cancel safety
    /// Safe: a turn that is granted at that moment is [withdrawn](OnceRun::withdraw), and the next client that asks gets it.
    ///
    /// # Examples
    /// ```no_run
    /// # use std::time::Duration;
    /// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// // Stands by for an hour at most, in case the host that runs the job dies.
    /// let nightly = client.once("/jobs/report").every(Duration::from_secs(24 * 3600));
    /// match nightly.begin().timeout(Duration::from_secs(3600)).await? {
    ///     Ok(run) => {
    ///         println!("writing the report");
    ///         run.succeed().await?;
    ///     }
    ///     Err(skip) => println!("the report is {}", skip.why.name()),
    /// }
    /// # Ok(()) }
    /// ```
    #[track_caller]
    pub fn begin(&self) -> Op<Result<OnceRun, Skip>> {
        self.ask(false)
    }

    /// Like [`begin`](Once::begin), but fails with `NOT_DONE` for a skip that [`run`](Once::run) does not accept.
    pub(crate) fn begin_for_run(&self) -> Op<Result<OnceRun, Skip>> {
        self.ask(!self.recurs())
    }

    fn recurs(&self) -> bool {
        self.every.is_some() || self.schedule.is_some()
    }

    #[track_caller]
    fn ask(&self, must_be_done: bool) -> Op<Result<OnceRun, Skip>> {
        Op::attempt(|| {
            let (nodes, policy) = self.nodes()?;
            let (runtime, job) = (nodes.context.runtime().clone(), self.clone());
            // Capture the caller's span, so that the mutex's span becomes its child although it is created in another task.
            let span = tracing::Span::current();
            nodes.context.shared::<Running>().nest_job();
            let delay = ClosedDelay::new(&nodes.context);
            // Read the environment on the caller's thread, which may be changing it at other times.
            let host_zone = (self.schedule.is_some() && self.zone.is_none()).then(Zone::of_host).flatten();
            let turn = move |deadline: Deadline| {
                let limit = nodes.context.bounded(deadline);
                let mut call = Call::new(&job, nodes, policy, deadline);
                call.host_zone = host_zone;
                async move {
                    let answer = call.turn().instrument(span).await;
                    limit.run(delay.wait(answer.as_ref().err())).await;
                    if let Ok(Err(skip)) = &answer {
                        job.instruments.count_run(if skip.why == SkipReason::Paused {
                            Run::Paused
                        } else {
                            Run::Skipped
                        });
                        if must_be_done {
                            skip.check_done(&call.nodes.job, deadline)?;
                        }
                    }
                    answer
                }
            };
            let (acquirer, needs_report) = (Acquirer::current(), self.counted != Counted::Start);
            let asking = Op::new(&runtime, turn).observed(move |outcome, _| {
                if let Ok(Ok(run)) = outcome {
                    run.deliver();
                    run.guard().set_acquirer(Some(acquirer));
                    if needs_report {
                        run.expect_report();
                    }
                }
            });
            // Count only errors here. A run that starts is counted when it ends, and a skip was counted above.
            Ok(asking.counted(&self.instruments, |counts, outcome| {
                if outcome.as_ref().is_err_and(|error| error.code() != ErrorCode::NotDone) {
                    counts.count_run(Run::Error);
                }
            }))
        })
        .recorded(
            &self.context,
            self.path.as_ref().ok().map(|path| Wanted::lock(path.join(LOCK))),
            |turn| Some(turn.as_ref().ok()?.guard()),
        )
    }

    /// Returns the past and the next run of the job, and changes nothing. If this handle has neither a period nor a schedule, that of
    /// the last run counts.
    ///
    /// # Errors
    /// `TIMEOUT`, with a timeout of 0 `CONNECTION_LOST` if there is no connection; `NOT_AUTHORIZED` also if the client may write at
    /// no node at or above the job, because only a write tells the leader's time; `BAD_DATA`, `INVALID_ARGUMENT`, `CLOSED`, `FORKED`.
    ///
    /// # Cancel safety
    /// Safe: it changes nothing.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// let status = client.once("/jobs/report").status().await?;
    /// if status.overdue {
    ///     eprintln!("the last report was written at {:?}", status.last_success);
    /// }
    /// # Ok(()) }
    /// ```
    pub fn status(&self) -> Op<JobStatus> {
        Op::attempt(|| {
            let (nodes, policy) = self.nodes()?;
            Ok(Op::new(&nodes.context.runtime().clone(), move |deadline| async move {
                let reading = async {
                    nodes.context.session(deadline.retry()).await?;
                    JobStatus::read(&nodes, policy).await
                };
                bounded(deadline, &nodes.context).answer(reading).await
            }))
        })
    }

    fn mutex(&self, nodes: &Nodes) -> Mutex {
        Mutex::counted_in(self.instruments.clone(), self.context.clone(), Ok(nodes.lock.clone()), Role::Mutex)
    }

    fn nodes(&self) -> Result<(Nodes, Policy)> {
        let context = self.context.get()?.clone();
        self.checked().map(|(path, policy)| (Nodes::new(context, path), policy))
    }
}

/// Returns the deadline for a call's requests. A call with a timeout of 0 gets a quarter of the session timeout, which is enough
/// to recover from a lost response but does not wait out an outage.
fn bounded(deadline: Deadline, context: &Context) -> Deadline {
    deadline.with_timeout_if_once(context.options().session_timeout / TRY_TIMEOUT_DIVISOR)
}

/// Warns of a mistake in the caller's program. The line also goes to stderr, because the log is off by default.
fn warn(job: &ZnodePath, message: &str) {
    tracing::warn!(job = job.as_str(), "{message}");
    stderr::defer(job.join(LOCK).as_str(), message);
    callback::dispatch(stderr::print_deferred);
}
