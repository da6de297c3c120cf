//! The identity and the name of a lock.

/// The identity and the name, if they are given.
pub(crate) type Labels = (Option<String>, Option<String>);

/// Returns a lock or an election with the identity and the name that are given. The core's types share no trait.
macro_rules! labelled {
    ($lock:expr, $labels:expr) => {{
        let (mut lock, labels) = ($lock, $labels);
        if let Some(identity) = labels.0 {
            lock = lock.identity(identity);
        }
        if let Some(name) = labels.1 {
            lock = lock.name(name);
        }
        lock
    }};
}

pub(crate) use labelled;
