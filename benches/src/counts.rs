//! The instructions and allocations of one operation. Unlike times, they hardly depend on what else the machine does.
//!
//! Each operation is repeated in a process of its own, under callgrind. Only [`counted`] counts, but for all threads.
//!
//! A busy machine changes the counts by a few percent, because timers fire and batches have other sizes. Another compiler or other
//! settings of the release profile change them by more, so the results name both. The profiles stay in `.build/bench/`, for
//! `callgrind_annotate --inclusive=yes FILE`. With `CARGO_PROFILE_RELEASE_DEBUG=line-tables-only` they have the lines of the source.

use std::path::Path;
use std::process::Command;

use futures_util::future::try_join_all;
use serde_json::json;
use zkcoord::{Client, Counter, Mutex};
use zkcoord_testkit::{Observer, ZooKeeper};

use crate::Result;
use crate::report::{publish, rounded};
use crate::workload::{WORKLOADS, Workload};

/// The workloads, and how often each of their threads or tasks repeats the operation.
const REPETITIONS: [(&str, usize); 5] =
    [("lock-1", 1000), ("lock-8", 125), ("locks-1000", 10), ("add-1", 1000), ("add-1000", 50)];

/// The functions of the C library whose calls count as allocations.
const ALLOCATORS: [&str; 4] = ["malloc", "calloc", "realloc", "posix_memalign"];

/// Counts for each workload, and keeps the profiles beside the results.
pub(crate) fn run(title: &str) -> Result<()> {
    let out = std::env::var("BENCH_OUT").map_err(|_| "BENCH_OUT must name the files for the profiles")?;
    let zookeeper = ZooKeeper::builder().tick_time(std::time::Duration::from_secs(2)).start()?;
    let observer = Observer::connect(&zookeeper.hosts())?;
    let mut rows = Vec::new();
    for (name, _) in REPETITIONS {
        let (workload, repetitions) = named(name)?;
        observer.create_all(&format!("/{name}"))?;
        let profile = callgrind(name, &zookeeper.hosts(), Path::new(&format!("{out}-{name}.callgrind")))?;
        let each = |total: u64| rounded(total as f64 / (workload.crew * repetitions) as f64);
        let (instructions, allocations) =
            (each(instructions(&profile)?).round(), each(allocations(&profile)?));
        println!("{:40} {instructions:>7} instructions {allocations:>6.1} allocations", workload.title);
        let row = json!({ "label": "zkcoord", "instructions": instructions, "allocations": allocations });
        rows.push(json!({ "name": name, "title": workload.title, "rows": [row] }));
    }
    publish(title, json!({ "rounds": 1, "workloads": rows }))
}

fn named(name: &str) -> Result<(&'static Workload, usize)> {
    let workload = WORKLOADS.iter().find(|workload| workload.name == name);
    let repetitions = REPETITIONS.iter().find(|(it, _)| *it == name).map(|(_, repetitions)| *repetitions);
    workload.zip(repetitions).ok_or_else(|| format!("the workload {name} is not counted").into())
}

/// Runs [`repeat`] under callgrind, and returns the profile of [`counted`], which it also leaves in `file`.
fn callgrind(name: &str, hosts: &str, file: &Path) -> Result<String> {
    let function = concat!(module_path!(), "::counted");
    let status = Command::new("valgrind")
        .args(["--quiet", "--tool=callgrind", "--compress-strings=no"])
        .args([format!("--zero-before={function}"), format!("--dump-after={function}")])
        .arg(format!("--callgrind-out-file={}", file.display()))
        .arg(std::env::current_exe()?)
        .args(["repeat", name, hosts])
        .status()
        .map_err(|error| format!("cannot start valgrind: {error}"))?;
    if !status.success() {
        return Err(format!("{name} failed under callgrind: {status}").into());
    }
    // The file without a number has what followed the function.
    std::fs::rename(file.with_extension("callgrind.1"), file)?;
    Ok(std::fs::read_to_string(file)?)
}

