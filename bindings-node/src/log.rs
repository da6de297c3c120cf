//! The log of the core, for all environments of the process: clients of several threads share the core.

use napi::bindgen_prelude::Env;
use napi_derive::napi;
use std::sync::{Mutex, PoisonError};
use zkcoord::log::Level;

use crate::error::Outcome;
use crate::event::Listener;

static LISTENERS: Mutex<Vec<Listener>> = Mutex::new(Vec::new());

/// Passes every line of the log to a listener, as its level, a space and the line.
#[napi(catch_unwind, ts_return_type = "Outcome<void>")]
pub fn on_log(env: &Env, listener: u32) -> napi::Result<Outcome<()>> {
    let listener = Listener::new(env, listener)?;
    LISTENERS.lock().unwrap_or_else(PoisonError::into_inner).push(listener);
    Ok(Outcome(zkcoord::log::set(Level::Debug, pass_on)))
}

/// Passes the failure of a function to the other threads. Its own thread publishes it together with the exception.
pub(crate) fn pass_failure_on(env: &Env, line: &str) {
    let (text, own) = (format!("{} {line}", Level::Error.name()), Listener::new(env, 0).ok());
    let listeners = LISTENERS.lock().unwrap_or_else(PoisonError::into_inner);
    for listener in listeners.iter().filter(|it| own.as_ref().is_none_or(|own| !it.shares_thread(own))) {
        listener.notify(text.as_str());
    }
}

fn pass_on(level: Level, line: &str) {
    let text = format!("{} {line}", level.name());
    let mut listeners = LISTENERS.lock().unwrap_or_else(PoisonError::into_inner);
    // Those of threads that have ended are removed.
    listeners.retain(|listener| listener.notify(text.as_str()));
}
