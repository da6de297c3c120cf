//! Runs long computations and blocking calls off the runtime's thread, which must stay free to renew leases.
//!
//! Each call starts a thread, because tokio's pool panics if the process is at its limit of threads.

use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::mpsc;
use std::{io, thread};

use tokio::sync::oneshot;

use super::{callback, threads};

/// Runs a computation on a thread of its own, or on this one if none can be started. A panic is propagated to the caller.
pub(crate) async fn compute<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
    match Worker::start() {
        Ok(worker) => worker.run(work).await.unwrap_or_else(|panic| resume_unwind(panic)),
        Err(_) => work(),
    }
}

/// Runs a blocking call on a thread of its own. Fails if no thread can be started, or if the call panics.
pub(crate) async fn try_compute<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> io::Result<T> {
    let worker =
        Worker::start().map_err(|error| io::Error::other(format!("cannot start a thread: {error}")))?;
    worker.run(work).await.map_err(|_| io::Error::other("the call panicked"))
}

/// A thread that waits for one piece of work.
struct Worker(mpsc::Sender<Box<dyn FnOnce() + Send>>);

impl Worker {
    fn start() -> io::Result<Worker> {
        let (sender, receiver) = mpsc::channel();
        let worker = Worker(sender);
        threads::spawn("zkcoord", move || {
            callback::forbid_waiting();
            if let Ok(work) = receiver.recv() {
                work();
            }
        })?;
        Ok(worker)
    }

    async fn run<T: Send + 'static>(self, work: impl FnOnce() -> T + Send + 'static) -> thread::Result<T> {
        let (sender, outcome) = oneshot::channel();
        drop(self.0.send(Box::new(move || drop(sender.send(catch_unwind(AssertUnwindSafe(work)))))));
        outcome.await.expect("the thread sends the outcome, even of a panic")
    }
}
