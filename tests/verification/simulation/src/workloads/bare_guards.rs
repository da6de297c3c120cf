//! A close while a bare guard is unreleased, which the workload `owners` stages.
//!
//! 1. The guard of the closer itself, or of a task that has ended, goes at once, unless it is scoped.
//! 2. Any other keeps its nodes until its release, which waits for their deletes. The close waits for the grace period at most, and
//!    not at all if it holds up the guard's code. The holder still answers questions.
//! 3. After the grace period, the guard is freed if it was dropped, or if its own host asks for the lock. Its release then fails.
//! 4. While a block runs, the guard is told to stop only after two thirds of the grace period.

use futures_util::future::join;
use zkcoord::{Client, Closer, ErrorCode, Guard, Op, unique_owner, within};
use zkcoord_memory_server::ensemble::Millis;
use zkcoord_world::{self as world, Host, sleep};

use super::span::millis;
use super::tenures::{existing, nodes_of};
use crate::caller::Caller;
use crate::plan::Plan;
use crate::program::connect;
use crate::random::{chance, one_of};

const PATH: &str = "/bare";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Acquirer {
    Closer,
    Ended,
    OtherTask,
    /// A signal has made it close the client, as in Node.
    Signalled,
    /// A signal handler closes the client on top of it, as in Python.
    Interrupted,
    /// It closes the client under `await using`.
    Scoped,
}

#[derive(Clone, Copy, Debug)]
enum Lock {
    Mutex,
    Handoff,
    Several,
    Semaphore,
}

impl Lock {
    fn acquire(self, client: &Client) -> Op<Guard> {
        match self {
            Lock::Mutex => client.mutex(PATH).acquire(),
            Lock::Handoff => client.mutex(PATH).handoff(3).acquire(),
            Lock::Several => client.multi_mutex([PATH, "/other"]).acquire(),
            Lock::Semaphore => client.semaphore("/slots", 2).acquire(2),
        }
    }
}

/// What happens to a guard that the close takes to be in use.
#[derive(Clone, Copy, Debug)]
enum Fate {
    Released,
    Dropped,
    /// Another client of its host asks for the lock, and gives up during the grace period.
    AskedBriefly,
    AskedAgain,
    AskedByAnotherHost,
}

fn slack(plan: &Plan) -> Millis {
    300 + 20 * plan.round_trip()
}

pub async fn stage(observer: &Caller) {
    // Several times, so that a long search meets each fate of a guard.
    for _ in 0..5 {
        close_under_a_guard(observer).await;
    }
    close_under_a_block_and_a_guard(observer).await;
}

async fn close_under_a_guard(observer: &Caller) {
    use Acquirer::*;
    let (caller, plan, task) = (connect(&observer.plan, 0).await, &observer.plan, unique_owner());
    let acquirer = one_of(&[Closer, Ended, OtherTask, Signalled, Interrupted, Scoped]);
    let lock = one_of(&[Lock::Mutex, Lock::Handoff, Lock::Several, Lock::Semaphore]);
    let acquire = within([task], || lock.acquire(&caller.client));
    let guard = caller.expect(format!("acquire for {acquirer:?}"), acquire).await;
    if acquirer == Scoped {
        guard.note_scoped();
    }
    let (nodes, grace) = (nodes_of(&guard), plan.grace_period());

    let is_own = !matches!(acquirer, Ended | OtherTask);
    let mut closer = within([if is_own { task } else { unique_owner() }], zkcoord::Closer::current);
    closer.live_ids = (acquirer == Ended).then(Default::default);
    closer.follows_signal = matches!(acquirer, Signalled | Interrupted);
    closer.blocks_thread = acquirer == Interrupted;
    let (step, began) = (one_of(&[grace / 2, grace - 20, 3 * grace + slack(plan)]), world::now());
    let close = async |due| {
        caller.client.close_as(closer).await.expect("the faults have ended");
        let took = world::now() - began;
        let latest = due + 50 + 20 * plan.round_trip();
        check!(CloseWaitsOnlyForOtherCode, took <= latest && took + 20 >= due, "{took} of {due} ms");
    };
    let work = work(observer, &guard, lock, step);
    match acquirer {
        Closer | Ended => close(0).await,
        OtherTask | Signalled => _ = join(close(step.min(grace)), work).await,
        Interrupted | Scoped => {
            close(0).await;
            work.await;
        }
    }
    if !matches!(acquirer, Closer | Ended) {
        sleep(slack(plan)).await;
    }
    check!(BareGuardGoesWithItsCode, existing(observer, &nodes) == 0, "{nodes:?} after the close");
}

