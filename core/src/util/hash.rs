//! A fast hash, for keys that nobody else can choose: addresses, and paths with a uuid of this client. The standard one resists keys
//! that are made to collide, and takes several times as long.

use std::collections::{HashMap, HashSet};
use std::hash::{BuildHasher, BuildHasherDefault, Hash};

type Fast = BuildHasherDefault<ahash::AHasher>;

pub(crate) type FastMap<K, V> = HashMap<K, V, Fast>;
pub(crate) type FastSet<K> = HashSet<K, Fast>;

pub(crate) fn hash_of(value: impl Hash) -> u64 {
    Fast::new().hash_one(value)
}
