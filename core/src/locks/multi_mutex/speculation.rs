//! Decides for how many paths a multi-mutex queues in one round. Speculative nodes save round trips, but they can make a rival's try
//! fail, delay the holder of an earlier path, and use up the client's ephemeral nodes.
//!
//! 1. A call takes its first path alone, and then the rest. Its rivals for the same paths stop at the first, so one of two tries wins.
//! 2. An acquire of up to [`MAX_NARROW`] paths takes them in one round, unless the client's last multi-mutex met a contender.
//!    A try of that many lists its middle paths while it takes the first. If one is in use, it takes them all one by one, because a
//!    speculative node behind that path would make tries of a free lock fail.
//! 3. Once a call has met a contender, a round has at most [`GROWTH`] times as many paths as the previous one has acquired. So the
//!    wasted requests stay in proportion.
//! 4. The speculative nodes of all calls together take at most a quarter of the client's `max_ephemeral_bytes`.

use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;
use uuid::Uuid;

use crate::context::{Context, PerClient};
use crate::locks::queue::node_name::{self, ContenderName, Kind, Scheme};
use crate::path::ZnodePath;
use crate::session::{Fault, Refusal, sequential_bytes};
use crate::util::join::join_all;

/// The most paths of a narrow call (step 2).
pub(super) const MAX_NARROW: usize = 8;

/// The most paths in one round. It bounds the time for which a round keeps the client's worker busy.
const MAX_ROUND: usize = 4096;

/// The factor by which rounds grow (step 3).
const GROWTH: usize = 8;

/// The state that the multi-mutexes of a client share.
#[derive(Debug, Default)]
pub(super) struct Speculation {
    /// Whether the last multi-mutex met a contender (step 2).
    is_contended: AtomicBool,
    /// The size of the speculative nodes (step 4).
    bytes: Mutex<usize>,
}

impl PerClient for Speculation {
    fn for_client(_: &Context) -> Speculation {
        Speculation::default()
    }
}

/// Room for speculative nodes, until this is dropped.
pub(super) struct Reserved<'a> {
    speculation: &'a Speculation,
    bytes: usize,
    pub(super) nodes: usize,
}

impl Drop for Reserved<'_> {
    fn drop(&mut self) {
        *self.speculation.bytes.lock() -= self.bytes;
    }
}

impl Speculation {
    pub(super) fn set_contended(&self, is_contended: bool) {
        self.is_contended.store(is_contended, Ordering::Relaxed);
    }

    /// Returns the size of the first round of a call for this many `paths`.
    pub(super) fn first_round(&self, paths: usize, is_try: bool) -> usize {
        if is_try || paths > MAX_NARROW || self.is_contended.load(Ordering::Relaxed) { 1 } else { paths }
    }

    /// Reserves room for nodes at as many of the first `paths` as step 4 allows.
    pub(super) fn reserve(&self, context: &Context, paths: &[ZnodePath]) -> Reserved<'_> {
        let (options, name) =
            (context.options(), node_name::prefix(Uuid::nil(), Scheme::default(), Kind::Mutex));
        let mut reserved = Reserved { speculation: self, bytes: 0, nodes: 0 };
        let mut total = self.bytes.lock();
        for bytes in paths.iter().map(|path| sequential_bytes(options, path, &name)) {
            if *total + bytes > options.max_ephemeral_bytes / 4 {
                break;
            }
            *total += bytes;
            reserved.bytes += bytes;
            reserved.nodes += 1;
        }
        reserved
    }
}

/// Returns the size of a later round. If the call has met a contender, `granted` is the number of locks that its last round acquired.
pub(super) fn next_round(granted: Option<usize>) -> usize {
    granted.map_or(MAX_ROUND, |granted| MAX_ROUND.min(GROWTH * granted))
}

/// Returns whether a try of these `paths` must take them one by one (step 2).
pub(super) async fn must_try_each(context: &Context, paths: &[ZnodePath]) -> bool {
    let middle = match paths {
        [_, middle @ .., _] if !middle.is_empty() && paths.len() <= MAX_NARROW => middle,
        _ => return false,
    };
    let Some(link) = context.supervisor().session_now().and_then(|session| session.linked_now()) else {
        return true;
    };
    let listings = join_all(middle.iter().map(|path| link.children_grouped(path))).await;
    listings.iter().any(|listing| match listing {
        Ok(names) => names.iter().any(|name| ContenderName::parse(name).is_some()),
        Err(fault) => !matches!(fault, Fault::Refused(Refusal::NoNode)),
    })
}
