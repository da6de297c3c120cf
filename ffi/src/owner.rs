//! The owner for which a call acquires a lock.
//!
//! It matters for locks that their owner may acquire again, for the detection of deadlocks, and to tell the calls of a
//! running function from those of other tasks on its thread.

use std::cell::{Cell, RefCell};
use std::sync::{Arc, OnceLock, Weak};

use zkcoord_core::Closer;
use zkcoord_core::{Error, thread_owner, unique_owner, within};

use crate::number::number;

thread_local! {
    static THREAD_OWNER: Cell<i64> = const { Cell::new(0) };
    static STARTS_OPERATION: Cell<bool> = const { Cell::new(false) };
    /// The named tasks that have started a function on this thread. An entry expires when its work or turn is freed.
    static STARTERS: RefCell<Vec<Weak<u64>>> = const { RefCell::new(Vec::new()) };
}

/// Sets the owner for which the calling thread acquires locks from now on, and returns the previous one. For schedulers
/// that run several tasks on one thread: call it whenever the thread turns to another task, with a number greater than 0
/// that belongs to the task.
///
/// With 0, the default, a blocking call acquires a zkcoord_reentrant_mutex for the thread, and each asynchronous call for an
/// owner of its own, so that the tasks of an event loop exclude each other. A zkcoord_rw_lock then has no owner. With -1, the
/// thread is the owner in all calls. With -2, asynchronous calls count as blocking calls of the thread, for code that waits
/// for them. zkcoord_mutex_options_set_owner() takes precedence.
///
/// A number greater than 0 also identifies the task in zkcoord_work_start() and zkcoord_turn_start(), on whichever thread
/// it continues. If another task closes the client, it waits for the function.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_set_thread_owner(owner: i64) -> i64 {
    THREAD_OWNER.replace(owner)
}

/// The argument of zkcoord_set_thread_owner() that names no owner, although it is not 0.
const AS_BLOCKING: i64 = -2;

/// The owner that the options of a lock choose.
#[derive(Clone, Copy, Default)]
pub(crate) enum Owner {
    /// zkcoord_set_thread_owner() decides.
    #[default]
    Caller,
    Named(u64),
}

impl Owner {
    pub(crate) fn from_c(owner: i64) -> Result<Owner, Error> {
        if owner == 0 { Ok(Owner::Caller) } else { number("owner", owner).map(Owner::Named) }
    }

    /// Returns the id of the current call's owner, or else of its thread.
    pub(crate) fn id(self) -> u64 {
        match self {
            Owner::Named(id) => id,
            Owner::Caller if THREAD_OWNER.get() == 0 && STARTS_OPERATION.get() => unique_owner(),
            Owner::Caller => current_task().unwrap_or_else(thread_owner),
        }
    }

    /// Returns whether the program has named the current call's owner, in the options or for the thread.
    pub(crate) fn is_named(self) -> bool {
        matches!(self, Owner::Named(_)) || !matches!(THREAD_OWNER.get(), 0 | AS_BLOCKING)
    }
}

/// Returns the task that the program has named for this thread.
fn current_task() -> Option<u64> {
    u64::try_from(THREAD_OWNER.get()).ok().filter(|task| *task > 0)
}

/// Runs `body` as a part of the functions that the current task has started.
pub(crate) fn as_current_task<T>(body: impl FnOnce() -> T) -> T {
    match current_task() {
        Some(task) => within([task], body),
        None => body(),
    }
}

/// Describes the caller of a close. A caller without a name is the scheduler itself, so it does not wait for the tasks of its own
/// thread, which cannot run meanwhile.
pub(crate) fn closer() -> Closer {
    if current_task().is_some() {
        return Closer::current();
    }
    // Use `try_with`, because an exit handler may run after the thread-local storage is destroyed.
    let starters = STARTERS.try_with(|starters| starters.borrow().clone()).unwrap_or_default();
    let mut closer = within(starters.iter().filter_map(Weak::upgrade).map(|task| *task), Closer::current);
    closer.blocks_thread = true;
    closer
}

/// The named task that has started the function of a piece of work or a turn.
#[derive(Default)]
pub(crate) struct Starter(OnceLock<Arc<u64>>);

impl Starter {
    /// Records that the caller starts the function, and returns the caller's id.
    pub(crate) fn record(&self) -> u64 {
        let Some(task) = current_task() else { return thread_owner() };
        let _destroyed = STARTERS.try_with(|starters| {
            let mut starters = starters.borrow_mut();
            starters.retain(|task| task.strong_count() > 0);
            starters.push(Arc::downgrade(self.0.get_or_init(|| Arc::new(task))));
        });
        task
    }
}

/// Marks the current call as an asynchronous one until it is dropped.
pub(crate) struct StartsOperation;

impl StartsOperation {
    pub(crate) fn begin() -> StartsOperation {
        STARTS_OPERATION.set(true);
        StartsOperation
    }
}

impl Drop for StartsOperation {
    fn drop(&mut self) {
        STARTS_OPERATION.set(false);
    }
}
