//! Decides what a close does with a bare guard, from who has acquired the guard and who closes the client.
//!
//! No block shows whether such a guard is in use. So a close assumes that it is, unless its acquirer has ended or is the closer itself.
//! A *scoped* guard, which its language releases at the end of a scope, is always in use.

use std::collections::BTreeSet;
use std::sync::{Arc, Weak};

use tokio::task;

use crate::locks::scope::{current_scopes, innermost_scope, thread_owner};
use crate::util::few::Few;

/// The code that has acquired a guard.
#[derive(Clone, Debug)]
pub(crate) struct Acquirer {
    /// The id of its thread, for as long as that thread lives.
    thread: Weak<u64>,
    task: Task,
    is_scoped: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Task {
    /// The thread itself.
    None,
    Tokio(task::Id),
    /// A task, thread or function that a binding or a recipe has given an id.
    Named(u64),
}

/// The code that closes a client, as [`Closer::current`] finds it. A binding adds what only it can know.
#[derive(Clone, Debug)]
pub struct Closer {
    pub(crate) scopes: Few<u64>,
    thread: u64,
    task: Option<task::Id>,
    /// The call may have interrupted a user's function on this thread. It then waits for no other code, because that function's grace
    /// period would pass meanwhile. An interrupted job is told to stop at once, since the caller may make it return early.
    pub may_interrupt: bool,
    /// The close answers a signal, so the closer's own guards may be in use too.
    pub follows_signal: bool,
    /// No other code of this thread runs until the close returns.
    pub blocks_thread: bool,
    /// The ids that have not ended, from a binding that calls [`name_acquirer`](crate::Guard::name_acquirer) for each guard.
    pub live_ids: Option<BTreeSet<u64>>,
}

/// What a close does with a bare guard.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AtClose {
    Free,
    /// Waits for its release, for the grace period at most.
    Wait,
    /// Returns without a wait, because the guard's code can only go on afterwards, or may be the closer. Its node stays.
    Keep,
}

impl Acquirer {
    /// Returns the calling code.
    pub(crate) fn current() -> Acquirer {
        thread_local! {
            static THREAD: Arc<u64> = Arc::new(thread_owner());
        }
        let task = innermost_scope().map(Task::Named).or_else(|| task::try_id().map(Task::Tokio));
        // Use `try_with`, because an exit handler may run after the thread-local storage is destroyed.
        Acquirer {
            thread: THREAD.try_with(Arc::downgrade).unwrap_or_default(),
            task: task.unwrap_or(Task::None),
            is_scoped: false,
        }
    }

    pub(crate) fn name(&mut self, id: u64) {
        self.task = Task::Named(id);
    }

    pub(crate) fn note_scoped(&mut self) {
        self.is_scoped = true;
    }

    /// Returns the id of its thread, unless that has ended.
    pub(crate) fn thread(&self) -> Option<u64> {
        self.thread.upgrade().as_deref().copied()
    }
}

impl Closer {
    /// Returns the calling code, with the ids that it runs [`within`](crate::within).
    pub fn current() -> Closer {
        Closer {
            scopes: current_scopes(),
            thread: thread_owner(),
            task: task::try_id(),
            may_interrupt: false,
            follows_signal: false,
            blocks_thread: false,
            live_ids: None,
        }
    }

    pub(crate) fn decide(&self, acquirer: &Acquirer) -> AtClose {
        let shares_thread = acquirer.thread() == Some(self.thread);
        let (has_ended, is_own) = match (acquirer.task, &self.live_ids) {
            (Task::Named(id), live) => {
                (live.as_ref().is_some_and(|live| !live.contains(&id)), self.scopes.contains(&id))
            }
            // The guard has no name yet, so it is still on its way to its caller.
            (_, Some(_)) => (false, false),
            (Task::Tokio(id), None) => (false, self.task == Some(id)),
            (Task::None, None) => (acquirer.thread().is_none(), shares_thread && self.task.is_none()),
        };
        if has_ended || is_own && !self.follows_signal {
            if acquirer.is_scoped { AtClose::Keep } else { AtClose::Free }
        } else if shares_thread && self.blocks_thread {
            AtClose::Keep
        } else {
            AtClose::Wait
        }
    }
}

#[cfg(test)]
mod tests {
    use super::AtClose::{Free, Keep, Wait};
    use super::*;
    use crate::locks::within;

    #[test]
    fn a_close_frees_only_the_guards_of_its_caller_and_of_code_that_has_ended() {
        let other_thread = Arc::new(0);
        let own = Acquirer::current();
        let elsewhere =
            Acquirer { thread: Arc::downgrade(&other_thread), task: Task::None, is_scoped: false };
        let scoped = Acquirer { is_scoped: true, ..own.clone() };
        let ended = std::thread::spawn(Acquirer::current).join().unwrap();
        let [task, sibling, ended_task] = [1, 2, 3].map(|id| within([id], Acquirer::current));

        let thread = Closer::current();
        let after_signal = Closer { follows_signal: true, ..thread.clone() };
        let in_loop = Closer { live_ids: Some([1, 2].into()), ..within([1], Closer::current) };
        let blocking = Closer { blocks_thread: true, ..in_loop.clone() };
        let handler = Closer { follows_signal: true, ..blocking.clone() };
        let table = [
            (&thread, &own, Free),
            (&thread, &ended, Free),
            (&thread, &elsewhere, Wait),
            (&thread, &task, Wait),
            (&thread, &scoped, Keep),
            (&after_signal, &scoped, Wait),
            (&after_signal, &own, Wait),
            (&after_signal, &ended, Free),
            (&in_loop, &task, Free),
            (&in_loop, &ended_task, Free),
            (&in_loop, &sibling, Wait),
            (&in_loop, &own, Wait),
            (&blocking, &task, Free),
            (&blocking, &sibling, Keep),
            (&handler, &task, Keep),
            (&handler, &ended_task, Free),
            (&handler, &elsewhere, Wait),
        ];
        for (closer, acquirer, expected) in table {
            assert_eq!(closer.decide(acquirer), expected, "{closer:?}, {acquirer:?}");
        }
    }
}
