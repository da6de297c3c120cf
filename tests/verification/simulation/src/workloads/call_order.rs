//! The order of one client's calls for a lock. Every workload that waits for locks makes those calls through [`Caller::acquire`].
//!
//! A call is never granted with a larger token than a call for the same path that its client started later, unless both are
//! readers. It is excused if it may have lost its node, because its session has ended or a fault was long enough to end a lease.

use std::collections::BTreeMap;
use std::fmt::Display;

use futures_util::FutureExt;
use futures_util::future::{BoxFuture, join_all};
use zkcoord::{Guard, Op, Result};
use zkcoord_memory_server::ensemble::SessionId;
use zkcoord_world as world;

use super::Workload;
use super::locks::{Locks, Recipe};
use super::queues::is_reader_name;
use crate::caller::{Caller, Patience};
use crate::outages;
use crate::plan::Plan;
use crate::random::one_of;

/// The grants of one client.
#[derive(Default)]
pub struct Grants {
    started: u64,
    /// The token of each granted call and whether it reads, by its path, its session and its number in the order of the starts.
    tokens: BTreeMap<(String, SessionId), BTreeMap<u64, (u64, bool)>>,
}

impl Caller {
    /// Like [`call_with`](Caller::call_with), for a call that queues at `path`. It must not be one that can be granted without the
    /// servers, by a hand-over or to an owner that has the lock.
    pub async fn acquire(
        &self,
        what: impl Display,
        path: &str,
        op: Op<Guard>,
        patience: Patience,
    ) -> Option<Result<Guard>> {
        let (asked, first_session) = (world::now(), self.client.session_id().ok());
        let number = {
            let mut grants = self.grants.lock();
            grants.started += 1;
            grants.started
        };
        let outcome = self.call_with(&what, op, patience).await;
        if let (Some(Ok(guard)), Ok(session)) = (&outcome, self.client.session_id())
            && patience != Patience::Timeout(0)
        {
            let mut grants = self.grants.lock();
            let tokens = grants.tokens.entry((path.to_owned(), session)).or_default();
            let reads = is_reader_name(guard.node());
            if first_session == Some(session) && !outages::may_end_lease(&self.plan, self.host, asked) {
                let overtaking = tokens
                    .range(number..)
                    .find(|(_, (token, also_reads))| *token < guard.token() && !(reads && *also_reads));
                check!(OrderOfCalls, overtaking.is_none(), "{what} was call {number}, but {overtaking:?}");
            }
            tokens.insert(number, (guard.token(), reads));
        }
        outcome
    }
}

/// A workload whose tasks start several calls for locks at once, as a consumer of messages does.
pub struct Batches(Locks);

impl Batches {
    pub fn new(plan: &Plan) -> Batches {
        use Recipe::*;
        Batches(Locks::new(one_of(&[Mutex, Reentrant, ReadWrite, Semaphore, Several, Election]), plan))
    }
}

impl Workload for Batches {
    fn step<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, ()> {
        join_all((0..fastrand::usize(2..=6)).map(|_| self.0.step(caller))).map(drop).boxed()
    }

    fn finish<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, ()> {
        self.0.finish(caller)
    }
}
