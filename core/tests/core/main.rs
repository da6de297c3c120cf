//! The library against a real server: locks, counters, and what clients have in common.

#![allow(clippy::unwrap_used, reason = "a test that cannot set up has failed")]

#[path = "../support/mod.rs"]
mod support;

mod access;
mod acquire_options;
mod any_bytes;
mod arguments;
mod connect;
mod containers;
mod counter;
mod counter_crowded;
mod counter_deleted;
mod counter_formats;
mod counter_reads;
mod counter_recreated;
mod counter_shared;
mod counter_watch;
mod counter_without_children;
mod debug;
mod directory_data;
mod election;
mod errors;
mod exit;
mod fleet;
mod gaps;
mod group_commit;
mod groups;
mod guarded_writes;
mod handoff;
mod identity;
mod inspect;
mod key_path;
mod known_directories;
mod lease;
mod linger;
mod load;
mod many_waiters;
mod metrics;
mod missing_objects;
mod multi_mutex;
mod mutex;
mod new_paths;
mod newer_formats;
mod objects;
mod once;
mod once_control;
mod once_gaps;
mod once_schedule;
mod once_standby;
mod reentrant_mutex;
mod retry;
mod revocation;
mod run_loops;
mod rw_lock;
mod sasl;
mod scenarios;
mod semaphore;
mod semaphore_passing;
mod semaphore_together;
mod server_versions;
mod shards;
mod spans;
mod stats;
mod stored;
mod striped_counter;
mod succession;
mod succession_costs;
mod sweep;
#[cfg(feature = "tls")]
mod tls;
#[cfg(feature = "tls")]
mod tls_files;
mod unique_numbers;
mod value;
mod window_counter;
