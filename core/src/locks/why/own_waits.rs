//! Warns of a call that has waited for a session timeout, if its own code holds the lock. It is no error, because that code may have
//! passed its guard on. One task looks at all calls now and then, so that no call needs a timer.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use super::calls::{Call, Table};
use crate::runtime::{Runtime, callback};
use crate::util::stderr;

const INTERVAL: Duration = Duration::from_secs(1);

/// The most places that are warned of, in case a program generates its code.
const MAX_WARNINGS: usize = 1024;

/// Starts the task, which ends once fewer than two calls are left.
pub(super) fn start(table: &Arc<Table>) {
    let (Ok(runtime), table) = (Runtime::get(), table.clone()) else { return };
    runtime.spawn(async move {
        loop {
            tokio::time::sleep(INTERVAL).await;
            examine(&table);
            let mut entries = table.entries.lock();
            entries.has_task = entries.calls.len() > 1;
            if !entries.has_task {
                return;
            }
        }
    });
}

fn examine(table: &Table) {
    let (waits, holders): (Vec<_>, Vec<_>) = table.calls().into_iter().partition(|call| call.is_waiting());
    let due: Vec<_> = waits.iter().filter(|wait| has_become_due(wait)).collect();
    if due.is_empty() {
        return;
    }
    let mut by_place = BTreeMap::<_, BTreeMap<_, Vec<&Call>>>::new();
    for holder in &holders {
        for place in places(holder) {
            let by_anchor = by_place.entry(place).or_default();
            holder.anchors_of_hold().into_iter().for_each(|it| by_anchor.entry(it).or_default().push(holder));
        }
    }
    for wait in due {
        for (place, path) in places(wait).iter().zip(&wait.wanted.paths) {
            let Some(by_anchor) = by_place.get(place) else { continue };
            let related = wait.anchors_of_wait().filter_map(|anchor| by_anchor.get(&anchor)).flatten();
            let own = related.filter(|holder| holder.link(wait).is_some() || holder.is_dropped());
            let own: BTreeMap<_, _> = own.map(|holder| (holder.key, holder)).collect();
            let (wanted, total) = wait.wanted.permits;
            if wanted + own.values().map(|holder| holder.wanted.permits.0).sum::<usize>() > total {
                own.values().next().inspect(|holder| warn(table, path.as_str(), wait, holder));
            }
        }
    }
}

/// Returns `true` once for a call that has waited long enough. In an outage, any call waits.
fn has_become_due(wait: &Call) -> bool {
    let is_due = wait.context.upgrade().is_some_and(|context| {
        wait.started.elapsed() >= context.options().session_timeout && context.connected_now().is_ok()
    });
    wait.wanted.warns && is_due && !std::mem::replace(&mut wait.state.lock().is_examined, true)
}

/// Returns the servers and the absolute path of each of a call's locks, by which two clients name the same lock.
fn places(call: &Call) -> Vec<(String, String)> {
    let Some(context) = call.context.upgrade() else { return Vec::new() };
    let servers = context.options().hosts.to_string();
    call.wanted.paths.iter().map(|path| (servers.clone(), context.absolute(path.as_str()))).collect()
}

fn warn(table: &Table, path: &str, wait: &Call, holder: &Call) {
    let [waits_at, held_at] = [wait, holder].map(Call::site);
    let mut entries = table.entries.lock();
    let key = if waits_at.is_empty() { path.to_owned() } else { waits_at.clone() };
    if entries.warned.len() >= MAX_WARNINGS || !entries.warned.insert(key) {
        return;
    }
    drop(entries);
    let [waits_at, held_at] =
        [waits_at, held_at].map(|site| if site.is_empty() { site } else { format!(" at {site}") });
    let message = format!(
        "the call{waits_at} is still waiting for a lock that its own code has acquired{held_at}; \
         if that code waits for this call, release its guard first"
    );
    tracing::warn!(node = path, "{message}");
    let path = path.to_owned();
    callback::dispatch(move || stderr::print(&path, &message));
}
