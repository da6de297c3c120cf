//! The standard library with threads that shuttle schedules, on a virtual clock.

pub mod clock;
pub mod schedule;
pub mod sync;
pub mod thread;

pub use std::*;

#[doc(hidden)]
pub use shuttle;
