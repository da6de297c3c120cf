//! The specification of all locks. At each grant:
//!
//! 1. No guard that conflicts with the new one says that it is held, not even on a paused host.
//! 2. A host that runs has been told of the loss of such a guard.
//! 3. The token is above those of the conflicting guards before it.
//! 4. The guard's node exists.
//! 5. No conflicting call still waits that was in the queue before this one began, unless its session has ended.
//!
//! A guard whose node somebody deletes is excused from all of that. But if the node was deleted before its turn, it is never granted.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};

use zkcoord::Guard;
use zkcoord_ensemble::{Millis, SessionId};
use zkcoord_world::{self as world, Host};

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
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Share {
    Exclusive,
    Read,
    Permits { taken: usize, of: usize },
}

impl Claim {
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

    pub fn has_returned(&mut self, claim: &Claim) {
        self.waiters.remove(&claim.began);
    }

    /// Checks a guard that an acquire has just returned. `root` is the chroot.
    pub fn grant(&mut self, claim: Claim, guard: &Arc<Guard>, root: &str) {
        if self.deleted_early.contains(guard.node()) && guard.is_held() {
            world::violation("granted on a deleted node", guard.node());
        }
        if !guard.is_held() || self.excused.contains(guard.node()) {
            return;
        }
        world::count("lock: granted");
        self.check_exclusion(&claim);
        self.check_tokens(&claim, guard);
        self.check_order(&claim);
        if !world::ensemble(|ensemble| {
            ensemble.tree().nodes().contains_key(&format!("{root}{}", guard.node()))
        }) {
            world::violation("granted on a deleted node", guard.node());
        }
        let is_told = Arc::new(AtomicBool::new(false));
        let tell = is_told.clone();
        drop(guard.on_lost(move |loss| {
            world::count("lock: lost");
            world::note(format_args!("[{}] is lost: {loss}", claim.began));
            tell.store(true, Ordering::Relaxed);
        }));
        self.holders.push(Holder { claim, guard: Arc::downgrade(guard), granted: world::now(), is_told });
    }

    /// Returns whether a writer with a larger token has been granted the lock.
    pub fn is_superseded(&self, path: &str, token: u64) -> bool {
        self.tokens.get(&(path.to_owned(), false)).is_some_and(|(largest, _)| *largest > token)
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
            if is_held && claim.conflicts_with(other) {
                world::violation("two holders", format_args!("{claim:?} beside {other:?}"));
            } else if is_lost
                && claim.conflicts_with(other)
                && other.host.has_run_since(*granted)
                && !is_told.load(Ordering::Relaxed)
            {
                world::violation("loss reported late", format_args!("{claim:?} before {other:?} was told"));
            }
        }
        if matches!(claim.share, Share::Permits { of, .. } if permits > of) {
            world::violation("too many permits", format_args!("{permits} with {claim:?}"));
        }
    }

    /// Check 3.
    fn check_tokens(&mut self, claim: &Claim, guard: &Guard) {
        for (path, token) in guard.tokens().unwrap_or_default() {
            for (largest, other) in
                [true, false].iter().filter_map(|reads| self.tokens.get(&(path.clone(), *reads)))
            {
                let may_be_equal = claim.host == other.host && (claim.may_be_local || other.may_be_local);
                if claim.conflicts_with(other) && (token < *largest || (token == *largest && !may_be_equal)) {
                    world::violation(
                        "token",
                        format_args!("{token} of {claim:?} after {largest} of {other:?}"),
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
            let Some((_, session)) = queued.filter(|(order, _)| *order < claim.began) else { continue };
            if claim.conflicts_with(other)
                && self.excused.is_empty()
                && world::ensemble(|ensemble| ensemble.tree().has_session(session))
            {
                world::violation("order of arrival", format_args!("{claim:?} has overtaken {other:?}"));
            }
        }
    }
}
