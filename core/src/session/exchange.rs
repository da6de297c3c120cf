//! The steps of a request that are the same for all requests, in functions that exist once. The rest of a request exists once
//! for each kind of request, which makes the library larger.

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;

use zookeeper_client as zk;

use super::fault::{Fault, Refusal};
use super::lease::{Sent, proves_commit};
use super::link::Link;
use super::multi_read::Turn;
use super::throttling::Repeat;
use super::traffic::PendingRequest;

/// The kinds of requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// A quorum commits it, unless a server refuses it by itself.
    Write,
    /// A leader that was replaced may answer it alone.
    Sync,
    /// The server of this link answers it alone, and may have lost its leader. It changes nothing, and may be made again.
    Read,
    /// A read that is made while all other requests wait.
    Alone,
}

/// One request, with its repeats.
pub(super) struct Exchange<'a> {
    link: &'a Link,
    kind: Kind,
    under_way: Option<UnderWay<'a>>,
    repeat: Option<Repeat<'a>>,
}

/// A request that was sent.
struct UnderWay<'a> {
    _turn: Option<Turn<'a>>,
    pending: PendingRequest<'a>,
    sent: Sent,
    /// The number of requests that the server had put off before.
    put_off: u64,
}

impl<'a> Exchange<'a> {
    pub(super) fn new(link: &'a Link, kind: Kind) -> Exchange<'a> {
        Exchange { link, kind, under_way: None, repeat: None }
    }

    /// Returns the client over which the request must be sent at once. Waits only while the first multi-read is under way, and
    /// before a read also while a request is being repeated.
    pub(super) async fn begin(&mut self) -> Result<Arc<zk::Client>, Fault> {
        let link = self.link;
        if self.kind == Kind::Read && self.repeat.is_none() && link.throttling.is_repeating() {
            // The request may be a fence that this read has to follow.
            link.throttling.pause(false, &mut None).await;
        }
        let turn = match link.multi_read.try_turn() {
            Err(busy) if self.kind != Kind::Alone => busy.wait().await,
            turn => turn.ok().flatten(),
        };
        let put_off = link.throttling.answers();
        let client = link.client.load_full().ok_or_else(|| link.unsent_fault())?;
        let pending = link.traffic.begin();
        let sent = link.lease.note_request();
        self.under_way = Some(UnderWay { _turn: turn, pending, sent, put_off });
        Ok(client)
    }

    /// Ends the request, which succeeded or failed with `fault`. A write that a quorum has committed extends the lease, counted
    /// from the moment just before it was sent. Returns `None` if the outcome counts, or the wait after which the request must be
    /// made again; see `throttling.rs`.
    pub(super) fn finish(
        &mut self,
        fault: Option<&Fault>,
    ) -> Option<Pin<Box<dyn Future<Output = ()> + Send + 'a>>> {
        let UnderWay { pending, sent, put_off, _turn } = self.under_way.take()?;
        let (throttling, lease) = (&self.link.throttling, &self.link.lease);
        let throttled = matches!(fault, Some(Fault::Refused(Refusal::Throttled)));
        if throttled {
            // The server answered by itself, without the leader.
            pending.answered();
        } else if fault.is_none_or(Fault::is_answer) {
            pending.answered();
            let now = lease.note_answer(sent);
            if self.kind == Kind::Write && proves_commit(fault) {
                lease.extend(sent.at);
                self.link.group_commit().note_write(sent.at.until(now));
            }
        }
        let is_outdated = self.kind == Kind::Read && throttling.answers() != put_off;
        if !throttled {
            // Otherwise reads that were put off themselves would wait for each other.
            self.repeat = None;
        }
        (throttled || is_outdated).then(|| throttling.pause(throttled, &mut self.repeat))
    }
}
