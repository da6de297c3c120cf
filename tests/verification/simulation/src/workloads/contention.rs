//! Many long-lived clients compete on healthy servers, after the random faults have ended. Contention must neither lift a limit, nor
//! leave free locks without a winner.

use futures_util::FutureExt;
use futures_util::future::{BoxFuture, join_all};
use zkcoord::{Guard, OnUnreachable};
use zkcoord_memory_server::ensemble::Millis;
use zkcoord_world::{self as world, Host, sleep};

use super::Workload;
use super::span::{Clocks, millis};
use crate::caller::{Caller, Patience};
use crate::program;
use crate::random::{chance, one_of};

/// With `Allow`, a server counts as answering while its responses take less than this, whatever the timeout.
const TIMELY_RESPONSE: Millis = 100;

pub enum Contention {
    Flood,
    Tries,
}

impl Workload for Contention {
    fn step<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, ()> {
        sleep(caller.plan.duration).boxed()
    }

    fn finish<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, ()> {
        match self {
            Contention::Flood => flood(caller).boxed(),
            Contention::Tries => race_tries(caller).boxed(),
        }
    }
}

/// Connects clients on new hosts, which have long been connected when this returns.
pub async fn fleet(caller: &Caller, size: usize) -> Vec<Caller> {
    let connect = |plan, grace| Host::start().spawn(async move { program::connect(&plan, grace).await });
    let callers = join_all((0..size).map(|_| connect(caller.plan.clone(), caller.grace))).await;
    sleep(2000).await;
    callers.into_iter().map(|caller| caller.expect("the host is not killed")).collect()
}

/// Runs `work` on the host of each caller, and returns the results.
async fn on_each<T: Send + 'static>(
    callers: &[Caller],
    work: impl Fn(usize, Caller) -> BoxFuture<'static, T>,
) -> Vec<T> {
    let tasks =
        callers.iter().enumerate().map(|(index, caller)| caller.host.spawn(work(index, caller.clone())));
    join_all(tasks).await.into_iter().map(|result| result.expect("the host is not killed")).collect()
}

pub async fn close(callers: &[Caller]) {
    on_each(callers, |_, caller| async move { caller.expect("close", caller.close()).await }.boxed()).await;
}

/// Workers with one call at a time ask a limiter with `Allow` for far more than its limit.
async fn flood(caller: &Caller) {
    // A response can wait behind the client's earlier request.
    if 2 * caller.plan.round_trip() >= TIMELY_RESPONSE {
        return;
    }
    let (permits, per, timeout) = (one_of(&[20, 100]), one_of(&[2000, 60_000]), one_of(&[0, 30, 100, 500]));
    let workers = fleet(caller, one_of(&[16, 32])).await;
    let end = world::now() + 3000;
    let work = move |_, worker: Caller| {
        async move {
            let limiter = worker.client.rate_limiter("/limits/flooded", permits, millis(per));
            let (limiter, mut grants) = (limiter.on_unreachable(OnUnreachable::Allow), Vec::new());
            while world::now() < end {
                let is_granted = if chance(0.8) {
                    let check = worker.call_with("check", limiter.check(1), Patience::Timeout(timeout)).await;
                    let decision = check.and_then(Result::ok);
                    // A call that loses to the others until its timeout is degraded, but never allowed.
                    check!(
                        ContentionIsNoOutage,
                        decision.is_some_and(|it| !(it.degraded && it.allowed)),
                        "{decision:?}"
                    );
                    decision.is_some_and(|it| it.allowed)
                } else {
                    limiter.acquire(1).timeout(millis(timeout)).await.is_ok()
                };
                grants.extend(is_granted.then(world::now));
                sleep(fastrand::u64(..100)).await;
            }
            grants
        }
        .boxed()
    };
    let mut grants = on_each(&workers, work).await.concat();
    grants.sort_unstable();
    let (most, window) = (permits as usize, per.saturating_sub(Clocks::of(&caller.plan).error(per)));
    let excess = grants.windows(most + 1).find(|times| times[most] - times[0] < window);
    check!(FloodedLimitIsKept, excess.is_none(), "{permits} per {per} ms: {excess:?}");
    close(&workers).await;
}

/// Two clients try free paths at almost the same time, round after round. Their sets are equal, or overlap.
async fn race_tries(caller: &Caller) {
    let (rivals, round_trip) = (fleet(caller, 2).await, caller.plan.round_trip());
    let patience = Patience::Timeout(120_000);
    for _ in 0..12 {
        let draw = || fastrand::choose_multiple(0..30, one_of(&[2, 3, 8, 9, 25]));
        let mut sets = [draw(), draw()];
        if chance(0.4) {
            sets[1] = sets[0].clone();
        } else {
            let shared = fastrand::choose_multiple(sets[0].clone(), 2);
            sets[1][..2].copy_from_slice(&shared);
        }
        let attempt = |index: usize, rival: Caller| {
            let paths: Vec<_> = sets[index].iter().map(|number| format!("/locks/{number:02}")).collect();
            async move {
                sleep(fastrand::u64(..=round_trip)).await;
                let locks = rival.client.multi_mutex(&paths);
                rival.call_with(format!("try {paths:?}"), locks.try_acquire(), patience).await?.ok()?
            }
            .boxed()
        };
        let winners: Vec<Guard> = on_each(&rivals, attempt).await.into_iter().flatten().collect();
        check!(OneOfTwoTriesWins, winners.len() == 1, "{} have won {sets:?}", winners.len());
        for guard in winners {
            caller.expect("release", guard.release()).await;
        }
        // The loser may still be leaving its queues, and the rivals' servers may lag.
        sleep(10 * round_trip).await;
    }
    close(&rivals).await;
}
