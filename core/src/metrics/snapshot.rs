//! A snapshot of a client's metrics.

use crate::error::{Error, Result};

/// A snapshot of a client's metrics; [`to_string`](ToString::to_string) gives Prometheus's text format. The snapshot is not
/// atomic, so a call that ends meanwhile may show in one metric and not yet in another.
///
/// The manual lists the metrics and their labels. The values of the labels mean the following:
///
/// - An acquire is `busy` if a try found the lock taken. With `handoff`, a cancelled acquire may count as waiting until it reaches the
///   head of the queue.
/// - A hold is `released` also when a leader resigns, a shard moves or the client closes. A lease that ends and is renewed before the
///   program has noticed is no loss.
/// - A change of a counter is an `error` if it failed with nothing written. A striped counter counts its writes, not its calls.
/// - A decision is `denied` also if a limiter timed out for lack of permits, or a miss guard answered without a load. A timeout for
///   lack of a response is an `error`.
/// - A job has `failed` if no success is known to be stored. It is `skipped` if it was not due, was running elsewhere or was withdrawn.
///   An `error` means that the turn could not be decided.
///
/// Cancelled changes and decisions are not counted. Counters without a name exist from the start, whereas gauges and histograms appear
/// with the first call. Durations are in seconds, with bucket bounds of 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1,
/// 2.5, 5, 10, 30, 60, 300 and 3600.
///
/// # Examples
/// ```no_run
/// # fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
/// for metric in client.metrics()?.metrics {
///     for series in metric.series {
///         println!("{} {:?}: {}", metric.name, series.labels, series.value);
///     }
/// }
/// # Ok(()) }
/// ```
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Metrics {
    /// All metrics, also those that have no series yet.
    pub metrics: Vec<Metric>,
}

/// One of the [`Metrics`], with all its series.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Metric {
    /// Its name in OpenTelemetry, such as `zkcoord.lock.losses`.
    pub name: &'static str,
    /// Its name in Prometheus, such as `zkcoord_lock_losses_total`.
    pub prometheus_name: &'static str,
    /// Its type.
    pub r#type: MetricType,
    /// Its unit in OpenTelemetry, such as `s` or `{lock}`.
    pub unit: &'static str,
    /// A sentence that says what it counts.
    pub description: &'static str,
    /// One for each combination of labels.
    pub series: Vec<Series>,
}

/// The type of a [`Metric`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MetricType {
    /// A number of events since the start of the client.
    Counter,
    /// A number at this moment.
    Gauge,
    /// The durations since the start of the client, in buckets.
    Histogram,
}

/// The figures of a [`Metric`] for one combination of labels.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Series {
    /// The labels with their values, such as `("kind", "mutex")`.
    pub labels: Vec<(&'static str, String)>,
    /// The value of a counter or a gauge; of a histogram, the number of durations.
    pub value: u64,
    /// The sum of the durations of a histogram, in seconds. Otherwise 0.
    pub sum: f64,
    /// The bounds of a histogram in seconds, each with the number of durations up to it. The last is infinite. Otherwise empty.
    pub buckets: Vec<(f64, u64)>,
}

impl Metrics {
    /// Returns the sum of the values of the series that have all these labels. `metric` is either of a metric's names.
    ///
    /// # Errors
    /// `INVALID_ARGUMENT` if no metric has that name.
    ///
    /// # Examples
    /// ```no_run
    /// # fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// let lost = client.metrics()?.value("zkcoord.lock.losses", &[("name", "report")])?;
    /// assert_eq!(lost, 0);
    /// # Ok(()) }
    /// ```
    pub fn value(&self, metric: &str, labels: &[(&str, &str)]) -> Result<u64> {
        let unknown =
            || Error::invalid_argument("metric", metric, "must be a name like \"zkcoord.lock.held\"");
        let found = self.metrics.iter().find(|it| it.name == metric || it.prometheus_name == metric);
        let has_labels = |series: &&Series| {
            labels
                .iter()
                .all(|wanted| series.labels.iter().any(|(label, value)| (*label, &**value) == *wanted))
        };
        Ok(found.ok_or_else(unknown)?.series.iter().filter(has_labels).map(|series| series.value).sum())
    }
}

impl MetricType {
    /// Returns the name that the type has in every language: `counter`, `gauge` or `histogram`.
    ///
    /// # Examples
    /// ```
    /// assert_eq!(zkcoord::MetricType::Gauge.name(), "gauge");
    /// ```
    pub const fn name(self) -> &'static str {
        match self {
            MetricType::Counter => "counter",
            MetricType::Gauge => "gauge",
            MetricType::Histogram => "histogram",
        }
    }
}
