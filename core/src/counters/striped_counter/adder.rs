//! The amounts that one client has added and not written yet, and the task that writes them.

use std::future;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{Notify, oneshot};
use tokio::time::sleep;

use super::stripe::Stripe;
use crate::context::Context;
use crate::error::{Error, ErrorCode, Result};
use crate::metrics::Instruments;
use crate::op::Answer;
use crate::path::ZnodePath;
use crate::runtime::restarted;
use crate::util::time::{Instant, sleep_until};

/// The time after which a failed write is tried again.
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// One client's pending adds and stripe for one striped counter.
#[derive(Debug)]
pub(super) struct Adder {
    pub(super) path: ZnodePath,
    pending: Mutex<Pending>,
    /// Wakes the task when it has to write sooner.
    wake: Notify,
    /// The name of the stripe that is being created, kept so that a retry after a lost response uses the same name.
    pub(super) next_name: Mutex<Option<String>>,
    /// The stripes' names from the last sum, so that the next sum can read them along with its listing. Empty if there are too
    /// many for one request.
    pub(super) stripes: Mutex<Arc<Vec<String>>>,
    /// Held during a merge, because concurrent merges would conflict.
    pub(super) merging: tokio::sync::Mutex<()>,
}

#[derive(Debug, Default)]
struct Pending {
    /// The sum of the adds that are not part of any write yet. The task runs while it is not 0.
    unwritten: i128,
    /// When the task writes next. `None` if nothing is due.
    due: Option<Instant>,
    /// The flushes that wait for the write of `unwritten`.
    flushes: Vec<oneshot::Sender<Result<()>>>,
    running: bool,
    /// The value that the stripe will have after the write in flight. That write's delta is no longer included in `unwritten`.
    in_flight: Option<i128>,
    /// The stripe as this client last wrote it. `None` if there is no stripe, or while it is moved into the `Batch` being
    /// written.
    stripe: Option<Stripe>,
    /// Whether anything was added since the last check for idle stripes.
    is_used: bool,
    /// A stripe that is to be merged, because this client will not write it again.
    given_up: Option<Stripe>,
    /// The name of the stripe that is being written.
    writing: Option<String>,
    /// The error of a write with an unknown outcome, which no flush has reported yet.
    unreported: Option<Error>,
    /// The client is being closed.
    closed: bool,
}

impl Pending {
    /// Returns whether everything has been written and every error has been reported.
    fn is_idle(&self) -> bool {
        !self.running && self.unreported.is_none()
    }

    /// Returns the value of the stripe, after the write under way if there is one.
    fn written(&self) -> i128 {
        self.in_flight.unwrap_or_else(|| self.stripe.as_ref().map_or(0, |stripe| stripe.value.into()))
    }
}

/// The content of one write.
pub(super) struct Batch {
    pub(super) delta: i64,
    pub(super) stripe: Option<Stripe>,
    flushes: Vec<oneshot::Sender<Result<()>>>,
}

/// The next step of the task.
enum Next {
    Write(Batch),
    WaitUntil(Option<Instant>),
    End,
}

impl Adder {
    pub(super) fn new(path: &ZnodePath, closed: bool) -> Arc<Adder> {
        let pending = Mutex::new(Pending { closed, ..Pending::default() });
        Arc::new(Adder {
            path: path.clone(),
            pending,
            wake: Notify::new(),
            next_name: Mutex::default(),
            stripes: Mutex::default(),
            merging: tokio::sync::Mutex::default(),
        })
    }

    pub(super) fn path(&self) -> &str {
        self.path.as_str()
    }

    /// Returns the name of the counter in messages.
    pub(super) fn name(&self) -> String {
        format!("striped counter {}", self.path())
    }

