//! The error codes that all languages share, and the Rust error type.
//!
//! C statuses, Python classes and JavaScript codes are derived from [`ErrorCode`]. `docs/troubleshooting.md` explains each code.

mod argument;
mod units;

use std::fmt;
use std::io;
use std::num::NonZeroU32;
use std::sync::Arc;
use std::time::Duration;

#[cfg(unix)]
use rustix::io::Errno;

pub use argument::{Argument, ArgumentKind, ArgumentValue};
pub use units::TimeUnit;
pub(crate) use units::shown;

/// The result of this crate's operations.
pub type Result<T, E = Error> = std::result::Result<T, E>;

macro_rules! error_codes {
    ($($variant:ident = $value:literal, $name:literal, $class:literal, $meaning:literal;)*) => {
        /// The kind of an error, for programs to decide on. The same table serves all languages.
        ///
        /// # Examples
        /// ```
        /// use zkcoord::ErrorCode;
        ///
        /// assert_eq!(ErrorCode::Timeout.name(), "TIMEOUT");
        /// assert_eq!(ErrorCode::Timeout.value(), 1);
        /// ```
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
        #[non_exhaustive]
        pub enum ErrorCode {
            $(#[doc = $meaning] $variant = $value,)*
        }

        impl ErrorCode {
            /// All codes, in the order of the table.
            pub const ALL: &'static [ErrorCode] = &[$(ErrorCode::$variant,)*];

            /// Returns the name in the table, such as `TIMEOUT`. C prefixes it with `ZKCOORD_STATUS_`, JavaScript with `ERR_ZKCOORD_`.
            ///
            /// # Examples
            /// ```
            /// assert_eq!(zkcoord::ErrorCode::LockLost.name(), "LOCK_LOST");
            /// ```
            pub const fn name(self) -> &'static str {
                match self { $(ErrorCode::$variant => $name,)* }
            }

            /// Returns the class that Python raises for the code. The class in JavaScript ends in `Error`.
            ///
            /// # Examples
            /// ```
            /// assert_eq!(zkcoord::ErrorCode::Timeout.class(), "AcquireTimeout");
            /// ```
            pub const fn class(self) -> &'static str {
                match self { $(ErrorCode::$variant => $class,)* }
            }

            /// Returns the meaning of the code: when it is reported.
            ///
            /// # Examples
            /// ```
            /// assert_eq!(zkcoord::ErrorCode::Closed.meaning(), "the client was closed");
            /// ```
            pub const fn meaning(self) -> &'static str {
                match self { $(ErrorCode::$variant => $meaning,)* }
            }
        }
    };
}

error_codes! {
    Timeout = 1, "TIMEOUT", "AcquireTimeout",
        "the deadline passed, or more callers wait than `max_waiters` allows; nothing is held, no node is left, nothing was written";
    Cancelled = 2, "CANCELLED", "Cancelled",
        "the caller cancelled the call";
    ConnectionLost = 3, "CONNECTION_LOST", "ConnectionLost",
        "no server could be reached, and the operation was not applied";
    Indeterminate = 4, "INDETERMINATE", "Indeterminate",
        "a write was sent and its outcome cannot be learned, for example because the deadline passed meanwhile or the session of a guarded write died; it may or may not have been applied";
    SessionExpired = 5, "SESSION_EXPIRED", "SessionExpired",
        "the session that the operation needed has expired";
    LockLost = 6, "LOCK_LOST", "LockLost",
        "the lock was lost, or has already been released";
    NotAuthorized = 7, "NOT_AUTHORIZED", "NotAuthorized",
        "the server refused the login, or a node's ACL forbids the operation";
    InvalidArgument = 8, "INVALID_ARGUMENT", "InvalidArgument",
        "an argument is not acceptable; the message names it and its value";
    BadData = 9, "BAD_DATA", "BadData",
        "a node holds bytes of another or a newer format; nothing is written";
    Overflow = 10, "OVERFLOW", "CounterOverflow",
        "the result leaves the format's range or the counter's bounds; nothing is written";
    SequenceExhausted = 11, "SEQUENCE_EXHAUSTED", "SequenceExhausted",
        "the lock directory's 32-bit sequence is used up or ambiguous";
    Quota = 12, "QUOTA", "QuotaExceeded",
        "a quota on the server is used up, or the client has reached its lock limit";
    WouldDeadlock = 13, "WOULD_DEADLOCK", "WouldDeadlock",
        "the call would wait forever, because it comes from a callback or from the lock's own holder";
    Closed = 14, "CLOSED", "ClosedError",
        "the client was closed";
    Forked = 15, "FORKED", "ForkedError",
        "the client was created before a fork(); connect again in the child";
    Unsupported = 16, "UNSUPPORTED", "Unsupported",
        "the server, or this build of zkcoord, lacks a feature that the call needs";
    Internal = 17, "INTERNAL", "InternalError",
        "zkcoord has a bug, which the message describes";
    NotDone = 18, "NOT_DONE", "JobNotDone",
        "a job that does not recur is not done, and this call has not run it; the message says why";
}

