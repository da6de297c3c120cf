//! Keeps a client away from a server that lacks changes which the client has seen (`link/high_water.rs`).
//!
//! 1. Compare the server with the high-water mark. Nearly always it has caught up.
//! 2. Otherwise send a fence, and compare again. A server that merely lagged has caught up by then.
//! 3. A server that commits the fence and is still behind has another history: it is empty, or was restored from a backup.
//!
//! The handshake has a field for the last zxid seen, but zookeeper-client always sends 0. And a server refuses a higher one by closing
//! the connection, which a client cannot tell from an election.

use std::sync::atomic::{AtomicI64, Ordering};

use futures_util::future::{join, join_all};

use crate::session::link::HighWater;
use crate::session::protocol::Fault;
use crate::session::protocol::limits::FENCE_PATH;
use crate::session::wire::{Client, Error, ErrorKind};

/// The comparison of a new connection's server with what the client has seen.
pub(super) struct CatchUp<'a> {
    pub(super) seen: &'a HighWater,
    /// The connection, without its chroot.
    pub(super) client: &'a Client,
    pub(super) last_zxid: &'a AtomicI64,
    /// Empty if there is none.
    pub(super) chroot: &'a str,
    /// ClickHouse Keeper does not set `pzxid` reliably, so a witness proves nothing there.
    pub(super) is_keeper: bool,
}

impl CatchUp<'_> {
    /// Returns whether the server has the client's history.
    pub(super) async fn wait(&self) -> Result<bool, Error> {
        let last_zxid = || self.last_zxid.load(Ordering::Relaxed);
        if self.has_witness().await? && last_zxid() >= self.seen.last_zxid() {
            return Ok(true);
        }
        match join(self.client.delete(FENCE_PATH), self.has_witness()).await {
            (Err(error), _) if error.kind() != ErrorKind::NoNode => Err(error),
            (_, has_witness) => Ok(has_witness? && last_zxid() >= self.seen.last_zxid()),
        }
    }

    async fn has_witness(&self) -> Result<bool, Error> {
        let witness = self.seen.witness();
        if witness.zxid == 0 || self.is_keeper {
            return Ok(true);
        }
        let path = format!("{}{}/", self.chroot, witness.path.trim_end_matches('/'));
        let upwards = path.rmatch_indices('/').map(|(end, _)| &path[..end.max(1)]);
        for outcome in join_all(upwards.map(|node| self.client.last_change(node))).await {
            match outcome {
                Ok(None) => {}
                Ok(Some(zxid)) => return Ok(zxid >= witness.zxid),
                // An ACL or an overloaded server withholds the evidence.
                Err(error) if matches!(Fault::from(error.clone()), Fault::Refused(_)) => break,
                Err(error) => return Err(error),
            }
        }
        Ok(true)
    }
}
