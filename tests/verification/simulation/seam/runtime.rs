//! Stands in for `core/src/runtime/`: whatever would run on a thread of the process is a task of its host.

#[path = "../../../../core/src/runtime/deferred.rs"]
mod deferred;
#[path = "../../../../core/src/runtime/guarded.rs"]
mod guarded;
#[path = "../../../../core/src/runtime/log.rs"]
pub mod log;
#[path = "../../../../core/src/runtime/monitor.rs"]
mod monitor;
#[path = "../../../../core/src/runtime/outage_errors.rs"]
mod outage_errors;
#[path = "../../../../core/src/runtime/owned_task.rs"]
mod owned_task;
#[path = "../../../../core/src/runtime/process.rs"]
mod process;
#[path = "../../../../core/src/runtime/subscription.rs"]
mod subscription;

use std::sync::{Arc, Weak};
use std::task::{Context, Poll};
use std::thread::ThreadId;

use parking_lot::Mutex;
use tokio::task::JoinHandle;
use zkcoord_world::Host;

use crate::error::{Error, Result};
use crate::util::time::Instant;

use deferred::DeferredQueues;
pub(crate) use deferred::{Deferred, TimerKey};
pub(crate) use guarded::{Task, guarded, restarted};
pub(crate) use outage_errors::OutageErrors;
pub(crate) use owned_task::OwnedTask;
pub(crate) use process::{Process, ProcessBound};
pub use subscription::Subscription;

#[derive(Clone)]
pub(crate) struct Runtime(Host, Process, Arc<Mutex<Option<String>>>, Arc<OutageErrors>, Arc<DeferredQueues>);

impl Runtime {
    pub(crate) fn get() -> Result<Runtime> {
        Ok(Runtime(Host::current(), Process::current(), Arc::default(), Arc::default(), Arc::default()))
    }

    pub(crate) fn for_losses() -> Result<Runtime> {
        Runtime::get()
    }

    pub(crate) fn for_client(&self) -> Runtime {
        Runtime(self.0, Process::current(), Arc::default(), Arc::default(), self.4.clone())
    }

    pub(crate) fn outage(&self) -> Option<String> {
        self.2.lock().clone()
    }

    pub(crate) fn set_outage(&self, cause: Option<String>) {
        *self.2.lock() = cause;
    }

    pub(crate) fn outage_errors(&self) -> Arc<OutageErrors> {
        self.3.clone()
    }

    pub(crate) fn note_outage_error(&self, error: &Error) {
        self.3.add(error);
    }

    pub(crate) fn process(&self) -> &Process {
        &self.1
    }

    fn deferred(&self) -> &DeferredQueues {
        &self.4
    }

    /// Returns at once, because no time would pass. Only the end of the process calls it.
    pub(crate) fn wait_until(
        &self,
        _until: Option<Instant>,
        _poll: &mut dyn FnMut(&mut Context<'_>) -> Poll<()>,
    ) {
    }

    pub(crate) fn spawn<F>(&self, future: F) -> Option<JoinHandle<F::Output>>
    where
        F: Future<Output: Send> + Send + 'static,
    {
        Some(self.0.spawn(future))
    }
}

/// Has a value for each host, for as long as that is in use. So none is left over for the next run.
pub(crate) struct PerProcess<T>(Mutex<Vec<((ThreadId, Host), Weak<T>)>>);

impl<T: Default> PerProcess<T> {
    pub(crate) const fn new() -> PerProcess<T> {
        PerProcess(Mutex::new(Vec::new()))
    }

    pub(crate) fn get(&self) -> Arc<T> {
        let (mut values, host) = (self.0.lock(), (std::thread::current().id(), Host::current()));
        values.retain(|(_, value)| value.strong_count() > 0);
        let known = values.iter().find(|(owner, _)| *owner == host).and_then(|(_, value)| value.upgrade());
        known.unwrap_or_else(|| {
            let value = Arc::default();
            values.push((host, Arc::downgrade(&value)));
            value
        })
    }
}

pub(crate) fn spawn(future: impl Future<Output = ()> + Send + 'static) -> JoinHandle<()> {
    Host::current().spawn(future)
}

pub(crate) async fn compute<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
    tokio::task::yield_now().await;
    work()
}

pub(crate) async fn try_compute<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> std::io::Result<T> {
    Ok(compute(work).await)
}

/// Does nothing, because the exit would close the clients of finished runs on a thread that has no world.
pub(crate) fn at_exit(_function: fn()) {}

pub mod callback {
    use crate::error::Result;

    pub fn dispatch(callback: impl FnOnce() + Send + 'static) {
        super::spawn(async move { callback() });
    }

    pub(crate) fn try_dispatch(callback: impl FnOnce() + Send + 'static) -> bool {
        dispatch(callback);
        true
    }

    pub fn start() -> Result<()> {
        Ok(())
    }

    pub(crate) fn stop() {}

    /// Refuses to wait, because the thread of a simulation runs everything.
    pub fn check_may_wait() -> Result<()> {
        Err(crate::error::Error::internal("a blocking call in a simulation"))
    }
}

pub(crate) mod urgent {
    pub(crate) use super::callback::dispatch as dispatch_at_once;
}
