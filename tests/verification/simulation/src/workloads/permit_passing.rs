//! Callers that pass each other at a semaphore's gate, in the workload `semaphore`.
//!
//! At the moment at which the servers create permits, the caller's total is not exceeded. The stages cover what
//! random runs would excuse, because a later release hides it.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures_util::future::{join, join_all};
use zkcoord::{ErrorCode, Guard};
use zkcoord_world::{self as world, sleep};

use super::contention::{close, fleet};
use crate::caller::{Caller, Patience};
use crate::stored::Period;

const PATH: &str = "/passing";
const PERMITS: usize = 4;

/// Checks the transaction that has created the permits of a guard, for a caller that gave the semaphore `total` permits.
pub fn check_grant(period: Period, path: &str, total: usize, guard: &Guard) {
    // A directory that was recreated has the same numbers again, but the names have a uuid.
    let Some(zxid) = period.nodes(guard.node()).first().map(|node| node.created.zxid) else { return };
    let mut leases = period.entries(&format!("{path}/leases"));
    leases.retain(|node| node.created.zxid <= zxid && node.deleted.is_none_or(|deleted| deleted.zxid > zxid));
    check!(LeasesAreWithinTheTotal, leases.len() <= total, "{} with {}", leases.len(), guard.node());
}

pub async fn stage(caller: &Caller) {
    let round_trip = caller.plan.round_trip();
    // A try gives up after a quarter of the session timeout.
    if caller.plan.session_timeout / 4 < 30 * round_trip {
        return;
    }
    let rivals = fleet(caller, 6).await;
    behind_an_unknown_node(caller, &rivals[0]).await;
    behind_a_large_waiter(caller, &rivals[0]).await;
    beside_a_larger_total(caller, &rivals[0]).await;
    let crowd = rivals.iter().cloned().map(|rival| rival.host.spawn(time_out_in_a_crowd(rival)));
    join_all(crowd).await;
    close(&rivals).await;
}

/// zkcoord 0.2 holds the gate as a mutex, and its node does not tell how many permits it will take.
async fn behind_an_unknown_node(caller: &Caller, rival: &Caller) {
    let gate = rival.expect("acquire", rival.client.mutex(format!("{PATH}/locks")).acquire()).await;
    let patience = Patience::Timeout(10 * caller.plan.round_trip());
    let outcome =
        caller.call_with("acquire", caller.client.semaphore(PATH, PERMITS).acquire(1), patience).await;
    check!(UnknownNodeIsNotPassed, matches!(outcome, Some(Err(_))), "{outcome:?}");
    rival.expect("release", gate.release()).await;
}

/// One permit is free, and the first waiter wants two until it gives up.
async fn behind_a_large_waiter(caller: &Caller, rival: &Caller) {
    let round_trip = caller.plan.round_trip();
    let (own, theirs) = (caller.client.semaphore(PATH, PERMITS), rival.client.semaphore(PATH, PERMITS));
    let held = rival.expect("acquire", theirs.acquire(PERMITS - 1)).await;
    let large = rival.call_with("acquire", theirs.acquire(2), Patience::Timeout(50 * round_trip));
    let small = async {
        sleep(10 * round_trip).await;
        let start = world::now();
        let tried = caller.expect("try", own.try_acquire(1)).await;
        let took = world::now() - start;
        check!(
            TryDoesNotWaitForAWaiter,
            tried.is_none() && took < 20 * round_trip,
            "{tried:?} after {took} ms"
        );
        caller.expect("acquire behind a waiter that gives up", own.acquire(1)).await
    };
    for guard in [join(large, small).await.1, held] {
        caller.expect("release", guard.release()).await;
    }
}

/// A deploy lowers the total, while callers with the former total keep all permits busy.
async fn beside_a_larger_total(caller: &Caller, rival: &Caller) {
    let (round_trip, is_done) = (caller.plan.round_trip(), &AtomicBool::new(false));
    let busy = (0..2 * PERMITS).map(async |_| {
        while !is_done.load(Ordering::Relaxed) {
            let guard = rival.expect("acquire", rival.client.semaphore(PATH, PERMITS).acquire(1)).await;
            sleep(fastrand::u64(4 * round_trip..8 * round_trip)).await;
            rival.expect("release", guard.release()).await;
        }
    });
    let lowered = async {
        sleep(10 * round_trip).await;
        let (period, acquire) = (Period::begin(caller), caller.client.semaphore(PATH, 1).acquire(1));
        let outcome = caller.call_with("acquire", acquire, Patience::Timeout(100 * round_trip)).await;
        check!(SmallerTotalIsNotStarved, matches!(outcome, Some(Ok(_))), "{outcome:?}");
        outcome.iter().flatten().for_each(|guard| check_grant(period, PATH, 1, guard));
        is_done.store(true, Ordering::Relaxed);
    };
    join(join_all(busy), lowered).await;
}

/// Asks for the only permit of a semaphore, with timeouts that end at any step of the wait.
async fn time_out_in_a_crowd(caller: Caller) {
    let (semaphore, round_trip) = (caller.client.semaphore("/crowded", 1), caller.plan.round_trip());
    for _ in 0..6 {
        let timeout = Duration::from_millis(fastrand::u64(8 * round_trip..16 * round_trip));
        match semaphore.acquire(1).timeout(timeout).await {
            Ok(guard) => {
                sleep(3 * round_trip).await;
                caller.expect("release", guard.release()).await;
            }
            Err(error) => {
                check!(
                    ContentionIsNoOutage,
                    error.code() == ErrorCode::Timeout && !error.is_unreachable(),
                    "{error}"
                );
            }
        }
    }
}
