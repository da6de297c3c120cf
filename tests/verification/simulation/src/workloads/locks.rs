//! The calls of all locks and of elections. `holders.rs` checks the grants.

use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use zkcoord::{AcquireOptions, ErrorCode, Guard, Loss, Op, Scheme};
use zkcoord_ensemble::{Millis, Request, Write};
use zkcoord_world as world;

use super::Workload;
use super::holders::{Claim, Holders, Share};
use crate::caller::{Caller, Patience};
use crate::plan::Plan;
use crate::random::{chance, one_of, up_to};

const PATHS: [&str; 3] = ["/locks/a", "/locks/b", "/other/deep/c"];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Recipe {
    Mutex,
    Reentrant,
    ReadWrite,
    Semaphore,
    Several,
    Election,
}

pub struct Locks {
    recipe: Recipe,
    paths: &'static [&'static str],
    scheme: Scheme,
    permits: usize,
    /// The chance of each option in a call. Most runs have none, because options take a call off the fastest paths.
    options: f64,
    /// The chance that a mutex has `handoff` or `linger`.
    local: f64,
    /// The chance that a holder deletes the node of a waiter, as an operator might.
    deletes: f64,
    longest_hold: Millis,
    root: &'static str,
    holders: Arc<Mutex<Holders>>,
}

/// The two ways to ask for a lock.
struct Calls {
    acquire: Op<Guard>,
    try_acquire: Op<Option<Guard>>,
}

/// Returns the [`Calls`] of any lock.
macro_rules! calls {
    ($lock:expr $(, $permits:expr)?) => {{
        let lock = $lock;
        Calls { acquire: lock.acquire($($permits)?), try_acquire: lock.try_acquire($($permits)?) }
    }};
}

impl Workload for Locks {
    fn step<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, ()> {
        let (path, owner) = (one_of(self.paths), world::order());
        let claim = Claim {
            paths: vec![path],
            share: Share::Exclusive,
            host: caller.host,
            owner,
            may_be_local: false,
            began: 0,
        };
        match self.recipe {
            _ if chance(0.03) => self.inspect(caller, path).boxed(),
            Recipe::Mutex => self.mutex(caller, claim).boxed(),
            Recipe::Reentrant if chance(0.3) => self.mutex(caller, claim).boxed(),
            Recipe::Reentrant | Recipe::ReadWrite => self.nested(caller, claim).boxed(),
            Recipe::Semaphore => self.semaphore(caller, claim).boxed(),
            Recipe::Several if chance(0.3) => self.mutex(caller, claim).boxed(),
            Recipe::Several => self.several(caller, claim).boxed(),
            Recipe::Election => self.election(caller, claim).boxed(),
        }
    }

    fn finish<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            for path in self.paths {
                let acquire = match self.recipe {
                    Recipe::Semaphore => caller.client.semaphore(path, self.permits).acquire(self.permits),
                    Recipe::ReadWrite => caller.client.rw_lock(path).write().acquire(),
                    _ => caller.client.mutex(path).acquire(),
                };
                let guard = caller.expect(format!("acquire {path}"), acquire).await;
                caller.expect("release", guard.release()).await;
            }
        })
    }
}

impl Locks {
    pub fn new(recipe: Recipe, plan: &Plan) -> Locks {
        Locks {
            recipe,
            paths: &PATHS[..if recipe == Recipe::Several { 3 } else { one_of(&[1, 1, 2, 3]) }],
            scheme: one_of(&[Scheme::Curator, Scheme::Curator, Scheme::Kazoo]),
            permits: fastrand::usize(1..=4),
            options: one_of(&[0.0, 0.0, 0.1, 0.5]),
            local: one_of(&[0.0, 0.0, 0.3, 1.0]),
            deletes: if recipe == Recipe::Mutex && !plan.has_acl { one_of(&[0.0, 0.0, 0.1]) } else { 0.0 },
            longest_hold: one_of(&[plan.pause, plan.pause, 2 * plan.session_timeout]),
            root: plan.root(),
            holders: Arc::default(),
        }
    }

    async fn mutex(&self, caller: &Caller, mut claim: Claim) {
        let (handoff, linger) =
            if chance(self.local) { one_of(&[(3, 0), (0, up_to(3000)), (1, up_to(3000))]) } else { (0, 0) };
        claim.may_be_local = handoff > 0 || linger > 0;
        let mutex = caller.client.mutex(claim.paths[0]).scheme(self.scheme).handoff(handoff);
        let calls = calls!(mutex.linger(Duration::from_millis(linger)));
        let what = format!("mutex with handoff {handoff}, linger {linger}");
        if let Some(guard) = self.acquire(caller, &what, &claim, calls).await {
            if chance(self.deletes) {
                self.delete_a_waiter(caller, claim.paths[0], &guard).await;
            }
            self.hold(caller, &claim, guard).await;
        }
    }

