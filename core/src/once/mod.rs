//! One run per period, or per key, over all hosts. A mutex alone does not remember: the second of two hosts that start a job a second
//! apart would run it again.
//!
//! The directory has two children: `lock`, the directory of a mutex, and `record`, a persistent node that says who ran last, when,
//! and for which period. The record survives the reaping of containers, and so does the directory above it.
//!
//! 1. Acquire the mutex. If another client has it, the job is running there, or that client is at step 2 and will soon be done.
//! 2. Write the record again, unchanged. The `mtime` of that write is the time on the leader's clock; no host's clock counts.
//! 3. If the record says that no run was due when the caller asked (`record.rs`), release the mutex. Otherwise write who runs now, and
//!    let the caller run. A record of a run whose mutex is free belongs to a client that died or failed, so the run is due again.
//! 4. When the run has succeeded, record that. With [`Counted::Start`] this was done at
//!    step 3 already. Release the mutex.
//!
//! Every write of the record is one transaction with a check of the mutex's node (`record_node.rs`). So a client that has lost the
//! mutex changes nothing.

mod record;
mod record_node;
mod run;

use std::sync::Arc;
use std::time::{Duration, SystemTime};

use crate::context::{Context, SharedContext};
use crate::error::{ArgumentValue, Error, ErrorCode, Result};
use crate::locks::acquire::TRIES_PER_SESSION_TIMEOUT;
use crate::locks::owner::role::Role;
use crate::locks::{Guard, Mutex};
use crate::op::deadline::ONE_ANSWER;
use crate::op::{Deadline, Op};
use crate::path::ZnodePath;
use crate::util::time::Instant;

use record::scheduled;
pub(crate) use record::{Progress, Record};
use record_node::RecordNode;
pub use run::OnceRun;

/// The name of the mutex's directory.
pub(crate) const LOCK: &str = "lock";

/// The name of the record's node.
pub(crate) const RECORD: &str = RecordNode::NAME;

/// The pause before a client that found the mutex taken looks again, if the holder has not decided yet whether it runs.
const DECIDING_PAUSE: Duration = Duration::from_millis(10);

/// The longest time for which a holder is taken to be deciding. It takes three round trips.
const DECIDING_LIMIT: Duration = Duration::from_secs(1);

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

