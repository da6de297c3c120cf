//! The native half of the npm package `zkcoord`. It is private: its only users are the TypeScript files in `lib/`, which
//! add abort signals, error classes and disposal.
//!
//! - `promise.rs`, `completion_queue.rs`: make a promise of an operation of the core
//! - `error.rs`: makes results of the core's errors, which TypeScript throws
//! - `event.rs`, `log.rs`: pass events and lines of the log to listeners, without keeping the process alive
//! - `acquire_options.rs`, `labels.rs`: the options of acquiring any lock, and of making it
//! - `options.rs`: the core's ranges and defaults
//! - `key_path.rs`: encodes names for paths
//! - `exit.rs`: closes the clients at the end of a process or worker
//! - `connect.rs`, `client.rs`, `lock.rs`, `guard.rs`,
//!   `counter.rs`, `striped_counter.rs`, `window_counter.rs`, `rate_limiter.rs`, `miss_guard.rs`, `once.rs`,
//!   `value.rs`, `election.rs`, `group.rs`, `shards.rs`, `run_loop.rs`: the core's objects, method by method
//! - `access.rs`, `inspect.rs`, `metrics.rs`, `stats.rs`, `sweep.rs`: the values that these return
//! - `memory_server.rs`: the server of `zkcoord/testing`

// Public because the lint `unreachable_pub` wants everything that `#[napi]` exports to be reachable. No Rust program links
// this crate.
pub mod access;
pub mod acquire_options;
pub mod client;
pub mod completion_queue;
pub mod connect;
pub mod counter;
pub mod election;
pub mod error;
pub mod event;
pub mod exit;
pub mod group;
pub mod guard;
pub mod inspect;
pub mod key_path;
pub mod labels;
pub mod lock;
pub mod log;
pub mod memory_server;
pub mod metrics;
pub mod miss_guard;
pub mod once;
pub mod options;
pub mod origin;
pub mod permit_reservation;
pub mod promise;
pub mod rate_limiter;
pub mod run_loop;
pub mod shards;
pub mod stats;
pub mod striped_counter;
pub mod sweep;
pub mod value;
pub mod window_counter;

use napi_derive::napi;

/// The version of the core.
#[napi]
pub const VERSION: &str = env!("CARGO_PKG_VERSION");
