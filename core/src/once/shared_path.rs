//! Notices two jobs with different schedules or periods on one path. They share one record, so each run of one job uses up a time of
//! the other, and the rarer job may never run.
//!
//! A deploy changes the schedule of a job too, and may last for any time. So a job that keeps losing its runs only warns.

use std::collections::BTreeMap;

use parking_lot::Mutex;

use super::record::Record;
use super::recurrence::Recurrence;
use crate::context::{Context, PerClient};
use crate::path::ZnodePath;

/// The most jobs that a client remembers.
const MAX_JOBS: usize = 10_000;

/// For a client's jobs, by path and period, the time since which each call has found the run of another period.
#[derive(Default)]
pub(super) struct LostRuns(Mutex<BTreeMap<(ZnodePath, i64), i64>>);

impl PerClient for LostRuns {
    fn for_client(_: &Context) -> LostRuns {
        LostRuns::default()
    }
}

impl LostRuns {
    /// Notes a call with the period `every`, and the time at which it has `lost` to the run of another period or a schedule. Returns
    /// whether it has now lost two runs in a row. For a caller with a schedule, the stored adoptions show that (`decide.rs`).
    pub(super) fn keeps_losing(&self, job: &ZnodePath, every: i64, lost: Option<i64>) -> bool {
        let (mut losing, key) = (self.0.lock(), (job.clone(), every));
        let since = losing.remove(&key);
        let Some(lost) = lost.filter(|_| every > 0) else { return false };
        let since = since.unwrap_or(lost);
        let is_long = lost - since >= every + every / 2;
        if !is_long && losing.len() < MAX_JOBS {
            losing.insert(key, since);
        }
        is_long
    }
}

/// Warns that the runs of `rule` are used up by the client that began the run `last`.
pub(super) fn warn(job: &ZnodePath, rule: &Recurrence, last: &Record) {
    let message = format!(
        "the job with {} keeps losing its runs to {:?}, which uses another schedule or period on the same path; unless a \
         deploy is under way, give each job its own path",
        rule.describe().unwrap_or_default(),
        last.by
    );
    super::warn(job, &message);
}
