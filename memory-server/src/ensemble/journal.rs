//! The past of every node, against which a test can judge what a client has read.

use std::collections::BTreeMap;

use crate::ensemble::protocol::{Data, Event, Millis, SessionId};
use crate::ensemble::tree::{Action, Transaction, Tree, Trigger};

/// A transaction, and the true time at which the first server applied it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Commit {
    pub zxid: i64,
    pub time: Millis,
    pub session: SessionId,
}

/// One node, from its creation to its deletion.
#[derive(Debug)]
pub struct Incarnation {
    pub owner: SessionId,
    /// The first one created the node.
    pub writes: Vec<(Commit, Data)>,
    pub deleted: Option<Commit>,
}

#[derive(Debug, Default)]
pub struct Journal {
    pub nodes: BTreeMap<String, Vec<Incarnation>>,
    /// The transactions in which the servers deleted what they took for an empty container.
    pub container_deletes: Vec<Commit>,
    /// The time of each transaction in the log.
    pub(super) times: Vec<Millis>,
}

impl Journal {
    /// Records a transaction that `tree` has just applied. A node that it both created and deleted leaves no trace.
    pub(super) fn record(&mut self, txn: &Transaction, time: Millis, events: &[Trigger], tree: &Tree) {
        let commit = Commit { zxid: txn.zxid, time, session: txn.session };
        self.times.push(time);
        if matches!(txn.action, Action::DeleteContainer(_)) {
            self.container_deletes.push(commit);
        }
        for Trigger { path, event, .. } in events.iter().filter(|it| it.event != Event::ChildrenChanged) {
            let past = self.nodes.entry(path.clone()).or_default();
            match (past.last_mut().filter(|last| last.deleted.is_none()), tree.nodes().get(path)) {
                (Some(live), _) if *event == Event::Deleted => live.deleted = Some(commit),
                (Some(live), Some(node)) => live.writes.push((commit, node.data.clone())),
                (None, Some(node)) => {
                    let writes = vec![(commit, node.data.clone())];
                    past.push(Incarnation { owner: node.stat.owner, writes, deleted: None });
                }
                (_, None) => {}
            }
        }
    }
}
