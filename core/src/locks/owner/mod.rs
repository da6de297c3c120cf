//! Tracks which locks each owner holds, so that an owner can reenter a reentrant lock, and gets an error instead of deadlocking
//! on itself.
//!
//! An owner is a number that the caller gives for a thread or a task. Its holds are recorded for each path of a client. Only a
//! lock that is certainly held can be re-entered.
//!
//! A side of a read/write lock is also recorded for the thread or task that has merely asked for it. That one may have passed the
//! guard to a worker, so it never shares a write lock. It does join its read lock, or it would wait for itself behind a writer.

pub(crate) mod downgrade;
pub(crate) mod role;

use std::sync::{Arc, Weak};

use futures_util::future::select;
use parking_lot::Mutex;
use tokio::sync::Mutex as AsyncMutex;

use crate::context::{Context, PerClient};
use crate::error::{Error, ErrorCode};
use crate::locks::held::HeldNode;
use crate::locks::held::hold::Hold;
use crate::path::ZnodePath;
use crate::session::TrackedNode;
use crate::util::weak_map::WeakMap;

use role::{Requester, Role, Verdict, verdict};

const LOST_IN_BLOCK: &str = "the caller is still inside the block that held it through an outage; leave that block before acquiring it again";
const LOST_BARE: &str =
    "its owner still has the guard that it held through an outage; release that guard first";

/// The holds of one client's owners.
#[derive(Debug, Default)]
pub(crate) struct Owners(WeakMap<(ZnodePath, u64), Entry>);

/// The holds of one owner at one path.
#[derive(Debug, Default)]
pub(crate) struct Entry {
    /// Serializes the owner's attempts on a reentrant lock. A second attempt waits here for the first, and then shares the lock
    /// that the first has acquired.
    pub(crate) turn: Arc<AsyncMutex<()>>,
    held: Mutex<Vec<Record<Weak<Hold>>>>,
}

/// A hold that was acquired for the number of an [`Entry`].
#[derive(Debug)]
struct Record<H = Arc<Hold>> {
    role: Role,
    /// `false` if that number has only asked for the lock.
    is_owned: bool,
    hold: H,
}

impl Record {
    /// Returns whether a call in the role `want` must treat this hold like that of another thread or task.
    fn is_foreign_to(&self, want: Role) -> bool {
        !self.is_owned && want.is_side() && (self.role, want) != (Role::Read, Role::Read)
    }
}

/// The way in which an owner acquires a lock.
pub(crate) enum Route {
    Queue,
    Join(Arc<Hold>),
    Downgrade(Arc<HeldNode>),
}

impl PerClient for Owners {
    fn for_client(_: &Context) -> Owners {
        Owners::default()
    }
}

impl Owners {
    pub(crate) fn entry(&self, path: &ZnodePath, owner: u64) -> Arc<Entry> {
        self.0.get((path.clone(), owner), |_| Entry::default())
    }

    pub(crate) fn find(&self, path: &ZnodePath, owner: u64) -> Option<Arc<Entry>> {
        self.0.find(&(path.clone(), owner))
    }
}

/// Records which thread or task has just been granted the mutex at `path`.
pub(crate) fn record_mutex(context: &Context, path: &ZnodePath, requester: Requester, holds: &[Arc<Hold>]) {
    let asker = requester.asker.filter(|_| requester.owner.is_none());
    holds.iter().for_each(|hold| hold.held_node().grant_to(asker));
    if let Some(owner) = requester.owner {
        context.shared::<Owners>().entry(path, owner).record(Role::Mutex, true, holds);
    }
}

/// Gives up the requester's earlier node at `path` if it has outlasted a lapse and is certainly unused. Otherwise warns that the
/// new attempt waits behind that node (`held/lapse.rs`, step 4).
///
/// # Errors
/// `WOULD_DEADLOCK` if the requester runs a block under that node, which it has lost.
pub(crate) fn give_up_abandoned(
    context: &Context,
    path: &ZnodePath,
    requester: Requester,
) -> Result<(), Error> {
    if let Some(owner) = requester.owner {
        let held = context.shared::<Owners>().find(path, owner).map(|entry| entry.records());
        let mutexes = held.iter().flatten().filter(|held| held.role == Role::Mutex && !held.hold.has_ended());
        mutexes.for_each(|held| held.hold.held_node().give_up_for_reacquire());
    } else if let Some(asker) = requester.asker {
        if !ask_to_yield(context, path, asker) {
            return Err(would_deadlock(path, LOST_IN_BLOCK));
        }
        context.supervisor().session_now().inspect(|session| session.note_waiter_in(path, Some(asker)));
    }
    Ok(())
}

/// Makes the lost mutex at `path` yield if `requester` has acquired it (`held/retention.rs`, step 4). Returns `false` if it stays.
fn ask_to_yield(context: &Context, path: &ZnodePath, requester: u64) -> bool {
    let lapsed = context.supervisor().session_now().map(|session| session.lapsed_in(path));
    lapsed.into_iter().flatten().filter(|node| !node.clone().yield_to(requester)).count() == 0
}

