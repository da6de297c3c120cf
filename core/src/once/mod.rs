//! One run per period, per time of a schedule, or per key, over all hosts.
//!
//! | file | content |
//! | --- | --- |
//! | `begin.rs` | the algorithm |
//! | `run.rs` | the turn to run the job, and its end |
//! | `function.rs` | a function as the job |
//! | `status.rs` | the past and the next run |
//! | `recurrence.rs`, `schedule.rs` | when a run is due |
//! | `nodes.rs`, `record_node.rs` | the requests without the mutex, and the writes under it |
//! | `record.rs`, `history.rs`, `key.rs` | what is stored |

mod begin;
mod function;
mod history;
mod key;
mod nodes;
#[cfg(any(test, fuzzing))]
pub(crate) mod property;
mod record;
mod record_node;
mod recurrence;
mod run;
mod schedule;
mod status;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, SystemTime};

use tracing::Instrument;

use crate::context::{Context, SharedContext};
use crate::error::{ArgumentValue, Error, ErrorCode, Result};
use crate::locks::Mutex;
use crate::locks::acquire::TRIES_PER_SESSION_TIMEOUT;
use crate::locks::labels::keep_error;
use crate::locks::owner::role::Role;
use crate::metrics::labels::Run;
use crate::metrics::{Instruments, Kind};
use crate::op::{Deadline, Op};
use crate::path::ZnodePath;
use crate::work::running::ClosedDelay;

use begin::Call;
pub(crate) use key::is_key;
use nodes::Nodes;
pub(crate) use nodes::{HISTORY, LOCK, RECORD};
pub(crate) use record::{Progress, Record};
use recurrence::Recurrence;
pub use run::OnceRun;
use schedule::{Expression, Schedule, Zone};
pub use status::JobStatus;

/// The moment from which a run counts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Counted {
    /// A run counts once it has succeeded. If it fails, or its process dies, the next client that asks runs the job again.
    #[default]
    Success,
    /// A run counts from its start, even if it fails. The job is never started twice.
    Start,
}

impl Counted {
    /// Returns the choice with this name: `success` or `start`.
    ///
    /// # Errors
    /// `INVALID_ARGUMENT` for any other name.
    ///
    /// # Examples
    /// ```
    /// use zkcoord::Counted;
    ///
    /// assert_eq!(Counted::from_name("start").unwrap(), Counted::Start);
    /// assert!(Counted::from_name("end").is_err());
    /// ```
    pub fn from_name(name: &str) -> Result<Counted> {
        match name {
            "success" => Ok(Counted::Success),
            "start" => Ok(Counted::Start),
            _ => Err(Error::invalid_argument("counted", name, "must be \"success\" or \"start\"")),
        }
    }
}

/// A job that runs at most once per [period](Once::every), per time of a [schedule](Once::schedule), or per [key](Once::key), over all
/// clients. Without any of them it runs once and never again. Made by [`Client::once`](crate::Client::once), without any request.
///
/// Times are those of the ensemble's leader; the clocks of the hosts do not matter.
///
/// # Examples
/// ```no_run
/// # use std::time::Duration;
/// use zkcoord::Turn;
///
/// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
/// let nightly = client.once("/jobs/report").every(Duration::from_secs(24 * 3600));
/// match nightly.begin().timeout(Duration::ZERO).await? {
///     Turn::Run(run) => {
///         println!("writing the report with fencing token {}", run.guard().token());
///         run.succeed().await?;
///     }
///     Turn::Running { by, .. } => println!("{by} is writing it"),
///     Turn::Done { by, .. } => println!("{by} has written it"),
/// }
/// # Ok(()) }
/// ```
#[derive(Clone, Debug)]
pub struct Once {
    context: SharedContext,
    path: Result<ZnodePath>,
    every: Option<Duration>,
    schedule: Option<Expression>,
    zone: Option<Zone>,
    keyed: bool,
    counted: Counted,
    instruments: Arc<Instruments>,
}

