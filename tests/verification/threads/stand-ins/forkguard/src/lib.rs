//! Makes each run a process of its own, so that the core starts its runtimes and threads again.

use stand_in_std::schedule::run_number;

#[derive(Clone, Debug)]
pub struct Guard(u64);

pub fn new() -> Guard {
    Guard(run_number())
}

impl Guard {
    pub fn detected_fork(&mut self) -> bool {
        self.0 != run_number()
    }
}
