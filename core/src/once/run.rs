//! The turn to run a job, and the report of how it has ended.

use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Weak};
use std::time::SystemTime;

use tokio::sync::oneshot;

use super::control_node;
use super::ending::{End, Start};
use super::history::History;
use super::nodes::Nodes;
use super::record::system_time;
use super::record_node::RecordNode;
use super::unreported::Unreported;
use crate::context::Context;
use crate::error::{Error, ErrorCode, Result};
use crate::locks::Guard;
use crate::locks::held::HeldNode;
use crate::locks::held::job::JobRun;
use crate::metrics::labels::Run;
use crate::op::deadline::ZERO_TIMEOUT_WAIT;
use crate::op::{Deadline, Op};
use crate::path::ZnodePath;
use crate::runtime::ProcessBound;
use crate::session::{Session, TrackedNode};
use crate::stats::Held;
use crate::util::debug::debug_fields;
use crate::util::time::BootInstant;
use crate::work::running::{Kind, Registration, Running};

/// The turn to run a job. While it lasts, no other client runs the job.
///
/// Dropping it without [`succeed`](OnceRun::succeed) means that the run has failed: the next client that asks runs the job again, unless
/// a run counts [from its start](super::Counted::Start). A failed turn that was not [started](OnceRun::start) logs a warning.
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
pub struct OnceRun {
    /// The guard of the job's mutex. It is shared with the task that records the end of the run.
    guard: Arc<Guard>,
    /// The state needed to record the end of the run. `None` once `succeed` or `withdraw` has been called.
    report: ProcessBound<parking_lot::Mutex<Option<Box<Report>>>>,
    unreported: ProcessBound<Arc<Unreported>>,
}

debug_fields!(OnceRun, guard);

/// The details of a run that are attached to the held node of the job's mutex; see [`JobRun`].
struct StartedRun {
    due: Option<SystemTime>,
    last_success_due: Option<SystemTime>,
    /// `None` if a planned stop changes nothing, or is already being stored.
    start: parking_lot::Mutex<Option<Start>>,
    job: ZnodePath,
    /// Weak to avoid a reference cycle: the client owns the held node, which owns this struct.
    context: Weak<Context>,
    session: Arc<Session>,
}

impl JobRun for StartedRun {
    fn due(&self) -> Option<SystemTime> {
        self.due
    }

    fn last_success_due(&self) -> Option<SystemTime> {
        self.last_success_due
    }

    /// Stores [`End::Stop`], so that a deployment costs a job neither an attempt nor a trigger. A run that has already lost its
    /// mutex has failed for that reason.
    fn note_cut_short(&self, mutex: &Arc<HeldNode>) {
        // Keep this locked to the end, so that a second caller cannot release the mutex before the write has its own guard.
        let mut pending = self.start.lock();
        let Some((start, context)) = pending.take().zip(self.context.upgrade()) else { return };
        // Keep the mutex until the write ends, or a host that stands by would read the old count and skip the job.
        let Some(guard) = mutex.join().map(|hold| Guard::new(context.clone(), hold)) else { return };
        let (nodes, session) = (Nodes::new(context.clone(), &self.job), self.session.clone());
        let registration = Registration::write(&context);
        context.spawn(async move {
            let uncounting = Box::pin(async move {
                let is_sent = AtomicBool::new(false);
                let updated = control_node::update(&nodes, &is_sent, |found| {
                    let is_unfinished = found.record.as_ref() == Some(&start.record);
                    Ok(if is_unfinished {
                        start.outcome(End::Stop, &found.control).control
                    } else {
                        found.control
                    })
                });
                if let Err(error) = updated.await {
                    tracing::warn!(%error, "a job was told to stop, and its run counts as a failure");
                }
            });
            session.keep_while_reachable((guard, registration), uncounting).await;
        });
    }
}

/// The state needed to record the end of a run.
#[derive(Debug)]
struct Report {
    node: RecordNode,
    start: Start,
    began: BootInstant,
    /// Set until the caller has received the `OnceRun`. If the run is dropped while this is set, its recorded start is undone.
    undelivered: Option<Registration>,
}

/// The [ends](End) that the caller reports, and that change the record.
#[derive(Clone, Copy, Debug)]
enum RunEnd {
    Succeeded,
    Withdrawn,
}

impl Report {
    async fn write(mut self, end: RunEnd) -> Result<()> {
        let start = &self.start;
        match end {
            RunEnd::Withdrawn => self.node.restore(start).await,
            RunEnd::Succeeded => {
                let duration = Some(self.began.until(BootInstant::now()).as_millis() as i64);
                let history =
                    History { succeeded: Some(start.record.began), duration, ..start.history.clone() };
                self.node.write_success(start, &history).await
            }
        }
    }
}

