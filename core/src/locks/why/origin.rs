//! Where in the program a call comes from, and which thread or task makes it.

use std::cell::RefCell;
use std::fmt;
use std::panic::Location;
use std::sync::Arc;

use crate::locks::scope::{current_scopes, thread_owner};
use crate::util::few::Few;
use crate::util::hash::hash_of;

thread_local! {
    /// The origin that a binding has announced for this thread's next acquire or block.
    static NEXT: RefCell<Option<Announced>> = const { RefCell::new(None) };
    static THREAD_NAME: Arc<str> = thread_name().into();
}

enum Announced {
    Origin(Origin),
    Site(String),
}

/// The code that acquires a lock, or that runs a block under it. It holds no value of the program's variables.
#[derive(Debug)]
pub struct Origin {
    pub(crate) site: Site,
    /// The thread or task, for people: `thread MainThread`.
    pub(crate) name: Arc<str>,
    /// The id of the task, or else of the thread. `None` if other code may share that id, or the code may go on elsewhere.
    pub(crate) runner: Option<u64>,
    /// The id of the thread, in a language whose tasks never leave their thread.
    pub(crate) thread: Option<u64>,
    /// `true` if the whole thread waits for the call.
    pub(crate) blocks_thread: bool,
    /// The ids of the enclosing blocks and functions.
    pub(crate) scopes: Few<u64>,
}

/// A place in the program.
#[derive(Debug)]
pub(crate) enum Site {
    Rust(&'static Location<'static>),
    /// A binding's description, such as `pay.py:12 in transfer < api.py:80 in post`. It is empty if the place is unknown.
    Text(String),
}

impl Origin {
    /// Makes this the origin of the next acquire or block that starts on this thread.
    pub(crate) fn set_next(self) {
        // Use `try_with`, because an exit handler may run after the thread-local storage is destroyed.
        let _destroyed = NEXT.try_with(|next| next.replace(Some(Announced::Origin(self))));
    }

    /// Like [`set_next`](Origin::set_next), for a language that shares Rust's threads.
    pub(crate) fn set_next_site(site: String) {
        let _destroyed = NEXT.try_with(|next| next.replace(Some(Announced::Site(site))));
    }

    /// Returns the announced origin, or else that of the current thread or tokio task. `is_blocking` tells whether the thread does
    /// nothing else meanwhile.
    pub(crate) fn take(site: Site, is_blocking: bool) -> Origin {
        let site = match NEXT.try_with(RefCell::take).ok().flatten() {
            Some(Announced::Origin(origin)) => return origin,
            Some(Announced::Site(site)) => Site::Text(site),
            None => site,
        };
        // The tasks of other executors have no id, so their thread says nothing about them.
        let runner = tokio::task::try_id()
            .map(hash_of)
            .or_else(|| (is_blocking || tokio::runtime::Handle::try_current().is_ok()).then(thread_owner));
        let name = THREAD_NAME.try_with(Arc::clone).unwrap_or_default();
        Origin { site, name, runner, thread: None, blocks_thread: is_blocking, scopes: current_scopes() }
    }
}

impl fmt::Display for Site {
    /// Writes nothing for a place in zkcoord itself, as when a loop or the C library makes the call.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let sources = &file!()[..file!().len() - "locks/why/origin.rs".len()];
        match self {
            Site::Rust(at)
                if at.file().starts_with(sources) || at.file().replace('\\', "/").starts_with("ffi/src/") =>
            {
                Ok(())
            }
            Site::Rust(at) => write!(f, "{}:{}", at.file(), at.line()),
            Site::Text(text) => f.write_str(text),
        }
    }
}

/// Describes the current thread by the id that `top` and `gdb` show, because an answer may not hold a name that the program has chosen.
fn thread_name() -> String {
    let of_system = || {
        let link = std::fs::read_link("/proc/thread-self").ok()?;
        Some(format!("thread {}", link.file_name()?.to_str()?))
    };
    if cfg!(simulation) {
        String::new()
    } else if std::thread::current().name() == Some("main") {
        "thread main".to_owned()
    } else {
        of_system().unwrap_or_default()
    }
}
