//! The cost of calls that wait for each other in one client, and of calls for many paths.

use std::time::Duration;

use futures_util::future::try_join_all;
use zkcoord::{AcquireOptions, Client, Guard, Op, Result};
use zkcoord_memory_server::ensemble::{Config, Millis};
use zkcoord_world::{self as world, network, traffic};

use super::{FIRST_SERVER, measure};

const ROUND_TRIP: Millis = 20;
const LENGTHS: [u64; 2] = [300, 900];

pub fn print() {
    let [short, long] = LENGTHS;
    println!(
        "\n## Long queues\n\n\
         The calls of one client arrive 1 ms apart while another client holds the lock. Then each is granted and released.\n\
         The bytes per call must not grow with the queue.\n\n\
         | call | bytes per call of {short} | of {long} |\n| --- | ---: | ---: |"
    );
    print_queue("mutex", |client| client.mutex("/lock").acquire());
    print_queue("mutex with `max_waiters`", |client| {
        client.mutex("/lock").acquire().options(AcquireOptions::new().max_waiters(1000))
    });
    print_queue("mutex with `on_queued`", |client| {
        client.mutex("/lock").acquire().options(AcquireOptions::new().on_queued(drop))
    });
    print_queue("write lock", |client| client.rw_lock("/lock").write().acquire());
    print_queue("semaphore with `on_queued`", |client| {
        client.semaphore("/lock", 1).acquire(1).options(AcquireOptions::new().on_queued(drop))
    });

    println!(
        "\n## Free locks\n\n\
         The figures are the round trips until the last grant. The client has used other new paths before.\n\n\
         | calls | on new paths | again |\n| --- | ---: | ---: |"
    );
    print_free("three for one mutex", |client| async move {
        let call = |_| async { hold(client.mutex("/orders/new").acquire()).await };
        Ok(try_join_all((0..3).map(call)).await?[2])
    });
    for count in [2, 20, 200, 2000] {
        print_free(&format!("multi-mutex of {count}"), move |client| {
            hold(client.multi_mutex((0..count).map(|number| format!("/accounts/{number}"))).acquire())
        });
    }
    for count in [2, 600] {
        print_free(&format!("try of a multi-mutex of {count}"), move |client| {
            let locks = client.multi_mutex((0..count).map(|number| format!("/accounts/{number}")));
            // With a timeout of 0, an acquire is a try.
            hold(locks.acquire().timeout(Duration::ZERO))
        });
    }
}

fn print_queue(name: &str, acquire: fn(&Client) -> Op<Guard>) {
    let [short, long] = LENGTHS.map(|length| {
        measure(servers(), async move {
            let (client, holder) = (connect().await?, acquire(&connect().await?).await?);
            traffic::take();
            let call = async |number| {
                world::sleep(number).await;
                if number == length { holder.release().await } else { hold(acquire(&client)).await.map(drop) }
            };
            try_join_all((0..=length).map(call)).await?;
            Ok(traffic::take().bytes as u64 / length)
        })
    });
    println!("| {name} | {short} | {long} |");
}

/// `calls` returns the time of its last grant.
fn print_free<F: Future<Output = Result<Millis>> + Send>(
    name: &str,
    calls: impl Fn(Client) -> F + Send + 'static,
) {
    let [new, again] = measure(servers(), async move {
        let client = connect().await?;
        for order in 0..8 {
            hold(client.mutex(format!("/orders/{order}")).acquire()).await?;
        }
        network::delay_responses([ROUND_TRIP - 2]);
        let mut round_trips = [0.0; 2];
        for figure in &mut round_trips {
            let start = world::now();
            *figure = (calls(client.clone()).await? - start) as f64 / ROUND_TRIP as f64;
        }
        Ok(round_trips)
    });
    println!("| {name} | {new:.0} | {again:.0} |");
}

/// Holds a lock for a moment. Returns the time of the grant.
async fn hold(acquire: Op<Guard>) -> Result<Millis> {
    let (guard, granted) = (acquire.await?, world::now());
    world::sleep(1).await;
    guard.release().await.map(|()| granted)
}

async fn connect() -> Result<Client> {
    Client::builder(FIRST_SERVER).identity("host").connect().await
}

/// With this tick, no heartbeat falls into a run.
fn servers() -> Config {
    Config { servers: 1, tick: 300_000, ..Config::default() }
}
