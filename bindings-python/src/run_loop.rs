//! The loop behind `run`, and its pieces of work.

use pyo3::prelude::*;
use zkcoord::{OnError, Verdict, WorkOutcome};

use crate::guard::Guard;
use crate::op::Op;

/// The loop of one call of `run`. It leaves when it is dropped.
#[pyclass(frozen)]
pub(crate) struct RunLoop {
    pub(crate) core: zkcoord::RunLoop,
}

#[pymethods]
impl RunLoop {
    fn next(&self) -> Op {
        Op::new(self.core.next(), None, |next| next.map(offer))
    }

    /// Keeps the GIL, which `next` would have to win back from all running functions.
    fn try_next(&self) -> Option<(Work, Guard)> {
        self.core.try_next().map(offer)
    }

    fn leave(&self) {
        self.core.leave();
    }
}

/// One call of the user's function.
#[pyclass(frozen)]
pub(crate) struct Work {
    core: zkcoord::Work,
}

#[pymethods]
impl Work {
    #[getter]
    fn shard(&self) -> u32 {
        self.core.shard().unwrap_or(0)
    }

    fn start(&self, scope: u64) -> bool {
        self.core.start(scope)
    }

    fn complete(&self, outcome: &str, error: String) -> (&'static str, Option<String>) {
        let outcome = match outcome {
            "returned" => WorkOutcome::Returned,
            "interrupted" => WorkOutcome::Interrupted(error),
            "failed" => WorkOutcome::Failed(error),
            _ => WorkOutcome::Aborted,
        };
        let (verdict, failure) = self.core.complete_unlogged(outcome);
        let verdict = match verdict {
            Verdict::Continue => "continue",
            Verdict::Report => "report",
            Verdict::Return => "return",
            Verdict::Raise => "raise",
        };
        (verdict, failure)
    }
}

pub(crate) fn on_error(retries: bool) -> OnError {
    if retries { OnError::Retry } else { OnError::Stop }
}

fn offer((core, guard): (zkcoord::Work, zkcoord::Guard)) -> (Work, Guard) {
    (Work { core }, Guard::new(guard))
}
