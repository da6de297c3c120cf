//! Prometheus's text format, version 0.0.4.

use std::fmt::{self, Display, Formatter};

use super::snapshot::{Metric, MetricType, Metrics, Series};

impl Display for Metrics {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        for Metric { prometheus_name: name, r#type, description, series, .. } in &self.metrics {
            writeln!(f, "# HELP {name} {description}\n# TYPE {name} {}", r#type.name())?;
            for series in series {
                write_series(f, name, *r#type, series)?;
            }
        }
        Ok(())
    }
}

fn write_series(f: &mut Formatter<'_>, name: &str, r#type: MetricType, series: &Series) -> fmt::Result {
    let Series { labels, value, sum, buckets } = series;
    let labels: Vec<_> =
        labels.iter().map(|(label, value)| format!("{label}=\"{}\"", escaped(value))).collect();
    let labels = labels.join(",");
    match r#type {
        MetricType::Counter | MetricType::Gauge if labels.is_empty() => writeln!(f, "{name} {value}"),
        MetricType::Counter | MetricType::Gauge => writeln!(f, "{name}{{{labels}}} {value}"),
        MetricType::Histogram => {
            for (bound, count) in buckets {
                let bound: &dyn Display = if bound.is_finite() { bound } else { &"+Inf" };
                writeln!(f, "{name}_bucket{{{labels},le=\"{bound}\"}} {count}")?;
            }
            writeln!(f, "{name}_sum{{{labels}}} {sum}\n{name}_count{{{labels}}} {value}")
        }
    }
}

fn escaped(value: &str) -> String {
    value.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n")
}
