//! The deletion of empty containers (`ContainerManager`).
//!
//! The leader lists them once, and then deletes one path after another. By then, a path may lead to another node.

use crate::ensemble::leader::Outstanding;
use crate::ensemble::tree::{Action, Transaction};
use crate::ensemble::{Ensemble, Peer, Role, Timer};

impl Ensemble {
    pub(super) fn delete_containers(&mut self) {
        let has_more = self.leader().is_some_and(|at| self.delete_next_container(at));
        let pause = if has_more { self.config.container_pause } else { self.config.container_interval };
        self.set_timer(self.now + pause, Timer::Containers);
    }

    /// Returns whether the leader's list has more paths.
    fn delete_next_container(&mut self, at: usize) -> bool {
        let Peer { role: Role::Leading(_, leader), is_paused: false, server, .. } = &mut self.peers[at]
        else {
            return false;
        };
        // A real leader would list a container again while its delete waits for the quorum. No client can guard against that.
        if leader.listed.is_empty() && !leader.outstanding.iter().any(deletes_container) {
            leader.listed = server.tree.empty_containers().into();
        }
        let Some(path) = leader.listed.pop_front() else { return false };
        let has_more = !leader.listed.is_empty();
        self.propose(at, 0, Vec::new(), None, Action::DeleteContainer(path));
        has_more
    }
}

fn deletes_container(outstanding: &Outstanding) -> bool {
    matches!(
        outstanding,
        Outstanding::Proposal { txn: Transaction { action: Action::DeleteContainer(_), .. }, .. }
    )
}
