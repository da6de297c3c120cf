//! Many processes with one call each, as in gunicorn, Celery or Node's cluster, share one path. No client can combine their calls.

use std::time::Duration;

use serde_json::{Value, json};

use crate::Result;
use crate::job::{Job, Score};
use crate::part::{Servers, far};
use crate::program::{Contestant, Program};
use crate::race::setting;
use crate::report::{publish, rounded};
use crate::usage::quorum_writes;

const SERVERS: Servers = Servers { deletes_containers: false, ..far(10_000) };

/// The contestants. Those that only some workloads have come last.
const CONTESTANTS: [(&str, Program); 5] = [
    ("zkcoord", Program::Ours),
    ("zkcoord, Python", Program::Python),
    ("zkcoord, Node", Program::Node),
    ("Curator", Program::Curator),
    ("kazoo", Program::Kazoo),
];

/// What every process repeats.
#[derive(Clone, Copy)]
enum Workload {
    Mutex,
    FreeSemaphore,
    FullSemaphore,
    Counter,
    /// Waits for a permit of a limit of so many a second. The processes pause between calls, and want twice the limit.
    Acquire(usize),
    /// The same with calls that do not wait, up to three times as many as the limit.
    Check(usize),
    /// Runs a job with the keys 0, 1, 2 and so on, or finds the key done.
    Job,
}

const WORKLOADS: [Workload; 9] = [
    Workload::Mutex,
    Workload::FreeSemaphore,
    Workload::FullSemaphore,
    Workload::Counter,
    Workload::Acquire(100),
    Workload::Acquire(1000),
    Workload::Check(100),
    Workload::Check(1000),
    Workload::Job,
];

impl Workload {
    fn title(self) -> String {
        match self {
            Workload::Mutex => "a mutex".into(),
            Workload::FreeSemaphore => "a semaphore with free permits".into(),
            Workload::FullSemaphore => "a semaphore of 4 permits".into(),
            Workload::Counter => "a counter".into(),
            Workload::Acquire(limit) => format!("`acquire`, a limit of {limit} a second"),
            Workload::Check(limit) => format!("`check`, a limit of {limit} a second"),
            Workload::Job => "a job with new keys".into(),
        }
    }

    fn verb(self, processes: usize) -> String {
        let pause = |demand: usize| processes * 1_000_000 / demand;
        match self {
            Workload::Mutex => "lock".into(),
            Workload::FreeSemaphore => "pool".into(),
            Workload::FullSemaphore => "semaphore".into(),
            Workload::Counter => "add".into(),
            Workload::Acquire(limit) => format!("limit-acquire-{limit}-{}", pause(2 * limit)),
            Workload::Check(limit) => format!("limit-check-{limit}-{}", pause(3 * limit)),
            Workload::Job => "keys".into(),
        }
    }

    /// Returns the most operations a second that the limit or the protocol allows, if that is known. A hand-over or a conditional
    /// write takes one round trip, and a queued add three. A lock takes its caller at least one to acquire and one to release.
    /// A permit of a full semaphore takes three from one grant to the next: the release, the waiter's count, and its transaction.
    fn bound(self, processes: usize) -> Option<f64> {
        let (serial, processes) = (1.0 / SERVERS.round_trip.as_secs_f64(), processes as f64);
        match self {
            Workload::Mutex => Some(serial),
            Workload::Counter => Some(serial * (processes / 3.0).max(1.0)),
            Workload::FreeSemaphore => Some(serial * processes / 2.0),
            Workload::FullSemaphore => Some(serial * (processes / 2.0).min(4.0 / 3.0)),
            Workload::Acquire(limit) | Workload::Check(limit) => Some(limit as f64),
            Workload::Job => None,
        }
    }

    fn contestants(self) -> usize {
        match self {
            Workload::Acquire(_) | Workload::Check(_) | Workload::Job => 3,
            _ => CONTESTANTS.len(),
        }
    }

