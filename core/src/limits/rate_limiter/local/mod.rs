//! One client's side of a rate limiter: its callers, the permits that it has, and the task that asks for more.

mod caller;
mod driver;
mod drivers;
mod early_calls;
mod limit_warnings;
mod permit_cache;
mod prefetch;
mod scheduler;
mod tickets;

pub(super) use caller::{Caller, Grant, Recipient, timed_out};
pub(super) use driver::{Call, Driver};
pub(super) use drivers::Drivers;
