//! A fleet that calls a paid API: it reserves estimates, settles their real cost late or never, and pauses the limiter.

use futures_util::FutureExt;
use futures_util::future::{BoxFuture, join, join_all};
use parking_lot::Mutex;
use zkcoord::{ErrorCode, PermitReservation, RateLimiter};
use zkcoord_memory_server::ensemble::Millis;
use zkcoord_world::{self as world, sleep};

use super::limits::Limit;
use super::permits::{Permits, Transfer};
use super::span::{Clocks, Moment, Span, millis, value};
use super::{Workload, crowds};
use crate::caller::{Caller, Patience};
use crate::faults::Kind;
use crate::plan::Plan;
use crate::random::{chance, one_of, up_to};

const PATH: &str = "/limits/tokens";

/// The time for which other clients may still grant permits after a pause has begun.
const SPREADING: Millis = 3000;

/// Beyond this, clients lengthen their slots and the last checks would have to allow for that.
const LONGEST_ROUND_TRIP: Millis = 25;

/// A pause that has succeeded.
#[derive(Debug)]
struct Pause {
    call: Span,
    duration: Millis,
    /// The span in which the pausing client connected, which identifies it.
    client: Span,
}

pub struct PaidApi {
    clocks: Clocks,
    limit: Limit,
    has_pauses: bool,
    /// The real cost of each call, up to its estimate, at the time of its grant.
    costs: Mutex<Permits>,
    /// The client and the time of each grant.
    grants: Mutex<Vec<(Span, Span)>>,
    pauses: Mutex<Vec<Pause>>,
}

impl PaidApi {
    pub fn new(plan: &Plan) -> PaidApi {
        let (permits, per) = (one_of(&[8, 100, 20_000]), one_of(&[500, 2000, 10_000, 60_000]));
        let limit = Limit { permits, per, burst: chance(0.2).then_some(permits / 2) };
        let limit = if crowds::is_crowd(plan) { crowds::limit() } else { limit };
        world::note(format!("{limit:?}"));
        PaidApi {
            clocks: Clocks::of(plan),
            limit,
            has_pauses: chance(0.5),
            costs: Mutex::default(),
            grants: Mutex::default(),
            pauses: Mutex::default(),
        }
    }

    async fn any_call(&self, caller: &Caller) {
        let limiter = self.limit.limiter(caller, PATH);
        let is_crowd = crowds::is_crowd(&caller.plan);
        let estimate = fastrand::u64(1..=self.limit.at_once() / if is_crowd { 10 } else { one_of(&[1, 4]) });
        // A wait fails at once if its turn would come after its timeout. The queue of a slow limiter would outlast the run.
        let waiter = caller.giving_up_after(0);
        let patience = match Patience::random() {
            Patience::Unlimited => Patience::Timeout(120_000),
            patience => patience,
        };
        let began = Moment::now();
        match fastrand::u32(..20) {
            _ if is_crowd && chance(0.98) => {
                let is_granted = match chance(0.7) {
                    true => value(waiter.call_with("acquire 1", limiter.acquire(1), patience).await, &[])
                        .is_some(),
                    false => {
                        value(caller.trying().call("try 1", limiter.try_acquire(1)).await, &[]) == Some(true)
                    }
                };
                if is_granted {
                    self.note_grant(caller, began, 1);
                }
            }
            4 if is_crowd => {
                let permits = chance(0.5).then_some(self.limit.permits as f64 / 2.0);
                let update =
                    caller.call(format!("update to {permits:?}"), limiter.update(permits, None, None));
                value(update.await, &[ErrorCode::Indeterminate]);
            }
            0 if self.has_pauses => self.pause(caller, &limiter).await,
            1..4 => {
                let acquire =
                    waiter.call_with(format!("acquire {estimate}"), limiter.acquire(estimate), patience);
                value(acquire.await, &[]).inspect(|()| self.note_grant(caller, began, estimate));
            }
            _ => {
                let reserve =
                    waiter.call_with(format!("reserve {estimate}"), limiter.reserve(estimate), patience);
                let Some(reservation) = value(reserve.await, &[]) else { return };
                let used = one_of(&[0, estimate / 5, estimate / 5, estimate, 2 * estimate]);
                self.note_grant(caller, began, used.min(estimate));
                if chance(0.9) {
                    sleep(up_to((2 * self.limit.per).min(20_000))).await;
                    settle(caller, &reservation, used).await;
                }
            }
        }
    }

    fn note_grant(&self, caller: &Caller, began: Moment, cost: u64) {
        // The permits were granted just now, or before the host was suspended.
        let mut span = Span::since(began);
        if caller.host.has_run_since(span.ended.time.saturating_sub(2)) {
            span.began = span.ended;
        }
        self.costs.lock().grants.push(Transfer { host: caller.host, permits: cost, span });
        self.grants.lock().push((caller.connected, span));
    }

