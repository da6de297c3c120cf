//! A rate limiter: a number of permits in any period of a given length, for all clients together.
//!
//! 1. The limiter's node lists the recently reserved permits, each with the latest time at which it may be used, on the ZooKeeper
//!    leader's clock (`shared/reservations.rs`). Entries older than one window are dropped.
//! 2. A client reserves permits with one conditional write of the node (`ledger/`). Each permit gets a *slot*, the interval in
//!    which it may be used. The slot starts at the earliest time that keeps every window within the limit (`shared/window.rs` has
//!    the proof), and lasts a fiftieth of the window. If the current window is full, the slot lies in the future, so the node
//!    also acts as the queue for the waiters of all clients. A caller that must wait for more than about one window gets a
//!    *place* instead, which the node records only by moving the end of the queue. Shortly before that time, the client *claims*
//!    the place, which turns it into a slot.
//! 3. Once a caller has to wait, permits are *spread*: consecutive permits are `per / permits` apart. Spreading stops when a
//!    whole window has passed without a queue. So an idle limiter grants a burst, and a queue is served at an even pace.
//! 4. The client grants a permit if it is certain that the leader's clock is within the slot (`session/link/server_clock.rs`). A slot
//!    that was missed is never granted.
//! 5. The waiters of one client are served in the order of arrival (`local/scheduler/`), with any of the permits that the client
//!    has (`local/permit_cache.rs`). So the permits of a caller that has gone are used by the next one. One write reserves
//!    permits for all waiters that have none yet, even while earlier waiters are still waiting for their slots. A client reserves
//!    at most a quarter of a window's permits at a time.
//! 6. A client that uses many permits of a fast limiter reserves some in advance (`local/prefetch.rs`): most callers are then
//!    served without a request. When many clients compete, a client whose callers acquire in a loop reserves its share of the
//!    permits that became free since its last turn. That keeps writes rare enough for clients with higher latency to get their
//!    turn.
//! 7. With its next write a client reports the use of its permits. Unused ones become free again. A client that misses slots, or
//!    has slow servers, asks for longer ones, and reports that they were used earlier. The slots and places of callers that have
//!    gone are returned, at the latest when the client is closed. Those of a client that died stay counted until their end.
//! 8. While the last known state of the node shows that nothing becomes free in time, callers are refused without a request.
//! 9. The limit is in the node, and `shared/configuration.rs` describes how it changes. If the leader's clock goes back, because another
//!    server leads, the client that notices it moves all moments in the node back by the difference.
//! 10. A caller of `reserve` keeps the slots of its permits, so that it can free exactly those permits later
//!     (`permit_reservation.rs`). While it waits, it usually has no slot, and its client polls (`shared/estimates.rs`).
//! 11. A pause fills the window until its end, and voids all slots (`shared/reservations/pause.rs`).
//! 12. If many clients each ask for single permits, most of their writes would be refused. One of them then reserves for all, and they
//!     draw tickets for the slots (`local/tickets.rs`).

mod answers;
mod commands;
mod decision;
mod local;
mod options;
mod permit_reservation;
#[cfg(any(test, fuzzing))]
pub(crate) mod property;
mod shared;

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use tokio::sync::oneshot;

use super::on_unreachable::{OnUnreachable, note_degraded, note_undecided};
use crate::context::{Context, SharedContext};
use crate::error::{Error, ErrorCode, Result};
use crate::metrics::{Instruments, Kind, labels};
use crate::op::{Answer, Deadline, Op, spawned};
use crate::path::ZnodePath;
use crate::ranges;
use crate::stats::{Recorder, WaitStats};
use crate::util::time::Instant;

use answers::{bound_single_try, deadline_error, no_response, peek, refused, try_acquire, while_reachable};
pub use decision::Decision;
use local::{Call, Caller, Driver, Drivers, Recipient};
pub use permit_reservation::PermitReservation;
use shared::{Limit, WaitLimit};
pub(crate) use shared::{Role, describe, expiry};

