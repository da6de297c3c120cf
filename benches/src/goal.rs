//! The goals of the design. They are reported beside the figures; no benchmark fails because it misses one.

use std::fmt;

use crate::workload::OURS;

/// A goal for one contestant of a workload.
#[derive(Debug)]
pub(crate) enum Goal {
    /// zkcoord reaches at least this share of the rate of the limit with that label.
    Limit(f64, &'static str),
    /// The first contestant is at least so many times as fast as the second one.
    Times(&'static str, f64, &'static str),
    /// The contestant does at least so many operations per second.
    Rate(&'static str, f64),
    /// The contestant is at least so many times as fast as in the workload of that name, whose last word is a number.
    Scale(&'static str, f64, &'static str),
    /// The slowest thread or task of the contestant does at least this share of the operations of the fastest one.
    Share(&'static str, f64),
}

impl Goal {
    pub(crate) fn at_least(&self) -> f64 {
        let (Goal::Limit(least, _)
        | Goal::Times(_, least, _)
        | Goal::Rate(_, least)
        | Goal::Scale(_, least, _)
        | Goal::Share(_, least)) = self;
        *least
    }
}

impl fmt::Display for Goal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Goal::Limit(least, limit) => write!(f, "{OURS}: at least {least} x {limit}"),
            Goal::Times(label, least, other) => write!(f, "{label}: at least {least} x {other}"),
            Goal::Rate(label, least) => write!(f, "{label}: at least {least} ops/s"),
            Goal::Scale(label, least, name) => {
                let (_, number) = name.rsplit_once('-').unwrap_or_default();
                write!(f, "{label}: at least {least} x its rate with {number}")
            }
            Goal::Share(label, least) => write!(f, "{label}: fewest at least {least} x most"),
        }
    }
}
