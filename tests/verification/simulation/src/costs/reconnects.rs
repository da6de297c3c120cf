//! The cost of a reconnect for a fleet in which each client holds a lock.

use std::time::Duration;

use futures_util::future::try_join_all;
use zkcoord::{Client, Guard, Result, State};
use zkcoord_memory_server::ensemble::{Config, Fault, Millis};
use zkcoord_world::balancer::{self, Policy};
use zkcoord_world::network::{self, Direction};
use zkcoord_world::{self as world, Host};

use super::{BALANCER, FIRST_SERVER, LIST, SEEDS, mean, measure};

const SERVERS: usize = 3;

/// A run ends when all clients have been connected for this time, which is longer than a lease.
const SETTLED: Millis = 6500;

#[derive(Clone, Copy)]
enum Trouble {
    /// All connections are reset, and each handshake occupies its server for this time.
    Reset(Millis),
    /// The clients start together, with such handshakes.
    Start(Millis),
    /// The first server, at which all clients are, stops responding.
    Silence,
    /// The same, and its connections are reset.
    ResetAndSilence,
    /// The same as `Silence`, with slow handshakes at the others.
    SilenceAndBusy(Millis),
    /// The leader, at which all clients are, is replaced without noticing it. It still answers handshakes and pings.
    ReplacedLeader,
}

pub fn print(clients: usize) {
    // A larger fleet has more handshakes to get through.
    let time = if clients <= 100 { 60_000 } else { 3_000_000 };
    println!(
        "\n## Reconnects\n\n\
         {clients} clients hold a lock each and listen for its loss, with the default session timeout. A server does one handshake at a time. Mean of {} seeds.\n\n\
         | event | connections per client | locks lost | sessions kept | offline after {} s | seconds until all are connected |\n| --- | ---: | ---: | ---: | ---: | ---: |",
        SEEDS.len(),
        time / 1000
    );
    for (name, hosts, trouble) in [
        ("reset, one server, 15 ms a handshake", FIRST_SERVER, Trouble::Reset(15)),
        ("reset, one server, 40 ms a handshake", FIRST_SERVER, Trouble::Reset(40)),
        ("reset, list of three, 45 ms a handshake", LIST, Trouble::Reset(45)),
        ("first connect, one server, 15 ms a handshake", FIRST_SERVER, Trouble::Start(15)),
        ("their server goes silent, list of three", LIST, Trouble::Silence),
        ("their server goes silent, random balancer over three", BALANCER, Trouble::Silence),
        ("the same, with a reset", BALANCER, Trouble::ResetAndSilence),
        ("the same, without a reset, 30 ms a handshake", BALANCER, Trouble::SilenceAndBusy(30)),
        ("their leader is replaced without noticing, the same balancer", BALANCER, Trouble::ReplacedLeader),
    ] {
        let servers = |seed| Config { servers: SERVERS, seed, ..Config::default() };
        let runs = SEEDS.map(|seed| measure(servers(seed), run(clients, hosts, trouble, time)));
        let [connections, lost, kept, offline, millis] =
            [0, 1, 2, 3, 4].map(|column| mean(runs.map(|run| run[column])));
        println!(
            "| {name} | {:.1} | {lost:.1} | {kept:.1} | {offline:.1} | {:.1} |",
            connections / clients as f64,
            millis / 1000.0
        );
    }
}

/// Returns the new connections, the lost locks, the kept sessions, the clients that are offline at the end, and the time until none was.
async fn run(clients: usize, hosts: &'static str, trouble: Trouble, time: Millis) -> Result<[usize; 5]> {
    let fleet: Vec<Host> = (0..clients).map(|_| Host::start()).collect();
    let connections = || fleet.iter().map(|host| network::connections_of(*host).0).sum::<usize>();
    if let Trouble::Start(handshake) = trouble {
        network::set_handshake_time(handshake);
        let connect = move || Client::builder(hosts).connect_timeout(Duration::from_millis(time)).connect();
        let started = fleet.iter().map(|host| host.spawn(async move { connect().await }));
        let started = try_join_all(started).await.expect("no panic");
        let offline = started.iter().filter(|client| client.is_err()).count();
        return Ok([connections(), 0, clients - offline, offline, world::now() as usize]);
    }

    let leader = world::observe(|ensemble| ensemble.leader()).expect("there is no fault yet");
    balancer::rotate(Policy::Random, [if let Trouble::ReplacedLeader = trouble { leader } else { 0 }]);
    let holders = try_join_all(fleet.iter().map(|host| host.spawn(hold(hosts, trouble)))).await;
    let holders: Vec<_> = holders.expect("no panic").into_iter().collect::<Result<_>>()?;
    balancer::rotate(Policy::Random, 0..SERVERS);
    world::sleep(3000).await;

    let (before, sessions) = (connections(), holders.iter().map(|(client, _)| client.session_id()));
    let sessions: Vec<_> = sessions.collect::<Result<_>>()?;
    if let Trouble::Reset(handshake) | Trouble::SilenceAndBusy(handshake) = trouble {
        network::set_handshake_time(handshake);
    }
    if let Trouble::Reset(_) | Trouble::ResetAndSilence = trouble {
        fleet.iter().copied().for_each(network::reset);
    }
    match trouble {
        Trouble::Reset(_) => {}
        Trouble::ReplacedLeader => world::ensemble(|ensemble| {
            ensemble.inject(leader, Fault::MoveToSide(1));
            (0..SERVERS).filter(|at| *at != leader).for_each(|at| ensemble.inject(at, Fault::Reset));
        }),
        _ => fleet.iter().for_each(|host| network::stall(*host, 0, Direction::ToServer, time)),
    }
    let count = |is_counted: fn(&(Client, Guard)) -> bool| {
        fleet.iter().zip(&holders).filter(|(host, holder)| host.enter(|| is_counted(holder))).count()
    };
    let offline = || count(|(client, _)| client.state().ok() != Some(State::Connected));
    let (start, mut last_offline) = (world::now(), world::now());
    while world::now() < (start + time).min(last_offline + SETTLED) {
        world::sleep(clients.clamp(100, 1000) as Millis).await;
        if offline() > 0 {
            last_offline = world::now();
        }
    }
    Ok([
        connections() - before,
        count(|(_, guard)| !guard.is_held()),
        world::observe(|ensemble| sessions.iter().filter(|id| ensemble.tree().has_session(**id)).count()),
        offline(),
        (last_offline - start) as usize,
    ])
}

async fn hold(hosts: &str, trouble: Trouble) -> Result<(Client, Guard)> {
    let host = Host::current();
    // The heartbeats of a real fleet are not in step.
    world::sleep(fastrand::u64(..2500)).await;
    if let Trouble::Silence = trouble {
        (1..SERVERS).for_each(|server| network::stall(host, server, Direction::ToServer, 3000));
    }
    let client = Client::builder(hosts).identity("host").connect().await?;
    let guard = client.mutex(format!("/locks/{host}")).acquire().await?;
    guard.on_lost(drop)?;
    Ok((client, guard))
}
