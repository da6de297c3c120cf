//! Rate limiters: no window exceeds the limit (`permits.rs`), and without faults, permits are free when the limiter says so.

use std::collections::BTreeMap;

use futures_util::FutureExt;
use futures_util::future::{BoxFuture, join_all};
use parking_lot::Mutex;
use zkcoord::{Decision, ErrorCode, OnUnreachable, RateLimiter};
use zkcoord_world::{self as world, Host, sleep};

use super::Workload;
use super::permits::{Permits, Transfer};
use super::span::{Clocks, Moment, Span, millis, value};
use crate::caller::{Caller, Patience};
use crate::plan::Plan;
use crate::random::{chance, one_of};

pub struct RateLimiters {
    clocks: Clocks,
    /// The limits that programs and updates give.
    limits: Vec<Limit>,
    /// The limit of each host, if all its handles give the same.
    deployed: Option<Mutex<BTreeMap<Host, Limit>>>,
    updates: bool,
    refunds: bool,
    permits: Mutex<Permits>,
}

#[derive(Clone, Copy, Debug)]
struct Limit {
    permits: u64,
    per: u64,
    burst: Option<u64>,
}

impl Limit {
    fn at_once(self) -> u64 {
        self.burst.unwrap_or(self.permits)
    }

    /// Returns the most permits in a window, and the length of that window.
    fn window(self) -> (u64, u64) {
        let most = self.permits.max(self.at_once());
        (most, self.per * most / self.permits)
    }

    fn limiter(self, caller: &Caller) -> RateLimiter {
        let limiter = caller.client.rate_limiter("/limits/api", self.permits, millis(self.per));
        self.burst.into_iter().fold(limiter, RateLimiter::burst)
    }
}

impl RateLimiters {
    pub fn new(plan: &Plan) -> RateLimiters {
        let (per, same_per, bursts) = (one_of(&[500, 2000, 10_000, 60_000]), chance(0.75), chance(0.33));
        let limit = |_| {
            let permits = one_of(&[1, 3, 8, 20, 100]);
            let burst = (bursts && chance(0.5)).then(|| one_of(&[1, permits / 2 + 1, 3 * permits]));
            Limit { permits, per: if same_per { per } else { per * one_of(&[1, 2, 5]) }, burst }
        };
        let limits: Vec<Limit> = (0..one_of(&[1, 2, 3])).map(limit).collect();
        world::note(format!("{limits:?}"));
        RateLimiters {
            clocks: Clocks::of(plan),
            limits,
            deployed: chance(0.67).then(Mutex::default),
            updates: chance(0.33),
            refunds: chance(0.33),
            permits: Mutex::default(),
        }
    }

    fn give(&self, limit: Limit) -> Limit {
        let (given, most) = (&mut self.permits.lock().given, limit.window().0);
        if given.last().is_none_or(|(_, highest)| *highest < most) {
            given.push((Moment::now(), most));
        }
        limit
    }

    async fn any_call(&self, caller: &Caller) {
        let any = one_of(&self.limits);
        let limit = self.give(
            self.deployed.as_ref().map_or(any, |hosts| *hosts.lock().entry(caller.host).or_insert(any)),
        );
        let choice = if chance(0.25) {
            one_of(&[OnUnreachable::Allow, OnUnreachable::Deny])
        } else {
            OnUnreachable::Raise
        };
        let limiter = limit.limiter(caller).on_unreachable(choice);
        let permits = if chance(0.5) { 1 } else { fastrand::u64(1..=limit.at_once()) };
        let may_be_too_many = self.limits.iter().any(|limit| limit.permits.min(limit.at_once()) < permits);
        let expected: &[_] = if may_be_too_many { &[ErrorCode::InvalidArgument] } else { &[] };
        let (what, began) =
            (|call| format!("{call} {permits} of {}, {choice:?}", limit.permits), Moment::now());
        let is_granted = match fastrand::u32(..20) {
            0 if self.updates && chance(0.33) => return self.update(caller, &limiter).await,
            1 | 2 if self.refunds => return self.refund(caller, &limiter, permits).await,
            3 | 4 => {
                let decision = value(caller.call(what("peek"), limiter.peek(permits)).await, expected);
                return decision.into_iter().for_each(|decision| self.check(decision));
            }
            5..9 => value(caller.call(what("check"), limiter.check(permits)).await, expected)
                .inspect(|decision| self.check(*decision))
                .is_some_and(|decision| decision.allowed),
            9..12 => {
                value(caller.call(what("try"), limiter.try_acquire(permits)).await, expected) == Some(true)
            }
            _ => {
                // The queue of a slow limiter would outlast the run.
                let patience = match Patience::random() {
                    Patience::Unlimited if self.limits.iter().any(|limit| limit.per > 2000) => {
                        Patience::Timeout(300_000)
                    }
                    patience => patience,
                };
                value(caller.call_with(what("acquire"), limiter.acquire(permits), patience).await, expected)
                    .is_some()
            }
        };
        if is_granted && choice != OnUnreachable::Allow {
            // The permits were granted just now, or before a pause of the host.
            let mut span = Span::since(began);
            if caller.host.has_run_since(span.ended.time.saturating_sub(2)) {
                span.began = span.ended;
            }
            self.permits.lock().grants.push(Transfer { host: caller.host, permits, span });
        }
    }

