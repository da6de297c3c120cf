//! Implements `sum_then_reset`: returns the sum and subtracts it, so that each add is in the result of exactly one call.
//!
//! 1. Read the base and all stripes (`sum.rs`). If the sum is 0, there is nothing to take. Otherwise pin the base (`ledger/pin.rs`).
//! 2. One `multi` deletes the pin, subtracts the sum from the base, on condition that the base has not changed since, and creates
//!    the *receipt*, a stripe that holds 0 and has a `live` child. Stripes are never reset, so flushes do not conflict with this
//!    write: whatever is flushed after step 1 is in the next sum. If the write is refused, another client has merged stripes or
//!    has taken the sum: go to 1.
//! 3. If the reply is lost: delete the pin, and read the receipt. If it exists, the sum was taken. Otherwise it was not and never will
//!    be, because the pin is gone: go to 1.
//! 4. Delete the receipt. If the process is killed first, the receipt is merged like any other abandoned stripe.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use futures_util::future::join;

use super::StripedCounter;
use super::adder::Adder;
use super::sum::Part;
use crate::context::Context;
use crate::counters::counter::CounterFormat;
use crate::counters::stripes::{PREFIX, live_marker_path};
use crate::error::{Error, ErrorCode, Result};
use crate::ledger::{NodePin, RECORD_RETENTION};
use crate::op::{Op, Retry};
use crate::session::{Fault, NodeMode, Refusal, Write};
use crate::util::time::BootInstant;
use crate::util::uuids;

impl StripedCounter {
    /// Returns the [`sum`](StripedCounter::sum) and subtracts it, so that the next sum starts at 0. Each add that was flushed is in the
    /// result of exactly one call, whichever clients flush or call this at the same time. Three round trips, or one if the sum is 0.
    ///
    /// The sum is subtracted from the node at the path, so that a plain [`Counter`](crate::Counter) there may read a negative number.
    ///
    /// # Errors
    /// - Those of [`sum`](StripedCounter::sum), and `QUOTA`. The sum stays as it is.
    /// - `OVERFLOW` also if the clients that are connected have added more than 64 bits hold since they connected.
    /// - `INDETERMINATE` if the timeout passes while the write is in flight. The sum may have been subtracted, and is lost then.
    ///
    /// # Cancel safety
    /// Not safe: the sum may have been subtracted.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// let requests = client.striped_counter("/counters/requests");
    /// println!("{} requests since the last report", requests.sum_then_reset().await?);
    /// # Ok(()) }
    /// ```
    pub fn sum_then_reset(&self) -> Op<i64> {
        Op::attempt(|| {
            let (context, adder) = self.parts()?;
            let runtime = context.runtime().clone();
            Ok(Op::new(&runtime, move |deadline| async move {
                let retry = deadline.retry();
                let is_sent = AtomicBool::new(false);
                let deadline = context.bounded(deadline);
                let timeout = deadline.timeout();
                let taken = deadline.run(adder.take_sum(&context, retry, &is_sent)).await;
                taken.unwrap_or_else(|| {
                    Err(adder.sum_timed_out(is_sent.into_inner(), context.is_answering(timeout)))
                })
            }))
        })
    }
}

impl Adder {
    /// Reads the sum and subtracts it (steps 1 to 4). `is_sent` is true while a write with an unknown outcome is in flight.
    async fn take_sum(
        self: &Arc<Self>,
        context: &Arc<Context>,
        retry: Retry,
        is_sent: &AtomicBool,
    ) -> Result<i64> {
        loop {
            let snapshot = self.snapshot(context, retry).await?;
            let sum = snapshot.total()?;
            match &snapshot.base {
                Some(base) if sum != 0 => {
                    if self.subtract(context, base, sum, is_sent).await? {
                        let _detached = self.merge_abandoned(context, &snapshot);
                        return Ok(sum);
                    }
                }
                _ => return Ok(0),
            }
        }
    }

