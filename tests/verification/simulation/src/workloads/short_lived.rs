//! A lock for each order, and a counter and a rate limiter for each user. Clients race to create and delete the paths, and each task uses
//! several at once, so that they share requests.

use std::collections::BTreeMap;
use std::sync::LazyLock;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::{BoxFuture, join_all};
use parking_lot::Mutex;

use super::Workload;
use super::counter::Counters;
use super::locks::{Locks, Recipe};
use super::span::value;
use crate::caller::Caller;
use crate::plan::Plan;
use crate::random::{chance, one_of};

const ORDERS: usize = 1000;

/// The paths of each order's lock, in two layouts.
static PATHS: LazyLock<Vec<[String; 2]>> = LazyLock::new(|| {
    (0..ORDERS).map(|order| [format!("/orders/{order}"), format!("/orders/{order}/lock")]).collect()
});

/// The limit of each user. No run lasts for a day.
const PERMITS: u64 = 2;
const DAY: Duration = Duration::from_secs(86_400);

pub struct ShortLived {
    locks: Locks,
    counters: Counters,
    layout: usize,
    /// The chance that a call is for a lock.
    lock_share: f64,
    /// The chance that a call returns to a recent path.
    reuse: f64,
    orders: AtomicUsize,
    users: AtomicUsize,
    grants: Mutex<BTreeMap<usize, u64>>,
}

impl ShortLived {
    pub fn new(plan: &Plan) -> ShortLived {
        ShortLived {
            locks: Locks::new(one_of(&[Recipe::Mutex, Recipe::Mutex, Recipe::ReadWrite]), plan),
            counters: Counters::short_lived(),
            layout: one_of(&[0, 1]),
            lock_share: one_of(&[0.0, 0.7, 1.0]),
            reuse: one_of(&[0.1, 0.3, 0.7]),
            orders: AtomicUsize::new(0),
            users: AtomicUsize::new(0),
            grants: Mutex::default(),
        }
    }

    /// Returns a new number, or one whose path another client may be creating or deleting.
    fn choose(&self, next: &AtomicUsize) -> usize {
        match chance(self.reuse) {
            true => next.load(Ordering::Relaxed).saturating_sub(fastrand::usize(..one_of(&[3, 30]))),
            false => next.fetch_add(1, Ordering::Relaxed),
        }
    }

    async fn any_call(&self, caller: &Caller) {
        if chance(self.lock_share) {
            self.locks.use_at(caller, &PATHS[self.choose(&self.orders) % ORDERS][self.layout]).await;
        } else if chance(0.5) {
            self.counters.step(caller).await;
        } else {
            self.limit(caller, self.choose(&self.users)).await;
        }
    }

    async fn limit(&self, caller: &Caller, user: usize) {
        let op = caller.client.rate_limiter(format!("/users/{user}"), PERMITS, DAY).try_acquire(1);
        if value(caller.trying().call(format!("permit of {user}"), op).await, &[]) == Some(true) {
            let granted = *self.grants.lock().entry(user).and_modify(|count| *count += 1).or_insert(1);
            check!(LimitIsKept, granted <= PERMITS, "{granted} permits for user {user}");
        }
    }
}

impl Workload for ShortLived {
    fn step<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, ()> {
        join_all((0..one_of(&[1, 2, 5])).map(|_| self.any_call(caller))).map(drop).boxed()
    }

    fn finish<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            self.locks.finish(caller).await;
            self.counters.finish(caller).await;
        })
    }
}
