//! Different recipes at nested paths: data at `/orders/N`, and a lock, a job or a counter below it.
//!
//! An acknowledged write stays until a caller deletes or replaces it, although the servers are deleting the empty directories meanwhile.
//! The exceptions are those of ZNODES.md: another client has deleted the directory, or a guarded set could not add its marker.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;
use std::ops::RangeInclusive;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use zkcoord::{ErrorCode, Guard, Op, SweepOptions};
use zkcoord_memory_server::ensemble::{Commit, Millis, SessionId};
use zkcoord_world::{self as world, Host};

use super::Workload;
use super::span::{millis, value};
use crate::caller::{Caller, Patience};
use crate::plan::Plan;
use crate::random::{chance, one_of};
use crate::stored::{Node, Period};

pub const NAME: &str = "nested";

const ORDERS: usize = 60;

const MARKER: &str = "_zkcoord-00000000000000000000000000000002-0";

/// Other workloads judge the causes of these errors.
const ERRORS: &[ErrorCode] =
    &[ErrorCode::Indeterminate, ErrorCode::InvalidArgument, ErrorCode::LockLost, ErrorCode::Quota];

/// Returns a plan whose servers spend most of the run between listing a container and deleting it.
pub fn plan() -> Plan {
    let mut plan = Plan::random();
    plan.servers.container_interval = (plan.duration / 30).max(10 * plan.round_trip());
    plan.servers.container_pause = plan.duration / one_of(&[50, 200]);
    plan.servers.quota = chance(0.2).then_some((if plan.has_chroot { "/app/orders" } else { "/orders" }, 30));
    // These sweeps delete empty directories, which is documented to be unsafe where data follows.
    plan.has_sweeps = false;
    plan
}

#[derive(Default)]
pub struct Nested {
    /// The path of each acknowledged write, and the time that its call took.
    writes: Mutex<Vec<(String, RangeInclusive<Millis>)>>,
    /// The data of the guarded sets that were not acknowledged, or may have met a full quota.
    unmarked: Mutex<BTreeSet<Vec<u8>>>,
    hosts: Mutex<BTreeMap<SessionId, Host>>,
}

async fn call<T: Debug + Send + 'static>(caller: &Caller, what: &str, path: &str, op: Op<T>) -> Option<T> {
    value(caller.trying().call(format!("{what} {path}"), op).await, ERRORS)
}

async fn acquire(caller: &Caller, path: &str) -> Option<Guard> {
    let (what, op) = (format!("acquire {path}"), caller.client.mutex(path).acquire());
    value(caller.trying().acquire(what, path, op, Patience::random()).await, ERRORS)
}

/// Makes a directory of the node at `path`.
async fn use_below(caller: &Caller, path: &str) -> Option<()> {
    let client = &caller.client;
    match fastrand::u8(..8) {
        0 => {
            let counter = client.counter(format!("{path}/hits"));
            call(caller, "add below", path, counter.add(1)).await?;
            call(caller, "delete below", path, counter.delete()).await
        }
        1 => {
            let job = client.once(path).key("ship");
            // The workload of jobs judges their deadlines.
            let begin =
                caller.trying().call_with(format!("begin {path}"), job.begin(), Patience::Unlimited).await;
            if let Ok(run) = value(begin, ERRORS)? {
                call(caller, "succeed", path, run.succeed()).await?;
            }
            call(caller, "forget", path, job.forget()).await
        }
        kind => {
            let lock = if kind < 4 { path.to_owned() } else { format!("{path}/lock") };
            let guard = acquire(caller, &lock).await?;
            call(caller, "release", &lock, guard.release()).await
        }
    }
}

