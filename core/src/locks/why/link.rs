//! Decides whether a wait is *linked* to a hold of the same process: whether the hold stays until that wait ends.
//!
//! The same thread alone proves nothing. A pool's thread may enter a block for one request, and then serve another.

use super::calls::Call;
use super::origin::Origin;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Link {
    Sure,
    /// The guard may have been passed on, or the code under it may not await the call.
    Likely,
}

/// An id that a hold and a wait must share to be linked. It lets a search pass over all other holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Anchor {
    Runner(u64),
    Thread(u64),
    Scope(u64),
    /// The guard was dropped, so every wait lasts.
    Dropped,
}

impl Call {
    pub(super) fn anchors_of_hold(&self) -> Vec<Anchor> {
        let state = self.state.lock();
        match state.block.as_deref() {
            _ if state.is_dropped => vec![Anchor::Dropped],
            Some((scope, block)) => {
                block.thread.map(Anchor::Thread).into_iter().chain([Anchor::Scope(*scope)]).collect()
            }
            None => Vec::from_iter(self.origin.runner.map(Anchor::Runner)),
        }
    }

    pub(super) fn anchors_of_wait(&self) -> impl Iterator<Item = Anchor> {
        let Origin { runner, thread, blocks_thread, scopes, .. } = &self.origin;
        let ids = [runner.map(Anchor::Runner), thread.filter(|_| *blocks_thread).map(Anchor::Thread)];
        ids.into_iter().flatten().chain(scopes.iter().copied().map(Anchor::Scope)).chain([Anchor::Dropped])
    }

    /// Returns the link between the hold of this call and the waiting call `wait`.
    pub(super) fn link(&self, wait: &Call) -> Option<Link> {
        let state = self.state.lock();
        let block = state.block.as_deref().map(|(scope, origin)| (*scope, origin));
        link(&self.origin, block, &wait.origin).filter(|_| !state.is_dropped)
    }
}

fn link(acquire: &Origin, block: Option<(u64, &Origin)>, wait: &Origin) -> Option<Link> {
    let has_runner_of_wait = |origin: &Origin| origin.runner.is_some() && origin.runner == wait.runner;
    let Some((scope, block)) = block else { return has_runner_of_wait(acquire).then_some(Link::Likely) };
    let is_in_task = block.runner.is_some() && block.thread.is_some() && block.runner != block.thread;
    if is_in_task && wait.blocks_thread && block.thread == wait.thread {
        // The wait blocks the event loop of the task that would end the block.
        return Some(Link::Sure);
    }
    wait.scopes.contains(&scope).then(|| if has_runner_of_wait(block) { Link::Sure } else { Link::Likely })
}

#[cfg(test)]
mod tests {
    use super::Link::{Likely, Sure};
    use super::*;
    use crate::locks::why::origin::Site;

    const BLOCK: u64 = 9;

    /// Code on the thread 1, or on another one. It is a task if its runner is not its thread.
    fn code(thread: u64, runner: Option<u64>, blocks_thread: bool, scopes: &[u64]) -> Origin {
        let (site, name) = (Site::Text(String::new()), "".into());
        Origin { site, name, runner, thread: Some(thread), blocks_thread, scopes: scopes.into() }
    }

    #[test]
    fn a_link_is_sure_only_if_the_block_cannot_end_before_the_wait() {
        let thread = |scopes| code(1, Some(1), true, scopes);
        let task = |id, scopes| code(1, Some(id), false, scopes);
        let unknown = |scopes| code(1, None, false, scopes);
        for (name, holder, has_block, wait, expected) in [
            ("inside its block", thread(&[]), true, thread(&[BLOCK]), Some(Sure)),
            ("inside its task's block", task(2, &[]), true, task(2, &[BLOCK]), Some(Sure)),
            ("blocking the holder's loop", task(2, &[]), true, code(1, Some(3), true, &[]), Some(Sure)),
            ("a child task", task(2, &[]), true, task(3, &[BLOCK]), Some(Likely)),
            ("a block that an exit stack has entered", unknown(&[]), true, thread(&[BLOCK]), Some(Likely)),
            ("a language without tasks", unknown(&[]), true, unknown(&[BLOCK]), Some(Likely)),
            ("after a bare guard", thread(&[]), false, thread(&[]), Some(Likely)),
            ("another request of a pool's thread", thread(&[]), true, thread(&[]), None),
            ("another task", task(2, &[]), true, task(3, &[]), None),
            ("blocking another thread", task(2, &[]), true, code(4, Some(4), true, &[]), None),
            ("another task's bare guard", task(2, &[]), false, task(3, &[]), None),
            ("a bare guard without tasks", unknown(&[]), false, unknown(&[]), None),
        ] {
            assert_eq!(link(&holder, has_block.then_some((BLOCK, &holder)), &wait), expected, "{name}");
        }
    }
}
