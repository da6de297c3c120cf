//! Replaces the requests of zookeeper-client that a server lacks. ClickHouse Keeper closes the connection at such a request.
//!
//! The core finds out what is lacking (`core/src/session/connect/support.rs`), but cannot keep zookeeper-client from sending these:
//!
//! - `create2` for every create in a multi. It goes out as `create`, which has the same fields, and an answer without a Stat.
//! - `removeWatches` for every watch that is dropped. It goes out as `exists`, whose answer nobody reads either. The watch stays on
//!   the server until it fires or the connection ends.

use std::cell::RefCell;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};

use crate::code;
use crate::fields::Fields;
use crate::requests::part;

/// The place of the operation code in a request, behind its length and its number.
const CODE: usize = 8;

thread_local! {
    static CURRENT: RefCell<Option<Dialect>> = const { RefCell::new(None) };
}

/// The server of a connection, and the ways in which it differs from ZooKeeper.
#[derive(Clone, Debug, Default)]
pub(crate) struct Dialect {
    pub(crate) address: Option<SocketAddr>,
    pub(crate) lacks_create2: bool,
    pub(crate) lacks_remove_watches: bool,
    /// Shared with the core. Either side sets it, when it finds that the server is like ClickHouse Keeper.
    pub(crate) is_keeper: Arc<AtomicBool>,
    /// Tells the core how far the server has come.
    pub(crate) last_zxid: Arc<AtomicI64>,
}

impl Dialect {
    /// Returns the dialect of the connection that this thread is making.
    pub(crate) fn current() -> Dialect {
        CURRENT.try_with(|current| current.borrow().clone()).ok().flatten().unwrap_or_default()
    }

    /// Runs `step`. The connections that it makes have this dialect.
    pub(crate) fn scope<T>(self, step: impl FnOnce() -> T) -> T {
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

    pub(crate) fn is_keeper(&self) -> bool {
        self.is_keeper.load(Ordering::Relaxed)
    }

    /// Adapts the request that begins at `start` and ends with `outgoing`. Anything but one whole request is left as it is.
    pub(crate) fn adapt(&self, outgoing: &mut Vec<u8>, start: usize) {
        let mut header = Fields(&outgoing[start..]);
        let (Some(length), Some(_xid), Some(code)) = (header.int(), header.int(), header.int()) else {
            return;
        };
        if usize::try_from(length) != Ok(outgoing.len() - start - 4) {
            return;
        }
        match code {
            code::MULTI if self.lacks_create2 => drop(make_plain(&mut outgoing[start..])),
            code::REMOVE_WATCHES if self.lacks_remove_watches && header.0.len() >= 4 => {
                // Behind the path, the flag that asks for a watch takes the place of the kind of watch.
                outgoing.truncate(outgoing.len() - 4);
                outgoing.push(0);
                outgoing[start..][..4].copy_from_slice(&(length - 3).to_be_bytes());
                outgoing[start + CODE..][..4].copy_from_slice(&code::EXISTS.to_be_bytes());
            }
            _ => {}
        }
    }
}

/// Makes the creates in a multi plain. `None` if it is not laid out as expected.
fn make_plain(request: &mut [u8]) -> Option<()> {
    let mut at = CODE + 4;
    loop {
        let mut rest = Fields(request.get(at..)?);
        let (code, done, _) = (rest.int()?, rest.flag()?, rest.int()?);
        if done {
            return Some(());
        }
        part(code, &mut rest)?;
        let next = request.len() - rest.0.len();
        if code == code::CREATE2 {
            request[at..at + 4].copy_from_slice(&code::CREATE.to_be_bytes());
        }
        at = next;
    }
}
