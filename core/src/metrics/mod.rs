//! The metrics of a client, for Prometheus and OpenTelemetry.
//!
//! A handle looks up its counters (`Instruments`) once, when it is created or named. After that, recording an event costs a few
//! relaxed atomic additions.
//!
//! | file | content |
//! | --- | --- |
//! | `labels.rs` | the values of the labels |
//! | `histogram.rs`, `instruments.rs` | what is counted for one kind and name |
//! | `registry.rs` | the instruments of a client, and the bound on their number |
//! | `snapshot.rs`, `collect.rs`, `text.rs` | the public figures, their names, and Prometheus's text format |

mod collect;
mod histogram;
mod instruments;
pub(crate) mod labels;
mod registry;
mod snapshot;
mod text;

pub(crate) use collect::SessionMetrics;
pub(crate) use histogram::RequestDurations;
pub(crate) use instruments::Instruments;
pub(crate) use labels::Kind;
pub(crate) use registry::Registry;
pub use snapshot::{Metric, MetricType, Metrics, Series};
