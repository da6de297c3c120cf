//! Drives the scheduler of one limiter in this client: sends its requests, and wakes up when permits become usable.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::{BoxFuture, OptionFuture};
use parking_lot::Mutex;
use tokio::sync::{Notify, oneshot};

use super::caller::{Caller, Grant, Verdict};
use super::early_calls::EarlyCalls;
use super::limit_warnings::LimitWarnings;
use super::scheduler::{IdleState, Now, Scheduler, Step, Wake};
use super::tickets::{Detour, Drawing};
use crate::context::Context;
use crate::error::{Error, ErrorCode, Result};
use crate::ledger::Ledger;
use crate::limits::on_unreachable::OnUnreachable;
use crate::limits::rate_limiter::decision::Decision;
use crate::limits::rate_limiter::shared::{
    Command, Limit, LimiterNode, Offer, Request, RequestOutcome, Role, Route, WaitLimit,
};
use crate::op::{Answer, Deadline};
use crate::path::ZnodePath;
use crate::runtime::guarded;
use crate::util::random;
use crate::util::time::{BootInstant, Instant};

/// The driver wakes up at least this often, to notice that its waiters have gone and stop keeping the client alive.
const MAX_SLEEP: Duration = Duration::from_secs(1);

/// The permits that a call asks for, and the numbers of its handle.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Call {
    pub(crate) permits: u64,
    pub(crate) limit: Limit,
    pub(crate) role: Role,
}

#[derive(Debug)]
pub(crate) struct Driver {
    pub(crate) early_calls: EarlyCalls,
    path: ZnodePath,
    ledger: Arc<Ledger<LimiterNode>>,
    scheduler: Mutex<Scheduler>,
    warnings: Arc<LimitWarnings>,
    /// Notified when there may be something to do.
    wake: Notify,
    /// Set while the client is closing. Dropping it tells the close that the task has ended.
    stopped: Mutex<Option<oneshot::Sender<()>>>,
}

impl Driver {
    pub(super) fn new(
        path: &ZnodePath,
        ledger: Arc<Ledger<LimiterNode>>,
        scheduler: Scheduler,
        warnings: Arc<LimitWarnings>,
    ) -> Driver {
        let (scheduler, stopped) = (Mutex::new(scheduler), Mutex::default());
        let early_calls = EarlyCalls::default();
        Driver { early_calls, path: path.clone(), ledger, scheduler, warnings, wake: Notify::new(), stopped }
    }

    /// Returns whether the limiter was not used for a while.
    pub(super) fn is_idle(&self) -> bool {
        self.ledger.is_idle()
    }

    /// Returns whether a request is pending.
    pub(crate) fn has_request(&self) -> bool {
        self.scheduler.lock().has_request()
    }

    /// Returns the state that the client must remember after dropping this idle driver, or `None` if there is none.
    pub(super) fn idle_state(&self) -> Option<IdleState> {
        self.scheduler.lock().idle_state(Instant::now())
    }

    /// Fails all waiters, and starts returning their reserved permits to the node. The returned receiver completes when that is
    /// done. Returns `None` if the driver's task is not running.
    pub(super) fn begin_close(&self) -> Option<oneshot::Receiver<()>> {
        let mut scheduler = self.scheduler.lock();
        let verdicts = scheduler.begin_close()?;
        let (sender, stopped) = oneshot::channel();
        *self.stopped.lock() = Some(sender);
        drop(scheduler);
        fail(verdicts);
        self.wake.notify_one();
        Some(stopped)
    }

    /// Answers a call for permits at once, or queues it. Returns whether the caller has to wait for its answer.
    pub(crate) fn enter(
        self: &Arc<Self>,
        context: &Arc<Context>,
        Call { permits, limit, role }: Call,
        wait_limit: WaitLimit,
        choice: OnUnreachable,
        caller: Caller,
    ) -> Result<bool> {
        context.check_open()?;
        let now = now(context);
        let mut scheduler = self.scheduler.lock();
        scheduler.note_rollbacks(context.supervisor().rollbacks());
        scheduler.note_call(limit, role, permits, BootInstant::now);
        scheduler.update_offer(BootInstant::now);
        scheduler.check_permits(permits, now.instant)?;
        let verdict = match (scheduler.try_answer(permits, wait_limit, now), now.leader) {
            (Some(Verdict::Granted), Some(leader)) => {
                let verdict = scheduler.grant(&caller, permits, leader);
                Some((caller, verdict))
            }
            (Some(verdict), _) => Some((caller, verdict)),
            (None, _) => {
                if wait_limit == WaitLimit::None {
                    choice.check_reachable(context)?;
                }
                scheduler.enqueue(permits, wait_limit, caller);
                None
            }
        };
        let waits = verdict.is_none();
        let wake = scheduler.wake_driver(waits, now);
        drop(scheduler);
        match wake {
            Some(Wake::Start) => {
                let failing = self.clone();
                let on_panic = move || failing.fail_all(&Error::internal("the rate limiter's task panicked"));
                let task = guarded(Box::pin(self.clone().run(context.clone())), Box::new(on_panic));
                drop(context.spawn(task));
            }
            Some(Wake::Notify) => self.wake.notify_one(),
            None => {}
        }
        self.answer(context, verdict);
        Ok(waits)
    }

