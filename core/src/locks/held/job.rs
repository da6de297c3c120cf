//! Links the node of a job's mutex to the current run of that job (`once/`).

use std::sync::Arc;
use std::time::SystemTime;

use super::HeldNode;

/// The current run of a job. The guards of the job's mutex and a closing client reach the run through this trait.
pub(crate) trait JobRun: Send + Sync {
    /// Returns the scheduled time of the run.
    fn due(&self) -> Option<SystemTime>;

    /// Returns the scheduled time of the last successful run before it.
    fn last_success_due(&self) -> Option<SystemTime>;

    /// Notes that a planned stop, of the client or of `serve`, ends the job before it has finished.
    fn note_cut_short(&self, mutex: &Arc<HeldNode>);
}

impl HeldNode {
    pub(crate) fn set_job_run(&self, run: Arc<dyn JobRun>) {
        drop(self.job_run.set(run));
    }

    /// Returns the run, if this is the mutex of a job that has started.
    pub(crate) fn job_run(&self) -> Option<&dyn JobRun> {
        self.job_run.get().map(Arc::as_ref)
    }

    /// Calls [`JobRun::note_cut_short`], if this is the mutex of a job that has started.
    pub(crate) fn note_job_cut_short(self: &Arc<HeldNode>) {
        if let Some(run) = self.job_run() {
            run.note_cut_short(self);
        }
    }
}
