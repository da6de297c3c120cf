//! A map of values that are shared under a key for as long as they are in use.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::fmt;
use std::hash::Hash;
use std::sync::{Arc, Weak};

use parking_lot::Mutex;

/// A map that holds its values weakly, so that it finds those in use without keeping them alive.
pub(crate) struct WeakMap<K, V>(Mutex<Entries<K, V>>);

struct Entries<K, V> {
    values: HashMap<K, Weak<V>>,
    /// At this number of keys, the unused ones are removed.
    prune_at: usize,
}

/// A map with fewer keys than this is not pruned automatically.
const MIN_PRUNE: usize = 64;

impl<K: Eq + Hash, V> WeakMap<K, V> {
    /// Returns the value in use under `key`.
    pub(crate) fn find(&self, key: &K) -> Option<Arc<V>> {
        self.0.lock().values.get(key)?.upgrade()
    }

    /// Returns the value in use under `key`, and makes it first if necessary.
    pub(crate) fn get(&self, key: K, make: impl FnOnce(&K) -> V) -> Arc<V> {
        let mut entries = self.0.lock();
        if entries.values.len() >= entries.prune_at {
            entries.prune();
        }
        let entry = entries.values.entry(key);
        if let Entry::Occupied(known) = &entry
            && let Some(value) = known.get().upgrade()
        {
            return value;
        }
        let value = Arc::new(make(entry.key()));
        entry.insert_entry(Arc::downgrade(&value));
        value
    }
}

impl<K: Eq + Hash, V> WeakMap<K, V> {
    /// Removes the unused keys, and frees their memory.
    pub(crate) fn prune(&self) {
        let mut entries = self.0.lock();
        entries.prune();
        entries.values.shrink_to(MIN_PRUNE);
    }
}

impl<K: Eq + Hash, V> Entries<K, V> {
    fn prune(&mut self) {
        self.values.retain(|_, value| value.strong_count() > 0);
        self.prune_at = MIN_PRUNE.max(2 * self.values.len());
    }
}

impl<K, V> Default for WeakMap<K, V> {
    fn default() -> WeakMap<K, V> {
        WeakMap(Mutex::new(Entries { values: HashMap::new(), prune_at: MIN_PRUNE }))
    }
}

impl<K, V> fmt::Debug for WeakMap<K, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("WeakMap").field("keys", &self.0.lock().values.len()).finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_in_use_are_found_and_others_are_removed() {
        let map = WeakMap::default();
        let seven = map.get(7, |key| key * 10);
        assert!(Arc::ptr_eq(&seven, &map.get(7, |_| 0)));
        for key in 100..10_000 {
            assert_eq!(*map.get(key, |key| *key), key);
            assert!(map.find(&key).is_none(), "it is not in use");
        }
        assert_eq!(*map.find(&7).unwrap(), 70);
        assert!(map.0.lock().values.len() <= MIN_PRUNE);
        map.prune();
        assert_eq!(map.0.lock().values.len(), 1);
        drop(seven);
        map.prune();
        assert_eq!(map.0.lock().values.len(), 0);
    }
}
