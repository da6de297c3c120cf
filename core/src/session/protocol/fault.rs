//! Classifies failed requests by whether they may have been applied. Recipes base their decisions only on the three cases of
//! [`Fault`].

use super::limits::MAX_NAMES;
use crate::error::{Error, ErrorCode};

/// The reason why a request failed.
#[derive(Clone, Debug)]
pub(crate) enum Fault {
    /// The server refused the request. It was certainly not applied.
    Refused(Refusal),
    /// The connection was lost before the answer. The request may or may not have been applied. Only a later look at the node
    /// can tell, once everything that was sent has taken effect or never will.
    Unknown,
    /// The session has ended. The request was not applied, and the session's ephemeral nodes are deleted.
    Gone,
}

impl Fault {
    /// Returns whether this fault certainly came from a server's response. Some refusals are made locally, without sending the
    /// request.
    pub(crate) fn is_answer(&self) -> bool {
        use Refusal::{Other, SessionFull, TooLarge, TooManyChildren};
        matches!(self, Fault::Refused(refusal) if !matches!(refusal, Other(_) | TooLarge(_) | TooManyChildren(_) | SessionFull(_)))
    }

    /// Returns the error that the caller gets for a fault that the recipe does not handle. `action` says what was tried, on
    /// which path.
    pub(crate) fn into_error(self, action: &str) -> Error {
        match self {
            Fault::Refused(refusal) => refusal.into_error(action),
            Fault::Unknown => {
                let message = format!("{action}: the connection was lost before the answer");
                Error::new(ErrorCode::Indeterminate, message)
            }
            Fault::Gone => Error::new(ErrorCode::SessionExpired, format!("{action}: the session has ended")),
        }
    }
}

/// The reasons of a refusal that recipes tell apart.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Refusal {
    NoNode,
    NodeExists,
    NotEmpty,
    BadVersion,
    NotAuthorized,
    Quota,
    /// The server does not know the operation. It then closes the connection.
    Unimplemented,
    /// The server is overloaded. The link tries again, so that no recipe sees this.
    Throttled,
    /// The request has so many bytes that a server would close the connection. It was not sent.
    TooLarge(usize),
    /// The node has so many children that they cannot be listed.
    TooManyChildren(usize),
    /// The session's ephemeral paths would exceed the given limit in bytes (`ephemerals.rs`). The request was not sent.
    SessionFull(usize),
    Other(String),
}

impl Refusal {
    /// Returns the error that the caller gets for a refusal that the recipe does not handle. `action` says what was tried, on
    /// which path.
    pub(crate) fn into_error(self, action: &str) -> Error {
        let (code, reason) = match self {
            Refusal::NotAuthorized => {
                let reason = "the ACL does not allow it; check auth, and who owns the node or its parent";
                (ErrorCode::NotAuthorized, reason.to_owned())
            }
            Refusal::Quota => (ErrorCode::Quota, "the quota does not allow it".to_owned()),
            Refusal::NoNode => (ErrorCode::Internal, "the node, or the one above it, is missing".to_owned()),
            Refusal::NodeExists => (ErrorCode::Internal, "the node already exists".to_owned()),
            Refusal::NotEmpty => (ErrorCode::Internal, "the node has children".to_owned()),
            Refusal::BadVersion => (ErrorCode::Internal, "the node's version changed".to_owned()),
            Refusal::Unimplemented => {
                let reason = "the server does not know this operation: locks and counters need ZooKeeper 3.5 or newer, \
                              striped counters 3.6";
                (ErrorCode::Unsupported, reason.to_owned())
            }
            Refusal::Throttled => (ErrorCode::Unsupported, "the server is overloaded".to_owned()),
            Refusal::TooLarge(bytes) => {
                let limit = "servers accept no more than jute.maxbuffer, 1 MiB by default";
                (ErrorCode::InvalidArgument, format!("the request has {bytes} bytes, and {limit}"))
            }
            Refusal::TooManyChildren(children) => {
                let limit = format!("a list is limited to {MAX_NAMES} names and 16 MiB");
                (ErrorCode::Unsupported, format!("the node has {children} children, and {limit}"))
            }
            Refusal::SessionFull(max) => {
                let reason = format!(
                    "this client holds or waits for too many locks: the paths of its ephemeral nodes may have {max} bytes in \
                     all, so that the servers can log the end of its session. Release locks, use several clients, or raise \
                     jute.maxbuffer on all servers and then the option max_ephemeral_bytes"
                );
                (ErrorCode::Quota, reason)
            }
            Refusal::Other(reason) => (ErrorCode::Unsupported, reason),
        };
        Error::new(code, format!("{action}: {reason}"))
    }
}

/// The error of a multi: its fault, and the member that caused it.
#[derive(Clone, Debug)]
pub(crate) struct MultiFault {
    pub(crate) fault: Fault,
    /// The index of the member that the server refused, if it refused one.
    pub(crate) member: Option<usize>,
}

impl MultiFault {
    /// Creates an error that is not attributed to any single member of the multi.
    pub(crate) fn whole(fault: Fault) -> MultiFault {
        MultiFault { fault, member: None }
    }

    /// Returns the refusal and the index of the refused member, if the server certainly refused the multi.
    pub(crate) fn refusal(&self) -> Option<(&Refusal, usize)> {
        match (&self.fault, self.member) {
            (Fault::Refused(refusal), member) => Some((refusal, member.unwrap_or(0))),
            _ => None,
        }
    }
}

/// The reason why a link can no longer be used.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LinkEnd {
    /// The connection was lost. The session may still live.
    Disconnected,
    /// The server said that the session has ended.
    Expired,
    /// This client ended the session.
    Closed,
}

/// Returns the id of a session for the log, as ZooKeeper's own logs and tools show it.
pub(crate) fn hexadecimal(session_id: i64) -> String {
    format!("{session_id:#x}")
}