impl ErrorCode {
    /// Returns the number in C. 0 is success there and has no code here.
    ///
    /// # Examples
    /// ```
    /// assert_eq!(zkcoord::ErrorCode::Cancelled.value(), 2);
    /// ```
    pub const fn value(self) -> i32 {
        self as i32
    }
}

impl fmt::Display for ErrorCode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// The reason why an operation failed: a [code](ErrorCode) for programs and a message for people.
///
/// # Examples
/// ```no_run
/// use zkcoord::ErrorCode;
///
/// # async fn example(client: zkcoord::Client) {
/// match client.mutex("/locks/report").acquire().await {
///     Ok(guard) => println!("token {}", guard.token()),
///     Err(error) if error.code() == ErrorCode::Timeout => println!("try again later: {error}"),
///     Err(error) => println!("{error}"),
/// }
/// # }
/// ```
#[derive(Clone, Debug)]
pub struct Error {
    code: ErrorCode,
    message: Arc<str>,
    argument: Option<Arc<Argument>>,
    is_unreachable: bool,
    /// Stored as milliseconds rather than as a `Duration`, so that it fits in the struct's padding and does not enlarge every
    /// `Result`.
    retry_after: Option<NonZeroU32>,
}

impl Error {
    /// Returns an error with this code and message.
    ///
    /// # Examples
    /// ```
    /// use zkcoord::{Error, ErrorCode};
    ///
    /// let error = Error::new(ErrorCode::Unsupported, "not in this build");
    /// assert_eq!(error.to_string(), "UNSUPPORTED: not in this build");
    /// ```
    pub fn new(code: ErrorCode, message: impl Into<String>) -> Error {
        Error {
            code,
            message: message.into().into(),
            argument: None,
            is_unreachable: code == ErrorCode::ConnectionLost,
            retry_after: None,
        }
    }

    /// Returns the error for an invalid argument: its name, its value, and the problem with it. The value must not be a secret.
    ///
    /// # Examples
    /// ```
    /// use zkcoord::Error;
    ///
    /// let error = Error::invalid_argument("permits", 0, "must be at least 1");
    /// assert_eq!(error.message(), "permits \"0\": must be at least 1");
    /// ```
    pub fn invalid_argument(
        argument: &str,
        value: impl Into<ArgumentValue>,
        problem: impl fmt::Display,
    ) -> Error {
        Error::for_argument(Argument::new(argument, value.into()), &problem)
    }

    fn for_argument(argument: Argument, problem: &dyn fmt::Display) -> Error {
        let value = shorten(&argument.value().to_string());
        let message = format!("{} {value}: {problem}", argument.name());
        Error { argument: Some(Arc::new(argument)), ..Error::new(ErrorCode::InvalidArgument, message) }
    }

    /// Returns the code.
    ///
    /// # Examples
    /// ```
    /// use zkcoord::{Error, ErrorCode};
    ///
    /// assert_eq!(Error::new(ErrorCode::Closed, "closed").code(), ErrorCode::Closed);
    /// ```
    pub fn code(&self) -> ErrorCode {
        self.code
    }

    /// Returns the message for people, without the code.
    ///
    /// # Examples
    /// ```
    /// use zkcoord::{Error, ErrorCode};
    ///
    /// assert_eq!(Error::new(ErrorCode::Closed, "closed").message(), "closed");
    /// ```
    pub fn message(&self) -> &str {
        &self.message
    }

    /// Returns the message that all clones of this error share.
    pub(crate) fn shared_message(&self) -> &Arc<str> {
        &self.message
    }

    /// Returns the argument at fault, if the code is `INVALID_ARGUMENT` and it is known. Its name begins the message.
    ///
    /// # Examples
    /// ```
    /// use zkcoord::{Error, ErrorCode};
    ///
    /// let error = Error::invalid_argument("permits", 0, "must be at least 1");
    /// assert_eq!(error.argument().unwrap().name(), "permits");
    /// assert!(Error::new(ErrorCode::Closed, "closed").argument().is_none());
    /// ```
    pub fn argument(&self) -> Option<&Argument> {
        self.argument.as_deref()
    }

    /// Returns whether the call failed because no server responded. For a `TIMEOUT`, that tells an outage from a lock that is taken.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(mutex: zkcoord::Mutex) {
    /// if let Err(error) = mutex.acquire().timeout(std::time::Duration::from_secs(5)).await {
    ///     println!("status {}", if error.is_unreachable() { 503 } else { 409 });
    /// }
    /// # }
    /// ```
    pub fn is_unreachable(&self) -> bool {
        self.is_unreachable
    }

