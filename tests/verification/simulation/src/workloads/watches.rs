//! Watches and subscriptions that live through the faults. Once their host is undisturbed, they show the current state.

use std::sync::Arc;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use zkcoord::{Contender, Counter, CounterFormat, ErrorCode, Member, Result, Stored, Subscription};
use zkcoord_memory_server::ensemble::Millis;
use zkcoord_world as world;

use super::span::value;
use super::{Workload, queues};
use crate::caller::{Caller, Patience};
use crate::random::{chance, up_to};
use crate::stored::Period;

const COUNTER: &str = "/watched/counter";
const VALUE: &str = "/watched/value";
const ELECTION: &str = "/watched/election";
const GROUP: &str = "/watched/group";

/// The round trips within which an undisturbed watch catches up.
const CATCHING_UP: Millis = 30;

/// Returns the period from which the last report of a watch must stem, unless it is too new or was disturbed.
pub fn current_period(caller: &Caller, watched_since: Millis) -> Option<Period> {
    let from = world::now().checked_sub(CATCHING_UP * caller.plan.round_trip())?;
    // A replaced leader keeps its clients for `syncLimit` ticks after the fault, and sends them no events.
    let undisturbed = from.saturating_sub(caller.plan.servers.sync_limit * caller.plan.servers.tick);
    (watched_since < from && caller.is_calm_since(undisturbed) && !caller.is_closing())
        .then(|| Period::since(caller, from))
}

/// Checks what a watch of a node has reported last.
pub fn check_current<T: PartialEq>(period: Period, path: &str, seen: Option<T>, decode: impl Fn(&[u8]) -> T) {
    let is_current = period.contents(path).iter().any(|data| Some(decode(data)) == seen);
    check!(WatchCatchesUp, is_current, "{path} since {}", period.from);
}

pub struct Watches;

struct Follower {
    caller: Caller,
    since: Millis,
    counter: Latest<i64>,
    value: Latest<Option<Stored>>,
    leader: Latest<Option<Contender>>,
    members: Latest<Vec<Member>>,
}

/// A subscription, and what it has reported last.
struct Latest<T> {
    seen: Arc<Mutex<Option<T>>>,
    _subscription: Option<Subscription>,
}

impl<T: Clone + Send + 'static> Latest<T> {
    fn new(
        subscribe: impl FnOnce(Box<dyn Fn(Result<T>) + Send + Sync>) -> Result<Subscription>,
    ) -> Latest<T> {
        let seen = Arc::new(Mutex::new(None));
        let shared = seen.clone();
        let subscribed = subscribe(Box::new(move |report| *shared.lock() = value(Some(report), &[])));
        Latest { seen, _subscription: value(Some(subscribed), &[]) }
    }

    fn get(&self) -> Option<T> {
        self.seen.lock().clone()
    }
}

fn counter(caller: &Caller) -> Counter {
    caller.client.counter(COUNTER).format(CounterFormat::Text)
}

impl Follower {
    fn new(caller: &Caller) -> Follower {
        let client = &caller.client;
        Follower {
            caller: caller.clone(),
            since: world::now(),
            counter: Latest::new(|report| counter(caller).on_change(report)),
            value: Latest::new(|report| client.value(VALUE).on_change(report)),
            leader: Latest::new(|report| client.election(ELECTION).on_change(report)),
            members: Latest::new(|report| client.group(GROUP).on_change(report)),
        }
    }

    fn check(&self) {
        let Some(period) = current_period(&self.caller, self.since) else { return };
        check_current(period, COUNTER, self.counter.get(), |data| {
            String::from_utf8_lossy(data).parse().unwrap_or(0)
        });
        let data = self.value.get().map(|stored| stored.map(|stored| stored.data).unwrap_or_default());
        check_current(period, VALUE, data, <[u8]>::to_vec);
        // Each change can make these two begin their reads again.
        let is_steady = |path| period.entries(path).iter().all(|node| node.is_lasting);
        if is_steady(ELECTION) {
            check!(WatchCatchesUp, self.leader.get().is_some(), "{ELECTION}");
            queues::check_holder(&period.entries(ELECTION), self.leader.get().flatten().as_ref());
        }
        if is_steady(GROUP) {
            check!(WatchCatchesUp, self.members.get().is_some(), "{GROUP}");
            super::groups::check_members(period, GROUP, &self.members.get().unwrap_or_default());
        }
    }
}

impl Watches {
    /// Runs until the program ends, or until the hosts have recovered from the last fault.
    async fn follow(caller: Caller) {
        let follower = Follower::new(&caller);
        while tokio::time::timeout(super::span::millis(caller.plan.duration / 20), caller.retirement())
            .await
            .is_err()
        {
            follower.check();
        }
        follower.check();
    }
}

impl Workload for Watches {
    fn serve<'a>(&'a self, caller: &'a Caller) -> Option<BoxFuture<'a, ()>> {
        Some(Watches::follow(caller.clone()).boxed())
    }

    fn step<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, ()> {
        async move {
            let (client, unique, open) =
                (&caller.client, world::order().to_string(), &[ErrorCode::Indeterminate]);
            match fastrand::u8(..4) {
                0 if chance(0.2) => _ = value(caller.call("delete", counter(caller).delete()).await, open),
                0 => _ = value(caller.call("increment", counter(caller).increment()).await, open),
                1 if chance(0.2) => {
                    _ = value(caller.call("delete", client.value(VALUE).delete(None)).await, open)
                }
                1 => _ = value(caller.call("set", client.value(VALUE).set(unique)).await, open),
                2 => {
                    let campaign = client.election(ELECTION).campaign();
                    let _guard =
                        value(caller.acquire("campaign", ELECTION, campaign, Patience::random()).await, &[]);
                    world::sleep(up_to(caller.plan.pause)).await;
                }
                _ => {
                    let _member =
                        value(caller.call("join", client.group(GROUP).join(&unique, &unique)).await, &[]);
                    world::sleep(up_to(caller.plan.pause)).await;
                }
            }
        }
        .boxed()
    }

    fn settling_time(&self) -> Millis {
        super::groups::LATE_JOINS
    }

    fn finish<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, ()> {
        async move {
            let follower = Follower::new(caller);
            world::sleep(2 * CATCHING_UP * caller.plan.round_trip()).await;
            follower.check();
        }
        .boxed()
    }
}
