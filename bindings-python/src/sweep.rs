//! The report of a sweep.

use pyo3::prelude::*;
use zkcoord::SweepReport;

/// The keyword arguments of `zkcoord.SweepReport`.
#[derive(IntoPyObject)]
pub(crate) struct Report {
    dry_run: bool,
    examined: usize,
    deleted: usize,
    rate_limiters: usize,
    window_counters: usize,
    miss_keys: usize,
    once_keys: usize,
    records: usize,
    stripes: usize,
    directories: usize,
    refused: usize,
}

impl From<SweepReport> for Report {
    fn from(report: SweepReport) -> Report {
        Report {
            dry_run: report.dry_run,
            examined: report.examined,
            deleted: report.deleted,
            rate_limiters: report.rate_limiters,
            window_counters: report.window_counters,
            miss_keys: report.miss_keys,
            once_keys: report.once_keys,
            records: report.records,
            stripes: report.stripes,
            directories: report.directories,
            refused: report.refused,
        }
    }
}
