//! Starts zkcoord's threads, with hooks by which libzkcoord sets their signal masks.

use std::io;
use std::sync::OnceLock;

/// The code that a thread or a callback runs.
pub type Body = Box<dyn FnOnce() + Send>;

/// Starts a thread that runs the given body.
pub type Spawn<'a> = &'a dyn Fn(Body) -> io::Result<()>;

/// Functions that wrap the start of each thread, and each callback.
#[derive(Debug)]
pub struct ThreadHooks {
    /// Must pass the body, or a function that calls it, to the second argument.
    pub spawn: fn(Body, Spawn<'_>) -> io::Result<()>,
    /// Must call the callback.
    pub call: fn(Body),
}

static HOOKS: OnceLock<ThreadHooks> = OnceLock::new();

impl ThreadHooks {
    /// Installs the hooks for the whole process. Only the first call has an effect.
    pub fn install(self) {
        HOOKS.get_or_init(|| self);
    }
}

/// Starts a detached thread.
pub(super) fn spawn(name: &str, body: impl FnOnce() + Send + 'static) -> io::Result<()> {
    let spawn = |body: Body| std::thread::Builder::new().name(name.into()).spawn(body).map(drop);
    match HOOKS.get() {
        Some(hooks) => (hooks.spawn)(Box::new(body), &spawn),
        None => spawn(Box::new(body)),
    }
}

/// Calls a callback on the current thread.
pub(super) fn call(callback: Body) {
    match HOOKS.get() {
        Some(hooks) => (hooks.call)(callback),
        None => callback(),
    }
}
