//! The work that a client gets done at a slow server, and the time for which it holds up a rival at a healthy one.

use std::time::Duration;

use tokio::time::timeout;
use zkcoord::{Client, Result};
use zkcoord_memory_server::ensemble::{Config, Millis};
use zkcoord_world::{self as world, Host, network, sleep};

use super::{FIRST_SERVER, measure};

const SPELL: Millis = 120_000;
const SECOND_SERVER: &str = "127.0.0.1:2";
const SEEDS: u64 = 12;

pub fn print() {
    println!(
        "\n## Slow spells\n\n\
         A client's only server is slow for 120 s. It writes in a loop. After 10 s it releases a lock, and its turn comes at another. A rival at a\n\
         healthy server waits for both. The figures are the median and the worst of {SEEDS} seeds.\n\n\
         | responses | writes | rival's seconds for the released lock | behind the waiter | connections |\n\
         | --- | ---: | ---: | ---: | ---: |"
    );
    for (delay, share) in [(3000, 1.0), (6000, 1.0), (3000, 0.5), (3000, 0.15), (6000, 0.15)] {
        let servers = |seed| Config { servers: 3, seed, ..Config::default() };
        let runs: Vec<_> = (1..=SEEDS).map(|seed| measure(servers(seed), run(delay, share))).collect();
        let [writes, released, behind, connections] = [0, 1, 2, 3].map(|column| {
            let mut figures: Vec<_> = runs.iter().map(|run| run[column]).collect();
            figures.sort_unstable();
            let worst = if column == 0 { figures[0] } else { figures[figures.len() - 1] };
            format!("{} / {worst}", figures[figures.len() / 2])
        });
        let name = format!("{:.0} % are {} s late", share * 100.0, delay / 1000);
        println!("| {name} | {writes} | {released} | {behind} | {connections} |");
    }
}

async fn run(delay: Millis, share: f64) -> Result<[u64; 4]> {
    let connect = |hosts| Client::builder(hosts).identity("host").connect();
    let host = Host::start();
    let slow = host.spawn(async move { connect(FIRST_SERVER).await }).await.expect("no panic")?;
    let rival = connect(SECOND_SERVER).await?;
    let ahead = rival.mutex("/turn").acquire().await?;
    let start = world::now() + fastrand::u64(3000..5000);
    let working = host.spawn(async move {
        let held = slow.mutex("/released").acquire().await?;
        let mut writes = 0;
        let writing = async {
            sleep(start - world::now()).await;
            loop {
                writes += u64::from(slow.value("/value").set("").await.is_ok());
                sleep(100).await;
            }
        };
        let releasing = async {
            sleep(start + 10_000 - world::now()).await;
            drop(held);
        };
        let waiting = async { drop(slow.mutex("/turn").acquire().await) };
        let left = Duration::from_millis(start + SPELL - world::now());
        let _over = timeout(left, async { tokio::join!(writing, releasing, waiting) }).await;
        network::delay_server(0, 0, 1.0);
        Result::Ok((writes, network::connections_of(host).0 as u64 - 1))
    });
    sleep(start - world::now()).await;
    network::delay_server(0, delay, share);
    sleep(10_000).await;
    ahead.release().await?;
    let wait = async |path| rival.mutex(path).acquire().await.map(|_| (world::now() - start - 9500) / 1000);
    let (released, behind) = tokio::try_join!(wait("/released"), wait("/turn"))?;
    let (writes, connections) = working.await.expect("no panic")?;
    Ok([writes, released, behind, connections])
}
