//! The decision of a client that has the job's mutex: steps 3 and 4 of `begin.rs`.

use tokio::sync::oneshot;

use super::Counted;
use super::begin::{Call, HOLDER_DECISION_LIMIT};
use super::ending::Start;
use super::history::History;
use super::new_key::NewKey;
use super::nodes::StoredJob;
use super::record::Progress;
use super::record_node::RecordNode;
use super::run::OnceRun;
use super::schedule::Schedule;
use super::skip::{Answer, SkipReason};
use crate::error::{Error, Result};
use crate::locks::Guard;
use crate::work::running::Running;

impl Call {
    /// Decides under the mutex whether a run is due, and if so records its start (steps 3 and 4). Returns `None` if an operator
    /// has changed the job meanwhile.
    pub(super) async fn decide(&mut self, guard: Guard, new_key: Option<NewKey>) -> Result<Option<Answer>> {
        guard.set_in_use(false);
        guard.hold()?.held_node().set_independent(true);
        if let Some(key) = new_key
            && let Some(now) = key.start_time(&guard)
        {
            return self.start_new_key(guard, key, now).await;
        }
        let (mut node, mut stored) = self.read_as_holder(&guard).await?;
        // Measure the wait before the write. It is subtracted from the write's timestamp below, so including a slow response
        // would date the call too early, possibly in the previous period.
        let waited = self.asked.elapsed();
        let now = loop {
            match node.write(stored.record.as_ref()).await? {
                Some(now) => break now,
                None => stored.record = None,
            }
        };
        self.unused_start = None;
        let asked = *self.asked_at.get_or_insert(now - waited.as_millis() as i64);
        let control = &mut stored.control_node.control;
        let noted =
            self.policy.note_failure(stored.record.as_ref(), control, waited > HOLDER_DECISION_LIMIT, now);
        let is_newly_failed = std::mem::replace(control, noted.clone()) != noted;
        let (Some(why), unwritten) = self.check_if_due(&stored, now).await? else {
            // Don't date the run before the call. A new leader's clock may be behind, and the run would then seem to precede its
            // scheduled time.
            let start = self.prepare_start(stored, asked, now.max(asked));
            return Ok(self.start(guard, node, start).await?.map(Ok));
        };
        if let Some(adoptions) = unwritten {
            self.nodes.write_adoptions(&adoptions, guard.node()).await?;
        }
        if is_newly_failed {
            if !node.try_write(stored.record.as_ref(), &stored.history, noted.clone()).await? {
                return Ok(None);
            }
            if why == SkipReason::GivenUp {
                tracing::warn!(
                    job = self.nodes.job.as_str(),
                    "the last attempt has failed, so the job is given up"
                );
            }
        }
        Ok(Some(Err(self.skip(why, stored.record, noted))))
    }

    /// Reads the job's state while holding the mutex. If this call has earlier recorded a start without running the job, undoes
    /// that first.
    async fn read_as_holder(&mut self, guard: &Guard) -> Result<(RecordNode, StoredJob)> {
        loop {
            let stored = self.nodes.stored_for_holder().await?;
            self.note_record(stored.record.is_some());
            let mut node = RecordNode::new(self.nodes.clone(), guard, &stored)?;
            match self
                .unused_start
                .as_ref()
                .filter(|unused_start| stored.record.as_ref() == Some(&unused_start.record))
            {
                Some(unused_start) => node.restore(unused_start).await?,
                None => return Ok((node, stored)),
            }
            self.unused_start = None;
        }
    }

    /// Builds the record, history and control state that mark the start of a run (step 4).
    pub(super) fn prepare_start(&mut self, stored: StoredJob, asked: i64, now: i64) -> Start {
        let (last, last_control) = (stored.record, stored.control_node.control);
        if last.as_ref().is_some_and(|last| self.policy.rule.is_from_future(last, now)) {
            tracing::warn!(
                job = self.nodes.job.as_str(),
                "the leader's clock was set back, so the job starts anew"
            );
        }
        let identity = &self.nodes.context.options().identity;
        let (mut record, mut control) = self.policy.start(last.as_ref(), &last_control, asked, now, identity);
        if self.counted == Counted::Start {
            (record.progress, control.retries) = (Progress::Started, None);
        }
        self.next_call = self.policy.next_call(Some(&record), asked);
        let history = last.as_ref().map(|last| stored.history.after(last)).unwrap_or_default();
        let history = History { schedule: self.policy.rule.schedule().map(Schedule::encode), ..history };
        Start { record, history, control, last, last_control }
    }

    /// Records the start of the run (step 4). The write runs in its own task, so that it can be undone even if the call is
    /// cancelled.
    pub(super) async fn start(
        &mut self,
        guard: Guard,
        node: RecordNode,
        start: Start,
    ) -> Result<Option<OnceRun>> {
        self.nodes.context.shared::<Running>().check_open()?;
        self.unused_start = Some(start.clone());
        let (sender, started) = oneshot::channel();
        let starting = self.nodes.context.spawn(async move {
            // If the call was cancelled, the send fails and drops the `OnceRun`, which undoes the recorded start.
            drop(sender.send(OnceRun::record(guard, node, start).await));
        });
        starting.ok_or_else(Error::forked)?;
        let run = started.await.map_err(|_| Error::internal("the task that starts a run ended early"))??;
        self.note_record(run.is_some());
        self.unused_start.take_if(|_| run.is_none());
        Ok(run)
    }
}
