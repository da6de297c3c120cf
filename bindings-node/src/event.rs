//! Events of the core for listeners in JavaScript.

use std::ops::Deref;
use std::sync::Arc;

use napi::bindgen_prelude::Env;
use napi_derive::napi;

use crate::completion_queue::{CompletionQueue, Delivery, Outbox};
use crate::inspect::Contender;

/// An event for a listener, which lib/events.ts knows by its number.
#[napi(object, object_from_js = false)]
pub struct Event {
    /// The number of the listener.
    pub listener: u32,
    /// The description of the event; its meaning depends on the listener. Missing if its subscription has ended.
    pub text: Option<String>,
    /// The leader, in the events of an election.
    pub leader: Option<Contender>,
}

/// The way to one listener, from any thread. It keeps neither the event loop nor the listener alive, because an idle client must
/// not keep a process from ending.
#[derive(Clone)]
pub(crate) struct Listener {
    outbox: Arc<Outbox>,
    number: u32,
}

impl Listener {
    pub(crate) fn new(env: &Env, number: u32) -> napi::Result<Listener> {
        Ok(Listener { outbox: CompletionQueue::of(env)?.outbox(), number })
    }

    pub(crate) fn shares_thread(&self, other: &Listener) -> bool {
        Arc::ptr_eq(&self.outbox, &other.outbox)
    }

    /// Has the listener called on its own thread, soon. Returns `false` if that thread has ended.
    pub(crate) fn notify(&self, text: impl Into<String>) -> bool {
        self.send(Some(text.into()), None)
    }

    /// Has the listener called with the leader of an election, in the same way.
    pub(crate) fn notify_leader(&self, leader: Option<Contender>) -> bool {
        self.send(Some(String::new()), leader)
    }

    fn send(&self, text: Option<String>, leader: Option<Contender>) -> bool {
        self.outbox.put(Delivery::Event(Event { listener: self.number, text, leader }))
    }
}

/// The listener of a subscription. The core drops it after the last event, which tells JavaScript to release the function.
pub(crate) struct Subscriber(Listener);

impl Subscriber {
    pub(crate) fn new(env: &Env, number: u32) -> napi::Result<Subscriber> {
        Listener::new(env, number).map(Subscriber)
    }
}

impl Deref for Subscriber {
    type Target = Listener;

    fn deref(&self) -> &Listener {
        &self.0
    }
}

impl Drop for Subscriber {
    fn drop(&mut self) {
        self.send(None, None);
    }
}

/// A registered listener.
#[napi]
pub struct Subscription(Option<zkcoord::Subscription>);

impl From<zkcoord::Subscription> for Subscription {
    fn from(subscription: zkcoord::Subscription) -> Subscription {
        Subscription(Some(subscription))
    }
}

#[napi]
impl Subscription {
    /// Ends the calls. Can be called again.
    #[napi]
    pub fn end(&mut self) {
        self.0 = None;
    }
}
