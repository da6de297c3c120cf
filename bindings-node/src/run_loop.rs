//! The core's `RunLoop` and `Work`, method by method.

use napi::bindgen_prelude::Env;
use napi_derive::napi;
use zkcoord::{OnError, Verdict, WorkOutcome};

use crate::guard::Guard;
use crate::log;
use crate::promise::Pending;

/// The loop of one call of `run`.
#[napi]
pub struct RunLoop(pub(crate) zkcoord::RunLoop);

#[napi]
impl RunLoop {
    /// Core's `RunLoop::next`.
    #[napi(catch_unwind, ts_return_type = "Pending<[Work, Guard] | null>")]
    pub fn next(&self) -> Pending {
        Pending::new(self.0.next(), None, |offer| offer.map(|(work, guard)| (Work(work), Guard::from(guard))))
    }

    /// Core's `RunLoop::leave`.
    #[napi(catch_unwind)]
    pub fn leave(&self) {
        self.0.leave();
    }
}

/// One call of the user's function.
#[napi]
pub struct Work(zkcoord::Work);

#[napi]
impl Work {
    /// Core's `Work::shard`; 0 for a leader.
    #[napi(getter)]
    pub fn shard(&self) -> u32 {
        self.0.shard().unwrap_or(0)
    }

    /// Core's `Work::start`.
    #[napi(catch_unwind)]
    pub fn start(&self, scope: f64) -> bool {
        self.0.start(scope as u64)
    }

    /// Core's `Work::complete_unlogged`. Without an error, the function has returned.
    #[napi(catch_unwind, ts_return_type = "['continue' | 'report' | 'return' | 'raise', string | null]")]
    pub fn complete(
        &self,
        env: &Env,
        error: Option<String>,
        is_interruption: bool,
    ) -> (&'static str, Option<String>) {
        let failure = if is_interruption { WorkOutcome::Interrupted } else { WorkOutcome::Failed };
        let (verdict, line) = self.0.complete_unlogged(error.map_or(WorkOutcome::Returned, failure));
        line.iter().for_each(|line| log::pass_failure_on(env, line));
        let verdict = match verdict {
            Verdict::Continue => "continue",
            Verdict::Report => "report",
            Verdict::Return => "return",
            Verdict::Raise => "raise",
        };
        (verdict, line)
    }
}

pub(crate) fn on_error(retry: bool) -> OnError {
    if retry { OnError::Retry } else { OnError::Stop }
}

/// Core's `within`, for the numbers of JavaScript.
pub(crate) fn within<T>(callers: Vec<f64>, body: impl FnOnce() -> T) -> T {
    zkcoord::within(callers.into_iter().map(|scope| scope as u64), body)
}
