//! zkcoord as a plain dependency: zookeeper-client does its I/O through the original `async-io` and `async-net`, which smol uses too.

#[path = "../../../../core/tests/support/mod.rs"]
mod support;

mod lagging_server;
mod paused_clock;
#[path = "../../../../core/tests/faults/restores.rs"]
mod restores;
mod sample;
#[path = "../../../../core/tests/core/sasl.rs"]
mod sasl;
mod testing;
mod tls;
mod unsupported;

/// Tests of the core that take long. The full tier repeats them on this build.
#[path = "../../../../core/tests/faults"]
mod faults {
    mod deposed_leader;
    mod exactly_once;
}
