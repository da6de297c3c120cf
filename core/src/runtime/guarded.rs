//! Handles panics in background tasks that other code depends on.
//!
//! These futures are kept small, because each of thousands of held nodes has such a task.

use std::future::Future;
use std::panic::AssertUnwindSafe;
use std::pin::Pin;
use std::time::Duration;

use futures_util::FutureExt;

/// A task without a result.
pub(crate) type Task = Pin<Box<dyn Future<Output = ()> + Send>>;

/// The delay before restarting a task that panicked, which prevents a busy loop. It is short, because leases keep running out.
const RESTART_PAUSE: Duration = Duration::from_millis(20);

/// Runs a task that others wait for. If it panics, `on_panic` unblocks them, by ending a connection or failing their calls.
pub(crate) async fn guarded(task: Task, on_panic: Box<dyn FnOnce() + Send>) {
    if run_catching_panic(task).await {
        on_panic();
    }
}

/// Runs the task that `make` returns, and replaces it with a new one whenever it panics.
#[expect(clippy::manual_async_fn, reason = "an async fn would reserve space for its argument twice")]
pub(crate) fn restarted<F>(mut make: impl FnMut() -> F + Send) -> impl Future<Output = ()> + Send
where
    F: Future<Output = ()> + Send + 'static,
{
    async move {
        while run_catching_panic(make()).await {
            // Box the timer, so that it takes no space in this future while the task runs.
            Box::pin(tokio::time::sleep(RESTART_PAUSE)).await;
        }
    }
}

/// Runs a task, and returns whether it panicked.
fn run_catching_panic(task: impl Future<Output = ()> + Send + 'static) -> impl Future<Output = bool> {
    #[cfg(test)]
    let task = panicking_on_demand(Box::pin(task));
    AssertUnwindSafe(task).catch_unwind().map(|outcome| {
        outcome
            .inspect_err(|_| tracing::error!("a background task of zkcoord panicked; please report it"))
            .is_err()
    })
}

#[cfg(test)]
static PANIC_TRIGGER: std::sync::LazyLock<tokio::sync::watch::Sender<()>> =
    std::sync::LazyLock::new(Default::default);

/// Makes every guarded or restarted task on the private runtime panic. For tests.
#[cfg(test)]
pub(crate) fn panic_all() {
    PANIC_TRIGGER.send_replace(());
}

#[cfg(test)]
fn panicking_on_demand(task: Task) -> Task {
    // Affect only tasks on the private runtime, whose threads are the ones that forbid waiting.
    if super::callback::check_may_wait().is_ok() {
        return task;
    }
    let mut demand = PANIC_TRIGGER.subscribe();
    Box::pin(async move {
        tokio::select! {
            biased;
            _ = demand.changed() => panic!("on demand of a test"),
            () = task => {}
        }
    })
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering};

    use super::*;

    #[tokio::test]
    async fn only_a_panic_has_consequences() {
        let panics = Arc::new(AtomicUsize::new(0));
        let run = async |task: Task| {
            let counted = panics.clone();
            let on_panic = Box::new(move || {
                counted.fetch_add(1, Ordering::Relaxed);
            });
            tokio::spawn(guarded(task, on_panic)).await.unwrap();
            panics.load(Ordering::Relaxed)
        };
        assert_eq!(run(Box::pin(tokio::task::yield_now())).await, 0);
        assert_eq!(run(Box::pin(async { panic!("at once") })).await, 1);
        let later = async {
            tokio::task::yield_now().await;
            panic!("later");
        };
        assert_eq!(run(Box::pin(later)).await, 2);
    }

    #[tokio::test]
    async fn a_task_is_started_until_it_ends_without_a_panic() {
        let starts = Arc::new(AtomicUsize::new(0));
        let counted = starts.clone();
        let make = move || {
            let number = counted.fetch_add(1, Ordering::Relaxed);
            async move { assert!(number >= 2, "start {number}") }
        };
        tokio::spawn(restarted(make)).await.unwrap();
        assert_eq!(starts.load(Ordering::Relaxed), 3);
    }
}
