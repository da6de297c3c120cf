//! Reads the state of a semaphore from the servers: the permits that are held, and how many there are.
//!
//! Each caller brings its own number of permits. Curator's `SharedCount` and zkcoord 0.3 store one as the data of the semaphore's
//! directory, which is only compared: for a warning, and to pass their callers.

use std::sync::Arc;

use crate::context::Context;
use crate::error::{Error, Result};
use crate::locks::queue::identity;
use crate::locks::queue::inspect::{self, Contender, Queue};
use crate::locks::queue::node_name::Library;
use crate::op::Retry;
use crate::path::{SWEEP_PIN, ZnodePath, name_of};
use crate::session::{BatchedLink, Fault, Link, Names, Refusal};

/// The child of a semaphore that has a node for each granted permit.
pub(crate) const LEASES: &str = "leases";

/// The child of a semaphore in which its callers queue.
const GATE: &str = "locks";

/// The most permits that one acquire may ask for: their nodes are created in one transaction, which must fit in a packet.
pub(super) const MAX_PERMITS_PER_ACQUIRE: usize = 500;

/// The number of holders that a message names.
const MAX_NAMED_HOLDERS: usize = 5;

/// The nodes of a semaphore, and the number of permits that this client gives it.
pub(super) struct Layout {
    pub(super) path: ZnodePath,
    pub(super) gate: ZnodePath,
    pub(super) leases: ZnodePath,
    pub(super) total: usize,
}

impl Layout {
    pub(super) fn new(path: ZnodePath, total: usize) -> Layout {
        Layout { gate: path.join(GATE), leases: path.join(LEASES), path, total }
    }

    /// Describes the requested permits for error messages: `2 of 5 permits of /a`.
    pub(super) fn subject(&self, wanted: usize) -> String {
        format!("{wanted} of {} permits of {}", self.total, self.path.as_str())
    }
}

/// The number of permits that is stored in a semaphore's directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum StoredTotal {
    Permits(i32),
    /// A decimal number as text, which kazoo's semaphore stores. That one has other nodes, so neither counts the other's permits.
    Kazoo,
    /// There is no directory, or it has no data or other data, or this client may not read it.
    Unusable,
}

impl StoredTotal {
    fn of(data: &[u8]) -> StoredTotal {
        match <[u8; 4]>::try_from(data) {
            _ if !data.is_empty() && data.iter().all(u8::is_ascii_digit) => StoredTotal::Kazoo,
            // Reject four bytes of text, which would read as more than half a billion permits.
            Ok(bytes) if bytes[0] >= b' ' && bytes.trim_ascii().iter().all(u8::is_ascii_graphic) => {
                StoredTotal::Unusable
            }
            Ok(bytes) => StoredTotal::Permits(i32::from_be_bytes(bytes)),
            Err(_) => StoredTotal::Unusable,
        }
    }

    /// Reads the total number of permits that is stored at `path`.
    pub(super) async fn read(link: &Link, path: &ZnodePath) -> Result<StoredTotal, Fault> {
        match link.get(path.as_str()).await {
            Ok(entry) => Ok(StoredTotal::of(&entry.data)),
            Err(Fault::Refused(Refusal::NoNode | Refusal::NotAuthorized)) => Ok(StoredTotal::Unusable),
            Err(fault) => Err(fault),
        }
    }

    /// Checks that the directory is not kazoo's.
    ///
    /// # Errors
    /// `INVALID_ARGUMENT` if it is.
    pub(super) fn check(self, path: &ZnodePath) -> Result<()> {
        if self == StoredTotal::Kazoo {
            let why = "holds a decimal number, as kazoo's Semaphore stores it, and the two would not count each other's permits; \
                       choose another path";
            return Err(Error::invalid_argument("path", path.as_str(), why));
        }
        Ok(())
    }

    /// Returns the stored number, unless it is `total`.
    pub(super) fn other_than(self, total: usize) -> Option<usize> {
        let StoredTotal::Permits(stored) = self else { return None };
        Some(usize::try_from(stored).unwrap_or(0)).filter(|stored| *stored != total)
    }
}

/// Describes that another client, or the directory's data, gives the semaphore another number of permits.
pub(super) fn describe_mismatch(path: &ZnodePath, total: usize, other: usize) -> String {
    format!(
        "This client gives the semaphore {} {total} permits, but another client or the stored number says {other}. Each caller \
         keeps to its own number",
        path.as_str()
    )
}

/// Returns the number of permits among the children of the directory of leases.
pub(super) fn count_held(names: &[String]) -> usize {
    names.iter().filter(|name| *name != SWEEP_PIN).count()
}

/// Describes the permits that are held, for the message of a timeout: `all are held by web-1:4711, web-2:17`. Returns `None`
/// if that cannot be found out now.
pub(super) async fn describe_holders(link: &BatchedLink, layout: &Layout) -> Option<String> {
    let Layout { leases, total, .. } = layout;
    let names = match link.children_grouped(leases).await {
        Err(Fault::Refused(Refusal::NoNode)) => Names::default(),
        names => names.ok()?,
    };
    let paths: Vec<_> = names.iter().take(MAX_NAMED_HOLDERS).map(|name| leases.child(name)).collect();
    let entries = link.get_all(&paths.iter().map(String::as_str).collect::<Vec<_>>()).await.ok()?;
    let mut holders: Vec<Arc<str>> = Vec::new();
    for entry in entries.into_iter().flatten() {
        holders.extend(identity(&entry.data).filter(|holder| !holders.contains(holder)));
    }
    let more = if names.len() > MAX_NAMED_HOLDERS { ", ..." } else { "" };
    let by = match holders.is_empty() {
        true => String::new(),
        false => format!(" by {}{more}", holders.join(", ")),
    };
    Some(format!("{}{by}", describe_held(count_held(&names), *total)))
}

/// Describes the number of permits that are held.
pub(super) fn describe_held(held: usize, total: usize) -> String {
    match held {
        0 => "none is held".into(),
        _ if held >= total => "all are held".into(),
        1 => "1 is held".into(),
        _ => format!("{held} are held"),
    }
}

/// Reads the holders of permits, one entry for each permit, and the callers that wait for some.
pub(super) async fn inspect(
    context: &Context,
    path: &ZnodePath,
    total: usize,
    retry: Retry,
) -> Result<Queue> {
    // Read the gate first, so that a caller that gets its permits meanwhile is listed twice rather than not at all.
    let gate = inspect::inspect(context, &path.join(GATE), retry).await?;
    let leases = inspect::inspect(context, &path.join(LEASES), retry).await?;
    let mut contenders: Vec<_> = leases.contenders.into_iter().map(holder).collect();
    contenders.extend(gate.contenders.into_iter().map(|waiter| Contender { is_holder: false, ..waiter }));
    let mut queue = Queue { contenders, warnings: gate.warnings };
    if let Some(link) = context.connected_now().ok().and_then(|session| session.linked_now())
        && let Ok(stored) = StoredTotal::read(&link, path).await
        && let Some(other) = stored.other_than(total)
    {
        queue.warnings.push(describe_mismatch(path, total, other));
    }
    Ok(queue)
}

/// Corrects the entry of a permit's node, which was read as if it were in a lock's queue: every such node is a holder.
fn holder(contender: Contender) -> Contender {
    let library = match contender.library {
        Library::Zkcoord => Library::Zkcoord,
        _ if name_of(&contender.node).starts_with("_c_") => Library::Curator,
        other => other,
    };
    Contender { is_holder: true, library, ..contender }
}
