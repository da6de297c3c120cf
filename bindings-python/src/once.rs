//! A job that runs once per period or per key.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::SystemTime;

use pyo3::prelude::*;

use crate::error::OrRaise;
use crate::fields::Fields;
use crate::guard::Guard;
use crate::op::{Op, none};
use crate::run_loop::RunLoop;

/// A job at a path.
#[pyclass(frozen)]
pub(crate) struct Once {
    pub(crate) core: zkcoord::Once,
}

#[pymethods]
impl Once {
    fn begin(&self, timeout: Option<f64>, callers: Vec<u64>, is_checked: bool) -> Op {
        let begin = if is_checked { zkcoord::Once::begin_checked } else { zkcoord::Once::begin };
        Op::new(zkcoord::within(callers, || begin(&self.core)), timeout, |turn| match turn {
            Ok(run) => Answer::Run(OnceRun { core: Arc::new(run), is_received: false.into() }),
            Err(skip) => Answer::NoTurn(Fields(skip)),
        })
    }

    fn run_loop(&self, py: Python<'_>, callers: Vec<u64>) -> PyResult<RunLoop> {
        Ok(RunLoop { core: zkcoord::within(callers, || self.core.run_loop()).or_raise(py)? })
    }

    fn asking_once(&self) -> Once {
        Once { core: self.core.clone().asking_once() }
    }

    fn leave(&self) {
        self.core.leave();
    }

    #[staticmethod]
    fn schedule_ambiguity(schedule: &str) -> Option<String> {
        zkcoord::schedule_ambiguity(schedule)
    }

    #[staticmethod]
    fn scheduled_times(
        py: Python<'_>,
        schedule: &str,
        tz: &str,
        after: SystemTime,
        count: usize,
    ) -> PyResult<Vec<(SystemTime, i32)>> {
        Ok(zkcoord::scheduled_times(schedule, tz, after).or_raise(py)?.take(count).collect())
    }

    fn status(&self, timeout: Option<f64>) -> Op {
        Op::new(self.core.status(), timeout, Fields)
    }

    fn forget(&self, timeout: Option<f64>) -> Op {
        Op::new(self.core.forget(), timeout, none)
    }

    fn pause(&self, timeout: Option<f64>) -> Op {
        Op::new(self.core.pause(), timeout, none)
    }

    fn resume(&self, timeout: Option<f64>) -> Op {
        Op::new(self.core.resume(), timeout, none)
    }

    fn trigger(&self, timeout: Option<f64>) -> Op {
        Op::new(self.core.trigger(), timeout, none)
    }
}

/// The run if it is the caller's turn, and otherwise why it is not.
#[derive(IntoPyObject)]
enum Answer {
    Run(OnceRun),
    NoTurn(Fields<zkcoord::Skip>),
}

/// A turn to run a job. It has failed when its guard is released without a report.
#[pyclass(frozen)]
pub(crate) struct OnceRun {
    core: Arc<zkcoord::OnceRun>,
    is_received: AtomicBool,
}

impl Drop for OnceRun {
    fn drop(&mut self) {
        // A signal handler may raise after the core has delivered the turn, and before Python has it.
        if !*self.is_received.get_mut() {
            drop(self.core.withdraw());
        }
    }
}

#[pymethods]
impl OnceRun {
    fn guard(&self) -> Guard {
        self.is_received.store(true, Ordering::Relaxed);
        Guard::of_run(self.core.clone())
    }

    fn start(&self, py: Python<'_>, scope: u64, can_stop: bool) -> PyResult<()> {
        self.core.start(scope, can_stop).or_raise(py)
    }

    /// Reports that the run has succeeded, and releases the guard.
    fn succeed(&self, timeout: Option<f64>) -> Op {
        Op::new(self.core.succeed(), timeout, none)
    }

    fn note_planned_stop(&self) {
        self.core.note_planned_stop();
    }

    /// Reports that the job was not started, and releases the guard.
    fn withdraw(&self, timeout: Option<f64>) -> Op {
        Op::new(self.core.withdraw(), timeout, none)
    }
}
