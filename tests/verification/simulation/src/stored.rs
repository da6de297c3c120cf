//! What the servers really stored while a call was under way.

use zkcoord_memory_server::ensemble::{Commit, Ensemble, Incarnation, Millis, SessionId};
use zkcoord_world as world;

use crate::caller::Caller;

/// The time from a given moment until it is queried. Paths are below the chroot.
#[derive(Clone, Copy)]
pub struct Period {
    root: &'static str,
    pub from: Millis,
}

/// A node that existed at some time in a period.
#[derive(Debug)]
pub struct Node {
    pub path: String,
    pub owner: SessionId,
    pub created: Commit,
    pub modified: Commit,
    pub deleted: Option<Commit>,
    /// It existed throughout the period.
    pub is_lasting: bool,
    /// Everything that it held in the period.
    pub contents: Vec<Vec<u8>>,
}

impl Node {
    pub fn has_held(&self, data: impl AsRef<[u8]>) -> bool {
        self.contents.iter().any(|content| content == data.as_ref())
    }
}

impl Period {
    pub fn since(caller: &Caller, from: Millis) -> Period {
        Period { root: caller.plan.root(), from }
    }

    pub fn begin(caller: &Caller) -> Period {
        Period::since(caller, world::now())
    }

    /// Begins the period of a read that relies on `sync`, which a replaced leader answers from its old tree.
    pub fn begin_synced(caller: &Caller) -> Period {
        Period::since(caller, world::observe(Ensemble::stale_since).unwrap_or(world::now()))
    }

    /// Returns the nodes at a path, oldest first.
    pub fn nodes(self, path: &str) -> Vec<Node> {
        self.find(path, str::is_empty)
    }

    /// Returns the contenders of a lock or the members of a group, without the marker of a sweep.
    pub fn entries(self, path: &str) -> Vec<Node> {
        self.find(&format!("{path}/"), |name| !name.contains('/') && !name.starts_with("_zkcoord"))
    }

    pub fn children(self, path: &str) -> Vec<Node> {
        self.find(&format!("{path}/"), |name| !name.contains('/'))
    }

    /// Returns everything that a path held. A missing node counts as empty.
    pub fn contents(self, path: &str) -> Vec<Vec<u8>> {
        let nodes = self.nodes(path);
        let missing = (!nodes.iter().any(|node| node.is_lasting)).then(Vec::new);
        nodes.into_iter().flat_map(|node| node.contents).chain(missing).collect()
    }

    fn find(self, prefix: &str, accepts: impl Fn(&str) -> bool) -> Vec<Node> {
        let prefix = format!("{}{prefix}", self.root);
        world::observe(|ensemble| {
            let paths = ensemble.journal().nodes.range(prefix.clone()..);
            paths
                .take_while(|(path, _)| path.starts_with(&prefix))
                .flat_map(|(path, past)| past.iter().map(move |node| (path, node)))
                .filter(|(path, node)| {
                    node.deleted.is_none_or(|deleted| deleted.time >= self.from)
                        && accepts(&path[prefix.len()..])
                })
                .map(|(path, node)| self.describe(path, node))
                .collect()
        })
    }

    fn describe(self, path: &str, Incarnation { owner, writes, deleted }: &Incarnation) -> Node {
        let earlier = writes.partition_point(|(commit, _)| commit.time < self.from);
        Node {
            path: path[self.root.len()..].to_owned(),
            owner: *owner,
            created: writes[0].0,
            modified: writes[writes.len() - 1].0,
            deleted: *deleted,
            is_lasting: earlier > 0 && deleted.is_none(),
            contents: writes[earlier.saturating_sub(1)..]
                .iter()
                .map(|(_, data)| data.bytes().to_vec())
                .collect(),
        }
    }
}