    /// The driver's task. Runs until no caller is waiting and nothing is left to report to the node.
    async fn run(self: Arc<Self>, context: Arc<Context>) {
        let mut pending = None;
        let mut closing = pin!(context.closing());
        loop {
            let Step { verdicts, request, wake_after, is_idle } = self.step(&context);
            self.answer(&context, verdicts);
            if let Some(request) = request {
                match self.send(&context, request) {
                    Ok(answer) => pending = Some(answer),
                    Err(error) => return self.fail_all(&error),
                }
            }
            if is_idle {
                return;
            }
            tokio::select! {
                Some(outcome) = OptionFuture::from(pending.as_mut()) => {
                    pending = None;
                    match outcome {
                        Ok(outcome) => self.answer(&context, self.update_state(|scheduler| {
                            scheduler.handle_answer(outcome, Instant::now(), random::fraction())
                        })),
                        Err(detour) => self.scheduler.lock().handle_detour(detour, Instant::now()),
                    }
                }
                () = tokio::time::sleep(wake_after.unwrap_or(MAX_SLEEP).min(MAX_SLEEP)) => {}
                () = self.wake.notified() => {}
                () = &mut closing => return self.fail_all(&Error::closed()),
            }
        }
    }

    /// Sends a request of the scheduler by its route.
    fn send<'a>(
        &'a self,
        context: &'a Arc<Context>,
        request: Request,
    ) -> Result<BoxFuture<'a, Result<Result<RequestOutcome>, Detour>>> {
        if let Route::Draw { creates, reads_first } = request.route {
            let drawing = Drawing { context, ledger: &self.ledger, path: &self.path, request };
            return Ok(Box::pin(async move {
                let (outcome, ticket) = drawing.run(creates, reads_first).await?;
                ticket.inspect(|ticket| self.scheduler.lock().note_draw(*ticket));
                Ok(Ok(outcome))
            }));
        }
        let answer = self.ledger.request(context, Deadline::Never, request, |caller| caller)?;
        Ok(Box::pin(answer.map(|answer| match answer {
            // The request has no deadline, so it was withdrawn.
            Ok(Err(error)) if error.code() == ErrorCode::Timeout => Err(Detour::Crowded),
            Ok(outcome) => Ok(outcome),
            Err(_) => Ok(Err(Error::internal("a request was dropped unanswered"))),
        })))
    }

    fn step(&self, context: &Context) -> Step {
        let mut scheduler = self.scheduler.lock();
        scheduler.note_rollbacks(context.supervisor().rollbacks());
        scheduler.update_offer(BootInstant::now);
        let step = scheduler.step(now(context), self.ledger.clients());
        if step.is_idle {
            *self.stopped.lock() = None;
        }
        step
    }

    /// Returns whether `permits` would be granted now, if that is known without a request.
    pub(crate) fn peek(
        &self,
        context: &Context,
        Call { permits, limit, role }: Call,
    ) -> Result<Option<Decision>> {
        let (now, scheduler) = (now(context), self.scheduler.lock());
        // Another client's stricter limit makes no peek invalid that fits the handle's own.
        if role != Role::Own || permits > limit.burst || scheduler.is_updated() {
            scheduler.check_permits(permits, now.instant)?;
        }
        let allowed = scheduler.peek(permits, now, false);
        Ok(allowed.map(|allowed| scheduler.decision(permits, allowed, now)))
    }

    /// Applies the result of a [`read`](Driver::read), and returns whether `permits` would be granted now.
    pub(crate) fn peek_at(&self, context: &Context, permits: u64, seen: RequestOutcome) -> Decision {
        let now = now(context);
        if let Some(limit) = seen.reservations.limit().filter(|_| seen.is_assumed) {
            // Decide on a temporary scheduler. The node has no limit yet, and other callers must not see the one that this peek
            // assumed.
            let mut other = Scheduler::new(Offer { limit, made: context.created() });
            other.update_state(seen.reservations, seen.decided, &mut Vec::new());
            let allowed = other.peek(permits, now, true).unwrap_or(false);
            return other.decision(permits, allowed, now);
        }
        self.store_node_state(seen);
        let scheduler = self.scheduler.lock();
        let allowed = scheduler.peek(permits, now, true).unwrap_or(false);
        scheduler.decision(permits, allowed, now)
    }

    /// Builds the [`Decision`] for a call that asked for `permits`. `allowed` tells whether they were granted.
    pub(crate) fn decision(&self, context: &Context, permits: u64, allowed: bool) -> Decision {
        let now = now(context);
        self.scheduler.lock().decision(permits, allowed, now)
    }

    /// Returns the time after which a refused caller should ask for `permits` again, if it is known.
    fn retry_after(&self, context: &Context, permits: u64) -> Option<Duration> {
        let now = now(context);
        self.scheduler.lock().retry_after(permits, now)
    }

    /// Starts a read of the node's state. If the node has no limit yet, the result assumes `limit`.
    pub(crate) fn read(&self, context: &Arc<Context>, limit: Limit) -> Result<Answer<RequestOutcome>> {
        // Offer this client's limit with the read. Otherwise a program that peeks before each acquire would never replace a
        // stored limit whose offer has lapsed (`shared/renewal.rs`).
        let own = self.scheduler.lock().offer().filter(|own| own.limit == limit);
        let offer = own.unwrap_or(Offer { limit, made: context.created() });
        let role = if own.is_some() { Role::Own } else { Role::Fallback };
        let request = Request { role, ..Request::new(Command::Report, offer) };
        self.ledger.request(context, Deadline::Never, request, |caller| caller)
    }

    /// Updates, resets or pauses the limiter, for a handle with this limit.
    pub(crate) async fn execute(
        &self,
        context: &Arc<Context>,
        deadline: Deadline,
        command: Command,
        limit: Limit,
    ) -> Result<()> {
        self.change(context, deadline, Request::new(command, Offer { limit, made: context.created() })).await
    }

    /// Tells the node that a caller has `used` more or fewer permits than it had `reserved`.
    pub(crate) async fn settle(
        &self,
        context: &Arc<Context>,
        deadline: Deadline,
        choice: OnUnreachable,
        grant: &Grant,
        (reserved, used): (u64, u64),
    ) -> Result<()> {
        let request = {
            let mut scheduler = self.scheduler.lock();
            scheduler.note_rollbacks(context.supervisor().rollbacks());
            scheduler.settle(grant, reserved, used)
        };
        let Some(request) = request else { return Ok(()) };
        let usages = request.usages.clone();
        let settled = match context.check_open().and_then(|()| choice.check_reachable(context)) {
            Ok(()) => self.change(context, deadline, request).await,
            Err(error) => Err(error),
        };
        if settled.as_ref().is_err_and(|error| error.code() != ErrorCode::Indeterminate) {
            self.scheduler.lock().undo_settlement(usages);
        }
        settled
    }

    /// Sends a change, such as a reset or a settlement, and then checks whether the waiters can be served earlier. If the request has
    /// not been sent by the deadline, it is withdrawn.
    async fn change(&self, context: &Arc<Context>, deadline: Deadline, request: Request) -> Result<()> {
        let answer = self.ledger.request(context, deadline, request, |caller| caller)?;
        let seen = answer.await.unwrap_or_else(|_| Err(Error::internal("a call was dropped unanswered")))?;
        self.reschedule_waiters(context, seen);
        Ok(())
    }

    /// Stores the node's state after a change that may have freed permits, and wakes the driver's task to serve the waiters.
    fn reschedule_waiters(&self, context: &Context, seen: RequestOutcome) {
        self.store_node_state(seen);
        let now = now(context);
        self.scheduler.lock().reschedule_waiters(now);
        self.wake.notify_one();
    }

    fn store_node_state(&self, RequestOutcome { reservations, decided, is_assumed, .. }: RequestOutcome) {
        if is_assumed {
            return self.scheduler.lock().forget_node();
        }
        let mut verdicts = Vec::new();
        self.update_state(|scheduler| scheduler.update_state(reservations, decided, &mut verdicts));
        fail(verdicts);
    }

    /// Runs `update` on the locked scheduler, and logs a message if that changed the limit in force.
    fn update_state<T>(&self, update: impl FnOnce(&mut Scheduler) -> T) -> T {
        let mut scheduler = self.scheduler.lock();
        let before = scheduler.limit();
        let result = update(&mut scheduler);
        let (limit, offer) = (scheduler.limit(), scheduler.offer());
        drop(scheduler);
        if let Some(offer) = offer.filter(|_| !limit.is_same(&before)) {
            self.warnings.log_change(&self.path, limit, offer.limit);
        }
        result
    }

    fn fail_all(&self, error: &Error) {
        let verdicts = self.scheduler.lock().close(error);
        *self.stopped.lock() = None;
        fail(verdicts);
    }

    /// Sends each caller its verdict. Don't call this with the scheduler locked, because sending can run the caller's code.
    fn answer(&self, context: &Context, verdicts: impl IntoIterator<Item = (Caller, Verdict)>) {
        for (caller, verdict) in verdicts {
            let decision = |permits, allowed| Ok(self.decision(context, permits, allowed));
            caller.answer(verdict, |permits| self.retry_after(context, permits), decision);
        }
    }
}

/// Answers callers whose verdicts are all failures, as [`Driver::answer`] does.
fn fail(verdicts: Vec<(Caller, Verdict)>) {
    for (caller, verdict) in verdicts {
        caller.answer(verdict, |_| None, |_, _| Err(Error::internal("a failed call has no decision")));
    }
}

fn now(context: &Context) -> Now {
    Now { instant: Instant::now(), leader: context.server_time_now() }
}
