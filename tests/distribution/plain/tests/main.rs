//! zkcoord as a user's dependency. The program also has the original `async-io` and `async-net`, for smol and its own zookeeper-client.

#[path = "../../../../core/tests/support/mod.rs"]
mod support;

mod fork;
mod own_client;
mod paused_clock;
mod sample;
mod testing;
