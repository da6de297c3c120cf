//! The errors of zookeeper-client, and what they say about the effect of a request.

use std::fmt;

use zookeeper_client as zk;

use crate::session::protocol::{Fault, MultiFault, Refusal};

/// The reason why a request or an attempt to connect failed. Once there is a link, only its [`Fault`] matters.
#[derive(Clone, Debug)]
pub(crate) struct Error(zk::Error);

/// The errors that are told apart while a connection is made.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ErrorKind {
    /// The server cannot be reached, is silent, or has closed the connection.
    NoResponse,
    SessionExpired,
    /// The server refused the credentials.
    AuthFailed,
    /// An ACL forbids the request.
    NoAuth,
    NoNode,
    NodeExists,
    Unimplemented,
    Other,
}

impl Error {
    pub(crate) fn kind(&self) -> ErrorKind {
        match self.0 {
            zk::Error::NoHosts | zk::Error::Timeout | zk::Error::ConnectionLoss => ErrorKind::NoResponse,
            zk::Error::SessionExpired => ErrorKind::SessionExpired,
            zk::Error::AuthFailed => ErrorKind::AuthFailed,
            zk::Error::NoAuth => ErrorKind::NoAuth,
            zk::Error::NoNode => ErrorKind::NoNode,
            zk::Error::NodeExists => ErrorKind::NodeExists,
            zk::Error::Unimplemented => ErrorKind::Unimplemented,
            _ => ErrorKind::Other,
        }
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl From<zk::Error> for Error {
    fn from(error: zk::Error) -> Error {
        Error(error)
    }
}

impl From<Error> for Fault {
    /// Classifies an error. zookeeper-client reports a lost connection in several ways: `ConnectionLoss` for a clean close,
    /// `Custom` for a reset or a silence, `UnmarshalError` and `UnexpectedError` for trouble on the wire or an aborted client.
    /// It does not say whether the request had been written. All of these are [`Fault::Unknown`].
    fn from(Error(error): Error) -> Fault {
        use zk::Error::*;
        let refusal = match error {
            NoNode => Refusal::NoNode,
            NodeExists => Refusal::NodeExists,
            NotEmpty => Refusal::NotEmpty,
            BadVersion => Refusal::BadVersion,
            NoAuth | InvalidAcl => Refusal::NotAuthorized,
            QuotaExceeded => Refusal::Quota,
            SessionExpired | ClientClosed | AuthFailed => return Fault::Gone,
            NoChildrenForEphemerals => Refusal::Other("an ephemeral node cannot have children".into()),
            NotReadOnly => Refusal::Other("the server is read-only".into()),
            BadArguments(reason) => Refusal::Other(reason.to_string()),
            Throttled => Refusal::Throttled,
            Unimplemented => Refusal::Unimplemented,
            MarshallingError | ReconfigDisabled => Refusal::Other(error.to_string()),
            // SystemError, RuntimeInconsistency, ConnectionLoss and OperationTimeout, when sent by a server, say nothing about
            // the effect.
            UnexpectedErrorCode(-1 | -2 | -4 | -7) => return Fault::Unknown,
            UnexpectedErrorCode(-120) => {
                let fix = "set localSessionsUpgradingEnabled=true on the servers";
                Refusal::Other(format!("sessions are local there, and have no ephemeral nodes; {fix}"))
            }
            UnexpectedErrorCode(code) => {
                Refusal::Other(format!("the server answered with error code {code}"))
            }
            _ => return Fault::Unknown,
        };
        Fault::Refused(refusal)
    }
}

impl From<zk::Error> for MultiFault {
    fn from(error: zk::Error) -> MultiFault {
        MultiFault::whole(Error(error).into())
    }
}

impl From<zk::MultiWriteError> for MultiFault {
    fn from(error: zk::MultiWriteError) -> MultiFault {
        match error {
            zk::MultiWriteError::RequestFailed { source } => source.into(),
            zk::MultiWriteError::OperationFailed { index, source } => {
                MultiFault { fault: Error(source).into(), member: Some(index) }
            }
        }
    }
}
