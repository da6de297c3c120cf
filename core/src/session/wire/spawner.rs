//! Gets hold of the one task that zookeeper-client spawns for a connection, so that it can be aborted.

use std::future::{Future, poll_fn};
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::Notify;

use super::sasl::{Login, with_login};
#[allow(unused_imports, reason = "unused if the timers are ours")]
use super::transport::Original;
use crate::runtime::OwnedTask;

/// Runs `future` and returns its output together with the task that zookeeper-client spawned meanwhile, if any. Both run with `login`.
/// With our transport, the task's timers wait for `start_timers`.
pub(super) async fn capture_task<F: Future>(
    future: F,
    login: Option<&Login>,
    start_timers: Arc<Notify>,
) -> (F::Output, Option<OwnedTask>) {
    let spawner = CapturingSpawner { task: Mutex::default(), login: login.cloned(), start_timers };
    let mut future = Box::pin(future);
    let output = poll_fn(|cx| {
        let _scope = spawns_core::enter(&spawner);
        future.as_mut().poll(cx)
    });
    (with_login(login.cloned(), output).await, spawner.task.into_inner())
}

struct CapturingSpawner {
    task: Mutex<Option<OwnedTask>>,
    login: Option<Login>,
    start_timers: Arc<Notify>,
}

impl spawns_core::Spawn for CapturingSpawner {
    fn spawn(&self, task: spawns_core::Task) {
        let (mut task, start_timers) = (Box::into_pin(task.future), self.start_timers.clone());
        let work = async move {
            tokio::select! {
                biased;
                () = start_timers.notified() => task.await,
                () = poll_fn(|cx| async_io::Timer::without_timeouts(|| task.as_mut().poll(cx))) => {}
            }
        };
        *self.task.lock() = Some(OwnedTask::spawn(with_login(self.login.clone(), Box::pin(work))));
    }
}
