//! A worker that is killed and restarted faster than its sessions expire must cost the healthy workers only about its own share.

use std::sync::atomic::{AtomicU32, Ordering};

use futures_util::future::{join, join_all};
use zkcoord::{Guard, Result};
use zkcoord_world::{self as world, Host, sleep};

use super::span::value;
use crate::caller::Caller;
use crate::program;

const PATH: &str = "/crashing";
const COUNT: u32 = 12;
const HEALTHY: u32 = 3;
const CRASHES: u32 = 12;

pub async fn check(caller: &Caller) {
    let (shards, running) = (caller.client.shards(PATH, COUNT), &AtomicU32::new(0));
    let work = |_, guard: Guard| async move {
        running.fetch_add(1, Ordering::Relaxed);
        let lost: Result<_> = guard.lost().await;
        running.fetch_sub(1, Ordering::Relaxed);
        lost.map(drop)
    };
    let crashes = async {
        sleep(5000).await;
        let mut idle = Vec::new();
        for _ in 0..CRASHES {
            crash(caller).await;
            idle.push(COUNT - running.load(Ordering::Relaxed));
        }
        // Shards that are on their way to a healthy worker are idle too.
        let (mean, share) = (idle.iter().sum::<u32>() / CRASHES, COUNT / (HEALTHY + 1));
        check!(CrashLoopCostsOneShare, mean <= share + 1, "of {COUNT} shards, {idle:?} were idle");
        shards.leave();
    };
    for end in join(join_all((0..HEALTHY).map(|_| shards.run(work))), crashes).await.0 {
        value(Some(end), &[]);
    }
}

/// Starts a worker, and kills it when it has had time to get shards.
async fn crash(caller: &Caller) {
    let (host, plan) = (Host::start(), caller.plan.clone());
    host.spawn(async move {
        let shards = program::connect(&plan, 0).await.client.shards(PATH, COUNT);
        shards.run(|_, guard| async move { guard.lost().await.map(drop) }).await
    });
    sleep(1000 + fastrand::u64(..1000)).await;
    world::note(format_args!("{host} crashes"));
    host.kill();
}