/// Works under the guard for `step`, from the start of the close (rules 2 and 3).
async fn work(observer: &Caller, guard: &Guard, lock: Lock, step: Millis) {
    use Fate::*;
    let (plan, nodes, began) = (&observer.plan, nodes_of(guard), world::now());
    let (grace, left) = (plan.grace_period(), || existing(observer, &nodes));
    let fate = if step < grace {
        Released
    } else {
        one_of(&[Released, Dropped, AskedBriefly, AskedAgain, AskedByAnotherHost])
    };
    world::note(format_args!("the guard is {fate:?}"));
    let is_early = chance(0.5);
    match fate {
        Released => {}
        Dropped => {
            sleep(if is_early { grace / 2 } else { 2 * grace + slack(plan) }).await;
            check!(BareGuardKeepsItsLock, left() == nodes.len(), "{nodes:?} before the drop");
            guard.note_dropped();
        }
        AskedBriefly => drop(lock.acquire(&observer.client).timeout(millis(grace / 4 + 1)).await),
        AskedAgain => {
            sleep(if is_early { 1 } else { 2 * grace }).await;
            let again = lock.acquire(&observer.client).timeout(millis(if is_early {
                grace + slack(plan)
            } else {
                slack(plan)
            }));
            let outcome = again.await.map(drop);
            check!(HostGetsItsLockBack, outcome.is_ok(), "{outcome:?}");
            // The grace period begins just before this function, or with the close.
            check!(
                BareGuardKeepsItsLock,
                world::now() + slack(plan) >= began + grace,
                "{nodes:?} went early"
            );
        }
        AskedByAnotherHost => {
            let (plan, node) = (plan.clone(), guard.node().to_owned());
            let rival = async move {
                let rival = connect(&plan, 0).await;
                drop(lock.acquire(&rival.client).timeout(millis(2 * grace + slack(&plan))).await);
                let answer = rival.expect("ask", rival.client.ask_holder(&node)).await.unwrap_or_default();
                let answer = String::from_utf8_lossy(&answer);
                check!(ClosedHolderAnswers, answer.contains("hold\tclosed\t"), "{answer:?}");
                rival.expect("close", rival.close()).await;
            };
            drop(Host::start().spawn(rival).await);
        }
    }
    sleep((began + step + if step < grace { 0 } else { slack(plan) }).saturating_sub(world::now())).await;
    let is_freed = matches!(fate, Dropped | AskedAgain);
    if is_freed {
        check!(UnusedGuardIsFreed, left() == 0, "{nodes:?} after {step} ms");
    } else {
        check!(BareGuardKeepsItsLock, left() == nodes.len(), "{nodes:?} after {step} ms");
    }
    let outcome = guard.release().await.map_err(|error| error.code());
    let expected = if is_freed { Err(ErrorCode::LockLost) } else { Ok(()) };
    check!(FreedGuardReportsItsLoss, outcome == expected, "{outcome:?} after {step} ms");
    if step >= grace && slack(plan) < 1000 {
        check!(ReleaseAfterACloseDeletes, left() == 0, "{nodes:?}");
    }
}

/// Checks rule 4.
async fn close_under_a_block_and_a_guard(observer: &Caller) {
    let caller = connect(&observer.plan, 0).await;
    let (client, grace) = (&caller.client, observer.plan.grace_period());
    let bare = caller.expect("bare", within([unique_owner()], || client.mutex(PATH).acquire())).await;
    let block = caller.expect("block", client.mutex("/block").acquire()).await;
    block.start_block(unique_owner(), unique_owner()).expect("the client is open");
    let work = async {
        sleep(grace / 3).await;
        check!(BlockFinishesBeforeABareGuardStops, bare.peek_held() && !block.peek_held(), "{}", bare.node());
        let overrunning = chance(0.5).then_some(block);
        sleep(if overrunning.is_some() { grace / 2 } else { 1 }).await;
        check!(BareGuardIsToldToStop, !bare.peek_held(), "beside {overrunning:?}");
        drop(bare);
    };
    join(client.close_as(Closer::current()), work).await.0.expect("the faults have ended");
}
