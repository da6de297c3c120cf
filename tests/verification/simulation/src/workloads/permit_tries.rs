//! Tries of one client that overlap at a semaphore, which the workload `semaphore` stages. They share their counts of the permits, so
//! random runs excuse a refusal beside another call of the same client.
//!
//! No try is refused while its permits stay free: not beside other tries, not behind a larger one, and not after an earlier refusal.

use futures_util::future::{join, join_all};
use zkcoord::Guard;
use zkcoord_world::sleep;

use super::tenures::{existing, nodes_of};
use crate::caller::Caller;
use crate::program::connect;

const PATH: &str = "/tries";
const PERMITS: usize = 4;

pub async fn stage(caller: &Caller) {
    // A try gives up after a quarter of the session timeout.
    if caller.plan.session_timeout / 4 < 30 * caller.plan.round_trip() {
        return;
    }
    let semaphore = caller.client.semaphore(PATH, PERMITS);
    let try_for = |permits| {
        let trying = caller.host.spawn(semaphore.try_acquire(permits));
        async { trying.await.ok().and_then(Result::ok).flatten() }
    };
    let guards: Vec<Guard> = join_all((0..PERMITS).map(|_| try_for(1))).await.into_iter().flatten().collect();
    check!(TryGetsFreePermits, guards.len() == PERMITS, "{} of {PERMITS} tries at once", guards.len());
    join_all(guards.iter().map(Guard::release)).await;

    let rival = connect(&caller.plan, 0).await;
    let held = rival.expect("acquire", rival.client.semaphore(PATH, PERMITS).acquire(PERMITS - 1)).await;
    let (large, small) = join(try_for(2), try_for(1)).await;
    check!(TryGetsFreePermits, large.is_none() && small.is_some(), "behind a larger try");

    let (nodes, mut tries) = (nodes_of(&held), Vec::new());
    let (mut held, patience) = (Some(held), fastrand::u64(..6 * caller.plan.round_trip()));
    for waited in 0.. {
        // The last try begins when the servers have deleted the rival's permits.
        let is_free = existing(caller, &nodes) == 0;
        tries.push(try_for(1));
        if is_free {
            break;
        }
        drop(held.take_if(|_| waited >= patience));
        sleep(1).await;
    }
    check!(TryGetsFreePermits, join_all(tries).await.iter().any(Option::is_some), "after a refusal");
    rival.expect("close", rival.close()).await;
}
