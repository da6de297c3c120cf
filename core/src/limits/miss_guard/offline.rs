//! Lookups while no server can be reached, for guards whose `on_unreachable` is `Allow` or `Deny`.
//!
//! The tasks of this process still wait for each other, and share its value or its miss. Nothing is recorded, and other
//! processes may load the key at the same time.

use std::future::{Future, ready};

use super::held_turn::{HeldTurn, Load, Standing};
use super::key::{Key, LastRead, NodeVersion};
use super::local_lookups::LocalAnswer;
use super::options::{AbsenceRules, LoadOptions};
use super::record::Record;
use super::turn::LoadTurn;
use super::{MissGuardState, SharedLookup};
use crate::error::{Error, ErrorCode, Result};
use crate::limits::on_unreachable::{OnUnreachable, note_degraded, unreachable};
use crate::metrics::Instruments;
use crate::op::Deadline;
use crate::path::directory_of;
use crate::util::time::Instant;

/// Returns the result of `search`. If no server can be reached, returns the fallback that `on_unreachable` selects.
pub(super) async fn search_or_fall_back(
    key: Key,
    rules: AbsenceRules,
    options: LoadOptions,
    began: Instant,
    deadline: Deadline,
    instruments: &Instruments,
    search: impl Future<Output = Result<SharedLookup>>,
) -> Result<SharedLookup> {
    let context = key.context.clone();
    let no_server = || Err(Error::new(ErrorCode::ConnectionLost, "no server can be reached"));
    let outcome = tokio::select! {
        biased;
        // Don't start the search on a late link, because its requests would only add to the server's load.
        () = ready(()), if context.supervisor().has_late_link() => no_server(),
        outcome = search => outcome,
        () = unreachable(&context) => no_server(),
    };
    let is_unreachable = |error: &Error| match error.code() {
        ErrorCode::ConnectionLost => true,
        ErrorCode::Timeout => context.connected_now().is_err(),
        _ => false,
    };
    match (outcome, options.on_unreachable) {
        (Err(error), choice) if choice != OnUnreachable::Raise && is_unreachable(&error) => {
            context.check_open()?;
            note_degraded(instruments, directory_of(key.node.as_str()), choice == OnUnreachable::Allow);
            match choice {
                OnUnreachable::Deny => Ok(SharedLookup::Absent),
                _ => begin_offline(key, rules, options, began, deadline).await,
            }
        }
        (outcome, _) => outcome,
    }
}

/// Looks up the key without a server. Waits for any other task of this client that is loading the key, and returns that task's
/// result. If there is none, returns a turn to load that excludes only local tasks.
async fn begin_offline(
    key: Key,
    rules: AbsenceRules,
    options: LoadOptions,
    began: Instant,
    deadline: Deadline,
) -> Result<SharedLookup> {
    let version = Some(NodeVersion::UNREACHABLE);
    let since = LastRead { requested_at: Instant::now(), version, record: Record::default() };
    let lookups = &key.context.shared::<MissGuardState>().local_lookups;
    let local = lookups.register(&key.node, &options.within)?;
    // With a timeout of 0, don't wait for other tasks. A caller that does not get the lock in time loads without it.
    let answer = match deadline.is_once() {
        true => local.try_lock().map(LocalAnswer::Lock),
        false => deadline.run(local.lock(began, &since, options.accepts_shared)).await,
    };
    let local_lock = match answer {
        Some(LocalAnswer::Missed) => return Ok(SharedLookup::Absent),
        Some(LocalAnswer::Loaded(value)) => return Ok(SharedLookup::Loaded(value)),
        Some(LocalAnswer::Lock(lock)) => Some(lock),
        Some(LocalAnswer::Found) | None => None,
    };
    let (standing, load) = (Standing::Offline, Load::unrecorded());
    let held = HeldTurn { standing, local_lock, local, key, rules, load, shares: options.share };
    Ok(SharedLookup::Load(LoadTurn::new(held, options.timeout)))
}
