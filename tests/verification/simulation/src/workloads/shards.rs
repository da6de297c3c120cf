//! Workers of shards that join, work and leave. `holders.rs` checks each grant, as for any lock. Furthermore:
//!
//! 1. A shard moves only when its work has ended, or 3/8 of the session timeout after it was given up.
//! 2. In the end, new workers get all shards in even shares, and a join takes no more shards from the others than it must.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures_util::future::BoxFuture;
use futures_util::stream::{FuturesUnordered, StreamExt};
use parking_lot::Mutex;
use zkcoord::{ErrorCode, Guard, Loss, ShardWorker};
use zkcoord_ensemble::Millis;
use zkcoord_world as world;

use super::Workload;
use super::holders::{Claim, Holders, Share};
use crate::caller::Caller;
use crate::plan::Plan;
use crate::random::{chance, one_of, up_to};

const PATH: &str = "/shards";
const SHARDS: [&str; 7] = ["0", "1", "2", "3", "4", "5", "6"];

pub struct Shards {
    count: usize,
    /// The longest time for which a worker stays, and for which its work goes on after a loss.
    longest_stay: Millis,
    longest_end: Millis,
    root: &'static str,
    holders: Mutex<Holders>,
    /// The last guard of each shard, with the last time at which it was known to be held.
    last: Mutex<BTreeMap<u32, (Weak<Guard>, Millis)>>,
}

impl Workload for Shards {
    fn step<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            if chance(0.1) {
                return drop(
                    caller.call("owners", caller.client.shards(PATH, self.count as u32).owners()).await,
                );
            }
            let (worker, mut working) = (self.join(caller), FuturesUnordered::new());
            let mut stay = Box::pin(world::sleep(up_to(self.longest_stay)));
            let (mut next, mut is_leaving) = (worker.next(), false);
            loop {
                tokio::select! {
                    biased;
                    () = &mut stay, if !is_leaving => {
                        world::note("leaves");
                        if chance(0.3) {
                            return;
                        }
                        worker.leave();
                        is_leaving = true;
                    }
                    Some(()) = working.next() => {}
                    granted = &mut next => match granted {
                        Ok(Some((shard, guard))) => {
                            working.push(self.work(shard, self.grant(caller, shard, guard)));
                            next = worker.next();
                        }
                        Ok(None) if is_leaving => break,
                        Err(error) if error.code() == ErrorCode::Closed && caller.plan.lifetime.is_some() => break,
                        ended => return world::violation("wrong error", format_args!("next: {:?}", ended.err())),
                    },
                }
            }
            working.count().await;
        })
    }

    fn settling_time(&self) -> Millis {
        // A member whose create had no response watches its name for ten minutes.
        self.longest_end + 600_000
    }

    /// Check 2.
    fn finish<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            let mut workers: Vec<(ShardWorker, Vec<Guard>)> = Vec::new();
            for number in 1..=4 {
                workers.push((self.join(caller), Vec::new()));
                let mut moved = 0;
                for _ in 0..30 {
                    world::sleep(200).await;
                    for (worker, guards) in &mut workers {
                        guards.retain(Guard::is_held);
                        while let Ok(Some((_, guard))) = worker.next().timeout(Duration::from_millis(1)).await
                        {
                            guards.push(guard);
                            moved += 1;
                        }
                    }
                }
                let (shares, each) = (workers.iter().map(|(_, guards)| guards.len()), self.count / number);
                let shares: Vec<_> = shares.collect();
                if shares.iter().sum::<usize>() != self.count
                    || shares.iter().any(|has| !(each..=each + 1).contains(has))
                {
                    world::violation("uneven shares", format_args!("{shares:?} of {}", self.count));
                } else if moved > each {
                    world::violation("too many moves", format_args!("{moved} for {shares:?}"));
                }
            }
        })
    }
}

impl Shards {
    pub fn new(plan: &Plan) -> Shards {
        Shards {
            count: one_of(&[1, 2, 4, 7]),
            longest_stay: one_of(&[plan.pause, 4 * plan.pause, 2 * plan.session_timeout]),
            longest_end: one_of(&[10, 300, plan.session_timeout]),
            root: plan.root(),
            holders: Mutex::default(),
            last: Mutex::default(),
        }
    }

    fn join(&self, caller: &Caller) -> ShardWorker {
        world::note("joins");
        caller.client.shards(PATH, self.count as u32).worker().expect("the arguments are valid")
    }

    /// Checks a grant.
    fn grant(&self, caller: &Caller, shard: u32, guard: Guard) -> Arc<Guard> {
        world::note(format_args!("gets shard {shard} as {}", guard.node()));
        let (guard, order, now) = (Arc::new(guard), world::order(), world::now());
        let claim = Claim {
            paths: vec![SHARDS[shard as usize]],
            share: Share::Exclusive,
            host: caller.host,
            owner: order,
            may_be_local: false,
            began: order,
        };
        self.holders.lock().grant(claim, &guard, self.root);
        // Check 1. After a fault or a close, the end of the session may free the shard earlier.
        let is_calm = caller.plan.faults.is_empty() && caller.plan.lifetime.is_none();
        if let Some((last, held)) = self.last.lock().insert(shard, (Arc::downgrade(&guard), now))
            && is_calm
            && last.strong_count() > 0
            && now - held < caller.plan.session_timeout / 3
        {
            world::violation(
                "moved during its work",
                format_args!("shard {shard}, held {} ms ago", now - held),
            );
        }
        guard
    }

    /// Works until the guard is lost, and a little longer. Sometimes it ends early.
    async fn work(&self, shard: u32, guard: Arc<Guard>) {
        if chance(0.1) {
            return world::sleep(up_to(self.longest_stay)).await;
        }
        if let Ok(Loss::Resigned) = guard.lost().await {
            world::count("shards: given up");
            let mut last = self.last.lock();
            if let Some((_, held)) =
                last.get_mut(&shard).filter(|(last, _)| last.as_ptr() == Arc::as_ptr(&guard))
            {
                *held = world::now();
            }
        }
        world::sleep(up_to(self.longest_end)).await;
    }
}
