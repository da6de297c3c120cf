//! Canaries, deploys and rollbacks of a limit: the limit in force is the strictest of the programs that still ask for permits.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use zkcoord_memory_server::ensemble::Millis;
use zkcoord_world::{self as world, Host, sleep};

use super::span::{Clocks, millis};
use crate::caller::Caller;
use crate::program;
use crate::random::{chance, one_of};

const PATH: &str = "/limits/rollout";

/// The documented time after which an offer has lapsed.
const LAPSE: Millis = 20_000;

/// The time in which every program has asked again.
const ROUND: Millis = 6000;

/// A program that keeps asking for permits under its own limit.
struct Program {
    host: Host,
    permits: u64,
    is_asking: Arc<AtomicBool>,
}

impl Program {
    async fn start(caller: &Caller, permits: u64, per: Millis) -> Program {
        let (host, plan, is_asking) = (Host::start(), caller.plan.clone(), Arc::new(AtomicBool::new(false)));
        world::note(format_args!("{host} is deployed with {permits} permits"));
        let program = Program { host, permits, is_asking: is_asking.clone() };
        host.spawn(async move {
            let caller = program::connect(&plan, 0).await;
            let limiter = caller.client.rate_limiter(PATH, permits, millis(per));
            is_asking.store(true, Ordering::Relaxed);
            while is_asking.load(Ordering::Relaxed) {
                drop(limiter.try_acquire(1).await);
                sleep(fastrand::u64(1500..3000)).await;
            }
            drop(caller.client.close().await);
        });
        while !program.is_asking.load(Ordering::Relaxed) {
            sleep(100).await;
        }
        program
    }

    fn remove(self) {
        world::note(format_args!("{} is removed", self.host));
        self.is_asking.store(false, Ordering::Relaxed);
        if chance(0.5) {
            self.host.kill();
        }
    }
}

pub async fn check(caller: &Caller) {
    // A node that is never idle is never deleted, so the script always finds a limit.
    let per = one_of(&[3_600_000, 86_400_000]);
    let script = caller.client.rate_limiter(PATH, 777, millis(1000)).prefer_stored(true);
    let mut programs: Vec<Program> = Vec::new();
    for _ in 0..4 {
        if programs.len() > 1 && chance(0.6) {
            programs.remove(fastrand::usize(..programs.len())).remove();
            sleep(LAPSE + Clocks::of(&caller.plan).error(LAPSE)).await;
        } else {
            // The limit of a removed program may come back, as in a rollback.
            let is_unused = |permits: &u64| programs.iter().all(|program| program.permits != *permits);
            let permits = one_of(&Vec::from_iter([1, 3, 20, 1000].into_iter().filter(is_unused)));
            programs.push(Program::start(caller, permits, per).await);
        }
        let wanted = programs.iter().map(|program| program.permits).min();
        // A long stage shows that an offer stays while it is made, even if every call is refused.
        for _ in 0..one_of(&[1, 5]) {
            sleep(ROUND).await;
            let decision = caller.expect("check", script.check(1)).await;
            check!(
                StrictestLiveLimitIsInForce,
                Some(decision.limit) == wanted,
                "{decision:?}, not {wanted:?}"
            );
        }
    }
    programs.into_iter().for_each(Program::remove);
    sleep(ROUND + 2 * caller.plan.session_timeout).await;
}
