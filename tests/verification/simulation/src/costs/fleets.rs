//! What many clients with few callers each get from one rate limiter, at a round trip of 10 ms.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::try_join_all;
use parking_lot::Mutex;
use zkcoord::{Client, RateLimiter, Result};
use zkcoord_memory_server::ensemble::{Config, Millis};
use zkcoord_world::{self as world, Host, network, traffic};

use super::{FIRST_SERVER, measure};

const ROUND_TRIP: Millis = 10;

/// The time before the measurement, unless the period is longer.
const WARM_UP: Millis = 4000;

#[derive(Clone, Copy)]
enum Calls {
    /// Each caller acquires in a loop. It works for this share of the time that the limit leaves it for a call.
    Acquire { work: f64, timeout: Option<Millis> },
    /// Checks arrive at random, at this multiple of the limit. Each goes to the caller that has been idle longest.
    Check(f64),
    /// Every other caller acquires, and the rest check at the rate of the limit.
    Both,
}

#[derive(Clone, Copy)]
struct Load {
    limit: u64,
    period: Millis,
    clients: usize,
    callers: usize,
    calls: Calls,
}

/// The calls of one caller that ended during the measurement.
#[derive(Default)]
struct Tally {
    /// The duration of each call that was granted.
    grants: Vec<Millis>,
    refusals: usize,
}

pub fn print() {
    println!(
        "\n## Fleets at one rate limiter\n\n\
         A round trip takes 10 ms. Unless the row says otherwise, there are 64 clients with one caller each. Callers that work would use\n\
         twice the limit if they never waited. The poorest caller is compared with the mean.\n\n\
         | limit | calls | share of the limit | poorest caller | refused | median round trips of a grant | requests for each grant |\n\
         | --- | --- | ---: | ---: | ---: | ---: | ---: |"
    );
    let working = Calls::Acquire { work: 0.5, timeout: None };
    let looping = Calls::Acquire { work: 0.0, timeout: None };
    let fleet = |limit, period, calls| Load { limit, period, clients: 64, callers: 64, calls };
    for (name, calls) in [
        ("`acquire`, and work", working),
        ("`check` at half the limit", Calls::Check(0.5)),
        ("`check` at three times the limit", Calls::Check(3.0)),
    ] {
        for (limit, period) in [(100, 1000), (1000, 1000), (6000, 60_000)] {
            print_row(name, fleet(limit, period, calls));
        }
    }
    for (name, load) in [
        ("`acquire` without work", fleet(1000, 1000, looping)),
        ("`acquire` without work", fleet(20_000, 1000, looping)),
        (
            "`acquire` within 200 ms, and work",
            fleet(100, 1000, Calls::Acquire { work: 0.5, timeout: Some(200) }),
        ),
        ("half acquire, half check", fleet(300, 1000, Calls::Both)),
        ("`acquire`, and work; 16 clients", Load { clients: 16, callers: 16, ..fleet(300, 1000, working) }),
        (
            "`acquire`, and work; 32 clients of 4 callers",
            Load { clients: 32, callers: 128, ..fleet(1000, 1000, working) },
        ),
    ] {
        print_row(name, load);
    }
}

fn print_row(name: &str, load: Load) {
    let (tallies, requests) = measure(Config { servers: 1, seed: 1, ..Config::default() }, run(load));
    let mut grants: Vec<_> = tallies.iter().flat_map(|tally| &tally.grants).collect();
    grants.sort_unstable();
    let (granted, refused) =
        (grants.len() as f64, tallies.iter().map(|tally| tally.refusals).sum::<usize>() as f64);
    let poorest = tallies.iter().map(|tally| tally.grants.len()).min().unwrap_or(0) as f64;
    println!(
        "| {} a {} | {name} | {:.0} % | {:.0} % | {:.1} % | {:.1} | {:.1} |",
        load.limit,
        if load.period == 1000 { "second" } else { "minute" },
        100.0 * granted / (load.limit * load.periods()) as f64,
        100.0 * poorest * load.callers as f64 / granted,
        100.0 * refused / (granted + refused),
        *grants[grants.len() / 2] as f64 / ROUND_TRIP as f64,
        requests as f64 / granted,
    );
}

impl Load {
    /// Returns the number of periods that are measured.
    fn periods(self) -> u64 {
        (3000 / self.limit).clamp(if self.period > 1000 { 2 } else { 10 }, 20)
    }

    /// Returns the milliseconds between two permits.
    fn pace(self) -> f64 {
        self.period as f64 / self.limit as f64
    }
}

/// Returns the tally of each caller, and the number of requests.
async fn run(load: Load) -> Result<(Vec<Tally>, usize)> {
    let mut limiters = Vec::new();
    for host in (0..load.clients).map(|_| Host::start()) {
        let client = host.spawn(async { Client::builder(FIRST_SERVER).identity("host").connect().await });
        let client = client.await.expect("no panic")?;
        limiters.push((host, client.rate_limiter("/limit", load.limit, Duration::from_millis(load.period))));
    }
    network::delay_responses([ROUND_TRIP - 2]);
    let start = world::now() + load.period.max(WARM_UP);
    let (measured, arrival) =
        (start..start + load.periods() * load.period, Arc::new(Mutex::new(world::now() as f64)));
    let callers = limiters.iter().cycle().take(load.callers).enumerate().map(|(index, (host, limiter))| {
        let calls = match load.calls {
            Calls::Both if index % 2 == 0 => Calls::Acquire { work: 0.25, timeout: None },
            Calls::Both => Calls::Check(1.0),
            calls => calls,
        };
        let caller =
            host.spawn(call(limiter.clone(), Load { calls, ..load }, measured.clone(), arrival.clone()));
        async { caller.await.expect("no panic") }
    });
    let requests = async {
        world::sleep(start - world::now()).await;
        traffic::take();
        world::sleep(measured.end - start).await;
        traffic::take().requests
    };
    let (tallies, requests) = tokio::join!(try_join_all(callers), requests);
    Ok((tallies?, requests))
}

/// Makes the calls of one caller. `arrival` is the time of the last check that a caller has taken on.
async fn call(
    limiter: RateLimiter,
    load: Load,
    measured: Range<Millis>,
    arrival: Arc<Mutex<f64>>,
) -> Result<Tally> {
    let mut tally = Tally::default();
    while world::now() < measured.end {
        let pause = match load.calls {
            Calls::Check(rate) => {
                let mut arrival = arrival.lock();
                *arrival -= (1.0 - fastrand::f64()).ln() * load.pace() / rate;
                (*arrival as Millis).saturating_sub(world::now())
            }
            Calls::Acquire { work, .. } => {
                (work * load.callers as f64 * load.pace() * (0.5 + fastrand::f64())) as Millis
            }
            Calls::Both => unreachable!("each caller makes one kind of call"),
        };
        if pause > 0 {
            world::sleep(pause).await;
        }
        let began = world::now();
        let is_granted = match load.calls {
            Calls::Acquire { timeout: None, .. } => limiter.acquire(1).await.map(|()| true)?,
            Calls::Acquire { timeout: Some(timeout), .. } => {
                limiter.acquire(1).timeout(Duration::from_millis(timeout)).await.is_ok()
            }
            Calls::Check(_) | Calls::Both => limiter.check(1).await?.allowed,
        };
        match is_granted {
            _ if !measured.contains(&world::now()) => {}
            true => tally.grants.push(world::now() - began),
            false => tally.refusals += 1,
        }
    }
    Ok(tally)
}
