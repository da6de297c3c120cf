//! One task whose reads overlap while a writer waits, which the workload `owners` stages.
//!
//! 1. The writer gets the lock although new reads keep coming, even if each takes longer than a session timeout.
//! 2. A task that keeps a read guard while it reads again is held up only once.

use zkcoord::{Guard, Op, unique_owner};
use zkcoord_world::{self as world, sleep};

use crate::caller::Caller;
use crate::random::{chance, one_of};

const PATH: &str = "/readers";

pub async fn stage(caller: &Caller) {
    let (lock, task, is_python) = (caller.client.rw_lock(PATH), unique_owner(), chance(0.5));
    let read = || match lock.read().clone().asked_by(task) {
        side if is_python => side.owned_by(unique_owner()).acquire(),
        side => side.acquire(),
    };
    let (first, second) = (caller.expect("read", read()).await, caller.expect("read", read()).await);
    let writer = lock.write().acquire();
    let writer = caller.host.spawn(async move { drop(writer.await) });
    sleep(10 * caller.plan.round_trip()).await;
    drop(first);
    if chance(0.7) {
        pass_to_workers(caller, second, read, || writer.is_finished()).await;
    } else {
        read_beside(caller, second, read).await;
    }
    drop(writer.await);
}

/// Checks rule 1.
async fn pass_to_workers(
    caller: &Caller,
    guard: Guard,
    read: impl Fn() -> Op<Guard>,
    has_written: impl Fn() -> bool,
) {
    let (timeout, began) = (caller.plan.session_timeout, world::now());
    let (time, mut next) = (one_of(&[timeout / 4, timeout * 3 / 2, timeout * 3]), guard);
    // Each pass of the writer doubles the wait of the next read.
    let limit = if time < timeout { time + timeout / 2 } else { 8 * time };
    while !has_written() && world::now() < began + limit {
        caller.host.spawn(async move {
            sleep(time).await;
            drop(next);
        });
        sleep(time / 4).await;
        next = read().await.expect("the faults have ended");
    }
    check!(ReadsStarveNoWriter, has_written(), "reads of {time} ms");
}

/// Checks rule 2.
async fn read_beside(caller: &Caller, guard: Guard, read: impl Fn() -> Op<Guard>) {
    let due = world::now() + caller.plan.session_timeout * 11 / 10;
    for _ in 0..5 {
        let outcome = read().timeout(super::span::millis(4 * caller.plan.session_timeout)).await;
        check!(ReaderDoesNotWaitForItself, outcome.is_ok() && world::now() <= due, "beside {}", guard.node());
    }
}
