//! Waits for another client's run of a job, in order to take over if that run fails: step 2 of `begin.rs`.
//!
//! 1. Queue for the job's mutex. Without a timeout, a call for a recurring job needs one of the *places* of its run, and skips the
//!    job if all are taken. Otherwise a scheduler that polls would use up the processes and connections of its host. A standby takes a
//!    place only after a while, or the workers of one host could take them all, and the run would be lost with that host.
//! 2. While another client is ahead, watch the record, and leave the queue once the job is done. So all standbys learn that
//!    together, and not one after another through the mutex.
//! 3. Without a timeout, leave the queue when the next run is due, or after `leave`. With or without one, a close ends the standby
//!    for a recurring job with a skip.
//! 4. If the run has failed, a call without a timeout backs off before it takes over. It keeps the mutex meanwhile, so that the
//!    other standbys back off too, and keep their places. An operator's change ends the sleep (`watch.rs`).

use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use tokio::sync::watch;
use tokio::time::timeout;

use super::begin::{Call, RecordStatus};
use super::nodes::StoredJob;
use super::policy::FIRST_BACKOFF;
use super::record::{Progress, Record, system_time};
use super::skip::{Skip, SkipReason};
use super::watch::JobWatch;
use crate::error::{Error, ErrorCode, Result};
use crate::locks::Guard;
use crate::op::deadline::ZERO_TIMEOUT_WAIT;
use crate::op::{AcquireOptions, Deadline};
use crate::session::WatchEvent;
use crate::util::time::{Instant, sleep_until};
use crate::work::running::Running;

/// The number of places for one run, unless the job has more attempts. One would not do, because a rolling deploy can stop that
/// standby just before it stops the run.
const PLACES: usize = 8;

/// The milliseconds after which a standby takes a place. The calls of a fleet for one scheduled time come within it.
const PLACE_TAKEN_AFTER: i64 = 30_000;

/// What a call remembers about its wait.
#[derive(Default)]
pub(super) struct Standby {
    /// When the next run is due, if the call has no timeout. Set by its first read. It does not limit the call's requests, so a
    /// call that comes just before the next run still takes a free mutex.
    end: Option<Deadline>,
    /// The latest record that the call has seen.
    pub(super) last: Option<Record>,
    /// What kept the call from running the job when it last began to wait.
    reason: Option<SkipReason>,
    has_queued: bool,
    /// `true` if no run is due, and the call wants the mutex only to store the adoption of its schedule.
    pub(super) only_adopts: bool,
    /// The start time of the last run that is known to have failed, and when the call learned that.
    failure: Option<(i64, Instant)>,
    /// When the back-off after that failure ends, once the call has the mutex.
    takeover: Option<Instant>,
}

impl Standby {
    /// Notes that `run` has failed, and returns since when the call knows that.
    fn note_failure(&mut self, run: &Record) -> Instant {
        if self.failure.take_if(|(began, _)| *began != run.began).is_some() {
            self.takeover = None;
        }
        self.failure.get_or_insert((run.began, Instant::now())).1
    }
}

/// The outcome of waiting for a job's mutex.
pub(super) enum Waited {
    Acquired(Guard),
    /// Another client has finished the job.
    Skipped(Skip),
    /// Another client has the mutex, and the call does not wait, has no place, or has stood by for long enough.
    Busy,
}

impl Call {
    /// Returns whether the call has no timeout, and does not come from `serve`, which rides out outages and never piles up.
    pub(super) fn stands_by(&self) -> bool {
        self.deadline == Deadline::Never && self.policy.serving_since.is_none()
    }

    /// Returns whether the call needs a place (step 1).
    pub(super) fn needs_place(&self) -> bool {
        self.stands_by() && self.policy.rule.is_timed()
    }

    /// Returns whether a close ends the call's wait with a skip. The caller of a job that does not recur may depend on its work.
    pub(super) fn skips_at_close(&self) -> bool {
        self.policy.rule.is_timed() && self.policy.serving_since.is_none()
    }

