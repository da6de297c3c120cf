//! Prints job-endings.txt: what each end of a run leaves behind, in each state that an operator can create.

use std::future::pending;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use zkcoord::{Client, Error, Guard, Once, Result};
use zkcoord_memory_server::ensemble::{Config, Millis};
use zkcoord_world::{self as world, Host, sleep};

use crate::costs::{FIRST_SERVER, measure};

/// The time from the start of a run to its end. The operator acts halfway.
const RUN_TIME: Millis = 1000;

/// The state of the job before the run. Unless the job is due, a trigger starts that run.
#[derive(Clone, Copy, Debug)]
enum State {
    Due,
    Done,
    BackingOff,
    GivenUp,
}

/// What the operator does, and when. A trial is a pause followed by a trigger.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Operator {
    Nothing,
    TrialBefore,
    PauseDuring,
    PauseAfter,
    TriggerDuring,
    TriggerAfter,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum End {
    Success,
    Error,
    Kill,
    LostLock,
    Withdrawal,
    Close,
    CancelledServe,
    Signal,
    FourthSignal,
}

pub fn print() {
    use {End::*, Operator::*, State::*};
    println!(
        "A daily job with 3 attempts. Each line gives its status after one run, and the answer to the next caller.\n"
    );
    for state in [Due, Done, BackingOff, GivenUp] {
        for operator in [Nothing, TrialBefore, PauseDuring, PauseAfter, TriggerDuring, TriggerAfter] {
            for end in
                [Success, Error, Kill, LostLock, Withdrawal, Close, CancelledServe, Signal, FourthSignal]
            {
                let outcome = measure(one_server(), play(state, operator, end));
                println!("{:41} {outcome}", format!("{state:?} {operator:?} {end:?}"));
            }
        }
    }
    let runs = measure(one_server(), crash_for_ten_minutes());
    println!(
        "\nA served job whose crash closes its client, restarted after 1 s, runs {runs} times in ten minutes."
    );
}

fn one_server() -> Config {
    Config { servers: 1, ..Config::default() }
}

async fn connect() -> Result<(Client, Once)> {
    let client = Client::builder(FIRST_SERVER).grace_period(Duration::from_millis(300)).connect().await?;
    let job = client.once("/job").every(Duration::from_secs(24 * 3600)).attempts(3);
    Ok((client, job))
}

async fn play(state: State, operator: Operator, end: End) -> Result<String> {
    let (_client, job) = connect().await?;
    let earlier: &[End] = match state {
        State::Due => &[],
        State::Done => &[End::Success],
        State::BackingOff => &[End::Error],
        State::GivenUp => &[End::Error; 3],
    };
    for end in earlier {
        run(*end).await?;
        job.trigger().await?;
    }
    if operator == Operator::TrialBefore {
        // A job can be paused only once it has nodes.
        run(End::Withdrawal).await?;
        job.pause().await?;
        job.trigger().await?;
    }
    for _ in 0..3 * u8::from(end == End::FourthSignal) {
        run(End::Signal).await?;
    }
    let running = Host::start().spawn(run(end));
    sleep(RUN_TIME / 2).await;
    let has_run = job.status().await?.running;
    match operator {
        Operator::PauseDuring => job.pause().await?,
        Operator::TriggerDuring => job.trigger().await?,
        _ => {}
    }
    // The tasks of a killed host never end.
    if end != End::Kill {
        running.await.expect("no panic")?;
    }
    while job.status().await?.running {
        sleep(100).await;
    }
    match operator {
        Operator::PauseAfter => job.pause().await?,
        Operator::TriggerAfter => job.trigger().await?,
        _ => {}
    }
    let status = job.status().await?;
    let next = job.begin().timeout(Duration::ZERO).await?.map_or_else(|skip| skip.why.name(), |_| "runs");
    let flags =
        [(status.triggered, " triggered"), (status.overdue, " overdue"), (!has_run, " (did not start)")];
    let flags: String = flags.into_iter().filter_map(|(is_set, word)| is_set.then_some(word)).collect();
    Ok(format!("attempts={}{flags}: {next}", status.attempts))
}

/// Runs the job on a new client if it is due, and ends the run in this way.
async fn run(end: End) -> Result<()> {
    let (client, job) = connect().await?;
    match end {
        End::Close => {
            let closing = async {
                sleep(RUN_TIME).await;
                client.close().await
            };
            let (served, closed) = tokio::join!(job.serve(until_lost, drop), closing);
            return served.and(closed);
        }
        End::CancelledServe => tokio::select! {
            served = job.serve(until_lost, drop) => served?,
            () = sleep(RUN_TIME) => {}
        },
        _ => take_turn(&client, &job, end).await?,
    }
    client.close().await
}

async fn take_turn(client: &Client, job: &Once, end: End) -> Result<()> {
    let Ok(run) = job.begin().timeout(Duration::ZERO).await? else { return Ok(()) };
    sleep(RUN_TIME).await;
    match end {
        End::Success => run.succeed().await?,
        End::Withdrawal => run.withdraw().await?,
        End::Signal | End::FourthSignal => run.note_planned_stop(),
        End::LostLock => {
            client.value(run.guard().node()).delete(None).await?;
            run.guard().lost().await?;
        }
        End::Kill => {
            Host::current().kill();
            pending().await
        }
        End::Error | End::Close | End::CancelledServe => {}
    }
    Ok(())
}

async fn until_lost(guard: Guard) -> Result<(), Error> {
    guard.lost().await?;
    guard.check()
}

async fn crash_for_ten_minutes() -> Result<u32> {
    let (runs, end) = (AtomicU32::new(0), world::now() + 600_000);
    while world::now() < end {
        let (client, job) = connect().await?;
        let crashed = tokio::sync::Notify::new();
        let work = |guard| {
            runs.fetch_add(1, Ordering::Relaxed);
            crashed.notify_one();
            until_lost(guard)
        };
        let closing = async {
            tokio::select! {
                () = crashed.notified() => {}
                () = sleep(end.saturating_sub(world::now())) => {}
            }
            client.close().await
        };
        let (served, closed) = tokio::join!(job.serve(work, drop), closing);
        served.and(closed)?;
        sleep(1000).await;
    }
    Ok(runs.load(Ordering::Relaxed))
}
