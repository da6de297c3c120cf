//! Locks, counters and miss guards under real faults: lost messages, lost connections, ended sessions, stopped servers.

#![allow(clippy::unwrap_used, reason = "a test that cannot set up has failed")]

#[path = "../support/mod.rs"]
mod support;

mod balancer;
mod bare_guards;
mod call_order;
mod counter;
mod counter_outcomes;
mod counter_queue;
mod counter_records;
mod counter_sessions;
mod crowd;
mod deposed_leader;
mod deposed_leader_locks;
mod election;
mod ephemerals;
mod exactly_once;
mod follower;
mod groups;
mod handoff;
mod haproxy;
mod heartbeats;
mod hostile_server;
mod late_creates;
mod linearizability;
mod locks;
mod lost_guards;
mod miss_guard;
mod overruns;
mod partition;
mod ping_only_server;
mod quorum;
mod reconnect;
mod request_numbers;
mod restores;
mod short_gaps;
mod slow_server;
mod striped_counter;
mod striped_counter_flush;
mod striped_counter_idle;
mod tries;
mod unseen_losses;
mod value;
mod waiter_outages;
