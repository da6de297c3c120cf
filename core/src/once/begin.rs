//! A call that asks for the turn to run a job. A mutex alone does not remember: the second of two hosts that start a job a second
//! apart would run it again.
//!
//! The job's directory has the directory of a mutex, and a persistent record that says who ran last, when, and for which period. The
//! record survives the reaping of containers, and so does the directory above it.
//!
//! 1. Read the record, and the time on the leader's clock; no host's clock counts. If a time of the schedule comes soon and within the
//!    timeout, wait for it. If no run is due (`policy.rs`), the job is done. So a crowd that asks for a finished job does not queue.
//! 2. Acquire the mutex. If another client has it, the job is running there, or that client is at step 3 and will soon have decided.
//! 3. Read the record, and write it again, unchanged. The `mtime` of that write is the leader's time. If no run was due when the caller
//!    asked, release the mutex. A record of a run whose mutex is free belongs to a client that died or failed, so the run is due again.
//!    The first client with a new schedule comes here even if no run is due, and records its adoption (`adoptions.rs`).
//! 4. Write who runs now, and let the caller run. If the caller has given up by then, write the record of step 3 again.
//! 5. When the run has succeeded, record that (`run.rs`). With [`Counted::Start`] it counts since step 4. Release the mutex.
//!
//! Every write of the record is one transaction with a check of the mutex's node (`record_node.rs`). So a client that has lost the
//! mutex changes nothing.

use std::time::Duration;

use tokio::sync::oneshot;
use tokio::time::{sleep, timeout};

use super::adoptions::Adoptions;
use super::history::History;
use super::nodes::Nodes;
use super::policy::{Policy, cutoff};
use super::record::{Progress, Record, system_time};
use super::record_node::RecordNode;
use super::run::{OnceRun, Start};
use super::schedule::Schedule;
use super::{Counted, Turn, bounded};
use crate::error::{Error, ErrorCode, Result};
use crate::locks::acquire::{TRIES_PER_SESSION_TIMEOUT, try_once};
use crate::locks::{Guard, Mutex};
use crate::op::Deadline;
use crate::op::deadline::ONE_ANSWER;
use crate::util::time::Instant;
use crate::work::running::Running;

/// The pause before a client that found the mutex taken looks again, if the holder has not decided yet whether it runs.
const DECIDING_PAUSE: Duration = Duration::from_millis(10);

/// The longest time for which a holder is taken to be deciding. It takes three round trips.
const DECIDING_LIMIT: Duration = Duration::from_secs(1);

/// How long a call that tries once waits for a scheduled time. A scheduler that fires on the second would otherwise miss the run whenever
/// its clock is a millisecond ahead.
const CLOCK_ERROR: Duration = Duration::from_secs(1);

/// One call of [`Once::begin`](super::Once::begin).
pub(super) struct Call {
    nodes: Nodes,
    mutex: Mutex,
    policy: Policy,
    counted: Counted,
    deadline: Deadline,
    /// The time of the call counts. Otherwise a client that waited for a long run would repeat it.
    asked: Instant,
    /// The same on the leader's clock. It is estimated once, so that all steps agree on whether a time had come.
    asked_at: Option<i64>,
    /// The start that this call may have recorded without running the job.
    unused: Option<Start>,
    /// The next scheduled time or period, once the call has its answer.
    next_call: Option<i64>,
}

/// What a client without the mutex has read.
struct Snapshot {
    record: Option<Record>,
    /// Read only for a schedule.
    history: History,
    now: Option<i64>,
}

/// The meaning of a record for a client without the mutex.
enum Reading {
    /// No run is due.
    Done(Option<Record>),
    /// The run is under way if the mutex is taken.
    Unfinished(Record),
    Due,
}

impl Call {
    pub(super) fn new(
        nodes: Nodes,
        mutex: Mutex,
        policy: Policy,
        counted: Counted,
        deadline: Deadline,
    ) -> Call {
        Call {
            nodes,
            mutex,
            policy,
            counted,
            deadline,
            asked: Instant::now(),
            asked_at: None,
            unused: None,
            next_call: None,
        }
    }

