//! The specification of all locks. At each grant:
//!
//! 1. No guard that conflicts with the new one says that it is held, not even on a paused host.
//! 2. A host that runs has been told of the loss of such a guard.
//! 3. The token is above those of the conflicting guards before it.
//! 4. The guard's node exists.
//! 5. No conflicting call still waits that was in the queue before this one began, unless its session has ended.
//!
//! A guard whose node somebody deletes is excused from all of that. But if the node was deleted before its turn, it is never granted.
//!
//! A guard is lost only for a reason that is true, and a lock is refused only if somebody else has or wants it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};

use zkcoord::{Guard, Loss};
use zkcoord_memory_server::ensemble::{Millis, SessionId};
use zkcoord_world::{self as world, Host};

use super::queues::is_reader;
use crate::caller::Caller;
use crate::outages;
use crate::stored::{Node, Period};

/// The locks that a call asks for.
#[derive(Clone, Debug)]
pub struct Claim {
    pub paths: Vec<&'static str>,
    pub share: Share,
    pub host: Host,
    /// The guards of one owner do not conflict.
    pub owner: u64,
    /// It may be granted without the servers: by a hand-over, because it lingers, or because its owner has it.
    pub may_be_local: bool,
    /// The [order](world::order) at which the call began, which also names it.
    pub began: u64,
    /// The time at which it began.
    pub asked: Millis,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Share {
    Exclusive,
    Read,
    Permits { taken: usize, of: usize },
}

impl Claim {
    pub fn exclusive(caller: &Caller, path: &'static str) -> Claim {
        let order = world::order();
        Claim {
            paths: vec![path],
            share: Share::Exclusive,
            host: caller.host,
            owner: order,
            may_be_local: false,
            began: order,
            asked: world::now(),
        }
    }

    fn meets(&self, other: &Claim) -> bool {
        self.owner != other.owner && self.paths.iter().any(|path| other.paths.contains(path))
    }

    fn conflicts_with(&self, other: &Claim) -> bool {
        self.meets(other)
            && match (self.share, other.share) {
                (Share::Read, Share::Read) => false,
                (Share::Permits { taken, of }, Share::Permits { taken: more, .. }) => taken + more > of,
                _ => true,
            }
    }
}

struct Holder {
    claim: Claim,
    /// Gone when the program has stopped using the lock.
    guard: Weak<Guard>,
    granted: Millis,
    is_told: Arc<AtomicBool>,
}

struct Waiter {
    claim: Claim,
    /// The order at which it was first known to be in the queue, and its session then.
    queued: Option<(u64, SessionId)>,
}

#[derive(Default)]
pub struct Holders {
    holders: Vec<Holder>,
    waiters: BTreeMap<u64, Waiter>,
    /// The calls that ask for a lock, with the times at which they returned.
    calls: BTreeMap<u64, (Claim, Millis)>,
    /// The largest token of a path for readers (true) and for others, with its claim.
    tokens: BTreeMap<(String, bool), (u64, Claim)>,
    /// The nodes that somebody has tried to delete, and those that were deleted before their turn.
    pub excused: BTreeSet<String>,
    pub deleted_early: BTreeSet<String>,
}

impl Holders {
    /// Notes a call that waits without a limit.
    pub fn waits(&mut self, claim: &Claim) {
        self.waiters.insert(claim.began, Waiter { claim: claim.clone(), queued: None });
    }

    pub fn is_queued(&mut self, call: u64, session: SessionId) {
        if let Some(waiter) = self.waiters.get_mut(&call) {
            waiter.queued.get_or_insert((world::order(), session));
        }
    }

    pub fn asks(&mut self, claim: &Claim) {
        self.calls.insert(claim.began, (claim.clone(), Millis::MAX));
    }

    pub fn has_returned(&mut self, claim: &Claim) {
        self.calls.insert(claim.began, (claim.clone(), world::now()));
        self.waiters.remove(&claim.began);
    }

    /// Checks a guard that an acquire has just returned.
    pub fn grant(&mut self, caller: &Caller, claim: Claim, guard: &Arc<Guard>) {
        if !self.deleted_early.is_empty() && guard.is_held() {
            check!(DeletedWaiterQueuesAgain, !self.deleted_early.contains(guard.node()), "{}", guard.node());
        }
        if !guard.is_held() || self.excused.contains(guard.node()) {
            return;
        }

        self.check_exclusion(&claim);
        self.check_tokens(&claim, guard);
        self.check_order(&claim);
        check!(GrantHasANode, !Period::begin(caller).nodes(guard.node()).is_empty(), "{}", guard.node());
        let is_told = Arc::new(AtomicBool::new(false));
        let tell = is_told.clone();
        drop(guard.on_lost(move |loss| {
            world::count("lock: lost");
            world::note(format_args!("[{}] is lost: {loss}", claim.began));
            tell.store(true, Ordering::Relaxed);
        }));
        self.holders.push(Holder { claim, guard: Arc::downgrade(guard), granted: world::now(), is_told });
    }

