//! The core's `Metric` and `Series`.

use std::collections::BTreeMap;

use napi_derive::napi;

/// Core's `Metric`.
#[napi(object, object_from_js = false)]
pub struct Metric {
    /// Its name in OpenTelemetry.
    pub name: String,
    /// Its name in Prometheus.
    pub prometheus_name: String,
    /// The name of its type.
    #[napi(js_name = "type", ts_type = "'counter' | 'gauge' | 'histogram'")]
    pub metric_type: String,
    /// Its unit in OpenTelemetry.
    pub unit: String,
    /// Its description.
    pub description: String,
    /// One for each combination of labels.
    pub series: Vec<Series>,
}

/// Core's `Series`.
#[napi(object, object_from_js = false)]
pub struct Series {
    /// The labels with their values.
    pub labels: BTreeMap<String, String>,
    /// The value, or the number of durations.
    pub value: f64,
    /// The sum of the durations in seconds.
    pub sum: f64,
    /// The bounds in seconds, each with the number of durations up to it.
    #[napi(ts_type = "Array<[number, number]>")]
    pub buckets: Vec<Vec<f64>>,
}

impl From<zkcoord::Metric> for Metric {
    fn from(metric: zkcoord::Metric) -> Metric {
        Metric {
            name: metric.name.into(),
            prometheus_name: metric.prometheus_name.into(),
            metric_type: metric.r#type.name().into(),
            unit: metric.unit.into(),
            description: metric.description.into(),
            series: metric.series.into_iter().map(Series::from).collect(),
        }
    }
}

impl From<zkcoord::Series> for Series {
    fn from(series: zkcoord::Series) -> Series {
        Series {
            labels: series.labels.into_iter().map(|(label, value)| (label.into(), value)).collect(),
            value: series.value as f64,
            sum: series.sum,
            buckets: series.buckets.into_iter().map(|(bound, count)| vec![bound, count as f64]).collect(),
        }
    }
}
