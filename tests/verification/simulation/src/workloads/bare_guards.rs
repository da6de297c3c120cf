//! A close while a bare guard is unreleased, which the workload `owners` stages.
//!
//! 1. The guard of the closer itself, or of a task that has ended, goes at once.
//! 2. Any other keeps its nodes until its release, for the grace period at most. The close waits for that, unless it holds up the
//!    guard's code.
//! 3. A release fails if the grace period has ended before it, and only then.

use futures_util::future::join;
use zkcoord::{ErrorCode, unique_owner, within};
use zkcoord_world::{self as world, sleep};

use super::tenures::{existing, nodes_of};
use crate::caller::Caller;
use crate::program::connect;
use crate::random::one_of;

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
}

pub async fn stage(observer: &Caller) {
    use Acquirer::*;
    let (caller, plan, task) = (connect(&observer.plan, 0).await, &observer.plan, unique_owner());
    let (client, acquirer) = (&caller.client, one_of(&[Closer, Ended, OtherTask, Signalled, Interrupted]));
    let acquire = within([task], || match fastrand::u8(..4) {
        0 => client.mutex(PATH).acquire(),
        1 => client.mutex(PATH).handoff(3).acquire(),
        2 => client.multi_mutex([PATH, "/other"]).acquire(),
        _ => client.semaphore("/slots", 2).acquire(2),
    });
    let guard = caller.expect(format!("acquire for {acquirer:?}"), acquire).await;
    let (nodes, grace, slack) = (nodes_of(&guard), plan.grace_period(), 300 + 20 * plan.round_trip());

    let is_own = !matches!(acquirer, Ended | OtherTask);
    let mut closer = within([if is_own { task } else { unique_owner() }], zkcoord::Closer::current);
    closer.live_ids = (acquirer == Ended).then(Vec::new);
    closer.follows_signal = matches!(acquirer, Signalled | Interrupted);
    closer.blocks_thread = acquirer == Interrupted;
    let (step, began) = (one_of(&[grace / 2, grace - 20, grace + slack]), world::now());
    let close = async |due| {
        client.close_as(closer).await.expect("the faults have ended");
        let took = world::now() - began;
        let latest = due + 50 + 20 * plan.round_trip();
        check!(CloseWaitsOnlyForOtherCode, took <= latest && took + 20 >= due, "{took} of {due} ms");
    };
    let work = async {
        sleep(step).await;
        let (left, outcome) =
            (existing(observer, &nodes), guard.release().await.map_err(|error| error.code()));
        if step < grace {
            check!(BareGuardGetsItsGrace, left == nodes.len(), "{nodes:?} after {step} ms");
        } else {
            check!(BareGuardGoesAfterItsGrace, left == 0, "{nodes:?} after {step} ms");
        }
        let expected = if step < grace { Ok(()) } else { Err(ErrorCode::LockLost) };
        check!(FreedGuardReportsItsLoss, outcome == expected, "{outcome:?} after {step} ms");
    };
    match acquirer {
        Closer | Ended => close(0).await,
        OtherTask | Signalled => _ = join(close(step.min(grace)), work).await,
        Interrupted => {
            close(0).await;
            work.await;
            sleep(slack).await;
        }
    }
    check!(BareGuardGoesAfterItsGrace, existing(observer, &nodes) == 0, "{nodes:?} after the close");
}
