//! Rate limiters and miss guards against a real server.

#![allow(clippy::unwrap_used, reason = "a test that cannot set up has failed")]

#[path = "../support/mod.rs"]
mod support;

mod contention;
mod miss_guard;
mod miss_guard_forget;
mod miss_guard_nested;
mod miss_guard_shared;
mod rate_limiter;
mod rate_limiter_changes;
mod rate_limiter_decisions;
mod rate_limiter_pauses;
mod rate_limiter_reservations;
mod rate_limiter_tickets;
