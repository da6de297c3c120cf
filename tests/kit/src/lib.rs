//! The test kit of zkcoord: servers, faults and an observer for tests of the library's behaviour under faults.
//!
//! * [`ZooKeeper`] starts real servers, one or several, and kills, pauses, restarts and partitions them.
//! * [`Proxy`] is placed between a client and a server and loses, delays or holds chosen messages.
//! * [`HaProxy`] is a real load balancer in front of several servers.
//! * [`HostileServer`] is placed like a proxy and forges one answer.
//! * [`Observer`] reads the server's data through its own small client, so that a test does not depend on the code under
//!   test.
//!
//! All calls block; none needs an async runtime.

mod builder;
mod certificates;
mod error;
mod handshake;
mod haproxy;
mod hostile;
mod install;
mod keeper;
mod network;
mod observer;
mod ports;
mod proxy;
mod sasl;
mod shared;
pub mod wire;
mod zookeeper;

pub use builder::Builder;
pub use certificates::Certificates;
pub use error::Error;
pub use haproxy::HaProxy;
pub use hostile::{HostileServer, TlsFront};
pub use network::Partition;
pub use observer::Observer;
pub use ports::refusing_address;
pub use proxy::{Direction, Frame, Imitation, Op, Proxy, Rule};
pub use sasl::{Mechanism, SaslFiles};
pub use shared::{shared, shared_tls};
pub use wire::Stat;
pub use zookeeper::ZooKeeper;

use std::time::{Duration, Instant};

/// Polls `condition` until it is true, and returns `true`, or until `timeout` has passed, and returns `false`.
#[must_use]
pub fn eventually(timeout: Duration, mut condition: impl FnMut() -> bool) -> bool {
    let start = Instant::now();
    while !condition() {
        if start.elapsed() >= timeout {
            return false;
        }
        // A long wait takes little processor time.
        std::thread::sleep((start.elapsed() / 10).clamp(Duration::from_millis(2), Duration::from_millis(50)));
    }
    true
}
