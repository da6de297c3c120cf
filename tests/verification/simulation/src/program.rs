//! The program of one host: it connects, lets its tasks take steps of the workload, and ends in one of the ways in which programs do.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{OptionFuture, join_all};
use zkcoord::{Acl, Client, SweepOptions};
use zkcoord_memory_server::ensemble::Millis;
use zkcoord_world::{self as world, Host, balancer};

use crate::caller::Caller;
use crate::plan::Plan;
use crate::random::{chance, up_to};
use crate::workloads::Workload;
use crate::workloads::span::{Moment, Span, value};

/// The time by which a few timers in succession may be late.
const TIMER_STEPS: Millis = 5;

/// Connects the current host, however long that takes.
pub async fn connect(plan: &Plan, grace: Millis) -> Caller {
    let (host, began) = (Host::current(), Moment::now());
    let ports =
        if plan.balancer.is_some() { balancer::PORT..=balancer::PORT } else { 1..=plan.servers.servers };
    let servers: Vec<_> = ports.map(|port| format!("127.0.0.1:{port}")).collect();
    let hosts = servers.join(",") + plan.root();
    let builder = Client::builder(hosts).identity(host.to_string());
    let builder = builder.session_timeout(Duration::from_millis(plan.session_timeout));
    let grace_period = plan.chosen_grace_period().map(Duration::from_millis);
    let builder = grace_period.into_iter().fold(builder, zkcoord::ClientBuilder::grace_period);
    let builder = if plan.has_acl { builder.auth("digest", "app:secret").acl(Acl::Creator) } else { builder };
    loop {
        match builder.clone().connect().await {
            Ok(client) => {
                return Caller {
                    client,
                    host,
                    plan: plan.clone(),
                    grace: grace + TIMER_STEPS,
                    closed: Arc::default(),
                    connected: Span::since(began),
                    own_timeout: None,
                    marks: None,
                    loses_records: false,
                    service: Arc::default(),
                    grants: Arc::default(),
                };
            }
            Err(error) => world::note(format_args!("cannot connect: {error}")),
        }
        world::sleep(100).await;
    }
}

/// Works until the time `end`. A program that ends with the run returns its client, which is still connected.
pub async fn work(plan: Plan, workload: Arc<dyn Workload>, end: Millis) -> Option<Caller> {
    let caller = connect(&plan, workload.grace()).await;
    if workload.serve(&caller).is_some() {
        let (caller, workload, running) = (caller.clone(), workload.clone(), caller.service.subscribe());
        caller.host.spawn(async move {
            OptionFuture::from(workload.serve(&caller)).await;
            drop(running);
        });
    }
    let tasks = (0..plan.tasks).map(|_| caller.host.spawn(take_steps(caller.clone(), workload.clone(), end)));
    let tasks = join_all(tasks.collect::<Vec<_>>());
    if end >= plan.duration {
        tasks.await;
        return Some(caller);
    }
    if chance(0.3) {
        world::sleep(end.saturating_sub(world::now())).await;
        world::note("closes its client while its tasks work");
        drop(caller.close().await);
    }
    tasks.await;
    caller.retire().await;
    world::note("ends");
    if chance(0.7) {
        drop(caller.client.close().await);
    }
    None
}

async fn take_steps(caller: Caller, workload: Arc<dyn Workload>, end: Millis) {
    loop {
        if caller.plan.has_sweeps && chance(0.1) {
            let options = SweepOptions::new().empty_directories(chance(0.5));
            value(caller.call("sweep", caller.client.sweep("/", options)).await, &[]);
        }
        workload.step(&caller).await;
        // Tasks that wake in the same millisecond share requests, which takes other paths through the core.
        let (now, pause) = (world::now(), up_to(caller.plan.pause));
        let next = if chance(0.3) { (now + pause).next_multiple_of(50) } else { now + pause };
        if next >= end {
            return;
        }
        world::sleep(next - now).await;
    }
}
