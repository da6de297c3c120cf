//! The steps that every request takes: it waits until it may be sent, is counted, extends the lease, and is repeated if it was throttled.

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;

use super::Link;
use super::lease::{Sent, proves_commit};
use super::multi_read::RequestPermit;
use super::throttling::Repeat;
use super::traffic::PendingRequest;
use crate::session::protocol::{Fault, Refusal};
use crate::session::wire::Client;

/// The kinds of requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// A write, which a quorum commits unless the server refuses it by itself.
    Write,
    /// A request that proves no commit, such as a `sync`, which a deposed leader may answer alone.
    Sync,
    /// A read, which the server answers alone, even without a leader. It can safely be repeated.
    Read,
    /// A link's first multi-read, which is sent while all other requests wait.
    Alone,
}

/// One request, including its retries after throttling.
pub(super) struct Exchange<'a> {
    link: &'a Link,
    kind: Kind,
    in_flight: Option<InFlight<'a>>,
    repeat: Option<Repeat<'a>>,
}

/// A request that was sent.
struct InFlight<'a> {
    _permit: Option<RequestPermit<'a>>,
    pending: PendingRequest<'a>,
    sent: Sent,
    /// The number of throttled responses on the link when this request was sent.
    throttled_before: u64,
}

impl<'a> Exchange<'a> {
    pub(super) fn new(link: &'a Link, kind: Kind) -> Exchange<'a> {
        Exchange { link, kind, in_flight: None, repeat: None }
    }

    /// Returns the client over which the request must be sent at once. Waits only while the first multi-read is under way, and
    /// before a read also while a request is being repeated.
    pub(super) async fn begin(&mut self) -> Result<Arc<Client>, Fault> {
        let link = self.link;
        if self.kind == Kind::Read && self.repeat.is_none() && link.throttling.is_repeating() {
            // Hold the read back, because the throttled request may be a quorum sync that it must follow.
            link.throttling.pause(false, &mut None).await;
        }
        let permit = match link.multi_read.try_permit() {
            Err(busy) if self.kind != Kind::Alone => busy.wait().await,
            permit => permit.ok().flatten(),
        };
        let throttled_before = link.throttling.answers();
        let client = link.client.load_full().ok_or_else(|| link.unsent_fault())?;
        let pending = link.traffic.begin();
        let sent = link.lease.note_request();
        self.in_flight = Some(InFlight { _permit: permit, pending, sent, throttled_before });
        Ok(client)
    }

    /// Ends the request, which succeeded or failed with `fault`. A write that a quorum has committed extends the lease, counted
    /// from the moment just before it was sent. Returns `None` if the outcome counts, or the wait after which the request must be
    /// made again; see `throttling.rs`.
    pub(super) fn finish(
        &mut self,
        fault: Option<&Fault>,
    ) -> Option<Pin<Box<dyn Future<Output = ()> + Send + 'a>>> {
        let InFlight { pending, sent, throttled_before, _permit } = self.in_flight.take()?;
        let (throttling, lease) = (&self.link.throttling, &self.link.lease);
        let throttled = matches!(fault, Some(Fault::Refused(Refusal::Throttled)));
        if throttled {
            // The server answered by itself, without the leader.
            pending.answered();
            lease.note_answer(sent);
        } else if fault.is_none_or(Fault::is_answer) {
            pending.answered();
            let took = sent.at.until(lease.note_answer(sent));
            let durations = &self.link.durations;
            let durations = if self.kind == Kind::Write { &durations.writes } else { &durations.reads };
            durations.record(took);
            if self.kind == Kind::Write && proves_commit(fault) {
                lease.extend(sent.at);
                self.link.traffic.note_write(took);
            }
        }
        let is_outdated = self.kind == Kind::Read && throttling.answers() != throttled_before;
        if !throttled {
            // Stop counting as a retry, or throttled reads would wait for each other forever.
            self.repeat = None;
        }
        (throttled || is_outdated).then(|| throttling.pause(throttled, &mut self.repeat))
    }
}

impl Drop for Exchange<'_> {
    fn drop(&mut self) {
        if let Some(request) = self.in_flight.as_ref().filter(|_| !self.link.has_ended()) {
            self.link.lease.note_abandoned(request.sent);
        }
    }
}
