//! The parts of the published results. Each runs on servers of its own, and takes some minutes.

use std::time::Duration;

use zkcoord_testkit::ZooKeeper;

use crate::workload::{WORKLOADS, Workload};
use crate::{Result, counts, delay, fleet, hot, memory, permits, processes, race};

/// Some workloads, and the servers that they run on.
#[derive(Debug)]
pub(crate) struct Part {
    pub(crate) name: &'static str,
    pub(crate) title: &'static str,
    measures: Measures,
}

/// The subject of a part.
#[derive(Debug)]
enum Measures {
    /// The speed of the workloads with these names, or first words of names, on these servers.
    Speed(Servers, &'static [&'static str]),
    /// The round trips of single calls by several processes.
    Fleet,
    /// The waits of several processes that add to one counter.
    Hot,
    /// The rates of many processes that each make one call at a time.
    Processes,
    /// The instructions and allocations of an operation.
    Counts,
    /// The memory of a client and of what it is used for.
    Memory,
    /// The permits of a rate limiter over time.
    Permits,
}

/// The servers of a run, and the network between them and the contestants.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Servers {
    pub(crate) nodes: usize,
    /// ZooKeeper's `forceSync`: a write is on the disk before it is answered.
    pub(crate) force_sync: bool,
    /// Whether the server deletes empty containers once a minute, as it does by default.
    pub(crate) deletes_containers: bool,
    /// The time that the network adds to each request and its answer together.
    pub(crate) round_trip: Duration,
}

/// One server with its defaults, on the machine of the contestants.
pub(crate) const NEAR: Servers =
    Servers { nodes: 1, force_sync: true, deletes_containers: true, round_trip: Duration::ZERO };

pub(crate) const fn far(microseconds: u64) -> Servers {
    Servers { round_trip: Duration::from_micros(microseconds), ..NEAR }
}

/// One server that answers before a write is on the disk, so that the disk does not hide the cost of the programs.
const NO_FSYNC: Servers = Servers { force_sync: false, ..NEAR };

/// A server so far away that the time of a call counts its round trips. It keeps empty containers, because their deletes would count
/// as writes of whichever calls are being measured.
pub(crate) const FLEET: Servers = Servers { deletes_containers: false, ..far(20_000) };

const FAR: &[&str] = &["far"];
const SOME: &[&str] = &["lock-1", "lock-8", "locks-16", "add-16"];
const SERVICE: &[&str] =
    &["service-lock-256", "service-add-256", "service-check-256", "service-refuse-256", "service-local-256"];

pub(crate) const PARTS: &[Part] = &[
    speed("locks", "Locks", NEAR, &["lock", "locks", "readers", "semaphore"]),
    speed("counters", "Counters and limits", NEAR, &["add", "permits"]),
    speed("paths", "Many paths", NEAR, &["paths"]),
    speed("languages", "Languages", NEAR, &["overhead"]),
    speed("service", "A busy service", NEAR, SERVICE),
    speed("waiters", "Many waiters", NEAR, &["waiters"]),
    speed("scale", "Scale", NO_FSYNC, &["scale"]),
    speed("others", "Other stores", NEAR, &["others"]),
    speed("0.5ms", "0.5 ms round trip", far(500), FAR),
    speed("2ms", "2 ms round trip", far(2_000), FAR),
    speed("10ms", "10 ms round trip", far(10_000), FAR),
    speed("wide", "Many permits or paths, 10 ms round trip", far(10_000), &["wide"]),
    speed("three-nodes", "Three servers", Servers { nodes: 3, ..NEAR }, SOME),
    Part { name: "fleet", title: "A web service", measures: Measures::Fleet },
    Part { name: "hot", title: "A hot counter", measures: Measures::Hot },
    Part { name: "processes", title: "Many processes, 10 ms round trip", measures: Measures::Processes },
    Part { name: "counts", title: "Instructions and allocations", measures: Measures::Counts },
    Part { name: "memory", title: "Memory", measures: Measures::Memory },
    Part { name: "permits", title: "Permits over time", measures: Measures::Permits },
];

const fn speed(
    name: &'static str,
    title: &'static str,
    servers: Servers,
    workloads: &'static [&'static str],
) -> Part {
    Part { name, title, measures: Measures::Speed(servers, workloads) }
}

