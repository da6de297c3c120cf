//! Tasks that others depend on, and that may nevertheless panic.
//!
//! The tasks are boxed, because an `async fn` has room for its arguments twice, and thousands of held nodes have such a task each.

use std::future::Future;
use std::panic::AssertUnwindSafe;
use std::pin::Pin;
use std::time::Duration;

use futures_util::FutureExt;

/// A task without a result.
pub(crate) type Task = Pin<Box<dyn Future<Output = ()> + Send>>;

/// The pause before a task that panicked is started again, so that it cannot keep a processor busy. It is short, because
/// leases end meanwhile.
const RESTART_PAUSE: Duration = Duration::from_millis(20);

/// Runs a task that others wait for. If the task panics, `on_panic` releases those that wait: it ends a connection, or fails
/// their calls.
pub(crate) async fn guarded(task: Task, on_panic: Box<dyn FnOnce() + Send>) {
    if panics(task).await {
        on_panic();
    }
}

/// Runs the task that `make` returns, and another one whenever it has panicked.
pub(crate) async fn restarted(mut make: Box<dyn FnMut() -> Task + Send>) {
    while panics(make()).await {
        // Boxed, because a task that runs has no use for the room of a timer.
        Box::pin(tokio::time::sleep(RESTART_PAUSE)).await;
    }
}

/// Runs a task, and returns whether it panicked.
async fn panics(task: Task) -> bool {
    #[cfg(test)]
    let task = panicking_on_demand(task);
    let panicked = AssertUnwindSafe(task).catch_unwind().await.is_err();
    if panicked {
        tracing::error!("a background task of zkcoord panicked; please report it");
    }
    panicked
}

#[cfg(test)]
static DEMAND: std::sync::LazyLock<tokio::sync::watch::Sender<()>> =
    std::sync::LazyLock::new(Default::default);

/// Makes all tasks of this kind panic that run on the private runtime.
#[cfg(test)]
pub(crate) fn panic_all() {
    DEMAND.send_replace(());
}

#[cfg(test)]
fn panicking_on_demand(task: Task) -> Task {
    // Only the threads that run the private runtime may not wait.
    if super::callback::check_may_wait().is_ok() {
        return task;
    }
    let mut demand = DEMAND.subscribe();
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
        let make = move || -> Task {
            let number = counted.fetch_add(1, Ordering::Relaxed);
            Box::pin(async move { assert!(number >= 2, "start {number}") })
        };
        tokio::spawn(restarted(Box::new(make))).await.unwrap();
        assert_eq!(starts.load(Ordering::Relaxed), 3);
    }
}
