//! A call that asks for the turn to run a job. A mutex alone does not remember: the second of two hosts that start a job a second
//! apart would run it again.
//!
//! The job's directory has the directory of a mutex, and a persistent record that says who ran last, when, and for which period. The
//! record survives the reaping of containers, and so does the directory above it.
//!
//! 1. Read the record, and the time on the leader's clock; no host's clock counts. If a time of the schedule is about to come, wait
//!    for it. If no run is due (`recurrence.rs`), the job is done. So a crowd that asks for a finished job does not queue.
//! 2. Acquire the mutex. If another client has it, the job is running there, or that client is at step 3 and will soon have decided.
//! 3. Read the record, and write it again, unchanged. The `mtime` of that write is the leader's time. If no run was due when the caller
//!    asked, release the mutex. A record of a run whose mutex is free belongs to a client that died or failed, so the run is due again.
//! 4. Write who runs now, and let the caller run. If the caller has given up by then, write the record of step 3 again.
//! 5. When the run has succeeded, record that (`run.rs`). With [`Counted::Start`] it counts since step 4. Release the mutex.
//!
//! Every write of the record is one transaction with a check of the mutex's node (`record_node.rs`). So a client that has lost the
//! mutex changes nothing.

use std::time::Duration;

use tokio::sync::oneshot;
use tokio::time::{sleep, timeout};

use super::history::History;
use super::nodes::Nodes;
use super::record::{Progress, Record};
use super::record_node::RecordNode;
use super::recurrence::Recurrence;
use super::run::{OnceRun, Start};
use super::schedule::Schedule;
use super::{Counted, Turn, bounded};
use crate::error::{Error, ErrorCode, Result};
use crate::locks::acquire::try_once;
use crate::locks::{Guard, Mutex};
use crate::op::Deadline;
use crate::op::deadline::ONE_ANSWER;
use crate::util::time::Instant;
use crate::work::running::Running;

/// The pause before a client that found the mutex taken looks again, if the holder has not decided yet whether it runs.
const DECIDING_PAUSE: Duration = Duration::from_millis(10);

/// The longest time for which a holder is taken to be deciding. It takes three round trips.
const DECIDING_LIMIT: Duration = Duration::from_secs(1);

/// One call of [`Once::begin`](super::Once::begin).
pub(super) struct Call {
    nodes: Nodes,
    mutex: Mutex,
    rule: Recurrence,
    counted: Counted,
    deadline: Deadline,
    /// The time of the call counts. Otherwise a client that waited for a long run would repeat it.
    asked: Instant,
    /// The same on the leader's clock. It is estimated once, so that all steps agree on whether a time had come.
    asked_at: Option<i64>,
    /// The start that this call may have recorded without running the job.
    unused: Option<Start>,
}

/// The meaning of a record for a client without the mutex.
enum Reading {
    Done(Record),
    /// The run is under way if the mutex is taken.
    Unfinished(Record),
    Due,
}

impl Call {
    pub(super) fn new(
        nodes: Nodes,
        mutex: Mutex,
        rule: Recurrence,
        counted: Counted,
        deadline: Deadline,
    ) -> Call {
        Call { nodes, mutex, rule, counted, deadline, asked: Instant::now(), asked_at: None, unused: None }
    }

    /// Does steps 1 to 4.
    pub(super) async fn turn(mut self) -> Result<Turn> {
        use ErrorCode::{Closed, ConnectionLost, LockLost, SessionExpired, Timeout};
        let error = match self.ask().await {
            Ok(turn) => return Ok(turn),
            Err(error) => error,
        };
        let may_count = self.counted == Counted::Start && self.unused.is_some();
        if !may_count
            || !matches!(error.code(), Timeout | LockLost | ConnectionLost | SessionExpired | Closed)
        {
            return Err(error);
        }
        let message = format!(
            "{}: the job has not run, but its start may have been recorded, and then counts until the job is forgotten: {}",
            self.nodes.record.as_str(),
            error.message()
        );
        Err(Error::new(ErrorCode::Indeterminate, message))
    }

