//! The functions that the run loops have started, and the specification of when one may start and when a close may return.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use zkcoord_memory_server::ensemble::Millis;
use zkcoord_world::{self as world, Host};

use super::span::value;
use crate::caller::{Caller, Patience};

/// A shard, or the leadership.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Piece {
    pub number: u32,
    pub of: u32,
}

#[derive(Default)]
pub struct Functions {
    running: Mutex<BTreeMap<u64, Function>>,
    /// The time at which the latest function of each host ended.
    ended: Mutex<BTreeMap<Host, Millis>>,
    /// The same for functions that have overrun their grace period.
    overran: Mutex<BTreeMap<Host, Millis>>,
}

struct Function {
    caller: Caller,
    piece: Piece,
    started: Millis,
    /// The time at which it learned that its guard was lost.
    stopped: Option<Millis>,
}

impl Function {
    fn has_had_its_grace(&self) -> bool {
        self.stopped.is_some_and(|stopped| world::now() + 2 >= stopped + self.caller.plan.grace_period())
    }
}

/// A function counts as running until this is dropped.
pub struct Running<'a> {
    functions: &'a Functions,
    key: u64,
}

impl Running<'_> {
    pub fn stop(&self) {
        self.functions.running.lock().entry(self.key).and_modify(|it| it.stopped = Some(world::now()));
    }
}

impl Drop for Running<'_> {
    fn drop(&mut self) {
        let Some(function) = self.functions.running.lock().remove(&self.key) else { return };
        self.functions.ended.lock().insert(function.caller.host, world::now());
        if function.has_had_its_grace() {
            self.functions.overran.lock().insert(function.caller.host, world::now());
        }
    }
}

impl Functions {
    pub fn start(&self, caller: &Caller, piece: Piece) -> Running<'_> {
        let (mut running, key) = (self.running.lock(), world::order());
        for other in running.values().filter(|other| other.caller.host.is_alive()) {
            let (host, is_calm) = (other.caller.host, other.caller.is_calm_since(other.started));
            if host == caller.host {
                check!(OneCallPerShardAndProcess, other.piece != piece, "{piece:?}");
            }
            if is_calm {
                check!(
                    NewCountWaitsForOldFunctions,
                    other.piece.of == piece.of,
                    "{piece:?} beside {:?} on {host}",
                    other.piece
                );
            }
        }
        running.insert(key, Function { caller: caller.clone(), piece, started: world::now(), stopped: None });
        Running { functions: self, key }
    }

    /// Returns the number of functions that run on a host.
    pub fn on(&self, host: Host) -> usize {
        self.running.lock().values().filter(|function| function.caller.host == host).count()
    }

    /// Closes a client, which must wait for its functions for the grace period, and no longer than they run.
    pub async fn close(&self, caller: &Caller) {
        let (began, plan) = (world::now(), &caller.plan);
        value(caller.call_with("close", caller.close(), Patience::Unlimited).await, &[]);
        if !caller.is_calm_since(caller.connected.began.time) {
            return;
        }
        for function in self.running.lock().values().filter(|function| function.caller.host == caller.host) {
            check!(CloseWaitsForFunctions, function.has_had_its_grace(), "{:?}", function.piece);
        }
        let idle = if self.on(caller.host) > 0 {
            Millis::MAX
        } else {
            self.ended.lock().get(&caller.host).copied().unwrap_or(0)
        };
        let mut due = idle.clamp(began, began + plan.grace_period()) + 4 * plan.round_trip() + 10;
        if idle == Millis::MAX || self.overran.lock().get(&caller.host) >= Some(&began) {
            // A session that outlasts its client reconnects after a random pause, and deletes its other nodes.
            due += (plan.session_timeout / 20).min(250) + 8 * plan.round_trip();
        }
        check!(CloseIsPrompt, world::now() <= due, "it was due at {due}");
        let losses = caller.client.metrics().and_then(|metrics| metrics.value("zkcoord.lock.losses", &[]));
        check!(HandOverIsNoLoss, matches!(losses, Ok(0)), "{losses:?}");
    }
}