/// The answer to a client that asked to run a job.
#[derive(Debug)]
pub enum Turn {
    /// The caller runs the job now.
    Run(OnceRun),
    /// Another client is running it.
    Running {
        /// The identity of that client.
        by: String,
        /// The time at which it began.
        since: SystemTime,
    },
    /// It has been run.
    Done {
        /// The identity of the client that ran it.
        by: String,
        /// The time at which that run began.
        since: SystemTime,
    },
}

impl Once {
    pub(crate) fn new(context: SharedContext, path: Result<ZnodePath>) -> Once {
        Once {
            instruments: context.instruments(Kind::Once),
            context,
            path,
            every: None,
            schedule: None,
            zone: None,
            keyed: false,
            counted: Counted::default(),
        }
    }

    /// Runs the job once in each period of this length, from a millisecond to a century.
    ///
    /// The first run sets the job's hour. Each period begins a quarter of its length before that hour, because hosts do not start a job at
    /// the very same time each day. So starts that vary by less than a quarter of a period neither repeat a run nor leave one out, and a
    /// late run that makes up for a missed one does not cost the next. If the job is started at another hour for several periods, its
    /// hour follows. For months, weekdays and times of the day, use a [`schedule`](Once::schedule).
    ///
    /// # Examples
    /// ```no_run
    /// # use std::time::Duration;
    /// # fn example(client: zkcoord::Client) {
    /// let hourly = client.once("/jobs/cleanup").every(Duration::from_secs(3600));
    /// # }
    /// ```
    pub fn every(mut self, period: Duration) -> Once {
        if self.keyed {
            self.refuse("every", period, "a job has either a period or a key");
        } else if self.schedule.is_some() {
            self.refuse("every", period, "a job with a schedule has no period and no key");
        } else {
            self.accept(crate::ranges::EVERY.check(period));
        }
        self.every = Some(period);
        self
    }

    /// Runs the job once for each time of a cron expression: minute, hour, day of the month, month and weekday, with seconds in front
    /// if there are six fields. The times are those of UTC, or of the zone that [`tz`](Once::tz) names.
    ///
    /// The job is due if it has never run, or if a time has come since the last run began. So no run is early, and one run makes up for
    /// all times that were missed. Nothing starts the job by itself: call [`begin`](Once::begin) at these times, or more often.
    ///
    /// # Examples
    /// ```no_run
    /// # fn example(client: zkcoord::Client) {
    /// let monthly = client.once("/jobs/invoices").schedule("0 2 1 * *").tz("Europe/Berlin");
    /// # }
    /// ```
    pub fn schedule(mut self, expression: impl AsRef<str>) -> Once {
        let expression = expression.as_ref();
        if self.keyed || self.every.is_some() {
            self.refuse("schedule", expression, "a job with a schedule has no period and no key");
        }
        self.schedule = self.accept(Expression::parse(expression));
        self
    }

    /// Sets the time zone of the [schedule](Once::schedule), by its IANA name. Default UTC. Its rules are those of the system, or
    /// else built in.
    ///
    /// When daylight saving time skips a fixed time of the day, the job is due at the end of the gap. When it repeats one, the first
    /// counts.
    ///
    /// # Examples
    /// ```no_run
    /// # fn example(client: zkcoord::Client) {
    /// let weekdays = client.once("/jobs/report").schedule("30 8 * * MON-FRI").tz("America/New_York");
    /// # }
    /// ```
    pub fn tz(mut self, name: impl AsRef<str>) -> Once {
        self.zone = self.accept(Zone::named(name.as_ref()));
        self
    }

    /// Runs the job once for each key, such as a date or the name of a release. Keys are independent: the jobs of two keys may run
    /// at the same time.
    ///
    /// A key is any text that is not empty. Each leaves a few small nodes until it is [forgotten](Once::forget).
    ///
    /// # Examples
    /// ```no_run
    /// # fn example(client: zkcoord::Client) {
    /// let migration = client.once("/jobs/migrations").key("2026-add-invoices");
    /// # }
    /// ```
    pub fn key(mut self, key: impl AsRef<str>) -> Once {
        let key = key.as_ref();
        if self.keyed || self.every.is_some() {
            self.refuse("key", key, "a job has either a period or a key");
        } else if self.schedule.is_some() {
            self.refuse("key", key, "a job with a schedule has no period and no key");
        } else if key.is_empty() {
            self.refuse("key", key, "must not be empty");
        }
        self.keyed = true;
        self.path = self.path.and_then(|path| key::directory(&path, key));
        self
    }

