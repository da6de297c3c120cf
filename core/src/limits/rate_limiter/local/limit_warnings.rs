//! Logs a change of the limit in force. A client warns once for each pair of limits, because a deploy that changes a limit per user
//! changes it on every user's path.

use std::collections::VecDeque;

use parking_lot::Mutex;

use crate::limits::rate_limiter::shared::Limit;
use crate::path::ZnodePath;

/// The number of pairs that a client remembers.
const MAX_PAIRS: usize = 64;

/// The pairs of a limit in force and an own limit of which a client has warned, the oldest first.
#[derive(Debug, Default)]
pub(super) struct LimitWarnings(Mutex<VecDeque<(Limit, Limit)>>);

impl LimitWarnings {
    /// Logs that `limit` has come into force at `path`, where this client offers `own`.
    pub(super) fn log_change(&self, path: &ZnodePath, limit: Limit, own: Limit) {
        const MESSAGE: &str = "another client or an update has set another limit";
        let node = path.as_str();
        if limit.is_same(&own) {
            tracing::info!(node, %limit, "the limit of this client is in force again");
        } else if self.insert((limit, own)) {
            tracing::warn!(node, %limit, %own, "{MESSAGE}");
        } else {
            tracing::info!(node, %limit, %own, "{MESSAGE}");
        }
    }

    /// Remembers the pair, and returns whether it is new.
    fn insert(&self, pair: (Limit, Limit)) -> bool {
        let mut pairs = self.0.lock();
        if pairs.contains(&pair) {
            return false;
        }
        if pairs.len() == MAX_PAIRS {
            pairs.pop_front();
        }
        pairs.push_back(pair);
        true
    }
}
