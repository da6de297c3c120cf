//! One guard's hold on a held node. Several guards may have one each. Each is notified of a loss, and each ends its own.

use std::any::Any;
use std::fmt;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::task::AbortHandle;

use super::{HeldNode, HoldState};
use crate::context::Context;
use crate::error::{Error, ErrorCode, Result};
use crate::runtime::urgent::dispatch_at_once;
use crate::runtime::{Runtime, callback};
use crate::session::{Loss, TrackedNode};
use crate::stats::Held;

pub(crate) type Callback<E> = Box<dyn FnOnce(E) + Send>;

/// A value that is kept only to be dropped at the right moment.
pub(crate) type Attachment = Box<dyn Any + Send + Sync>;

/// The program's interest in the loss of a hold, until this is dropped or the hold ends. It has the owners of the listening code.
pub(crate) type Listener = Arc<[u64]>;

/// The options of the handle that acquired a lock, as far as they concern the end of its guard.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct HandoffOptions {
    /// The lock is handed over only if that was done fewer times in a row.
    pub(crate) max: u32,
    /// The time for which the lock may stay with the client if nobody waits for it.
    pub(crate) linger: Duration,
}

/// The recipient of a lock that is handed over instead of being released at the server.
pub(crate) trait HandoffTarget: Send + Sync {
    /// Hands the lock over or keeps it, if the options allow that. Returns whether it did.
    fn hand_over(
        self: Arc<Self>,
        context: &Arc<Context>,
        held_node: &Arc<HeldNode>,
        options: HandoffOptions,
    ) -> bool;
}

/// One guard's hold on a node.
pub(crate) struct Hold {
    held_node: Arc<HeldNode>,
    /// The final state, set when the guard ends the hold.
    ended: OnceLock<HoldState>,
    callbacks: Mutex<Callbacks>,
    /// Keeps the record of the owner, if that is known, as long as the hold.
    owner: OnceLock<Arc<dyn Any + Send + Sync>>,
    /// The task that gives the lock up when it was held for too long.
    limit: Mutex<Option<AbortHandle>>,
    /// The next holder within the process, if there may be one.
    handoff_target: OnceLock<(Arc<dyn HandoffTarget>, HandoffOptions)>,
    /// `true` while the hold counts as a handler of its node's loss.
    handles_loss: AtomicBool,
    listeners: Mutex<Vec<Weak<[u64]>>>,
    attachments: Mutex<Vec<Attachment>>,
}

#[derive(Default)]
struct Callbacks {
    /// Called when the node is lost; dropped uncalled if the hold ends before.
    on_lost: Vec<Callback<Loss>>,
    /// Called when another client asks for the lock; dropped uncalled if the hold ends before, or the node is lost and
    /// not retained.
    on_revoke: Vec<Callback<()>>,
    /// Ended together with the hold, or by a loss. `None` if no caller has got the hold.
    measured: Option<Held>,
}

impl Hold {
    pub(crate) fn new(held_node: Arc<HeldNode>) -> Hold {
        Hold {
            held_node,
            ended: OnceLock::new(),
            callbacks: Mutex::default(),
            owner: OnceLock::new(),
            limit: Mutex::default(),
            handoff_target: OnceLock::new(),
            handles_loss: AtomicBool::new(false),
            listeners: Mutex::default(),
            attachments: Mutex::default(),
        }
    }

    pub(crate) fn held_node(&self) -> &Arc<HeldNode> {
        &self.held_node
    }

    /// Sets the owner's record, once.
    pub(crate) fn set_owner(&self, owner: Arc<dyn Any + Send + Sync>) {
        drop(self.owner.set(owner));
    }

    /// Keeps a value until the guard ends the hold, even after a loss.
    pub(crate) fn attach(&self, value: Attachment) {
        let mut attachments = self.attachments.lock();
        if !self.has_ended() {
            attachments.push(value);
        }
    }

    /// Sets what records the end of the hold.
    pub(crate) fn measure(&self, held: Held) {
        let mut callbacks = self.callbacks.lock();
        match self.state() {
            HoldState::Lost(loss) => held.lose(self.held_node.reason_of(loss)),
            HoldState::Held | HoldState::Released => callbacks.measured = Some(held),
        }
    }

    /// Changes what records the end of the hold. Returns `None` if that has come.
    pub(crate) fn with_measured<T>(&self, change: impl FnOnce(&mut Held) -> T) -> Option<T> {
        self.callbacks.lock().measured.as_mut().map(change)
    }

