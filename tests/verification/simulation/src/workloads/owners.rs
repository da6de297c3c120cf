//! Tasks that ask for a lock again while they have earlier guards of it, which may be lost. They ask as each language does.
//!
//! 1. Only the guards of one owner share an exclusive lock. A task that has merely asked for a write lock is not its owner.
//! 2. An owner gets a lock that it holds without a wait. So does a task that reads while its first read guard is held.
//! 3. An owner that could only wait for itself is refused. No other call is refused, unless its task has a lost guard.
//! 4. Nested code never gets a newer token than the code around it, which is a block or has not been told of its loss.

use std::sync::{Arc, Weak};

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use zkcoord::{ErrorCode, Guard, Op, unique_owner};
use zkcoord_world::{self as world, Host, sleep};

use super::Workload;
use super::span::{millis, value};
use crate::caller::{Caller, Patience};
use crate::faults::{self, Kind};
use crate::plan::Plan;
use crate::random::{chance, one_of, up_to};

const PATHS: [&str; 3] = ["/owners/a", "/owners/b", "/owners/c"];

/// The way in which the tasks name themselves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Style {
    /// The task asks for a side of a read/write lock. Each call is a new owner, except inside a block of that lock.
    Python,
    /// The task asks for a side, and there is no owner.
    C,
    /// The task owns the sides.
    Owned,
    /// The task owns a reentrant mutex, and asks for plain ones at the same path.
    Reentrant,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Want {
    Read,
    Write,
    Reentrant,
    Plain,
}

/// One call for a lock.
#[derive(Clone, Copy, Debug)]
struct Ask {
    path: &'static str,
    want: Want,
    task: u64,
    /// A number of its own if the call has no owner.
    owner: u64,
}

/// A guard that a task has not released.
struct Earlier {
    ask: Ask,
    guard: Arc<Guard>,
    is_block: bool,
    /// It has got a node of its own.
    has_queued: bool,
}

struct Task {
    id: u64,
    path: &'static str,
    guards: Vec<Earlier>,
    /// It may have been told of a loss.
    is_told: bool,
}

pub struct Owners {
    style: Style,
    /// The chance that a task's step cuts its host off for about a session timeout.
    outages: f64,
    holders: Mutex<Vec<(Ask, Host, Weak<Guard>)>>,
}

impl Earlier {
    /// Returns whether `ask` would share this guard's node, or downgrade it.
    fn is_reentered_by(&self, ask: Ask) -> bool {
        self.ask.owner == ask.owner && (self.ask.want == ask.want || self.is_downgraded_by(ask))
    }

    fn is_downgraded_by(&self, ask: Ask) -> bool {
        (self.ask.want, ask.want) == (Want::Write, Want::Read)
    }

    /// Rule 2.
    fn is_joined_by(&self, ask: Ask) -> bool {
        self.ask.want == ask.want
            && (self.ask.owner == ask.owner || ask.want == Want::Read && self.has_queued)
    }

    /// Rule 3.
    fn refuses(&self, ask: Ask) -> bool {
        match (self.ask.want, ask.want) {
            (Want::Read, Want::Write) => self.ask.owner == ask.owner,
            wants => wants == (Want::Reentrant, Want::Plain),
        }
    }

    fn is_lost(&self) -> bool {
        matches!(self.guard.peek_loss(), Ok(Some(_)))
    }
}

impl Owners {
    pub fn new(plan: &Plan) -> Owners {
        Owners {
            style: one_of(&[Style::Python, Style::Python, Style::C, Style::Owned, Style::Reentrant]),
            outages: if plan.faults.is_empty() { 0.0 } else { one_of(&[0.0, 0.1, 0.3]) },
            holders: Mutex::default(),
        }
    }

    async fn work(&self, caller: &Caller) {
        let mut task = Task { id: unique_owner(), path: one_of(&PATHS), guards: Vec::new(), is_told: false };
        self.ask(caller, &mut task).await;
        for _ in 0..fastrand::u8(..8) {
            if task.guards.is_empty() {
                return;
            }
            self.perhaps_cut_off(caller, &mut task).await;
            let index = fastrand::usize(..task.guards.len());
            match fastrand::u8(..10) {
                0..2 => release(caller, &mut task, index).await,
                2 => sleep(up_to(caller.plan.pause)).await,
                3 => task.is_told |= !task.guards[index].guard.is_held(),
                4 => {
                    task.guards[index].guard.max_hold(millis(1)).expect("no fork");
                    sleep(5).await;
                }
                _ => self.ask(caller, &mut task).await,
            }
        }
    }

    /// The task may check a guard when the lease has ended.
    async fn perhaps_cut_off(&self, caller: &Caller, task: &mut Task) {
        let Caller { host, plan, .. } = caller;
        if chance(self.outages) && world::now() < plan.duration {
            let time = fastrand::u64(plan.session_timeout / 2..plan.session_timeout * 3 / 2);
            faults::fault(Kind::StallConnections, *host, None, plan.servers.servers, time).await;
            task.is_told |= chance(0.5) && !task.guards[0].guard.is_held();
        }
    }

