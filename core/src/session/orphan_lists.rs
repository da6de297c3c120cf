//! The lists in which a session keeps the nodes that it may have to delete. The code that deletes them is in `orphans/`.

use std::collections::{BTreeMap, HashSet};
use std::ops::Bound;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use uuid::Uuid;

use super::TrackedNode;
use crate::path::{ZnodePath, directory_of};
use crate::util::time::Instant;

/// The nodes of lost locks that may still exist. Indexed by path, because the end of a lease can add thousands at once.
#[derive(Debug, Default)]
pub(super) struct LostNodes {
    nodes: Mutex<BTreeMap<Arc<str>, Arc<dyn TrackedNode>>>,
}

impl LostNodes {
    pub(super) fn insert(&self, lost: Arc<dyn TrackedNode>) {
        self.nodes.lock().insert(lost.node().clone(), lost);
    }

    pub(super) fn remove(&self, node: &str) {
        self.nodes.lock().remove(node);
    }

    pub(super) fn tracked_nodes(&self) -> Vec<Arc<dyn TrackedNode>> {
        self.nodes.lock().values().cloned().collect()
    }

    /// Returns the lost nodes in `directory` that may be deleted: no code needs them, and their loss handlers have returned.
    pub(super) fn deletable_in(&self, directory: &ZnodePath) -> Vec<Arc<str>> {
        let lost = self.nodes.lock();
        children_in(&lost, directory.as_str())
            .filter(|(_, lost)| !lost.is_kept() && lost.loss_handlers().are_done())
            .map(|(node, _)| node.clone())
            .collect()
    }
}

/// Returns the entries whose keys are children of `directory`.
pub(super) fn children_in<'a, T>(
    nodes: &'a BTreeMap<Arc<str>, T>,
    directory: &'a str,
) -> impl Iterator<Item = (&'a Arc<str>, &'a T)> {
    // Skip the allocation for an empty map, which is the common case on every acquire.
    let prefix = (!nodes.is_empty()).then(|| format!("{}/", directory.trim_end_matches('/')));
    prefix.into_iter().flat_map(move |prefix| {
        nodes
            .range::<str, _>((Bound::Included(&*prefix), Bound::Unbounded))
            .take_while(move |(node, _)| node.starts_with(&prefix))
            .filter(move |(node, _)| directory_of(node) == directory)
    })
}

/// The longest time for which a paused server may still apply a create that the client has given up. It exceeds any usual
/// `syncLimit`, which is 10 seconds in ZooKeeper's sample configuration.
pub(crate) const MAX_CREATE_DELAY: Duration = Duration::from_secs(600);

/// The creates of a session that were given up, by directory. There can be thousands after an outage, so only the uuids in the
/// nodes' names are kept.
#[derive(Debug, Default)]
pub(super) struct LateCreates(Mutex<BTreeMap<ZnodePath, Vec<LateCreate>>>);

#[derive(Debug)]
struct LateCreate {
    uuid: Uuid,
    given_up: Instant,
}

impl LateCreates {
    pub(super) fn add(&self, directory: &ZnodePath, name_prefix: &str) {
        let Some(uuid) = uuid_in(name_prefix) else { return };
        let create = LateCreate { uuid, given_up: Instant::now() };
        self.0.lock().entry(directory.clone()).or_default().push(create);
    }

    /// Returns the directories in which a late node may still appear, and forgets the creates that are too old.
    pub(super) fn directories(&self) -> Vec<ZnodePath> {
        let mut directories = self.0.lock();
        directories.retain(|_, creates| {
            creates.retain(|create| create.given_up.elapsed() < MAX_CREATE_DELAY);
            !creates.is_empty()
        });
        directories.keys().cloned().collect()
    }

    /// Returns the entries of `names` that stem from a create which this session has given up.
    pub(super) fn filter_late(&self, directory: &ZnodePath, names: &[String]) -> Vec<String> {
        let directories = self.0.lock();
        let Some(creates) = directories.get(directory) else { return Vec::new() };
        // Use a set, because both lists may have thousands of entries, and a slow search would delay the heartbeats.
        let uuids: HashSet<Uuid> = creates.iter().map(|create| create.uuid).collect();
        names.iter().filter(|name| uuid_in(name).is_some_and(|uuid| uuids.contains(&uuid))).cloned().collect()
    }
}

/// Extracts the uuid from the name of a lock node. zkcoord's names consist of `_c_`, a uuid with or without hyphens, and the
/// kind of node.
fn uuid_in(name: &str) -> Option<Uuid> {
    let name = name.strip_prefix("_c_")?;
    [36, 32].into_iter().find_map(|length| Uuid::try_parse(name.get(..length)?).ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn late_nodes_are_known_by_their_directory_and_name_prefix() {
        let path = |path| ZnodePath::parse("path", path).unwrap();
        let name = |number: u128, end: &str| {
            let uuid = Uuid::from_u128(number);
            [format!("_c_{uuid}-lock-{end}"), format!("_c_{}__lock__{end}", uuid.simple())]
        };
        let late = LateCreates::default();
        for (directory, number) in [("/a", 1), ("/a", 3), ("/b", 2)] {
            late.add(&path(directory), &name(number, "")[number as usize % 2]);
        }
        let names: Vec<_> = (0..5).flat_map(|number| name(number, "0000000007")).collect();
        assert_eq!(
            late.filter_late(&path("/a"), &names),
            [name(1, "0000000007"), name(3, "0000000007")].concat()
        );
        assert_eq!(late.filter_late(&path("/b"), &names), name(2, "0000000007"));
        assert!(late.filter_late(&path("/c"), &names).is_empty());
        assert_eq!(late.directories().len(), 2);
        late.0.lock().values_mut().flatten().for_each(|create| create.given_up -= MAX_CREATE_DELAY);
        assert!(late.directories().is_empty());
    }
}