    /// Sets from when on a run counts. Default [`Counted::Success`].
    ///
    /// # Examples
    /// ```no_run
    /// # use zkcoord::Counted;
    /// # fn example(client: zkcoord::Client) {
    /// // Better no newsletter than two.
    /// let newsletter = client.once("/jobs/newsletter").key("2026-12").counted(Counted::Start);
    /// # }
    /// ```
    pub fn counted(mut self, counted: Counted) -> Once {
        self.counted = counted;
        self
    }

    /// Sets its label in metrics, as for [`Mutex::name`](crate::Mutex::name).
    ///
    /// # Examples
    /// ```no_run
    /// # fn example(client: zkcoord::Client) {
    /// let job = client.once("/jobs/invoices").key("2026-11").name("invoices");
    /// # }
    /// ```
    #[must_use]
    pub fn name(mut self, name: impl Into<String>) -> Once {
        let renamed = self.context.renamed(&self.instruments, &name.into());
        keep_error(&mut self.path, renamed.map(|instruments| self.instruments = instruments));
        self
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

    /// Asks for the turn to run the job.
    ///
    /// While another client runs it, this waits for the outcome, and takes over if that client fails or dies. With a
    /// [timeout](Op::timeout) it then returns [`Turn::Running`]; with a timeout of 0 it does so at once.
    ///
    /// A call shortly before a time of the [schedule](Once::schedule) waits for that time, because the clock of its host may be ahead:
    /// for at most a minute, a sixtieth of the time between two runs, and half its timeout (with 0: an eighth of the session timeout).
    ///
    /// # Errors
    /// `TIMEOUT` if the servers do not answer in time; with a timeout of 0 `CONNECTION_LOST` if there is no connection, and `LOCK_LOST`
    /// if the session ends meanwhile. No run counts after these. With [`Counted::Start`], `INDETERMINATE` takes their place if the start
    /// may have been recorded; the client takes it back if it reaches a server before its lock is lost. `BAD_DATA` if the record was
    /// written by another program; `INVALID_ARGUMENT`, `NOT_AUTHORIZED`, `QUOTA`, `CLOSED`, `FORKED`.
    ///
    /// # Cancel safety
    /// Safe: a turn that is granted at that moment is [withdrawn](OnceRun::withdraw), and the next client that asks gets it.
    ///
    /// # Examples
    /// ```no_run
    /// # use std::time::Duration;
    /// # use zkcoord::Turn;
    /// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// // Stands by for an hour, in case the host that runs the job dies.
    /// let nightly = client.once("/jobs/report").every(Duration::from_secs(24 * 3600));
    /// if let Turn::Run(run) = nightly.begin().timeout(Duration::from_secs(3600)).await? {
    ///     println!("writing the report");
    ///     run.succeed().await?;
    /// }
    /// # Ok(()) }
    /// ```
    pub fn begin(&self) -> Op<Turn> {
        Op::attempt(|| {
            let (nodes, rule) = self.nodes()?;
            let mutex = Mutex::counted_in(
                self.instruments.clone(),
                self.context.clone(),
                Ok(nodes.lock.clone()),
                Role::Mutex,
            );
            let (runtime, counted) = (nodes.context.runtime().clone(), self.counted);
            // The span of the mutex is then a child of the caller's.
            let span = tracing::Span::current();
            let delay = ClosedDelay::new(&nodes.context);
            let turn = move |deadline| {
                let limit = nodes.context.bounded(deadline);
                let call = Call::new(nodes, mutex, rule, counted, deadline);
                async move {
                    let turn = call.turn().instrument(span).await;
                    limit.run(delay.wait(turn.as_ref().err())).await;
                    turn
                }
            };
            let asking = Op::new(&runtime, turn).observed(|outcome, _| {
                if let Ok(Turn::Run(run)) = outcome {
                    run.deliver();
                }
            });
            Ok(asking.counted(&self.instruments, |counts, outcome| match outcome {
                // It is counted at its end.
                Ok(Turn::Run(_)) => {}
                Ok(Turn::Running { .. } | Turn::Done { .. }) => counts.count_run(Run::Skipped),
                Err(_) => counts.count_run(Run::Error),
            }))
        })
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
            let (nodes, rule) = self.nodes()?;
            Ok(Op::new(&nodes.context.runtime().clone(), move |deadline| async move {
                let reading = async {
                    nodes.context.session(deadline.retry()).await?;
                    JobStatus::read(&nodes, rule).await
                };
                bounded(deadline, &nodes.context).answer(reading).await
            }))
        })
    }

    /// Forgets all runs, so that the job is due at once. A run that is under way is not affected, and will count.
    ///
    /// # Errors
    /// `TIMEOUT`, with a timeout of 0 `CONNECTION_LOST`, if there is no connection; `INDETERMINATE` if the timeout passes after the
    /// request was sent; `INVALID_ARGUMENT`, `NOT_AUTHORIZED`, `CLOSED`, `FORKED`.
    ///
    /// # Cancel safety
    /// Safe: the record is deleted or not.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// client.once("/jobs/migrations").key("2026-add-invoices").forget().await?;
    /// # Ok(()) }
    /// ```
    pub fn forget(&self) -> Op<()> {
        Op::attempt(|| {
            let (nodes, _) = self.nodes()?;
            Ok(Op::new(&nodes.context.runtime().clone(), move |deadline| async move {
                let is_sent = AtomicBool::new(false);
                let forgetting = async {
                    nodes.context.session(deadline.retry()).await?;
                    nodes.delete(&is_sent).await
                };
                match bounded(deadline, &nodes.context).answer(forgetting).await {
                    Err(error) if error.code() == ErrorCode::Timeout && is_sent.load(Ordering::Relaxed) => {
                        let message = format!(
                            "{} may or may not be deleted: {}",
                            nodes.record.as_str(),
                            error.message()
                        );
                        Err(Error::new(ErrorCode::Indeterminate, message))
                    }
                    outcome => outcome,
                }
            }))
        })
    }

    fn refuse(&mut self, argument: &str, value: impl Into<ArgumentValue>, problem: &str) {
        self.accept::<()>(Err(Error::invalid_argument(argument, value, problem)));
    }

    /// Returns the value of an option. Keeps its error for the operations, unless there is an earlier one.
    fn accept<T>(&mut self, option: Result<T>) -> Option<T> {
        if let (Ok(_), Err(error)) = (&self.path, &option) {
            self.path = Err(error.clone());
        }
        option.ok()
    }

    fn checked(&self) -> Result<(&ZnodePath, Recurrence)> {
        let path = self.path.as_ref().map_err(Clone::clone)?;
        let rule = match (self.schedule.clone(), self.zone.clone(), self.every) {
            (Some(expression), zone, _) => {
                Recurrence::Schedule(Schedule { expression, zone: zone.unwrap_or(Zone::UTC) })
            }
            (None, Some(zone), _) => {
                return Err(Error::invalid_argument("tz", zone.name, "needs a schedule"));
            }
            (None, None, Some(every)) => Recurrence::Every(every.as_millis() as i64),
            (None, None, None) => Recurrence::Never,
        };
        Ok((path, rule))
    }

    fn nodes(&self) -> Result<(Nodes, Recurrence)> {
        let context = self.context.get()?.clone();
        self.checked().map(|(path, rule)| (Nodes::new(context, path), rule))
    }
}

/// Returns the deadline for what a call asks the servers. A call that tries once waits for a quarter of the session timeout: that makes up
/// for a lost reply, but does not wait for the end of an outage.
fn bounded(deadline: Deadline, context: &Context) -> Deadline {
    deadline.once_within(context.options().session_timeout / TRIES_PER_SESSION_TIMEOUT)
}
