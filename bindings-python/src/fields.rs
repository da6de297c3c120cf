//! The core's results as dictionaries, from which the Python side makes its classes.
//!
//! Fields cross by name, because two swapped items of a tuple would pass every type check. Only pairs and a rate limiter's
//! decision, which is on the hot path, cross as tuples.

use pyo3::prelude::*;
use pyo3::types::{PyDict, PyString};

/// A result of the core that becomes a dictionary in Python.
pub(crate) struct Fields<T>(pub(crate) T);

/// Converts each result of a list.
pub(crate) fn each<T>(results: Vec<T>) -> Vec<Fields<T>> {
    results.into_iter().map(Fields).collect()
}

/// Lists the keys for each type. A key without a value takes the core's field of the same name.
macro_rules! fields {
    ($($type:ident($it:ident) { $($key:ident $(: $value:expr)?),* $(,)? })*) => {
        $(impl<'py> IntoPyObject<'py> for Fields<zkcoord::$type> {
            type Target = PyDict;
            type Output = Bound<'py, PyDict>;
            type Error = PyErr;

            fn into_pyobject(self, py: Python<'py>) -> PyResult<Self::Output> {
                let ($it, dict) = (self.0, PyDict::new(py));
                $(dict.set_item(PyString::intern(py, stringify!($key)), fields!(@value $it.$key $(, $value)?))?;)*
                Ok(dict)
            }
        })*
    };
    (@value $it:ident.$key:ident) => { $it.$key };
    (@value $it:ident.$key:ident, $value:expr) => { $value };
}

fields! {
    Access(access) {
        nearest, next_number,
        list: refusal(access.list),
        create: refusal(access.create),
        delete: refusal(access.delete),
        container: refusal(access.container),
    }
    Contender(contender) {
        node, identity, session_id, waiting_since,
        role: if contender.is_holder { "holder" } else { "waiter" },
        mode: if contender.is_reader { "read" } else { "write" },
        library: contender.library.name(),
    }
    HoldStats(holds) {
        count,
        mean: holds.mean.as_secs_f64(),
        stddev: holds.stddev.as_secs_f64(),
        p50: holds.p50.as_secs_f64(),
        p99: holds.p99.as_secs_f64(),
    }
    JobStatus(job) {
        last_success, last_failure, by, running, next_due, overdue, paused, triggered, attempts, given_up,
        duration: job.duration.map(|duration| duration.as_secs_f64()),
    }
    Member(member) { name, data, since, session_id }
    Metric(metric) {
        name, prometheus_name, unit, description,
        type: metric.r#type.name(),
        series: each(metric.series),
    }
    ObjectInfo(object) {
        numbers_used: object.numbers_used(),
        path, holder, since, waiters, detail,
        kind: object.kind.name(),
    }
    Queue(queue) { warnings, contenders: each(queue.contenders) }
    Series(series) { labels, value, sum, buckets }
    Skip(skip) { by, since, why: skip.why.name() }
    SweepReport(report) {
        dry_run, examined, deleted, rate_limiters, window_counters, miss_keys, once_keys, records, stripes,
        directories, refused,
    }
    WaitStats(waits) {
        count, timeouts,
        mean: waits.mean.as_secs_f64(),
        stddev: waits.stddev.as_secs_f64(),
        p50: waits.p50.as_secs_f64(),
        p99: waits.p99.as_secs_f64(),
        holds: Fields(waits.holds),
        estimate: waits.estimate(),
    }
}

fn refusal(verdict: zkcoord::Result<()>) -> Option<String> {
    verdict.err().map(|error| error.message().to_owned())
}