    /// Returns whether `leave` has ended the call's standby.
    pub(super) fn has_left(&self) -> bool {
        self.stands_by() && self.loops.get().is_ok_and(|loops| loops.left().now_or_never().is_some())
    }

    pub(super) fn note_standby_end(&mut self) {
        if self.stands_by() && self.standby.end.is_none() {
            let (last, asked) = (self.standby.last.as_ref(), self.asked_at.unwrap_or_default());
            self.standby.end = Some(Deadline::after(self.policy.rule.until_following_run(last, asked)));
        }
    }

    /// Acquires the job's mutex (steps 1 to 3).
    pub(super) async fn acquire(&mut self) -> Result<Waited> {
        if self.deadline.is_once() {
            return Ok(self.mutex.try_acquire().await?.map_or(Waited::Busy, Waited::Acquired));
        } else if !self.needs_place() {
            return self.queue(usize::MAX).await;
        }
        let places = PLACES.max(self.policy.attempts.unwrap_or(0) as usize);
        match self.queue(places - 1).await {
            // The call has no deadline, so the queue was too long.
            Err(error) if error.code() == ErrorCode::Timeout => {}
            waited => return waited,
        }
        let asked = match self.asked_at {
            Some(asked) => asked,
            None => self.nodes.time().await?.unwrap_or_default(),
        };
        // Don't count the waiters for earlier runs, which will not start this one. They exist if a run outlasts its period.
        let start = self.policy.rule.period_start(self.standby.last.as_ref(), asked).unwrap_or(i64::MIN);
        match self.nodes.has_waiters(places, &(start..asked - PLACE_TAKEN_AFTER)).await? {
            true => Ok(Waited::Busy),
            false => self.queue(usize::MAX).await,
        }
    }

    /// Waits in the queue of the mutex. Fails with `TIMEOUT` if more than `max_waiters` are ahead.
    async fn queue(&mut self, max_waiters: usize) -> Result<Waited> {
        let (behind, mut is_behind) = watch::channel(false);
        let mut options = AcquireOptions::new().max_waiters(max_waiters);
        options.on_position = Some(Arc::new(move |position| behind.send_modify(|it| *it |= position > 0)));
        let acquiring = self.mutex.acquire().options(options).until(self.deadline);
        let standing_by = async {
            // Start only behind another client, so that a free mutex costs no further request, and is taken even after `leave`.
            if is_behind.wait_for(|is_behind| *is_behind).await.is_err() {
                pending::<()>().await;
            }
            self.standby.reason = Some(SkipReason::Running);
            tokio::select! {
                biased;
                ended = self.standby_ended() => ended.map(|()| Waited::Busy),
                skip = Box::pin(self.finished_elsewhere()) => skip.map(Waited::Skipped),
            }
        };
        let waited = tokio::select! {
            biased;
            acquired = acquiring => acquired.map(Waited::Acquired),
            waited = standing_by => waited,
        };
        self.standby.has_queued |= *is_behind.borrow();
        waited
    }

    /// Waits until another client has finished the run, or has stored the adoption, for which this call has queued (step 2).
    async fn finished_elsewhere(&mut self) -> Result<Skip> {
        let mut overwritten = None;
        loop {
            let (record, mut watch) = self.nodes.watch_record().await?;
            let is_newly_done = record != self.standby.last
                && record.as_ref().is_some_and(|run| run.progress == Progress::Done);
            if is_newly_done || self.standby.only_adopts {
                if let RecordStatus::Skip(why, last, control) = self.read().await? {
                    return Ok(self.skip(why, last, control));
                }
            } else if let Some(run) = record.as_ref().filter(|_| record == overwritten) {
                // Only a later holder of the mutex writes the record unchanged. If that standby is stopped during its back-off, this
                // one must not start the back-off anew.
                if run.progress == Progress::Running {
                    self.standby.note_failure(run);
                }
            } else {
                self.standby.last.clone_from(&record);
            }
            overwritten = if watch.wait().await == WatchEvent::Changed { record } else { None };
        }
    }

