//! Locks, semaphores and counters shared with Curator and kazoo.

#![allow(clippy::unwrap_used, reason = "a test that cannot set up has failed")]

#[path = "../support/mod.rs"]
mod support;

mod counter;
mod election;
mod groups;
mod inspect;
mod linger;
mod locks;
mod multi_mutex;
mod semaphore;
mod sequence;