    /// Returns the times of the warm-up and of the measurement. A limiter first uses up its burst, and then needs several windows.
    fn times(self) -> (Duration, Duration) {
        match self {
            Workload::Acquire(_) | Workload::Check(_) => (Duration::from_secs(2), Duration::from_secs(8)),
            _ => (Duration::from_millis(500), Duration::from_secs(2)),
        }
    }
}

/// The processes of one contestant. Curator has one JVM with a client for each thread, because 64 would compete to compile its code.
struct Processes {
    program: Program,
    all: Vec<Contestant>,
}

impl Processes {
    fn start(program: Program, count: usize, hosts: &str) -> Result<Processes> {
        let count = if program == Program::Curator { 1 } else { count };
        let all = (0..count).map(|_| Contestant::start(program, hosts)).collect::<Result<_>>()?;
        Ok(Processes { program, all })
    }

    fn run(&mut self, count: usize, verb: &str, time: Duration, path: &str) -> Result<Vec<Score>> {
        // The peers add faster if they back off.
        let is_peer = matches!(self.program, Program::Curator | Program::Kazoo);
        let verb = if is_peer && verb == "add" { "backoff-add" } else { verb };
        let (processes, verb, crew) = match self.program {
            Program::Curator => (&mut self.all[..], format!("clients-{verb}"), count),
            _ => (&mut self.all[..count], verb.into(), 1),
        };
        let job = Job { verb, crew, time, path: path.into() };
        processes.iter_mut().try_for_each(|process| process.begin(&job))?;
        processes.iter_mut().map(|process| process.finish(&job)).collect()
    }
}

pub(crate) fn run(title: &str) -> Result<()> {
    let sizes = setting("BENCH_PROCESSES", String::from("4 16 64"))?;
    let sizes: Vec<usize> = sizes.split(' ').map(|size| Ok(size.parse()?)).collect::<Result<_>>()?;
    let zookeeper = SERVERS.start()?;
    let (server, most) = (zookeeper.host(0), sizes.iter().copied().fold(1, usize::max));
    let hosts = SERVERS.address(&server)?;
    let start = |(_, program): &(_, Program)| Processes::start(*program, most, &hosts);
    let mut contestants: Vec<_> = CONTESTANTS.iter().map(start).collect::<Result<_>>()?;
    let mut workloads = Vec::new();
    for workload in WORKLOADS {
        for &size in &sizes {
            let mut rows = Vec::new();
            for ((label, _), processes) in
                CONTESTANTS.iter().zip(&mut contestants).take(workload.contestants())
            {
                let mut row = measure(processes, size, workload, &server)?;
                println!("{}, {size} processes, {label}: {row}", workload.title());
                row["label"] = (*label).into();
                rows.push(row);
            }
            let (title, bound) = (workload.title(), workload.bound(size));
            workloads.push(json!({ "title": title, "processes": size, "bound": bound, "rows": rows }));
        }
    }
    publish(title, json!({ "rounds": 1, "workloads": workloads }))
}

/// Returns the rate, the quorum writes and median round trips of an operation, and the slowest process's share of the average.
fn measure(processes: &mut Processes, size: usize, workload: Workload, server: &str) -> Result<Value> {
    let (verb, (warm_up, time)) = (workload.verb(size), workload.times());
    let path = format!("/processes/{:?}-{verb}-{size}", processes.program);
    // Each run of a job starts with the key 0.
    let warm_path = if matches!(workload, Workload::Job) { format!("{path}-warm") } else { path.clone() };
    processes.run(size, &verb, warm_up, &warm_path)?;
    let before = quorum_writes(server)?;
    let mut scores = processes.run(size, &verb, time, &path)?;
    let writes = quorum_writes(server)? - before;
    scores.sort_by(|one, other| one.p50.total_cmp(&other.p50));
    let median = scores[scores.len() / 2].p50 / 1e6;
    let all = scores.into_iter().reduce(Score::merge).ok_or("no process took part")?;
    Ok(json!({
        "ops_per_s": rounded(all.rate()),
        "writes": rounded(writes as f64 / all.ops as f64),
        "round_trips": rounded(median / SERVERS.round_trip.as_secs_f64()),
        "slowest": rounded((all.fewest * size as u64) as f64 / all.ops as f64),
    }))
}