    /// Waits until the call is to stop standing by (step 3). Fails with `CLOSED` if the reason is a close.
    fn standby_ended(&self) -> impl Future<Output = Result<()>> + use<> {
        let (stands_by, skips_at_close) = (self.stands_by(), self.skips_at_close());
        let (running, loops) = (self.nodes.context.shared::<Running>(), self.loops.clone());
        let end = self.standby.end.unwrap_or(Deadline::Never);
        async move {
            let loops = loops.get()?;
            tokio::select! {
                biased;
                () = running.draining(), if skips_at_close => Err(Error::closed()),
                _ = end.run(loops.left()), if stands_by => Ok(()),
                () = pending() => Ok(()),
            }
        }
    }

    /// Sleeps without the mutex, and returns `false` if the standby ends meanwhile. A close always ends the sleep, and at the latest
    /// fails the next read.
    pub(super) async fn stays_for(&mut self, wait: Duration, reason: SkipReason) -> Result<bool> {
        self.standby.reason = Some(reason);
        tokio::select! {
            biased;
            ended = self.standby_ended() => ended.map(|()| false),
            _ = timeout(wait, self.nodes.context.closing()) => Ok(true),
        }
    }

    /// Returns the time until which the holder of the mutex must back off although no `attempts` says so (step 4). Only a call that
    /// has waited for the failed run does, because the next call of a scheduler or a person is a deliberate retry.
    pub(super) fn takeover_time(&mut self, stored: &StoredJob, asked: i64, now: i64) -> Option<Instant> {
        let last = stored.record.as_ref().filter(|_| self.stands_by() && self.standby.has_queued)?;
        let control = &stored.control_node.control;
        if !self.policy.delays_takeover(last, control, asked, now) {
            return None;
        }
        // Shorten the back-off if the next run is due or `max_delay` passes sooner, or nobody would take this run over.
        let until_too_late = self.policy.latest_start(control, now).map(|time| (time - now).max(0) as u64);
        let left = until_too_late.map_or(Duration::MAX, Duration::from_millis).min(self.time_left());
        let full = Duration::from_millis(FIRST_BACKOFF as u64);
        let delay = if full + ZERO_TIMEOUT_WAIT < left { full } else { left / 2 };
        let failed = self.standby.note_failure(last);
        let time = *self.standby.takeover.get_or_insert(failed + delay);
        (time > Instant::now()).then_some(time)
    }

    /// Sleeps with the mutex until `retry`, or until the job may have changed (step 4). Returns `false` if the standby ends first.
    /// Without a `watch`, it only sets one, because the job may have changed since it was read.
    pub(super) async fn back_off(&mut self, retry: Instant, watch: &mut Option<JobWatch>) -> Result<bool> {
        if retry.saturating_duration_since(Instant::now()) >= self.time_left() {
            return Ok(false);
        }
        self.standby.reason = Some(SkipReason::BackingOff);
        if let Some(watch) = watch {
            tokio::select! {
                biased;
                ended = self.standby_ended() => return ended.map(|()| false),
                () = sleep_until(retry) => return Ok(true),
                () = watch.changed() => {}
            }
        }
        watch.get_or_insert_with(|| JobWatch::new(self.nodes.clone())).renew().await?;
        Ok(true)
    }

    fn time_left(&self) -> Duration {
        self.standby.end.and_then(Deadline::remaining).unwrap_or(Duration::MAX)
    }

    /// Returns the skip for a call that cannot read the job any more, from what it knew when it waited. Returns `None` if it has not
    /// waited, or has only waited for the scheduled time of a job whose last run is not done.
    pub(super) fn last_known_skip(&self) -> Option<Skip> {
        let why = self.standby.reason?;
        let explains = |last: &Record| (last.progress == Progress::Done) == (why == SkipReason::Done);
        Some(match self.standby.last.clone().filter(explains) {
            Some(last) => last.into_skip(why),
            None if why == SkipReason::Done => return None,
            None => {
                let since = self.asked_at.or_else(|| Some(self.nodes.context.server_time_now()?.earliest));
                Skip { why, by: String::new(), since: system_time(since.unwrap_or_default()) }
            }
        })
    }
}
