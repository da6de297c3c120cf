//! The table of this process's acquires, from their start until they fail or their guards are released. It spans all clients, because
//! a thread may hold a lock of one client while it waits for that of another.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Weak};

use parking_lot::Mutex;

use super::origin::Origin;
use super::own_waits;
use crate::context::Context;
use crate::op::Deadline;
use crate::path::ZnodePath;
use crate::runtime::{PerProcess, Process};
use crate::util::few::Few;
use crate::util::time::Instant;

/// What an acquire asks for.
#[derive(Debug)]
pub(crate) struct Wanted {
    pub(crate) paths: Few<ZnodePath>,
    /// For a multi-mutex, the index of the path at which it last had to wait. It has the locks before that one.
    pub(crate) waits_at: Option<Arc<AtomicUsize>>,
    /// The permits that it wants, of how many. A lock counts as one of one.
    pub(crate) permits: (usize, usize),
    /// `false` if the recipe itself warns of a wait for the caller's own hold.
    pub(crate) warns: bool,
}

impl Wanted {
    pub(crate) fn lock(path: ZnodePath) -> Wanted {
        Wanted { paths: [path].into(), waits_at: None, permits: (1, 1), warns: true }
    }
}

/// An acquire that waits, or whose guard has not been released. It stays in the table until it is dropped.
#[derive(Debug)]
pub(crate) struct Call {
    table: Arc<Table>,
    pub(super) key: u64,
    pub(super) origin: Origin,
    pub(super) wanted: Wanted,
    pub(super) context: Weak<Context>,
    pub(super) started: Instant,
    pub(super) deadline: Deadline,
    pub(super) state: Mutex<State>,
}

#[derive(Debug, Default)]
pub(super) struct State {
    pub(super) granted: Option<Instant>,
    /// The id and the origin of the block or function that runs under the guard. Boxed, because a waiter has none.
    pub(super) block: Option<Box<(u64, Origin)>>,
    /// `true` if the program has dropped the guard without a release.
    pub(super) is_dropped: bool,
    /// `true` once `own_waits.rs` has looked at the wait.
    pub(super) is_examined: bool,
}

impl Call {
    /// Records a call that starts now.
    pub(crate) fn start(
        origin: Origin,
        wanted: Wanted,
        context: Weak<Context>,
        deadline: Deadline,
    ) -> Arc<Call> {
        let (table, started, state) = (Table::get(), Instant::now(), Mutex::default());
        let key = table.next_key.fetch_add(1, Ordering::Relaxed);
        let call = Arc::new(Call { table, key, origin, wanted, context, started, deadline, state });
        let mut entries = call.table.entries.lock();
        entries.calls.insert(key, Arc::downgrade(&call));
        // A call can only wait for itself beside another one, so a program with one lock at a time needs no task.
        let needs_task = entries.calls.len() > 1 && !std::mem::replace(&mut entries.has_task, true);
        drop(entries);
        if needs_task {
            own_waits::start(&call.table);
        }
        call
    }

    pub(super) fn is_waiting(&self) -> bool {
        self.state.lock().granted.is_none()
    }

    /// Returns the place of the acquire, or an empty text. A loop acquires in zkcoord's own code, so its function stands for it.
    pub(crate) fn site(&self) -> String {
        let of_block = || self.state.lock().block.as_deref().map(|(_, origin)| origin.site.to_string());
        Some(self.origin.site.to_string())
            .filter(|site| !site.is_empty())
            .or_else(of_block)
            .unwrap_or_default()
    }

    pub(crate) fn note_granted(&self) {
        self.state.lock().granted = Some(Instant::now());
    }

    /// Records that the block or function with the id `scope` starts under the guard.
    pub(crate) fn note_block(&self, scope: u64, origin: Origin) {
        self.state.lock().block.get_or_insert_with(|| Box::new((scope, origin)));
    }

    /// Returns the thread or task of the block, if a binding has named it or a loop has made the acquire. Otherwise that of the acquire.
    pub(super) fn runner_name(&self) -> Arc<str> {
        let state = self.state.lock();
        let block = state.block.as_deref().map(|(_, block)| block);
        block
            .filter(|block| block.thread.is_some() || self.origin.site.to_string().is_empty())
            .unwrap_or(&self.origin)
            .name
            .clone()
    }

    pub(crate) fn is_dropped(&self) -> bool {
        self.state.lock().is_dropped
    }

    pub(crate) fn note_dropped(&self) {
        self.state.lock().is_dropped = true;
    }
}

impl Drop for Call {
    fn drop(&mut self) {
        if self.table.process.is_current() {
            self.table.entries.lock().calls.remove(&self.key);
        }
    }
}

#[derive(Debug)]
pub(super) struct Table {
    process: Process,
    next_key: AtomicU64,
    pub(super) entries: Mutex<Entries>,
}

#[derive(Debug, Default)]
pub(super) struct Entries {
    /// The calls, in the order of their starts.
    pub(super) calls: BTreeMap<u64, Weak<Call>>,
    /// `true` while the task of `own_waits.rs` runs.
    pub(super) has_task: bool,
    /// The places whose waits have been warned of.
    pub(super) warned: BTreeSet<String>,
}

impl Default for Table {
    fn default() -> Table {
        Table { process: Process::current(), next_key: AtomicU64::new(0), entries: Mutex::default() }
    }
}

impl Table {
    /// Returns the table of this process. In a simulation it is always new, so that no warning is printed.
    pub(super) fn get() -> Arc<Table> {
        static TABLE: PerProcess<Table> = PerProcess::new();
        if cfg!(simulation) { Arc::default() } else { TABLE.get() }
    }

    pub(super) fn calls(&self) -> Vec<Arc<Call>> {
        self.entries.lock().calls.values().filter_map(Weak::upgrade).collect()
    }
}