    /// Lets one owner acquire and release a reentrant mutex or a read/write lock several times, in any order.
    async fn nested(&self, caller: &Caller, mut claim: Claim) {
        let (client, path, mut guards) = (&caller.client, claim.paths[0], Vec::new());
        for _ in 0..one_of(&[1, 1, 2, 4]) {
            let rw_lock = client.rw_lock(path).scheme(self.scheme).owned_by(claim.owner);
            let (share, calls) = match self.recipe {
                Recipe::Reentrant => (
                    Share::Exclusive,
                    calls!(client.reentrant_mutex(path).scheme(self.scheme).owned_by(claim.owner)),
                ),
                _ if chance(0.5) => (Share::Exclusive, calls!(rw_lock.write())),
                _ => (Share::Read, calls!(rw_lock.read())),
            };
            claim.share = share;
            guards.extend(
                self.acquire(caller, "owned lock", &claim, calls).await.map(|guard| (claim.clone(), guard)),
            );
            claim.may_be_local = true;
            if chance(0.3) && !guards.is_empty() {
                let (claim, guard) = guards.swap_remove(fastrand::usize(..guards.len()));
                self.hold(caller, &claim, guard).await;
            }
        }
        for (claim, guard) in guards {
            self.hold(caller, &claim, guard).await;
        }
    }

    async fn semaphore(&self, caller: &Caller, mut claim: Claim) {
        let taken = if chance(0.6) { 1 } else { fastrand::usize(1..=self.permits) };
        claim.share = Share::Permits { taken, of: self.permits };
        let calls = calls!(caller.client.semaphore(claim.paths[0], self.permits), taken);
        if let Some(guard) = self.acquire(caller, "semaphore", &claim, calls).await {
            self.hold(caller, &claim, guard).await;
        }
    }

    async fn several(&self, caller: &Caller, mut claim: Claim) {
        claim.paths = self.paths.to_vec();
        fastrand::shuffle(&mut claim.paths);
        claim.paths.truncate(fastrand::usize(1..=3));
        let calls = calls!(caller.client.multi_mutex(&claim.paths).scheme(self.scheme));
        if let Some(guard) = self.acquire(caller, "multi-mutex", &claim, calls).await {
            self.hold(caller, &claim, guard).await;
        }
    }

    async fn election(&self, caller: &Caller, claim: Claim) {
        let election = caller.client.election(claim.paths[0]).scheme(self.scheme);
        let _following =
            chance(0.3).then(|| election.on_change(|_leader| world::count("election: change reported")));
        let try_acquire = caller.client.mutex(claim.paths[0]).scheme(self.scheme).try_acquire();
        let calls = Calls { acquire: election.campaign(), try_acquire };
        let Some(guard) = self.acquire(caller, "election", &claim, calls).await else { return };
        if chance(0.3) {
            world::sleep(up_to(self.longest_hold)).await;
            world::note("resigns");
            if election.resign() && election.is_leader() {
                world::violation("two holders", "a leader that has resigned still leads");
            }
        }
        self.hold(caller, &claim, guard).await;
    }

    async fn inspect(&self, caller: &Caller, path: &str) {
        let client = &caller.client;
        let queue = match self.recipe {
            Recipe::Election => return drop(caller.call("leader", client.election(path).leader()).await),
            Recipe::Semaphore => client.semaphore(path, self.permits).inspect(),
            _ => client.mutex(path).inspect(),
        };
        let Some(Ok(queue)) = caller.call(format!("inspect {path}"), queue).await else { return };
        if let Some(contender) = queue.contenders.first().filter(|_| chance(self.options)) {
            caller.call("request_revoke", client.request_revoke(&contender.node)).await;
        }
    }

