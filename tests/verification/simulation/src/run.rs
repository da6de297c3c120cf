//! One run, which its seed decides.
//!
//! 1. Hosts work while faults happen. A host that ends or is killed is replaced.
//! 2. The faults end. Every call must come back, and the services that lived through the faults must recover.
//! 3. The clients stay connected and idle. They must leave no ephemeral node and no watch on the servers, and no write may have got
//!    the response to another.
//! 4. The clients are closed. They must leave no task.
//! 5. A new host makes the last checks of the workload.

use std::cell::RefCell;
use std::panic;
use std::sync::{Arc, Once};
use std::time::Duration;

use futures_util::future::{join, join_all};
use parking_lot::Mutex;
use tokio::time::timeout;
use zkcoord_memory_server::ensemble::{Ensemble, Millis};
use zkcoord_world::{self as world, Detail, History, Host, Violation};

use crate::caller::Caller;
use crate::plan::Plan;
use crate::random::{one_of, up_to};
use crate::workloads::{Choice, Workload, counter_queues, crowds, nested, year};
use crate::{faults, program};

/// The time after the work within which a run must end.
const PATIENCE: Millis = 3_600_000;

pub struct Report {
    pub workload: &'static str,
    pub history: History,
    pub simulated: Millis,
}

thread_local! {
    static PANIC: RefCell<Option<String>> = const { RefCell::new(None) };
}

/// Runs a seed with one of the workloads.
pub fn run(seed: u64, workloads: &[Choice], detail: Detail) -> Report {
    static HOOK: Once = Once::new();
    // The core and tokio catch panics, so the hook has to report them.
    HOOK.call_once(|| {
        let print = panic::take_hook();
        panic::set_hook(Box::new(move |info| {
            PANIC.with_borrow_mut(|first| _ = first.get_or_insert(info.to_string()));
            print(info);
        }));
    });
    world::on_virtual_time(seed, async || run_here(seed, workloads, detail).await)
}

async fn run_here(seed: u64, workloads: &[Choice], detail: Detail) -> Report {
    // Drawn apart from the rest, so that a seed keeps its run when workloads are added.
    let (name, make) = one_of(workloads);
    fastrand::seed(seed.rotate_left(32) ^ 0x5eed);
    let plan = match name {
        year::NAME => year::plan(),
        nested::NAME => nested::plan(),
        crowds::RATE_LIMITER | crowds::PAID_API => crowds::plan(),
        counter_queues::COUNTER | counter_queues::WINDOW_COUNTER => counter_queues::plan(),
        _ => Plan::random(),
    };
    world::begin(plan.latency, Ensemble::with_journal(plan.servers.clone()), detail);
    world::connection_limit::share_address();
    world::note(format_args!("{name}: {plan:?}"));
    if let Some(policy) = plan.balancer {
        world::balancer::rotate(policy, 0..plan.servers.servers);
    }
    let workload = make(&plan);
    // A workload itself sleeps for up to four pauses at a time: in its last steps, and while it waits for the recovery.
    let end = plan.duration + 12 * plan.pause + PATIENCE;
    tokio::select! {
        () = phases(&plan, workload) => {}
        () = world::sleep(end) => world::violation("progress", "a call has not come back"),
        () = violated(&plan) => {}
    }
    let (simulated, mut history) = (world::now(), world::take_history());
    history.violation = PANIC.take().map(|text| Violation { kind: "panic", text }).or(history.violation);
    Report { workload: name, history, simulated }
}

async fn violated(plan: &Plan) {
    while !world::has_violation() {
        world::sleep(plan.servers.tick.max(5000)).await;
    }
}

async fn phases(plan: &Plan, workload: Arc<dyn Workload>) {
    let hosts = Arc::new(Mutex::new((0..plan.hosts).map(|_| Host::start()).collect::<Vec<_>>()));
    let places = (0..plan.hosts).map(|place| keep_running(plan, &workload, &hosts, place));
    let (callers, ()) = join(join_all(places), faults::inject(plan, &hosts)).await;
    let callers: Vec<Caller> =
        callers.into_iter().flatten().filter(|caller| caller.host.is_alive()).collect();

    world::note("all calls are back, and the faults have ended");
    world::sleep(plan.recovery()).await;
    if callers.iter().any(|caller| workload.serve(caller).is_some()) {
        workload.check_recovery().await;
        join_all(callers.iter().map(Caller::retire)).await;
        // They leave in the background.
        world::sleep(10_000).await;
    }
    world::sleep(workload.settling_time()).await;
    check_servers(plan);

    let hosts: Vec<Host> = callers.iter().map(|caller| caller.host).collect();
    join_all(callers.into_iter().map(|caller| caller.host.spawn(close(caller)))).await;
    // Periodic tasks notice the close at their next turn.
    world::sleep(8 * plan.session_timeout).await;
    for host in hosts {
        check!(NoTaskIsLeft, host.tasks() == 0, "{host} has {} after its close", host.tasks());
    }

    let plan = plan.clone();
    let last = async move {
        let caller = program::connect(&plan, workload.grace()).await;
        workload.finish(&caller).await;
        close(caller).await;
    };
    drop(Host::start().spawn(last).await);
}

/// Runs one program after another in a place of the fleet (step 1). Returns the last one's client.
async fn keep_running(
    plan: &Plan,
    workload: &Arc<dyn Workload>,
    hosts: &Mutex<Vec<Host>>,
    place: usize,
) -> Option<Caller> {
    loop {
        let host = hosts.lock()[place];
        let end = plan.lifetime.map_or(plan.duration, |longest| {
            plan.duration.min(world::now() + up_to(longest).max(longest / 20))
        });
        let mut work = host.spawn(program::work(plan.clone(), workload.clone(), end));
        while host.is_alive() {
            match timeout(Duration::from_millis(plan.fault_interval), &mut work).await {
                Ok(Ok(Some(caller))) => return Some(caller),
                Ok(_) => break,
                Err(_still_works) => {}
            }
        }
        world::sleep(up_to(plan.pause)).await;
        if world::now() >= plan.duration {
            return None;
        }
        hosts.lock()[place] = Host::start();
    }
}

async fn close(caller: Caller) {
    caller.expect("close", caller.client.close()).await;
}

/// Step 3.
fn check_servers(plan: &Plan) {
    let (node, watch) = world::ensemble(|ensemble| {
        let node = ensemble.tree().nodes().iter().find(|(_, node)| node.stat.owner != 0);
        (
            node.map(|(path, node)| format!("{path} of {:?}", node.data)),
            ensemble.watches().first().map(ToString::to_string),
        )
    });
    check!(NoNodeIsLeft, node.is_none(), "{node:?}");
    // The servers never delete a container that has had no child.
    let unused = world::observe(|ensemble| {
        let mut nodes = ensemble.tree().nodes().iter();
        nodes.find(|(_, node)| node.is_container && node.stat.cversion == 0).map(|(path, _)| path.clone())
    });
    check!(NoDirectoryIsLeft, unused.is_none(), "{unused:?}");
    // zookeeper-client does not repeat the removal of a watch that a server has throttled.
    if !plan.faults.contains(&faults::Kind::Throttle) {
        check!(NoWatchIsLeft, watch.is_none(), "{watch:?}");
    }
    let request = world::ensemble(|ensemble| ensemble.misanswered());
    let request = request.filter(|(connection, xid)| world::network::was_answered(*connection, *xid));
    check!(WriteGetsItsOwnResponse, request.is_none(), "connection and request {request:?}");
}
