//! Workers of shards that join, work and leave. `holders.rs` checks each grant, as for any lock. Furthermore:
//!
//! 1. A shard moves only when its work has ended, or 3/8 of the session timeout after it was given up.
//! 2. The workers that lived through the faults end up with all shards in even shares. So do new ones,
//!    and a join takes no more shards from the others than it must.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use futures_util::stream::{FuturesUnordered, StreamExt};
use parking_lot::Mutex;
use zkcoord::{ErrorCode, Guard, Loss, ShardWorker};
use zkcoord_memory_server::ensemble::Millis;
use zkcoord_world::{self as world, Host};

use super::Workload;
use super::groups::LATE_JOINS;
use super::holders::{Claim, Holders};
use super::queues;
use super::span::value;
use crate::caller::Caller;
use crate::outages;
use crate::plan::Plan;
use crate::random::{chance, one_of, up_to};
use crate::stored::Period;

const PATH: &str = "/shards";
pub const SHARDS: [&str; 7] = ["0", "1", "2", "3", "4", "5", "6"];

pub struct Shards {
    count: usize,
    /// The longest time for which a worker stays, and for which its work goes on after a loss.
    longest_stay: Millis,
    longest_end: Millis,
    /// Each program has one worker for all its life.
    has_services: bool,
    /// The guards that each of those has got.
    services: Mutex<BTreeMap<Host, Vec<Weak<Guard>>>>,
    holders: Mutex<Holders>,
    /// The last guard of each shard, with the last time at which it was known to be held.
    last: Mutex<BTreeMap<u32, (Weak<Guard>, Millis)>>,
}

impl Workload for Shards {
    fn step<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            if chance(0.9) {
                return self.be_worker(caller, world::sleep(up_to(self.longest_stay)), |_| ()).await;
            }
            let period = Period::begin_synced(caller);
            let owners = caller.call("owners", caller.client.shards(PATH, self.count as u32).owners()).await;
            let Some(owners) = value(owners, &[]) else { return };
            for shard in 0..SHARDS.len() as u32 {
                queues::check_holder(&period.entries(&format!("{PATH}/locks/{shard}")), owners.get(&shard));
            }
        })
    }

    fn serve<'a>(&'a self, caller: &'a Caller) -> Option<BoxFuture<'a, ()>> {
        let service = async move {
            self.services.lock().insert(caller.host, Vec::new());
            let note = |guard| self.services.lock().entry(caller.host).or_default().push(guard);
            self.be_worker(caller, caller.retirement(), note).await;
            self.services.lock().remove(&caller.host);
        };
        self.has_services.then(|| service.boxed())
    }

    fn check_recovery(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            world::sleep(self.longest_stay).await;
            let held = |guards: &[Weak<Guard>]| {
                guards.iter().filter_map(Weak::upgrade).filter(|guard| guard.is_held()).count()
            };
            let services = self.services.lock();
            let shares: Vec<_> = services
                .iter()
                .filter(|(host, _)| host.is_alive())
                .map(|(host, guards)| host.enter(|| held(guards)))
                .collect();
            check!(SurvivorsShareEvenly, is_even(&shares, self.count), "{shares:?} of {}", self.count);
        })
    }

    fn settling_time(&self) -> Millis {
        self.longest_end + LATE_JOINS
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
                let shares: Vec<_> = workers.iter().map(|(_, guards)| guards.len()).collect();
                check!(NewWorkersShareEvenly, is_even(&shares, self.count), "{shares:?} of {}", self.count);
                check!(FewestShardsMove, moved <= self.count / number, "{moved} for {shares:?}");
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
            has_services: chance(0.5),
            services: Mutex::default(),
            holders: Mutex::default(),
            last: Mutex::default(),
        }
    }

    fn join(&self, caller: &Caller) -> ShardWorker {
        world::note("joins");
        caller.client.shards(PATH, self.count as u32).worker().expect("the arguments are valid")
    }

    /// Works until `stay` ends, and lets `note` see each guard.
    async fn be_worker(&self, caller: &Caller, stay: impl Future<Output = ()>, note: impl Fn(Weak<Guard>)) {
        let (worker, mut working) = (self.join(caller), FuturesUnordered::new());
        let mut stay = Box::pin(stay);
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
                        let guard = self.grant(caller, shard, guard);
                        note(Arc::downgrade(&guard));
                        working.push(self.work(caller, shard, guard));
                        next = worker.next();
                    }
                    Ok(None) if is_leaving => break,
                    Err(error) if error.code() == ErrorCode::Closed && caller.is_closing() => break,
                    ended => return world::violation("wrong error", format_args!("next: {:?}", ended.err())),
                },
            }
        }
        working.count().await;
    }

    /// Checks a grant.
    fn grant(&self, caller: &Caller, shard: u32, guard: Guard) -> Arc<Guard> {
        world::note(format_args!("gets shard {shard} as {}", guard.node()));
        let (guard, now) = (Arc::new(guard), world::now());
        let claim = Claim::exclusive(caller, SHARDS[shard as usize]);
        self.holders.lock().grant(caller, claim, &guard);
        // Check 1. After a fault or a close, the end of the session may free the shard earlier.

        if let Some((last, held)) = self.last.lock().insert(shard, (Arc::downgrade(&guard), now))
            && caller.plan.lifetime.is_none()
            && outages::is_calm(&caller.plan, None, held)
            && last.strong_count() > 0
        {
            check!(
                ShardWaitsForItsWork,
                now - held >= caller.plan.session_timeout / 3,
                "shard {shard}, held {} ms ago",
                now - held
            );
        }
        guard
    }

    /// Works until the guard is lost, and a little longer. Sometimes it ends early.
    async fn work(&self, caller: &Caller, shard: u32, guard: Arc<Guard>) {
        let granted = world::now();
        if granted < caller.plan.duration && chance(0.1) {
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
        self.holders.lock().check_loss(caller, &guard, granted);
        world::sleep(up_to(self.longest_end)).await;
    }
}

pub fn is_even(shares: &[usize], count: usize) -> bool {
    let each = count / shares.len();
    shares.iter().sum::<usize>() == count && shares.iter().all(|share| (each..=each + 1).contains(share))
}
