//! The turn to run a job, and the report of how it has ended.

use std::sync::Arc;

use tokio::sync::oneshot;

use super::history::History;
use super::record::{Progress, Record};
use super::record_node::RecordNode;
use crate::error::{Error, ErrorCode, Result};
use crate::locks::Guard;
use crate::metrics::labels::Run;
use crate::op::deadline::ONE_ANSWER;
use crate::op::{Deadline, Op};
use crate::runtime::ProcessBound;
use crate::stats::Held;
use crate::util::time::BootInstant;

/// The turn to run a job. While it lasts, no other client runs the job.
///
/// Dropping it without [`succeed`](OnceRun::succeed) means that the run has failed: the next client that asks runs the job again, unless
/// a run counts [from its start](super::Counted::Start).
///
/// # Examples
/// ```no_run
/// # async fn example(run: zkcoord::OnceRun) -> zkcoord::Result<()> {
/// for part in 0..10 {
///     run.guard().check()?; // fails with `LOCK_LOST` if another client may run the job
///     println!("part {part}");
/// }
/// run.succeed().await?;
/// # Ok(()) }
/// ```
#[must_use = "a run that is dropped has failed"]
#[derive(Debug)]
pub struct OnceRun {
    /// The report keeps it too.
    guard: Arc<Guard>,
    /// Taken by the report.
    report: ProcessBound<parking_lot::Mutex<Option<Box<Report>>>>,
}

/// The data that is written when a run begins.
#[derive(Clone, Debug)]
pub(super) struct Start {
    pub(super) record: Record,
    pub(super) history: History,
    /// The record that it replaces.
    pub(super) last: Option<Record>,
}

/// The state that the end of a run needs.
#[derive(Debug)]
struct Report {
    node: RecordNode,
    start: Start,
    began: BootInstant,
}

/// The ways in which a run ends that are written. A failure is not: it shows in a record whose mutex is free.
#[derive(Clone, Copy, Debug)]
enum End {
    Succeeded,
    Withdrawn,
}

impl Report {
    async fn write(mut self, end: End) -> Result<()> {
        let Start { record, history, last } = self.start;
        match end {
            End::Withdrawn => self.node.write(last.as_ref(), None).await.map(drop),
            End::Succeeded => {
                let duration = Some(self.began.until(BootInstant::now()).as_millis() as i64);
                let history = History { succeeded: Some(record.began), duration, ..history };
                self.node.write_run(&Record { progress: Progress::Done, ..record }, &history).await
            }
        }
    }
}

impl OnceRun {
    /// Records the start of a run.
    pub(super) async fn start(guard: Guard, mut node: RecordNode, start: Start) -> Result<OnceRun> {
        node.write_run(&start.record, &start.history).await?;
        guard.with_measured(Held::start_run);
        // The write may have been applied just before the session ended.
        guard.check()?;
        let report =
            parking_lot::Mutex::new(Some(Box::new(Report { node, start, began: BootInstant::now() })));
        Ok(OnceRun { guard: Arc::new(guard), report: ProcessBound::new(report) })
    }

    /// Returns the guard of the job's mutex, with the fencing token. The job must stop when it is lost.
    ///
    /// # Examples
    /// ```no_run
    /// # fn example(run: zkcoord::OnceRun) {
    /// println!("running with fencing token {}", run.guard().token());
    /// # }
    /// ```
    pub fn guard(&self) -> &Guard {
        &self.guard
    }

    /// Records that the run has succeeded, so that no client runs the job again in this period or with this key. Releases the mutex,
    /// also if that fails.
    ///
    /// # Errors
    /// `LOCK_LOST` if the mutex was lost before: another client may run the job again. `INDETERMINATE` if the operation's timeout
    /// passes first (with 0: a quarter of a second; without one: the session timeout); the report then goes on in the background.
    /// `INVALID_ARGUMENT` if it was called before; `NOT_AUTHORIZED`, `QUOTA`, `CLOSED`, `FORKED`.
    ///
    /// # Cancel safety
    /// Not safe: a cancelled report may or may not be made.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(run: zkcoord::OnceRun) -> zkcoord::Result<()> {
    /// println!("working");
    /// run.succeed().await?;
    /// # Ok(()) }
    /// ```
    pub fn succeed(&self) -> Op<()> {
        self.end(End::Succeeded)
    }

