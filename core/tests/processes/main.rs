//! Several processes that compete as fast as they can, are stopped, or are killed.

#![allow(clippy::unwrap_used, reason = "a test that cannot set up has failed")]

#[path = "../support/mod.rs"]
mod support;

mod counter;
mod exactly_once;
mod far;
mod far_limiter;
mod max_hold;
mod once;
mod rate_limiter;
mod short_lived;
