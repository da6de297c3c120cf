//! The waits of a service whose requests arrive at random times, and each take a lock that has room for them.

use futures_util::future::try_join_all;
use zkcoord::{AcquireOptions, Client, Guard, Result};
use zkcoord_memory_server::ensemble::{Config, Millis};
use zkcoord_world::{self as world, network, traffic};

use super::{FIRST_SERVER, measure};

const ROUND_TRIP: Millis = 20;
const CALLS: usize = 1200;
const DURATION: Millis = 4000;

pub fn print() {
    println!(
        "\n## Services\n\n\
         {CALLS} calls arrive at random within {DURATION} ms, and hold their lock for up to two round trips of {ROUND_TRIP} ms.\n\
         A semaphore has 200 permits. Waits are in round trips.\n\n\
         | call | clients | median wait | longest wait | refused | requests per call |\n| --- | ---: | ---: | ---: | ---: | ---: |"
    );
    let pool = |client: Client| client.semaphore("/pool", 200);
    for clients in [1, 4] {
        print_row(
            "semaphore",
            clients,
            move |client, _| async move { pool(client).acquire(1).await.map(Some) },
        );
        print_row("semaphore, tries", clients, move |client, _| pool(client).try_acquire(1).into_future());
        print_row("semaphore, tries and acquires", clients, move |client, number| async move {
            match number % 3 {
                0 => pool(client).try_acquire(1).await,
                _ => pool(client).acquire(1).await.map(Some),
            }
        });
        print_row("semaphore with `max_waiters`", clients, move |client, _| async move {
            pool(client).acquire(1).options(AcquireOptions::new().max_waiters(5)).await.map(Some)
        });
    }
    print_row("read lock, and one in eight a mutex whose path may be new", 1, |client, number| async move {
        match (number % 8, number % 16) {
            (0, 0) => client.mutex(format!("/customers/{number}")).acquire().await.map(Some),
            (0, _) => client.mutex(format!("/customers/{}", number % 160)).acquire().await.map(Some),
            _ => client.rw_lock("/catalogue").read().acquire().await.map(Some),
        }
    });
}

fn print_row<F: Future<Output = Result<Option<Guard>>> + Send + 'static>(
    name: &str,
    count: usize,
    acquire: impl Fn(Client, usize) -> F + Copy + Send + Sync + 'static,
) {
    // With this tick, no heartbeat falls into a run.
    let servers = Config { servers: 1, tick: 300_000, ..Config::default() };
    let (mut calls, requests) = measure(servers, async move {
        let connect = |_| Client::builder(FIRST_SERVER).identity("host").connect().into_future();
        let clients = try_join_all((0..count).map(connect)).await?;
        network::delay_responses([ROUND_TRIP - 2]);
        traffic::take();
        let mut random = fastrand::Rng::with_seed(1);
        let calls = (0..CALLS).map(|number| {
            let (client, arrival) = (clients[random.usize(..count)].clone(), random.u64(..DURATION));
            async move {
                world::sleep(arrival).await;
                serve(acquire(client, number)).await
            }
        });
        Ok((try_join_all(calls).await?, traffic::take().requests))
    });
    calls.sort_unstable();
    let wait = |rank: usize| calls[rank].0 as f64 / ROUND_TRIP as f64;
    let refused = calls.iter().filter(|(_, is_granted)| !is_granted).count();
    let requests = requests as f64 / CALLS as f64;
    println!(
        "| {name} | {count} | {:.0} | {:.0} | {refused} | {requests:.1} |",
        wait(CALLS / 2),
        wait(CALLS - 1)
    );
}

/// Returns the wait of a call, and whether it got the lock.
async fn serve(acquiring: impl Future<Output = Result<Option<Guard>>>) -> Result<(Millis, bool)> {
    let start = world::now();
    let guard = acquiring.await.ok().flatten();
    let wait = world::now() - start;
    if let Some(guard) = &guard {
        world::sleep(fastrand::u64(..2 * ROUND_TRIP)).await;
        guard.release().await?;
    }
    Ok((wait, guard.is_some()))
}