    /// Checks the state of a guard that was asked for at a time, and is about to be given up.
    pub fn check_loss(&self, caller: &Caller, guard: &Guard, asked: Millis) {
        let (node, Ok(loss), false) = (guard.node(), guard.loss(), caller.is_closing()) else { return };
        let has_lapsed = matches!(loss, Some(Loss::LeaseEnded | Loss::SessionGone));
        let may_lapse = outages::may_end_lease(&caller.plan, caller.host, asked);
        if caller.is_calm_since(asked) {
            check!(NoLossWithoutAFault, !has_lapsed, "{node}: {loss:?}");
        } else if !may_lapse {
            check!(ShortOutageLosesNothing, !has_lapsed, "{node}: {loss:?}");
        }
        if loss == Some(Loss::NodeDeleted) && !may_lapse {
            check!(LostNodeWasDeleted, self.excused.contains(node), "{node}");
        }
    }

    /// Checks that others held or wanted the lock at some time of a call that was refused.
    pub fn check_refusal(&self, claim: &Claim, period: Period) {
        // Calls of one client also wait for each other before they have a node, and for a guard whose node is gone.
        let is_local = |other: &Claim| {
            other.host == claim.host
                && other.began != claim.began
                && other.paths.iter().any(|path| claim.paths.contains(path))
        };
        let has_local_rival =
            self.calls.values().any(|(other, returned)| *returned >= period.from && is_local(other))
                || self.holders.iter().any(|holder| {
                    is_local(&holder.claim)
                        && holder.guard.upgrade().is_some_and(|guard| self.excused.contains(guard.node()))
                });
        let has_rival = |directory: &str| {
            let is_own =
                |node: &Node| node.created.time >= period.from && node.has_held(claim.host.to_string());
            let nodes = period.entries(directory);
            match claim.share {
                Share::Read => !nodes.iter().all(is_reader),
                _ => nodes.len() > 1 || !nodes.iter().all(is_own),
            }
        };
        let is_taken = |path: &&str| match claim.share {
            Share::Permits { taken, of } => {
                has_rival(&format!("{path}/locks"))
                    || period.entries(&format!("{path}/leases")).len() + taken > of
            }
            _ => has_rival(path),
        };
        check!(
            RefusedLockIsTaken,
            has_local_rival || claim.paths.iter().any(is_taken),
            "{claim:?} since {}",
            period.from
        );
    }

    /// Checks 1 and 2.
    fn check_exclusion(&mut self, claim: &Claim) {
        self.holders.retain(|holder| holder.guard.strong_count() > 0 && holder.claim.host.is_alive());
        let mut permits = if let Share::Permits { taken, .. } = claim.share { taken } else { 0 };
        for Holder { claim: other, guard, granted, is_told } in
            self.holders.iter().filter(|holder| holder.claim.meets(claim))
        {
            let Some(guard) = guard.upgrade().filter(|guard| !self.excused.contains(guard.node())) else {
                continue;
            };
            // A client that is closed has released its locks.
            let (is_held, is_lost) =
                other.host.enter(|| (guard.is_held(), matches!(guard.loss(), Ok(Some(_)))));
            if let (true, Share::Permits { taken, .. }) = (is_held, other.share) {
                permits += taken;
            }
            if claim.conflicts_with(other) {
                check!(OneHolder, !is_held, "{claim:?} beside {other:?}");
                if is_lost && other.host.has_run_since(*granted) {
                    check!(
                        LossIsReportedFirst,
                        is_told.load(Ordering::Relaxed),
                        "{claim:?} before {other:?} was told"
                    );
                }
            }
        }
        if let Share::Permits { of, .. } = claim.share {
            check!(PermitsSuffice, permits <= of, "{permits} with {claim:?}");
        }
    }

    /// Check 3.
    fn check_tokens(&mut self, claim: &Claim, guard: &Guard) {
        for (path, token) in guard.tokens().unwrap_or_default() {
            for (largest, other) in
                [true, false].iter().filter_map(|reads| self.tokens.get(&(path.clone(), *reads)))
            {
                let may_be_equal = claim.host == other.host && (claim.may_be_local || other.may_be_local);
                if claim.conflicts_with(other) {
                    check!(
                        TokensGrow,
                        token > *largest || (token == *largest && may_be_equal),
                        "{token} of {claim:?} after {largest} of {other:?}"
                    );
                }
            }
            let largest =
                self.tokens.entry((path, claim.share == Share::Read)).or_insert((token, claim.clone()));
            if token >= largest.0 {
                *largest = (token, claim.clone());
            }
        }
    }

    /// Check 5.
    fn check_order(&self, claim: &Claim) {
        for Waiter { claim: other, queued } in self.waiters.values().filter(|_| !claim.may_be_local) {
            let Some((order, session)) = *queued else { continue };
            if claim.conflicts_with(other)
                && self.excused.is_empty()
                && world::observe(|ensemble| ensemble.tree().has_session(session))
            {
                check!(OrderOfArrival, claim.began < order, "{claim:?} has overtaken {other:?}");
            }
        }
    }
}
