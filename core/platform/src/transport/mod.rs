//! The sockets and timers under zookeeper-client, on tokio.
//!
//! zookeeper-client names the crates `async-io`, `async-net` and `futures-rustls`. `zkcoord-zookeeper` gives it this crate under all
//! three names, so the exports have the names and signatures of those crates.
//!
//! | file | content |
//! | --- | --- |
//! | `timer.rs`, `tcp.rs`, `tls/` | what takes the place of each crate, and how it differs |
//! | `checker.rs` | the checks of a connection, over `frames.rs`, `requests.rs` and `answers.rs` |
//! | `numbers.rs` | request numbers that differ from connection to connection |
//! | `overtaking.rs` | the order of the answers to a handshake and a login |
//! | `pings.rs` | the pings that the core asks for |
//! | `peer.rs`, `step.rs` | what passes between the core and a connection that zookeeper-client owns |

#![forbid(unsafe_code)]

mod answers;
mod checker;
mod code;
mod fields;
mod frames;
mod numbers;
mod overtaking;
mod peer;
mod pings;
mod requests;
mod step;
mod tcp;
mod timer;
#[cfg(feature = "tls")]
mod tls;

pub use checker::Checker;
pub use peer::Peer;
pub use step::Step;
pub use tcp::TcpStream;
pub use timer::Timer;
#[cfg(feature = "tls")]
pub use tls::{TlsConnector, client};
