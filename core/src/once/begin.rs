//! A call that asks for the turn to run a job. A mutex alone does not remember: the second of two hosts that start a job a second
//! apart would run it again.
//!
//! The job's directory has the directory of a mutex, and a persistent record that says who ran last, when, and for which period. The
//! record survives the reaping of containers, and so does the directory above it.
//!
//! 1. Read the record, the control, and the time on the leader's clock; no host's clock counts. If a time of the schedule comes soon and within the
//!    timeout, wait for it. If no run is due (`policy.rs`), the job is done. So a crowd that asks for a finished job does not queue.
//! 2. Acquire the mutex. If another client has it, the job is running there, or that client is at step 3 and will soon have decided.
//! 3. Read the record, and write it again, unchanged. The `mtime` of that write is the leader's time. If no run was due when the caller
//!    asked, release the mutex. A record of a run whose mutex is free belongs to a client that died or failed, so the run is due again.
//!    The first client with a new schedule comes here even if no run is due, and records its adoption (`adoptions.rs`).
//! 4. Write who runs now, count the attempt, take the trigger, and let the caller run. If an operator has changed the control since
//!    step 3, that is refused: go to 2. If the caller has given up by then, take all of it back.
//! 5. When the run has succeeded, record that (`run.rs`). With [`Counted::Start`] it counts since step 4. Release the mutex.
//!
//! Every write of the record is one transaction with a check of the mutex's node (`record_node.rs`). So a client that has lost the
//! mutex changes nothing. `decide.rs` has steps 3 and 4.

use std::time::Duration;

use tokio::time::{sleep, timeout};

use super::adoptions::Adoptions;
use super::control::Control;
use super::nodes::{Nodes, Stored};
use super::policy::{Policy, cutoff};
use super::record::{Progress, Record, system_time};
use super::run::Start;
use super::skip::{Answer, Skip, SkipReason};
use super::{Counted, bounded};
use crate::error::{Error, ErrorCode, Result};
use crate::locks::acquire::{TRIES_PER_SESSION_TIMEOUT, try_once};
use crate::locks::{Guard, Mutex};
use crate::op::Deadline;
use crate::op::deadline::ONE_ANSWER;
use crate::util::time::Instant;

/// The pause before a client that found the mutex taken looks again, if the holder has not decided yet whether it runs.
const DECIDING_PAUSE: Duration = Duration::from_millis(10);

/// The longest time for which a holder is taken to be deciding. It takes three round trips.
pub(super) const DECIDING_LIMIT: Duration = Duration::from_secs(1);

/// How long a call that tries once waits for a scheduled time. A scheduler that fires on the second would otherwise miss the run whenever
/// its clock is a millisecond ahead.
const CLOCK_ERROR: Duration = Duration::from_secs(1);

/// The longest sleep between two calls. This host's timers drift from the leader's clock, and stop while the host is suspended.
const MAX_SLEEP: Duration = Duration::from_secs(3600);

/// One call of [`Once::begin`](super::Once::begin).
pub(super) struct Call {
    pub(super) nodes: Nodes,
    mutex: Mutex,
    pub(super) policy: Policy,
    pub(super) counted: Counted,
    deadline: Deadline,
    /// The time of the call counts. Otherwise a client that waited for a long run would repeat it.
    pub(super) asked: Instant,
    /// The same on the leader's clock. It is estimated once, so that all steps agree on whether a time had come.
    pub(super) asked_at: Option<i64>,
    /// The start that this call may have recorded without running the job.
    pub(super) unused: Option<Start>,
    /// The time at which to ask again, once the call has its answer.
    pub(super) next_call: Option<i64>,
}

