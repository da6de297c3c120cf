//! A caller's turn to load a key.

use std::any::Any;
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;

use super::held_turn::{HeldTurn, Verdict};
use crate::error::{Error, ErrorCode, Result};
use crate::op::deadline::ZERO_TIMEOUT_WAIT;
use crate::op::{Answer, Deadline, Op, spawned};
use crate::runtime::ProcessBound;
use crate::util::debug::debug_fields;
use crate::util::time::Instant;

/// The longest time that [`report`](LoadTurn::report) waits for the server, and so delays returning a loaded value.
const REPORT_LIMIT: Duration = Duration::from_secs(1);

/// A caller's turn to load a key: no other caller loads it meanwhile, unless the key has just been found. Returned by
/// [`MissGuard::begin`](crate::MissGuard::begin).
///
/// The turn ends with a verdict, once: [`report`](LoadTurn::report), [`found`](LoadTurn::found) or
/// [`missed`](LoadTurn::missed). Dropping it releases the turn without a verdict, in the background and from any thread: do so if
/// the load failed. Threads may share a turn.
///
/// # Examples
/// ```no_run
/// # async fn query(_: &str) -> Result<Option<String>, Box<dyn std::error::Error>> { Ok(None) }
/// # async fn example(turn: zkcoord::LoadTurn) -> Result<Option<String>, Box<dyn std::error::Error>> {
/// let user = query("user-42").await?; // an error drops the turn: the next caller loads the key
/// turn.report(user.is_some()).await?;
/// Ok(user)
/// # }
/// ```
#[must_use = "dropping a turn releases it without a verdict"]
pub struct LoadTurn {
    /// Wrapped in `ProcessBound`, so that a child of fork() never locks the mutex inside. A thread that does not exist in the
    /// child could be holding it.
    turn: ProcessBound<Turn>,
}

debug_fields!(LoadTurn, is_held = Self::is_held);

#[derive(Debug)]
struct Turn {
    held: Arc<Held>,
    /// The task that lets other callers load the key if this load takes too long. Dropping this cancels it.
    _limit: Answer<()>,
}

/// `None` once the turn has ended.
type Held = Mutex<Option<Box<HeldTurn>>>;

/// Whether the call fails, or only logs a warning, if the servers do not confirm the result of a load.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum OnUnconfirmed {
    Fails,
    IsLogged,
}

impl LoadTurn {
    /// Creates a turn that lets other callers load the key after `limit`.
    pub(super) fn new(held: HeldTurn, limit: Duration) -> LoadTurn {
        let runtime = held.key.context.runtime().clone();
        let held = Arc::new(Mutex::new(Some(Box::new(held))));
        let _limit = spawned(&runtime, release_locks_after(limit, Arc::downgrade(&held)));
        LoadTurn { turn: ProcessBound::new(Turn { held, _limit }) }
    }

    /// Returns whether the turn has neither ended nor been lost. Costs no round trip.
    ///
    /// A turn is lost like a lock: if no server confirms the session for too long, or if the session ends; and if the load takes
    /// longer than the guard's [`load_timeout`](crate::MissGuard::load_timeout). Its miss then does not count.
    ///
    /// # Examples
    /// ```no_run
    /// # fn next_page() -> Option<Vec<u8>> { None }
    /// # fn example(turn: zkcoord::LoadTurn) {
    /// // A long load stops early if another caller may be loading the key as well.
    /// while turn.is_held()
    ///     && let Some(page) = next_page()
    /// {
    ///     println!("{} bytes", page.len());
    /// }
    /// # }
    /// ```
    pub fn is_held(&self) -> bool {
        self.turn.get().is_ok_and(|turn| turn.held.lock().as_ref().is_some_and(|held| held.is_held()))
    }

    /// Passes the loaded value to the callers of this client that wait for the key with
    /// [`begin_shared`](crate::MissGuard::begin_shared), if their lookup began before this turn. To be called before
    /// the verdict; without effect after it.
    ///
    /// # Examples
    /// ```no_run
    /// # use std::sync::Arc;
    /// # async fn example(turn: zkcoord::LoadTurn, user: String) -> zkcoord::Result<()> {
    /// turn.share(Arc::new(user));
    /// turn.report(true).await?;
    /// # Ok(()) }
    /// ```
    pub fn share(&self, value: Arc<dyn Any + Send + Sync>) {
        if let Ok(turn) = self.turn.get()
            && let Some(held) = &*turn.held.lock()
        {
            held.share(value);
        }
    }

    /// Reports whether the load found the key, for a caller that returns the loaded value whatever happens to the report: does
    /// what [`found`](LoadTurn::found) or [`missed`](LoadTurn::missed) does, but waits for the servers for one second at most,
    /// and only logs it if they refuse.
    ///
    /// If no server can be reached, the report goes on in the background: a miss for as long as the session lasts, a key that was
    /// found until the client is closed. Meanwhile such a key may be answered absent by its earlier misses.
    ///
    /// # Errors
    /// `INVALID_ARGUMENT` if the turn has already ended; `FORKED`.
    ///
    /// # Cancel safety
    /// As for [`found`](LoadTurn::found).
    ///
    /// # Examples
    /// ```no_run
    /// # async fn query(_: &str) -> Option<String> { None }
    /// # async fn example(turn: zkcoord::LoadTurn) -> zkcoord::Result<Option<String>> {
    /// let user = query("user-42").await;
    /// turn.report(user.is_some()).await?;
    /// Ok(user)
    /// # }
    /// ```
    pub fn report(&self, found: bool) -> Op<()> {
        self.conclude(if found { Verdict::Found } else { Verdict::Missed }, OnUnconfirmed::IsLogged)
    }