impl Part {
    /// Measures this part.
    pub(crate) fn run(&self) -> Result<()> {
        match self.measures {
            Measures::Speed(servers, names) => run_speed(self.title, servers, names),
            Measures::Fleet => fleet::run(self.title),
            Measures::Hot => hot::run(self.title),
            Measures::Processes => processes::run(self.title),
            Measures::Counts => counts::run(self.title),
            Measures::Memory => memory::run(self.title),
            Measures::Permits => permits::run(self.title),
        }
    }
}

/// Measures the chosen workloads, or without filters all that compare zkcoord with others, on a server that is near.
pub(crate) fn run_filtered(filters: &[&str]) -> Result<()> {
    let quick: &[&str] = &["lock", "locks", "add", "permits", "overhead"];
    run_speed("quick", NEAR, if filters.is_empty() { quick } else { filters })
}

fn run_speed(title: &str, servers: Servers, names: &[&str]) -> Result<()> {
    let workloads = workloads(names)?;
    print!("{}", race::run(title, servers, &workloads)?.table(&workloads)?);
    Ok(())
}

/// Measures the workloads whose goal is a share of their limit, and prints only what they reached.
pub(crate) fn run_goals() -> Result<()> {
    let workloads: Vec<_> = WORKLOADS.iter().filter(|workload| workload.main_goal().is_some()).collect();
    print!("{}", race::run("goals", NEAR, &workloads)?.summary(&workloads)?);
    Ok(())
}

/// Returns the part of that name.
pub(crate) fn named(name: &str) -> Result<&'static Part> {
    PARTS.iter().find(|part| part.name == name).ok_or_else(|| {
        let names: Vec<_> = PARTS.iter().map(|part| part.name).collect();
        format!("there is no part {name}; the parts are {}", names.join(", ")).into()
    })
}

/// Returns the workloads whose name, or the first word of it, is one of the filters.
fn workloads(filters: &[&str]) -> Result<Vec<&'static Workload>> {
    let fits = |name: &str, filter| {
        name.strip_prefix(filter).is_some_and(|rest| rest.is_empty() || rest.starts_with('-'))
    };
    let chosen = |workload: &&Workload| filters.iter().any(|filter| fits(workload.name, *filter));
    let workloads: Vec<_> = WORKLOADS.iter().filter(chosen).collect();
    if workloads.is_empty() {
        let names: Vec<_> = WORKLOADS.iter().map(|workload| workload.name).collect();
        let names = names.join(", ");
        return Err(format!("there is no such workload; the workloads are {names}").into());
    }
    Ok(workloads)
}

impl Servers {
    /// Starts ZooKeeper with its own defaults and those of Java, which the test kit replaces to start faster.
    pub(crate) fn start(self) -> Result<ZooKeeper> {
        let builder = ZooKeeper::builder().nodes(self.nodes).tick_time(Duration::from_secs(2));
        // The clients stand for many machines.
        let builder = builder.unlimited_connections();
        let options = ["-XX:TieredStopAtLevel=4", "-XX:-UseSerialGC", "-XX:+UseG1GC", "-Xmx1g"];
        let builder = options.iter().fold(builder, |builder, option| builder.java_option(option));
        let builder = match self.deletes_containers {
            true => builder,
            false => builder.java_option("-Dznode.container.checkIntervalMs=3600000"),
        };
        let sync = if self.force_sync { "yes" } else { "no" };
        Ok(builder.java_option(&format!("-Dzookeeper.forceSync={sync}")).start()?)
    }

    /// Returns the address of the server that all contestants use. Of several servers it is a follower, like most servers of
    /// an ensemble.
    pub(crate) fn chosen(self, zookeeper: &ZooKeeper) -> Result<String> {
        let leader = zookeeper.leader()?;
        Ok(zookeeper.host((0..self.nodes).find(|node| *node != leader).unwrap_or(0)))
    }

    /// Returns the address at which the contestants reach that server.
    pub(crate) fn address(self, server: &str) -> Result<String> {
        match self.round_trip {
            Duration::ZERO => Ok(server.into()),
            round_trip => delay::start(server.into(), round_trip),
        }
    }
}
