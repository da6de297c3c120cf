//! Rate limits, and protection of a database against lookups of absent keys.

pub mod rate_limiter_options;

pub mod decision;

pub mod permit_reservation;

pub mod rate_limiter;

pub mod miss_guard_options;

pub mod load_turn;

pub mod miss_guard;
