//! Tells a try whether the path that it found taken has only the speculative node of a *rival*: a call that is behind this try at an
//! earlier path, and so is about to withdraw that node. If the try gave up, both would fail although all paths were free.
//!
//! The nodes of one round belong to one client, and their names grow with their paths (`util/uuids.rs`).

use std::time::Duration;

use futures_util::future::{join, join_all};

use crate::context::Context;
use crate::locks::guard::Guard;
use crate::locks::queue::node_name::belong_to_same_client;
use crate::path::{ZnodePath, split};

/// The pauses between the listings. They are bounded, because two unrelated calls of one client can look like a rival.
const PAUSES_IN_MILLIS: [u64; 8] = [1, 2, 4, 8, 16, 32, 64, 128];

/// Waits until no rival is left at `taken`, or for a quarter of a second. The try has `acquired` the locks at `earlier`.
pub(super) async fn withdrawn(
    context: &Context,
    earlier: &[ZnodePath],
    acquired: &[Guard],
    taken: &ZnodePath,
) {
    for pause in PAUSES_IN_MILLIS {
        let Some(link) = context.supervisor().session_now().and_then(|session| session.linked_now()) else {
            return;
        };
        let listings = earlier.iter().map(|path| link.children_grouped(path));
        let (ahead, listings) = join(link.children_grouped(taken), join_all(listings)).await;
        let Ok(ahead) = ahead else { return };
        let has_rival = listings.iter().zip(acquired).any(|(names, guard)| {
            let mut behind =
                names.iter().flat_map(|names| names.iter()).filter(|name| *name != split(guard.node()).1);
            behind.any(|name| ahead.iter().any(|later| belong_to_same_client(name, later) && name < later))
        });
        if !has_rival {
            return;
        }
        tokio::time::sleep(Duration::from_millis(pause)).await;
    }
}
