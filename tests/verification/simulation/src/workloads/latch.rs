//! An election that is used as a latch, which the workload `untold` stages. Random faults rarely lead to a retained leader.

use zkcoord::{OnError, WorkOutcome, unique_owner};
use zkcoord_memory_server::ensemble::Fault;
use zkcoord_world::network::{self, Direction};
use zkcoord_world::{self as world, Host, sleep};

use super::connections::at_servers;
use crate::caller::Caller;
use crate::program;

const PATH: &str = "/latch";

/// Takes a leader whose function never looks at its guard through a restart, and then cuts it off until a rival leads.
pub async fn stage(caller: &Caller) {
    let (plan, timeout) = (caller.plan.clone(), caller.plan.session_timeout);
    let election = caller.client.election(PATH);
    let run_loop = election.run_loop(OnError::Stop).expect("the path is valid");
    let (work, _guard) = run_loop.next().await.ok().flatten().expect("the only candidate leads");
    assert!(work.start(unique_owner()));

    world::note("the servers restart under a latch");
    at_servers(caller, Fault::Kill);
    sleep(timeout).await;
    let _loses_the_guard = election.is_leader();
    at_servers(caller, Fault::Start);
    sleep(timeout).await;
    check!(LatchLeadsAgain, election.is_leader(), "after a restart");

    world::note("the latch is cut off");
    for direction in [Direction::ToServer, Direction::ToClient] {
        (0..plan.servers.servers)
            .for_each(|server| network::stall(caller.host, server, direction, 2 * timeout));
    }
    let rival = Host::start().spawn(async move {
        let client = program::connect(&plan, 0).await.client;
        drop(client.election(PATH).campaign().await.expect("the leader's session expires"));
        drop(client.close().await);
    });
    drop(rival.await);
    check!(LeaderHadNoSuccessor, !election.is_leader(), "after its session has expired");
    run_loop.leave();
    work.complete(WorkOutcome::Returned);
    sleep(2 * timeout).await;
}
