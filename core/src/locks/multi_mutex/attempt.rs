//! Acquiring the locks of a multi-mutex:
//!
//! 1. The paths are sorted. All clients wait for them in that order, and never keep a place at a later path while they wait at an
//!    earlier one. So there is no circular wait, even with nested mutexes or Curator's multi-lock in the same order.
//! 2. Queue for many paths at once (`round.rs`), all under one deadline. Free locks then take a single round trip.
//! 3. If one of them has to be waited for, leave the queues of the later paths at once, and release those of them that were free.
//! 4. Go on at step 2 with the remaining paths. A round has at most [`GROWTH`] times as many as the previous one has acquired, so
//!    the wasted requests stay in proportion. If the client's last multi-mutex met a contender, the first round has only one path:
//!    the nodes that step 3 deletes would delay the holder of that path.
//! 5. The locks acquired so far are provisional: they are not lost when the lease ends, because no work depends on them yet. The
//!    last lock is granted only under a valid lease, and that lease covers the earlier locks too.
//! 6. If a lock cannot be acquired, release the others. If one was lost meanwhile, release all of them and go on at step 2.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use super::PathList;
use super::round::Round;
use crate::context::{Context, PerClient};
use crate::error::Result;
use crate::locks::acquire::Attempt;
use crate::locks::guard::Guard;
use crate::locks::owned_attempt::OwnedLockAttempt;
use crate::locks::owner::{
    self,
    role::{Requester, Role},
};
use crate::locks::queue::is_connected;
use crate::locks::queue::node_name::Scheme;
use crate::locks::wait_reason::WaitReason;
use crate::op::{CallOptions, Retry};
use crate::path::ZnodePath;

/// The most paths in one round. It bounds the time for which a round keeps the client's worker busy.
const MAX_ROUND: usize = 4096;

/// The factor by which rounds grow (step 4).
const GROWTH: usize = 8;

/// Whether a client's last multi-mutex met a contender (step 4).
#[derive(Debug, Default)]
struct Contention(AtomicBool);

impl PerClient for Contention {
    fn for_client(_: &Context) -> Contention {
        Contention::default()
    }
}

/// The locks that a call asks for, and its settings.
pub(super) struct Request {
    pub(super) context: Arc<Context>,
    pub(super) paths: Vec<ZnodePath>,
    pub(super) scheme: Option<Scheme>,
    pub(super) identity: Arc<str>,
    pub(super) requester: Requester,
}

/// One attempt to acquire all the locks of a [`MultiMutex`](super::MultiMutex).
pub(super) struct MultiLockAttempt {
    request: Request,
    retry: Retry,
    options: CallOptions,
    /// The guards of the first paths.
    acquired: Vec<Guard>,
    round: Round,
    /// The largest number of contenders that were ahead at any of the locks of earlier rounds.
    position: usize,
}

impl MultiLockAttempt {
    pub(super) fn new(request: Request, retry: Retry, options: CallOptions) -> MultiLockAttempt {
        MultiLockAttempt {
            request,
            retry,
            options,
            acquired: Vec::new(),
            round: Round::default(),
            position: 0,
        }
    }

    /// Checks all paths before queueing, so that a `WOULD_DEADLOCK` is not delayed by a wait for another lock.
    fn check_owner(&self) -> Result<()> {
        let Request { context, paths, requester, .. } = &self.request;
        if !self.retry.is_never() {
            paths.iter().try_for_each(|path| owner::give_up_abandoned(context, path, *requester))?;
        }
        paths.iter().try_for_each(|path| owner::check(context, path, Role::Mutex, *requester))
    }

    /// Runs a round of at most `size` paths (steps 2 and 3). Returns `false` if a try finds one of them taken.
    async fn run_round(&mut self, size: usize) -> Result<bool> {
        self.position = self.first_position();
        let Request { context, paths, scheme, identity, requester } = &self.request;
        let attempt_at = |path: &ZnodePath| {
            OwnedLockAttempt::new(context.clone(), path.clone(), *scheme, Role::Mutex, *requester, self.retry)
                .identity(identity.clone())
        };
        let remaining = &paths[self.acquired.len()..];
        let paths = &remaining[..size.min(remaining.len())];
        let on_wait = || context.shared::<Contention>().0.store(true, Ordering::Relaxed);
        self.round.run(paths, attempt_at, &self.options, &mut self.acquired, on_wait).await
    }

    /// Returns whether a lock was lost (step 6). Until the last round, the first lock stands for all, which keeps the time linear.
    fn has_lost_a_lock(&self) -> bool {
        let is_complete = self.acquired.len() == self.request.paths.len();
        !self.acquired.iter().take(if is_complete { usize::MAX } else { 1 }).all(Guard::is_held)
    }
}

impl Attempt for MultiLockAttempt {
    async fn acquire(&mut self) -> Result<Option<Guard>> {
        self.check_owner()?;
        let context = self.request.context.clone();
        let contention = context.shared::<Contention>();
        let mut size = if contention.0.load(Ordering::Relaxed) { 1 } else { MAX_ROUND };
        while self.acquired.len() < self.request.paths.len() {
            // After a failure, the caller calls `leave`, which releases the other locks.
            if !self.run_round(size).await? {
                contention.0.store(true, Ordering::Relaxed);
                return Ok(None);
            }
            size = MAX_ROUND.min(GROWTH * self.round.granted());
            if self.has_lost_a_lock() {
                self.leave().await;
            }
        }
        contention.0.store(self.first_position() > 0, Ordering::Relaxed);
        self.acquired.iter().for_each(|guard| guard.set_provisional(false));
        Ok(Guard::of_all(std::mem::take(&mut self.acquired)))
    }

    async fn leave(&mut self) {
        self.round.leave(std::mem::take(&mut self.acquired)).await;
    }

    fn subject(&self) -> String {
        format!("locks {}", PathList(&self.request.paths))
    }

    fn wait_reason(&self) -> WaitReason {
        let Request { context, paths, .. } = &self.request;
        let (Some(current), Some(path)) = (self.round.current(), paths.get(self.acquired.len())) else {
            return WaitReason::contended("not started");
        };
        let is_answered = !self.acquired.is_empty() || self.round.has_outcome();
        match current.wait_reason() {
            // The time was too short for so many paths, which is no outage.
            reason if reason.is_unreachable() && is_answered && is_connected(context) => {
                WaitReason::contended(format!(
                    "the time ran out after {} of {} locks",
                    self.acquired.len(),
                    paths.len()
                ))
            }
            reason => reason.map_text(|reason| format!("at {}, {reason}", path.as_str())),
        }
    }

    fn first_position(&self) -> usize {
        self.position.max(self.round.first_position())
    }
}
