//! Gets hold of the one task that zookeeper-client spawns for a connection, so that it can be aborted.

use std::future::{Future, poll_fn};

use parking_lot::Mutex;

use crate::runtime::OwnedTask;

/// Runs `future` and returns its output together with the task that zookeeper-client spawned meanwhile, if any.
pub(super) async fn capture_task<F: Future>(future: F) -> (F::Output, Option<OwnedTask>) {
    let (spawner, mut future) = (CapturingSpawner::default(), Box::pin(future));
    let output = poll_fn(|cx| {
        let _scope = spawns_core::enter(&spawner);
        future.as_mut().poll(cx)
    });
    (output.await, spawner.0.into_inner())
}

#[derive(Default)]
struct CapturingSpawner(Mutex<Option<OwnedTask>>);

impl spawns_core::Spawn for CapturingSpawner {
    fn spawn(&self, task: spawns_core::Task) {
        *self.0.lock() = Some(OwnedTask::spawn(Box::into_pin(task.future)));
    }
}
