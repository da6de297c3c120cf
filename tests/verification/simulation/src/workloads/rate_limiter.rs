//! Rate limiters: no window exceeds the limit (`permits.rs`), and without faults, permits are free when the limiter says so.

use std::collections::BTreeMap;

use futures_util::FutureExt;
use futures_util::future::{BoxFuture, join_all};
use parking_lot::Mutex;
use zkcoord::{Decision, ErrorCode, OnUnreachable, RateLimiter};
use zkcoord_memory_server::ensemble::Millis;
use zkcoord_world::{self as world, Host, sleep};

use super::limits::{Limit, Limits};
use super::permits::{Permits, Transfer};
use super::span::{Clocks, Moment, Span, millis, value};
use super::{Workload, bursts, crowds};
use crate::caller::{Caller, Patience};
use crate::faults::Kind;
use crate::outages;
use crate::plan::Plan;
use crate::random::{chance, one_of};

const PATH: &str = "/limits/api";

/// The longest round trip for which a client lengthens its slots, in milliseconds.
const SLOWEST_RESPONSE: u64 = 250;

pub struct RateLimiters {
    clocks: Clocks,
    /// The limits that programs and updates give.
    limits: Vec<Limit>,
    /// The limit of each host, if all its handles give the same.
    deployed: Option<Mutex<BTreeMap<Host, Limit>>>,
    updates: bool,
    resets: bool,
    given: Mutex<Limits>,
    permits: Mutex<Permits>,
    /// The grants through the handles of each of `limits`.
    own_grants: Mutex<Vec<(Limit, Transfer)>>,
}

impl Limit {
    pub fn limiter(self, caller: &Caller, path: &str) -> RateLimiter {
        let limiter = caller.client.rate_limiter(path, self.permits, millis(self.per));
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
        let limits: Vec<Limit> = if crowds::is_crowd(plan) {
            let limit = crowds::limit();
            let (looser, spread) =
                (Limit { permits: 2 * limit.permits, ..limit }, Limit { burst: Some(10), ..limit });
            one_of(&[vec![limit], vec![limit], vec![limit, looser], vec![spread]])
        } else if chance(0.2) {
            vec![Limit { permits: one_of(&[8, 20]), per, burst: Some(one_of(&[1, 3])) }]
        } else {
            (0..one_of(&[1, 2, 3])).map(limit).collect()
        };
        world::note(format!("{limits:?}"));
        RateLimiters {
            clocks: Clocks::of(plan),
            limits,
            deployed: chance(0.67).then(Mutex::default),
            updates: chance(0.33),
            resets: chance(0.2),
            given: Mutex::default(),
            own_grants: Mutex::default(),
            permits: Mutex::default(),
        }
    }

    /// Returns whether the limits differ in more than their permits, so that the node may combine them into another.
    fn may_combine(&self) -> bool {
        self.limits
            .windows(2)
            .any(|pair| pair[0].per != pair[1].per || pair[0].burst.or(pair[1].burst).is_some())
    }

