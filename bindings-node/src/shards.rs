//! The core's `Shards` and `ShardWorker`, method by method.

use napi_derive::napi;

use crate::error::Outcome;
use crate::guard::Guard;
use crate::inspect::Contender;
use crate::promise::Pending;

/// Pieces of work that are spread over the live workers.
#[napi]
pub struct Shards(pub(crate) zkcoord::Shards);

#[napi]
impl Shards {
    /// Core's `Shards::worker`.
    #[napi(catch_unwind, ts_return_type = "Outcome<ShardWorker>")]
    pub fn worker(&self) -> Outcome<ShardWorker> {
        Outcome(self.0.worker().map(ShardWorker))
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

/// One worker of shards.
#[napi]
pub struct ShardWorker(zkcoord::ShardWorker);

#[napi]
impl ShardWorker {
    /// Core's `ShardWorker::next`.
    #[napi(catch_unwind, ts_return_type = "Pending<[number, Guard] | null>")]
    pub fn next(&self) -> Pending {
        Pending::new(self.0.next(), None, |granted| granted.map(|(shard, guard)| (shard, Guard::from(guard))))
    }

    /// Core's `ShardWorker::leave`.
    #[napi(catch_unwind)]
    pub fn leave(&self) {
        self.0.leave();
    }
}
