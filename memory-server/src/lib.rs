//! An in-memory server that speaks ZooKeeper's protocol, for development and tests. See [`MemoryServer`].
//!
//! The rules of ZooKeeper are in `ensemble/`, the model that zkcoord's simulator uses too. The other modules put it behind a socket.

#![forbid(unsafe_code)]

mod credentials;
#[doc(hidden)]
pub mod ensemble;
mod event_loop;
#[cfg(any(test, fuzzing))]
pub mod fuzzing;
mod jute;
mod port;
mod requests;
mod responses;
mod server;
mod service;

pub use server::{MemoryServer, MemoryServerBuilder, set_expiry_hook};
