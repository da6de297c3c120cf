//! The detailed result of `check` and `peek`: whether the call is allowed, how many permits remain, and when to retry.

use std::time::Duration;

use super::shared::Limit;

/// The shortest time after which a refused caller is told to try again.
pub(super) const MIN_RETRY: Duration = Duration::from_millis(1);

/// The longest `retry_after` of a refusal that was decided without a server.
const MAX_FALLBACK_RETRY_AFTER: Duration = Duration::from_secs(1);

/// The answer of [`RateLimiter::check`](crate::RateLimiter::check) and [`RateLimiter::peek`](crate::RateLimiter::peek), with what
/// HTTP servers put into the headers `Retry-After`, `RateLimit-Limit`, `RateLimit-Remaining` and `RateLimit-Reset`. These are whole
/// seconds: round up. For a refusal, send `retry_after` as both times, and never send more remaining permits than `limit`.
///
/// The numbers are those of the node when this client last saw it, at most a few seconds ago, and after its own calls.
///
/// # Examples
/// ```no_run
/// # async fn example(limiter: zkcoord::RateLimiter) -> zkcoord::Result<()> {
/// let decision = limiter.check(1).await?;
/// if !decision.allowed {
///     println!("429 Too Many Requests\nRetry-After: {}", decision.retry_after.as_secs_f64().ceil());
/// }
/// # Ok(()) }
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Decision {
    /// The permits were granted, or with `peek`: would have been.
    pub allowed: bool,
    /// The number of permits in each period of the limit in force, which may be the stricter one of another client.
    pub limit: u64,
    /// The period of the limit in force.
    pub per: Duration,
    /// The number of permits that are still free.
    pub remaining: u64,
    /// The time after which the permits are free if no other caller takes them. Zero if the call was allowed.
    pub retry_after: Duration,
    /// The time after which all permits are free if no caller takes any.
    pub reset_after: Duration,
    /// The call has not learned whether permits are free. Either no server responded in time, so that
    /// [`on_unreachable`](crate::RateLimiter::on_unreachable) decided, or it lost to other clients' writes until its timeout, and was
    /// refused. `remaining` and `reset_after` then mean nothing.
    pub degraded: bool,
}

impl Decision {
    /// Returns a decision based only on `limit`, for use when the state of the node is unknown.
    pub(super) fn unknown(allowed: bool, limit: &Limit) -> Decision {
        let retry_after = if allowed { Duration::ZERO } else { limit.per().min(MAX_FALLBACK_RETRY_AFTER) };
        Decision {
            allowed,
            limit: limit.permits,
            per: limit.per(),
            remaining: 0,
            retry_after,
            reset_after: retry_after,
            degraded: false,
        }
    }
}
