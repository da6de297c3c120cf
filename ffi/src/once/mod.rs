//! Jobs that run once per period or per key.

pub mod once_options;

pub mod turn;

pub mod job_status;

pub mod job;
