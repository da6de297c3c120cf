//! The core's `Once` and `OnceRun`, method by method.

use std::sync::Arc;

use napi::Either;
use napi_derive::napi;
use zkcoord::Counted;

use crate::error::Outcome;
use crate::guard::Guard;
use crate::inspect::since_1970;
use crate::promise::{Pending, milliseconds};
use crate::run_loop::{RunLoop, within};

/// Options of `Client.once`.
#[napi(object, object_to_js = false)]
pub struct OnceOptions {
    /// Core's `Once::every`, in milliseconds.
    pub every: Option<f64>,
    /// Core's `Once::schedule`.
    pub schedule: Option<String>,
    /// Core's `Once::tz`.
    pub tz: Option<String>,
    /// Core's `Once::max_delay`, in milliseconds.
    pub max_delay: Option<f64>,
    /// Core's `Once::attempts`.
    pub attempts: Option<u32>,
    /// Core's `Once::key`.
    pub key: Option<String>,
    /// Chooses between the values of core's `Counted`.
    pub counts_from_start: bool,
}

impl OnceOptions {
    pub(crate) fn apply(self, mut job: zkcoord::Once) -> zkcoord::Once {
        if let Some(every) = self.every {
            job = job.every(milliseconds(every));
        }
        if let Some(schedule) = self.schedule {
            job = job.schedule(schedule);
        }
        if let Some(tz) = self.tz {
            job = job.tz(tz);
        }
        if let Some(max_delay) = self.max_delay {
            job = job.max_delay(milliseconds(max_delay));
        }
        if let Some(attempts) = self.attempts {
            job = job.attempts(attempts);
        }
        if let Some(key) = self.key {
            job = job.key(key);
        }
        job.counted(if self.counts_from_start { Counted::Start } else { Counted::Success })
    }
}

/// A job that runs at most once per period or per key.
#[napi]
pub struct Once(pub(crate) zkcoord::Once);

#[napi]
impl Once {
    /// Core's `Once::begin`, or `Once::begin_checked`.
    #[napi(catch_unwind, ts_return_type = "Pending<OnceRun | OtherRun>")]
    pub fn begin(&self, callers: Vec<f64>, is_checked: bool, timeout: Option<f64>) -> Pending {
        let begin = if is_checked { zkcoord::Once::begin_checked } else { zkcoord::Once::begin };
        Pending::new(within(callers, || begin(&self.0)), timeout, |turn| match turn {
            Ok(run) => Either::A(OnceRun(Arc::new(run))),
            Err(skip) => {
                Either::B(OtherRun { why: skip.why.name(), by: skip.by, since: since_1970(skip.since) })
            }
        })
    }

    /// Core's `Once::run_loop`.
    #[napi(catch_unwind, ts_return_type = "Outcome<RunLoop>")]
    pub fn run_loop(&self, callers: Vec<f64>) -> Outcome<RunLoop> {
        Outcome(within(callers, || self.0.run_loop()).map(RunLoop))
    }

    /// Core's `Once::leave`.
    #[napi(catch_unwind)]
    pub fn leave(&self) {
        self.0.leave();
    }

    /// Core's `Once::status`.
    #[napi(catch_unwind, ts_return_type = "Pending<JobStatus>")]
    pub fn status(&self, timeout: Option<f64>) -> Pending {
        Pending::new(self.0.status(), timeout, |job| JobStatus {
            last_success: job.last_success.map(since_1970),
            last_failure: job.last_failure.map(since_1970),
            duration: job.duration.map(|duration| duration.as_millis() as f64),
            by: job.by,
            running: job.running,
            next_due: job.next_due.map(since_1970),
            overdue: job.overdue,
            paused: job.paused,
            triggered: job.triggered,
            attempts: job.attempts,
            given_up: job.given_up,
        })
    }

    /// Core's `Once::forget`.
    #[napi(catch_unwind, ts_return_type = "Pending<void>")]
    pub fn forget(&self, timeout: Option<f64>) -> Pending {
        Pending::new(self.0.forget(), timeout, |()| ())
    }

    /// Core's `Once::pause`.
    #[napi(catch_unwind, ts_return_type = "Pending<void>")]
    pub fn pause(&self, timeout: Option<f64>) -> Pending {
        Pending::new(self.0.pause(), timeout, |()| ())
    }

    /// Core's `Once::resume`.
    #[napi(catch_unwind, ts_return_type = "Pending<void>")]
    pub fn resume(&self, timeout: Option<f64>) -> Pending {
        Pending::new(self.0.resume(), timeout, |()| ())
    }

    /// Core's `Once::trigger`.
    #[napi(catch_unwind, ts_return_type = "Pending<void>")]
    pub fn trigger(&self, timeout: Option<f64>) -> Pending {
        Pending::new(self.0.trigger(), timeout, |()| ())
    }
}

/// Core's `JobStatus`, in milliseconds. Times count from 1970.
#[napi(object, object_from_js = false)]
pub struct JobStatus {
    /// Core's `JobStatus::last_success`.
    pub last_success: Option<f64>,
    /// Core's `JobStatus::last_failure`.
    pub last_failure: Option<f64>,
    /// Core's `JobStatus::duration`.
    pub duration: Option<f64>,
    /// Core's `JobStatus::by`.
    pub by: Option<String>,
    /// Core's `JobStatus::running`.
    pub running: bool,
    /// Core's `JobStatus::next_due`.
    pub next_due: Option<f64>,
    /// Core's `JobStatus::overdue`.
    pub overdue: bool,
    /// Core's `JobStatus::paused`.
    pub paused: bool,
    /// Core's `JobStatus::triggered`.
    pub triggered: bool,
    /// Core's `JobStatus::attempts`.
    pub attempts: u32,
    /// Core's `JobStatus::given_up`.
    pub given_up: bool,
}

/// Core's `Skip`.
#[napi(object, object_from_js = false)]
pub struct OtherRun {
    /// The name of the reason.
    #[napi(ts_type = "'running' | 'done' | 'paused' | 'backing_off' | 'given_up'")]
    pub why: &'static str,
    /// The identity of the client that runs or ran the job.
    pub by: String,
    /// The time at which that run began, in milliseconds since 1970.
    pub since: f64,
}

/// The turn to run a job. It has failed if its guard is released without `succeed`.
#[napi]
pub struct OnceRun(Arc<zkcoord::OnceRun>);

#[napi]
impl OnceRun {
    /// Core's `OnceRun::guard`.
    #[napi]
    pub fn guard(&self) -> Guard {
        Guard::from(self.0.clone())
    }

    /// Core's `OnceRun::start`, for a job that gets its guard.
    #[napi(catch_unwind, ts_return_type = "Outcome<void>")]
    pub fn start(&self, scope: f64) -> Outcome<()> {
        Outcome(self.0.start(scope as u64, true))
    }

    /// Core's `OnceRun::succeed`.
    #[napi(catch_unwind, ts_return_type = "Pending<void>")]
    pub fn succeed(&self, timeout: Option<f64>) -> Pending {
        Pending::new(self.0.succeed(), timeout, |()| ())
    }

    /// Core's `OnceRun::withdraw`.
    #[napi(catch_unwind, ts_return_type = "Pending<void>")]
    pub fn withdraw(&self, timeout: Option<f64>) -> Pending {
        Pending::new(self.0.withdraw(), timeout, |()| ())
    }
}
