//! The rate limiter.

use std::ffi::c_char;
use std::time::Duration;

use zkcoord_core::RateLimiter;

use super::decision::{zkcoord_decision, zkcoord_decision_fn};
use super::permit_reservation::{zkcoord_permit_reservation, zkcoord_permit_reservation_fn};
use super::rate_limiter_options::zkcoord_rate_limiter_options;
use crate::client::zkcoord_client;
use crate::exported::exported;
use crate::number::number;
use crate::op::zkcoord_done_fn;
use crate::pointer::{free, given, handle};
use crate::stats::zkcoord_stats;
use crate::text::text;
use crate::time::{duration, timed};

/// A rate limiter for all clients together: it never grants more than the given number of permits in any interval as
/// long as the period, wherever the interval begins. The time is that of the ensemble's leader; the clocks of different
/// machines are never compared.
///
/// At full load about 2 % of the permits are not used, and permits that a client had reserved are lost if it dies; none
/// is ever granted twice. A free permit costs one round trip, or none if this client has one in advance. Permits are
/// granted in order of arrival within a client, and in the order of their writes between clients. A request for many
/// permits is not overtaken.
///
/// After an idle time up to `permits` permits are granted at once, and the next one `per_ms` later. From then on they are granted
/// evenly while callers wait, each `per_ms / permits` after the one before.
///
/// No call is granted beyond the numbers of its own limiter, unless zkcoord_rate_limiter_update() has set a limit for all
/// clients. If clients give different numbers, the strictest apply to all, and zkcoord_decision_limit() tells them. A
/// client's numbers lapse when no client has asked for permits with them for 20 seconds. A client whose limiters alternate
/// between periods on one path gets the stricter limit too.
pub struct zkcoord_rate_limiter(RateLimiter);

exported! {
    /// Creates a rate limiter of `permits` permits, from 1 to 1000000, per `per_ms` milliseconds, from 1 ms to 31 days,
    /// at `path`, an absolute znode path below the client's chroot. Sends no request. Borrows client and path for the
    /// call. Returns a new rate limiter; free it with zkcoord_rate_limiter_free().
    ///
    /// Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `path` is invalid, or `permits` or `per_ms` is out of range.
    fn zkcoord_rate_limiter_new(
        client: Option<&zkcoord_client>,
        path: *const c_char,
        permits: i64,
        per_ms: i64
    ) -> *mut zkcoord_rate_limiter;

    /// Creates a rate limiter as zkcoord_rate_limiter_new() does, with options, which it borrows for the call; NULL
    /// means the defaults. If they prefer the stored limit, `permits` and `per_ms` may both be 0. Calls for permits then fail
    /// with ZKCOORD_STATUS_INVALID_ARGUMENT while no limit is stored.
    ///
    /// Fails with ZKCOORD_STATUS_INVALID_ARGUMENT also if the burst is out of range.
    fn zkcoord_rate_limiter_new_with_options(options: Option<&zkcoord_rate_limiter_options>) {
        let client = given("client", client)?;
        // SAFETY: borrowed for the call.
        let path = unsafe { text("path", path) }?;
        let with = |permits, per| zkcoord_rate_limiter_options::apply(options, client.0.rate_limiter(path, permits, per));
        let limiter = match (permits, per_ms) == (0, 0) && options.is_some_and(|options| options.prefers_stored) {
            true => with(100, Duration::from_secs(1)).without_numbers(),
            false => with(number("rate_limiter.permits", permits)?, duration("per", per_ms)?),
        };
        limiter.path()?;
        handle(zkcoord_rate_limiter(limiter))
    }
}

exported! {
    /// Acquires `permits` permits, all at once, and blocks until they may be used. They are used up then and cannot be
    /// released.
    ///
    /// Fails with ZKCOORD_STATUS_TIMEOUT if they do not become free within `timeout_ms`, as soon as that is known,
    /// which may be at once; no permits are used up then. Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `permits` is 0
    /// or more than can ever be used at once. Fails with ZKCOORD_STATUS_BAD_DATA if the node contains something other than
    /// a rate limiter, and with ZKCOORD_STATUS_NOT_AUTHORIZED or ZKCOORD_STATUS_QUOTA if the server refuses.
    #[must_use]
    fn zkcoord_rate_limiter_acquire(limiter: Option<&zkcoord_rate_limiter>, permits: i64, timeout_ms: i64) {
        timed(given("limiter", limiter)?.0.acquire(number("permits", permits)?), timeout_ms)
    }
    async fn zkcoord_rate_limiter_acquire_async(done: zkcoord_done_fn);
}

exported! {
    /// Acquires `permits` permits as an estimate, and returns a new reservation with which to settle the real cost later. Free it
    /// with zkcoord_permit_reservation_free(). Blocks and fails as zkcoord_rate_limiter_acquire() does.
    #[must_use]
    fn zkcoord_rate_limiter_reserve(
        limiter: Option<&zkcoord_rate_limiter>,
        permits: i64,
        timeout_ms: i64
    ) -> *mut zkcoord_permit_reservation {
        timed(given("limiter", limiter)?.0.reserve(number("permits", permits)?), timeout_ms)
    }
    async fn zkcoord_rate_limiter_reserve_async(done: zkcoord_permit_reservation_fn);
}