    fn choose(&self, task: &Task) -> Ask {
        let want = match self.style {
            Style::Reentrant => one_of(&[Want::Reentrant, Want::Reentrant, Want::Plain]),
            _ => one_of(&[Want::Read, Want::Write]),
        };
        let owner = match self.style {
            Style::Python => task.guards.iter().find(|it| it.is_block).map(|it| it.ask.owner),
            Style::Owned | Style::Reentrant if want != Want::Plain => Some(task.id),
            _ => None,
        };
        Ask { path: task.path, want, task: task.id, owner: owner.unwrap_or_else(unique_owner) }
    }

    fn acquire(&self, caller: &Caller, Ask { path, want, task, owner }: Ask) -> Op<Guard> {
        let client = &caller.client;
        let side = match want {
            Want::Reentrant => return client.reentrant_mutex(path).owned_by(owner).acquire(),
            Want::Plain if chance(0.5) => return client.multi_mutex([path]).asked_by(task).acquire(),
            Want::Plain => return client.mutex(path).asked_by(task).acquire(),
            Want::Read => client.rw_lock(path).read().clone(),
            Want::Write => client.rw_lock(path).write().clone(),
        };
        match self.style {
            Style::Python => side.asked_by(task).owned_by(owner).acquire(),
            Style::C => side.asked_by(task).acquire(),
            _ => side.owned_by(owner).acquire(),
        }
    }

    async fn ask(&self, caller: &Caller, task: &mut Task) {
        let (ask, began) = (self.choose(task), world::now());
        // A task may wait for its own guard.
        let patience = Patience::Timeout(up_to(2 * caller.plan.session_timeout).max(1));
        let what = format!("{:?} of {}", ask.want, ask.path);
        let Some(outcome) = caller.call_with(&what, self.acquire(caller, ask), patience).await else {
            return;
        };
        let code = outcome.as_ref().err().map(zkcoord::Error::code);

        let held = || task.guards.iter().filter(|it| it.guard.peek_held());
        if caller.is_calm_since(began) && !caller.is_closing() {
            if let Some(joined) = held().find(|it| it.is_joined_by(ask)) {
                let is_shared = |guard: &Guard| task.guards.iter().any(|it| it.guard.node() == guard.node());
                check!(HeldLockIsJoined, outcome.as_ref().is_ok_and(is_shared), "{}", joined.guard.node());
            } else if let Some(own) = held().find(|it| it.refuses(ask)) {
                check!(
                    WaitForItselfIsRefused,
                    code == Some(ErrorCode::WouldDeadlock),
                    "{}",
                    own.guard.node()
                );
            }
        }
        let has_lost = task.guards.iter().any(Earlier::is_lost);
        match code {
            Some(ErrorCode::LockLost) => {
                check!(ReentryFailsForACause, has_lost, "{what}");
                task.is_told = true;
            }
            Some(ErrorCode::WouldDeadlock) => {
                check!(
                    ReentryFailsForACause,
                    has_lost || task.guards.iter().any(|it| it.refuses(ask)),
                    "{what}"
                );
            }
            _ => value(Some(outcome), &[]).into_iter().for_each(|guard| self.grant(caller, task, ask, guard)),
        }
    }

    /// Checks rules 1 and 4.
    fn grant(&self, caller: &Caller, task: &mut Task, ask: Ask, guard: Guard) {
        let has_queued = task.guards.iter().all(|it| it.guard.node() != guard.node());
        let joins_a_read = ask.want == Want::Read && !has_queued;
        let is_around = |it: &&Earlier| it.ask.want != Want::Read && (it.is_block || !task.is_told);
        for outer in
            task.guards.iter().filter(is_around).filter(|it| it.is_reentered_by(ask) && !joins_a_read)
        {
            check!(NestedCallKeepsItsToken, guard.token() == outer.guard.token(), "{}", guard.node());
        }
        let (guard, mut holders) = (Arc::new(guard), self.holders.lock());
        holders.retain(|(_, host, guard)| host.is_alive() && guard.strong_count() > 0);
        let conflicts = |other: &Ask| {
            other.path == ask.path
                && other.owner != ask.owner
                && (other.want, ask.want) != (Want::Read, Want::Read)
                // A downgrade has already let this task read beside its write.
                && !(other.task == ask.task && joins_a_read)
        };
        for (other, host, theirs) in holders.iter().filter(|(other, ..)| conflicts(other)) {
            let is_held = theirs.upgrade().is_some_and(|theirs| host.enter(|| theirs.peek_held()));
            check!(
                OwnersDoNotShare,
                !(is_held && guard.peek_held()),
                "{:?} beside {:?}",
                ask.want,
                other.want
            );
        }
        holders.push((ask, caller.host, Arc::downgrade(&guard)));
        let is_block =
            self.style != Style::C && chance(0.5) && guard.start_block(unique_owner(), task.id).is_ok();
        task.guards.push(Earlier { ask, guard, is_block, has_queued });
    }
}

async fn release(caller: &Caller, task: &mut Task, index: usize) {
    let Earlier { guard, .. } = task.guards.remove(index);
    let outcome =
        caller.call_with(format!("release {}", guard.node()), guard.release(), Patience::Unlimited).await;
    task.is_told |= value(outcome, &[ErrorCode::LockLost]).is_none();
}

impl Workload for Owners {
    fn step<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, ()> {
        self.work(caller).boxed()
    }

    fn finish<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, ()> {
        Box::pin(async {
            super::readers::stage(caller).await;
            super::bare_guards::stage(caller).await;
        })
    }
}