/// The meaning of a record for a client without the mutex.
enum Reading {
    /// No run is due.
    Skip(SkipReason, Option<Record>, Control),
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
    pub(super) async fn turn(&mut self) -> Result<Answer> {
        use ErrorCode::{Closed, ConnectionLost, LockLost, SessionExpired, Timeout};
        let error = match self.ask_until_retry().await {
            Ok(answer) => return Ok(answer),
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

    /// Returns when to ask again after [`turn`](Call::turn).
    pub(super) fn next_call(&self) -> Instant {
        let pause = self.next_call.zip(self.asked_at).map(|(next, asked)| (next - asked).max(1) as u64);
        self.asked + pause.map_or(MAX_SLEEP, Duration::from_millis).min(MAX_SLEEP)
    }

    /// Asks for the turn, and again after a back-off that ends within the timeout, since the caller is there to take over a failed run.
    /// `serve` does its own waiting.
    async fn ask_until_retry(&mut self) -> Result<Answer> {
        loop {
            let answer = self.ask().await?;
            if !answer.as_ref().is_err_and(|skip| skip.why == SkipReason::BackingOff) {
                return Ok(answer);
            }
            let retry = self.next_call();
            let has_time = match self.deadline {
                Deadline::Never => self.policy.serving_since.is_none(),
                Deadline::Once => false,
                Deadline::At(end) => retry + ONE_ANSWER <= end,
            };
            if !has_time {
                return Ok(answer);
            }
            // The next read fails if the client is being closed.
            let wait = retry.saturating_duration_since(Instant::now());
            let _closing = timeout(wait, self.nodes.context.closing()).await;
        }
    }

    async fn ask(&mut self) -> Result<Answer> {
        let (deadline, context) = (self.deadline, self.nodes.context.clone());
        if deadline.is_once() {
            try_once(&context, deadline, context.connected()).await?;
        }
        match self.read_on_time().await {
            Ok(Reading::Skip(why, last, control)) => return Ok(Err(self.skip(why, last, control))),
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
                    Ok(None) => continue,
                    Ok(Some(answer)) => return Ok(answer),
                    Err(error) => return Err(error),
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
                Ok(Reading::Skip(why, last, control)) => return Ok(Err(self.skip(why, last, control))),
                Ok(Reading::Unfinished(record)) => {
                    let Some(timeout) = timeout else {
                        return Ok(Err(record.into_skip(SkipReason::Running)));
                    };
                    return soon().answer(self.confirm(record)).await.ok().flatten().map(Err).ok_or(timeout);
                }
                Ok(Reading::Due) if self.asked.elapsed() < DECIDING_LIMIT => sleep(DECIDING_PAUSE).await,
                Ok(Reading::Due) => match (self.holder(soon()).await?, timeout) {
                    (Some(skip), _) => return Ok(Err(skip)),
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
            // `serve` sleeps by itself, so that it notices a trigger meanwhile.
            Deadline::Never => self.policy.serving_since.is_none() || wait <= CLOCK_ERROR,
            Deadline::Once => wait <= CLOCK_ERROR,
            Deadline::At(end) => self.asked + wait + ONE_ANSWER <= end,
        }
    }

    /// Does step 1.
    async fn read_on_time(&mut self) -> Result<Reading> {
        let limit = bounded(self.deadline, &self.nodes.context);
        let (stored, now) = limit.answer(self.snapshot()).await?;
        // The call is taken to be made now, if it had to wait for a connection.
        (self.asked, self.asked_at) = (Instant::now(), now);
        let early_by = now.and_then(|now| self.policy.rule.early_by(now));
        let Some(early_by) = early_by.filter(|ms| self.has_time_for(Duration::from_millis(*ms as u64)))
        else {
            return limit.answer(self.interpret(stored, now)).await;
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

    async fn read(&mut self) -> Result<Reading> {
        let (stored, now) = self.snapshot().await?;
        self.interpret(stored, now).await
    }

    /// Reads the job without the mutex, and the leader's time if the rule needs it. Only a schedule needs the history.
    async fn snapshot(&self) -> Result<(Stored, Option<i64>)> {
        if self.policy.rule.schedule().is_none() {
            return self.nodes.record(self.policy.rule.is_timed()).await;
        }
        let (stored, mut now) = self.nodes.stored(true).await?;
        if now.is_none() && self.asked_at.is_none() {
            now = self.nodes.time().await?;
        }
        Ok((stored, now))
    }

    async fn interpret(&mut self, stored: Stored, now: Option<i64>) -> Result<Reading> {
        self.policy.has_seen_run |= stored.record.is_some();
        let skip = match now {
            Some(now) => {
                let (skip, unwritten) = self.assess(&stored, now).await?;
                skip.filter(|_| unwritten.is_none())
            }
            None => self.policy.skip_at_any_time(stored.record.as_ref(), &stored.control_node.control),
        };
        let control = stored.control_node.control;
        let Some(record) = stored.record else {
            return Ok(skip.map_or(Reading::Due, |why| Reading::Skip(why, None, control)));
        };
        Ok(match (record.progress, skip) {
            (Progress::Done, None) => Reading::Due,
            (Progress::Done, Some(why)) => Reading::Skip(why, Some(record), control),
            (Progress::Running, Some(why)) if control.has_failed(&record) => {
                Reading::Skip(why, Some(record), control)
            }
            (Progress::Started, Some(why)) if !self.nodes.is_locked().await? => {
                // The run may have been withdrawn between the two reads.
                let again = self.nodes.record(false).await?.0.record;
                if again == Some(record) { Reading::Skip(why, again, control) } else { Reading::Due }
            }
            (Progress::Started | Progress::Running, _) => Reading::Unfinished(record),
        })
    }

    /// Returns why no run is due, and the adoptions to write if this call is the first with its schedule.
    pub(super) async fn assess(
        &self,
        stored: &Stored,
        now: i64,
    ) -> Result<(Option<SkipReason>, Option<Adoptions>)> {
        let (last, history, asked) = (stored.record.as_ref(), &stored.history, self.asked_at.unwrap_or(now));
        let skip = |cutoff| {
            let is_due = self.policy.is_due(last, cutoff, asked, now);
            self.policy.skip(is_due, last, &stored.control_node.control, asked, now)
        };
        let Some(schedule) = self.policy.new_schedule(last, history) else { return Ok((skip(None), None)) };
        let own = self.policy.adopted_at(asked, self.asked);
        let adoptions = self.nodes.adoptions(last).await?;
        Ok(match adoptions.time_of(&schedule) {
            Some(first) => (skip(cutoff(last, history, first.min(own))), None),
            None => (skip(cutoff(last, history, own)), Some(adoptions.with(own, schedule))),
        })
    }

    /// Returns the answer for a job that is not due. If it is done although no run counts, the answer names nobody, and the time that
    /// was skipped.
    pub(super) fn skip(&mut self, why: SkipReason, last: Option<Record>, control: Control) -> Skip {
        let asked = self.asked_at.unwrap_or_default();
        self.next_call = self.policy.next_call_after(why, last.as_ref(), &control, asked);
        match (
            control.pause,
            last.filter(|last| why != SkipReason::Done || last.progress != Progress::Running),
        ) {
            (Some(pause), _) => Skip { why, by: pause.by, since: system_time(pause.since) },
            (None, Some(last)) => last.into_skip(why),
            (None, None) => {
                let skipped = self.policy.rule.schedule().and_then(|schedule| schedule.latest(asked));
                Skip { why, by: String::new(), since: system_time(skipped.unwrap_or(asked)) }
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
    async fn confirm(&mut self, record: Record) -> Result<Option<Skip>> {
        if self.nodes.is_locked().await? {
            return Ok(Some(record.into_skip(SkipReason::Running)));
        }
        Ok(match self.read().await? {
            Reading::Skip(why, last, control) => Some(self.skip(why, last, control)),
            Reading::Unfinished(next) if next != record => Some(next.into_skip(SkipReason::Running)),
            Reading::Unfinished(_) | Reading::Due => None,
        })
    }

    /// Returns the answer of a holder that has not written yet that it runs, or `None` if the mutex is free.
    async fn holder(&self, deadline: Deadline) -> Result<Option<Skip>> {
        let queue = self.mutex.inspect().until(deadline).await?;
        Ok(queue.first().map(|holder| Skip {
            why: SkipReason::Running,
            by: holder.identity.clone(),
            since: holder.waiting_since,
        }))
    }
}