    async fn any_call(&self, caller: &Caller) {
        let any = one_of(&self.limits);
        let limit =
            self.deployed.as_ref().map_or(any, |hosts| *hosts.lock().entry(caller.host).or_insert(any));
        self.given.lock().offer(limit, world::now());
        let choice = if chance(0.25) {
            one_of(&[OnUnreachable::Allow, OnUnreachable::Deny])
        } else {
            OnUnreachable::Raise
        };
        let limiter = limit.limiter(caller, PATH).on_unreachable(choice);
        let is_usual = crowds::is_crowd(&caller.plan) && chance(0.97);
        let permits = if is_usual || chance(0.5) { 1 } else { fastrand::u64(1..=limit.at_once()) };
        let may_be_too_many = self.limits.iter().any(|limit| limit.permits.min(limit.at_once()) < permits);
        // Clients that each keep to their own numbers make no invalid call, whatever the others give.
        let may_be_invalid =
            (self.updates || self.deployed.is_none()) && (may_be_too_many || self.may_combine());
        let expected: &[_] = if may_be_invalid { &[ErrorCode::InvalidArgument] } else { &[] };
        let (what, began) =
            (|call| format!("{call} {permits} of {}, {choice:?}", limit.permits), Moment::now());
        let (kind, trying) = (fastrand::u32(..20), caller.trying());
        match kind {
            _ if is_usual => {}
            0 if self.updates && chance(0.33) => return self.update(caller, &limiter).await,
            0 if self.resets && chance(0.33) => return self.reset(caller, &limiter).await,
            _ => {}
        }
        let ask = self.permits.lock().asks.len();
        self.permits.lock().asks.push(Transfer { host: caller.host, permits, span: Span::begin() });
        let is_peek = matches!(kind, 3 | 4);
        let mut deadline = None;
        let mut try_patience = || {
            let patience = Patience::random();
            let timeout = match patience {
                Patience::Timeout(timeout @ 1..) => Some(timeout),
                // Only a crowd can keep a call waiting until its default timeout.
                _ => trying.own_timeout.filter(|_| crowds::is_crowd(&caller.plan)),
            };
            deadline = timeout.map(|timeout| began.time + timeout);
            patience
        };
        let is_allowed = match kind {
            3..9 => {
                let (call, op) =
                    if is_peek { ("peek", limiter.peek(permits)) } else { ("check", limiter.check(permits)) };
                let decision = value(trying.call_with(what(call), op, try_patience()).await, expected);
                let deadline = deadline.or(trying.own_timeout.map(|timeout| began.time + timeout));
                decision
                    .inspect(|decision| self.check(*decision, began, deadline, choice))
                    .map(|decision| decision.allowed)
            }
            9..12 => {
                let op = limiter.try_acquire(permits);
                value(trying.call_with(what("try"), op, try_patience()).await, expected)
            }
            _ => {
                // The queue of a slow limiter would outlast the run.
                let patience = match Patience::random() {
                    Patience::Unlimited if self.limits.iter().any(|limit| limit.per > 2000) => {
                        Patience::Timeout(300_000)
                    }
                    patience => patience,
                };
                // It fails at once if its turn would come after its timeout.
                let gives_up = matches!(patience, Patience::Timeout(_)) || choice == OnUnreachable::Deny;
                let caller = Caller { own_timeout: gives_up.then_some(0), ..caller.clone() };
                value(caller.call_with(what("acquire"), limiter.acquire(permits), patience).await, expected)
                    .map(|()| true)
            }
        };
        self.permits.lock().asks[ask].span.ended = Moment::now();
        // A call whose own timeout ends while the server is answering is refused, whatever permits are left.
        let has_timed_out = deadline.is_some_and(|deadline| world::now() >= deadline);
        // A peek that shares a write with the waiters of its client is decided just before their grants.
        let has_shared = is_peek
            && self
                .permits
                .lock()
                .grants
                .iter()
                .any(|it| it.host == caller.host && it.span.ended.time == world::now());
        if is_allowed == Some(false) && choice != OnUnreachable::Deny && !has_timed_out && !has_shared {
            self.check_refusal(caller, permits, began);
        }
        if is_allowed == Some(true) && !is_peek && choice != OnUnreachable::Allow {
            // The permits were granted just now, or before a pause of the host.
            let mut span = Span::since(began);
            if caller.host.has_run_since(span.ended.time.saturating_sub(2)) {
                span.began = span.ended;
            }
            let grant = Transfer { host: caller.host, permits, span };
            self.permits.lock().grants.push(grant);
            self.own_grants.lock().push((limit, grant));
        }
    }

    async fn reset(&self, caller: &Caller, limiter: &RateLimiter) {
        let (mut span, index) = (Span::begin(), self.permits.lock().resets.len());
        self.permits.lock().resets.push(span);
        let outcome = caller.call("reset", limiter.reset()).await;
        span.end(&outcome);
        self.permits.lock().resets[index] = span;
        value(outcome, &[ErrorCode::Indeterminate]);
    }

