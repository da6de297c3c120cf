//! Runs all contestants on the same servers, slice after slice.

use std::collections::{HashMap, HashSet};
use std::str::FromStr;
use std::time::Duration;

use zkcoord_testkit::Observer;

use crate::Result;
use crate::contestant;
use crate::job::{Job, Score};
use crate::part::{NEAR, Servers};
use crate::program::{Contestant, PROGRAMS, Program};
use crate::report::{Report, Slice};
use crate::usage::Usage;
use crate::workload::{Entry, Kind, Workload};

/// The operations for each thread that a long slice aims at. With fewer, it would mostly measure how the threads start and stop.
const LAPS: usize = 5;

/// A JVM optimizes a method fully after at most 15,000 calls.
const WARM_OPERATIONS: u64 = 20_000;

const LONGEST_SLICE: Duration = Duration::from_secs(10);

/// The processes of each program, as many as any workload needs.
type Contestants = HashMap<Program, Vec<Contestant>>;

/// Runs the workloads on servers of their own, and saves their results.
pub(crate) fn run(title: &str, servers: Servers, workloads: &[&'static Workload]) -> Result<Report> {
    let rounds: usize = setting("BENCH_ROUNDS", 9)?;
    let slice = Duration::try_from_secs_f64(setting("BENCH_SECONDS", 0.35)?)?;
    let warm_up = Duration::try_from_secs_f64(setting("BENCH_WARM_UP", 10.0)?)?;
    let zookeeper = servers.start()?;
    let observer = Observer::connect(&zookeeper.host(0))?;
    workloads.iter().try_for_each(|workload| prepare(&observer, workload))?;
    let server = servers.chosen(&zookeeper)?;
    let server_pids: Vec<_> = (0..servers.nodes).filter_map(|node| zookeeper.pid(node)).collect();
    let mut contestants = start(&servers.address(&server)?, workloads)?;
    warm_server(&observer, &mut contestants, warm_up / 2)?;
    warm_clients(&observer, &mut contestants, workloads, warm_up / 2)?;

    // The slices that round 0 has shown to need more time, by their workloads and contestants.
    let mut long_slices = HashMap::new();
    let mut report = Report::default();
    // Round 0 warms up the recipes and the server. It is not counted.
    for round in 0..=rounds {
        eprintln!("bench: {title}: round {round} of {rounds}");
        for workload in workloads {
            // Another contestant begins in each round, because the slice before leaves the server some work.
            let (later, first) = workload.entries.split_at(round % workload.entries.len());
            for entry in first.iter().chain(later) {
                let clients = contestants.get(&entry.program).into_iter().flatten();
                let clients: Vec<_> = clients.take(workload.processes).map(Contestant::pid).collect();
                if workload.has_idle_keys() {
                    // The first call for an idle key is not the one that the row names. A failure recurs in the slice.
                    drop(slice_of(&mut contestants, workload, entry, slice / 4));
                }
                let before = Usage::read(&server, &clients, &server_pids)?;
                let time = long_slices.get(&(workload.name, entry.label)).copied().unwrap_or(slice);
                let outcome = slice_of(&mut contestants, workload, entry, time);
                if let (0, true, Ok(score)) = (round, workload.needs_long_slices(), &outcome) {
                    long_slices
                        .insert((workload.name, entry.label), time_for_laps(workload, score).max(slice));
                }
                let outcome = outcome.map_err(|error| error.to_string());
                let usage = Usage::read(&server, &clients, &server_pids)?.since(before);
                report.add(Slice { workload, entry, round, outcome, usage });
            }
        }
    }
    workloads.iter().try_for_each(|workload| audit(&observer, workload, &mut report))?;
    report.save(title, servers.round_trip, workloads)?;
    Ok(report)
}

/// Runs one job of a contestant in this process, for profilers.
pub(crate) fn profile(contestant: &str, job: &[&str]) -> Result<()> {
    let zookeeper = NEAR.start()?;
    let [verb, crew, seconds] = job else { return Err("usage: profile CONTESTANT VERB CREW SECONDS".into()) };
    let job: Job = format!("run {verb} {crew} {seconds} /profile/it").parse()?;
    let observer = Observer::connect(&zookeeper.hosts())?;
    observer.create_all("/profile")?;
    if !verb.starts_with("add") {
        (0..job.crew).try_for_each(|number| observer.create_all(&format!("{}/{number}", job.path)))?;
    }
    let mut contestant = contestant::connect(contestant, &zookeeper.hosts())?;
    eprintln!("bench: the contestant is process {}, the server {:?}", std::process::id(), zookeeper.pid(0));
    let score = contestant.run(&job)?;
    println!("{:.0} ops/s, p50 {:.3} ms, p99 {:.3} ms", score.rate(), score.p50 / 1e3, score.p99 / 1e3);
    Ok(())
}

pub(crate) fn setting<T: FromStr<Err: std::error::Error + Send + Sync + 'static>>(
    name: &str,
    default: T,
) -> Result<T> {
    match std::env::var(name) {
        Ok(text) => text.parse().map_err(|error| format!("{name}={text}: {error}").into()),
        Err(_) => Ok(default),
    }
}

/// Creates the directories, so that no contestant is measured creating them.
fn prepare(observer: &Observer, workload: &Workload) -> Result<()> {
    for entry in workload.entries {
        let path = path(workload, entry);
        match workload.kind {
            Kind::Lock | Kind::Paths => observer.create_all(&path)?,
            Kind::Locks => {
                observer.create_all(&path)?;
                let own: Vec<_> = (0..workload.crew).map(|number| format!("{path}/{number}")).collect();
                observer.create_many(&own, b"")?;
            }
            Kind::Add | Kind::Permits => {
                observer.create_all(path.rsplit_once('/').map_or("/", |(parent, _)| parent))?;
            }
        }
    }
    Ok(())
}