impl OnceRun {
    /// Records the start of a run. Returns `None` if an operator has changed the job since it was read.
    pub(super) async fn record(guard: Guard, mut node: RecordNode, start: Start) -> Result<Option<OnceRun>> {
        let undelivered = Some(Registration::write(&node.nodes.context));
        // This matters only after a success of an earlier release, whose time is in the record that is now overwritten.
        node.set_last_success(start.last_success);
        if !node.try_write(Some(&start.record), &start.history, start.control.clone()).await? {
            return Ok(None);
        }
        let held_node = node.lock.held_node();
        held_node.set_job_run(Arc::new(StartedRun {
            due: start.is_timed().then(|| system_time(start.record.scheduled)),
            last_success_due: start.last_success.map(|success| system_time(success.scheduled)),
            start: start.may_give_back().then(|| start.clone()).into(),
            job: node.nodes.job.clone(),
            context: Arc::downgrade(&node.nodes.context),
            session: held_node.session().clone(),
        }));
        guard.with_measured(Held::start_run);
        // Check the lock again, because the session may have ended right after the write was applied.
        guard.check()?;
        let report = parking_lot::Mutex::new(Some(Box::new(Report {
            node,
            start,
            began: BootInstant::now(),
            undelivered,
        })));
        let (report, unreported) = (ProcessBound::new(report), ProcessBound::new(Arc::default()));
        Ok(Some(OnceRun { guard: Arc::new(guard), report, unreported }))
    }

    /// Notes that the caller has received the turn.
    pub(super) fn deliver(&self) {
        self.guard.set_in_use(true);
        if let Ok(report) = self.report.get() {
            report.lock().iter_mut().for_each(|report| report.undelivered = None);
        }
    }

    /// Warns if the turn ends before the caller has started it or reported its end.
    pub(super) fn expect_report(&self) {
        if let (Ok(report), Ok(unreported)) = (self.report.get(), self.unreported.get())
            && let Some(Report { node, .. }) = report.lock().as_deref()
        {
            unreported.watch(&node.nodes.context, &node.nodes.job, node.lock.held_node());
        }
    }

    /// Announces that the job is about to run on this thread, so that closing the client waits for it until its guard is released.
    /// [`Once::run`](crate::Once::run) does that by itself. `scope` is as for [`Work::start`](crate::Work::start).
    ///
    /// A close lets a job finish undisturbed for two thirds of the grace period. If the job `can_stop`, because it watches its guard, the
    /// guard is then lost, and a job that has noticed no longer counts. Otherwise the job has the whole period.
    ///
    /// # Errors
    /// `CLOSED` if the client is being closed and waits for no other function; the turn is then withdrawn. `LOCK_LOST` if the turn is
    /// over; `FORKED`. The job must not run after any of them.
    ///
    /// # Examples
    /// ```no_run
    /// # fn example(run: zkcoord::OnceRun) -> zkcoord::Result<()> {
    /// run.start(zkcoord::thread_owner(), false)?;
    /// println!("working");
    /// run.succeed().wait()
    /// # }
    /// ```
    pub fn start(&self, scope: u64, can_stop: bool) -> Result<()> {
        self.unreported.get()?.dismiss();
        self.guard.check()?;
        self.report.get()?.lock().as_ref().ok_or_else(already_ended_error)?;
        self.guard.start(Kind::Work, scope, can_stop).inspect_err(|_| drop(self.withdraw()))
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
    /// `LOCK_LOST` if the lock is lost first, as in an outage that outlasts the lease. The success is then never recorded, and the job
    /// runs again. `INDETERMINATE` if the operation's timeout passes first (with 0: a quarter of a second; without one: the session
    /// timeout). The report then goes on in the background, and may still be recorded.
    /// `INVALID_ARGUMENT` if it was called before; `NOT_AUTHORIZED`, `QUOTA`, `CLOSED`, `FORKED`.
    ///
    /// # Cancel safety
    /// Safe: the report begins with this call and goes on in the background. Closing the client waits for it.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(run: zkcoord::OnceRun) -> zkcoord::Result<()> {
    /// println!("working");
    /// run.succeed().await?;
    /// # Ok(()) }
    /// ```
    pub fn succeed(&self) -> Op<()> {
        self.end(RunEnd::Succeeded)
    }

    /// Gives the turn up because the job could not be started, and releases the mutex. The run neither counts, even
    /// [from its start](super::Counted::Start), nor has it failed.
    ///
    /// # Errors
    /// As for [`succeed`](OnceRun::succeed). After `LOCK_LOST` the run has failed.
    ///
    /// # Cancel safety
    /// Safe: the report begins with this call and goes on in the background. Closing the client waits for it.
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
        self.end(RunEnd::Withdrawn)
    }

