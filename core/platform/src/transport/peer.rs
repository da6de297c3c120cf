//! Tells a new connection which server it leads to, and tells the core what that server has sent.
//!
//! zookeeper-client opens the connection, so the core can reach it only through the thread that polls it.

use std::cell::RefCell;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64};

thread_local! {
    static CURRENT: RefCell<Option<Peer>> = const { RefCell::new(None) };
}

/// The server of a connection.
#[derive(Clone, Debug, Default)]
pub struct Peer {
    /// The address to connect to, whatever name zookeeper-client gives.
    pub address: Option<SocketAddr>,
    /// The highest zxid in the header of a response.
    pub last_zxid: Arc<AtomicI64>,
    /// Set if the response to the handshake does not say whether the server is read-only.
    pub omits_read_only_flag: Arc<AtomicBool>,
}

impl Peer {
    /// Returns the peer of the connection that this thread is making.
    pub(crate) fn current() -> Peer {
        CURRENT.try_with(|current| current.borrow().clone()).ok().flatten().unwrap_or_default()
    }

    /// Runs `step`. The connections that it makes, including encrypted ones, have this peer.
    pub fn scope<T>(self, step: impl FnOnce() -> T) -> T {
        struct Reset;
        impl Drop for Reset {
            fn drop(&mut self) {
                let _thread_ends = CURRENT.try_with(RefCell::take);
            }
        }
        let _thread_ends = CURRENT.try_with(|current| current.replace(Some(self)));
        let _reset = Reset;
        step()
    }
}
