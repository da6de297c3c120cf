//! A counter for each user: many keys in one directory, so that records go out with first reads. Other programs' nodes lie among them.
//!
//! The counters are judged by `counter.rs`. A foreign node that is mistaken for a counter or a limiter keeps its data, and has no child when
//! the call returns. In a directory without counters it never gets one.

use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use zkcoord::ErrorCode;
use zkcoord_world as world;

use super::Workload;
use super::counter::{self, Counters};
use super::span::value;
use crate::caller::{Caller, Patience};
use crate::random::chance;
use crate::stored::Period;

const FOREIGN: &str = "another program's data";

pub struct ManyKeys(Counters);

impl ManyKeys {
    pub fn new() -> ManyKeys {
        ManyKeys(Counters::per_user())
    }
}

impl Workload for ManyKeys {
    fn step<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, ()> {
        if chance(0.1) { use_foreign_node(caller).boxed() } else { self.0.step(caller) }
    }

    fn finish<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, ()> {
        self.0.finish(caller)
    }
}

/// Stores foreign data at a new path, and then uses it as a counter or a limiter.
async fn use_foreign_node(caller: &Caller) {
    let is_among_counters = chance(0.75);
    let directory = if is_among_counters { counter::DIRECTORY } else { "/settings" };
    let (path, period) = (format!("{directory}/foreign-{}", world::order()), Period::begin(caller));
    let stored = caller.call(format!("store {path}"), caller.client.value(&path).set(FOREIGN)).await;
    if value(stored, &[ErrorCode::Indeterminate]).is_none() {
        return;
    }
    let error = if chance(0.5) {
        let add = caller.client.counter(&path).add(1);
        caller.call(format!("add at {path}"), add).await.map(Result::err)
    } else {
        let acquire = caller.client.rate_limiter(&path, 10, Duration::from_secs(1)).acquire(1);
        caller.call_with(format!("acquire at {path}"), acquire, Patience::Unlimited).await.map(Result::err)
    };
    let contents: Vec<_> = period.nodes(&path).into_iter().flat_map(|node| node.contents).collect();
    let is_unchanged = contents.iter().all(|data| data == FOREIGN.as_bytes());
    check!(ForeignNodeIsRefused, is_unchanged && !matches!(error, Some(None)), "{path}: {error:?}");
    let children = period.children(&path);
    if !is_among_counters {
        check!(ForeignNodeElsewhereGetsNoChild, children.is_empty(), "{children:?}");
    } else if error.flatten().is_some_and(|error| error.code() == ErrorCode::BadData)
        && caller.is_calm_since(period.from)
        && !children.is_empty()
    {
        check!(ForeignNodeKeepsNoChild, children.iter().all(|child| child.deleted.is_some()), "{children:?}");
    }
}
