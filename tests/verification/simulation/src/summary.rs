//! Prints the violations of many runs as they come, and their figures at the end.

use std::collections::BTreeMap;

use zkcoord_memory_server::ensemble::Millis;
use zkcoord_world::{Detail, Violation};

use crate::run::{Report, run};
use crate::{checks, workloads};

/// The number of lines of a history that are shown before a violation.
const LINES: usize = 25;

/// The number of seeds, of all workloads, within which every check must apply.
const LONG_SEARCH: u64 = 2000;

#[derive(Default)]
pub struct Summary {
    seeds: u64,
    simulated: Millis,
    counts: BTreeMap<&'static str, u64>,
    /// The seeds that failed, by workload and kind of violation.
    failed: BTreeMap<(&'static str, &'static str), Vec<u64>>,
}

impl Summary {
    pub fn add(&mut self, seed: u64, Report { workload, history, simulated }: Report) {
        self.seeds += 1;
        self.simulated += simulated;
        history.counts.into_iter().for_each(|(event, count)| *self.counts.entry(event).or_default() += count);
        let Some(Violation { kind, text }) = history.violation else { return };
        println!("FAILED {kind}: {text}\n    make simulate WORKLOAD={workload} SEED={seed}");
        let alike = self.failed.entry((workload, kind)).or_default();
        if alike.is_empty() {
            let only = workloads::named(Some(workload)).expect("it has run");
            let lines = run(seed, &only, Detail::Calls).history.lines;
            lines[lines.len().saturating_sub(LINES)..].iter().for_each(|line| println!("    {line:.200}"));
        }
        alike.push(seed);
    }

    pub fn has_failed(&self) -> bool {
        !self.failed.is_empty()
    }

    /// Returns the checks that never applied, if the search was long enough to expect all.
    pub fn unused_checks(&self) -> Vec<&'static str> {
        let is_unused = |check: &&str| self.seeds >= LONG_SEARCH && !self.counts.contains_key(check);
        checks::ALL.iter().copied().filter(is_unused).collect()
    }

    pub fn print(&self) {
        self.counts.iter().for_each(|(event, count)| println!("{count:>12} {event}"));
        for ((workload, kind), seeds) in &self.failed {
            println!("{workload}, {kind}: {} seeds, first {:?}", seeds.len(), &seeds[..seeds.len().min(5)]);
        }
        let (hours, processor) = (self.simulated as f64 / 3.6e6, processor_seconds());
        println!("{hours:.1} simulated hours in {processor:.1} s of processor time");
        let failed: u64 = self.failed.values().map(|seeds| seeds.len() as u64).sum();
        println!("seeds: {} passed, {failed} failed", self.seeds - failed);
    }
}

fn processor_seconds() -> f64 {
    let time = rustix::time::clock_gettime(rustix::time::ClockId::ProcessCPUTime);
    time.tv_sec as f64 + time.tv_nsec as f64 / 1e9
}
