//! The running functions of a client, and the grace that they get when it is closed.
//!
//! 1. The close begins with a drain: no further work is handed out, and the run loops give up their locks, which tells their functions
//!    to stop. The client still serves all other calls, so a function can store its last checkpoint.
//! 2. A job counts only if it finishes, so it keeps its lock for two thirds of the grace period. Then it is told to stop too.
//! 3. The drain ends when no function runs, or with the grace period. It does not wait for a function that called `close` itself, or
//!    that has overrun the grace period of an earlier loss.
//! 4. A loop or a job that step 1 has ended fails with `CLOSED` only now, because that error may well end the process. One that is nested
//!    in a running function fails at once, since the drain waits for it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};

use super::scope::current_owners;
use crate::context::{Context, PerClient};
use crate::error::{Error, ErrorCode, Result};
use crate::locks::held::HoldState;
use crate::locks::held::hold::Hold;
use crate::locks::{thread_owner, unique_owner};
use crate::session::{Loss, Tenant};

/// The functions of one client that a close waits for.
#[derive(Debug, Default)]
pub(crate) struct Running {
    /// `None` stands for a write that records the start or the end of a job.
    entries: watch::Sender<BTreeMap<u64, Option<Function>>>,
    is_draining: watch::Sender<bool>,
}

/// A function that runs under a lock.
#[derive(Clone, Debug)]
pub(crate) struct Function {
    /// Identifies the function to a close that it calls itself.
    pub(crate) owner: u64,
    /// The thread that started it.
    pub(crate) thread: u64,
    hold: Arc<Hold>,
    can_stop: bool,
}

/// Keeps an entry in [`Running`] until it is dropped.
#[derive(Debug)]
pub(crate) struct Registration {
    running: Arc<Running>,
    key: u64,
    watchdog: Option<JoinHandle<()>>,
}

impl PerClient for Running {
    fn for_client(_: &Context) -> Running {
        Running::default()
    }
}

impl Registration {
    /// Registers a function that is about to start on this thread. It `can_stop` if it would notice the loss of its lock.
    ///
    /// # Errors
    /// `CLOSED` if the drain has begun and waits for no other function. Otherwise a job that has its turn joins the others, because this
    /// call cannot hold its error back (step 4).
    pub(crate) fn function(
        context: &Context,
        hold: &Arc<Hold>,
        owner: u64,
        can_stop: bool,
    ) -> Result<Registration> {
        let function = Function { owner, thread: thread_owner(), hold: hold.clone(), can_stop };
        let mut registration = Registration::new(context, Some(function));
        // Checked after the insertion, so that a drain either sees the function or refuses it.
        if registration.running.entries.borrow().values().flatten().nth(1).is_none() {
            registration.running.check_open()?;
        }
        let (running, key, node) = (registration.running.clone(), registration.key, hold.held_node().clone());
        registration.watchdog = context.spawn(async move {
            if let HoldState::Lost(_) = node.ended().await {
                sleep(node.session().grace()).await;
                running.remove(key).iter().for_each(Function::log_overrun);
            }
        });
        Ok(registration)
    }

    /// Registers a write that records the start or the end of a job.
    pub(crate) fn write(context: &Context) -> Registration {
        Registration::new(context, None)
    }

    fn new(context: &Context, entry: Option<Function>) -> Registration {
        let (running, key) = (context.shared::<Running>(), unique_owner());
        running.entries.send_modify(|entries| drop(entries.insert(key, entry)));
        Registration { running, key, watchdog: None }
    }
}

impl Drop for Registration {
    fn drop(&mut self) {
        self.watchdog.iter().for_each(JoinHandle::abort);
        self.running.remove(self.key);
    }
}

/// Does step 4 for one call.
pub(crate) struct ClosedDelay(Option<Arc<Context>>);

impl ClosedDelay {
    /// To be called on the caller's thread.
    pub(crate) fn new(context: &Arc<Context>) -> ClosedDelay {
        let (running, callers) = (context.shared::<Running>(), current_owners());
        let is_nested =
            running.entries.borrow().values().flatten().any(|function| callers.contains(&function.owner));
        ClosedDelay((!is_nested).then(|| context.clone()))
    }

    pub(crate) async fn wait(self, error: Option<&Error>) {
        if let Some(context) = self.0.filter(|_| error.is_some_and(|error| error.code() == ErrorCode::Closed))
        {
            context.closing().await;
        }
    }
}

impl Function {
    fn log_overrun(&self) {
        let node = &**self.hold.held_node().node();
        tracing::warn!(
            node,
            "a function is still running after its grace period; another client may now take its lock"
        );
    }
}

impl Running {
    /// # Errors
    /// `CLOSED` if the drain has begun.
    pub(crate) fn check_open(&self) -> Result<()> {
        if *self.is_draining.borrow() { Err(Error::closed()) } else { Ok(()) }
    }

    /// Waits until the drain begins.
    pub(super) async fn draining(&self) {
        drop(self.is_draining.subscribe().wait_for(|is_draining| *is_draining).await);
    }

    /// Does step 1. Forgets the functions that are blocked until the close returns. Returns whether anything is left to wait for.
    pub(crate) fn begin_drain(&self, is_blocked: impl Fn(&Function) -> bool) -> bool {
        self.is_draining.send_replace(true);
        self.entries
            .send_modify(|entries| entries.retain(|_, entry| !entry.as_ref().is_some_and(&is_blocked)));
        !self.is_idle()
    }

    pub(crate) fn is_idle(&self) -> bool {
        self.entries.borrow().is_empty()
    }

    /// Does steps 2 and 3.
    pub(crate) async fn drain(&self, grace: Duration) {
        if self.is_idle_within(grace * 2 / 3).await {
            return;
        }
        let functions: Vec<_> = self.entries.borrow().values().flatten().cloned().collect();
        for function in functions.iter().filter(|function| function.can_stop) {
            function.hold.give_up_at_end(Loss::Resigned);
        }
        if !self.is_idle_within(grace / 3).await {
            self.entries.send_replace(BTreeMap::new()).values().flatten().for_each(Function::log_overrun);
        }
    }

    async fn is_idle_within(&self, time: Duration) -> bool {
        timeout(time, self.entries.subscribe().wait_for(BTreeMap::is_empty)).await.is_ok()
    }

    fn remove(&self, key: u64) -> Option<Function> {
        let mut removed = None;
        self.entries.send_modify(|entries| removed = entries.remove(&key));
        removed.flatten()
    }
}
