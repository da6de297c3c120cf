//! The options of a miss guard, and their limits.

use std::time::Duration;

use super::MissGuard;
use crate::defaults;
use crate::error::Result;
use crate::limits::on_unreachable::OnUnreachable;
use crate::ranges;

/// The options that decide when a key counts as absent.
#[derive(Clone, Copy, Debug)]
pub(super) struct AbsenceRules {
    pub(super) threshold: u32,
    pub(super) window: Duration,
    pub(super) hold: Duration,
}

/// The options of a miss guard for its loads.
#[derive(Clone, Debug)]
pub(super) struct LoadOptions {
    /// Whether to pass a loaded value to other callers of this client.
    pub(super) share: bool,
    /// Whether to accept a value that another caller of this client has loaded.
    pub(super) accepts_shared: bool,
    /// The time after which other callers may load a key that is still being loaded.
    pub(super) timeout: Duration,
    pub(super) on_unreachable: OnUnreachable,
    /// The IDs of the loads that enclose a lookup, followed by its own; see `nested.rs`.
    pub(super) within: Vec<u64>,
}

impl Default for AbsenceRules {
    fn default() -> AbsenceRules {
        AbsenceRules { threshold: defaults::THRESHOLD, window: defaults::WINDOW, hold: defaults::HOLD }
    }
}

impl Default for LoadOptions {
    fn default() -> LoadOptions {
        LoadOptions {
            share: defaults::SHARE,
            accepts_shared: true,
            timeout: defaults::LOAD_TIMEOUT,
            on_unreachable: OnUnreachable::Raise,
            within: Vec::new(),
        }
    }
}

impl MissGuard {
    /// Sets how many misses within the window make a key absent, from 1 to 1000. Default: 3.
    ///
    /// # Examples
    /// ```no_run
    /// # fn example(client: zkcoord::Client) {
    /// // The first miss makes a key absent.
    /// let users = client.miss_guard("/misses/users").threshold(1);
    /// # }
    /// ```
    #[must_use]
    pub fn threshold(mut self, threshold: u32) -> MissGuard {
        self.rules.threshold = threshold;
        self
    }

    /// Sets the time within which misses are counted together, from 1 ms to 24 h. Default: 60 s.
    ///
    /// # Examples
    /// ```no_run
    /// # use std::time::Duration;
    /// # fn example(client: zkcoord::Client) {
    /// // Three misses within five minutes make a key absent.
    /// let users = client.miss_guard("/misses/users").window(Duration::from_secs(300));
    /// # }
    /// ```
    #[must_use]
    pub fn window(mut self, window: Duration) -> MissGuard {
        self.rules.window = window;
        self
    }

    /// Sets for how long a key is then answered absent, from 1 ms to 24 h. Default: 30 s.
    ///
    /// # Examples
    /// ```no_run
    /// # use std::time::Duration;
    /// # fn example(client: zkcoord::Client) {
    /// // A user that is created is seen after five seconds, at the latest.
    /// let users = client.miss_guard("/misses/users").hold(Duration::from_secs(5));
    /// # }
    /// ```
    #[must_use]
    pub fn hold(mut self, hold: Duration) -> MissGuard {
        self.rules.hold = hold;
        self
    }

    /// Sets whether [`load_shared`](MissGuard::load_shared) returns the value that another caller of this client has found
    /// in a load that began after the call, instead of loading it again. Default: `true`.
    ///
    /// # Examples
    /// ```no_run
    /// # fn example(client: zkcoord::Client) {
    /// // Each caller needs a connection of its own, not that of another.
    /// let connections = client.miss_guard("/misses/hosts").share(false);
    /// # }
    /// ```
    #[must_use]
    pub fn share(mut self, share: bool) -> MissGuard {
        (self.loads.share, self.loads.accepts_shared) = (share, share);
        self
    }

    /// Sets how long a caller may load a key before others may load it too, from 1 ms to 24 h. Default: 60 s. The slow load goes on, and
    /// its value is returned, but it does not count as a miss. The time is counted from the moment at which the caller gets its turn.
    ///
    /// # Examples
    /// ```no_run
    /// # use std::time::Duration;
    /// # fn example(client: zkcoord::Client) {
    /// // A query that hangs holds up the others for five seconds.
    /// let users = client.miss_guard("/misses/users").load_timeout(Duration::from_secs(5));
    /// # }
    /// ```
    #[must_use]
    pub fn load_timeout(mut self, timeout: Duration) -> MissGuard {
        self.loads.timeout = timeout;
        self
    }

    /// Sets what happens to lookups when no server answers. By default they wait for a connection, and fail with a timeout of 0.
    ///
    /// With `Allow`, a caller may load the key when no server could be reached for a quarter of the session timeout, or at its own
    /// deadline if that comes first. The callers of one client still wait for each other, and share the result; those of
    /// other processes do not know of them, and misses are not recorded. With `Deny` the key is answered absent then, which protects
    /// the database, but also hides keys that exist.
    /// A frozen server takes up to half of the session timeout to notice. A waiting call that times out in the first
    /// quarter fails, whatever the choice.
    ///
    /// # Examples
    /// ```no_run
    /// # fn example(client: zkcoord::Client) {
    /// use zkcoord::OnUnreachable;
    ///
    /// // An outage of the servers must not stop the service.
    /// let users = client.miss_guard("/misses/users").on_unreachable(OnUnreachable::Allow);
    /// # }
    /// ```
    #[must_use]
    pub fn on_unreachable(mut self, choice: OnUnreachable) -> MissGuard {
        self.loads.on_unreachable = choice;
        self
    }

    /// Fails with `INVALID_ARGUMENT` if an option is out of range.
    pub(super) fn check(&self) -> Result<()> {
        ranges::THRESHOLD.check(self.rules.threshold)?;
        ranges::MISS_WINDOW.check(self.rules.window)?;
        ranges::HOLD.check(self.rules.hold)?;
        ranges::LOAD_TIMEOUT.check(self.loads.timeout)
    }
}
