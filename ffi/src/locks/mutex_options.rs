//! Options for mutexes and for the locks that are built from mutexes.

use std::ffi::c_char;
use std::time::Duration;

use zkcoord_core::{Error, Mutex, Scheme};

use crate::exported::exported;
use crate::number::number;
use crate::owner::Owner;
use crate::pointer::{free, given, handle};
use crate::text::text;
use crate::time::duration;

/// Options for all kinds of locks, and for elections. Must not be set by two threads at the same time, nor while they
/// are in use.
#[derive(Clone, Default)]
pub struct zkcoord_mutex_options {
    pub(crate) scheme: Option<Scheme>,
    handoff: u32,
    linger: Duration,
    owner: Owner,
    pub(crate) identity: Option<String>,
    pub(crate) name: Option<String>,
}

/// Returns a lock or an election with the identity and the name that are given. The core's types share no trait.
macro_rules! labelled {
    ($lock:expr, $labels:expr) => {{
        let (mut lock, labels) = ($lock, $labels);
        if let Some(identity) = labels.and_then(|options| options.identity.as_deref()) {
            lock = lock.identity(identity);
        }
        if let Some(name) = labels.and_then(|options| options.name.as_deref()) {
            lock = lock.name(name);
        }
        lock
    }};
}

/// Does the same as `labelled`, and also sets the scheme if one is given.
macro_rules! with_scheme {
    ($lock:expr, $options:expr) => {{
        let lock = $crate::locks::mutex_options::labelled!($lock, $options);
        match $options.and_then(|options| options.scheme) {
            Some(scheme) => lock.scheme(scheme),
            None => lock,
        }
    }};
}

pub(crate) use {labelled, with_scheme};

/// Returns new options with the default values; free them with zkcoord_mutex_options_free().
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_mutex_options_new() -> *mut zkcoord_mutex_options {
    handle(zkcoord_mutex_options::default())
}

exported! {
    /// Sets the naming scheme of the nodes that the lock creates: "curator", which go-zookeeper can read too, or
    /// "kazoo". All clients that share the path must be able to read the names. By default they are Curator's, and an acquire
    /// that meets a node of kazoo fails with ZKCOORD_STATUS_INVALID_ARGUMENT.
    ///
    /// Fails with ZKCOORD_STATUS_INVALID_ARGUMENT for any other name.
    fn zkcoord_mutex_options_set_scheme(options: Option<&mut zkcoord_mutex_options>, scheme: *const c_char) {
        let options = given("options", options)?;
        // SAFETY: borrowed for the call.
        options.scheme = Some(Scheme::from_name(unsafe { text("scheme", scheme) }?)?);
    }
}

exported! {
    /// Sets how many times in a row the threads of this client may hand a mutex to each other without any request,
    /// before it is the turn of other clients. With 0, the default, the lock is granted strictly in the order of the
    /// server's queue. More than 0 is for zkcoord_mutex only: the constructors of other locks refuse it.
    ///
    /// All acquires with more than 0, through any mutex of the client with the same path, share one local queue, which
    /// is represented by a single node in the server's queue. Each holder's own `max` decides whether the lock may be
    /// handed on. Consecutive guards of a handed-over lock share its node and token. They never overlap, but a receiver
    /// that checks tokens cannot tell them apart. A lock that was lost, or whose release was requested, is not handed
    /// over.
    ///
    /// Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `max` is not from 0 to 4294967295.
    fn zkcoord_mutex_options_set_handoff(options: Option<&mut zkcoord_mutex_options>, max: i64) {
        given("options", options)?.handoff = number("handoff", max)?;
    }
}

exported! {
    /// Sets for how many milliseconds a released mutex may stay with this client while no other client wants it, up to 24 h.
    /// The next acquire by this client then takes no request. Default: 0. More than 0 is for zkcoord_mutex only: the
    /// constructors of other locks refuse it.
    ///
    /// zkcoord_guard_release() returns although the lock's node stays, and zkcoord_mutex_inspect() shows this client as the
    /// holder. As soon as another client queues or asks for the lock, the mutex is released. It is also released when the
    /// connection is lost, and when the client is closed, or freed with everything made from it. Guards that took the lock
    /// one after another without a request share its node and token.
    ///
    /// Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `linger_ms` is negative.
    fn zkcoord_mutex_options_set_linger(options: Option<&mut zkcoord_mutex_options>, linger_ms: i64) {
        given("options", options)?.linger = duration("linger", linger_ms)?;
    }
}

