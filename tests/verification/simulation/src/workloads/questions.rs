//! `zkcoord why` asks holders while they work under faults. All checks of the locks apply, so a question may change no grant, and
//! leave no node.

use futures_util::future::BoxFuture;
use zkcoord_world::{self as world, sleep};

use super::Workload;
use super::locks::{Locks, Recipe};
use crate::caller::{Caller, Patience};
use crate::plan::Plan;
use crate::random::{chance, one_of, up_to};

pub struct Questions(Locks);

impl Questions {
    pub fn new(plan: &Plan) -> Questions {
        let recipe = one_of(&[Recipe::Mutex, Recipe::ReadWrite, Recipe::Semaphore, Recipe::Several]);
        Questions(Locks::new(recipe, plan))
    }
}

impl Workload for Questions {
    fn step<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, ()> {
        if chance(0.3) { Box::pin(ask_anyone(caller)) } else { self.0.step(caller) }
    }

    fn settling_time(&self) -> u64 {
        self.0.settling_time()
    }

    fn finish<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            self.0.finish(caller).await;
            let guard = caller.expect("acquire", caller.client.mutex("/asked").acquire()).await;
            let answer = caller.expect("ask", caller.client.ask_holder(guard.node())).await;
            let text = String::from_utf8_lossy(answer.as_deref().unwrap_or_default());
            check!(
                HolderAnswers,
                text.starts_with("zkcoord-why 1\nhold\theld\t") && guard.is_held(),
                "{text}"
            );
            caller.expect("release", guard.release()).await;
        })
    }
}

/// Asks about any contender's node, since a holder may have become a waiter's predecessor, or may be gone, before the question arrives.
async fn ask_anyone(caller: &Caller) {
    let node = world::observe(|ensemble| {
        let nodes = ensemble
            .tree()
            .nodes()
            .iter()
            .filter(|(path, node)| node.stat.owner != 0 && path.contains("/_c_"));
        // The command never asks a semaphore's gate, whose version has a meaning.
        let nodes: Vec<_> =
            nodes.map(|(path, _)| path.clone()).filter(|path| !is_at_gate(ensemble, path)).collect();
        fastrand::choice(nodes)
    });
    let Some(node) = node else { return sleep(100).await };
    let node = &node[caller.plan.root().len()..];
    let patience = if chance(0.8) { Patience::Timeout(2000) } else { Patience::Drops(up_to(100)) };
    caller.call_with(format!("ask {node}"), caller.client.ask_holder(node), patience).await;
}

fn is_at_gate(ensemble: &zkcoord_memory_server::ensemble::Ensemble, node: &str) -> bool {
    let semaphore = node.rsplit_once("/locks/").map(|(semaphore, _)| format!("{semaphore}/leases"));
    semaphore.is_some_and(|leases| ensemble.tree().nodes().contains_key(&leases))
}