    async fn ask(&mut self) -> Result<Turn> {
        let (deadline, context) = (self.deadline, self.nodes.context.clone());
        if deadline.is_once() {
            try_once(&context, deadline, context.connected()).await?;
        }
        match bounded(deadline, &context).answer(self.read_on_time(bounded(deadline, &context))).await {
            Ok(Reading::Done(record)) => return Ok(record.into_done()),
            Ok(Reading::Unfinished(_) | Reading::Due) => {}
            // However short its timeout is, a call learns of a run that is under way.
            Err(error) if error.code() == ErrorCode::Timeout && !deadline.is_once() => {}
            Err(error) => return Err(error),
        }
        loop {
            let timeout = match self.acquire().await {
                Ok(Some(guard)) => match bounded(deadline, &context).answer(self.decide(guard)).await {
                    Err(error) if error.code() == ErrorCode::LockLost && !deadline.is_once() => continue,
                    outcome => return outcome,
                },
                Ok(None) => None,
                Err(error) if error.code() == ErrorCode::Timeout && self.unused.is_none() => Some(error),
                Err(error) => return Err(error),
            };
            // Time was up because the mutex is taken, or because no server answers: then this fails too.
            let soon = || match deadline.is_once() {
                true => bounded(deadline, &context),
                false => Deadline::Once.once_within(ONE_ANSWER),
            };
            match soon().answer(self.read()).await {
                Ok(Reading::Done(record)) => return Ok(record.into_done()),
                Ok(Reading::Unfinished(record)) => {
                    let Some(timeout) = timeout else { return Ok(record.into_running()) };
                    return soon().answer(self.confirm(record)).await.ok().flatten().ok_or(timeout);
                }
                Ok(Reading::Due) if self.asked.elapsed() < DECIDING_LIMIT => sleep(DECIDING_PAUSE).await,
                Ok(Reading::Due) => match (self.holder(soon()).await?, timeout) {
                    (Some(turn), _) => return Ok(turn),
                    (None, Some(timeout)) => return Err(timeout),
                    // The holder has just decided.
                    (None, None) => {}
                },
                Err(error) => return Err(timeout.unwrap_or(error)),
            }
        }
    }

    /// Does step 1. It waits for a time of the schedule only if that leaves half of the time until `deadline` for the other steps.
    async fn read_on_time(&mut self, deadline: Deadline) -> Result<Reading> {
        let patience = deadline.remaining().unwrap_or(Duration::MAX) / 2;
        let (record, mut now) = self.nodes.record(self.rule.is_timed()).await?;
        if now.is_none() && self.rule.schedule().is_some() {
            now = self.nodes.time().await?;
        }
        // The call is taken to be made now, if it had to wait for a connection.
        (self.asked, self.asked_at) = (Instant::now(), now);
        let early_by = now.and_then(|now| self.rule.early_by(now));
        match early_by.filter(|early_by| Duration::from_millis(*early_by as u64) <= patience) {
            None => self.interpret(record, now).await,
            Some(early_by) => {
                // The read fails if the client is being closed.
                let _closing =
                    timeout(Duration::from_millis(early_by as u64), self.nodes.context.closing()).await;
                (self.asked, self.asked_at) = (Instant::now(), now.map(|now| now + early_by));
                self.read().await
            }
        }
    }

    async fn read(&self) -> Result<Reading> {
        let (record, now) = self.nodes.record(self.rule.is_timed()).await?;
        self.interpret(record, now).await
    }

