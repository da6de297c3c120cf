//! The options and the report of a sweep.

use pyo3::prelude::*;
use zkcoord::{SweepOptions, SweepReport};

use crate::callback;
use crate::op::seconds;

/// `dry_run`, `once_older_than` in seconds, `empty_directories` and `on_progress`.
pub(crate) type Options = (bool, Option<f64>, bool, Option<Py<PyAny>>);

/// `dry_run`, and the counts in the order of the fields of the Python class.
type Report = (bool, [usize; 10]);

pub(crate) fn options((dry_run, age, empty_directories, on_progress): Options) -> SweepOptions {
    let options = SweepOptions::new().dry_run(dry_run).once_older_than(age.map(seconds));
    let options = options.empty_directories(empty_directories);
    match on_progress {
        Some(function) => options.on_progress(move |so_far| callback::call(&function, (report(so_far),))),
        None => options,
    }
}

pub(crate) fn report(report: SweepReport) -> Report {
    (
        report.dry_run,
        [
            report.examined,
            report.deleted,
            report.rate_limiters,
            report.window_counters,
            report.miss_keys,
            report.once_keys,
            report.records,
            report.stripes,
            report.directories,
            report.refused,
        ],
    )
}
