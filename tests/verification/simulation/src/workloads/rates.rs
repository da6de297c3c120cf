//! Workers that always wait for permits get most of the limit and no more, also over an uneven link and with settlements.

use futures_util::future::join_all;
use zkcoord::RateLimiter;
use zkcoord_memory_server::ensemble::Millis;
use zkcoord_world::{self as world, network, sleep};

use super::limits::Limit;
use super::span::{Clocks, millis};
use crate::caller::Caller;
use crate::random::{chance, one_of};

const PATH: &str = "/limits/saturated";

/// The periods that count. The one before them does not, because it starts with an empty window.
const PERIODS: u64 = 8;

/// Beyond this, the round trips bound the rate of these loads.
const LONGEST_ROUND_TRIP: Millis = 25;

#[derive(Debug)]
struct Load {
    limit: Limit,
    /// The delay of every eighth response.
    delay: Millis,
    workers: usize,
    /// A worker acquires `used` permits. With `unused`, it reserves both, works for a 25th of the period, and settles.
    used: u64,
    unused: u64,
}

impl Load {
    fn random() -> Load {
        if chance(0.5) {
            let limit = Limit { permits: 100, per: 1000, burst: one_of(&[None, Some(10), Some(25)]) };
            Load { limit, delay: one_of(&[0, 100, 200]), workers: one_of(&[1, 4]), used: 1, unused: 0 }
        } else {
            let limit = Limit { permits: 1000, per: one_of(&[5000, 20_000]), burst: None };
            Load { limit, delay: 0, workers: one_of(&[5, 12]), used: 20, unused: one_of(&[20, 80]) }
        }
    }

    /// Returns the times of the worker's grants.
    async fn work(&self, caller: &Caller, limiter: &RateLimiter, end: Millis) -> Vec<Millis> {
        let mut grants = Vec::new();
        while world::now() < end {
            if self.unused == 0 {
                caller.expect("acquire", limiter.acquire(self.used)).await;
                grants.push(world::now());
                continue;
            }
            let reservation = caller.expect("reserve", limiter.reserve(self.used + self.unused)).await;
            grants.push(world::now());
            sleep(self.limit.per / 25).await;
            caller.expect("settle", reservation.settle(self.used)).await;
        }
        grants
    }
}

pub async fn check(caller: &Caller) {
    // With a short session, a few slow responses end the connection.
    if caller.plan.round_trip() > LONGEST_ROUND_TRIP || caller.plan.session_timeout < 2000 {
        return;
    }
    let load = Load::random();
    let Limit { permits, per, burst } = load.limit;
    let limiter = caller.client.rate_limiter(PATH, permits, millis(per));
    let limiter = burst.into_iter().fold(limiter, RateLimiter::burst);
    let counted = world::now() + per..world::now() + (PERIODS + 1) * per;
    network::delay_responses([0, 0, 0, 0, 0, 0, 0, load.delay]);
    let mut grants =
        join_all((0..load.workers).map(|_| load.work(caller, &limiter, counted.end))).await.concat();
    network::delay_responses([]);

    let used = load.used * grants.iter().filter(|time| counted.contains(time)).count() as u64;
    let percent = 100 * used / (PERIODS * permits);
    check!(WaitersReachTheRate, percent >= 70, "{percent} % with {load:?}");

    grants.sort_unstable();
    let (most, window) =
        ((permits / load.used) as usize, per.saturating_sub(Clocks::of(&caller.plan).error(per)));
    let excess = grants.windows(most + 1).find(|times| times[most] - times[0] < window);
    check!(SaturatedLimitIsKept, excess.is_none(), "{load:?}: {excess:?}");
}