    /// Returns the time after which a rate limiter's permits are free if no other caller takes them, rounded up to milliseconds.
    ///
    /// Only the `TIMEOUT` of a rate limiter has one, and only if the limiter knows it. It does not know it during an outage.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(limiter: zkcoord::RateLimiter) {
    /// let outcome = limiter.acquire(1).timeout(std::time::Duration::from_secs(1)).await;
    /// if let Some(wait) = outcome.err().and_then(|error| error.retry_after()) {
    ///     println!("429 Too Many Requests\nRetry-After: {}", wait.as_secs_f64().ceil());
    /// }
    /// # }
    /// ```
    pub fn retry_after(&self) -> Option<Duration> {
        self.retry_after.map(|millis| Duration::from_millis(millis.get().into()))
    }

    pub(crate) fn with_retry_after(self, wait: Option<Duration>) -> Error {
        let millis = |wait: Duration| wait.as_micros().div_ceil(1000).try_into().unwrap_or(u32::MAX);
        Error { retry_after: wait.map(millis).and_then(NonZeroU32::new), ..self }
    }

    /// Returns whether the call failed because no server responded.
    pub(crate) fn is_outage(&self) -> bool {
        use ErrorCode::{ConnectionLost, Indeterminate, SessionExpired};
        self.is_unreachable || matches!(self.code, ConnectionLost | SessionExpired | Indeterminate)
    }

    /// Returns the `TIMEOUT` of a call that waited for a server's response.
    pub(crate) fn unanswered(message: impl Into<String>) -> Error {
        Error::new(ErrorCode::Timeout, message).unreachable_if(true)
    }

    pub(crate) fn unreachable_if(self, is_unreachable: bool) -> Error {
        Error { is_unreachable, ..self }
    }

    /// Adds the cause of the client's outage, if there is one and it can explain this error.
    #[cold]
    pub(crate) fn during(self, outage: Option<String>) -> Error {
        match outage.filter(|_| matches!(self.code, ErrorCode::Timeout | ErrorCode::ConnectionLost)) {
            None => self,
            // Don't add the cause twice. If the error comes from a nested operation, that operation has already added it.
            Some(cause) if self.message.contains(&cause) => self.unreachable_if(true),
            Some(cause) => Error::new(self.code, format!("{} ({cause})", self.message)).unreachable_if(true),
        }
    }

    /// Wraps an error of the operating system in an error with `code`. Running out of file descriptors gives `CONNECTION_LOST`
    /// instead, because that is not the caller's mistake and may be temporary.
    pub(crate) fn of_system(code: ErrorCode, what: impl fmt::Display, error: &io::Error) -> Error {
        #[cfg(unix)]
        let is_out_of_files = matches!(Errno::from_io_error(error), Some(Errno::MFILE | Errno::NFILE));
        // ERROR_TOO_MANY_OPEN_FILES and WSAEMFILE.
        #[cfg(windows)]
        let is_out_of_files = matches!(error.raw_os_error(), Some(4 | 10024));
        let code = if is_out_of_files { ErrorCode::ConnectionLost } else { code };
        Error::new(code, format!("{what}: {error}"))
    }

    pub(crate) fn closed() -> Error {
        Error::new(ErrorCode::Closed, "the client was closed")
    }

    pub(crate) fn forked() -> Error {
        Error::new(ErrorCode::Forked, "created before fork(); connect again in the child")
    }

    pub(crate) fn internal(what: impl Into<String>) -> Error {
        Error::new(ErrorCode::Internal, what)
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.code, self.message)
    }
}

impl std::error::Error for Error {}

/// Quotes a text of the caller for a message, and cuts it to a readable length.
pub(crate) fn shorten(value: &str) -> String {
    const SHOWN: usize = 60;
    match value.char_indices().nth(SHOWN) {
        None => format!("{value:?}"),
        Some((cut, _)) => format!("{:?}... ({} bytes)", &value[..cut], value.len()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_table_is_numbered_without_gaps() {
        for (index, code) in ErrorCode::ALL.iter().enumerate() {
            assert_eq!(code.value(), index as i32 + 1, "{code}");
        }
    }

    #[test]
    fn an_invalid_argument_is_named_with_its_value_and_cut_short() {
        let error = Error::invalid_argument("path", "locks", "must start with \"/\"");
        assert_eq!(error.to_string(), "INVALID_ARGUMENT: path \"locks\": must start with \"/\"");
        let long = Error::invalid_argument("path", "ä".repeat(5000), "too long");
        assert!(long.message().len() < 200 && long.message().contains("(10000 bytes)"), "{long}");
    }
}