/// A rate limiter at a path, for all its clients together. Returned by [`Client::rate_limiter`](crate::Client::rate_limiter),
/// which sends no request. The first acquire creates the node.
///
/// **Limit.** At most `permits` are granted in any period of the length `per`, wherever it begins. Time is that of the ensemble's
/// leader; the clocks of two machines are never compared. When another server becomes the leader, windows that are open at that
/// moment become shorter or longer by the difference of the two servers' clocks. Nobody waits for that difference.
///
/// **Burst.** After an idle time, up to `permits` are granted at once, and the next one `per` later. From then on the permits are spread
/// while callers wait: each comes `per / permits` after the one before. [`burst`](RateLimiter::burst) sets how many are granted at
/// once.
///
/// **Losses.** A permit counts as used for a fiftieth of `per` longer than it was (of the shorter window with a small burst, and
/// at most a second), because the caller's thread may take a while to run, and then until the next 200th of `per` begins. So at
/// full load about 2 % of the permits are not used, and more if `per` is shorter than a hundred round trips. Permits that a
/// client held when it died are lost: a few, or up to a quarter of `permits` if it had many waiters. No permit is granted twice.
///
/// **Costs.** A free permit costs one round trip, which all callers of that moment share, or none if the client has reserved it in
/// advance. It does that if more than eight permits per second are allowed and it uses many: up to an eighth of a window's
/// permits, and at most those that become free in an eighth of a second. They count as taken for all other clients, and are
/// returned if no caller comes for them. A refusal costs nothing while the last known state of the node shows it, for a second.
/// If 16 or more clients compete for single permits, they share one such advance, and each permit costs one round trip.
///
/// **Order.** Within a client, callers are served in the order of arrival; between clients, in the order of their writes. No
/// caller overtakes one that waits for many permits, and `try_acquire` overtakes no waiter. A waiter whose process runs too late
/// for its permits asks again, behind the other clients. Callers of [`reserve`](RateLimiter::reserve) keep their order only within a
/// client.
///
/// **Changes.** No call is granted beyond the numbers of its own handle, unless [`update`](RateLimiter::update) has set a limit for
/// all clients. If clients give different numbers, the strictest apply to all, and [`Decision::limit`] tells them. A looser limit
/// replaces them when a client with it connects or switches to it, until the next call with the stricter one. It also does once no
/// client has asked for permits with the stricter one for 20 seconds. A client whose handles alternate between periods gets the
/// stricter limit too.
///
/// Permits that were used before a change still count. If neither of two limits is stricter, both hold during the change: 10 a second
/// and 100 a minute give 100 a minute with a burst of 10. If another program has a shorter period, the node forgets older permits, and
/// only those that the next client had seen count again. Other clients' waiters notice a change within ten seconds and queue again, so
/// they can be overtaken.
///
/// The limit applies to the moments at which permits are granted, so waiters whose event loop was blocked meanwhile all continue at
/// once.
///
/// # Examples
/// ```no_run
/// # use std::time::Duration;
/// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
/// let limiter = client.rate_limiter("/limits/api", 100, Duration::from_secs(1));
/// limiter.acquire(1).timeout(Duration::from_secs(5)).await?; // waits for its turn
/// if limiter.try_acquire(1).await? {
///     println!("there was a free permit");
/// }
/// # Ok(()) }
/// ```
#[derive(Clone)]
pub struct RateLimiter {
    context: SharedContext,
    parts: Result<(ZnodePath, Limit)>,
    on_unreachable: OnUnreachable,
    pub(crate) role: Role,
    /// Set by the first call. It keeps this client's state of the limiter alive.
    driver: OnceLock<Arc<Driver>>,
    waits: Arc<Recorder>,
    instruments: Arc<Instruments>,
}

impl std::fmt::Debug for RateLimiter {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let mut fields = f.debug_struct("RateLimiter");
        fields.field("path", &self.path());
        if let Ok((_, limit)) = &self.parts {
            fields.field("permits", &limit.permits).field("per", &limit.per()).field("burst", &limit.burst);
        }
        fields.finish_non_exhaustive()
    }
}

impl RateLimiter {
    pub(crate) fn new(
        context: SharedContext,
        path: Result<ZnodePath>,
        permits: u64,
        per: Duration,
    ) -> RateLimiter {
        let parts = path.and_then(|path| Ok((path, Limit::new(permits, per)?)));
        let on_unreachable = OnUnreachable::default();
        let instruments = context.instruments(Kind::RateLimiter);
        RateLimiter {
            context,
            parts,
            on_unreachable,
            role: Role::Own,
            driver: OnceLock::new(),
            waits: Arc::default(),
            instruments,
        }
    }

