//! One hot counter: adds arrive at random moments and processes, faster than they could be written one by one.
//!
//! The peers do not take part. They cannot keep up, so their wait would only measure the length of the run.

use serde_json::{Value, json};

use crate::Result;
use crate::fleet::Fleet;
use crate::job::Job;
use crate::part::FLEET;
use crate::program::Program;
use crate::report::publish;
use crate::workload::OURS;

const PROCESSES: [usize; 2] = [8, 16];
const ADDS: usize = 256;
const ADDS_PER_ROUND_TRIP: usize = 4;
const PATH: &str = "/hot";

pub(crate) fn run(title: &str) -> Result<()> {
    let mut workloads = Vec::new();
    for processes in PROCESSES {
        let (rows, title) = ([row(processes)?], format!("{processes} processes"));
        workloads.push(json!({ "name": format!("hot-{processes}"), "title": title, "rows": rows }));
    }
    publish(title, json!({ "rounds": 1, "workloads": workloads }))
}

fn row(processes: usize) -> Result<Value> {
    let mut fleet = Fleet::start(Program::Ours, processes)?;
    for process in 0..processes {
        fleet.call(process, "one-add", PATH.into())?;
    }
    let time = FLEET.round_trip * (ADDS / ADDS_PER_ROUND_TRIP) as u32;
    let job = Job { verb: "random-add".into(), crew: ADDS / processes, time, path: PATH.into() };
    let mut row = fleet.measure(ADDS, |fleet| {
        fleet.processes.iter_mut().try_for_each(|process| process.begin(&job))?;
        let waits = fleet.processes.iter_mut().map(|process| Ok(process.finish(&job)?.seconds));
        Ok(waits.sum::<Result<f64>>()? / ADDS as f64)
    })?;
    row["label"] = OURS.into();
    println!("{processes} processes: {row}");
    Ok(row)
}