    /// Gives the node up after `limit`, unless the hold has ended by then. Replaces an earlier limit.
    pub(crate) fn limit(self: &Arc<Hold>, runtime: &Runtime, limit: Duration) {
        let hold = Arc::downgrade(self);
        let task = runtime.spawn(async move {
            tokio::time::sleep(limit).await;
            let Some(hold) = hold.upgrade() else { return };
            // `end` takes this lock too, so the node cannot be handed over to a guard without this limit in between.
            let callbacks = hold.callbacks.lock();
            if !hold.has_ended() {
                hold.held_node.give_up_under(callbacks, Loss::HeldTooLong);
                hold.held_node.note_overdue();
            }
        });
        self.replace_limit(task.map(|task| task.abort_handle()));
    }

    /// Lets the hold count as a handler of any loss of its node, from now until it ends.
    pub(crate) fn keep_after_loss(&self) {
        let _callbacks = self.callbacks.lock();
        if !self.has_ended() {
            self.count_as_handler();
        }
    }

    /// To be called under the lock of the callbacks, which `end` takes too.
    fn count_as_handler(&self) {
        if !self.handles_loss.swap(true, Ordering::AcqRel) {
            self.held_node.loss_handlers().add();
        }
    }

    /// Gives the node up. Like a handler of the loss, the hold keeps the node from being deleted until it ends.
    pub(crate) fn resign(&self) {
        let callbacks = self.callbacks.lock();
        if self.keeps_others_waiting() {
            self.count_as_handler();
            self.held_node.give_up_under(callbacks, Loss::Resigned);
            self.held_node.resign_if_retained();
        }
    }

    fn replace_limit(&self, limit: Option<AbortHandle>) {
        let before = std::mem::replace(&mut *self.limit.lock(), limit);
        before.iter().for_each(AbortHandle::abort);
    }

    /// Sets the handoff target, which gets the lock when the hold ends, as far as the options allow.
    pub(crate) fn set_handoff_target(&self, handoff_target: Arc<dyn HandoffTarget>, options: HandoffOptions) {
        drop(self.handoff_target.set((handoff_target, options)));
    }

    pub(crate) fn handoff_target(&self) -> Option<(&Arc<dyn HandoffTarget>, HandoffOptions)> {
        self.handoff_target.get().map(|(target, options)| (target, *options))
    }

    pub(crate) fn has_ended(&self) -> bool {
        self.ended.get().is_some()
    }

    /// Returns the state: the final one if the guard has ended the hold, else the node's.
    pub(crate) fn state(&self) -> HoldState {
        self.ended.get().copied().unwrap_or_else(|| self.held_node.state())
    }

    /// Returns the reason if the lock is lost. This is no look: a lapse that nobody listens to is no loss yet.
    pub(crate) fn peek_loss(&self) -> Option<Loss> {
        if !self.has_ended() {
            // A process that was paused may ask before the lease keeper has run.
            self.held_node.lose_if_listened_to();
        }
        match self.state() {
            HoldState::Lost(loss) => Some(loss),
            HoldState::Held | HoldState::Released => None,
        }
    }

    /// Returns whether the lock is certainly held at this moment. This is no look.
    pub(crate) fn is_certain(&self) -> bool {
        !self.has_ended() && self.held_node.is_certain()
    }

    /// Notes that code with these owners has found that the lock is not certainly held. Unless it was released, it is then lost, even if
    /// the lease has been renewed since.
    pub(crate) fn note_look(&self, owners: &[u64]) {
        self.held_node.session().note_lapse();
        // `end` takes this lock too, so the node cannot be handed over in between.
        let callbacks = self.callbacks.lock();
        match self.has_ended() {
            false => self.held_node.give_up_under(callbacks, self.held_node.likely_loss()),
            true => drop(callbacks),
        }
        if self.state() != HoldState::Released {
            self.held_node.note_seen(owners);
        }
    }

    /// Notes that the program listens for the loss, which the end of the lease then is.
    pub(crate) fn listen(&self, listener: &Listener) {
        let mut listeners = self.listeners.lock();
        listeners.retain(|other| other.strong_count() > 0);
        listeners.push(Arc::downgrade(listener));
        drop(listeners);
        if self.peek_loss().is_some() {
            self.held_node.note_heard(listener);
        }
    }

    pub(super) fn is_listened_to(&self) -> bool {
        !self.has_ended() && self.listeners.lock().iter().any(|listener| listener.strong_count() > 0)
    }

    /// Fails with `LOCK_LOST` if the hold was released or is known to be lost. Does not read the clock.
    pub(crate) fn check_state(&self) -> Result<()> {
        match self.state() {
            HoldState::Held => Ok(()),
            HoldState::Released => {
                let message = format!("lock {}: released", self.held_node.node());
                Err(Error::new(ErrorCode::LockLost, message))
            }
            HoldState::Lost(loss) => Err(self.lost_error(loss)),
        }
    }