fn instructions(profile: &str) -> Result<u64> {
    let total = profile.lines().find_map(|line| line.strip_prefix("totals: "));
    Ok(total.ok_or("the profile has no total")?.parse()?)
}

/// Adds up the lines `calls=COUNT POSITION`, each of which follows a line `cfn=FUNCTION`.
fn allocations(profile: &str) -> Result<u64> {
    let pairs = profile.lines().zip(profile.lines().skip(1));
    let calls = pairs.filter_map(|(function, calls)| {
        let (count, _) = calls.strip_prefix("calls=")?.split_once(' ')?;
        ALLOCATORS.contains(&function.strip_prefix("cfn=")?).then(|| count.parse::<u64>())
    });
    Ok(calls.sum::<std::result::Result<_, _>>()?)
}

/// Runs a workload twice: to create its nodes and fill the buffers, and to be counted.
pub(crate) fn repeat(name: &str, hosts: &str) -> Result<()> {
    let (workload, repetitions) = named(name)?;
    let runtime = tokio::runtime::Builder::new_current_thread().build()?;
    let client = Client::connect(hosts).wait()?;
    let crew = 0..workload.crew;
    let mutex = client.mutex(format!("/{name}/mutex"));
    let mutexes: Vec<_> = crew.clone().map(|number| client.mutex(format!("/{name}/{number}"))).collect();
    let counter = client.counter(format!("/{name}/counter"));
    let run = |times| match name {
        "locks-1000" => tasks(&runtime, mutexes.iter().map(|mutex| lock_in_a_task(mutex.clone(), times))),
        "add-1000" => tasks(&runtime, crew.clone().map(|_| add_in_a_task(counter.clone(), times))),
        "add-1" => threads(workload.crew, times, || counter.add(1).wait().map(drop)),
        _ => threads(workload.crew, times, || mutex.acquire().wait()?.release().wait()),
    };
    run(repetitions / 5)?;
    counted(&|| run(repetitions))
}

/// Callgrind finds this function by its name.
#[inline(never)]
fn counted(work: &dyn Fn() -> Result<()>) -> Result<()> {
    // Keeps the call from becoming a jump, with which callgrind would see the function end.
    std::hint::black_box(work())
}

fn threads(crew: usize, times: usize, operation: impl Fn() -> zkcoord::Result<()> + Sync) -> Result<()> {
    std::thread::scope(|scope| {
        let crew: Vec<_> =
            (0..crew).map(|_| scope.spawn(|| (0..times).try_for_each(|_| operation()))).collect();
        crew.into_iter().try_for_each(|thread| Ok(thread.join().map_err(|_| "a thread panicked")??))
    })
}

fn tasks<F>(runtime: &tokio::runtime::Runtime, crew: impl Iterator<Item = F>) -> Result<()>
where
    F: Future<Output = zkcoord::Result<()>> + Send + 'static,
{
    let outcomes = runtime.block_on(try_join_all(crew.map(|task| runtime.spawn(task))))?;
    Ok(outcomes.into_iter().collect::<zkcoord::Result<()>>()?)
}

async fn lock_in_a_task(mutex: Mutex, times: usize) -> zkcoord::Result<()> {
    for _ in 0..times {
        mutex.acquire().await?.release().await?;
    }
    Ok(())
}

async fn add_in_a_task(counter: Counter, times: usize) -> zkcoord::Result<()> {
    for _ in 0..times {
        counter.add(1).await?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_profile_has_the_instructions_and_the_calls_of_the_allocator() {
        let profile = "fn=one\n1 5\ncfn=malloc\ncalls=3 70\n2 90\ncfn=free\ncalls=3 80\n2 60\n\
            fn=malloc\n70 90\ncfn=_int_malloc\ncalls=1 9\n71 20\nfn=two\ncfn=realloc\ncalls=4 75\n3 99\n\ntotals: 274\n";
        assert_eq!((instructions(profile).unwrap(), allocations(profile).unwrap()), (274, 7));
        assert!(instructions("fn=one\n1 5\n").is_err());
    }
}
