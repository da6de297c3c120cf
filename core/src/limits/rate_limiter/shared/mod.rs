//! The node that all clients of a rate limiter share: its bytes, its state, and the requests that change it.

mod booking;
mod configuration;
mod estimates;
mod history;
mod limit;
mod node;
mod pool;
mod renewal;
mod request;
mod reservations;
mod slot;
mod strictness;
mod window;

pub(crate) use configuration::{LONGEST_SLOT, MAX_STATE_AGE_TO_GRANT, Offer, Role};
pub(crate) use estimates::near_until;
pub(crate) use history::History;
pub(crate) use limit::{Limit, LimitChange, MAX_PERMITS};
pub(crate) use node::{LimiterNode, describe, expiry};
pub(crate) use pool::{Draw, Plan, Pool, Snapshot, try_patience};
pub(crate) use renewal::OFFER_LIFETIME;
pub(crate) use request::{Command, Deferred, Demand, Request, RequestOutcome, Route, WaitLimit, micros};
pub(crate) use reservations::Reservations;
pub(crate) use slot::{Slot, SlotStatus, Usage};