    /// Reports that the load found the key: forgets its misses, and releases the turn. One round trip, or none if there was
    /// nothing to forget.
    ///
    /// After this returns, no client answers the key absent for misses before it.
    ///
    /// # Errors
    /// `INDETERMINATE` if the operation's timeout passes first (with 0: a quarter of a second); the report then goes on in the
    /// background; `INVALID_ARGUMENT` if the turn has already ended; `NOT_AUTHORIZED`, `QUOTA`, `CLOSED`, `FORKED`. None of these
    /// errors affects the loaded value.
    ///
    /// # Cancel safety
    /// A report that was started goes on in the background. An operation that is dropped before it starts reports nothing,
    /// and releases the turn.
    ///
    /// # Examples
    /// ```no_run
    /// # use std::time::Duration;
    /// # async fn example(turn: zkcoord::LoadTurn) -> zkcoord::Result<()> {
    /// turn.found().timeout(Duration::from_secs(5)).await?;
    /// # Ok(()) }
    /// ```
    pub fn found(&self) -> Op<()> {
        self.conclude(Verdict::Found, OnUnconfirmed::Fails)
    }

    /// Reports that the load did not find the key: records a miss, answers all callers that wait for it, and releases the turn.
    /// One round trip.
    ///
    /// The miss counts only if the turn was held until it was recorded, and the key was not
    /// [forgotten](crate::MissGuard::forget) meanwhile.
    ///
    /// # Errors
    /// As for [`found`](LoadTurn::found).
    ///
    /// # Cancel safety
    /// As for [`found`](LoadTurn::found).
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(users: zkcoord::MissGuard) -> zkcoord::Result<()> {
    /// if let zkcoord::Lookup::Load(turn) = users.begin("user-42").await? {
    ///     turn.missed().await?; // all callers that wait for the key get `Absent`
    /// }
    /// # Ok(()) }
    /// ```
    pub fn missed(&self) -> Op<()> {
        self.conclude(Verdict::Missed, OnUnconfirmed::Fails)
    }

    /// Ends the turn without a verdict, as dropping it does. Without effect if it has already ended.
    ///
    /// # Examples
    /// ```no_run
    /// # fn example(turn: zkcoord::LoadTurn) {
    /// turn.abandon(); // the next caller loads the key
    /// assert!(!turn.is_held());
    /// # }
    /// ```
    pub fn abandon(&self) {
        // Move the turn into a variable, so that it is dropped only after the mutex is unlocked.
        let _held = self.turn.get().ok().and_then(|turn| turn.held.lock().take());
    }

    /// Ends the turn and records the load's result. The write runs in a separate task, so that cancelling the call cannot release
    /// the key's lock before the write is known to be applied.
    fn conclude(&self, verdict: Verdict, unconfirmed: OnUnconfirmed) -> Op<()> {
        Op::attempt(|| {
            let held = self.turn.get()?.held.lock().take().ok_or_else(|| {
                let message = "turn: its verdict has already been given; begin a new turn";
                Error::new(ErrorCode::InvalidArgument, message)
            })?;
            let runtime = held.key.context.runtime().clone();
            let held = ProcessBound::new(held);
            Ok(Op::new(&runtime, move |deadline| async move {
                let held = held.into_inner().ok_or_else(Error::forked)?;
                let path = held.key.path().to_owned();
                match (held.conclude(verdict, unconfirmed.wait_until(deadline)).await, unconfirmed) {
                    (Err(error), OnUnconfirmed::IsLogged) => {
                        tracing::warn!(node = path, ?verdict, %error, "could not report the result of a load");
                        Ok(())
                    }
                    (outcome, _) => outcome,
                }
            }))
        })
    }
}

impl OnUnconfirmed {
    /// Returns how long a call with this deadline waits for the servers to confirm.
    fn wait_until(self, deadline: Deadline) -> Deadline {
        let limit = Instant::now() + REPORT_LIMIT;
        match (self, deadline.with_timeout_if_once(ZERO_TIMEOUT_WAIT)) {
            (OnUnconfirmed::IsLogged, Deadline::At(at)) => Deadline::At(at.min(limit)),
            (OnUnconfirmed::IsLogged, _) => Deadline::At(limit),
            (OnUnconfirmed::Fails, deadline) => deadline,
        }
    }
}

/// After `limit`, releases the turn's locks so that the next caller can load the key. The slow caller can still conclude its
/// turn.
async fn release_locks_after(limit: Duration, held: Weak<Held>) -> Result<()> {
    tokio::time::sleep(limit).await;
    let Some(held) = held.upgrade() else { return Ok(()) };
    let Some((release, local_lock)) = held.lock().as_mut().map(|held| held.release_locks()) else {
        return Ok(());
    };
    tracing::warn!(?limit, "a load takes too long; other callers may load the key");
    if let Some(release) = release {
        release.await?;
    }
    drop(local_lock);
    Ok(())
}
