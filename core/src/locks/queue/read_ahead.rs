//! Reads what a lock protects in the same round trip that acquires it.
//!
//! 1. The reads are pipelined after the create of the lock's node and the listing of its queue.
//! 2. Their results are used only if that listing shows the attempt alone in the queue. That proves that every earlier holder had
//!    finished before the reads ran.
//!
//! An attempt reads ahead only if no other caller is using the link. Concurrent callers gain more from sharing one listing.

use std::sync::Arc;

use futures_util::future::join;

use crate::path::ZnodePath;
use crate::session::{BatchedLink, Entry, Fault, Listing, Names};

/// The content of the node, and the children of the directory.
type Found = (Result<Entry, Fault>, Result<Vec<String>, Fault>);

/// A node to read and a directory to list as soon as a mutex is held.
pub(crate) struct ReadAhead {
    node: ZnodePath,
    directory: ZnodePath,
    /// The name of the only contender in the listing, and the results of the reads that followed the listing.
    found: Option<Box<(String, Found)>>,
}

impl ReadAhead {
    pub(crate) fn new(node: ZnodePath, directory: ZnodePath) -> ReadAhead {
        ReadAhead { node, directory, found: None }
    }

    /// Lists the `queue`, and sends the reads behind that listing (step 1).
    pub(super) async fn list(
        &mut self,
        link: &BatchedLink,
        queue: &ZnodePath,
        create_sent: impl Future<Output = ()>,
    ) -> Result<Names, Fault> {
        let caller = link.caller();
        if !caller.is_alone {
            return link.children_grouped(queue).await;
        }
        create_sent.await;
        let reads = join(link.get(self.node.as_str()), link.children(self.directory.as_str()));
        let (names, found) = link.children_before(queue.as_str(), reads).await;
        let names = names?;
        if let ([only], Some(found)) = (&names[..], found) {
            self.found = Some(Box::new((only.clone(), found)));
        }
        Ok(Arc::new(Listing::new(names)))
    }

    /// Returns the results of the reads if the listing showed only the node named `own` (step 2).
    pub(crate) fn take(&mut self, own: &str) -> Option<Found> {
        let (only, found) = *self.found.take()?;
        (only == own).then_some(found)
    }
}
