//! The cost of ordinary calls. Each row gets a new server and a new client.

use std::time::Duration;

use futures_util::future::try_join_all;
use zkcoord::{Client, Guard, Lookup, OnceRun, Op, RateLimiter, Result, Skip};
use zkcoord_memory_server::ensemble::{Config, Millis};
use zkcoord_world::{self as world, network, traffic};

use super::{FIRST_SERVER, measure};

const ROUND_TRIP: Millis = 20;
const CALLS: usize = 12;
const HOUR: Duration = Duration::from_secs(3600);

/// Prints a row. The statements in braces prepare the call, and are not measured.
macro_rules! row {
    ($name:literal, |$client:ident, $number:pat_param| $(after { $($prepare:tt)* })? => $call:expr) => {{
        // With this tick, no heartbeat falls into a run.
        let servers = Config { servers: 1, tick: 300_000, ..Config::default() };
        let costs = measure(servers, async move {
            connect().await?.value("/app").set("").await?;
            let $client = connect().await?;
            $($($prepare)*)?
            network::delay_responses([ROUND_TRIP - 2]);
            let mut costs = Vec::new();
            for $number in 0..CALLS {
                costs.push(cost(async { $call }).await?);
            }
            Ok(costs)
        });
        print_row(&format!($name), costs);
    }};
}

pub fn print() {
    println!(
        "\n## Calls\n\n\
         The figures are those of the median of {CALLS} calls, with the first call's in parentheses where they differ. A lock is acquired and\n\
         released. Round trips are the caller's wait. Requests and bytes (both directions) include work in the background.\n\
         The client is new, so it does not yet combine its reads. That makes a new counter cost one more request than in a long run.\n\n\
         | call | requests | round trips | bytes |\n| --- | ---: | ---: | ---: |"
    );
    locks();
    counters_and_limits();
    jobs();
    [10, 100_000].into_iter().for_each(values);
    batches();
    [3, 500].into_iter().for_each(directories);
}

fn locks() {
    row!("mutex", |client, _| => cycle(client.mutex("/app/lock").acquire()).await);
    row!("mutex, new path", |client, n| => cycle(client.mutex(format!("/app/{n}")).acquire()).await);
    row!("mutex, new parent", |client, n| => cycle(client.mutex(format!("/app/{n}/lock")).acquire()).await);
    row!("write lock", |client, _| => cycle(client.rw_lock("/app/lock").write().acquire()).await);
    row!("multi-mutex of two", |client, _| => cycle(client.multi_mutex(["/app/a", "/app/b"]).acquire()).await);
    row!("semaphore", |client, _| => cycle(client.semaphore("/app/pool", 3).acquire(1)).await);
}

fn counters_and_limits() {
    row!("counter.add", |client, _| => client.counter("/app/hits").add(1).await);
    row!("counter.add, new path", |client, n| => client.counter(format!("/app/{n}")).add(1).await);
    row!("counter.add, another client's counter", |client, n| after {
        use_elsewhere(|other, path| other.counter(path).add(1)).await?;
    } => client.counter(key(n)).add(1).await);
    row!("counter.get", |client, _| after {
        client.counter("/app/hits").add(1).await?;
    } => client.counter("/app/hits").get().await);
    row!("striped counter: add, flush, sum", |client, _| after {
        let counter = client.striped_counter("/app/hits");
    } => {
        counter.add(1)?;
        counter.flush().await?;
        counter.sum().await
    });
    row!("window.add", |client, _| => client.window_counter("/app/hits", HOUR, 10).add(1).await);
    row!("window.add, new path", |client, n| => client.window_counter(format!("/app/{n}"), HOUR, 10).add(1).await);
    row!("limiter.check", |client, _| => client.rate_limiter("/app/limit", 20, HOUR).check(1).await);
    row!("limiter.check, new path", |client, n| => client.rate_limiter(format!("/app/{n}"), 20, HOUR).check(1).await);
    row!("limiter.check, another client's limiter", |client, n| after {
        use_elsewhere(|other, path| other.rate_limiter(path, 20, HOUR).check(1)).await?;
    } => client.rate_limiter(key(n), 20, HOUR).check(1).await);
    row!("limiter.acquire", |client, _| => tokens(&client).acquire(100).await);
    row!("limiter.reserve", |client, _| => tokens(&client).reserve(100).await);
    for (cost, used) in [("below", 20), ("at", 100), ("above", 120)] {
        row!("reservation.settle, {cost} the estimate", |client, n| after {
            let reservations = try_join_all((0..CALLS).map(|_| tokens(&client).reserve(100))).await?;
        } => reservations[n].settle(used).await);
    }
    row!("limiter.pause", |client, _| => tokens(&client).pause(HOUR).await);
    row!("miss guard: load a new key", |client, n| => {
        let lookup = client.miss_guard("/app/misses").begin(n.to_string()).await?;
        let Lookup::Load(turn) = lookup else { panic!("the key has never missed") };
        turn.found().await
    });
}

