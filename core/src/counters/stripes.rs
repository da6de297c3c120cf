//! The stripes below a counter's node, and how they are merged into it. `striped_counter/` describes what they are for.
//!
//! 1. Read the node and a page of stripes in one atomic request.
//! 2. One `multi` adds the values of the abandoned stripes to the node and deletes those stripes. Each write is conditional on
//!    the version that was read. The name of a stripe is never used again, so this cannot apply to a node that was deleted and
//!    created again.
//! 3. If that is refused, another client has merged or written: go to 1. A lost reply does not matter, because the sum is the same
//!    either way.

use uuid::Uuid;

use super::text::holds_text;
use crate::ledger::{RECORD_RETENTION, STRIPED_MARKER, page_size, shuffled_children};
use crate::session::containers::MARKER_CHILD;
use crate::session::{Entry, Fault, Found, Link, NodeMode, Read, Refusal, Write};

/// The prefix of a stripe's name. A UUID follows.
pub(super) const PREFIX: &str = "stripe-";

/// The name of the child that shows other clients that a stripe's owner still needs it.
pub(super) const LIVE: &str = "live";

/// How many times to try merging one page before leaving it to a later merge.
const MAX_ATTEMPTS: usize = 10;

/// Returns whether a child of this name is a stripe.
pub(crate) fn is_stripe(name: &str) -> bool {
    name.strip_prefix(PREFIX).is_some_and(|uuid| uuid.len() == 32 && Uuid::try_parse(uuid).is_ok())
}

/// Returns the path of the child that keeps the stripe at `path` from being merged.
pub(super) fn live_marker_path(path: &str) -> String {
    format!("{path}/{LIVE}")
}

/// Returns whether a stripe is abandoned: it has no `live` child, or has not been written for [`RECORD_RETENTION`]. Times are milliseconds
/// since 1970, by the leader's clock.
pub(super) fn is_abandoned_stripe(has_children: bool, mtime: i64, now: i64) -> bool {
    !has_children || now.saturating_sub(mtime) > RECORD_RETENTION.as_millis() as i64
}

/// Merges all stripes of the counter at `path` whose owners are gone at the time `now`, in microseconds since 1970 by the leader's
/// clock. Returns their paths. A dry run only finds them. It is safe to call this again after any fault.
pub(crate) async fn merge_stripes(
    link: &Link,
    path: &str,
    now: i64,
    dry_run: bool,
) -> Result<Vec<String>, Fault> {
    let is_free =
        |_: &str, stripe: &Entry| is_abandoned_stripe(stripe.children.count > 0, stripe.mtime, now / 1000);
    let mut merged = Vec::new();
    for names in shuffled_children(link, path, is_stripe).await?.chunks(page_size(path)) {
        merged.extend(merge_page(link, path, names, is_free, dry_run).await?);
    }
    Ok(merged)
}

/// Merges the named stripes that `is_free` accepts, and returns their paths. Skips stripes in an unknown format, and those that
/// would overflow the node's 64-bit value.
pub(super) async fn merge_page(
    link: &Link,
    path: &str,
    names: &[String],
    is_free: impl Fn(&str, &Entry) -> bool,
    dry_run: bool,
) -> Result<Vec<String>, Fault> {
    let paths: Vec<_> = names.iter().map(|name| format!("{path}/{name}")).collect();
    let lives: Vec<_> = paths.iter().map(|path| live_marker_path(path)).collect();
    let mut reads = vec![Read::Data(path)];
    reads.extend(paths.iter().map(|path| Read::Data(path)));
    for _ in 0..MAX_ATTEMPTS {
        let mut found = link.read_all(&reads).await?.into_iter();
        let base = match found.next().unwrap_or(Err(Fault::Unknown)).and_then(Found::entry) {
            Err(Fault::Refused(Refusal::NoNode)) => break,
            base => base?,
        };
        let Some(mut sum) = number_in(&base) else { break };
        let (mut writes, mut merged) = (Vec::new(), Vec::new());
        for (index, stripe) in found.enumerate().take(names.len()) {
            if let Ok(stripe) = stripe.and_then(Found::entry)
                && stripe.children.count <= 1
                && is_free(&names[index], &stripe)
                && let Some(more) = number_in(&stripe).and_then(|value| sum.checked_add(value))
            {
                sum = more;
                merged.push(paths[index].clone());
                let live = Write::Delete { path: &lives[index], version: None };
                writes.extend((stripe.children.count > 0).then_some(live));
                writes.push(Write::Delete { path: &paths[index], version: Some(stripe.version) });
            }
        }
        if merged.is_empty() || dry_run {
            return Ok(merged);
        }
        if base.data.is_empty() {
            add_markers(link, path).await?;
        }
        let data = sum.to_be_bytes();
        writes.insert(0, Write::Set { path, data: &data, version: Some(base.version) });
        match link.multi(&writes).await.map_err(|fault| fault.fault) {
            Ok(_) => {
                tracing::debug!(path, stripes = merged.len(), "merged");
                return Ok(merged);
            }
            Err(Fault::Refused(Refusal::BadVersion | Refusal::NoNode | Refusal::NotEmpty)) => {}
            Err(fault) => return Err(fault),
        }
    }
    Ok(Vec::new())
}

/// Adds the marker children to an empty node before a number is written to it. `STRIPED_MARKER` identifies a striped counter, and `MARKER_CHILD`
/// stops the server from deleting the node if it is a container (`session/link/containers.rs`).
pub(super) async fn add_markers(link: &Link, path: &str) -> Result<(), Fault> {
    for name in [MARKER_CHILD, STRIPED_MARKER] {
        match link.create(&format!("{path}/{name}"), b"", NodeMode::Persistent).await {
            Ok(_) | Err(Fault::Refused(Refusal::NodeExists | Refusal::NoNode)) => {}
            Err(fault) => return Err(fault),
        }
    }
    Ok(())
}

/// Returns the number stored in a node, or `None` if the node cannot be merged safely. That is the case if it holds other data,
/// or if its version has wrapped to -1, which in a request means "any version".
fn number_in(node: &Entry) -> Option<i64> {
    match &node.data[..] {
        _ if node.version == -1 || holds_text(node) => None,
        [] => Some(0),
        data => data.try_into().ok().map(i64::from_be_bytes),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stripes_of_closed_clients_are_left_behind_and_those_of_others_when_they_are_old() {
        let (now, keep) = (1_800_000_000_000, RECORD_RETENTION.as_millis() as i64);
        assert!(is_abandoned_stripe(false, now, now));
        assert!(!is_abandoned_stripe(true, now - keep, now));
        assert!(is_abandoned_stripe(true, now - keep - 1, now));
    }
}
