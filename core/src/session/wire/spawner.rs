//! Gets hold of the one task that zookeeper-client spawns for a connection, so that it can be aborted.

use std::future::{Future, poll_fn};

use parking_lot::Mutex;

use super::sasl::{Login, with_login};
use crate::runtime::OwnedTask;

/// Runs `future` and returns its output together with the task that zookeeper-client spawned meanwhile, if any. Both run with `login`.
pub(super) async fn capture_task<F: Future>(
    future: F,
    login: Option<&Login>,
) -> (F::Output, Option<OwnedTask>) {
    let spawner = CapturingSpawner { task: Mutex::default(), login: login.cloned() };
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
}

impl spawns_core::Spawn for CapturingSpawner {
    fn spawn(&self, task: spawns_core::Task) {
        *self.task.lock() =
            Some(OwnedTask::spawn(with_login(self.login.clone(), Box::into_pin(task.future))));
    }
}