/// The path of an entry of a workload. The contestants' formats differ, so they share none.
fn path(workload: &Workload, entry: &Entry) -> String {
    format!("/bench/{}/{}", entry.label.replace(", ", "-").replace(' ', "-"), workload.name)
}

fn start(hosts: &str, workloads: &[&Workload]) -> Result<Contestants> {
    let mut started = Contestants::new();
    for program in PROGRAMS.into_iter().filter(|program| !program.lacks_store()) {
        let takes_part =
            |workload: &&&Workload| workload.entries.iter().any(|entry| entry.program == program);
        let of = |workload: &&Workload| processes(workload, program);
        let count = workloads.iter().filter(takes_part).map(of).max().unwrap_or(0);
        let contestants: Result<_> = (0..count).map(|_| Contestant::start(program, hosts)).collect();
        started.insert(program, contestants?);
    }
    Ok(started)
}

fn processes(workload: &Workload, program: Program) -> usize {
    if program == Program::Limit { 1 } else { workload.processes }
}

/// Gives the server's compiler time for the requests of a free mutex, a hand-over and an add.
fn warm_server(observer: &Observer, contestants: &mut Contestants, time: Duration) -> Result<()> {
    observer.create_all("/bench/warm/lock")?;
    // Several processes would contend, and send other requests.
    let Some(ours) = contestants.get_mut(&Program::Ours).and_then(|all| all.get_mut(..1)) else {
        return Ok(());
    };
    for (verb, crew) in [("lock", 1), ("lock", 4), ("lock", 1), ("lock", 4), ("add", 1)] {
        run_together(ours, &Job { verb: verb.into(), crew, time, path: format!("/bench/warm/{verb}") })?;
    }
    Ok(())
}

/// Gives the compilers of Java and Node `time` for each verb in each process, or up to four times as much to reach [`WARM_OPERATIONS`].
fn warm_clients(
    observer: &Observer,
    contestants: &mut Contestants,
    workloads: &[&Workload],
    time: Duration,
) -> Result<()> {
    let mut warmed = HashSet::new();
    for workload in workloads {
        for entry in workload.entries.iter().filter(|entry| entry.program.has_jit()) {
            let (program, verb) =
                (entry.program, entry.verb.trim_start_matches("local-").trim_start_matches("backoff-"));
            let processes = contestants.get_mut(&program).into_iter().flatten().take(workload.processes);
            for (number, process) in processes.enumerate() {
                if !warmed.insert((program, verb, number)) {
                    continue;
                }
                let path = format!("/bench/warm/{program:?}-{verb}");
                if !matches!(workload.kind, Kind::Add | Kind::Permits) {
                    observer.create_all(&path)?;
                }
                let job = Job { verb: verb.into(), crew: 4, time, path };
                // The server would still be deleting so many new paths during the rounds.
                let (jobs, mut operations) = (if verb.ends_with("-new") { 1 } else { 4 }, 0);
                for _ in 0..jobs {
                    match process.begin(&job).and_then(|()| process.finish(&job)) {
                        Ok(score) if operations + score.ops >= WARM_OPERATIONS => break,
                        Ok(score) => operations += score.ops,
                        Err(error) => eprintln!("bench: {program:?} did not warm up: {error}"),
                    }
                }
            }
        }
    }
    Ok(())
}

/// Returns the time in which each of a workload's threads does [`LAPS`] operations at the rate of this score.
fn time_for_laps(workload: &Workload, score: &Score) -> Duration {
    let seconds = (LAPS * workload.crew) as f64 / score.rate();
    Duration::try_from_secs_f64(seconds).map_or(LONGEST_SLICE, |time| time.min(LONGEST_SLICE))
}

fn slice_of(
    contestants: &mut Contestants,
    workload: &Workload,
    entry: &Entry,
    time: Duration,
) -> Result<Score> {
    let job = Job { verb: entry.verb.into(), crew: workload.crew, time, path: path(workload, entry) };
    let contestants = contestants.get_mut(&entry.program).ok_or("not started")?;
    let count = processes(workload, entry.program);
    run_together(contestants.get_mut(..count).ok_or("too few processes")?, &job)
}

/// Lets several processes do the same job at the same time.
fn run_together(contestants: &mut [Contestant], job: &Job) -> Result<Score> {
    contestants.iter_mut().try_for_each(|contestant| contestant.begin(job))?;
    let scores: Vec<_> = contestants.iter_mut().map(|contestant| contestant.finish(job)).collect();
    let scores: Vec<_> = scores.into_iter().collect::<Result<_>>()?;
    scores.into_iter().reduce(Score::merge).ok_or_else(|| "no process took part".into())
}

/// Reports the counters' values beside the acknowledged adds.
fn audit(observer: &Observer, workload: &Workload, report: &mut Report) -> Result<()> {
    let is_counter = |entry: &&Entry| workload.kind == Kind::Add && entry.program != Program::Limit;
    for entry in workload.entries.iter().filter(is_counter) {
        let Some((data, _)) = observer.data(&path(workload, entry))? else { continue };
        let text = String::from_utf8_lossy(&data).parse::<i64>();
        let value = data.as_slice().try_into().map(i64::from_be_bytes).ok();
        report.audit(workload, entry, if entry.program == Program::Kazoo { text.ok() } else { value });
    }
    Ok(())
}