    /// Gives the turn up because the job could not be started, and releases the mutex. The run neither counts, even
    /// [from its start](super::Counted::Start), nor has it failed.
    ///
    /// # Errors
    /// As for [`succeed`](OnceRun::succeed). After `LOCK_LOST` the run has failed.
    ///
    /// # Cancel safety
    /// Not safe: a cancelled report may or may not be made.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(run: zkcoord::OnceRun) -> zkcoord::Result<()> {
    /// if !std::path::Path::new("newsletter.html").exists() {
    ///     run.withdraw().await?;
    /// }
    /// # Ok(()) }
    /// ```
    pub fn withdraw(&self) -> Op<()> {
        self.end(End::Withdrawn)
    }

    fn end(&self, end: End) -> Op<()> {
        Op::attempt(|| {
            let taken = self.report.get()?.lock().take();
            let report = taken.ok_or_else(|| {
                Error::new(
                    ErrorCode::InvalidArgument,
                    "run: its success was reported before, or it was withdrawn",
                )
            })?;
            // After a reported loss the lock's node may exist for a moment, so the server would accept the record.
            let (guard, held) = (self.guard.clone(), self.guard.check());
            let nodes = report.node.nodes.clone();
            Ok(Op::new(&nodes.context.runtime().clone(), move |deadline| async move {
                // If no server has answered for so long, the lock is lost.
                let session = guard.session().ok_or_else(Error::forked)?;
                let deadline = match deadline {
                    Deadline::Never => Deadline::after(Some(session.timeout())),
                    deadline => deadline.once_within(ONE_ANSWER),
                };
                let (sender, written) = oneshot::channel();
                let releasing = nodes.context.spawn(async move {
                    let instruments = guard.with_measured(Held::take_run).flatten();
                    let written = if held.is_ok() { report.write(end).await } else { held };
                    instruments.inspect(|instruments| instruments.count_run(end.result(&written)));
                    drop(sender.send(written));
                    guard.release().await
                });
                let releasing = releasing.ok_or_else(Error::forked)?;
                let written =
                    deadline.run(written).await.ok_or_else(|| end.unconfirmed(nodes.record.as_str()))?;
                let written =
                    written.map_err(|_| Error::internal("the task that reports a run ended early"))?;
                // The outcome is known, also if the release has to go on in the background.
                let released = deadline.run(releasing).await.and_then(Result::ok).unwrap_or(Ok(()));
                written.map_err(|error| end.unrecorded(error)).and(released)
            }))
        })
    }
}

impl End {
    fn result(self, written: &Result<()>) -> Run {
        match (self, written) {
            (End::Succeeded, Ok(())) => Run::Succeeded,
            (End::Withdrawn, Ok(())) => Run::Skipped,
            (_, Err(_)) => Run::Failed,
        }
    }

    fn unconfirmed(self, record: &str) -> Error {
        let unknown = match self {
            End::Succeeded => "the success of the run; if it is not recorded, the run has failed",
            End::Withdrawn => "that the job was not started; if that is not recorded, the run has failed",
        };
        Error::new(ErrorCode::Indeterminate, format!("{record}: no server has confirmed {unknown}"))
    }

    fn unrecorded(self, error: Error) -> Error {
        match (self, error.code()) {
            (End::Succeeded, ErrorCode::LockLost) => {
                let message = format!("{}; the success of the run is not recorded", error.message());
                Error::new(ErrorCode::LockLost, message)
            }
            _ => error,
        }
    }
}