    /// Adds `n`, to be written within the interval.
    ///
    /// # Errors
    /// `OVERFLOW` if the stripe could not hold the sum, which is checked here so that the write cannot fail on it later;
    /// `CLOSED`.
    pub(super) fn add(
        self: &Arc<Self>,
        context: &Arc<Context>,
        n: i64,
        within: Duration,
        instruments: &Arc<Instruments>,
    ) -> Result<()> {
        let mut pending = self.pending.lock();
        if pending.closed {
            return Err(Error::closed());
        }
        let added = pending.written() + pending.unwritten;
        if i64::try_from(added + i128::from(n)).is_err() {
            let message = format!(
                "{}: adding {n} to the {added} that this client has added gives a sum outside the 64-bit range",
                self.name()
            );
            return Err(Error::new(ErrorCode::Overflow, message));
        }
        pending.unwritten += i128::from(n);
        pending.is_used = true;
        let due = Instant::now().checked_add(within);
        if pending.running {
            self.schedule_write(&mut pending, due);
        } else if pending.unwritten != 0 {
            (pending.running, pending.due) = (true, due);
            let (adder, running, instruments) = (self.clone(), context.clone(), instruments.clone());
            let mut is_restart = false;
            let run = move || {
                if std::mem::replace(&mut is_restart, true) {
                    adder.note_panic();
                }
                adder.clone().run(running.clone(), instruments.clone())
            };
            let _detached = context.spawn(restarted(run));
        }
        Ok(())
    }

    pub(super) fn is_idle(&self) -> bool {
        self.pending.lock().is_idle()
    }

    /// Starts writing all pending adds now. The returned answer completes when they are written, or fails at once if an earlier
    /// write left an unreported error.
    pub(super) fn flush(&self) -> Answer<()> {
        self.request_flush(&mut self.pending.lock())
    }

    fn request_flush(&self, pending: &mut Pending) -> Answer<()> {
        let (sender, answer) = oneshot::channel();
        let outcome = match pending.unreported.take() {
            Some(error) => Err(error),
            None if pending.running => {
                pending.flushes.push(sender);
                self.schedule_write(pending, Some(Instant::now()));
                return answer.into();
            }
            None if pending.closed => Err(Error::closed()),
            None => Ok(()),
        };
        drop(sender.send(outcome));
        answer.into()
    }

    /// Refuses further adds, and writes the pending ones.
    pub(super) async fn close(&self) -> Result<()> {
        self.pending.lock().closed = true;
        self.write_pending().await
    }

    /// Writes the pending adds, even after a write whose outcome is unknown.
    pub(super) async fn write_pending(&self) -> Result<()> {
        let flush_unless_idle = || {
            let mut pending = self.pending.lock();
            (!pending.is_idle()).then(|| self.request_flush(&mut pending))
        };
        let mut earlier = Ok(());
        while let Some(answer) = flush_unless_idle() {
            match answer.await.unwrap_or_else(|_| Err(Error::closed())) {
                // Keep flushing, because adds made since that write began are still pending, and no later flush may come.
                Err(error) if error.code() == ErrorCode::Indeterminate => earlier = Err(error),
                outcome => return outcome.and(earlier),
            }
        }
        earlier
    }

    /// Removes and returns this client's stripes, so that a closing client can release them for merging.
    pub(super) fn take_stripes(&self) -> impl Iterator<Item = Stripe> {
        let mut pending = self.pending.lock();
        [pending.stripe.take(), pending.given_up.take()].into_iter().flatten()
    }

    /// Gives up the stripe if nothing was added since the last call: the next add creates another one. Returns whether there is a
    /// stripe to merge.
    pub(super) fn give_up_idle_stripe(&self) -> bool {
        let mut pending = self.pending.lock();
        let was_used = std::mem::replace(&mut pending.is_used, false);
        if !was_used && !pending.running && pending.given_up.is_none() {
            pending.given_up = pending.stripe.take();
        }
        pending.given_up.is_some()
    }

    /// Returns the name of the stripe that this client has given up.
    pub(super) fn given_up(&self) -> Option<String> {
        self.pending.lock().given_up.as_ref().map(|stripe| stripe.name.clone())
    }

    /// Forgets the stripe that was given up, because it has been merged.
    pub(super) fn forget_given_up(&self) {
        self.pending.lock().given_up = None;
    }

    /// Returns whether the adder has no pending work and no stripe, so that it can be dropped.
    pub(super) fn is_empty(&self) -> bool {
        let pending = self.pending.lock();
        pending.is_idle() && pending.stripe.is_none() && pending.given_up.is_none()
    }

    /// Starts writing all pending adds now, without waiting for the result.
    pub(super) fn flush_in_background(&self) {
        let mut pending = self.pending.lock();
        if pending.running {
            self.schedule_write(&mut pending, Some(Instant::now()));
        }
    }

    /// Returns whether the stripe of this name is being written.
    pub(super) fn is_writing(&self, name: &str) -> bool {
        self.pending.lock().writing.as_deref() == Some(name)
    }

