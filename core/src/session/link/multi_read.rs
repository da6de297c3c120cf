//! Finds out whether the server of a link answers multi-reads, which ZooKeeper has from 3.6.
//!
//! A server that does not know an operation refuses it at once, ahead of the requests that it is still working on, and then
//! closes the connection (`UnimplementedRequestProcessor`). The outcome of those requests is then unknown. So the first
//! multi-read of a link goes out alone:
//!
//! 1. Until the answer is known, every request holds a [permit](MultiRead::try_permit) while it is under way.
//! 2. The first multi-read waits until all permits are returned, and holds back later requests until it is answered.
//! 3. A refusal is remembered for the whole session, whose later links send no multi-read. A success is remembered only for the
//!    link, because the next link may lead to an older server.
//! 4. The first multi-read stalls other requests, and on an older server it ends the connection, which fails every non-waiting
//!    call in flight. So reads that [need not be batched](MultiRead::should_batch) are sent one by one until there have been
//!    [`MAX_UNBATCHED_READS`] of them. A program that takes one lock and exits never sends a multi-read.

use std::future::Future;
use std::pin::Pin;
use std::sync::atomic::{AtomicI64, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use tokio::sync::{RwLock, RwLockReadGuard, RwLockWriteGuard};

/// The number of reads that go out one by one, although they could share a request, before a link tries a multi-read.
const MAX_UNBATCHED_READS: usize = 12;

/// The id of the session in which a server refused a multi-read, or 0. All links of a client share this value.
#[derive(Clone, Debug, Default)]
pub(super) struct UnsupportedInSession(Arc<AtomicI64>);

/// Tracks whether the server of one link supports multi-reads.
#[derive(Debug)]
pub(super) struct MultiRead {
    /// Whether the server supports multi-reads. Empty until that is known.
    is_supported: OnceLock<bool>,
    permits: RwLock<()>,
    session_id: i64,
    unsupported_in_session: UnsupportedInSession,
    /// The number of reads that could have been batched while support for multi-reads was still unknown.
    unbatched_reads: AtomicUsize,
}

/// A request's permit, held while the request is under way.
pub(super) type RequestPermit<'a> = RwLockReadGuard<'a, ()>;

/// The error of [`MultiRead::try_permit`] while the first multi-read of the link is in flight.
pub(super) struct Busy<'a>(&'a MultiRead);

impl<'a> Busy<'a> {
    /// Waits for a permit.
    pub(super) fn wait(self) -> Pin<Box<dyn Future<Output = Option<RequestPermit<'a>>> + Send + 'a>> {
        // Opt out of tokio's cooperative scheduling. A forced yield here would let other requests overtake this one, and
        // requests must be sent in the order in which they were first polled.
        Box::pin(tokio::task::unconstrained(async move { Some(self.0.permits.read().await) }))
    }
}

impl MultiRead {
    pub(super) fn new(session_id: i64, unsupported_in_session: UnsupportedInSession) -> MultiRead {
        let is_refused = unsupported_in_session.0.load(Ordering::Relaxed) == session_id;
        let is_supported = if is_refused { OnceLock::from(false) } else { OnceLock::new() };
        MultiRead {
            is_supported,
            permits: RwLock::new(()),
            session_id,
            unsupported_in_session,
            unbatched_reads: AtomicUsize::new(0),
        }
    }

    /// Returns whether the server answers multi-reads, or `None` if that is not known yet.
    pub(super) fn is_supported(&self) -> Option<bool> {
        self.is_supported.get().copied()
    }

    /// Returns whether to send this many reads as one multi-read, although they could be sent one by one (step 4).
    pub(super) fn should_batch(&self, reads: usize) -> bool {
        self.is_supported().unwrap_or_else(|| {
            self.unbatched_reads.fetch_add(reads, Ordering::Relaxed) + reads > MAX_UNBATCHED_READS
        })
    }

    /// Stores that the server answered a multi-read.
    pub(super) fn mark_supported(&self) {
        let _was_empty = self.is_supported.set(true);
    }

    /// Stores that the server refused a multi-read as unknown. Returns whether this was not known yet.
    pub(super) fn mark_unsupported(&self) -> bool {
        let is_new = self.is_supported.set(false).is_ok();
        if is_new {
            tracing::info!(
                "the server has no multi-reads (ZooKeeper before 3.6): directories are listed one by one"
            );
            self.unsupported_in_session.0.store(self.session_id, Ordering::Relaxed);
        }
        is_new
    }

    /// Returns the permit that a request holds while it is under way (step 1), or `None` if it needs none. Fails while the first
    /// multi-read is under way.
    pub(super) fn try_permit(&self) -> Result<Option<RequestPermit<'_>>, Busy<'_>> {
        match self.is_supported() {
            Some(_) => Ok(None),
            None => self.permits.try_read().map(Some).map_err(|_| Busy(self)),
        }
    }

    /// Waits until no request is in flight, and holds back all others until the result is dropped (step 2).
    ///
    /// Returns `None` at once if it is already known whether multi-reads work. Also returns `None` after `limit`, because a
    /// request keeps its permit until its task polls it again, which may take arbitrarily long.
    pub(super) async fn lock_exclusive(&self, limit: Duration) -> Option<RwLockWriteGuard<'_, ()>> {
        if self.is_supported().is_some() {
            return None;
        }
        let alone = Box::pin(tokio::time::timeout(limit, self.permits.write())).await.ok();
        // Release the lock again if another multi-read has found out during the wait whether they are supported.
        alone.filter(|_| self.is_supported().is_none())
    }
}
