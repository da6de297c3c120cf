//! The identity and the name of a lock.

/// The identity and the name, if they are given.
#[derive(pyo3::FromPyObject)]
#[pyo3(from_item_all)]
pub(crate) struct Labels {
    pub(crate) identity: Option<String>,
    pub(crate) name: Option<String>,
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
    ($py:expr, $lock:expr, $scheme:expr) => {
        match $scheme {
            Some(name) => $lock.scheme(zkcoord::Scheme::from_name(name).or_raise($py)?),
            None => $lock,
        }
    };
}

pub(crate) use {labelled, with_scheme};
