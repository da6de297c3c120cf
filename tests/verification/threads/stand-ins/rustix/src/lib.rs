//! rustix with the virtual clock.

pub use rustix::*;

pub mod time {
    pub use rustix::time::*;

    pub fn clock_gettime(_: ClockId) -> Timespec {
        stand_in_std::clock::now().try_into().expect("a time in range")
    }
}
