//! Prints the second part of job-endings.txt: what becomes of the calls that stand by for a run.

use std::collections::BTreeMap;
use std::future::pending;
use std::time::Duration;

use futures_util::future::join_all;
use zkcoord::{Client, Error, Once, Result};
use zkcoord_memory_server::ensemble::{Config, Millis};
use zkcoord_world::{self as world, Host, sleep};

use crate::costs::{FIRST_SERVER, measure};

const CALLERS: u64 = 12;
const FLEET: usize = 64;

/// The time from the start of the run to the event. The callers have all asked by then.
const RUN_TIME: Millis = 2000;

const DAY: Duration = Duration::from_secs(24 * 3600);

#[derive(Clone, Copy, Debug)]
enum Job {
    Daily,
    DailyWith10Attempts,
    Key,
    KeyWith1Attempt,
}

#[derive(Clone, Copy, Debug)]
enum Timeout {
    None,
    Zero,
    OneSecond,
    OneMinute,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Event {
    Success,
    Error,
    Kill,
    PlannedStop,
    PauseAndError,
    /// The first standby closes its client halfway through the back-off.
    ErrorAndDeploy,
    CallersClose,
    CallersLeave,
}

pub fn print() {
    use Event::*;
    println!(
        "\n{CALLERS} hosts call `run` while another runs the job. Each line gives their outcomes, and the seconds from the event to a takeover.\n"
    );
    for job in [Job::Daily, Job::DailyWith10Attempts, Job::Key, Job::KeyWith1Attempt] {
        for timeout in [Timeout::None, Timeout::Zero, Timeout::OneSecond, Timeout::OneMinute] {
            let events = [
                Success,
                Error,
                Kill,
                PlannedStop,
                PauseAndError,
                ErrorAndDeploy,
                CallersClose,
                CallersLeave,
            ];
            // The calls with a short timeout are over before any event.
            let count = if matches!(timeout, Timeout::Zero | Timeout::OneSecond) { 1 } else { events.len() };
            for event in &events[..count] {
                let outcomes = measure(one_server(), play(job, timeout, *event));
                println!("{:44} {outcomes}", format!("{job:?} {timeout:?} {event:?}"));
            }
        }
    }
    let round_trips = measure(one_server(), release_a_fleet());
    println!("\nThe last of {FLEET} standbys returns {round_trips:.1} round trips after the job's function.");
    let round_trips = measure(one_server(), change_the_schedule());
    println!(
        "The last of {FLEET} hosts that ask with a new schedule returns after {round_trips:.1} round trips."
    );
}

fn one_server() -> Config {
    Config { servers: 1, ..Config::default() }
}

/// Returns the round trips from the end of a run until all standbys know that the job is done.
async fn release_a_fleet() -> Result<f64> {
    let (_client, job) = connect(Job::Key).await?;
    let run = job.begin().await?.expect("the first call has the turn");
    let stand_by = || async { connect(Job::Key).await?.1.begin().await.map(|_| world::now()) };
    let standbys: Vec<_> = (0..FLEET).map(|_| Host::start().spawn(stand_by())).collect();
    sleep(RUN_TIME).await;
    let ended = world::now();
    run.succeed().await?;
    let mut last = ended;
    for standby in standbys {
        last = last.max(standby.await.expect("no panic")?);
    }
    in_round_trips(last - ended, &job).await
}

/// Returns the round trips until a whole fleet has learned that no run of its new schedule is due.
async fn change_the_schedule() -> Result<f64> {
    let (_client, job) = connect(Job::Daily).await?;
    job.run(async |_| Ok::<_, Error>(()), None).await?;
    let at = world::now() + RUN_TIME;
    let ask = || async move {
        let job = connect(Job::Daily).await?.0.once("/job").schedule("0 0 29 2 *").tz("UTC");
        sleep(at - world::now()).await;
        job.begin().timeout(DAY).await.map(|_| world::now())
    };
    let mut last = at;
    for asking in join_all((0..FLEET).map(|_| Host::start().spawn(ask()))).await {
        last = last.max(asking.expect("no panic")?);
    }
    in_round_trips(last - at, &job).await
}

/// Divides `time` by that of a call for a finished job, which takes one round trip.
async fn in_round_trips(time: Millis, job: &Once) -> Result<f64> {
    let asked = world::now();
    drop(job.begin().await?);
    Ok(time as f64 / (world::now() - asked) as f64)
}

async fn connect(job: Job) -> Result<(Client, Once)> {
    let client = Client::builder(FIRST_SERVER).connect().await?;
    let once = client.once("/job");
    let once = match job {
        Job::Daily => once.every(DAY),
        Job::DailyWith10Attempts => once.every(DAY).attempts(10),
        Job::Key => once.key("v2"),
        Job::KeyWith1Attempt => once.key("v2").attempts(1),
    };
    Ok((client, once))
}

async fn play(job: Job, timeout: Timeout, event: Event) -> Result<String> {
    let at = world::now() + RUN_TIME;
    drop(Host::start().spawn(run(job, event, at)));
    let callers = (1..=CALLERS).map(|number| {
        Host::start().spawn(async move {
            sleep(200 + 10 * number).await;
            call(job, timeout, event, at, number == 1).await
        })
    });
    let mut counts = BTreeMap::<_, u32>::new();
    for outcome in join_all(callers).await {
        *counts.entry(outcome.expect("no panic")?).or_default() += 1;
    }
    Ok(counts.iter().map(|(outcome, count)| format!("{count} {outcome}")).collect::<Vec<_>>().join(", "))
}

/// Runs the job until the event. If that concerns the callers, the run succeeds a little later.
async fn run(job: Job, event: Event, at: Millis) -> Result<()> {
    let (client, job) = connect(job).await?;
    let run = job.begin().await?.expect("the first call has the turn");
    sleep(at - world::now()).await;
    match event {
        Event::Success => run.succeed().await?,
        Event::Error | Event::ErrorAndDeploy => {}
        Event::Kill => {
            Host::current().kill();
            pending().await
        }
        Event::PlannedStop => run.note_planned_stop(),
        Event::PauseAndError => job.pause().await?,
        Event::CallersClose | Event::CallersLeave => {
            sleep(RUN_TIME).await;
            run.succeed().await?;
        }
    }
    drop(run);
    client.close().await
}

/// Returns the outcome of one host's `run`.
async fn call(job: Job, timeout: Timeout, event: Event, at: Millis, is_first: bool) -> Result<String> {
    let (client, job) = connect(job).await?;
    let timeout = match timeout {
        Timeout::None => None,
        Timeout::Zero => Some(Duration::ZERO),
        Timeout::OneSecond => Some(Duration::from_secs(1)),
        Timeout::OneMinute => Some(Duration::from_secs(60)),
    };
    let calling = async {
        let outcome = match job.run(async |_| Ok::<_, Error>(world::now()), timeout).await {
            Ok(Some(began)) => return format!("takes over after {} s", (began - at) / 1000),
            Ok(None) => "skip",
            Err(error) => error.code().name(),
        };
        let when = match world::now().checked_sub(at) {
            None => "before",
            Some(0..1000) => "at once",
            Some(_) => "later",
        };
        format!("{outcome} {when}")
    };
    let stopping = async {
        sleep(at - world::now()).await;
        match event {
            Event::CallersClose => client.close().await?,
            Event::ErrorAndDeploy if is_first => {
                sleep(5000).await;
                client.close().await?;
            }
            Event::CallersLeave => job.leave(),
            _ => {}
        }
        Ok(())
    };
    let (outcome, stopped) = tokio::join!(calling, stopping);
    stopped.map(|()| outcome)
}