exported! {
    /// Sets the owner that acquires the lock, in place of the calling thread: a task, a coroutine or a request, by a number
    /// greater than 0 that is unique in the process. 0, the default, means that zkcoord_set_thread_owner() decides.
    ///
    /// An owner acquires a zkcoord_reentrant_mutex or a side of a zkcoord_rw_lock again at once, and excludes every other
    /// owner, also on the same thread. If it acquires a zkcoord_mutex again, or campaigns again while it leads, that fails
    /// with ZKCOORD_STATUS_WOULD_DEADLOCK, where it would otherwise wait for itself.
    ///
    /// Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `owner` is negative.
    fn zkcoord_mutex_options_set_owner(options: Option<&mut zkcoord_mutex_options>, owner: i64) {
        given("options", options)?.owner = Owner::from_c(owner)?;
    }
}

exported! {
    /// Sets the text in the nodes of the lock, such as an address or a reason; zkcoord_queue_identity() returns it. Default:
    /// the identity of the client. A mutex is handed over and lingers only for mutexes with the same identity.
    ///
    /// Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `identity` is NULL or not UTF-8. The constructor of the lock refuses more
    /// than 1024 bytes, and the texts "__REVOKE__" and "unlock".
    fn zkcoord_mutex_options_set_identity(options: Option<&mut zkcoord_mutex_options>, identity: *const c_char) {
        let options = given("options", options)?;
        // SAFETY: borrowed for the call.
        options.identity = Some(unsafe { text("identity", identity) }?.to_owned());
    }
}

exported! {
    /// Sets the label of the lock in metrics. Locks with the same name are counted together.
    ///
    /// Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `name` is NULL or not UTF-8. The constructor of the lock refuses more
    /// than 1024 bytes.
    fn zkcoord_mutex_options_set_name(options: Option<&mut zkcoord_mutex_options>, name: *const c_char) {
        let options = given("options", options)?;
        // SAFETY: borrowed for the call.
        options.name = Some(unsafe { text("name", name) }?.to_owned());
    }
}

/// Returns a new copy of the options, or NULL for NULL; free it with zkcoord_mutex_options_free().
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_mutex_options_clone(
    options: Option<&zkcoord_mutex_options>,
) -> *mut zkcoord_mutex_options {
    options.cloned().map_or(std::ptr::null_mut(), handle)
}

/// Takes ownership of the options and frees them. NULL is allowed. Locks that were created with them are not affected.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_mutex_options_free(options: Option<Box<zkcoord_mutex_options>>) {
    free(options);
}

impl zkcoord_mutex_options {
    /// Returns the mutex with these options, or with the defaults for NULL.
    pub(crate) fn apply(options: Option<&Self>, mutex: Mutex) -> Mutex {
        let Some(&Self { handoff, linger, .. }) = options else { return mutex };
        with_scheme!(mutex, options).handoff(handoff).linger(linger)
    }

    /// Fails if handoff or linger is not 0, for locks that are not handed over.
    pub(crate) fn refuse_handoff(options: Option<&Self>) -> Result<(), Error> {
        let Some(&Self { handoff, linger, .. }) = options else { return Ok(()) };
        let reason = "must be 0 for all locks except zkcoord_mutex";
        if handoff > 0 {
            return Err(Error::invalid_argument("handoff", handoff, reason));
        }
        if !linger.is_zero() {
            return Err(Error::invalid_argument("linger", linger, reason));
        }
        Ok(())
    }

    /// Returns the owner, or the default for NULL.
    pub(crate) fn owner(options: Option<&Self>) -> Owner {
        options.map_or(Owner::Caller, |options| options.owner)
    }
}
