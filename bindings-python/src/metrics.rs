//! The figures of a client.

/// The names in OpenTelemetry and in Prometheus, the type, the unit, the description, and the series.
pub(crate) type Metric = (&'static str, &'static str, &'static str, &'static str, &'static str, Vec<Series>);

/// The labels, the value, the sum, and the buckets.
type Series = (Vec<(&'static str, String)>, u64, f64, Vec<(f64, u64)>);

pub(crate) fn metric(metric: zkcoord::Metric) -> Metric {
    let series = metric.series.into_iter().map(|it| (it.labels, it.value, it.sum, it.buckets)).collect();
    (metric.name, metric.prometheus_name, metric.r#type.name(), metric.unit, metric.description, series)
}