/// A job that runs at most once per period, or per key, over all clients. Made by [`Client::once`](crate::Client::once), without any
/// request. Without a [period](Once::every) or a [key](Once::key) the job runs once and never again.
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
    keyed: bool,
    counted: Counted,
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
        Once { context, path, every: None, keyed: false, counted: Counted::default() }
    }

    /// Runs the job once in each period of this length, from a millisecond to a century.
    ///
    /// The first run sets the job's hour. Each period begins a quarter of its length before that hour, because hosts do not start a job at
    /// the very same time each day. So starts that vary by less than a quarter of a period neither repeat a run nor leave one out, and a
    /// late run that makes up for a missed one does not cost the next. If the job is started at another hour for several periods, its
    /// hour follows. For boundaries of your own, use a [`key`](Once::key), such as the date.
    ///
    /// # Examples
    /// ```no_run
    /// # use std::time::Duration;
    /// # fn example(client: zkcoord::Client) {
    /// let hourly = client.once("/jobs/cleanup").every(Duration::from_secs(3600));
    /// # }
    /// ```
    pub fn every(mut self, period: Duration) -> Once {
        const CENTURY: Duration = Duration::from_secs(100 * 365 * 24 * 3600);
        if self.keyed {
            self.refuse("every", period, "a job has either a period or a key");
        } else if !(Duration::from_millis(1)..=CENTURY).contains(&period) {
            self.refuse("every", period, "must be from a millisecond to a century");
        }
        self.every = Some(period);
        self
    }

    /// Runs the job once for each key, such as a date or the name of a release. Keys are independent: the jobs of two keys may run
    /// at the same time.
    ///
    /// Each key leaves one small node until it is [forgotten](Once::forget). A key may contain every character that a znode's name may
    /// contain, so no `/`.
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
        } else if key.is_empty() || key.contains('/') {
            self.refuse("key", key, "must not be empty or contain \"/\"");
        }
        self.keyed = true;
        self.path = self
            .path
            .and_then(|path| ZnodePath::parse_made_of("key", key, &path.child(&format!("key={key}"))));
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

    /// Returns the job's directory, below the client's chroot. Each [key](Once::key) has a directory of its own.
    ///
    /// # Errors
    /// `INVALID_ARGUMENT` if the path, the period or the key is invalid, `FORKED` in a child of fork(). Every operation then fails
    /// with the same error.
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
        self.path.as_ref().map(ZnodePath::as_str).map_err(Clone::clone)
    }

    /// Asks for the turn to run the job.
    ///
    /// While another client runs it, this waits for the outcome, and takes over if that client fails or dies. With a
    /// [timeout](Op::timeout) it then returns [`Turn::Running`]; with a timeout of 0 it does so at once.
    ///
    /// # Errors
    /// `TIMEOUT` if the servers do not answer in time; with a timeout of 0 `CONNECTION_LOST` if there is no connection, and `LOCK_LOST`
    /// if the session ends meanwhile; `BAD_DATA` if the record was written by another program; `INVALID_ARGUMENT`, `NOT_AUTHORIZED`,
    /// `QUOTA`, `CLOSED`, `FORKED`.
    ///
    /// # Cancel safety
    /// Safe: a turn that is granted at that moment is given up, and the next client that asks gets it. With [`Counted::Start`] it
    /// may count, as it may if the session ends at that moment.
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
            let runtime = self.context.get()?.runtime().clone();
            let (once, path) = (self.clone(), self.path.clone()?);
            Ok(Op::new(&runtime, move |deadline| async move { once.take_turn(&path, deadline).await }))
        })
    }

    /// Forgets the last run, so that the job is due at once. A run that is under way is not affected, and will count.
    ///
    /// # Errors
    /// `TIMEOUT`, with a timeout of 0 `CONNECTION_LOST` if there is no connection; `INVALID_ARGUMENT`, `NOT_AUTHORIZED`, `CLOSED`,
    /// `FORKED`.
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
            let (context, path) = (self.context.get()?.clone(), self.path.clone()?);
            Ok(Op::new(&context.runtime().clone(), move |deadline| async move {
                let forgetting = async {
                    let session = context.session(deadline.retry()).await?;
                    let record = path.child(RecordNode::NAME);
                    session
                        .delete(record.as_str().into())
                        .await
                        .map_err(|fault| fault.into_error(&format!("deleting {record}")))
                };
                bounded(deadline, &context).answer(forgetting).await
            }))
        })
    }

    fn refuse(&mut self, argument: &str, value: impl Into<ArgumentValue>, problem: &str) {
        if self.path.is_ok() {
            self.path = Err(Error::invalid_argument(argument, value, problem));
        }
    }

    /// Steps 1 to 3.
    async fn take_turn(&self, path: &ZnodePath, deadline: Deadline) -> Result<Turn> {
        let context = self.context.get()?;
        let mutex = Mutex::new(self.context.clone(), Ok(path.join(LOCK)), Role::Mutex);
        let asked = Instant::now();
        loop {
            let timeout = match acquire(&mutex, deadline).await {
                Ok(Some(guard)) => {
                    let deciding = self.decide(context, path, guard, asked);
                    match bounded(deadline, context).answer(deciding).await {
                        Err(error) if error.code() == ErrorCode::LockLost && !deadline.is_once() => continue,
                        outcome => return outcome,
                    }
                }
                Ok(None) => None,
                Err(error) if error.code() == ErrorCode::Timeout => Some(error),
                Err(error) => return Err(error),
            };
            // Time was up because the mutex is taken, or because no server answers: then this fails too.
            let current =
                Deadline::Once.once_within(ONE_ANSWER).answer(RecordNode::read(context, path)).await;
            match (current, timeout) {
                (Ok(Some(record)), _) if record.progress != Progress::Done => {
                    return Ok(record.into_running());
                }
                (Ok(_), _) if asked.elapsed() < DECIDING_LIMIT => tokio::time::sleep(DECIDING_PAUSE).await,
                (Ok(_), timeout) => match (running(&mutex).await?, timeout) {
                    (Some(turn), _) => return Ok(turn),
                    (None, Some(timeout)) => return Err(timeout),
                    // The holder has just decided.
                    (None, None) => {}
                },
                (Err(_), Some(timeout)) => return Err(timeout),
                (Err(error), None) => return Err(error),
            }
        }
    }

    /// Steps 2 and 3.
    async fn decide(
        &self,
        context: &Arc<Context>,
        path: &ZnodePath,
        guard: Guard,
        asked: Instant,
    ) -> Result<Turn> {
        let (mut node, last) = RecordNode::open(context, path, &guard).await?;
        let mut last = last.map(|data| Record::decode(node.path(), &data)).transpose()?.flatten();
        // Measured before the write: its reply may be late, and the call must not seem to belong to the period before.
        let waited = asked.elapsed().as_millis() as i64;
        let began = loop {
            match node.write(last.as_ref().map_or_else(Vec::new, Record::encode)).await? {
                Some(began) => break began,
                None => last = None,
            }
        };
        // The time of the call counts. Otherwise a client that waited for a long run would repeat it.
        let asked = began - waited;
        let every = self.every.map_or(0, |every| every.as_millis() as i64);
        let last = last.filter(|last| !last.is_from_future(began, every));
        if let Some(last) = last.as_ref().filter(|last| !last.is_due(asked, every)) {
            return Ok(last.clone().into_done());
        }
        let done = Record {
            progress: Progress::Done,
            began,
            scheduled: scheduled(last.as_ref(), asked, every),
            every,
            by: context.options().identity.to_string(),
        };
        let progress = match self.counted {
            Counted::Success => Progress::Running,
            Counted::Start => Progress::Started,
        };
        node.write_run(&Record { progress, ..done.clone() }).await?;
        // The write may have been applied just before the session ended.
        guard.check()?;
        Ok(Turn::Run(OnceRun::new(guard, node, done)))
    }
}

/// Returns the deadline for what a call asks the servers. A call that tries once waits for a quarter of the session timeout: that makes up
/// for a lost reply, but does not wait for the end of an outage.
fn bounded(deadline: Deadline, context: &Context) -> Deadline {
    deadline.once_within(context.options().session_timeout / TRIES_PER_SESSION_TIMEOUT)
}

/// Acquires the mutex. Returns `None` if the call does not wait, and another client has it.
async fn acquire(mutex: &Mutex, deadline: Deadline) -> Result<Option<Guard>> {
    match deadline.is_once() {
        true => mutex.try_acquire().await,
        false => mutex.acquire().until(deadline).await.map(Some),
    }
}

/// Returns the answer of a holder that has not written yet that it runs, or `None` if the mutex is free.
async fn running(mutex: &Mutex) -> Result<Option<Turn>> {
    let queue = mutex.inspect().timeout(ONE_ANSWER).await?;
    Ok(queue.first().map(|holder| Turn::Running { by: holder.identity.clone(), since: holder.waiting_since }))
}
