//! The specification of how long a lock's node stays. A *tenure* is the time in which code runs under a guard.
//!
//! 1. While its session lives, a tenure keeps its nodes and no second holder starts. A client never closes that session itself, and
//!    a short outage does not end it.
//! 2. Only the program ends that earlier: by `max_hold`, or by stopping a bare guard (`bare_guards.rs`).
//! 3. Once the code has ended, its nodes go.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use zkcoord::Guard;
use zkcoord_memory_server::ensemble::{Millis, SessionId};
use zkcoord_world::{self as world, sleep};

use crate::caller::Caller;
use crate::outages;
use crate::stored::Period;

#[derive(Default)]
pub struct Tenures(Mutex<BTreeMap<u64, Code>>);

#[derive(Clone)]
struct Code {
    caller: Caller,
    nodes: Vec<String>,
    session: SessionId,
    started: Millis,
    is_bare: bool,
    /// The time from which the program has allowed the nodes to go (rule 2).
    limit: Millis,
}

/// Code counts as running until this is dropped.
pub struct Tenure<'a> {
    tenures: &'a Tenures,
    key: u64,
}

impl Code {
    fn is_protected(&self) -> bool {
        let Code { caller, session, started, .. } = self;
        let may_have_expired = !has_session(*session)
            && !world::client::has_closed(*session)
            && outages::may_end_lease(&caller.plan, caller.host, *started);
        caller.host.is_alive()
            && world::now() < self.limit
            && !(self.is_bare && caller.is_closing())
            && !may_have_expired
    }

    fn shares_a_lock_with(&self, other: &Code) -> bool {
        let lock = |node: &str| node.rsplit_once('/').map(|(directory, _)| directory.to_owned());
        self.nodes.iter().any(|own| other.nodes.iter().any(|node| lock(node) == lock(own)))
    }
}

impl Tenures {
    /// Checks the start of code under an exclusive lock that is held.
    pub fn begin(&self, caller: &Caller, guard: &Guard, is_bare: bool) -> Tenure<'_> {
        let session = Period::since(caller, 0).nodes(guard.node())[0].owner;
        let (nodes, started) = (nodes_of(guard), world::now());
        let code = Code { caller: caller.clone(), nodes, session, started, is_bare, limit: Millis::MAX };
        let (mut running, key) = (self.0.lock(), world::order());
        for other in running.values().filter(|other| other.shares_a_lock_with(&code)) {
            check!(
                NoSecondHolderUnderRunningCode,
                !other.is_protected(),
                "{} beside {:?} on {}",
                guard.node(),
                other.nodes,
                other.caller.host
            );
        }
        running.insert(key, code);
        Tenure { tenures: self, key }
    }
}

impl Tenure<'_> {
    /// Allows the nodes to go after `time`.
    pub fn limit(&self, time: Millis) {
        // A host's clock may be fast.
        let limit = (world::now() + time).saturating_sub(1 + time / 1000);
        self.tenures.0.lock().entry(self.key).and_modify(|code| code.limit = code.limit.min(limit));
    }

    /// Checks that the nodes have stayed until now, and ends the tenure.
    pub fn end(self) {
        let code = self.tenures.0.lock()[&self.key].clone();
        if code.is_protected() {
            let left = existing(&code.caller, &code.nodes);
            check!(RunningCodeKeepsItsNodes, left == code.nodes.len(), "{:?}", code.nodes);
        }
    }
}

impl Drop for Tenure<'_> {
    fn drop(&mut self) {
        self.tenures.0.lock().remove(&self.key);
    }
}

/// Checks rule 3 for the nodes of code that has just ended.
pub async fn check_passed_on(caller: &Caller, nodes: &[String]) {
    check!(LockPassesOnAfterItsCode, soon(caller, || existing(caller, nodes) == 0).await, "{nodes:?}");
}

/// Returns whether a condition holds after a few round trips, or once the host has had time to recover from all faults.
pub async fn soon(caller: &Caller, holds: impl Fn() -> bool) -> bool {
    let (plan, began) = (&caller.plan, world::now());
    sleep(100 + 20 * plan.round_trip()).await;
    // A session that a fault has ended for its client may last for another timeout.
    if caller.is_calm_since(began.saturating_sub(plan.session_timeout)) {
        return holds();
    }
    let is_recovering = || {
        let since = world::now().saturating_sub(plan.recovery());
        since < began || outages::overlap(since, world::now())
    };
    while !holds() && is_recovering() {
        sleep(plan.servers.tick).await;
    }
    holds()
}

pub fn nodes_of(guard: &Guard) -> Vec<String> {
    guard.tokens().expect("no fork").into_iter().map(|(node, _)| node).collect()
}

/// Returns how many of these nodes exist.
pub fn existing(caller: &Caller, nodes: &[String]) -> usize {
    let nodes = nodes.iter().flat_map(|node| Period::begin(caller).nodes(node));
    nodes.filter(|node| node.deleted.is_none()).count()
}

pub fn has_session(session: SessionId) -> bool {
    world::observe(|ensemble| ensemble.tree().has_session(session))
}
