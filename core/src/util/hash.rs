//! A fast hash, only for keys that an attacker cannot choose: addresses, and paths with a uuid of this client. The standard hash
//! resists deliberate collisions, but is several times slower.

use std::collections::{HashMap, HashSet};
use std::hash::{BuildHasher, BuildHasherDefault, Hash};

type Fast = BuildHasherDefault<ahash::AHasher>;

pub(crate) type FastMap<K, V> = HashMap<K, V, Fast>;
pub(crate) type FastSet<K> = HashSet<K, Fast>;

pub(crate) fn hash_of(value: impl Hash) -> u64 {
    Fast::new().hash_one(value)
}