    async fn update(&self, caller: &Caller, limiter: &RateLimiter) {
        let limit = (chance(0.67)).then(|| one_of(&self.limits));
        let (per, burst) =
            (limit.filter(|_| chance(0.5)).map(|l| millis(l.per)), limit.and_then(|l| l.burst));
        // Without a burst, the update keeps that of any other limit.
        let kept = self
            .limits
            .iter()
            .filter_map(|limit| limit.burst.or(self.may_combine().then_some(limit.permits)))
            .max();
        let updated = limit.map(|limit| Limit { burst: burst.or(kept), ..limit });
        let (mut span, index) = (Span::begin(), self.given.lock().updates.len());
        self.given.lock().updates.push((span, updated));
        let op = limiter.update(limit.map(|limit| limit.permits as f64), per, burst);
        let outcome = caller.call(format!("update to {limit:?}, {per:?}"), op).await;
        span.end(&outcome);
        self.given.lock().updates[index].0 = span;
        value(outcome, &[ErrorCode::Indeterminate]);
    }

    fn check(&self, decision: Decision, began: Moment, deadline: Option<Millis>, choice: OnUnreachable) {
        let most = self.limits.iter().map(|limit| limit.window().0).max();
        check!(
            DecisionIsConsistent,
            Some(decision.remaining) <= most && decision.allowed == decision.retry_after.is_zero(),
            "{decision:?}"
        );
        let chosen = if decision.allowed { OnUnreachable::Allow } else { OnUnreachable::Deny };
        let has_timed_out = !decision.allowed && deadline.is_some_and(|deadline| world::now() >= deadline);
        let is_explained = !decision.degraded || choice == chosen || has_timed_out;
        check!(DecisionIsConsistent, is_explained, "{decision:?} with {choice:?}");
        // A degraded decision names the limit of its client.
        let limits = if decision.degraded {
            self.limits.clone()
        } else {
            self.given.lock().in_force(began.time, world::now())
        };
        check!(
            DecisionNamesTheLimitInForce,
            self.may_combine() || limits.iter().any(|limit| limit.permits == decision.limit),
            "{decision:?}, not one of {limits:?}"
        );
    }

    /// Checks that the handles with one limit together keep it, whatever the others give. An update overrides them, and a shorter
    /// window drops permits that only some clients have seen.
    fn check_own_limits(&self) {
        for limit in self.limits.iter().filter(|_| !self.updates) {
            let (most, window) = limit.window();
            if self.limits.iter().any(|other| other.window().1 < window) {
                continue;
            }
            let own = self
                .own_grants
                .lock()
                .iter()
                .filter(|(own, _)| own == limit)
                .map(|(_, grant)| *grant)
                .collect();
            let mut own =
                Permits { grants: own, resets: self.permits.lock().resets.clone(), asks: Vec::new() };
            let excess = own.excess(window.saturating_sub(self.clocks.error(window)), |_, _| most);
            check!(OwnLimitIsKept, excess.is_none(), "{limit:?}: {excess:?}");
        }
    }

    /// Checks that other calls explain a refusal. Clients prefetch and waiters reserve, so they count twice.
    fn check_refusal(&self, caller: &Caller, permits: u64, began: Moment) {
        let [limit] = self.limits[..] else { return };
        let (window, round_trip) = (limit.window().1, caller.plan.round_trip());
        let from = began.time.saturating_sub(2 * window + self.clocks.error(window) + 1000);
        // No call overtakes a waiter of its own client.
        let is_behind =
            self.permits.lock().asks.iter().any(|ask| ask.host == caller.host && ask.span.is_open());
        if !is_behind && 16 * round_trip < window && outages::is_calm(&caller.plan, None, 0) {
            // If a write reveals that the leader's clock was set, the client discards its permits, which stay counted, and asks again.
            let discarded = if caller.plan.faults.contains(&Kind::OffsetClock) { permits } else { 0 };
            let others = self.permits.lock().asked_since(from) - permits;
            check!(
                RefusedPermitsAreTaken,
                2 * others + discarded + permits > limit.at_once(),
                "{permits} of {limit:?} beside {others}"
            );
        }
    }

