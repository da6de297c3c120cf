//! Four hosts whose crons start a job once per period. Their clocks differ by minutes, the crons start up to a tenth of a period apart,
//! processes are killed, and connections break.

use std::ops::RangeInclusive;
use std::path::Path;
use std::process::{Command, Stdio};
use std::thread;
use std::time::{Duration, SystemTime};

use fastrand::Rng;

use crate::support::machine_clock::now;
use crate::support::{Sandbox, program, shifted_clock};
use zkcoord_testkit::Op;

/// The seconds by which the clock of each host is wrong.
const CLOCKS: [i64; 4] = [-150, -20, 0, 150];

/// Longer than it takes until the session of a killed process has ended.
const PERIOD: Duration = Duration::from_secs(6);

/// The number of periods, unless the environment sets another.
const PERIODS: usize = 3;
const PERIODS_VARIABLE: &str = "ZKCOORD_TEST_ONCE_PERIODS";

/// The processes are started so long before they ask, so that they all are connected by then.
const LEAD: Duration = Duration::from_secs(2);

/// The fates of all hosts but the last to ask, which lives to finish. See tests/support/programs/cron.rs.
const FATES: [&str; 5] = ["succeeds", "fails", "fails", "hangs", "hangs"];

/// With this seed, the first processes to run the job are killed, and others make up for them late in their periods.
const SEED: u64 = 11;

/// A process is killed at some time around its start of the job, in milliseconds.
const KILLS: RangeInclusive<i64> = 0..=200;

/// The share of replies that are lost, each with its connection.
const LOSS: f64 = 0.03;

/// A run of the job. Times are microseconds of the machine's monotonic clock.
#[derive(Clone, Debug)]
struct Run {
    period: usize,
    began: i64,
    /// The time at which it ended or its process was dead.
    ended: i64,
    succeeded: bool,
}

#[test]
fn hosts_with_different_clocks_run_a_job_once_per_period() {
    let periods = std::env::var(PERIODS_VARIABLE).map_or(PERIODS, |periods| periods.parse().unwrap());
    let clock = shifted_clock();

    let (by_success, by_start) = thread::scope(|scope| {
        let by_start = scope.spawn(|| run(clock, "start", periods));
        (run(clock, "success", periods), by_start.join().unwrap())
    });
    for runs in [&by_success, &by_start] {
        assert!(runs.windows(2).all(|pair| pair[0].ended <= pair[1].began), "two at a time: {runs:#?}");
    }
    let count = |runs: &[Run], period| runs.iter().filter(|run| run.period == period).count();
    let successes: Vec<_> = by_success.iter().filter(|run| run.succeeded).cloned().collect();
    let starts: Vec<_> = (0..periods).map(|period| count(&by_start, period)).collect();
    eprintln!(
        "{periods} periods: {} runs, of which {} succeeded; starts of the job that counts from its start: {starts:?}",
        by_success.len(),
        successes.len()
    );
    for period in 0..periods {
        assert_eq!(count(&successes, period), 1, "period {period}: {by_success:#?}");
    }
    // A process that was killed when its start was recorded may not have begun.
    assert!(starts.iter().all(|starts| *starts <= 1), "{by_start:#?}");
    assert!(!by_start.is_empty());
}

/// Lets all hosts start the job in each period. Returns its runs by time.
fn run(clock: &Path, counted: &str, periods: usize) -> Vec<Run> {
    let sandbox = Sandbox::new();
    let mut rng = Rng::with_seed(SEED);
    let proxies = CLOCKS.map(|_| sandbox.proxy());
    let _rules = proxies.each_ref().map(|proxy| proxy.swallow_replies_at_random(Op::Any, LOSS, rng.u64(..)));
    let first = now() + micros(LEAD);
    let mut runs = thread::scope(|scope| {
        let mut processes = Vec::new();
        for period in 0..periods {
            let hour = first + period as i64 * micros(PERIOD);
            sleep_until(hour - micros(LEAD));
            let times = CLOCKS.map(|_| hour + rng.i64(0..micros(PERIOD) / 10));
            let last = times.into_iter().max();
            for ((proxy, shift), asks) in proxies.iter().zip(CLOCKS).zip(times) {
                let fate = if Some(asks) == last { "succeeds" } else { FATES[rng.usize(..FATES.len())] };
                let killed = (fate == "hangs").then(|| asks + rng.i64(KILLS) * 1000);
                let mut command = program("cron");
                command.args([&format!("{}{}", proxy.address(), sandbox.root), counted]);
                command.args([PERIOD.as_millis().to_string(), asks.to_string(), fate.to_owned()]);
                command.env("LD_PRELOAD", clock).env("CLOCK_SHIFT", shift.to_string());
                processes.push(scope.spawn(move || follow(command, period, shift, killed)));
            }
        }
        processes.into_iter().flat_map(|process| process.join().unwrap()).collect::<Vec<_>>()
    });
    runs.sort_by_key(|run| run.began);
    runs
}

/// Runs a process to its end, or kills it at that time. Returns the runs of the job that it began.
fn follow(mut command: Command, period: usize, shift: i64, killed: Option<i64>) -> Vec<Run> {
    let mut process = command.stdout(Stdio::piped()).spawn().unwrap();
    if let Some(time) = killed {
        sleep_until(time);
        process.kill().unwrap();
    }
    let output = process.wait_with_output().unwrap();
    let end = now();
    assert!(killed.is_some() || output.status.success(), "{}", output.status);
    let mut runs: Vec<Run> = Vec::new();
    for line in String::from_utf8(output.stdout).unwrap().lines() {
        match line.split(' ').collect::<Vec<_>>()[..] {
            ["began", time, clock] => {
                let (began, clock): (i64, i64) = (time.parse().unwrap(), clock.parse().unwrap());
                let wrong_by = clock - wall_clock_at(began);
                assert!((wrong_by - shift).abs() <= 2, "the clock is wrong by {wrong_by} s, not {shift} s");
                runs.push(Run { period, began, ended: end, succeeded: false });
            }
            ["ended", time] => runs.last_mut().unwrap().ended = time.parse().unwrap(),
            ["succeeded"] => runs.last_mut().unwrap().succeeded = true,
            _ => panic!("{line}"),
        }
    }
    runs
}

/// Returns what the right wall clock showed at a time, in seconds since 1970.
fn wall_clock_at(time: i64) -> i64 {
    SystemTime::UNIX_EPOCH.elapsed().unwrap().as_secs() as i64 - (now() - time) / 1_000_000
}

fn sleep_until(time: i64) {
    thread::sleep(Duration::from_micros((time - now()).max(0) as u64));
}

fn micros(duration: Duration) -> i64 {
    duration.as_micros() as i64
}