    async fn acquire(&self, caller: &Caller, what: &str, claim: &Claim, calls: Calls) -> Option<Arc<Guard>> {
        let (claim, patience) = (Claim { began: world::order(), ..claim.clone() }, Patience::random());
        let what = format!("{what} {:?} {:?} [{}]", claim.paths, claim.share, claim.began);
        let is_try = chance(0.15);
        let outcome = if is_try {
            caller.call_with(format!("try {what}"), calls.try_acquire, patience).await
        } else {
            let options = self.options(caller, &claim, patience);
            let what = format!("acquire {what} {options:?}");
            caller
                .call_with(what, calls.acquire.options(options), patience)
                .await
                .map(|outcome| outcome.map(Some))
        };
        self.holders.lock().has_returned(&claim);
        match outcome? {
            Ok(guard) => {
                let guard = Arc::new(guard?);
                self.holders.lock().grant(claim, &guard, self.root);
                return Some(guard);
            }
            Err(error) => {
                let is_try = is_try || patience == Patience::Timeout(0);
                let is_expected = match error.code() {
                    ErrorCode::Timeout => {
                        is_try || self.options > 0.0 || matches!(patience, Patience::Timeout(_))
                    }
                    ErrorCode::ConnectionLost => is_try,
                    ErrorCode::Closed => caller.plan.lifetime.is_some(),
                    ErrorCode::WouldDeadlock => self.recipe == Recipe::ReadWrite && claim.may_be_local,
                    _ => false,
                };
                if !is_expected {
                    world::violation("wrong error", format_args!("{what}: {:?} {error}", error.code()));
                }
            }
        }
        None
    }

    fn options(&self, caller: &Caller, claim: &Claim, patience: Patience) -> AcquireOptions {
        let options = AcquireOptions::new()
            .max_hold(chance(self.options).then(|| Duration::from_millis(up_to(self.longest_hold))));
        if chance(self.options / 2.0) {
            return options.max_waiters(fastrand::usize(..3));
        } else if !chance(self.options) {
            return options;
        }
        if patience == Patience::Unlimited && !claim.may_be_local && claim.paths.len() == 1 {
            self.holders.lock().waits(claim);
        }
        let (holders, call, client) = (self.holders.clone(), claim.began, caller.client.clone());
        options.on_queued(move |_position| {
            drop(client.session_id().map(|session| holders.lock().is_queued(call, session)))
        })
    }

    /// Works under a guard, and gives it up in one of the possible ways.
    async fn hold(&self, caller: &Caller, claim: &Claim, guard: Arc<Guard>) {
        if chance(0.9) {
            world::sleep(up_to(self.longest_hold)).await;
        }
        if chance(0.1) && claim.share == Share::Exclusive && claim.paths.len() == 1 {
            let is_superseded = self.holders.lock().is_superseded(claim.paths[0], guard.token());
            let written =
                caller.call("guarded write", guard.create(format!("/written-{}", world::order()), "")).await;
            if is_superseded && matches!(written, Some(Ok(()))) {
                world::violation("guarded write of a former holder", guard.node());
            }
        }
        // A program that ends may close its client under its own guards.
        let is_calm = caller.plan.faults.is_empty() && caller.plan.lifetime.is_none() && self.deletes == 0.0;
        match guard.loss() {
            Ok(Some(loss @ (Loss::LeaseEnded | Loss::SessionGone | Loss::NodeDeleted))) if is_calm => {
                world::violation("lost without a fault", format_args!("{}: {loss}", guard.node()));
            }
            _ => world::note(format_args!("gives up {}", guard.node())),
        }
        let guard = Arc::into_inner(guard).expect("the specification keeps no guard");
        if chance(0.6) {
            caller.call("release", guard.release()).await;
        }
    }

    /// Deletes a node behind that of `guard`, through a session of its own.
    async fn delete_a_waiter(&self, caller: &Caller, path: &str, guard: &Guard) {
        let prefix = format!("{}{path}/", self.root);
        let behind: Vec<String> = world::ensemble(|ensemble| {
            let nodes = ensemble.tree().nodes().iter();
            let behind = nodes
                .filter(|(path, node)| path.starts_with(&prefix) && node.stat.czxid as u64 > guard.token());
            behind.map(|(path, _)| path.clone()).collect()
        });
        let Some(path) = fastrand::choice(behind) else { return };
        let node = path[self.root.len()..].to_owned();
        let (server, timeout) = (fastrand::usize(..caller.plan.servers.servers), Duration::from_secs(4));
        let Ok((client, work)) = world::client::connect(server, None, timeout, timeout / 4, None).await
        else {
            return;
        };
        caller.host.spawn(work);
        world::note(format_args!("deletes {node}"));
        self.holders.lock().excused.insert(node.clone());
        let deleted = client.request(Request::Write(Write::Delete { path, version: None })).await;
        let mut holders = self.holders.lock();
        if deleted.is_ok() && guard.is_held() && !holders.excused.contains(guard.node()) {
            world::count("lock: node of a waiter deleted");
            holders.deleted_early.insert(node);
        }
    }
}
