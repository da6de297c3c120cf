//! Guards that outlast an outage, which the workload `overruns` stages. Random faults rarely end a lease and spare its session, or end
//! a session while nobody looks at its guard.

use zkcoord::{ErrorCode, Guard, Op, unique_owner};
use zkcoord_memory_server::ensemble::Fault;
use zkcoord_world::network::{self, Direction};
use zkcoord_world::{self as world, sleep};

use super::connections::at_servers;
use super::tenures::{existing, nodes_of};
use crate::caller::{Caller, Patience};
use crate::outages;
use crate::random::chance;

const PATH: &str = "/lost";

pub async fn stage(caller: &Caller) {
    // Shorter sessions leave no time for the servers' election.
    if caller.plan.session_timeout >= 10_000 {
        ask_again_after_a_restart(caller).await;
    }
    release_after_an_expiry(caller).await;
}

/// Returns a function that acquires one kind of mutex for a task.
fn any_mutex(caller: &Caller) -> impl Fn(u64) -> Op<Guard> {
    let (client, kind) = (&caller.client, fastrand::u8(..5));
    move |task| match kind {
        0 => client.mutex(PATH).asked_by(task).acquire(),
        1 => client.mutex(PATH).owned_by(task).acquire(),
        2 => client.mutex(PATH).handoff(3).asked_by(task).acquire(),
        3 => client.reentrant_mutex(PATH).owned_by(task).acquire(),
        _ => client.multi_mutex([PATH, "/other"]).asked_by(task).acquire(),
    }
}

async fn ask_again_after_a_restart(caller: &Caller) {
    let (acquire, task, timeout) = (any_mutex(caller), unique_owner(), caller.plan.session_timeout);
    let (guard, is_block) = (caller.expect("acquire", acquire(task)).await, chance(0.4));
    if is_block {
        guard.start_block(unique_owner(), task).expect("the client is open");
    }
    world::note("the servers restart under a guard");
    at_servers(caller, Fault::Kill);
    sleep(timeout).await;
    assert!(!guard.is_held());
    at_servers(caller, Fault::Start);
    sleep(timeout).await;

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

async fn release_after_an_expiry(caller: &Caller) {
    let (guard, plan) = (caller.expect("acquire", any_mutex(caller)(unique_owner())).await, &caller.plan);
    world::note("a guard that nobody looks at is cut off");
    let time = 2 * plan.session_timeout + 2 * plan.servers.tick;
    outages::record(crate::faults::Kind::StallConnections, caller.host, time);
    for direction in [Direction::ToServer, Direction::ToClient] {
        (0..plan.servers.servers).for_each(|server| network::stall(caller.host, server, direction, time));
    }
    sleep(time + plan.recovery()).await;
    let outcome = guard.release().await.map_err(|error| error.code());
    check!(ReleaseReportsAnUnseenLoss, outcome == Err(ErrorCode::LockLost), "{}: {outcome:?}", guard.node());
}
