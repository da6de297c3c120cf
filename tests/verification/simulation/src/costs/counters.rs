//! A crowd of clients with one caller each at one counter.

use futures_util::future::{join, try_join_all};
use zkcoord::{Client, Result};
use zkcoord_memory_server::ensemble::{Config, Millis};
use zkcoord_world::{self as world, Host, network, traffic};

use super::{FIRST_SERVER, measure};

const ROUND_TRIP: Millis = 20;
const WARM_UP: Millis = 20 * ROUND_TRIP;
const DURATION: Millis = 80 * ROUND_TRIP;

/// What the clients add to.
#[derive(Clone, Copy)]
enum Object {
    Counter,
    WindowCounter,
}

pub fn print() {
    println!(
        "\n## A crowd at one counter\n\n\
         Each client makes one add at a time, for {} round trips of {ROUND_TRIP} ms. *Work* is its pause between two adds, and times are in\n\
         round trips. Frozen clients stop one after another, each for 20 round trips, and their own adds do not count.\n\n\
         | object | clients | work | frozen | adds per round trip | requests per add | bytes per add | slowest add |\n\
         | --- | ---: | ---: | ---: | ---: | ---: | ---: | ---: |",
        DURATION / ROUND_TRIP
    );
    for (clients, work, frozen) in [(4, 0, 0), (5, 0, 0), (16, 0, 0), (16, 10, 0), (16, 0, 3), (64, 0, 0)] {
        print_row(Object::Counter, clients, work, frozen);
    }
    print_row(Object::WindowCounter, 16, 0, 0);
}

fn print_row(object: Object, clients: usize, work: Millis, frozen: usize) {
    // With this tick, no heartbeat falls into a run.
    let servers = Config { servers: 1, tick: 300_000, seed: 1, ..Config::default() };
    let (times, traffic) = measure(servers, run(object, clients, work, frozen));
    let (adds, slowest) = (times.iter().flatten().count(), times[frozen..].iter().flatten().max());
    println!(
        "| {} | {clients} | {work} | {frozen} | {:.1} | {:.1} | {} | {:.0} |",
        if let Object::Counter = object { "counter" } else { "window counter" },
        (adds as Millis * ROUND_TRIP) as f64 / DURATION as f64,
        traffic.requests as f64 / adds as f64,
        traffic.bytes / adds,
        slowest.map_or(f64::INFINITY, |slowest| *slowest as f64 / ROUND_TRIP as f64)
    );
}

/// Returns the durations of each client's adds after the warm-up, and the traffic of that time.
async fn run(
    object: Object,
    clients: usize,
    work: Millis,
    frozen: usize,
) -> Result<(Vec<Vec<Millis>>, traffic::Traffic)> {
    let hosts: Vec<_> = (0..clients).map(|_| Host::start()).collect();
    let connect = async || Client::builder(FIRST_SERVER).identity("host").connect().await;
    let clients = try_join_all(hosts.iter().map(|host| host.spawn(connect()))).await.expect("no panic");
    network::delay_responses([ROUND_TRIP - 2]);
    let (start, mut tasks) = (world::now() + WARM_UP, Vec::new());
    for (host, client) in hosts.iter().zip(clients) {
        tasks.push(host.spawn(add_repeatedly(client?, object, work, start)));
    }
    let observe = async {
        world::sleep(WARM_UP).await;
        traffic::take();
        for host in &hosts[..frozen] {
            host.pause();
            world::sleep(20 * ROUND_TRIP).await;
            host.resume();
        }
        world::sleep(start + DURATION - world::now()).await;
        traffic::take()
    };
    let (times, traffic) = join(try_join_all(tasks), observe).await;
    Ok((times.expect("no panic").into_iter().collect::<Result<_>>()?, traffic))
}

async fn add_repeatedly(client: Client, object: Object, work: Millis, start: Millis) -> Result<Vec<Millis>> {
    let mut times = Vec::new();
    while world::now() < start + DURATION {
        world::sleep(fastrand::u64(..=2 * work * ROUND_TRIP)).await;
        let began = world::now();
        match object {
            Object::Counter => drop(client.counter("/hits").add(1).await?),
            Object::WindowCounter => {
                client.window_counter("/hits", std::time::Duration::from_secs(60), 60).add(1).await?;
            }
        }
        times.extend((start..start + DURATION).contains(&world::now()).then(|| world::now() - began));
    }
    Ok(times)
}
