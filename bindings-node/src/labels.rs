//! The identity and the name of a lock.

use napi_derive::napi;

/// The texts by which a lock or an election is known.
#[napi(object, object_to_js = false)]
pub struct Labels {
    /// Core's `Mutex::identity`.
    pub identity: Option<String>,
    /// Core's `Mutex::name`.
    pub name: Option<String>,
}

/// Returns a lock or an election with the identity and the name that are given. The core's types share no trait.
macro_rules! labelled {
    ($lock:expr, $labels:expr) => {{
        let (mut lock, labels) = ($lock, $labels);
        if let Some(identity) = labels.identity {
            lock = lock.identity(identity);
        }
        if let Some(name) = labels.name {
            lock = lock.name(name);
        }
        lock
    }};
}

/// Returns a lock or an election with the scheme of this name, if one is given.
macro_rules! with_scheme {
    ($lock:expr, $scheme:expr) => {
        match $scheme {
            Some(name) => $lock.scheme(zkcoord::Scheme::from_name(&name)?),
            None => $lock,
        }
    };
}

pub(crate) use {labelled, with_scheme};