/// Checks that the requester can queue for the lock at `path` without waiting behind a node that it holds itself.
///
/// # Errors
/// `WOULD_DEADLOCK` if the requester would wait for itself.
pub(crate) fn check(
    context: &Context,
    path: &ZnodePath,
    want: Role,
    requester: Requester,
) -> Result<(), Error> {
    let asker = requester.mere_asker();
    if let Some(asker) = asker {
        // A try inside the lost block needs no error, because it does not wait.
        ask_to_yield(context, path, asker);
    }
    // The owner of any other lock is checked when it looks for its route.
    let owner = requester.owner.filter(|_| want == Role::Mutex);
    let mut entries = [owner, asker].into_iter().filter_map(|id| context.shared::<Owners>().find(path, id?));
    entries.try_for_each(|entry| match entry.verdict(want).1 {
        Verdict::Queue => entry.yield_lost(path, want),
        // Readers do not exclude each other.
        Verdict::Join if want == Role::Read => Ok(()),
        Verdict::Join | Verdict::Downgrade => Err(would_deadlock(path, "its owner holds it already")),
        Verdict::Refuse(why) => Err(would_deadlock(path, why)),
    })
}

impl Entry {
    /// Returns the way in which the owner acquires the lock in the role `want`.
    ///
    /// # Errors
    /// `WOULD_DEADLOCK` if the owner could only wait for itself.
    pub(crate) fn route(&self, path: &ZnodePath, want: Role) -> Result<Route, Error> {
        let (held, verdict) = self.verdict(want);
        let held_nodes =
            |role| held.iter().filter(move |held| held.role == role).map(|held| held.hold.held_node());
        let route = match verdict {
            Verdict::Queue => None,
            Verdict::Join => held_nodes(want).find_map(HeldNode::join).map(Route::Join),
            Verdict::Downgrade => held_nodes(Role::Write).next().cloned().map(Route::Downgrade),
            Verdict::Refuse(why) => return Err(would_deadlock(path, why)),
        };
        // Fall back to the queue if the lock was lost, or released by another thread, since the verdict.
        Ok(route.unwrap_or(Route::Queue))
    }

    fn verdict(&self, want: Role) -> (Vec<Record>, Verdict) {
        let mut held = self.records();
        held.retain(|held| held.hold.is_certain() && !held.is_foreign_to(want));
        let roles: Vec<_> = held.iter().map(|held| held.role).collect();
        (held, verdict(want, &roles))
    }

    /// Returns whether a call in the role `want` waits for a lock that the same thread or task has asked for.
    pub(crate) fn blocks(&self, want: Role) -> bool {
        self.records().iter().any(|held| held.is_foreign_to(want) && !held.hold.has_ended())
    }

    /// Records `holds` under this entry's number, until they end.
    pub(crate) fn record(self: &Arc<Entry>, role: Role, is_owned: bool, holds: &[Arc<Hold>]) {
        holds.iter().for_each(|hold| hold.attach(Box::new(self.clone())));
        let mut held = self.held.lock();
        held.retain(|held| held.hold.strong_count() > 0);
        held.extend(holds.iter().map(|hold| Record { role, is_owned, hold: Arc::downgrade(hold) }));
    }

    /// If the lease has lapsed, waits until it is renewed or the owner's nodes are lost. The nodes are not given up here, so a
    /// nested acquire that times out during an outage does not cost the owner the lock that it already holds.
    pub(crate) async fn lapse_ended(&self) {
        for Record { hold, .. } in self.records() {
            let node = hold.held_node();
            if !hold.is_certain() && !hold.has_ended() && (hold.peek_loss().is_none() || node.is_retained()) {
                select(Box::pin(node.retention_ended()), Box::pin(node.session().confirm())).await;
            }
        }
    }

    /// Makes the owner's lost mutexes yield, so that its new node in the role `want` does not wait behind them
    /// (`held/retention.rs`, step 4).
    ///
    /// # Errors
    /// `LOCK_LOST` for a call that would have re-entered a lost lock, unless its guard is bare and the program knows of the loss.
    /// Otherwise `WOULD_DEADLOCK` if a node must stay.
    pub(crate) fn yield_lost(&self, path: &ZnodePath, want: Role) -> Result<(), Error> {
        for held in self.records().iter().filter(|held| !held.hold.has_ended() && !held.hold.is_certain()) {
            let (role, hold, node) = (held.role, &held.hold, held.hold.held_node());
            // A worker may have this guard. Only one that is lost and bare is likely to be left over in the caller's loop.
            if held.is_foreign_to(want) && (!node.is_retained() || node.has_block()) {
                continue;
            }
            // Readers do not exclude each other.
            if (role, want) == (Role::Read, Role::Read) {
                continue;
            }
            // With a new node and its newer token, nested code could write what the outer code has read under the lost lock.
            let is_nested = node.has_block() || node.is_unaware();
            if is_nested && matches!(verdict(want, &[role]), Verdict::Join | Verdict::Downgrade) {
                hold.note_failed_check();
                hold.check_state()?;
            }
            if matches!(role, Role::Mutex | Role::Reentrant) && !node.has_block() {
                node.lose_if_uncertain();
                node.yield_if_bare();
            }
            if node.is_retained() || node.is_current() && !node.session().is_gone() {
                return Err(would_deadlock(path, if node.has_block() { LOST_IN_BLOCK } else { LOST_BARE }));
            }
        }
        Ok(())
    }

    fn records(&self) -> Vec<Record> {
        let upgrade = |&Record { role, is_owned, ref hold }: &Record<Weak<Hold>>| {
            Some(Record { role, is_owned, hold: hold.upgrade()? })
        };
        self.held.lock().iter().filter_map(upgrade).collect()
    }
}

fn would_deadlock(path: &ZnodePath, why: &str) -> Error {
    Error::new(ErrorCode::WouldDeadlock, format!("lock {}: {why}", path.as_str()))
}