    /// Returns the path of the limiter's node, below the client's chroot.
    ///
    /// # Errors
    /// `INVALID_ARGUMENT` if the given path, `permits`, `per` or `burst` is invalid; `FORKED` in a child of fork(). Every
    /// operation then fails with the same error.
    ///
    /// # Examples
    /// ```no_run
    /// # fn example(limiter: zkcoord::RateLimiter) -> zkcoord::Result<()> {
    /// println!("limited by {}", limiter.path()?);
    /// # Ok(()) }
    /// ```
    pub fn path(&self) -> Result<&str> {
        self.context.get()?;
        self.parts.as_ref().map(|(path, _)| path.as_str()).map_err(Clone::clone)
    }

    /// Acquires `permits` if they are free now, all or none, and returns whether they were. Waits for no other caller; `false`
    /// usually costs no round trip. It also returns `false` if it loses to other clients' writes until its timeout, which is a
    /// quarter of the session timeout by default.
    ///
    /// # Errors
    /// `INVALID_ARGUMENT` if `permits` is 0 or more than can ever be used at once; `BAD_DATA` if the node is not that of a limiter;
    /// `CONNECTION_LOST` if a request is needed and the client cannot reconnect in time; `TIMEOUT` if the server does not
    /// answer in time; `NOT_AUTHORIZED`, `QUOTA`, `CLOSED`, `FORKED`.
    /// [`on_unreachable`](RateLimiter::on_unreachable) replaces `CONNECTION_LOST` and `TIMEOUT`.
    ///
    /// # Cancel safety
    /// Safe: permits that were reserved for the call go to the next caller in this client, or are lost.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(limiter: zkcoord::RateLimiter) -> zkcoord::Result<()> {
    /// if !limiter.try_acquire(1).await? {
    ///     println!("429 Too Many Requests");
    /// }
    /// # Ok(()) }
    /// ```
    pub fn try_acquire(&self, permits: u64) -> Op<bool> {
        let (choice, refusal) = (self.on_unreachable, self.undecided(Ok));
        self.limit(permits, Ok, move |driver, context, deadline, call| {
            try_acquire(driver, context, call, deadline, choice, Caller::Trying, refusal)
        })
        .counted(&self.instruments, |counts, outcome| {
            counts.count_decision(labels::Decision::of(outcome, |allowed| *allowed));
        })
    }

    /// Acquires `permits` if they are free now, as [`try_acquire`](RateLimiter::try_acquire) does, and returns what to tell the
    /// caller: whether they were, how many are left, and when to try again. Costs no more requests.
    ///
    /// # Errors
    /// Those of [`try_acquire`](RateLimiter::try_acquire).
    ///
    /// # Cancel safety
    /// Safe: permits that were reserved for the call go to the next caller in this client, or are lost.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(limiter: zkcoord::RateLimiter) -> zkcoord::Result<()> {
    /// let decision = limiter.check(1).await?;
    /// println!("RateLimit-Remaining: {}", decision.remaining);
    /// # Ok(()) }
    /// ```
    pub fn check(&self, permits: u64) -> Op<Decision> {
        let (choice, refusal) = (self.on_unreachable, self.undecided(self.fallback_decision()));
        self.limit(permits, self.fallback_decision(), move |driver, context, deadline, call| {
            let caller = |answer| Caller::Checking { answer, permits };
            try_acquire(driver, context, call, deadline, choice, caller, refusal)
        })
        .counted(&self.instruments, |counts, outcome| {
            counts.count_decision(labels::Decision::of(outcome, |it| it.allowed));
        })
    }

    /// Returns what [`check`](RateLimiter::check) would, without acquiring permits. Costs one round trip, or none if it is known that
    /// they are not free. If this handle brings another limit, that applies from its first call for permits on.
    ///
    /// # Errors
    /// Those of [`try_acquire`](RateLimiter::try_acquire).
    ///
    /// # Cancel safety
    /// Safe.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(limiter: zkcoord::RateLimiter) -> zkcoord::Result<()> {
    /// println!("{} calls left", limiter.peek(1).await?.remaining);
    /// # Ok(()) }
    /// ```
    pub fn peek(&self, permits: u64) -> Op<Decision> {
        let (choice, otherwise) = (self.on_unreachable, self.degraded(self.fallback_decision()));
        let refusal = self.undecided(self.fallback_decision());
        self.start(permits, move |driver, context, deadline, call| {
            choice.apply(&context, peek(driver, &context, call, deadline, choice, refusal), otherwise)
        })
    }

