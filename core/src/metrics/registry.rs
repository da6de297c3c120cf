//! The instruments of one client, by kind and name.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;

use super::instruments::Instruments;
use super::labels::Kind;
use crate::error::{Error, Result};

/// How many pairs of kind and name a client tracks separately. Each pair costs about 150 series for a lock.
const MAX_NAMES: usize = 100;

/// The name under which all names beyond the limit are counted.
const OTHER: &str = "(other)";

const MAX_NAME_BYTES: usize = 1024;

/// The instruments of one client. None is ever removed, because a counter that vanishes and returns would lose events.
#[derive(Debug, Default)]
pub(crate) struct Registry {
    /// Indexed by kind, so that a lookup needs no search or lock: a program may make a handle for each call.
    unnamed: [OnceLock<Arc<Instruments>>; Kind::ALL.len()],
    named: Mutex<Named>,
}

#[derive(Debug, Default)]
struct Named {
    by_kind: [BTreeMap<Arc<str>, Arc<Instruments>>; Kind::ALL.len()],
    count: usize,
}

impl Registry {
    /// Returns the instruments of the handles that have no name.
    pub(crate) fn unnamed(&self, kind: Kind) -> Arc<Instruments> {
        self.unnamed[kind as usize].get_or_init(|| Instruments::new(kind, "")).clone()
    }

    /// Returns the instruments of a name.
    ///
    /// # Errors
    /// `INVALID_ARGUMENT` if the name is too long.
    pub(crate) fn named(&self, kind: Kind, name: &str) -> Result<Arc<Instruments>> {
        if name.len() > MAX_NAME_BYTES {
            let problem = format!("must be at most {MAX_NAME_BYTES} bytes long");
            return Err(Error::invalid_argument("name", name, problem));
        }
        if name.is_empty() {
            return Ok(self.unnamed(kind));
        }
        let mut named = self.named.lock();
        let Named { by_kind, count } = &mut *named;
        let of_kind = &mut by_kind[kind as usize];
        let kept = if *count < MAX_NAMES || of_kind.contains_key(name) { name } else { OTHER };
        if let Some(instruments) = of_kind.get(kept) {
            return Ok(instruments.clone());
        }
        let instruments = Instruments::new(kind, kept);
        of_kind.insert(instruments.name.clone(), instruments.clone());
        *count += 1;
        let is_first_other = *count == MAX_NAMES + 1;
        drop(named);
        if is_first_other {
            tracing::warn!(name, "more than {MAX_NAMES} names in metrics; further ones count as {OTHER}");
        }
        Ok(instruments)
    }

    /// Returns all instruments, by kind and name.
    pub(super) fn all(&self) -> Vec<Arc<Instruments>> {
        let mut all: Vec<_> = Kind::ALL.iter().map(|kind| self.unnamed(*kind)).collect();
        all.extend(self.named.lock().by_kind.iter().flat_map(BTreeMap::values).cloned());
        all.sort_by_key(|instruments| instruments.kind);
        all
    }
}