fn jobs() {
    let run = async |begin: Op<std::result::Result<OnceRun, Skip>>| match begin.await? {
        Ok(run) => run.succeed().await,
        _ => Ok(()),
    };
    row!("job, new key", |client, n| => run(client.once("/app/job").key(n.to_string()).begin()).await);
    row!("job with attempts, new key", |client, n|
        => run(client.once("/app/job").key(n.to_string()).attempts(3).begin()).await);
    row!("job, done by the first call", |client, _| => run(client.once("/app/job").every(HOUR).begin()).await);
    row!("group: join, leave", |client, _| => client.group("/app/group").join("a", "").await?.leave().await);
}

fn values(size: usize) {
    row!("value.get, {size} bytes", |client, n| after {
        store(&client, CALLS, size).await?;
    } => client.value(key(n)).get().await);
    row!("value.set over {size} bytes", |client, n| after {
        store(&client, CALLS, size).await?;
    } => client.value(key(n)).set("new").await);
    row!("value.delete, {size} bytes", |client, n| after {
        store(&client, CALLS, size).await?;
    } => client.value(key(n)).delete(None).await);
    row!("guard.create, {size} bytes", |client, n| after {
        let guard = client.mutex("/lock").acquire().await?;
    } => guard.create(key(n), vec![0; size]).await);
    row!("guard.set_data over {size} bytes", |client, n| after {
        store(&client, CALLS, size).await?;
        let guard = client.mutex("/lock").acquire().await?;
    } => guard.set_data(key(n), "new", None).await);
    row!("guard.delete, {size} bytes", |client, n| after {
        store(&client, CALLS, size).await?;
        let guard = client.mutex("/lock").acquire().await?;
    } => guard.delete(key(n), None).await);
}

fn batches() {
    row!("guard: set a child, delete it and its parent; 20 at once", |client, n| after {
        for number in 0..20 * CALLS {
            client.value(key(number) + "/child").set("old").await?;
        }
        let guard = client.mutex("/lock").acquire().await?;
    } => {
        let writes = (20 * n..20 * (n + 1)).map(key).flat_map(|parent| {
            let child = format!("{parent}/child");
            [guard.set_data(&child, "done", None), guard.delete(&child, None), guard.delete(parent, None)]
        });
        try_join_all(writes.map(Op::into_future)).await
    });
    row!("guard: delete a node with a marker; 20 at once", |client, n| after {
        for path in (0..20 * CALLS).map(key) {
            let _lock = client.mutex(&path).acquire().await?;
            client.value(path).set("done").await?;
        }
        let guard = client.mutex("/lock").acquire().await?;
    } => try_join_all((20 * n..20 * (n + 1)).map(|it| guard.delete(key(it), None).into_future())).await);
}

fn directories(size: usize) {
    row!("value.children, {size} names", |client, _| after {
        store(&client, size, 100).await?;
    } => client.value("/app").children().await);
    row!("value.children after a delete, {size} names", |client, _| after {
        store(&client, size + 1, 100).await?;
        client.value(key(size)).delete(None).await?;
    } => client.value("/app").children().await);
    row!("group.members, {size} members", |client, _| after {
        let group = connect().await?.group("/app/group");
        let _members = try_join_all((0..size).map(|n| group.join(n.to_string(), "").into_future())).await?;
    } => client.group("/app/group").members().await);
    row!("read lock beside {size} readers", |client, _| after {
        let lock = connect().await?.rw_lock("/app/lock");
        let _readers = try_join_all((0..size).map(|_| lock.read().acquire().into_future())).await?;
        // Holders start to watch their nodes after a second.
        world::sleep(5000).await;
    } => cycle(client.rw_lock("/app/lock").read().acquire()).await);
}

fn connect() -> Op<Client> {
    Client::builder(FIRST_SERVER).identity("host").connect()
}

async fn cycle(acquire: impl IntoFuture<Output = Result<Guard>>) -> Result<()> {
    acquire.await?.release().await
}

fn tokens(client: &Client) -> RateLimiter {
    client.rate_limiter("/app/tokens", 2000, HOUR)
}

fn key(number: usize) -> String {
    format!("/app/{number:03}")
}

/// Has another client make a call for each key, and close.
async fn use_elsewhere<T: Send + 'static>(call: fn(&Client, String) -> Op<T>) -> Result<()> {
    let other = connect().await?;
    try_join_all((0..CALLS).map(|number| call(&other, key(number)))).await?;
    other.close().await
}

async fn store(client: &Client, values: usize, size: usize) -> Result<()> {
    for number in 0..values {
        client.value(key(number)).set(vec![b'x'; size]).await?;
    }
    Ok(())
}

/// Returns the requests, round trips and bytes of a call.
async fn cost<T>(call: impl Future<Output = Result<T>>) -> Result<[usize; 3]> {
    traffic::take();
    let started = world::now();
    call.await?;
    let round_trips = (world::now() - started + ROUND_TRIP / 2) / ROUND_TRIP;
    world::sleep(3 * ROUND_TRIP).await;
    let traffic = traffic::take();
    Ok([traffic.requests, round_trips as usize, traffic.bytes])
}

fn print_row(name: &str, mut costs: Vec<[usize; 3]>) {
    let first = costs[0];
    costs.sort_unstable();
    let cells = costs[CALLS / 2].into_iter().zip(first);
    let cells = cells
        .map(|(usual, first)| if usual == first { usual.to_string() } else { format!("{usual} ({first})") });
    println!("| {name} | {} |", Vec::from_iter(cells).join(" | "));
}
