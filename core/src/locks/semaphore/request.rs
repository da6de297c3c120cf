//! What a call asks of its client's dispatcher, and what it learns from it.

use std::sync::Arc;

use futures_util::future::join;
use parking_lot::Mutex;

use super::count::{Layout, describe_held, describe_holders};
use crate::context::Context;
use crate::error::Error;
use crate::locks::guard::Guard;
use crate::locks::queue::identity;
use crate::op::{CallOptions, Retry};

/// The permits that one call wants.
pub(super) struct Request {
    pub(super) wanted: usize,
    /// The identity to store in its nodes.
    pub(super) identity: Arc<str>,
    pub(super) is_try: bool,
    /// The options of the call, if they depend on its position.
    pub(super) options: CallOptions,
    progress: Mutex<Progress>,
}

#[derive(Default)]
struct Progress {
    standing: Option<Standing>,
    /// The position at which the call began to wait, or 0.
    first_position: usize,
    /// `true` while a transaction that creates its permits may be in flight.
    is_being_served: bool,
}

/// The dispatcher's last word on a node at the gate.
pub(super) enum Verdict {
    /// The permits are acquired, and the node is gone.
    Granted(Guard),
    /// The call is a try, and would have to wait.
    Refused {
        held: usize,
    },
    Failed(Error),
    /// The node or its session is gone.
    Requeue,
    /// The server is too slow for a lease, so the call must not block others (`session/slow_server.rs`).
    StepAside,
}

/// Why a call waits.
#[derive(Clone)]
pub(super) struct Standing {
    /// The number of permits that are held.
    pub(super) held: usize,
    /// The number of contenders ahead. Far back in a queue, it may be an upper bound.
    pub(super) ahead: usize,
    pub(super) predecessor: Option<Predecessor>,
}

/// The nearest contender ahead.
#[derive(Clone)]
pub(super) enum Predecessor {
    /// The identity of a call of this client.
    Own(Arc<str>),
    /// The name of any other node.
    Other(Arc<str>),
}

impl Request {
    pub(super) fn new(wanted: usize, identity: Arc<str>, retry: Retry, options: CallOptions) -> Request {
        Request { wanted, identity, is_try: retry.is_never(), options, progress: Mutex::default() }
    }

    /// Returns whether the call may wait behind so many other `waiters`.
    pub(super) fn accepts(&self, waiters: usize) -> bool {
        !self.is_try && self.options.as_ref().is_none_or(|options| options.accepts(waiters))
    }

    /// Notes that the call has to wait behind so many other `waiters`, and reports its position if it will.
    pub(super) fn note_wait(&self, standing: Standing, waiters: usize) {
        let mut progress = self.progress.lock();
        progress.standing = Some(standing);
        if progress.first_position == 0 {
            progress.first_position = waiters + 1;
        }
        drop(progress);
        self.options.iter().filter(|_| self.accepts(waiters)).for_each(|options| options.report(waiters + 1));
    }

    /// Notes the count with which another try has answered for this one.
    pub(super) fn note_shortage(&self, held: usize) {
        self.note_wait(Standing { held, ahead: 0, predecessor: None }, 0);
    }

    pub(super) fn standing(&self) -> Option<Standing> {
        self.progress.lock().standing.clone()
    }

    pub(super) fn first_position(&self) -> usize {
        self.progress.lock().first_position
    }

    pub(super) fn set_being_served(&self, is_being_served: bool) {
        self.progress.lock().is_being_served = is_being_served;
    }

    pub(super) fn is_being_served(&self) -> bool {
        self.progress.lock().is_being_served
    }
}

impl Standing {
    /// Describes the wait for the message of a timeout: `all are held`, or `queued behind web-1:4711 (2 ahead)`.
    pub(super) fn describe(&self, total: usize) -> String {
        self.describe_queue(None).unwrap_or_else(|| describe_held(self.held, total))
    }

    /// Like [`describe`](Standing::describe), with the identities of the holders and of the predecessor. Returns `None` if the
    /// servers cannot be asked now.
    pub(super) async fn explain(self, context: Arc<Context>, layout: Arc<Layout>) -> Option<String> {
        let link = context.connected_now().ok()?.linked_now()?;
        let predecessor = async {
            let Some(Predecessor::Other(name)) = &self.predecessor else { return None };
            identity(&link.get(&layout.gate.child(name)).await.ok()?.data)
        };
        let (predecessor, holders) = join(predecessor, describe_holders(&link, &layout)).await;
        let holders = holders?;
        Some(self.describe_queue(predecessor).map_or(holders.clone(), |queue| format!("{holders}; {queue}")))
    }

    fn describe_queue(&self, known: Option<Arc<str>>) -> Option<String> {
        let name = match self.predecessor.as_ref()? {
            Predecessor::Own(own) => identity(own.as_bytes()).unwrap_or_default(),
            Predecessor::Other(name) => known.unwrap_or_else(|| name.clone()),
        };
        Some(format!("queued behind {name} ({} ahead)", self.ahead))
    }
}