    /// Checks that a write may be sent on condition that the node exists. A holder that has resigned may still write.
    pub(crate) fn check_writable(&self) -> Result<()> {
        match self.state() {
            HoldState::Lost(Loss::Resigned) if !self.has_ended() => Ok(()),
            _ => self.check_state(),
        }
    }

    /// Returns how much longer the lock is certainly held if no server answers any more.
    pub(crate) fn lease_remaining(&self) -> Duration {
        match self.state() {
            HoldState::Held => self.held_node.session().lease_remaining(),
            HoldState::Released | HoldState::Lost(_) => Duration::ZERO,
        }
    }

    fn lost_error(&self, loss: Loss) -> Error {
        Error::new(ErrorCode::LockLost, format!("lock {}: lost: {loss}", self.held_node.lost_node()))
    }

    /// Ends the hold: from now on its guard is not notified any more. Returns whether it had not ended before.
    pub(crate) fn end(&self) -> bool {
        let mut callbacks = self.callbacks.lock();
        let state = match self.held_node.state() {
            HoldState::Lost(loss) => HoldState::Lost(loss),
            HoldState::Held | HoldState::Released => HoldState::Released,
        };
        if self.ended.set(state).is_err() {
            return false;
        }
        self.replace_limit(None);
        let Callbacks { on_lost, on_revoke, measured } = match state {
            HoldState::Released => std::mem::take(&mut *callbacks),
            _ => Callbacks::default(),
        };
        drop(callbacks);
        // Outside the lock, because dropping what they own may call back.
        drop((on_lost, on_revoke));
        measured.into_iter().for_each(Held::release);
        // A loss that has happened already is still reported.
        if let HoldState::Lost(loss) = state {
            self.notify_lost(loss);
        }
        if self.handles_loss.swap(false, Ordering::AcqRel) {
            self.held_node.loss_handlers().remove();
        }
        self.held_node.leave(self);
        self.attachments.lock().clear();
        true
    }

    /// Logs a loss, and dispatches its callbacks.
    pub(crate) fn notify_lost(&self, loss: Loss) {
        self.held_node.log_loss(loss);
        // Before a callback can stop a job.
        let listeners: Vec<_> = self.listeners.lock().iter().filter_map(Weak::upgrade).collect();
        listeners.iter().for_each(|listener| self.held_node.note_heard(listener));
        let mut callbacks = self.callbacks.lock();
        // Counted under the lock: a release that follows the loss then returns after the count.
        callbacks.measured.take().into_iter().for_each(|held| held.lose(self.held_node.reason_of(loss)));
        let on_lost = std::mem::take(&mut callbacks.on_lost);
        let on_revoke = (!self.keeps_others_waiting()).then(|| std::mem::take(&mut callbacks.on_revoke));
        drop(callbacks);
        drop(on_revoke);
        on_lost.into_iter().for_each(|callback| dispatch_at_once(move || callback(loss)));
    }

    fn keeps_others_waiting(&self) -> bool {
        !self.has_ended() && (self.held_node.is_current() || self.held_node.is_retained())
    }

    pub(crate) fn notify_revoke_requested(&self) {
        let on_revoke = std::mem::take(&mut self.callbacks.lock().on_revoke);
        on_revoke.into_iter().for_each(|callback| callback::dispatch(move || callback(())));
    }

    /// Calls `callback`, on a thread that no other callback keeps busy, when the lock is lost; at once if it is lost already.
    pub(crate) fn on_lost(&self, callback: Callback<Loss>) {
        self.held_node.add_listener();
        let mut callbacks = self.callbacks.lock();
        // Decided under the lock under which `notify_lost` empties the list, so that no callback is forgotten.
        match self.state() {
            HoldState::Held => callbacks.on_lost.push(callback),
            HoldState::Lost(loss) => dispatch_at_once(move || callback(loss)),
            HoldState::Released => {}
        }
    }

    /// Calls `callback`, on the callback thread, when another client asks for the lock; at once if one has asked already.
    pub(crate) fn on_revoke(&self, callback: Callback<()>) {
        self.held_node.add_listener();
        let mut callbacks = self.callbacks.lock();
        if !self.keeps_others_waiting() {
            return;
        }
        if self.held_node.is_revoke_requested() {
            callback::dispatch(move || callback(()));
        } else {
            callbacks.on_revoke.push(callback);
        }
    }

    /// Waits until the lock is lost. Waits forever if the hold ends without a loss.
    pub(crate) async fn lost(&self) -> Loss {
        self.held_node.add_listener();
        let state = self.held_node.ended().await;
        match self.ended.get().copied().unwrap_or(state) {
            HoldState::Lost(loss) => loss,
            HoldState::Held | HoldState::Released => std::future::pending().await,
        }
    }
}

impl fmt::Debug for Hold {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Hold")
            .field("held_node", &self.held_node)
            .field("ended", &self.ended)
            .finish_non_exhaustive()
    }
}
