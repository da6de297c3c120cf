//! The rate that workers achieve if they always wait for permits.

use std::time::Duration;

use futures_util::future::try_join_all;
use zkcoord::{Client, RateLimiter, Result};
use zkcoord_memory_server::ensemble::{Config, Millis};
use zkcoord_world::{self as world, network};

use super::{FIRST_SERVER, SEEDS, mean, measure};

/// The periods that count. The one before them does not, because it starts with an empty window.
const PERIODS: u64 = 20;

#[derive(Clone, Copy)]
struct Load {
    limit: u64,
    period: Millis,
    burst: Option<u64>,
    response_delays: &'static [Millis],
    /// The workers are spread over the clients.
    clients: usize,
    workers: usize,
    /// A worker takes `used + unused` permits, and works for `step`. If some are unused, it reserves and settles.
    used: u64,
    unused: u64,
    step: Millis,
}

pub fn print() {
    let requests = Load {
        limit: 100,
        period: 1000,
        burst: Some(10),
        response_delays: &[],
        clients: 1,
        workers: 1,
        used: 1,
        unused: 0,
        step: 0,
    };
    let uneven = Load { response_delays: &[0, 0, 0, 0, 0, 0, 0, 200], ..requests };
    let tokens = Load { limit: 1000, period: 5000, burst: None, workers: 5, used: 20, step: 250, ..requests };
    println!("\n## Rate limiters\n\n| load | share of the limit achieved |\n| --- | ---: |");
    for (name, load) in [
        ("100 a second with a burst of 10, one worker", requests),
        ("the same, but one response in eight takes 200 ms", uneven),
        ("that link without a burst", Load { burst: None, ..uneven }),
        ("1,000 in 5 s, five workers that take 20 for 250 ms of work", tokens),
        ("five workers of one client that reserve 100 and settle at 20", Load { unused: 80, ..tokens }),
        ("five clients that reserve 100 and settle at 20", Load { unused: 80, clients: 5, ..tokens }),
    ] {
        let used =
            mean(SEEDS.map(|seed| measure(Config { servers: 1, seed, ..Config::default() }, run(load))));
        println!("| {name} | {:.0} % |", 100.0 * used / (PERIODS * load.limit) as f64);
    }
}

/// Returns the permits that were used.
async fn run(load: Load) -> Result<usize> {
    let mut limiters = Vec::new();
    for _ in 0..load.clients {
        let client = Client::builder(FIRST_SERVER).identity("host").connect().await?;
        let limiter = client.rate_limiter("/limit", load.limit, Duration::from_millis(load.period));
        limiters.push(load.burst.into_iter().fold(limiter, RateLimiter::burst));
    }
    network::delay_responses(load.response_delays.iter().copied());
    world::sleep(fastrand::u64(..load.period)).await;
    let used =
        try_join_all(limiters.iter().cycle().take(load.workers).map(|limiter| work(limiter, load))).await?;
    Ok(used.iter().sum::<u64>() as usize)
}

async fn work(limiter: &RateLimiter, load: Load) -> Result<u64> {
    let start = world::now() + load.period;
    let (counted, mut used) = (start..start + PERIODS * load.period, 0);
    while world::now() < counted.end {
        let permits = load.used + load.unused;
        let reservation = match load.unused > 0 {
            true => Some(limiter.reserve(permits).await?),
            false => limiter.acquire(permits).await.map(|()| None)?,
        };
        if counted.contains(&world::now()) {
            used += load.used;
        }
        world::sleep(load.step).await;
        if let Some(reservation) = reservation {
            reservation.settle(load.used).await?;
        }
    }
    Ok(used)
}
