//! Makes the calls of a workload, and checks what holds for every call.

use std::fmt::{self, Debug, Display};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use tokio::time::timeout;
use zkcoord::{Client, ErrorCode, Op, Result};
use zkcoord_ensemble::Millis;
use zkcoord_world::{self as world, Host};

use crate::plan::Plan;
use crate::random::{chance, up_to};

/// One task of a program.
#[derive(Clone)]
pub struct Caller {
    pub client: Client,
    pub host: Host,
    pub plan: Plan,
    /// The time that a call may take beyond its timeout.
    pub grace: Millis,
    /// Set when the program begins to close the client.
    pub is_closing: Arc<AtomicBool>,
}

/// The time for which a caller waits for a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Patience {
    Unlimited,
    Timeout(Millis),
    /// It drops the call after so long.
    Drops(Millis),
}

impl Patience {
    pub fn random() -> Patience {
        match fastrand::u8(..20) {
            0..8 => Patience::Unlimited,
            8 => Patience::Timeout(0),
            9..17 => Patience::Timeout(up_to(30_000)),
            _ => Patience::Drops(if chance(0.5) { fastrand::u64(..30) } else { up_to(10_000) }),
        }
    }
}

impl Caller {
    /// Makes a call with random patience. Returns `None` if it was dropped.
    pub async fn call<T: Debug + Send + 'static>(&self, what: impl Display, op: Op<T>) -> Option<Result<T>> {
        self.call_with(what, op, Patience::random()).await
    }

    pub async fn call_with<T: Debug + Send + 'static>(
        &self,
        what: impl Display,
        op: Op<T>,
        patience: Patience,
    ) -> Option<Result<T>> {
        let (number, started) = (world::order(), world::now());
        world::count("calls");
        world::note(format_args!("[{number}] {what}, {patience:?}"));
        let outcome = match patience {
            Patience::Unlimited => Some(op.await),
            Patience::Timeout(limit) => {
                let mut op = op.timeout(Duration::from_millis(limit));
                let allowed = self.grace + if limit == 0 { self.plan.session_timeout } else { limit };
                match timeout(Duration::from_millis(allowed), &mut op).await {
                    Ok(outcome) => Some(outcome),
                    Err(_) => {
                        if self.host.has_run_since(started) {
                            world::violation(
                                "deadline",
                                format_args!("[{number}] {what} is not back after {allowed} ms"),
                            );
                        }
                        Some(op.await)
                    }
                }
            }
            Patience::Drops(after) => timeout(Duration::from_millis(after), op).await.ok(),
        };
        match &outcome {
            None => world::note(format_args!("[{number}] dropped")),
            Some(Ok(value)) => world::note(format_args!("[{number}] -> {}", Brief(value))),
            Some(Err(error)) => world::note(format_args!("[{number}] -> {:?}: {error}", error.code())),
        }
        match outcome.as_ref().map(|outcome| outcome.as_ref().map_err(zkcoord::Error::code)) {
            None => world::count("call: dropped"),
            Some(Err(ErrorCode::Timeout)) => world::count("call: TIMEOUT"),
            Some(Err(ErrorCode::Indeterminate)) => world::count("call: INDETERMINATE"),
            Some(Err(ErrorCode::ConnectionLost)) => world::count("call: CONNECTION_LOST"),
            Some(Err(ErrorCode::Internal)) => {
                world::violation("internal error", format_args!("[{number}] {what}"))
            }
            Some(_) => {}
        }
        outcome
    }

    /// Makes a call that must succeed, because the faults have ended. Otherwise it never returns.
    pub async fn expect<T: Debug + Send + 'static>(&self, what: impl Display, op: Op<T>) -> T {
        match self.call_with(&what, op, Patience::Timeout(120_000)).await {
            Some(Ok(value)) => value,
            failed => {
                world::violation("progress", format_args!("{what} after the end of all faults: {failed:?}"));
                std::future::pending().await
            }
        }
    }
}

/// Shows a value without the core's inner state, which is long and has addresses that differ from run to run.
struct Brief<T>(T);

impl<T: Debug> Display for Brief<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = format!("{:?}", self.0);
        match text.split_once("ProcessBound") {
            Some((public, _)) => write!(f, "{public}.."),
            None => f.write_str(&text),
        }
    }
}