    async fn interpret(&self, record: Option<Record>, now: Option<i64>) -> Result<Reading> {
        let Some(record) = record else { return Ok(Reading::Due) };
        let is_due = match now {
            Some(now) => self.rule.is_due(&record, self.asked_at.unwrap_or(now), now),
            None => self.rule.is_timed(),
        };
        Ok(match record.progress {
            Progress::Done if is_due => Reading::Due,
            Progress::Done => Reading::Done(record),
            Progress::Started if !is_due && !self.nodes.is_locked().await? => {
                // The run may have been withdrawn between the two reads.
                let (again, _) = self.nodes.record(false).await?;
                if again.as_ref() == Some(&record) { Reading::Done(record) } else { Reading::Due }
            }
            Progress::Started | Progress::Running => Reading::Unfinished(record),
        })
    }

    /// Does step 2. Returns `None` if the call does not wait, and another client has the mutex.
    async fn acquire(&self) -> Result<Option<Guard>> {
        match self.deadline.is_once() {
            true => self.mutex.try_acquire().await,
            false => self.mutex.acquire().until(self.deadline).await.map(Some),
        }
    }

    /// Returns what has become of an unfinished run, or `None` if it has failed. A timeout alone does not show that the mutex is taken.
    async fn confirm(&self, record: Record) -> Result<Option<Turn>> {
        if self.nodes.is_locked().await? {
            return Ok(Some(record.into_running()));
        }
        Ok(match self.read().await? {
            Reading::Done(record) => Some(record.into_done()),
            Reading::Unfinished(next) if next != record => Some(next.into_running()),
            Reading::Unfinished(_) | Reading::Due => None,
        })
    }

    /// Returns the answer of a holder that has not written yet that it runs, or `None` if the mutex is free.
    async fn holder(&self, deadline: Deadline) -> Result<Option<Turn>> {
        let queue = self.mutex.inspect().until(deadline).await?;
        Ok(queue
            .first()
            .map(|holder| Turn::Running { by: holder.identity.clone(), since: holder.waiting_since }))
    }

    /// Does steps 3 and 4.
    async fn decide(&mut self, guard: Guard) -> Result<Turn> {
        let stored = self.nodes.stored().await?;
        let mut node = RecordNode::new(self.nodes.clone(), &guard, &stored)?;
        let mut last = stored.record;
        if let Some(unused) = self.unused.as_ref().filter(|unused| last.as_ref() == Some(&unused.record)) {
            last.clone_from(&unused.last);
        }
        // Measured before the write: its reply may be late, and the call must not seem to belong to the period before.
        let waited = self.asked.elapsed().as_millis() as i64;
        let now = loop {
            match node.write(last.as_ref(), None).await? {
                Some(now) => break now,
                None => last = None,
            }
        };
        self.unused = None;
        let asked = self.asked_at.unwrap_or(now - waited);
        if let Some(last) = last.as_ref().filter(|last| !self.rule.is_due(last, asked, now)) {
            return Ok(last.clone().into_done());
        }
        // A new leader's clock may be behind, and a run must not seem to begin before its time.
        let mut record =
            self.rule.run(last.as_ref(), asked, now.max(asked), &self.nodes.context.options().identity);
        if self.counted == Counted::Start {
            record.progress = Progress::Started;
        }
        let history = last.as_ref().map(|last| stored.history.after(last)).unwrap_or_default();
        let history = History { schedule: self.rule.schedule().map(Schedule::encode), ..history };
        self.start(guard, node, Start { record, history, last }).await.map(Turn::Run)
    }

    /// Does step 4, in a task that outlives the call.
    async fn start(&mut self, guard: Guard, node: RecordNode, start: Start) -> Result<OnceRun> {
        self.nodes.context.shared::<Running>().check_open()?;
        self.unused = Some(start.clone());
        let (sender, started) = oneshot::channel();
        let starting = self.nodes.context.spawn(async move {
            // A turn that nobody receives withdraws itself.
            drop(sender.send(OnceRun::record(guard, node, start).await));
        });
        starting.ok_or_else(Error::forked)?;
        started.await.map_err(|_| Error::internal("the task that starts a run ended early"))?
    }
}
