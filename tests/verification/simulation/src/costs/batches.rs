//! The share of a quota that a batch gets if its tasks always wait in `reserve`.

use std::ops::Range;
use std::time::Duration;

use futures_util::future::{try_join, try_join_all};
use zkcoord::{Client, ErrorCode, RateLimiter, Result};
use zkcoord_memory_server::ensemble::{Config, Millis};
use zkcoord_world::{self as world, traffic};

use super::{FIRST_SERVER, measure};

const LIMIT: u64 = 200_000;
const PERIOD: Millis = 60_000;

/// The periods that count. The first ones do not, because the window starts empty and the queue takes a while to form.
const COUNTED: Range<u64> = 2..8;

#[derive(Clone, Copy)]
enum Call {
    /// Reserves this estimate, and settles at the cost.
    Reserve(u64),
    Acquire,
    Try,
}

/// Clients whose tasks all make the same call in a loop.
#[derive(Clone, Copy)]
struct Fleet {
    clients: usize,
    tasks: usize,
    call: Call,
    cost: u64,
    duration: Millis,
    timeout: Millis,
}

pub fn print() {
    let batch = |clients, tasks| Fleet {
        clients,
        tasks,
        call: Call::Reserve(4000),
        cost: 800,
        duration: 1000,
        timeout: 60 * PERIOD,
    };
    let acquirers = |clients, tasks| Fleet { call: Call::Acquire, ..batch(clients, tasks) };
    let nobody = batch(0, 0);
    println!(
        "\n## Batches\n\n\
         The limit is 200,000 a minute. Unless the row says otherwise, a call takes about 1 s and costs 800, for which the batch reserves 4,000.\n\
         The shares are real costs. The poorest client is compared with the mean of its batch.\n\n\
         | clients × tasks | share of the batch | its poorest client | share of the others | requests a second for each client |\n\
         | --- | ---: | ---: | ---: | ---: |"
    );
    for (name, batch, others) in [
        ("1 × 64", batch(1, 64), nobody),
        ("5 × 4", batch(5, 4), nobody),
        ("5 × 16", batch(5, 16), nobody),
        ("20 × 8", batch(20, 8), nobody),
        ("5 × 16, calls of 5 s", Fleet { duration: 5000, ..batch(5, 16) }, nobody),
        ("5 × 16, timeouts of 60 s", Fleet { timeout: PERIOD, ..batch(5, 16) }, nobody),
        (
            "5 × 32 that reserve 2,000 and use 4,000",
            Fleet { call: Call::Reserve(2000), cost: 4000, ..batch(5, 32) },
            nobody,
        ),
        ("5 × 16 that use all 4,000", Fleet { cost: 4000, ..batch(5, 16) }, nobody),
        ("5 × 16 beside 5 × 16 in `acquire`", batch(5, 16), acquirers(5, 16)),
        ("5 × 16 beside 5 × 16 that acquire 4,000", batch(5, 16), Fleet { cost: 4000, ..acquirers(5, 16) }),
        ("1 × 16 beside 8 × 2 in `acquire`", batch(1, 16), acquirers(8, 2)),
        ("8 × 1 beside 1 × 64 in `acquire`", batch(8, 1), acquirers(1, 64)),
        ("1 × 16 beside 2 × 8 in `try_acquire`", batch(1, 16), Fleet { call: Call::Try, ..batch(2, 8) }),
        (
            "1 × 1 that reserves and uses 50,000, beside 3 × 16",
            Fleet { call: Call::Reserve(50_000), cost: 50_000, ..batch(1, 1) },
            batch(3, 16),
        ),
    ] {
        let ((own, theirs), requests) =
            measure(Config { servers: 1, seed: 1, ..Config::default() }, async move {
                Ok((try_join(batch.run(), others.run()).await?, traffic::take().requests))
            });
        let share = |costs: &[u64]| 100 * costs.iter().sum::<u64>() / (LIMIT * (COUNTED.end - COUNTED.start));
        let poorest =
            100 * own.iter().min().expect("a client") * own.len() as u64 / own.iter().sum::<u64>().max(1);
        let rate = requests as f64 / (own.len() + theirs.len()) as f64 / (COUNTED.end * PERIOD / 1000) as f64;
        println!("| {name} | {} % | {poorest} % | {} % | {rate:.1} |", share(&own), share(&theirs));
    }
}

impl Fleet {
    /// Returns the cost of each client's calls.
    async fn run(self) -> Result<Vec<u64>> {
        let counted = world::now() + COUNTED.start * PERIOD..world::now() + COUNTED.end * PERIOD;
        try_join_all((0..self.clients).map(|_| async {
            let client = Client::builder(FIRST_SERVER).identity("host").connect().await?;
            let limiter = client.rate_limiter("/tokens", LIMIT, Duration::from_millis(PERIOD));
            let mut costs = vec![0; self.tasks];
            let tasks = try_join_all(costs.iter_mut().map(|cost| self.work(&limiter, &counted, cost)));
            tokio::select! {
                failed = tasks => drop(failed?),
                () = world::sleep(counted.end - world::now()) => {}
            }
            Ok(costs.iter().sum())
        }))
        .await
    }

    async fn work(self, limiter: &RateLimiter, counted: &Range<Millis>, cost: &mut u64) -> Result<()> {
        loop {
            let timeout = Duration::from_millis(self.timeout);
            let granted = match self.call {
                Call::Reserve(estimate) => limiter.reserve(estimate).timeout(timeout).await.map(Some),
                Call::Acquire => limiter.acquire(self.cost).await.map(|()| None),
                Call::Try => limiter.acquire(self.cost).timeout(Duration::ZERO).await.map(|()| None),
            };
            if granted.is_ok() && counted.contains(&world::now()) {
                *cost += self.cost;
            }
            world::sleep(self.duration / 2 + fastrand::u64(..self.duration)).await;
            match granted {
                Ok(Some(reservation)) => reservation.settle(self.cost).await?,
                Err(error) if error.code() != ErrorCode::Timeout => return Err(error),
                _ => {}
            }
        }
    }
}
