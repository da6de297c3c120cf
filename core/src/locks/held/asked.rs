//! What a held node and its holds contribute to the answer for `zkcoord why`.

use super::hold::Hold;
use super::{HeldNode, HoldState};
use crate::locks::why::answer::Asked;
use crate::locks::why::{Origin, Site};
use crate::session::Reply;

impl HeldNode {
    /// Returns the answer if the node has been written since it was last read, because that is how another client asks.
    pub(super) fn answer_if_written(&self, version: i32) -> Option<Reply> {
        if std::mem::replace(&mut self.state.lock().version, version) == version {
            return None;
        }
        let state = match self.state() {
            _ if self.session.is_closed() => "closed",
            HoldState::Lost(_) if self.is_resigning() => "stopping",
            HoldState::Lost(_) => "lost",
            HoldState::Held | HoldState::Released => "held",
        };
        let (session, node, holds) = (self.session.clone(), self.node.clone(), self.holds());
        let holders = holds.iter().filter_map(|hold| hold.call()).collect();
        Some(
            Asked { session, node, since: self.since, state, has_guards: !holds.is_empty(), holders }
                .answer(),
        )
    }
}

impl Hold {
    /// Records that the block or function with the id `scope` starts under this hold, on this thread.
    pub(crate) fn note_block(&self, scope: u64) {
        let origin = Origin::take(Site::Text(String::new()), true);
        // A served job runs under a second hold of the node, which no call has returned.
        if let Some(call) = self.call().or_else(|| self.held_node().holds().iter().find_map(|it| it.call())) {
            call.note_block(scope, origin);
        }
    }
}
