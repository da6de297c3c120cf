//! The warning that a client has given one path two limits.

use std::collections::BTreeSet;

use parking_lot::Mutex;

use crate::context::{Context, PerClient};
use crate::limits::rate_limiter::shared::Limit;
use crate::path::ZnodePath;

const MAX_REMEMBERED: usize = 1000;

/// The limits for which the warning was given, as permits, period and burst. Paths are not kept, because there may be one per
/// user.
#[derive(Debug, Default)]
pub(super) struct LimitConflicts(Mutex<BTreeSet<(u64, i64, u64)>>);

impl PerClient for LimitConflicts {
    fn for_client(_: &Context) -> LimitConflicts {
        LimitConflicts::default()
    }
}

impl LimitConflicts {
    /// Warns unless one of the limits has collided before, so a program that keeps adjusting its limit is warned only once.
    pub(super) fn warn(&self, path: &ZnodePath, replaced: Limit, limit: Limit) {
        let mut known = self.0.lock();
        if known.len() >= MAX_REMEMBERED {
            return;
        }
        let are_new = [replaced, limit].map(|limit| known.insert((limit.permits, limit.per, limit.burst)));
        drop(known);
        if are_new == [true, true] {
            tracing::warn!(
                node = path.as_str(),
                %replaced,
                %limit,
                "this client gave one path two limits, and the later replaces the earlier; to enforce both, use two paths"
            );
        }
    }
}
