//! Guards that outlast an outage, which the workload `overruns` stages. Random faults rarely end a lease and spare its session, or end
//! a session while nobody looks at its guard.

use futures_util::future::join;
use zkcoord::{ErrorCode, Guard, Op, unique_owner};
use zkcoord_memory_server::ensemble::{Fault, Millis};
use zkcoord_world::network::{self, Direction};
use zkcoord_world::{self as world, sleep};

use super::connections::at_servers;
use super::span::millis;
use super::tenures::{existing, nodes_of, soon};
use crate::caller::{Caller, Patience};
use crate::outages;
use crate::program::connect;
use crate::random::chance;

const PATH: &str = "/lost";
const REENTRANT: u8 = 3;

pub async fn stage(caller: &Caller) {
    // Shorter sessions leave no time for the servers' election.
    if caller.plan.session_timeout >= 10_000 {
        ask_again_after_a_restart(caller).await;
    }
    release_after_an_expiry(caller).await;
    close_behind_a_request(caller).await;
}

/// Returns a function that acquires one kind of mutex for a task.
fn any_mutex(caller: &Caller) -> impl Fn(u64) -> Op<Guard> {
    mutex_of_kind(caller, fastrand::u8(..5))
}

fn mutex_of_kind(caller: &Caller, kind: u8) -> impl Fn(u64) -> Op<Guard> {
    let client = &caller.client;
    move |task| match kind {
        0 => client.mutex(PATH).asked_by(task).acquire(),
        1 => client.mutex(PATH).owned_by(task).acquire(),
        2 => client.mutex(PATH).handoff(3).asked_by(task).acquire(),
        REENTRANT => client.reentrant_mutex(PATH).owned_by(task).acquire(),
        _ => client.multi_mutex([PATH, "/other"]).asked_by(task).acquire(),
    }
}

async fn ask_again_after_a_restart(caller: &Caller) {
    let (kind, task, timeout) = (fastrand::u8(..5), unique_owner(), caller.plan.session_timeout);
    let acquire = mutex_of_kind(caller, kind);
    let (guard, is_block) = (caller.expect("acquire", acquire(task)).await, chance(0.4));
    if is_block {
        guard.start_block(unique_owner(), task).expect("the client is open");
    }
    world::note("the servers restart under a guard");
    at_servers(caller, Fault::Kill);
    sleep(timeout).await;
    assert!(!guard.is_held());
    let asks_early = !is_block && chance(0.5);
    if asks_early {
        drop(acquire(task).timeout(millis(1000)).await);
    }
    at_servers(caller, Fault::Start);
    sleep(timeout).await;
    if asks_early && kind != REENTRANT {
        let has_yielded = soon(caller, || existing(caller, &nodes_of(&guard)) == 0).await;
        return check!(LostBareMutexYields, has_yielded, "{} in the outage", guard.node());
    }

    let ask = async |what, task| {
        let outcome = caller.call_with(what, acquire(task), Patience::Timeout(timeout)).await;
        outcome.and_then(Result::err).map(|error| error.code())
    };
    let nodes = nodes_of(&guard);
    let other = ask("another task", unique_owner()).await;
    check!(RunningCodeKeepsItsNodes, other == Some(ErrorCode::Timeout), "{nodes:?}: {other:?}");
    let again = ask("the same task", task).await;
    if is_block {
        let is_refused = matches!(again, Some(ErrorCode::WouldDeadlock | ErrorCode::LockLost));
        check!(WaitForItselfIsRefused, is_refused, "{nodes:?}: {again:?}");
        check!(RunningCodeKeepsItsNodes, existing(caller, &nodes) == nodes.len(), "{nodes:?}");
    } else {
        check!(LostBareMutexYields, again.is_none() && existing(caller, &nodes) == 0, "{nodes:?}: {again:?}");
    }
}

/// Stalls the host's connections in these directions.
fn cut_off(caller: &Caller, directions: &[Direction], time: Millis) {
    outages::record(crate::faults::Kind::StallConnections, caller.host, time);
    for direction in directions {
        (0..caller.plan.servers.servers)
            .for_each(|server| network::stall(caller.host, server, *direction, time));
    }
}

/// Releases a guard while its host is still cut off, or afterwards. Its client may have been closed before.
async fn release_after_an_expiry(observer: &Caller) {
    let (caller, plan) = (&connect(&observer.plan, 0).await, &observer.plan);
    let guard = caller.expect("acquire", any_mutex(caller)(unique_owner())).await;
    if chance(0.4) {
        guard.note_scoped();
        caller.expect("close", caller.close()).await;
    }
    world::note("a guard that nobody looks at is cut off");
    let (time, began) = (2 * plan.session_timeout + 2 * plan.servers.tick + 2000, world::now());
    cut_off(caller, &[Direction::ToServer, Direction::ToClient], time);
    sleep(if chance(0.5) { time - 2000 } else { time + plan.recovery() }).await;
    let outcome = guard.release().await.map_err(|error| error.code());
    check!(ReleaseReportsAnUnseenLoss, outcome == Err(ErrorCode::LockLost), "{}: {outcome:?}", guard.node());
    sleep((began + time + plan.recovery()).saturating_sub(world::now())).await;
    caller.expect("close", caller.close()).await;
}

/// Closes a client while a request waits for its response for longer than the close does.
async fn close_behind_a_request(observer: &Caller) {
    let caller = &connect(&observer.plan, 0).await;
    let guard = caller.expect("acquire", caller.client.mutex("/closed").acquire()).await;
    cut_off(caller, &[Direction::ToClient], 1500);
    let closing = async {
        sleep(1).await;
        caller.expect("close", caller.close()).await;
    };
    drop(join(caller.client.mutex("/in-flight").acquire(), closing).await);
    sleep(10 * caller.plan.round_trip()).await;
    check!(CloseRequestIsSent, existing(caller, &nodes_of(&guard)) == 0, "{}", guard.node());
    sleep(1500 + caller.plan.recovery()).await;
}
