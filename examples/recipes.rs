//! The calls of the guides, in Rust: cargo run --example recipes
//!
//! In async code, write `.await` instead of `.wait()`.

use std::time::Duration;

use zkcoord::{AcquireOptions, Client, OnUnreachable, Result};

const TIMEOUT: Duration = Duration::from_secs(5);
const MINUTE: Duration = Duration::from_secs(60);

fn locks(client: &Client) -> Result<()> {
    let mutex = client.mutex("/examples/report");
    let options = AcquireOptions::new().max_waiters(10).max_hold(MINUTE);
    let _guard = mutex.acquire().options(options).timeout(TIMEOUT).wait()?;
    println!("held by {}", mutex.inspect().wait()?.contenders[0].identity);

    let _reading = client.rw_lock("/examples/catalogue").read().acquire().timeout(TIMEOUT).wait()?;
    let _two_gpus = client.semaphore("/examples/gpus", 4).acquire(2).timeout(TIMEOUT).wait()?;
    let accounts = client.multi_mutex(["/examples/accounts/12", "/examples/accounts/7"]);
    let _both = accounts.acquire().timeout(TIMEOUT).wait()?;
    Ok(())
}

fn counters(client: &Client) -> Result<()> {
    let stock = client.counter("/examples/stock").min(0);
    stock.set(10).wait()?;
    let left = stock.decrement().wait()?;
    let id = client.counter("/examples/request-ids").block(1000).next().wait()?;
    let failed = client.window_counter("/examples/failures", MINUTE, 60).add(1).wait()?;
    println!("{left} left, request {id}, {failed} failed");
    client.striped_counter("/examples/served").add(1)
}

fn rate_limit(client: &Client) -> Result<()> {
    let limiter = client.rate_limiter("/examples/requests", 100, Duration::from_secs(1));
    let decision = limiter.on_unreachable(OnUnreachable::Allow).check(1).timeout(TIMEOUT).wait()?;
    if decision.allowed {
        println!("allowed");
    } else {
        println!("retry in {:?}", decision.retry_after);
    }
    Ok(())
}

fn group(client: &Client) -> Result<()> {
    let group = client.group("/examples/workers");
    let _membership = group.join("web-1", "10.0.0.7:8080").wait()?;
    // Each further `next` of the watch waits for a change.
    for member in group.watch().next().wait()? {
        println!("{} is alive", member.name);
    }
    Ok(())
}

fn value(client: &Client) -> Result<()> {
    let primary = client.value("/examples/primary");
    let version = primary.get().wait()?.map(|stored| stored.version);
    if primary.compare_and_set(version, "db-2").wait()? {
        println!("primary: db-2");
    }
    Ok(())
}

fn job(client: &Client) -> Result<()> {
    let job = client.once("/examples/daily").every(24 * 60 * MINUTE);
    if let Ok(run) = job.begin().wait()? {
        println!("report {}", run.guard().token());
        run.succeed().wait()?;
    }
    Ok(())
}

fn main() -> Result<()> {
    let hosts = std::env::var("ZKCOORD_HOSTS").unwrap_or_else(|_| "localhost:2181".into());
    let client = Client::builder(hosts).session_timeout(Duration::from_secs(20)).connect().wait()?;
    for recipe in [locks, counters, rate_limit, group, value, job] {
        recipe(&client)?;
    }
    client.close().wait()
}