    pub(super) fn set_writing(&self, name: &str) {
        self.pending.lock().writing = Some(name.to_owned());
    }

    fn schedule_write(&self, pending: &mut Pending, at: Option<Instant>) {
        if at.is_some_and(|at| pending.due.is_none_or(|due| at < due)) {
            pending.due = at;
            self.wake.notify_one();
        }
    }

    /// Runs the task: makes one write after another until nothing is waiting. The task keeps the client open.
    async fn run(self: Arc<Self>, context: Arc<Context>, instruments: Arc<Instruments>) {
        loop {
            let mut batch = match self.next() {
                Next::Write(batch) => batch,
                Next::WaitUntil(due) => {
                    let due = async {
                        match due {
                            Some(due) => sleep_until(due).await,
                            None => future::pending().await,
                        }
                    };
                    tokio::select! {
                        () = due => {}
                        () = self.wake.notified() => {}
                        // Flush when the client closes. The write fails with `CLOSED`, which ends this task.
                        () = context.closing() => self.flush_in_background(),
                    }
                    continue;
                }
                Next::End => return,
            };
            let outcome = tokio::select! {
                outcome = self.write(&context, &mut batch) => outcome,
                () = wait_until_abandoned(&context) => Err(Error::closed()),
            };
            // Don't count an empty flush as a change in the metrics.
            if batch.delta != 0 {
                instruments.count_change(&outcome);
            }
            self.complete(batch, outcome);
        }
    }

    /// Records that the task panicked, so that the outcome of a write under way is unknown.
    fn note_panic(&self) {
        let mut pending = self.pending.lock();
        pending.writing = None;
        if pending.in_flight.take().is_some() {
            let message =
                format!("{}: a task panicked; its write may or may not have been applied", self.name());
            pending.unreported = Some(Error::new(ErrorCode::Indeterminate, message));
        }
    }

    fn next(&self) -> Next {
        let mut pending = self.pending.lock();
        if pending.unwritten == 0 && pending.flushes.is_empty() {
            (pending.running, pending.due) = (false, None);
            return Next::End;
        }
        if pending.due.is_none_or(|due| due > Instant::now()) {
            return Next::WaitUntil(pending.due);
        }
        // Clamp the delta to an `i64`, and leave the rest for the next write. The distance from a very low value to a very high
        // one may not fit in 64 bits.
        let delta = pending.unwritten.clamp(i64::MIN.into(), i64::MAX.into());
        pending.unwritten -= delta;
        pending.in_flight = Some(pending.written() + delta);
        let (stripe, mut flushes) = (pending.stripe.take(), Vec::new());
        if pending.unwritten == 0 {
            pending.due = None;
            flushes.append(&mut pending.flushes);
        }
        Next::Write(Batch { delta: delta as i64, stripe, flushes })
    }

    /// Records the outcome of a write, and answers the flushes that waited for it.
    fn complete(&self, batch: Batch, outcome: Result<()>) {
        let Batch { delta, stripe, mut flushes } = batch;
        let mut pending = self.pending.lock();
        pending.stripe = stripe;
        pending.writing = None;
        pending.in_flight = None;
        let code = outcome.as_ref().err().map(Error::code);
        match code {
            None => {}
            Some(ErrorCode::Indeterminate) => flushes.append(&mut pending.flushes),
            Some(ErrorCode::Closed) => {
                (pending.closed, pending.unwritten) = (true, 0);
                flushes.append(&mut pending.flushes);
            }
            Some(_) => {
                pending.unwritten += i128::from(delta);
                self.schedule_write(&mut pending, Some(Instant::now() + RETRY_DELAY));
            }
        }
        if let Err(error) = &outcome {
            tracing::warn!(path = self.path(), delta, %error, "flush failed");
        }
        let delivered = flushes.into_iter().filter_map(|caller| caller.send(outcome.clone()).ok()).count();
        if let (Err(error), Some(ErrorCode::Indeterminate), 0) = (outcome, code, delivered) {
            pending.unreported = Some(error);
        }
    }
}

/// Waits until the client has had no handles for at least one session timeout.
async fn wait_until_abandoned(context: &Context) {
    let mut before = None;
    loop {
        sleep(context.options().session_timeout).await;
        let unused_generation = context.unused_generation();
        if unused_generation.is_some() && unused_generation == before {
            return;
        }
        before = unused_generation;
    }
}
