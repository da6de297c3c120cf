//! A web service: a load balancer sends each call to a random one of eight quiet processes. Nothing is contended.

use std::time::Duration;

use serde_json::json;

use crate::Result;
use crate::job::Job;
use crate::part::FLEET;
use crate::program::{Contestant, Program};
use crate::report::{publish, rounded};

const PROCESSES: usize = 8;
const RETURNING_KEYS: usize = 5;
const CALLS: usize = 80;

/// The share of new keys in each run.
const SHARES: [f64; 3] = [0.0, 0.5, 1.0];

const WORKLOADS: [(&str, &str); 4] = [
    ("one-lock", "acquire a mutex"),
    ("one-semaphore", "acquire a permit"),
    ("one-add", "add"),
    ("one-check", "check a rate limit"),
];

/// The contestants, each with the number of workloads that it has recipes for.
const CONTESTANTS: [(&str, Program, usize); 3] =
    [("zkcoord", Program::Ours, 4), ("Curator", Program::Curator, 3), ("kazoo", Program::Kazoo, 3)];

/// Measures all contestants at once, since they spend their time waiting for the network.
pub(crate) fn run(title: &str) -> Result<()> {
    let zookeeper = FLEET.start()?;
    let hosts = FLEET.address(&zookeeper.host(0))?;
    let start = |program| (0..PROCESSES).map(|_| Contestant::start(program, &hosts)).collect();
    let mut fleets: Vec<Vec<_>> =
        CONTESTANTS.iter().map(|(_, program, _)| start(*program)).collect::<Result<_>>()?;
    let mut workloads = Vec::new();
    for (number, (verb, name)) in WORKLOADS.into_iter().enumerate() {
        let rows: Result<Vec<_>> = std::thread::scope(|scope| {
            let taking_part = CONTESTANTS.iter().zip(&mut fleets).filter(|((.., count), _)| number < *count);
            let threads: Vec<_> =
                taking_part.map(|((label, ..), fleet)| scope.spawn(|| row(fleet, label, verb))).collect();
            threads.into_iter().map(|thread| thread.join().map_err(|_| "a thread panicked")?).collect()
        });
        workloads.push(json!({ "name": verb, "title": name, "rows": rows? }));
    }
    publish(title, json!({ "rounds": 1, "workloads": workloads }))
}

fn row(fleet: &mut [Contestant], label: &str, verb: &str) -> Result<serde_json::Value> {
    // Java loads the recipe's classes on the first call.
    for process in &mut *fleet {
        call(process, verb, format!("/warm/{label}/{verb}"))?;
    }
    let mean = |share| mean_round_trips(fleet, verb, &format!("/{label}/{verb}/{share}"), share);
    let means: Vec<_> = SHARES.into_iter().map(mean).collect::<Result<_>>()?;
    println!("{verb}, {label}: {means:.2?} round trips");
    Ok(json!({ "label": label, "round_trips": means }))
}

fn mean_round_trips(fleet: &mut [Contestant], verb: &str, base: &str, share_of_new: f64) -> Result<f64> {
    for (key, process) in (0..RETURNING_KEYS).zip(&mut *fleet) {
        call(process, verb, format!("{base}/{key}"))?;
    }
    let (mut random, mut sum) = (fastrand::Rng::with_seed(1), 0.0);
    for new in RETURNING_KEYS..RETURNING_KEYS + CALLS {
        let key = if random.f64() < share_of_new { new } else { random.usize(..RETURNING_KEYS) };
        sum += call(&mut fleet[random.usize(..PROCESSES)], verb, format!("{base}/{key}"))?;
    }
    Ok(rounded(sum / CALLS as f64))
}

/// Returns the time until one call returns, in round trips.
fn call(process: &mut Contestant, verb: &str, path: String) -> Result<f64> {
    let job = Job { verb: verb.into(), crew: 1, time: Duration::ZERO, path };
    process.begin(&job)?;
    Ok(process.finish(&job)?.p50 / FLEET.round_trip.as_micros() as f64)
}