    /// Waits until `permits` may be used, all at once.
    ///
    /// A call that cannot succeed before its [`timeout`](Op::timeout) fails as soon as that is known, without any permits: at
    /// once if the earlier waiters will use all permits until then. With a timeout of 0 it acquires them if they are free now.
    ///
    /// # Errors
    /// `TIMEOUT` if they do not become free before the deadline; no permits were acquired, and
    /// [`Error::retry_after`](crate::Error::retry_after) tells when to try again. Otherwise as for
    /// [`try_acquire`](RateLimiter::try_acquire), but the call waits for a connection, unless the timeout is 0.
    ///
    /// # Cancel safety
    /// Safe: permits that were reserved for the call go to the next caller in this client, or are lost.
    ///
    /// # Examples
    /// ```no_run
    /// # use std::time::Duration;
    /// # async fn example(limiter: zkcoord::RateLimiter) -> zkcoord::Result<()> {
    /// limiter.acquire(1).timeout(Duration::from_secs(2)).await?;
    /// # Ok(()) }
    /// ```
    pub fn acquire(&self, permits: u64) -> Op<()> {
        let otherwise = |allowed| if allowed { Ok(()) } else { Err(no_response()) };
        self.limit(permits, otherwise, self.waiter(Recipient::Acquire))
            .counted(&self.instruments, self.wait_outcome_counter())
    }

    /// Returns the durations of the waits in [`acquire`](RateLimiter::acquire), of this handle and its clones. Costs no round trip.
    ///
    /// # Examples
    /// ```no_run
    /// # fn example(limiter: zkcoord::RateLimiter) {
    /// println!("99 % waited at most {:?}", limiter.stats().p99);
    /// # }
    /// ```
    pub fn stats(&self) -> WaitStats {
        self.waits.stats()
    }

