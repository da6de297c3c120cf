//! The values of the labels. docs/metrics.md says what they mean.

use crate::error::{ErrorCode, Result};

/// Declares an enum with the values of one metric label. A variant's discriminant is its index in `ALL` and in the arrays of
/// `Counts`.
macro_rules! label {
    ($(#[$doc:meta])* $label:ident { $($value:ident = $text:literal),* $(,)? }) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub(crate) enum $label { $($value),* }

        impl $label {
            pub(crate) const ALL: &[$label] = &[$($label::$value),*];

            pub(crate) const fn text(self) -> &'static str {
                match self { $($label::$value => $text),* }
            }
        }
    };
}

label! {
    /// The kind of a handle.
    Kind {
        Mutex = "mutex",
        ReentrantMutex = "reentrant_mutex",
        ReadLock = "read_lock",
        WriteLock = "write_lock",
        Semaphore = "semaphore",
        MultiMutex = "multi_mutex",
        Election = "election",
        Once = "once",
        Shard = "shard",
        Counter = "counter",
        StripedCounter = "striped_counter",
        WindowCounter = "window_counter",
        RateLimiter = "rate_limiter",
        MissGuard = "miss_guard",
    }
}

label! {
    /// The result of an acquire.
    Acquire { Acquired = "acquired", Busy = "busy", Timeout = "timeout", Cancelled = "cancelled", Error = "error" }
}

label! {
    /// The way in which a hold has ended.
    End { Released = "released", Lost = "lost" }
}

label! {
    /// The reason of a loss.
    Reason { LeaseEnded = "lease_ended", SessionGone = "session_gone", NodeDeleted = "node_deleted", MaxHold = "max_hold" }
}

label! {
    /// The result of a change of a counter.
    Change { Ok = "ok", Indeterminate = "indeterminate", Overflow = "overflow", Error = "error" }
}

label! {
    /// The decision of a rate limiter or miss guard.
    Decision { Allowed = "allowed", Denied = "denied", Error = "error" }
}

label! {
    /// The result of a turn of a job.
    Run { Succeeded = "succeeded", Failed = "failed", Skipped = "skipped", Error = "error", Paused = "paused" }
}

impl Kind {
    pub(super) fn is_counter(self) -> bool {
        matches!(self, Kind::Counter | Kind::StripedCounter | Kind::WindowCounter)
    }

    pub(super) fn is_limit(self) -> bool {
        matches!(self, Kind::RateLimiter | Kind::MissGuard)
    }

    pub(super) fn is_lock(self) -> bool {
        !self.is_counter() && !self.is_limit()
    }
}

impl Acquire {
    pub(crate) fn of(code: ErrorCode) -> Acquire {
        if code == ErrorCode::Timeout { Acquire::Timeout } else { Acquire::Error }
    }
}

impl Change {
    pub(super) fn of<T>(outcome: &Result<T>) -> Change {
        match outcome.as_ref().map_err(|error| error.code()) {
            Ok(_) => Change::Ok,
            Err(ErrorCode::Indeterminate) => Change::Indeterminate,
            Err(ErrorCode::Overflow) => Change::Overflow,
            Err(_) => Change::Error,
        }
    }
}

impl Decision {
    /// Classifies the outcome of a call, using `is_allowed` for a successful one.
    pub(crate) fn of<T>(outcome: &Result<T>, is_allowed: impl FnOnce(&T) -> bool) -> Decision {
        match outcome.as_ref().map(is_allowed) {
            Ok(true) => Decision::Allowed,
            Ok(false) => Decision::Denied,
            Err(_) => Decision::Error,
        }
    }
}
