//! Distributed locks and counters over the ZooKeeper ensemble that you already run.
//!
//! ```no_run
//! use std::time::Duration;
//! use zkcoord::Client;
//!
//! # async fn example() -> zkcoord::Result<()> {
//! let client = Client::connect("zk1:2181,zk2:2181/app").await?;
//! let guard = client.mutex("/locks/report").acquire().timeout(Duration::from_secs(5)).await?;
//! println!("writing the report with fencing token {}", guard.token());
//! let runs = client.counter("/counters/runs").add(1).await?;
//! println!("run number {runs}");
//! guard.release().await?; // or drop it: the lock is then released in the background
//! # Ok(()) }
//! ```
//!
//! Every operation is an [`Op`]: await it on any executor, block on it with [`Op::wait`], or pass a callback. The crate
//! runs on a tokio runtime of its own, with one thread for the whole process.
//!
//! # Layout
//! Each folder is a layer, and imports run downwards only (ARCHITECTURE.md has the list, and `tests/layers.rs` checks it):
//!
//! - `binding/`: the contract with the bindings for other languages
//! - `client/`: [`Client`], how it connects, and what the servers permit
//! - `objects/`: [`ObjectInfo`], what is stored below a path
//! - `shards/`: [`Shards`], work that is spread over the live workers
//! - `groups/`: [`Group`], the live members below a path
//! - `election/`: [`Election`], one leader
//! - `once/`: [`Once`], one run per period or key
//! - `work/`: [`RunLoop`], which runs the functions of leaders, shards and jobs
//! - `limits/`: [`RateLimiter`], [`MissGuard`]
//! - `counters/`: [`Counter`], [`StripedCounter`], [`WindowCounter`]
//! - `locks/`: the locks, their queue, the guards, and the owners
//! - `values/`: [`Value`], plain bytes in a node
//! - `ledger/`: one node that many clients change, exactly once each
//! - `context/`: what a client and everything made from it share
//! - `session/`: sessions over the crate `zookeeper-client`, which only `session/wire/` names
//! - `op/`: [`Op`] and its deadline
//! - `runtime/`: the private tokio runtime, callbacks, and the log
//! - `stats/`, `metrics/`: [`WaitStats`] of a handle, [`Metrics`] of a client
//! - `ranges.rs`, `defaults.rs`, `path.rs`, `format.rs`, `error.rs`, `util/`: the foundations

#![forbid(unsafe_code)]
#![warn(clippy::print_stdout)]
#![cfg_attr(
    not(test),
    warn(clippy::disallowed_methods, clippy::disallowed_types, clippy::iter_over_hash_type)
)]

mod binding;
mod client;
mod context;
mod counters;
#[doc(hidden)]
pub mod defaults;
mod election;
mod error;
mod format;
mod groups;
mod ledger;
mod limits;
mod locks;
mod metrics;
mod objects;
mod once;
mod op;
#[cfg(any(test, fuzzing))]
pub mod parsers;
mod path;
#[doc(hidden)]
pub mod ranges;
#[allow(clippy::disallowed_methods, reason = "the one place for threads and tasks")]
#[cfg_attr(simulation, path = "../../tests/verification/simulation/seam/runtime.rs")]
mod runtime;
mod session;
mod shards;
mod stats;
#[allow(clippy::disallowed_methods, reason = "the one place for clocks, random numbers and uuids")]
mod util;
mod values;
mod work;

#[doc(hidden)]
pub use binding::{Closer, LossHandler, Origin, drain_at_exit, hold_back_at_exit, rely_on_log, shutdown_as};
pub use client::{Access, Client, ClientBuilder, WeakClient, close_all, close_at_exit, shutdown};
pub use counters::{
    Counter, CounterFormat, CounterWatch, StripedCounter, UniqueNumbers, Versioned, WindowCounter,
};
pub use election::{Election, LeaderWatch};
pub use error::{Argument, ArgumentKind, ArgumentValue, Error, ErrorCode, Result, TimeUnit};
pub use groups::{Group, GroupWatch, Member, Membership};
pub use limits::{
    Decision, LoadTurn, Lookup, MissGuard, OnUnreachable, PermitReservation, RateLimiter, SharedLookup,
};
pub use locks::{
    Contender, Guard, Library, MultiMutex, Mutex, Queue, ReentrantMutex, RwLock, Scheme, Semaphore,
    thread_owner, unique_owner, within,
};
pub use metrics::{Metric, MetricType, Metrics, Series};
pub use objects::{Depth, ObjectInfo, ObjectKind, SweepOptions, SweepReport};
pub use once::{Counted, JobStatus, Once, OnceRun, Skip, SkipReason, schedule_ambiguity, scheduled_times};
pub use op::{AcquireOptions, Canceller, Op, Outcome};
pub use path::key_path;
pub use runtime::{Subscription, callback, log};
pub use session::{Acl, Loss, Sasl, State, Tls};
pub use shards::{ShardWorker, Shards};
pub use stats::{HoldStats, WaitStats};
pub use values::{Stored, Value, ValueWatch};
pub use work::{OnError, RunLoop, Verdict, Work, WorkOutcome};

/// An in-memory server for your tests. Requires the feature `testing`.
#[cfg(feature = "testing")]
pub mod testing {
    pub use zkcoord_memory_server::{MemoryServer, MemoryServerBuilder};

    #[doc(hidden)]
    pub use crate::binding::before_expiry;
}