    fn end(&self, end: RunEnd) -> Op<()> {
        Op::attempt(|| {
            self.unreported.get()?.dismiss();
            let mut report = self.report.get()?.lock().take().ok_or_else(already_ended_error)?;
            let (nodes, guard) = (report.node.nodes.clone(), self.guard.clone());
            let session = guard.session().ok_or_else(Error::forked)?;
            let registration = Registration::write(&nodes.context);
            nodes.context.shared::<Running>().end_work(guard.hold()?.held_node());
            // Take a second guard for the write. If the caller is cancelled and releases its guard, the mutex then stays held
            // until the outcome is recorded.
            let own = share_for_report(&guard);
            let held = if own.is_some() { Ok(()) } else { guard.check() };
            if let Some(own) = &own {
                report.node.lock = own.hold()?.clone();
            }
            let instruments = guard.with_measured(Held::take_run).flatten();
            let (sender, written) = oneshot::channel();
            let session_timeout = session.timeout();
            let releasing = nodes.context.spawn(async move {
                let reporting = Box::pin(async move {
                    let written = if held.is_ok() { report.write(end).await } else { held };
                    instruments.inspect(|instruments| instruments.count_run(end.result(&written)));
                    drop((sender.send(written), own));
                });
                session.keep_while_reachable(registration, reporting).await;
                guard.release().await
            });
            let releasing = releasing.ok_or_else(Error::forked)?;
            Ok(Op::new(&nodes.context.runtime().clone(), move |deadline| async move {
                // Without a deadline, wait for one session timeout at most. If no server has answered by then, the lock is lost
                // anyway.
                let deadline = match deadline {
                    Deadline::Never => Deadline::after(Some(session_timeout)),
                    deadline => deadline.with_timeout_if_once(ZERO_TIMEOUT_WAIT),
                };
                let written = deadline
                    .run(written)
                    .await
                    .ok_or_else(|| end.unconfirmed_error(nodes.record.as_str()))?;
                let written =
                    written.map_err(|_| Error::internal("the task that reports a run ended early"))?;
                // Ignore a timeout of the release, which continues in the background. The outcome of the write is already known.
                let released = deadline.run(releasing).await.and_then(Result::ok).unwrap_or(Ok(()));
                written.map_err(|error| end.unrecorded_error(error)).and(released)
            }))
        })
    }
}

impl Drop for OnceRun {
    fn drop(&mut self) {
        let Ok(report) = self.report.get_mut() else { return };
        if report.get_mut().as_ref().is_some_and(|report| report.undelivered.is_some()) {
            drop(self.withdraw());
        }
    }
}

/// Returns a second guard under which the end of the run can be recorded. Returns `None` if the lock is released or lost, or if
/// the job was told to stop and so may have returned early.
fn share_for_report(guard: &Guard) -> Option<Guard> {
    let node = guard.hold().ok().filter(|hold| !hold.has_ended())?.held_node();
    Some(Guard::new(guard.context().ok()?.clone(), node.join_to_record()?))
}

fn already_ended_error() -> Error {
    Error::new(ErrorCode::InvalidArgument, "run: its success was reported before, or it was withdrawn")
}

impl RunEnd {
    fn result(self, written: &Result<()>) -> Run {
        match (self, written) {
            (RunEnd::Succeeded, Ok(())) => Run::Succeeded,
            (RunEnd::Withdrawn, Ok(())) => Run::Skipped,
            (_, Err(_)) => Run::Failed,
        }
    }

    fn unconfirmed_error(self, record: &str) -> Error {
        let unknown = match self {
            RunEnd::Succeeded => "the success of the run; if it is not recorded, the run has failed",
            RunEnd::Withdrawn => "that the job was not started; if that is not recorded, the run has failed",
        };
        Error::new(ErrorCode::Indeterminate, format!("{record}: no server has confirmed {unknown}"))
    }

    fn unrecorded_error(self, error: Error) -> Error {
        match (self, error.code()) {
            (RunEnd::Succeeded, ErrorCode::LockLost) => {
                let message = format!("{}; the success of the run is not recorded", error.message());
                Error::new(ErrorCode::LockLost, message)
            }
            _ => error,
        }
    }
}