    /// Does steps 1 to 4.
    pub(super) async fn turn(&mut self) -> Result<Turn> {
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

    /// Returns when to ask again after [`turn`](Call::turn), at most `limit` after this call.
    pub(super) fn next_call(&self, limit: Duration) -> Instant {
        let pause = self.next_call.zip(self.asked_at).map(|(next, asked)| (next - asked).max(1) as u64);
        self.asked + pause.map_or(limit, Duration::from_millis).min(limit)
    }

    async fn ask(&mut self) -> Result<Turn> {
        let (deadline, context) = (self.deadline, self.nodes.context.clone());
        if deadline.is_once() {
            try_once(&context, deadline, context.connected()).await?;
        }
        match self.read_on_time().await {
            Ok(Reading::Done(record)) => return Ok(self.not_due(record)),
            Ok(Reading::Unfinished(_) | Reading::Due) => {}
            // However short its timeout is, a call learns of a run that is under way.
            Err(error) if error.code() == ErrorCode::Timeout && !deadline.is_once() => {}
            Err(error) => return Err(error),
        }
        let deadline = self.deadline;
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
                Ok(Reading::Done(record)) => return Ok(self.not_due(record)),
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

    /// Returns whether the call may wait so long for a scheduled time.
    fn has_time_for(&self, wait: Duration) -> bool {
        match self.deadline {
            _ if self.policy.asks_once => true,
            Deadline::Never => true,
            Deadline::Once => wait <= CLOCK_ERROR,
            Deadline::At(end) => self.asked + wait + ONE_ANSWER <= end,
        }
    }

    /// Does step 1.
    async fn read_on_time(&mut self) -> Result<Reading> {
        let limit = bounded(self.deadline, &self.nodes.context);
        let snapshot = limit.answer(self.snapshot()).await?;
        let now = snapshot.now;
        // The call is taken to be made now, if it had to wait for a connection.
        (self.asked, self.asked_at) = (Instant::now(), now);
        let early_by = now.and_then(|now| self.policy.rule.early_by(now));
        let Some(early_by) = early_by.filter(|ms| self.has_time_for(Duration::from_millis(*ms as u64)))
        else {
            return limit.answer(self.interpret(snapshot)).await;
        };
        let wait = Duration::from_millis(early_by as u64);
        if self.policy.asks_once
            && let Deadline::At(end) = &mut self.deadline
        {
            let attempt = self.nodes.context.options().session_timeout / TRIES_PER_SESSION_TIMEOUT;
            *end = (self.asked + wait + attempt).clamp(*end, *end + wait);
        }
        // The read fails if the client is being closed.
        let _closing = timeout(wait, self.nodes.context.closing()).await;
        (self.asked, self.asked_at) = (Instant::now(), now.map(|now| now + early_by));
        bounded(self.deadline, &self.nodes.context).answer(self.read()).await
    }

    async fn read(&self) -> Result<Reading> {
        self.interpret(self.snapshot().await?).await
    }

    async fn snapshot(&self) -> Result<Snapshot> {
        if self.policy.rule.schedule().is_none() {
            let (record, now) = self.nodes.record(self.policy.rule.is_timed()).await?;
            return Ok(Snapshot { record, history: History::default(), now });
        }
        let (stored, mut now) = self.nodes.stored_and_time().await?;
        if now.is_none() && self.asked_at.is_none() {
            now = self.nodes.time().await?;
        }
        Ok(Snapshot { record: stored.record, history: stored.history, now })
    }

    async fn interpret(&self, Snapshot { record, history, now }: Snapshot) -> Result<Reading> {
        let is_due = match now {
            Some(now) => {
                let (is_due, unwritten) = self.assess(record.as_ref(), &history, now).await?;
                is_due || unwritten.is_some()
            }
            None => self.policy.rule.is_timed() || record.is_none(),
        };
        let Some(record) = record else { return Ok(if is_due { Reading::Due } else { Reading::Done(None) }) };
        Ok(match record.progress {
            Progress::Done if is_due => Reading::Due,
            Progress::Done => Reading::Done(Some(record)),
            Progress::Started if !is_due && !self.nodes.is_locked().await? => {
                // The run may have been withdrawn between the two reads.
                let (again, _) = self.nodes.record(false).await?;
                if again == Some(record) { Reading::Done(again) } else { Reading::Due }
            }
            Progress::Started | Progress::Running => Reading::Unfinished(record),
        })
    }

    /// Returns whether a run is due, and the adoptions to write if this call is the first with its schedule.
    async fn assess(
        &self,
        last: Option<&Record>,
        history: &History,
        now: i64,
    ) -> Result<(bool, Option<Adoptions>)> {
        let asked = self.asked_at.unwrap_or(now);
        let Some(schedule) = self.policy.new_schedule(last, history) else {
            return Ok((self.policy.is_due(last, None, asked, now), None));
        };
        let is_due = |adopted| self.policy.is_due(last, cutoff(last, history, adopted), asked, now);
        let own = self.policy.adopted_at(asked, self.asked);
        let adoptions = self.nodes.adoptions(last).await?;
        Ok(match adoptions.time_of(&schedule) {
            Some(first) => (is_due(first.min(own)), None),
            None => (is_due(own), Some(adoptions.with(own, schedule))),
        })
    }

    /// Returns the answer for a job that is not due. If no run counts, it names nobody, and the time that was skipped.
    fn not_due(&mut self, last: Option<Record>) -> Turn {
        let asked = self.asked_at.unwrap_or_default();
        self.next_call = self.policy.next_call(last.as_ref(), asked);
        match last.filter(|last| last.progress != Progress::Running) {
            Some(last) => last.into_done(),
            None => {
                let skipped = self.policy.rule.schedule().and_then(|schedule| schedule.latest(asked));
                Turn::Done { by: String::new(), since: system_time(skipped.unwrap_or(asked)) }
            }
        }
    }

    /// Does step 2. Returns `None` if the call does not wait, and another client has the mutex.
    async fn acquire(&self) -> Result<Option<Guard>> {
        match self.deadline.is_once() {
            true => self.mutex.try_acquire().await,
            false => self.mutex.acquire().until(self.deadline).await.map(Some),
        }
    }

    /// Returns what has become of an unfinished run, or `None` if it has failed. A timeout alone does not show that the mutex is taken.
    async fn confirm(&mut self, record: Record) -> Result<Option<Turn>> {
        if self.nodes.is_locked().await? {
            return Ok(Some(record.into_running()));
        }
        Ok(match self.read().await? {
            Reading::Done(record) => Some(self.not_due(record)),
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
        guard.set_in_use(false);
        guard.hold()?.held_node().set_independent(true);
        let stored = self.nodes.stored_for_holder().await?;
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
        let asked = *self.asked_at.get_or_insert(now - waited);
        if let (false, unwritten) = self.assess(last.as_ref(), &stored.history, now).await? {
            if let Some(adoptions) = unwritten {
                self.nodes.write_adoptions(&adoptions, guard.node()).await?;
            }
            return Ok(self.not_due(last));
        }
        // A new leader's clock may be behind, and a run must not seem to begin before its time.
        let mut record = self.policy.rule.run(
            last.as_ref(),
            asked,
            now.max(asked),
            &self.nodes.context.options().identity,
        );
        if self.counted == Counted::Start {
            record.progress = Progress::Started;
        }
        self.next_call = self.policy.next_call(Some(&record), asked);
        let history = last.as_ref().map(|last| stored.history.after(last)).unwrap_or_default();
        let history = History { schedule: self.policy.rule.schedule().map(Schedule::encode), ..history };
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