    /// Checks that a small burst spreads the permits. Each may be used up to an eighth of the period late, or two round trips.
    /// `may_be_slow` tells whether a client's slots may still reflect a slow response at a time.
    fn check_burst(
        &self,
        permits: &mut Permits,
        limit: Limit,
        round_trip: u64,
        may_be_slow: fn(u64) -> bool,
    ) {
        let length = limit.per / 8;
        let slot = |round_trip: u64| length.max(2 * round_trip + 4);
        let most = |slot: u64| {
            let stretched = length + slot + self.clocks.error(length);
            limit.at_once() * (1 + (limit.permits * stretched) / (limit.per * limit.at_once()))
        };
        let (usual, longest) = (slot(round_trip), slot(round_trip.max(SLOWEST_RESPONSE)));
        if most(usual) < limit.permits {
            let excess =
                permits.excess(length, |_, until| most(if may_be_slow(until) { longest } else { usual }));
            check!(BurstIsKept, excess.is_none(), "{limit:?}: {excess:?}");
        }
    }

    /// Checks that the only client gets a whole burst under its own limit, in the time that the limiter names.
    async fn check_free(&self, caller: &Caller, limit: Limit) {
        let (limiter, permits) = (limit.limiter(caller, PATH), limit.at_once());
        let decision = caller.expect("check", limiter.check(permits)).await;
        check!(
            IdleLimiterGrantsABurst,
            decision.allowed && (decision.limit, decision.per) == (limit.permits, millis(limit.per)),
            "{limit:?}: {decision:?}"
        );
        let refusal = caller.expect("check", limiter.check(permits)).await;
        let wait = refusal.retry_after.as_millis() as u64;
        sleep(wait + self.clocks.error(wait) + 100).await;
        if !refusal.allowed {
            let is_free = caller.expect("try", limiter.try_acquire(permits)).await;
            check!(RetryAfterSuffices, is_free, "{limit:?}: {refusal:?}");
        }
        caller.expect("reset", limiter.reset()).await;
        let decision = caller.expect("check", limiter.check(permits)).await;
        check!(ResetFreesPermits, decision.allowed, "{limit:?}: {decision:?}");
    }
}

impl Workload for RateLimiters {
    fn step<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, ()> {
        join_all((0..one_of(&[1, 1, 1, 4])).map(|_| self.any_call(caller))).map(drop).boxed()
    }

    fn finish<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, ()> {
        async move {
            crowds::count_draws(caller, PATH);
            let window = |limit: &Limit| if self.limits.len() == 1 { limit.window().1 } else { limit.per };
            let shortest = self.limits.iter().map(window).min().unwrap_or(0);
            let limit = |from, until| {
                self.given
                    .lock()
                    .in_force(from, until)
                    .iter()
                    .map(|limit| limit.window().0)
                    .max()
                    .unwrap_or(0)
            };
            let length = shortest.saturating_sub(self.clocks.error(shortest));
            if length > 0 {
                let excess = self.permits.lock().excess(length, limit);
                check!(LimitIsKept, excess.is_none(), "{excess:?}");
            }
            self.check_own_limits();
            if let [limit] = self.limits[..] {
                // Slots shrink only with further responses, however long after a fault those come.
                let follows_fault = |time| outages::overlap(0, time);
                self.check_burst(&mut self.permits.lock(), limit, caller.plan.round_trip(), follows_fault);
            }
            // A limit that is new ends the queue of the old one, but not the permits that were used. An update may combine limits.
            let most = self.limits.iter().map(|limit| limit.window().0).max().unwrap_or(1);
            let longest = self.limits.iter().map(|limit| limit.per).max().unwrap_or(0);
            let limit = Limit { permits: most + 1, per: longest, burst: None };
            let limiter = limit.limiter(caller, PATH);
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
            if chance(0.3) {
                super::rollouts::check(caller).await;
            }
            if chance(0.3) {
                super::rates::check(caller).await;
            }
            // With a short session, a slow response ends the connection.
            if caller.plan.session_timeout >= 2000 && chance(0.3) {
                let mut permits = bursts::grants_after_slow_responses(caller, SLOWEST_RESPONSE).await;
                self.check_burst(&mut permits, bursts::LIMIT, caller.plan.round_trip(), |_| false);
            }
        }
        .boxed()
    }
}
