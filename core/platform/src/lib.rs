//! What the core of zkcoord needs from the system, and cannot contain itself.
//!
//! [`sasl`] and [`at_exit`] need unsafe code, which the core forbids. zookeeper-client is compiled against the other exports, the
//! *transport*, so they must be in a crate below it.
//!
//! This crate is an implementation detail of zkcoord, and its API may change in any release.

mod at_exit;
pub mod sasl;
mod transport;

pub use at_exit::at_exit;
pub use transport::*;
