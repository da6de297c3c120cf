//! The core's `Group`, `Membership` and `GroupWatch`, method by method.

use napi::bindgen_prelude::{Buffer, Env, Uint8Array, i64n};
use napi_derive::napi;

use crate::error::Outcome;
use crate::event::{Subscriber, Subscription};
use crate::inspect::since_1970;
use crate::promise::Pending;

/// Core's `Member`.
#[napi(object, object_from_js = false)]
pub struct Member {
    /// The name with which it joined.
    pub name: String,
    /// Its latest data.
    pub data: Buffer,
    /// Milliseconds since 1970, by the server's clock.
    pub since: f64,
    /// The session of its client.
    #[napi(ts_type = "bigint")]
    pub session_id: i64n,
}

fn members(members: Vec<zkcoord::Member>) -> Vec<Member> {
    let convert = |member: zkcoord::Member| Member {
        name: member.name,
        data: member.data.into(),
        since: since_1970(member.since),
        session_id: i64n(member.session_id),
    };
    members.into_iter().map(convert).collect()
}

/// The live members below a path.
#[napi]
pub struct Group(pub(crate) zkcoord::Group);

#[napi]
impl Group {
    /// Core's `Group::join`.
    #[napi(catch_unwind, ts_return_type = "Pending<Membership>")]
    pub fn join(&self, name: String, data: Uint8Array, timeout: Option<f64>) -> Pending {
        Pending::new(self.0.join(name, &*data), timeout, Membership)
    }

    /// Core's `Group::members`.
    #[napi(catch_unwind, ts_return_type = "Pending<Member[]>")]
    pub fn members(&self, timeout: Option<f64>) -> Pending {
        Pending::new(self.0.members(), timeout, members)
    }

    /// Core's `Group::watch`.
    #[napi]
    pub fn watch(&self) -> GroupWatch {
        GroupWatch(Some(self.0.watch()))
    }
}

/// A member that this client has in a group. Until it is detached, it leaves when this is garbage collected.
#[napi]
pub struct Membership(zkcoord::Membership);

#[napi]
impl Membership {
    /// Core's `Membership::is_joined`.
    #[napi(getter, catch_unwind)]
    pub fn is_joined(&self) -> bool {
        self.0.is_joined()
    }

    /// Core's `Membership::rejoins`.
    #[napi(getter, catch_unwind)]
    pub fn rejoins(&self) -> f64 {
        self.0.rejoins() as f64
    }

    /// Core's `Membership::on_change`, with the texts `true` and `false`.
    #[napi(catch_unwind, ts_return_type = "Outcome<Subscription>")]
    pub fn on_change(&self, env: &Env, listener: u32) -> napi::Result<Outcome<Subscription>> {
        let listener = Subscriber::new(env, listener)?;
        let subscription = self.0.on_change(move |is_joined| _ = listener.notify(is_joined.to_string()));
        Ok(Outcome(subscription.map(Subscription::from)))
    }

    /// Core's `Membership::update`.
    #[napi(catch_unwind, ts_return_type = "Pending<void>")]
    pub fn update(&self, data: Uint8Array, timeout: Option<f64>) -> Pending {
        Pending::new(self.0.update(&*data), timeout, |()| ())
    }

    /// Core's `Membership::leave`.
    #[napi(catch_unwind, ts_return_type = "Pending<void>")]
    pub fn leave(&self, timeout: Option<f64>) -> Pending {
        Pending::new(self.0.leave(), timeout, |()| ())
    }

    /// Core's `Membership::detach`.
    #[napi(catch_unwind)]
    pub fn detach(&self) {
        self.0.detach();
    }
}

/// Follows the members of a group.
#[napi]
pub struct GroupWatch(Option<zkcoord::GroupWatch>);

#[napi]
impl GroupWatch {
    /// Core's `GroupWatch::next`.
    #[napi(catch_unwind, ts_return_type = "Pending<Member[]>")]
    pub fn next(&self) -> napi::Result<Pending> {
        let watch = self.0.as_ref().ok_or_else(|| napi::Error::from_reason("the watch has ended"))?;
        Ok(Pending::new(watch.next(), None, members))
    }

    /// Removes the watches from the server. Can be called again.
    #[napi]
    pub fn end(&mut self) {
        self.0 = None;
    }
}