exported! {
    /// Acquires `permits` permits, all or none, if they are free now, and returns a new decision: whether they were, how many
    /// are left, and when to try again. Free it with zkcoord_decision_free(). Waits at most `timeout_ms` for the server's
    /// answer; if that is negative or 0, a quarter of the session timeout. For a plain yes or no, call
    /// zkcoord_rate_limiter_acquire() with a timeout of 0.
    ///
    /// Fails with ZKCOORD_STATUS_CONNECTION_LOST if a request is needed and there is no connection, or it is lost
    /// meanwhile, and with ZKCOORD_STATUS_TIMEOUT if the server does not answer in time; otherwise as
    /// zkcoord_rate_limiter_acquire().
    fn zkcoord_rate_limiter_check(limiter: Option<&zkcoord_rate_limiter>, permits: i64, timeout_ms: i64) -> *mut zkcoord_decision {
        timed(given("limiter", limiter)?.0.check(number("permits", permits)?), timeout_ms)
    }
    async fn zkcoord_rate_limiter_check_async(done: zkcoord_decision_fn);
}

exported! {
    /// Returns what zkcoord_rate_limiter_check() would, without acquiring permits. Costs one round trip, or none if it is
    /// known that they are not free.
    fn zkcoord_rate_limiter_peek(limiter: Option<&zkcoord_rate_limiter>, permits: i64, timeout_ms: i64) -> *mut zkcoord_decision {
        timed(given("limiter", limiter)?.0.peek(number("permits", permits)?), timeout_ms)
    }
    async fn zkcoord_rate_limiter_peek_async(done: zkcoord_decision_fn);
}

exported! {
    /// Changes the limit for all clients while they run. 0 leaves `permits`, `per_ms` or `burst` as it is; the default
    /// burst stays as large as the permits. The limit then holds until the next update, whatever the programs give. An update
    /// with three zeros ends that: the programs' own numbers apply again.
    ///
    /// Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if a value is out of range, with ZKCOORD_STATUS_TIMEOUT if nothing was sent in
    /// time, and with ZKCOORD_STATUS_INDETERMINATE if it was sent and not answered: the limit may be changed.
    fn zkcoord_rate_limiter_update(
        limiter: Option<&zkcoord_rate_limiter>,
        permits: i64,
        per_ms: i64,
        burst: i64,
        timeout_ms: i64
    ) {
        let limiter = &given("limiter", limiter)?.0;
        let permits = (permits != 0).then(|| number::<u32>("rate_limiter.permits", permits)).transpose()?;
        let per = (per_ms != 0).then(|| duration("per", per_ms)).transpose()?;
        let burst = (burst != 0).then(|| number("burst", burst)).transpose()?;
        timed(limiter.update(permits.map(f64::from), per, burst), timeout_ms)
    }
    async fn zkcoord_rate_limiter_update_async(done: zkcoord_done_fn);
}

exported! {
    /// Forgets the permits that all clients have used or reserved, so that a whole burst is free, and ends a pause.
    ///
    /// Fails with ZKCOORD_STATUS_TIMEOUT if nothing was sent in time, and with ZKCOORD_STATUS_INDETERMINATE if it was sent and
    /// not answered: the limiter may be reset.
    fn zkcoord_rate_limiter_reset(limiter: Option<&zkcoord_rate_limiter>, timeout_ms: i64) {
        timed(given("limiter", limiter)?.0.reset(), timeout_ms)
    }
    async fn zkcoord_rate_limiter_reset_async(done: zkcoord_done_fn);
}

exported! {
    /// Grants no permits to any client for `duration_ms` milliseconds, for example to obey an upstream's Retry-After. Of two
    /// pauses the later end counts; 0 does nothing. For up to three seconds other clients may still grant permits that they had
    /// reserved.
    ///
    /// Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `duration_ms` is negative or more than 31 days, or if the limiter prefers the
    /// stored limit and there is none; otherwise as zkcoord_rate_limiter_reset(). A pause that has failed may be repeated.
    fn zkcoord_rate_limiter_pause(limiter: Option<&zkcoord_rate_limiter>, duration_ms: i64, timeout_ms: i64) {
        timed(given("limiter", limiter)?.0.pause(duration("pause.duration", duration_ms)?), timeout_ms)
    }
    async fn zkcoord_rate_limiter_pause_async(done: zkcoord_done_fn);
}

exported! {
    /// Returns new statistics: how long the calls of zkcoord_rate_limiter_acquire() with this limiter took so far. Free
    /// them with zkcoord_stats_free(). Sends no request.
    fn zkcoord_rate_limiter_stats(limiter: Option<&zkcoord_rate_limiter>) -> *mut zkcoord_stats {
        let limiter = &given("limiter", limiter)?.0;
        limiter.path()?; // fails in a child of fork()
        handle(zkcoord_stats(limiter.stats()))
    }
}

/// Takes ownership of the rate limiter and frees it. NULL is allowed.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_rate_limiter_free(limiter: Option<Box<zkcoord_rate_limiter>>) {
    free(limiter);
}
