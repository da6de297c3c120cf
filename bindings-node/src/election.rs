//! The core's `Election` and `LeaderWatch`, method by method.

use napi::bindgen_prelude::Env;
use napi_derive::napi;
use zkcoord::ErrorCode;

use crate::error::Outcome;
use crate::event::{Subscriber, Subscription};
use crate::inspect::Contender;
use crate::promise::Pending;
use crate::run_loop::{RunLoop, on_error, within};

/// An election of one leader.
#[napi]
pub struct Election(pub(crate) zkcoord::Election);

#[napi]
impl Election {
    /// Core's `Election::run_loop`.
    #[napi(catch_unwind, ts_return_type = "Outcome<RunLoop>")]
    pub fn run_loop(&self, callers: Vec<f64>, retry: bool, owner: Option<f64>) -> Outcome<RunLoop> {
        let election = self.0.clone();
        let election = match owner {
            None => election,
            Some(owner) => election.owned_by(owner as u64),
        };
        Outcome(within(callers, || election.run_loop(on_error(retry))).map(RunLoop))
    }

    /// Core's `Election::leave`.
    #[napi(catch_unwind)]
    pub fn leave(&self) {
        self.0.leave();
    }

    /// Core's `Election::is_leader`.
    #[napi(getter, catch_unwind)]
    pub fn is_leader(&self) -> bool {
        self.0.is_leader()
    }

    /// Core's `Election::resign`.
    #[napi(catch_unwind)]
    pub fn resign(&self) -> bool {
        self.0.resign()
    }

    /// Core's `Election::leader`.
    #[napi(catch_unwind, ts_return_type = "Pending<Contender | null>")]
    pub fn leader(&self, timeout: Option<f64>) -> Pending {
        Pending::new(self.0.leader(), timeout, |leader| leader.map(Contender::from))
    }

    /// Core's `Election::on_change`. An error arrives as its message, except that the client was closed.
    #[napi(catch_unwind, ts_return_type = "Outcome<Subscription>")]
    pub fn on_change(&self, env: &Env, listener: u32) -> napi::Result<Outcome<Subscription>> {
        let listener = Subscriber::new(env, listener)?;
        let subscription = self.0.on_change(move |leader| {
            _ = match leader {
                Ok(leader) => listener.notify_leader(leader.map(Contender::from)),
                Err(error) if error.code() == ErrorCode::Closed => false,
                Err(error) => listener.notify(error.message()),
            };
        });
        Ok(Outcome(subscription.map(Subscription::from)))
    }

    /// Core's `Election::watch`.
    #[napi]
    pub fn watch(&self) -> LeaderWatch {
        LeaderWatch(Some(self.0.watch()))
    }
}

/// Follows the leader of an election.
#[napi]
pub struct LeaderWatch(Option<zkcoord::LeaderWatch>);

#[napi]
impl LeaderWatch {
    /// Core's `LeaderWatch::next`.
    #[napi(catch_unwind, ts_return_type = "Pending<Contender | null>")]
    pub fn next(&self) -> napi::Result<Pending> {
        let watch = self.0.as_ref().ok_or_else(|| napi::Error::from_reason("the watch has ended"))?;
        Ok(Pending::new(watch.next(), None, |leader| leader.map(Contender::from)))
    }

    /// Removes the watch from the server. Can be called again.
    #[napi]
    pub fn end(&mut self) {
        self.0 = None;
    }
}
