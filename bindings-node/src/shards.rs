//! The core's `Shards`, method by method.

use napi_derive::napi;

use crate::error::Outcome;
use crate::inspect::Contender;
use crate::promise::Pending;
use crate::run_loop::{RunLoop, on_error, within};

/// Pieces of work that are spread over the live workers.
#[napi]
pub struct Shards(pub(crate) zkcoord::Shards);

#[napi]
impl Shards {
    /// Core's `Shards::run_loop`.
    #[napi(catch_unwind, ts_return_type = "Outcome<RunLoop>")]
    pub fn run_loop(&self, callers: Vec<f64>, retry: bool) -> Outcome<RunLoop> {
        Outcome(within(callers, || self.0.run_loop(on_error(retry))).map(RunLoop))
    }

    /// Core's `Shards::leave`.
    #[napi(catch_unwind)]
    pub fn leave(&self) {
        self.0.leave();
    }

    /// Core's `Shards::owners`.
    #[napi(catch_unwind, ts_return_type = "Pending<[number, Contender][]>")]
    pub fn owners(&self, timeout: Option<f64>) -> Pending {
        Pending::new(self.0.owners(), timeout, |owners| {
            owners.into_iter().map(|(shard, owner)| (shard, Contender::from(owner))).collect::<Vec<_>>()
        })
    }
}