    async fn refund(&self, caller: &Caller, limiter: &RateLimiter, permits: u64) {
        let mut refund = Transfer { host: caller.host, permits, span: Span::begin() };
        let index = self.permits.lock().refunds.len();
        self.permits.lock().refunds.push(refund);
        let outcome = caller.call(format!("refund {permits}"), limiter.refund(permits)).await;
        refund.span.end(&outcome);
        self.permits.lock().refunds[index] = refund;
        value(outcome, &[ErrorCode::Indeterminate]);
    }

    async fn update(&self, caller: &Caller, limiter: &RateLimiter) {
        let limit = (chance(0.67)).then(|| self.give(one_of(&self.limits)));
        let (per, burst) =
            (limit.filter(|_| chance(0.5)).map(|l| millis(l.per)), limit.and_then(|l| l.burst));
        // Without a burst, the update keeps that of any other limit.
        let kept = self.limits.iter().filter_map(|limit| limit.burst).max();
        let most = limit.map(|limit| limit.permits.max(burst.or(kept).unwrap_or(0)));
        let (mut span, index) = (Span::begin(), self.permits.lock().updates.len());
        self.permits.lock().updates.push((span, most));
        let op = limiter.update(limit.map(|limit| limit.permits as f64), per, burst);
        let outcome = caller.call(format!("update to {limit:?}, {per:?}"), op).await;
        span.end(&outcome);
        self.permits.lock().updates[index].0 = span;
        value(outcome, &[ErrorCode::Indeterminate]);
    }

    fn check(&self, decision: Decision) {
        let most = self.limits.iter().map(|limit| limit.window().0).max();
        if !self.limits.iter().any(|limit| limit.permits == decision.limit)
            || Some(decision.remaining) > most
            || decision.allowed != decision.retry_after.is_zero()
        {
            world::violation("decision wrong", format!("{decision:?}"));
        }
    }

    /// Checks that the only client gets a whole burst under its own limit, in the time that the limiter names.
    async fn check_free(&self, caller: &Caller, limit: Limit) {
        let (limiter, permits) = (limit.limiter(caller), limit.at_once());
        let decision = caller.expect("check", limiter.check(permits)).await;
        if (decision.limit, decision.per) != (limit.permits, millis(limit.per)) {
            return world::violation("limit not in force", format!("{limit:?}: {decision:?}"));
        }
        if !decision.allowed {
            return world::violation("permits not free", format!("{limit:?}: {decision:?}"));
        }
        let refusal = caller.expect("check", limiter.check(permits)).await;
        let wait = refusal.retry_after.as_millis() as u64;
        sleep(wait + self.clocks.error(wait) + 100).await;
        if !refusal.allowed && !caller.expect("try", limiter.try_acquire(permits)).await {
            world::violation("permits not free after retry_after", format!("{limit:?}: {refusal:?}"));
        }
    }
}

impl Workload for RateLimiters {
    fn step<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, ()> {
        join_all((0..one_of(&[1, 1, 1, 4])).map(|_| self.any_call(caller))).map(drop).boxed()
    }

    fn finish<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, ()> {
        async move {
            let window = |limit: &Limit| if self.limits.len() == 1 { limit.window().1 } else { limit.per };
            let shortest = self.limits.iter().map(window).min().unwrap_or(0);
            if let Some(excess) =
                self.permits.lock().excess(shortest.saturating_sub(self.clocks.error(shortest)))
            {
                world::violation("limit exceeded", excess);
            }
            // A limit that is new ends the queue of the old one, but not the permits that were used. An update may combine limits.
            let most = self.limits.iter().map(|limit| limit.window().0).max().unwrap_or(1);
            let longest = self.limits.iter().map(|limit| limit.per).max().unwrap_or(0);
            let limit = Limit { permits: most + 1, per: longest, burst: None };
            let limiter = limit.limiter(caller);
            caller.expect("try", limiter.try_acquire(1)).await;
            if chance(0.5) {
                caller.expect("update", limiter.update(None, None, None)).await;
            } else {
                let update =
                    limiter.update(Some(limit.permits as f64), Some(millis(longest)), Some(limit.permits));
                caller.expect("update", update).await;
            }
            sleep(2 * longest + 10_000 + self.clocks.error(longest)).await;
            self.check_free(caller, limit).await;
        }
        .boxed()
    }
}