    /// Returns the function that queues a caller, and bounds its wait.
    fn waiter<T: Send + 'static>(
        &self,
        recipient: fn(oneshot::Sender<Result<T>>) -> Recipient,
    ) -> impl FnOnce(Arc<Driver>, Arc<Context>, Deadline, Call) -> Result<Answer<T>> + Send + use<T> {
        let (waits, choice) = (self.waits.clone(), self.on_unreachable);
        move |driver, context, deadline, call| {
            let permits = call.permits;
            let wait_limit = match deadline {
                Deadline::Never => WaitLimit::Endless,
                Deadline::At(instant) => WaitLimit::Until(instant),
                Deadline::Once => WaitLimit::None,
            };
            let (answer, verdict) = oneshot::channel();
            let (verdict, since) = (Answer::from(verdict), Instant::now());
            let budget = match deadline {
                Deadline::At(instant) => instant.saturating_duration_since(since),
                Deadline::Never | Deadline::Once => Duration::ZERO,
            };
            let caller =
                Caller::Waiting { answer: recipient(answer), permits, since, budget, waits: waits.clone() };
            if !driver.enter(&context, call, wait_limit, choice, caller)? {
                return Ok(verdict);
            }
            let given = context.clone();
            let verdict = match deadline {
                Deadline::Once => {
                    let refusal = move |context: &Context| Err(refused(&driver, context, permits));
                    return Ok(bound_single_try(context, deadline, choice, verdict, refusal));
                }
                Deadline::Never | Deadline::At(_) => deadline.race(context.runtime(), verdict, move || {
                    waits.timeout(budget);
                    deadline_error(&driver, &given, permits, budget, choice)
                }),
            };
            Ok(match choice {
                OnUnreachable::Raise => verdict,
                OnUnreachable::Allow | OnUnreachable::Deny => while_reachable(context, verdict),
            })
        }
    }

    /// Returns the function that counts the outcome of a wait for permits.
    fn wait_outcome_counter<T>(&self) -> fn(&Instruments, &Result<T>) {
        match self.on_unreachable {
            OnUnreachable::Deny => |counts, outcome| count_acquire(counts, outcome, true),
            OnUnreachable::Raise | OnUnreachable::Allow => {
                |counts, outcome| count_acquire(counts, outcome, false)
            }
        }
    }

    /// Returns a function that builds the degraded [`Decision`] that the caller gets when no server responds.
    fn fallback_decision(&self) -> impl FnOnce(bool) -> Result<Decision> + Send + 'static {
        let parts = self.parts.clone();
        move |allowed| Ok(Decision { degraded: true, ..Decision::unknown(allowed, &parts?.1) })
    }

    /// Wraps a function that answers without a server, so that each answer is counted and logged.
    fn degraded<T, F: FnOnce(bool) -> T>(&self, answer: F) -> impl FnOnce(bool) -> T + use<T, F> {
        let parts = self.parts.as_ref().ok().filter(|_| self.on_unreachable != OnUnreachable::Raise);
        let subject = parts.map(|(path, _)| (self.instruments.clone(), path.clone()));
        move |allowed| {
            subject.inspect(|(instruments, path)| note_degraded(instruments, path.as_str(), allowed));
            answer(allowed)
        }
    }

    /// Returns a function that refuses a try which has timed out at a responsive server, and counts it as degraded.
    fn undecided<T, F: FnOnce(bool) -> T>(&self, answer: F) -> impl FnOnce() -> T + use<T, F> {
        let subject = self.parts.as_ref().ok().map(|(path, _)| (self.instruments.clone(), path.clone()));
        move || {
            subject.inspect(|(instruments, path)| note_undecided(instruments, path.as_str()));
            answer(false)
        }
    }

    /// Builds an operation that acquires permits. `enter` submits the call to the driver. If no server responds and
    /// `on_unreachable` is `Allow` or `Deny`, `otherwise` produces the result instead.
    fn limit<T: Send + 'static>(
        &self,
        permits: u64,
        otherwise: impl FnOnce(bool) -> Result<T> + Send + 'static,
        enter: impl FnOnce(Arc<Driver>, Arc<Context>, Deadline, Call) -> Result<Answer<T>> + Send + 'static,
    ) -> Op<T> {
        let (choice, otherwise) = (self.on_unreachable, self.degraded(otherwise));
        self.start(permits, move |driver, context, deadline, call| {
            choice.apply(&context, enter(driver, context.clone(), deadline, call), otherwise)
        })
    }

    /// Validates the handle and `permits`, and builds an operation that calls `enter` when it starts.
    fn start<T: Send + 'static>(
        &self,
        permits: u64,
        enter: impl FnOnce(Arc<Driver>, Arc<Context>, Deadline, Call) -> Result<Answer<T>> + Send + 'static,
    ) -> Op<T> {
        Op::attempt(|| {
            let (context, driver, limit) = self.driver()?;
            let (context, driver) = (context.clone(), driver.clone());
            ranges::PERMITS.check(permits)?;
            let (runtime, call) = (context.runtime().clone(), Call { permits, limit, role: self.role });
            Ok(Op::starting(&runtime, move |deadline| {
                let Some(turn) = driver.early_calls.turn(&context) else {
                    return enter(driver, context, deadline, call);
                };
                Ok(spawned(&context.runtime().clone(), async move {
                    let turn = deadline.run(turn).await;
                    let answer = enter(driver, context, deadline, call)?;
                    drop(turn);
                    answer.await.unwrap_or_else(|_| Err(Error::internal("a call was dropped unanswered")))
                }))
            }))
        })
    }

    fn driver(&self) -> Result<(&Arc<Context>, &Arc<Driver>, Limit)> {
        let context = self.context.get()?;
        let (path, limit) = self.parts.as_ref().map_err(Clone::clone)?;
        let driver = self.driver.get_or_init(|| context.shared::<Drivers>().driver(path, *limit));
        Ok((context, driver, *limit))
    }
}

/// Records the outcome of an acquire in the metrics. A timeout counts as a denial. If it was caused by an unresponsive server, it
/// counts as an error instead, unless `denies_unreachable` is set.
fn count_acquire<T>(counts: &Instruments, outcome: &Result<T>, denies_unreachable: bool) {
    counts.count_decision(match outcome {
        Err(error)
            if error.code() == ErrorCode::Timeout && (denies_unreachable || !error.is_unreachable()) =>
        {
            labels::Decision::Denied
        }
        outcome => labels::Decision::of(outcome, |_| true),
    });
}
