//! A process on a machine of its own. Its tasks share the run's one runtime, and each passes a gate that is shut while the host is paused or
//! dead.

use std::cell::Cell;
use std::fmt;
use std::pin::Pin;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use tokio::task::JoinHandle;
use zkcoord_memory_server::ensemble::Millis;

use crate::with;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Host(pub(crate) usize);

#[derive(Debug)]
pub(crate) struct State {
    status: Status,
    /// The tasks that were woken during a pause.
    woken: Vec<Waker>,
    tasks: usize,
    /// The millisecond of the last poll, and the number of polls in it.
    polls: (Millis, u32),
    uptime_at_start: Duration,
    /// The speed of its clock, where 1 is exact.
    speed: f64,
    last_pause_ended: Millis,
    pub(crate) last_disconnect: Option<Millis>,
    /// For each server, the time until which nothing passes to it, and from it.
    pub(crate) stalled: Vec<[Millis; 2]>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Status {
    Running,
    Paused,
    Killed,
}

/// The largest difference between the speed of a clock and the true one: what NTP corrects at most.
const MAX_DRIFT: f64 = 0.0005;

/// The number of polls in one millisecond at which a host counts as spinning. No time passes while a task can run.
const MAX_POLLS: u32 = 200_000;

thread_local! {
    static RUNNING: Cell<Option<Host>> = const { Cell::new(None) };
}

impl Host {
    pub fn start() -> Host {
        with(|world| {
            world.hosts.push(State {
                status: Status::Running,
                woken: Vec::new(),
                tasks: 0,
                polls: (0, 0),
                uptime_at_start: Duration::from_millis(fastrand::u64(60_000..1 << 34)),
                speed: 1.0 + MAX_DRIFT * (2.0 * fastrand::f64() - 1.0),
                last_pause_ended: 0,
                last_disconnect: None,
                stalled: vec![[0; 2]; world.ensemble.config().servers],
            });
            Host(world.hosts.len() - 1)
        })
    }

    /// Returns the host whose task is being polled or dropped.
    pub fn current() -> Host {
        Host::running().expect("the core runs on a host")
    }

    pub(crate) fn running() -> Option<Host> {
        RUNNING.get()
    }

    /// Runs a function as if the host did, also while it is paused. So a check can ask what the host would believe at this moment.
    pub fn enter<T>(self, work: impl FnOnce() -> T) -> T {
        struct Leave(Option<Host>);
        impl Drop for Leave {
            fn drop(&mut self) {
                RUNNING.set(self.0);
            }
        }
        let _leave = Leave(RUNNING.replace(Some(self)));
        work()
    }

    pub fn spawn<F>(self, future: F) -> JoinHandle<F::Output>
    where
        F: Future<Output: Send> + Send + 'static,
    {
        self.with(|state| state.tasks += 1);
        tokio::spawn(Gated { host: self, future: Some(Box::pin(future)) })
    }

    /// Returns the number of its tasks that have not ended.
    pub fn tasks(self) -> usize {
        self.with(|state| state.tasks)
    }

    /// Returns the time that its own clock shows.
    pub fn uptime(self) -> Duration {
        with(|world| {
            let state = &world.hosts[self.0];
            state.uptime_at_start + world.start.elapsed().mul_f64(state.speed)
        })
    }

    pub fn is_alive(self) -> bool {
        self.with(|state| state.status != Status::Killed)
    }

    /// Returns whether it has run without a pause from a time until now.
    pub fn has_run_since(self, time: Millis) -> bool {
        self.with(|state| state.status == Status::Running && state.last_pause_ended < time)
    }

    /// Returns whether one of its connections has ended since a time.
    pub fn has_disconnected_since(self, time: Millis) -> bool {
        self.with(|state| state.last_disconnect >= Some(time))
    }

    pub fn pause(self) {
        self.with(|state| {
            if state.status == Status::Running {
                state.status = Status::Paused;
            }
        });
    }

    pub fn resume(self) {
        let now = crate::now();
        let mut woken = self.with(|state| {
            if state.status == Status::Paused {
                (state.status, state.last_pause_ended) = (Status::Running, now);
            }
            std::mem::take(&mut state.woken)
        });
        fastrand::shuffle(&mut woken);
        woken.into_iter().for_each(Waker::wake);
    }

    /// Ends the process. Its tasks are never polled again, and its system closes its connections.
    pub fn kill(self) {
        self.with(|state| state.status = Status::Killed);
        with(|world| world.close_connections_of(self));
    }

    fn with<T>(self, work: impl FnOnce(&mut State) -> T) -> T {
        with(|world| work(&mut world.hosts[self.0]))
    }
}

impl fmt::Display for Host {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "host-{}", self.0)
    }
}

/// A task that runs only while its host does.
struct Gated<F> {
    host: Host,
    future: Option<Pin<Box<F>>>,
}

impl<F: Future> Future for Gated<F> {
    type Output = F::Output;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<F::Output> {
        let (host, now) = (self.host, crate::now());
        let polls = host.with(|state| {
            state.polls = (now, if state.polls.0 == now { state.polls.1 + 1 } else { 0 });
            state.polls.1
        });
        if polls == MAX_POLLS {
            crate::violation("busy loop", "the tasks of a host wake each other without end");
            host.kill();
        }
        let runs = host.with(|state| {
            if state.status != Status::Running {
                state.woken.push(cx.waker().clone());
            }
            state.status == Status::Running
        });
        match &mut self.future {
            Some(future) if runs => host.enter(|| future.as_mut().poll(cx)),
            _ => Poll::Pending,
        }
    }
}

impl<F> Drop for Gated<F> {
    fn drop(&mut self) {
        self.host.enter(|| self.future = None);
        self.host.with(|state| state.tasks -= 1);
    }
}
