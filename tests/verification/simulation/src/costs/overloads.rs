//! How a rate limiter that is overloaded with checks divides its permits between two groups of clients.

use std::ops::Range;
use std::time::Duration;

use futures_util::future::try_join_all;
use zkcoord::{Client, RateLimiter, Result};
use zkcoord_memory_server::ensemble::{Config, Millis};
use zkcoord_world::{self as world, Host, network};

use super::{FIRST_SERVER, SEEDS, measure};

const WARM_UP: Millis = 4000;
const MEASURED: Millis = 10_000;

/// The numbers of clients in the two groups.
const MANY: usize = 24;
const FEW: usize = 4;

/// What one client does.
#[derive(Clone, Copy)]
struct Checks {
    permits: u64,
    /// The mean time between two calls.
    pause: Millis,
    /// The time of its first call.
    start: Millis,
}

const USUAL: Checks = Checks { permits: 1, pause: 100, start: 0 };

pub fn print() {
    println!(
        "\n## Checks beyond a rate limit\n\n\
         {MANY} clients check one limiter for a permit ten times a second, and {FEW} others differ as the row says. The figures are the\n\
         permits that one client gets in a second.\n\n\
         | limit | the others | round trip | one of the {MANY} | one of the {FEW} |\n\
         | --- | --- | ---: | ---: | ---: |"
    );
    for (limit, name, others) in [
        (100, "check 200 times a second", Checks { pause: 5, ..USUAL }),
        (700, "check 1,000 times a second", Checks { pause: 1, ..USUAL }),
        (100, "ask for two permits", Checks { permits: 2, ..USUAL }),
        (100, "start later", Checks { start: WARM_UP, ..USUAL }),
    ] {
        for round_trip in [2, 10] {
            let servers = |seed| Config { servers: 1, seed, ..Config::default() };
            let runs = SEEDS.map(|seed| measure(servers(seed), run(limit, others, round_trip)));
            let mean = |group: Range<usize>| {
                let sum: f64 = runs.iter().flat_map(|rates| &rates[group.clone()]).sum();
                sum / (group.len() * runs.len()) as f64
            };
            let (many, few) = (mean(0..MANY), mean(MANY..MANY + FEW));
            println!("| {limit} a second | {name} | {round_trip} ms | {many:.1} | {few:.1} |");
        }
    }
}

/// Returns the permits a second of each client.
async fn run(limit: u64, others: Checks, round_trip: Millis) -> Result<Vec<f64>> {
    let mut limiters = Vec::new();
    for host in (0..MANY + FEW).map(|_| Host::start()) {
        let client = host.spawn(async { Client::builder(FIRST_SERVER).identity("host").connect().await });
        let client = client.await.expect("no panic")?;
        limiters.push((host, client.rate_limiter("/limit", limit, Duration::from_secs(1))));
    }
    network::delay_responses([round_trip - 2]);
    let callers = limiters.iter().enumerate().map(|(index, (host, limiter))| {
        let caller = host.spawn(check(limiter.clone(), if index < MANY { USUAL } else { others }));
        async { caller.await.expect("no panic") }
    });
    try_join_all(callers).await
}

async fn check(limiter: RateLimiter, Checks { permits, pause, start }: Checks) -> Result<f64> {
    let (measured_from, mut granted) = (world::now() + WARM_UP, 0);
    world::sleep(start).await;
    while world::now() < measured_from + MEASURED {
        world::sleep(pause.div_ceil(2) + fastrand::u64(..pause)).await;
        if limiter.check(permits).await?.allowed && world::now() >= measured_from {
            granted += permits;
        }
    }
    Ok(granted as f64 * 1000.0 / MEASURED as f64)
}
