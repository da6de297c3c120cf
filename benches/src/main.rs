//! Compares zkcoord with its peers and with a minimal client, in one run. See benches/README.md.
//!
//! - `workload.rs`, `goal.rs`: the workloads, their contestants and their goals
//! - `part.rs`, `delay.rs`: the parts of the published results, their servers, and the network before these
//! - `race.rs`, `program.rs`, `usage.rs`: the contestants' processes, the slices, and what these use
//! - `report.rs`, `median.rs`: medians, ratios, the table and the files
//! - `fleet.rs`, `hot.rs`: the round trips and quorum writes of a web service
//! - `processes.rs`: many processes with one call each on one path
//! - `counts.rs`, `memory.rs`, `permits.rs`: the parts that do not measure time
//! - `contestant/`: the contestants written in Rust, each in its own process; the others are in `peers/`
//! - `job.rs`, `laps.rs`: the jobs of a contestant and its scores

mod contestant;
mod counts;
mod delay;
mod fleet;
mod goal;
mod hot;
mod job;
mod laps;
mod median;
mod memory;
mod part;
mod permits;
mod processes;
mod program;
mod race;
mod report;
mod usage;
mod workload;

use std::process::ExitCode;

type Result<T> = std::result::Result<T, Box<dyn std::error::Error + Send + Sync>>;

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let words: Vec<&str> = arguments.iter().map(String::as_str).collect();
    let outcome = match words.as_slice() {
        ["contestant", name, hosts] => contestant::serve(name, hosts),
        ["profile", name, job @ ..] => race::profile(name, job),
        ["repeat", name, hosts] => counts::repeat(name, hosts),
        ["goals"] => part::run_goals(),
        ["parts"] => {
            part::PARTS.iter().for_each(|part| println!("{}", part.name));
            Ok(())
        }
        ["part", name] => part::named(name).and_then(part::Part::run),
        filters => part::run_filtered(filters),
    };
    match outcome {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("bench: {error}");
            ExitCode::FAILURE
        }
    }
}