    /// Subtracts `sum` from the base (steps 2 to 4). Returns `false` if the base has changed, so that nothing was subtracted.
    async fn subtract(
        &self,
        context: &Arc<Context>,
        base: &Part,
        sum: i64,
        is_sent: &AtomicBool,
    ) -> Result<bool> {
        if base.version == -1 {
            let message =
                format!("{}: its node has the version -1, which no write can be conditional on", self.name());
            return Err(Error::new(ErrorCode::Unsupported, message));
        }
        let rest = base.value.checked_sub(sum).ok_or_else(|| {
            let message =
                format!("{}: subtracting {sum} from {} leaves the 64-bit range", self.name(), base.value);
            Error::new(ErrorCode::Overflow, message)
        })?;
        let session = context.session(Retry::UntilDone).await?;
        let Ok(link) = session.link().await else { return Ok(false) };
        let pin = match NodePin::create(context, &link, self.path()).await {
            Ok((pin, pinned)) if pinned.czxid == base.czxid => pin,
            Ok(_) | Err(Fault::Refused(Refusal::NoNode) | Fault::Gone) => return Ok(false),
            Err(Fault::Unknown) => {
                session.wait_reconnect(&link).await;
                return Ok(false);
            }
            Err(fault) => return Err(fault.into_error(&self.name())),
        };
        let receipt = self.path.child(&format!("{PREFIX}{}", uuids::random().simple()));
        let (owner, zero) = (live_marker_path(&receipt), CounterFormat::I64.encode(0));
        let create = |path, data| Write::Create { path, data, mode: NodeMode::Persistent };
        let rest = CounterFormat::I64.encode(rest);
        let subtract = Write::Set { path: self.path(), data: &rest, version: Some(base.version) };
        is_sent.store(true, Ordering::Relaxed);
        let sent = BootInstant::now();
        let writes = [pin.delete(), subtract, create(&receipt, &zero), create(&owner, b"")];
        let is_subtracted = match link.multi(&writes).await.map_err(|fault| fault.fault) {
            Ok(_) => true,
            Err(Fault::Refused(Refusal::BadVersion | Refusal::NoNode) | Fault::Gone) => false,
            Err(Fault::Unknown) => {
                session.wait_reconnect(&link).await;
                self.find_receipt(context, &pin, &receipt, sent).await?
            }
            Err(fault) => return Err(fault.into_error(&self.name())),
        };
        is_sent.store(false, Ordering::Relaxed);
        if is_subtracted {
            pin.forget();
            // Delete the receipt in the background (step 4). If that fails, it is later merged like any abandoned stripe.
            let _detached = context.spawn(async move {
                let delete = [&owner, &receipt].map(|path| Write::Delete { path, version: None });
                link.multi(&delete).await.map(drop)
            });
        }
        Ok(is_subtracted)
    }

    /// Returns whether a write whose response was lost was applied, by looking for its receipt (step 3).
    async fn find_receipt(
        &self,
        context: &Context,
        pin: &NodePin,
        receipt: &str,
        sent: BootInstant,
    ) -> Result<bool> {
        let is_lost = |fault: &Fault| matches!(fault, Fault::Unknown | Fault::Gone);
        loop {
            let session = context.session(Retry::UntilDone).await;
            let session = session.map_err(|_| self.sum_is_indeterminate("the client was closed"))?;
            let Ok(link) = session.quorum_synced_link().await else { continue };
            let (written, receipt) = join(link.delete(pin.path()), link.get(receipt)).await;
            match (written, receipt) {
                (Err(fault), _) | (_, Err(fault)) if is_lost(&fault) => session.wait_reconnect(&link).await,
                (_, Ok(_)) => return Ok(true),
                // After this long, a missing receipt proves nothing, because it may have been merged.
                (_, Err(Fault::Refused(Refusal::NoNode)))
                    if sent.until(BootInstant::now()) > RECORD_RETENTION / 2 =>
                {
                    return Err(self.sum_is_indeterminate("no server could be reached for too long"));
                }
                (Ok(()) | Err(Fault::Refused(Refusal::NoNode)), Err(Fault::Refused(Refusal::NoNode))) => {
                    return Ok(false);
                }
                _ => return Err(self.sum_is_indeterminate("the server refuses to tell")),
            }
        }
    }

    fn sum_timed_out(&self, is_sent: bool, is_answering: bool) -> Error {
        match is_sent {
            true => self.sum_is_indeterminate("timed out while the write was in flight"),
            false => {
                let message = format!("{}: timed out before the sum was taken", self.name());
                Error::new(ErrorCode::Timeout, message).unreachable_if(!is_answering)
            }
        }
    }

    fn sum_is_indeterminate(&self, why: &str) -> Error {
        let message = format!("{}: {why}; the sum may or may not have been reset", self.name());
        Error::new(ErrorCode::Indeterminate, message)
    }
}