impl Nested {
    async fn write<T: Debug + Send + 'static>(
        &self,
        caller: &Caller,
        what: &str,
        path: &str,
        op: Op<T>,
    ) -> Option<()> {
        let began = world::now();
        call(caller, what, path, op).await?;
        self.writes.lock().push((path.to_owned(), began..=world::now()));
        Some(())
    }

    async fn change(&self, caller: &Caller, order: usize, path: &str) -> Option<()> {
        let client = &caller.client;
        let deletes = chance(0.5);
        match order % 4 {
            0 if deletes => call(caller, "delete", path, client.value(path).delete(None)).await.map(drop),
            0 => self.write(caller, "set", path, client.value(path).set("paid")).await,
            1 if deletes => call(caller, "delete", path, client.counter(path).delete()).await,
            1 => self.write(caller, "add", path, client.counter(path).add(1)).await,
            2 if deletes => {
                call(caller, "sweep", path, client.sweep(path, SweepOptions::new())).await.map(drop)
            }
            2 => self.write(caller, "count", path, client.window_counter(path, millis(500), 5).add(1)).await,
            _ => {
                let guard = acquire(caller, &format!("/guards/{order}")).await?;
                if deletes {
                    call(caller, "guarded delete", path, guard.delete(path, None)).await
                } else if chance(0.5) {
                    self.write(caller, "guarded create", path, guard.create(path, "paid")).await
                } else {
                    let caller = &Caller { marks: Some(path.to_owned()), ..caller.clone() };
                    let data = world::order().to_string().into_bytes();
                    self.unmarked.lock().insert(data.clone());
                    self.write(caller, "guarded set", path, guard.set_data(path, data.clone(), None)).await?;
                    if caller.plan.servers.quota.is_none() {
                        self.unmarked.lock().remove(&data);
                    }
                    Some(())
                }
            }
        }
    }

    /// Returns whether the servers may delete a node with data. `run` is the whole run, which is shorter than a client's memory of its deletes.
    fn is_unprotected(&self, run: Period, node: &Node, by_servers: &[Commit]) -> bool {
        if node.contents[0].is_empty() {
            return self.unmarked.lock().contains(&node.contents[1]);
        }
        let directories = run.nodes(&node.path).into_iter().filter(|it| it.contents == [b""]);
        let deletes: Vec<_> = directories
            .chain(run.nodes(&format!("{}/{MARKER}", node.path)))
            .filter_map(|it| {
                it.deleted.filter(|delete| *delete < node.created && !by_servers.contains(delete))
            })
            .collect();
        let client = |commit: &Commit| self.hosts.lock().get(&commit.session).copied().ok_or(commit.session);
        let follows_unmarked = run.nodes(&node.path).iter().any(|it| {
            it.created < node.created
                && it.contents[0].is_empty()
                && it.contents.get(1).is_some_and(|data| self.unmarked.lock().contains(data))
        });
        (follows_unmarked || !deletes.is_empty())
            && deletes.iter().all(|delete| client(delete) != client(&node.created))
    }
}

impl Workload for Nested {
    fn step<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, ()> {
        async move {
            let order = fastrand::usize(..one_of(&[4, ORDERS, ORDERS]));
            let path = format!("/orders/{order}");
            if chance(0.6) {
                use_below(caller, &path).await;
                return;
            }
            for _ in 0..one_of(&[1, 3]) {
                self.change(caller, order, &path).await;
                self.hosts.lock().extend(caller.client.session_id().map(|session| (session, caller.host)));
            }
        }
        .boxed()
    }

    fn finish<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, ()> {
        async move {
            let by_servers = world::observe(|ensemble| ensemble.journal().container_deletes.clone());
            let run = Period::since(caller, 0);
            for (path, time) in self.writes.lock().iter() {
                let lost = run.nodes(path).into_iter().find(|node| {
                    time.contains(&node.modified.time)
                        && node.contents.last().is_some_and(|data| !data.is_empty())
                        && node.deleted.is_some_and(|commit| by_servers.contains(&commit))
                        && !self.is_unprotected(run, node, &by_servers)
                });
                check!(AcknowledgedWriteStays, lost.is_none(), "the servers deleted {lost:?}");
            }
        }
        .boxed()
    }
}