    async fn pause(&self, caller: &Caller, limiter: &RateLimiter) {
        let (duration, began) = (one_of(&[200, 2000, 5000, 12_000, 40_000]), Moment::now());
        let outcome = caller.call(format!("pause {duration}"), limiter.pause(millis(duration))).await;
        if value(outcome, &[ErrorCode::Indeterminate]).is_some() {
            self.pauses.lock().push(Pause { call: Span::since(began), duration, client: caller.connected });
        }
    }

    fn check_pause(&self, pause: &Pause) {
        let end = (pause.call.began.time + pause.duration).saturating_sub(self.clocks.error(pause.duration));
        let is_within = |(client, grant): &&(Span, Span)| {
            let spreading =
                if *client == pause.client { 0 } else { SPREADING + self.clocks.error(SPREADING) };
            grant.began.time > pause.call.ended.time + spreading && grant.ended.time < end
        };
        let granted = self.grants.lock().iter().find(is_within).map(|(_, grant)| grant.to_string());
        check!(NothingIsGrantedInAPause, granted.is_none(), "at {granted:?}, in {pause:?}");
    }
}

/// Settles a reservation twice. The second call must be refused unless the first one certainly had no effect.
async fn settle(caller: &Caller, reservation: &PermitReservation, used: u64) {
    let (caller, what) = (caller.trying(), format!("settle {used} of {}", reservation.permits()));
    let code = |outcome: &Option<zkcoord::Result<()>>| outcome.clone()?.err().map(|error| error.code());
    let first = caller.call(&what, reservation.settle(used)).await;
    let is_settled = matches!(code(&first), None | Some(ErrorCode::Indeterminate));
    let was_dropped = first.is_none();
    value(first, &[ErrorCode::Indeterminate]);
    if !was_dropped {
        let second = caller.call(&what, reservation.settle(used)).await;
        let is_refused = code(&second) == Some(ErrorCode::InvalidArgument);
        check!(ReservationSettlesOnce, second.is_none() || is_refused == is_settled, "{what}: {second:?}");
    }
}

/// Checks that the only client of a limiter sees each settlement in the free permits, also across a pause.
async fn check_settling(caller: &Caller) {
    let limiter = caller.client.rate_limiter("/limits/settled", 1000, millis(3_600_000));
    let cheap = caller.expect("reserve", limiter.reserve(400)).await;
    let costly = caller.expect("reserve", limiter.reserve(100)).await;
    if chance(0.5) {
        caller.expect("pause", limiter.pause(millis(1000))).await;
        sleep(30_000).await;
    }
    caller.expect("settle", cheap.settle(20)).await;
    let remaining = caller.expect("peek", limiter.peek(1)).await.remaining;
    check!(SettlingFreesTheRest, remaining == 880, "{remaining} are free");
    caller.expect("settle", costly.settle(700)).await;
    let left = caller.expect("peek", limiter.peek(1)).await.remaining;
    check!(ExcessCounts, left + 600 == remaining, "{left} are free, and {remaining} were");
}

/// Checks that waiters go on right after a series of pauses, so that the pauses have cost no permits.
async fn check_repeated_pauses(caller: &Caller) {
    const WAITERS: u64 = 20;
    let limiter = caller.client.rate_limiter("/limits/paused", 100, millis(10_000));
    caller.expect("pause", limiter.pause(millis(2000))).await;
    let waiters = join_all((0..WAITERS).map(|_| caller.expect("acquire", limiter.acquire(1))));
    let pauses = async {
        for _ in 0..10 {
            sleep(100).await;
            caller.expect("pause", limiter.pause(millis(2000))).await;
        }
        world::now() + 2000
    };
    let (_, end) = join(waiters, pauses).await;
    // The waiters are spread, at one in 100 ms.
    let late = world::now().saturating_sub(end + WAITERS * 100);
    check!(PausesCostNoPermits, late < 500, "the last waiter is {late} ms late");
}

impl Workload for PaidApi {
    fn step<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, ()> {
        join_all((0..one_of(&[1, 2, 4])).map(|_| self.any_call(caller))).map(drop).boxed()
    }

    fn finish<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, ()> {
        async move {
            crowds::count_draws(caller, PATH);
            let length = self.limit.per.saturating_sub(self.clocks.error(self.limit.per));
            if length > 0 {
                let excess = self.costs.lock().excess(length, |_, _| self.limit.permits);
                check!(RealCostKeepsTheLimit, excess.is_none(), "{excess:?}");
            }
            self.pauses.lock().iter().for_each(|pause| self.check_pause(pause));
            if caller.plan.round_trip() <= LONGEST_ROUND_TRIP
                && !caller.plan.faults.contains(&Kind::OffsetClock)
            {
                check_settling(caller).await;
                check_repeated_pauses(caller).await;
            }
        }
        .boxed()
    }
}
