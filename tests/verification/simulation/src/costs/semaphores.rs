//! The rate and the waits of many workers at one semaphore, with free permits and without.

use futures_util::future::try_join_all;
use zkcoord::{Client, Result, Semaphore};
use zkcoord_memory_server::ensemble::{Config, Millis};
use zkcoord_world::{self as world, Host, network, traffic};

use super::{FIRST_SERVER, measure};

const ROUND_TRIP: Millis = 10;
const DURATION: Millis = 3000;

#[derive(Clone, Copy)]
struct Fleet {
    clients: usize,
    tasks: usize,
    permits: usize,
    longest_hold: Millis,
    tries: bool,
}

pub fn print() {
    println!(
        "\n## Semaphores\n\n\
         Each task takes a permit, holds it for a random time, and starts again, for {DURATION} ms. Waits are in round trips of \
         {ROUND_TRIP} ms.\n\n\
         | call | clients | tasks of each | permits | longest hold in ms | grants a second | median wait | longest wait \
         | requests per call | bytes per call |\n\
         | --- | ---: | ---: | ---: | ---: | ---: | ---: | ---: | ---: | ---: |"
    );
    let fleet = |clients, tasks, permits| Fleet { clients, tasks, permits, longest_hold: 20, tries: false };
    for permits in [200, 3, 1] {
        for clients in [4, 16, 64] {
            print_row(fleet(clients, 1, permits));
        }
    }
    print_row(Fleet { longest_hold: 1000, ..fleet(64, 1, 16) });
    for (clients, tasks, permits) in [(1, 64, 200), (1, 64, 16), (1, 64, 1), (4, 16, 16), (4, 100, 3)] {
        print_row(fleet(clients, tasks, permits));
    }
    for (clients, tasks, permits) in [(64, 1, 200), (64, 1, 3), (1, 64, 3)] {
        print_row(Fleet { tries: true, ..fleet(clients, tasks, permits) });
    }
}

fn print_row(fleet: Fleet) {
    let Fleet { clients, tasks, permits, longest_hold, tries } = fleet;
    // With this tick, no heartbeat falls into a run.
    let servers = Config { servers: 1, tick: 300_000, ..Config::default() };
    let (mut calls, time, traffic) = measure(servers, async move {
        let semaphores = try_join_all((0..clients).map(|_| connect(permits))).await?;
        let (host, first) = &semaphores[0];
        let first = first.clone();
        host.spawn(async move { first.acquire(1).await?.release().await }).await.expect("no panic")?;
        network::delay_responses([ROUND_TRIP - 2]);
        traffic::take();
        let start = world::now();
        let workers = semaphores.iter().cycle().take(clients * tasks);
        let workers =
            workers.map(|(host, semaphore)| host.spawn(work(semaphore.clone(), fleet, start + DURATION)));
        let calls = try_join_all(workers).await.expect("no panic").into_iter().collect::<Result<Vec<_>>>()?;
        Ok((calls.concat(), world::now() - start, traffic::take()))
    });
    calls.sort_unstable();
    let wait = |rank: usize| calls[rank].0 as f64 / ROUND_TRIP as f64;
    let grants = calls.iter().filter(|(_, is_granted)| *is_granted).count();
    println!(
        "| {} | {clients} | {tasks} | {permits} | {longest_hold} | {} | {:.1} | {:.0} | {:.1} | {} |",
        if tries { "try" } else { "acquire" },
        grants as u64 * 1000 / time,
        wait(calls.len() / 2),
        wait(calls.len() - 1),
        traffic.requests as f64 / calls.len() as f64,
        traffic.bytes / calls.len()
    );
}

/// Connects a client on a host of its own, because a server limits the connections of each.
async fn connect(permits: usize) -> Result<(Host, Semaphore)> {
    let host = Host::start();
    let connecting = host.spawn(async move {
        Ok(Client::builder(FIRST_SERVER).identity("host").connect().await?.semaphore("/pool", permits))
    });
    connecting.await.expect("no panic").map(|semaphore| (host, semaphore))
}

/// Returns the wait of each call, and whether it got a permit.
async fn work(semaphore: Semaphore, fleet: Fleet, end: Millis) -> Result<Vec<(Millis, bool)>> {
    let mut calls = Vec::new();
    while world::now() < end {
        let start = world::now();
        let guard = match fleet.tries {
            true => semaphore.try_acquire(1).await?,
            false => Some(semaphore.acquire(1).await?),
        };
        calls.push((world::now() - start, guard.is_some()));
        world::sleep(fastrand::u64(..=fleet.longest_hold)).await;
        if let Some(guard) = guard {
            guard.release().await?;
        }
    }
    Ok(calls)
}
