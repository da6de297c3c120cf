//! What an operator does to a job: pause, resume, trigger and forget it.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use super::control::{Control, Pause};
use super::control_node::{self, ObservedJob};
use super::nodes::Nodes;
use super::{Once, bounded};
use crate::error::{Error, ErrorCode, Result};
use crate::op::Op;

impl Once {
    /// Pauses the job on all hosts, until [`resume`](Once::resume). Once this has returned, only a [trigger](Once::trigger) starts a
    /// run. One that is under way finishes. A paused job is not [overdue](super::JobStatus::overdue).
    ///
    /// Each [key](Once::key) is paused separately. If the job has other keys, a key can be paused before its first run.
    ///
    /// # Errors
    /// `INVALID_ARGUMENT` if no job has been run or served at this path; nothing is created then. `TIMEOUT`, with a timeout of 0
    /// `CONNECTION_LOST`, if there is no connection; `INDETERMINATE` if the timeout passes after the request was sent; `BAD_DATA`,
    /// `NOT_AUTHORIZED`, `QUOTA`, `CLOSED`, `FORKED`.
    ///
    /// # Cancel safety
    /// Safe: the job is paused or not.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// client.once("/jobs/report").pause().await?;
    /// # Ok(()) }
    /// ```
    pub fn pause(&self) -> Op<()> {
        self.operator_op("paused", |nodes, is_sent| async move {
            let since = nodes.time().await?.unwrap_or_default();
            let pause = Pause { since, by: nodes.context.options().identity.to_string() };
            let paused = |ObservedJob { mut control, .. }| {
                control.pause.get_or_insert_with(|| pause.clone());
                control.without_returned_trigger_if_paused()
            };
            loop {
                let changed = change_job(&nodes, &is_sent, paused).await;
                let is_unknown =
                    changed.as_ref().is_err_and(|error| error.code() == ErrorCode::InvalidArgument);
                if !is_unknown || !nodes.add_key(&is_sent).await? {
                    return changed;
                }
            }
        })
    }

    /// Ends a [pause](Once::pause), if there is one. One run then makes up for the times that were missed, within
    /// [`max_delay`](Once::max_delay).
    ///
    /// # Errors
    /// As for [`pause`](Once::pause), and `INVALID_ARGUMENT` for a key that has never been run or paused.
    ///
    /// # Cancel safety
    /// Safe: the job is resumed or not.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// client.once("/jobs/report").resume().await?;
    /// # Ok(()) }
    /// ```
    pub fn resume(&self) -> Op<()> {
        self.operator_op("resumed", |nodes, is_sent| async move {
            change_job(&nodes, &is_sent, |found| Control { pause: None, ..found.control }).await
        })
    }

    /// Makes one more run due, even if the job is done, paused or given up. A replica that [serves](Once::serve) the job starts it at
    /// once; otherwise the next client that asks does. This does not wait for the run, and the schedule stays as it is.
    ///
    /// All triggers before that run starts count as one. A trigger during a run asks for another. A run that a planned
    /// stop interrupts gives its trigger back, unless the job is paused.
    ///
    /// The run has the same due time as the last one. For a job that has never run, that is the latest scheduled time in the past. A
    /// triggered run that fails is retried like any other, unless the job is paused.
    ///
    /// # Errors
    /// As for [`resume`](Once::resume).
    ///
    /// # Cancel safety
    /// Safe: the job is triggered or not.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// client.once("/jobs/report").trigger().await?;
    /// # Ok(()) }
    /// ```
    pub fn trigger(&self) -> Op<()> {
        self.operator_op("triggered", |nodes, is_sent| async move {
            // When retrying after a lost response, don't trigger again if a run has started meanwhile. That run satisfies this
            // call, whether or not the lost write was applied.
            change_job(&nodes, &is_sent, |found| match found.has_started_since_lost_reply {
                true => found.control,
                false => found.control.with_trigger(),
            })
            .await
        })
    }

    /// Forgets all runs and attempts, so that the job is due at once, also for the replicas that are serving it. A run that is under
    /// way is not affected, and will count. A paused job stays paused.
    ///
    /// If a job's nodes are deleted in another way, as by a restore, a served schedule waits for its next time.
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
        self.operator_op("forgotten", |nodes, is_sent| async move {
            let Some(entry) = nodes.delete(&is_sent).await? else { return Ok(()) };
            // Delete a control node that cannot be decoded, so that `forget` also repairs a corrupt job.
            if Control::decode(nodes.control.as_str(), &entry.data).is_err() {
                return nodes.delete_control().await;
            }
            // Clear the control state, unless the job is paused or has a record again. A new record means that another client has
            // already started the next run, whose attempt must stay counted.
            control_node::update(&nodes, &is_sent, |ObservedJob { control, record, .. }| {
                Ok(if record.is_some() || control.pause.is_some() { control } else { Control::default() })
            })
            .await
        })
    }

    /// Builds an operation that runs `change` on the job's nodes. `change` must set its `AtomicBool` before it sends a write, so
    /// that a later timeout is reported as `INDETERMINATE`.
    fn operator_op<F>(
        &self,
        outcome: &'static str,
        change: impl FnOnce(Nodes, Arc<AtomicBool>) -> F + Send + 'static,
    ) -> Op<()>
    where
        F: Future<Output = Result<()>> + Send,
    {
        Op::attempt(|| {
            let (nodes, _) = self.nodes()?;
            Ok(Op::new(&nodes.context.runtime().clone(), move |deadline| async move {
                let is_sent = Arc::new(AtomicBool::new(false));
                let changing = async {
                    nodes.context.session(deadline.retry()).await?;
                    change(nodes.clone(), is_sent.clone()).await
                };
                match bounded(deadline, &nodes.context).answer(changing).await {
                    Err(error) if error.code() == ErrorCode::Timeout && is_sent.load(Ordering::Relaxed) => {
                        let (job, why) = (nodes.job.as_str(), error.message());
                        let message = format!("the job {job} may or may not be {outcome}: {why}");
                        Err(Error::new(ErrorCode::Indeterminate, message))
                    }
                    result => result,
                }
            }))
        })
    }
}

/// Changes the job's control state. Fails if no job exists at the path, so that pausing a misspelt path does not appear to
/// succeed.
async fn change_job(
    nodes: &Nodes,
    is_sent: &AtomicBool,
    change: impl Fn(ObservedJob) -> Control,
) -> Result<()> {
    const NO_JOB: &str = "no job has been run or served there; check the spelling, the chroot and the key";
    control_node::update(nodes, is_sent, |found| match found.is_job {
        true => Ok(change(found)),
        false => Err(Error::invalid_argument("path", nodes.job.as_str(), NO_JOB)),
    })
    .await
}
