//! The options of a rate limiter's handle.

use super::RateLimiter;
use super::shared::Role;
use crate::limits::on_unreachable::OnUnreachable;
use crate::locks::labels::keep_error;

impl RateLimiter {
    /// Sets the permits of a period as a number that may have a fraction: 0.5 per second is one permit in two seconds. Sets the
    /// burst back to its default.
    ///
    /// # Examples
    /// ```no_run
    /// # use std::time::Duration;
    /// # fn example(client: zkcoord::Client) {
    /// let limiter = client.rate_limiter("/limits/mail", 1, Duration::from_secs(1)).permits(0.5);
    /// # }
    /// ```
    #[must_use]
    pub fn permits(mut self, permits: f64) -> RateLimiter {
        self.parts = self.parts.and_then(|(path, limit)| Ok((path, limit.with_permits(permits)?)));
        self
    }

    /// Sets how many permits may be used at once, from 1 to 1,000,000. Default: `permits`.
    ///
    /// That many are granted after an idle time, and no more until `per * burst / permits` has passed since then. From then on the permits
    /// are spread evenly while callers wait.
    ///
    /// With fewer than `permits`, also at most `burst` are granted in any `per * burst / permits`: 100 per second with a burst
    /// of 10 means at most 10 in any tenth of a second, and at most 100 in any second. A shorter window that is itself shorter
    /// than about a hundred round trips is kept to within a few of them. Slow responses can stretch a burst by the permits of
    /// half a second, but never beyond `permits`.
    ///
    /// With more than `permits`, at most `burst` are granted in any `per * burst / permits`: after an idle time more than `permits`
    /// may be granted at once, and the rate in the long run is the same. With 10 per second and a burst of 100, callers that
    /// take 100 at once get no more for ten seconds.
    ///
    /// # Examples
    /// ```no_run
    /// # use std::time::Duration;
    /// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// // At most 10 in any tenth of a second, and at most 100 in any second.
    /// let limiter = client.rate_limiter("/limits/api", 100, Duration::from_secs(1)).burst(10);
    /// # Ok(()) }
    /// ```
    #[must_use]
    pub fn burst(mut self, burst: u64) -> RateLimiter {
        self.parts = self.parts.and_then(|(path, limit)| Ok((path, limit.with_burst(burst)?)));
        self
    }

    /// Sets whether this handle uses the stored limit instead of bringing its own. Default: `false`.
    ///
    /// Its own numbers then apply only while the limiter has no limit. Use this in a script that shares a service's limiter.
    ///
    /// # Examples
    /// ```no_run
    /// # use std::time::Duration;
    /// # fn example(client: zkcoord::Client) {
    /// let limiter = client.rate_limiter("/limits/sms", 1, Duration::from_secs(60)).prefer_stored(true);
    /// # }
    /// ```
    #[must_use]
    pub fn prefer_stored(mut self, prefer: bool) -> RateLimiter {
        self.role = if prefer { Role::Fallback } else { Role::Own };
        self
    }

    /// Sets what happens to calls when no server answers. By default they fail, and [`acquire`](RateLimiter::acquire) waits for a
    /// connection.
    ///
    /// With `Allow` or `Deny`, [`try_acquire`](RateLimiter::try_acquire), [`check`](RateLimiter::check) and
    /// [`peek`](RateLimiter::peek) are answered so if there is no connection, or no answer within their timeout. `acquire` is
    /// answered so when no server could be reached for a quarter of the session timeout, or at its own deadline if that comes
    /// first: with `Allow` it returns as if the permits had been granted, and with `Deny` it fails with `TIMEOUT`. That quarter
    /// counts from the loss of the connection, so later calls are answered at once until there is a connection again. Other errors,
    /// like `NOT_AUTHORIZED`, are not affected. Such answers show in [`Decision::degraded`](crate::Decision::degraded),
    /// the metrics and the log.
    /// A frozen server takes up to half of the session timeout to notice. A waiting call that times out in the first
    /// quarter fails, whatever the choice.
    ///
    /// A server that stays too slow to grant permits counts as an outage. If `acquire` times out before that is known, it fails with an
    /// error that [is unreachable](crate::Error::is_unreachable), even with `Allow`.
    ///
    /// # Examples
    /// ```no_run
    /// # use std::time::Duration;
    /// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// use zkcoord::OnUnreachable;
    ///
    /// let limiter = client.rate_limiter("/limits/api", 100, Duration::from_secs(1)).on_unreachable(OnUnreachable::Allow);
    /// # Ok(()) }
    /// ```
    #[must_use]
    pub fn on_unreachable(mut self, choice: OnUnreachable) -> RateLimiter {
        self.on_unreachable = choice;
        self
    }

    /// Sets its label in metrics, as for [`Mutex::name`](crate::Mutex::name).
    ///
    /// # Examples
    /// ```no_run
    /// # fn example(client: zkcoord::Client) {
    /// let second = std::time::Duration::from_secs(1);
    /// let limiter = client.rate_limiter("/limits/api/7", 100, second).name("api");
    /// # }
    /// ```
    #[must_use]
    pub fn name(mut self, name: impl Into<String>) -> RateLimiter {
        let renamed = self.context.renamed(&self.instruments, &name.into());
        keep_error(&mut self.parts, renamed.map(|instruments| self.instruments = instruments));
        self
    }
}
