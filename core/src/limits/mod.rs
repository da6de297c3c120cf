//! Limits: a rate for a whole fleet, and a guard against lookups of keys that do not exist.

pub(crate) mod miss_guard;
mod on_unreachable;
pub(crate) mod rate_limiter;

pub use miss_guard::{LoadTurn, Lookup, MissGuard, SharedLookup};
pub use on_unreachable::OnUnreachable;
pub use rate_limiter::{Decision, PermitReservation, RateLimiter};
