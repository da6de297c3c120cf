//! A web service: a load balancer sends each call to a random one of eight quiet processes. Nothing is contended.

use std::time::{Duration, Instant};

use serde_json::{Value, json};
use zkcoord_testkit::ZooKeeper;

use crate::Result;
use crate::job::Job;
use crate::part::FLEET;
use crate::program::{Contestant, Program};
use crate::report::{publish, rounded};
use crate::usage::quorum_writes;

const PROCESSES: usize = 8;
const SHARED_KEYS: usize = 5;
const CALLS: usize = 80;

/// The time after which a key returns. By then zkcoord has deleted its record there.
const ABSENCE: Duration = Duration::from_secs(65);

const WORKLOADS: [(&str, &str); 4] = [
    ("one-lock", "acquire a mutex"),
    ("one-semaphore", "acquire a permit"),
    ("one-add", "add"),
    ("one-check", "check a rate limit"),
];

/// The contestants, each with the number of workloads that it has recipes for.
const CONTESTANTS: [(&str, Program, usize); 3] =
    [("zkcoord", Program::Ours, 4), ("Curator", Program::Curator, 3), ("kazoo", Program::Kazoo, 3)];

/// The processes of one contestant. They have a server of their own, so that its writes are theirs.
pub(crate) struct Fleet {
    pub(crate) processes: Vec<Contestant>,
    zookeeper: ZooKeeper,
}

impl Fleet {
    pub(crate) fn start(program: Program, processes: usize) -> Result<Fleet> {
        let zookeeper = FLEET.start()?;
        let hosts = FLEET.address(&zookeeper.host(0))?;
        let processes = (0..processes).map(|_| Contestant::start(program, &hosts)).collect::<Result<_>>()?;
        Ok(Fleet { processes, zookeeper })
    }

    /// Runs `calls`, which returns their mean wait in seconds. Returns that in round trips, and the quorum writes for each call.
    pub(crate) fn measure(
        &mut self,
        count: usize,
        calls: impl FnOnce(&mut Fleet) -> Result<f64>,
    ) -> Result<Value> {
        let before = quorum_writes(&self.zookeeper.host(0))?;
        let round_trips = calls(self)? / FLEET.round_trip.as_secs_f64();
        let writes = (quorum_writes(&self.zookeeper.host(0))? - before) as f64 / count as f64;
        Ok(json!({ "round_trips": rounded(round_trips), "writes": rounded(writes) }))
    }

    /// Has a process make one call. Returns the seconds until it returned.
    pub(crate) fn call(&mut self, process: usize, verb: &str, path: String) -> Result<f64> {
        let job = Job { verb: verb.into(), crew: 1, time: Duration::ZERO, path };
        self.processes[process].begin(&job)?;
        Ok(self.processes[process].finish(&job)?.p50 / 1e6)
    }

    /// Measures calls by random processes. `key` gets the number of the call, and a random number in `0.0..1.0`.
    fn random_calls(&mut self, verb: &str, keys: &str, key: impl Fn(usize, f64) -> usize) -> Result<Value> {
        self.measure(CALLS, |fleet| {
            let mut random = fastrand::Rng::with_seed(1);
            let call = |number| {
                let path = format!("/{verb}/{keys}/{}", key(number, random.f64()));
                fleet.call(random.usize(..PROCESSES), verb, path)
            };
            Ok((0..CALLS).map(call).sum::<Result<f64>>()? / CALLS as f64)
        })
    }

    /// Has every process use each of the shared keys twice, as it would have in a service that runs for a while.
    fn share(&mut self, verb: &str, keys: &str) -> Result<()> {
        for (key, process) in (0..2 * SHARED_KEYS).flat_map(|key| (0..PROCESSES).map(move |it| (key, it))) {
            self.call(process, verb, format!("/{verb}/{keys}/{}", key % SHARED_KEYS))?;
        }
        Ok(())
    }

    /// Returns the results of these workloads, one for each.
    fn rows(&mut self, label: &str, verbs: &[&str]) -> Result<Vec<Value>> {
        for verb in verbs {
            self.share(verb, "returning")?;
            for key in SHARED_KEYS..CALLS {
                self.call(key % PROCESSES, verb, format!("/{verb}/returning/{key}"))?;
            }
        }
        let (returns, mut rows) = (Instant::now() + ABSENCE, Vec::new());
        let shared = |random: f64| (random * SHARED_KEYS as f64) as usize;
        for verb in verbs {
            let mut row = json!({ "label": label });
            self.share(verb, "shared")?;
            row["shared"] = self.random_calls(verb, "shared", |_, random| shared(random))?;
            let mixed =
                |number, random| if random < 0.5 { shared(2.0 * random) } else { SHARED_KEYS + number };
            row["mixed"] = self.random_calls(verb, "shared", mixed)?;
            row["new"] = self.random_calls(verb, "new", |number, _| number)?;
            rows.push(row);
        }
        std::thread::sleep(returns.saturating_duration_since(Instant::now()));
        for (verb, row) in verbs.iter().zip(&mut rows) {
            row["returning"] = self.random_calls(verb, "returning", |number, _| number)?;
            println!("{verb}: {row}");
        }
        Ok(rows)
    }
}

/// Measures all contestants at once, since they spend their time waiting for the network.
pub(crate) fn run(title: &str) -> Result<()> {
    let verbs = WORKLOADS.map(|(verb, _)| verb);
    let start = |(_, program, _): &(_, Program, _)| Fleet::start(*program, PROCESSES);
    let mut fleets: Vec<_> = CONTESTANTS.iter().map(start).collect::<Result<_>>()?;
    let columns: Vec<Vec<Value>> = std::thread::scope(|scope| {
        let contestants = CONTESTANTS.iter().zip(&mut fleets);
        let threads: Vec<_> = contestants
            .map(|((label, _, count), fleet)| scope.spawn(|| fleet.rows(label, &verbs[..*count])))
            .collect();
        threads
            .into_iter()
            .map(|thread| thread.join().map_err(|_| "a thread panicked")?)
            .collect::<Result<_>>()
    })?;
    let workloads = WORKLOADS.iter().enumerate().map(|(number, (verb, name))| {
        let rows: Vec<_> = columns.iter().filter_map(|rows| rows.get(number)).collect();
        json!({ "name": verb, "title": name, "rows": rows })
    });
    publish(title, json!({ "rounds": 1, "workloads": Vec::from_iter(workloads) }))
}
