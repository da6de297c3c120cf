//! The cost of calls that compete with those of other clients.

use futures_util::future::try_join_all;
use zkcoord::{Client, Result};
use zkcoord_memory_server::ensemble::{Config, Millis};
use zkcoord_world::{self as world, network, traffic};

use super::{FIRST_SERVER, SEEDS, mean, measure};

const ROUND_TRIP: Millis = 20;
const CLIENTS: usize = 4;
const CALLS: usize = 50;

pub fn print() {
    println!(
        "\n## Contention\n\n\
         {CLIENTS} clients make {CALLS} calls each, without a pause. Times are in round trips of {ROUND_TRIP} ms. Mean of {} seeds.\n\n\
         | call | requests per call | total time per call | slowest call |\n| --- | ---: | ---: | ---: |",
        SEEDS.len()
    );
    print_row("mutex", |client| async move { client.mutex("/lock").acquire().await?.release().await });
    print_row("semaphore of 2", |client| async move {
        client.semaphore("/pool", 2).acquire(1).await?.release().await
    });
    print_row("multi-mutex, 2 paths of 2", |client| lock_some(client, 2, 2));
    print_row("multi-mutex, 2 paths of 4", |client| lock_some(client, 2, 4));
    print_row("multi-mutex, 2 paths of 10", |client| lock_some(client, 2, 10));
    print_row("multi-mutex, 2 paths of 30", |client| lock_some(client, 2, 30));
    print_row("multi-mutex, 3 paths of 5", |client| lock_some(client, 3, 5));
    print_row("multi-mutex, 5 paths of 20", |client| lock_some(client, 5, 20));
    print_row("multi-mutex, 20 paths of 100", |client| lock_some(client, 20, 100));
    print_row("counter.add", |client| async move { client.counter("/hits").add(1).await.map(drop) });
}

/// Acquires and releases a multi-mutex of `count` random paths among `all`.
async fn lock_some(client: Client, count: usize, all: usize) -> Result<()> {
    let paths = fastrand::choose_multiple(0..all, count).into_iter().map(|number| format!("/locks/{number}"));
    client.multi_mutex(paths).acquire().await?.release().await
}

fn print_row<F: Future<Output = Result<()>> + Send + 'static>(name: &str, call: fn(Client) -> F) {
    // With this tick, no heartbeat falls into a run.
    let servers = |seed| Config { servers: 1, tick: 300_000, seed, ..Config::default() };
    let runs = SEEDS.map(|seed| measure(servers(seed), run(call)));
    let [requests, total, slowest] = [0, 1, 2].map(|column| mean(runs.map(|run| run[column])));
    let (calls, round_trip) = ((CLIENTS * CALLS) as f64, ROUND_TRIP as f64);
    println!(
        "| {name} | {:.1} | {:.1} | {:.0} |",
        requests / calls,
        total / calls / round_trip,
        slowest / round_trip
    );
}

/// Returns the number of requests, the total time, and the time of the slowest call.
async fn run<F: Future<Output = Result<()>>>(call: fn(Client) -> F) -> Result<[usize; 3]> {
    let connect = |_| Client::builder(FIRST_SERVER).identity("host").connect().into_future();
    let clients = try_join_all((0..CLIENTS).map(connect)).await?;
    network::delay_responses([ROUND_TRIP - 2]);
    traffic::take();
    let start = world::now();
    let slowest = try_join_all(clients.iter().map(|client| slowest_call(client, call))).await?;
    let slowest = slowest.into_iter().fold(0, Millis::max);
    Ok([traffic::take().requests, (world::now() - start) as usize, slowest as usize])
}

async fn slowest_call<F: Future<Output = Result<()>>>(
    client: &Client,
    call: fn(Client) -> F,
) -> Result<Millis> {
    let mut slowest = 0;
    for _ in 0..CALLS {
        let start = world::now();
        call(client.clone()).await?;
        slowest = slowest.max(world::now() - start);
    }
    Ok(slowest)
}
