//! Makes the calls of a workload, and checks what holds for every call.

use std::fmt::{self, Debug, Display};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::timeout;
use zkcoord::{Client, ErrorCode, Op, Result};
use zkcoord_memory_server::ensemble::Millis;
use zkcoord_world::{self as world, Host};

use crate::outages;
use crate::plan::Plan;
use crate::random::{chance, up_to};
use crate::stored::Period;
use crate::workloads::call_order::Grants;
use crate::workloads::span::Span;

/// The default, which no workload changes.
const CONNECT_TIMEOUT: Millis = 10_000;

/// One task of a program.
#[derive(Clone)]
pub struct Caller {
    pub client: Client,
    pub host: Host,
    pub plan: Plan,
    /// The time that a call may take beyond its timeout.
    pub grace: Millis,
    /// The time at which the program began to close the client.
    pub closed: Arc<OnceLock<Millis>>,
    /// The time in which the client connected.
    pub connected: Span,
    /// The time after which a call may give up, whatever its caller's timeout.
    pub own_timeout: Option<Millis>,
    /// The path of a guarded set, which is indeterminate if its directory is deleted before it gets the marker.
    pub marks: Option<String>,
    /// Another program deletes the records of clients, which makes their posted changes indeterminate.
    pub loses_records: bool,
    /// Set when the program's service is to end. The service holds a receiver until it has.
    pub service: Arc<watch::Sender<bool>>,
    /// The locks that the program's tasks were granted.
    pub grants: Arc<Mutex<Grants>>,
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
    pub fn is_closing(&self) -> bool {
        self.closed.get().is_some()
    }

    pub fn close(&self) -> Op<()> {
        self.closed.get_or_init(world::now);
        self.client.close()
    }

    /// Returns whether no fault has affected this host since a time.
    pub fn is_calm_since(&self, time: Millis) -> bool {
        outages::is_calm(&self.plan, Some(self.host), time)
    }

    /// Returns a caller for calls that are documented to give up after a time of their own.
    pub fn giving_up_after(&self, time: Millis) -> Caller {
        Caller { own_timeout: Some(time), ..self.clone() }
    }

    /// Returns a caller for calls that try once.
    pub fn trying(&self) -> Caller {
        self.giving_up_after(self.plan.session_timeout / 4)
    }

    /// Tells the program's service to end, and waits until it has.
    pub async fn retire(&self) {
        self.service.send_replace(true);
        if !self.service.is_closed() {
            self.service.closed().await;
        }
    }

    /// Waits until the program's service is to end.
    pub async fn retirement(&self) {
        drop(self.service.subscribe().wait_for(|is_retired| *is_retired).await);
    }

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
                let in_time = timeout(Duration::from_millis(allowed), &mut op).await;
                if self.host.has_run_since(started) {
                    check!(
                        CallMeetsItsDeadline,
                        in_time.is_ok(),
                        "[{number}] {what} is not back after {allowed} ms"
                    );
                }
                Some(match in_time {
                    Ok(outcome) => outcome,
                    Err(_) => op.await,
                })
            }
            Patience::Drops(after) => timeout(Duration::from_millis(after), op).await.ok(),
        };
        match &outcome {
            None => world::note(format_args!("[{number}] dropped")),
            Some(Ok(value)) => world::note(format_args!("[{number}] -> {}", Brief(value))),
            Some(Err(error)) => world::note(format_args!("[{number}] -> {:?}: {error}", error.code())),
        }
        match &outcome {
            None => world::count("call: dropped"),
            Some(Err(error)) => {
                self.check_error(format_args!("[{number}] {what}: {error}"), error.code(), patience, started)
            }
            Some(Ok(_)) => {}
        }
        outcome
    }

    /// Checks that an error which any call can return has its cause.
    fn check_error(&self, what: impl Display, code: ErrorCode, patience: Patience, started: Millis) {
        let given = if let Patience::Timeout(limit) = patience { Some(limit) } else { None };
        // The host's clock may be fast.
        let has_passed = |limit: Millis| world::now() + 1 + limit / 1000 >= started + limit;
        let is_due = given.into_iter().chain(self.own_timeout).any(has_passed);
        match code {
            ErrorCode::Timeout => check!(TimeoutIsDue, is_due, "{what}"),
            ErrorCode::Closed => check!(ClosedFollowsClose, self.is_closing(), "{what}"),
            ErrorCode::ConnectionLost => {
                let tries_once = given == Some(0) || self.own_timeout.is_some();
                // A job's call without a timeout gives up once an outage has lasted for the connect timeout.
                let has_stood_by = given.is_none()
                    && what.to_string().contains("asking for a job's turn")
                    && has_passed(CONNECT_TIMEOUT);
                let has_cause = self.is_closing()
                    || !self.is_calm_since(started)
                    || outages::is_backing_off(&self.plan, self.host, started);
                check!(ConnectionWasLost, (tries_once || has_stood_by) && has_cause, "{what}");
            }
            ErrorCode::Indeterminate => {
                let has_vanished =
                    self.marks.iter().flat_map(|path| Period::since(self, 0).nodes(path)).any(|node| {
                        node.contents[0].is_empty() && node.modified.time >= started && node.deleted.is_some()
                    });
                check!(
                    ResponseWasMissed,
                    is_due
                        || has_vanished
                        || self.loses_records
                        || self.is_closing()
                        || self.host.has_disconnected_since(started),
                    "{what}"
                );
            }
            code => check!(NoInternalError, code != ErrorCode::Internal, "{what}"),
        }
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
