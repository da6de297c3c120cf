//! A caller's turn to load a key.

use std::any::Any;
use std::ffi::c_void;
use std::sync::Arc;

use zkcoord_core::{Error, ErrorCode, LoadTurn, Op, callback};

use crate::callback::UserData;
use crate::error::zkcoord_error;
use crate::exported::exported;
use crate::op::{zkcoord_destroy_fn, zkcoord_done_fn};
use crate::panic::run_infallible;
use crate::pointer::{free, given, given_mut, null};
use crate::status::zkcoord_status;
use crate::time::timed;

/// The caller's turn to load a key; no other caller loads it meanwhile, unless the key has just been found. It ends
/// with a verdict, which the caller gives with
/// zkcoord_load_turn_report(), zkcoord_load_turn_found() or zkcoord_load_turn_missed(). If the load failed, the
/// caller frees the turn without a verdict. Any thread may use a turn at any time until it is freed.
///
/// It can be lost like a lock, if no server has confirmed the session for too long. Its miss does not count then. The
/// value that the caller has loaded is good in any case: return it even if the verdict fails.
pub struct zkcoord_load_turn(Turn);

enum Turn {
    Load(LoadTurn),
    /// The turn is over: another caller has shared this value.
    Loaded(Arc<UserData>),
}

/// Called when zkcoord_miss_guard_begin_async() has completed. The callee owns the turn, which is NULL after a failure
/// and if the key is absent.
pub type zkcoord_load_turn_fn = Option<
    unsafe extern "C" fn(
        status: zkcoord_status,
        turn: *mut zkcoord_load_turn,
        error: *const zkcoord_error,
        user_data: *mut c_void,
    ),
>;

/// Returns whether the turn has neither ended nor been lost, as by the load timeout or with its session; false
/// for NULL and in a child of fork(). Sends no request.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_load_turn_is_held(turn: Option<&zkcoord_load_turn>) -> bool {
    run_infallible(false, || turn.and_then(|turn| turn.load().ok()).is_some_and(LoadTurn::is_held))
}

exported! {
    /// Passes the value that the caller has loaded to the callers of the same client that wait for the key with
    /// zkcoord_miss_guard_begin_shared(). To be called before the verdict. Sends no request.
    ///
    /// Takes ownership of `value`, which must not be NULL: `destroy` is called with it exactly once, on a thread of
    /// callbacks, when no turn returns it any more; see "Callbacks" above. Any number of threads may read the value until
    /// then. Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if the turn was returned with a value itself.
    fn zkcoord_load_turn_share(
        turn: Option<&zkcoord_load_turn>,
        value: *mut c_void,
        destroy: zkcoord_destroy_fn
    ) {
        let value = UserData::new(value, destroy);
        let turn = given("turn", turn)?.load()?;
        if value.pointer().is_null() {
            return Err(null("value"));
        }
        turn.share(Arc::new(value));
    }
}

/// Returns the value that another caller has shared, or NULL if the caller of zkcoord_miss_guard_begin_shared() must load the
/// key itself, and for NULL. The value is valid until the turn is freed. Sends no request.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_load_turn_value(turn: Option<&zkcoord_load_turn>) -> *mut c_void {
    run_infallible(std::ptr::null_mut(), || match turn {
        Some(zkcoord_load_turn(Turn::Loaded(value))) => value.pointer(),
        _ => std::ptr::null_mut(),
    })
}

// The blocking functions below check first that they may block: once `end` has taken the turn, it is over.

exported! {
    /// Reports whether the load found the key, for a caller that returns the value whatever happens to the report. Does
    /// what zkcoord_load_turn_found() or zkcoord_load_turn_missed() does, but blocks for no longer than `timeout_ms` or
    /// one second, whichever is shorter, and returns ZKCOORD_STATUS_OK even if the servers do not answer, which leaves
    /// the report to the background, or refuse, which is logged.
    ///
    /// The turn is over then, and must still be freed. Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if it was over
    /// before. ZKCOORD_STATUS_WOULD_DEADLOCK leaves the turn unchanged.
    fn zkcoord_load_turn_report(turn: *mut zkcoord_load_turn, found: bool, timeout_ms: i64) {
        callback::check_may_wait()?;
        end(turn, |turn| turn.report(found), timeout_ms)?.wait()?;
    }
}

exported! {
    /// The asynchronous form of zkcoord_load_turn_report(). The turn is over when this returns ZKCOORD_STATUS_OK.
    async fn zkcoord_load_turn_report_async(
        done: zkcoord_done_fn,
        turn: *mut zkcoord_load_turn,
        found: bool,
        timeout_ms: i64
    ) {
        end(turn, |turn| turn.report(found), timeout_ms)?
    }
}

exported! {
    /// Reports that the load found the key: forgets its misses and passes the turn on. Blocks until the server has
    /// answered. Takes one round trip, or none if there is nothing to forget. After ZKCOORD_STATUS_OK, no caller will
    /// get the answer that the key is absent because of earlier misses.
    ///
    /// The turn is over then, even after a failure, and must still be freed. Fails with ZKCOORD_STATUS_INVALID_ARGUMENT
    /// if it was over before. Fails with ZKCOORD_STATUS_INDETERMINATE if `timeout_ms` expires first; the operation
    /// continues in the background. After ZKCOORD_STATUS_FORKED no verdict is given, and
    /// ZKCOORD_STATUS_WOULD_DEADLOCK leaves the turn unchanged. Fails with ZKCOORD_STATUS_NOT_AUTHORIZED or
    /// ZKCOORD_STATUS_QUOTA if the server refuses. The loaded value is good after each of them.
    fn zkcoord_load_turn_found(turn: *mut zkcoord_load_turn, timeout_ms: i64) {
        callback::check_may_wait()?;
        end(turn, LoadTurn::found, timeout_ms)?.wait()?;
    }
}

exported! {
    /// The asynchronous form of zkcoord_load_turn_found(). The turn is over when this returns ZKCOORD_STATUS_OK.
    async fn zkcoord_load_turn_found_async(done: zkcoord_done_fn, turn: *mut zkcoord_load_turn, timeout_ms: i64) {
        end(turn, LoadTurn::found, timeout_ms)?
    }
}

exported! {
    /// Reports that the load did not find the key: records the miss, answers all callers that wait for the key, and
    /// passes the turn on. Blocks until the server has answered. Takes one round trip. The miss counts only if the turn
    /// was held until then and the key was not forgotten meanwhile; otherwise this does not fail either.
    ///
    /// Fails as zkcoord_load_turn_found() does.
    fn zkcoord_load_turn_missed(turn: *mut zkcoord_load_turn, timeout_ms: i64) {
        callback::check_may_wait()?;
        end(turn, LoadTurn::missed, timeout_ms)?.wait()?;
    }
}

exported! {
    /// The asynchronous form of zkcoord_load_turn_missed(). The turn is over when this returns ZKCOORD_STATUS_OK.
    async fn zkcoord_load_turn_missed_async(done: zkcoord_done_fn, turn: *mut zkcoord_load_turn, timeout_ms: i64) {
        end(turn, LoadTurn::missed, timeout_ms)?
    }
}

/// Takes ownership of the turn and frees it. NULL is allowed. Without a verdict, the turn is passed on in the
/// background, and the load counts neither way.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_load_turn_free(turn: Option<Box<zkcoord_load_turn>>) {
    free(turn);
}

impl From<LoadTurn> for zkcoord_load_turn {
    fn from(turn: LoadTurn) -> zkcoord_load_turn {
        zkcoord_load_turn(Turn::Load(turn))
    }
}

impl zkcoord_load_turn {
    /// Returns a turn that is over, with a value that was passed to zkcoord_load_turn_share().
    pub(super) fn of_value(value: Arc<dyn Any + Send + Sync>) -> zkcoord_load_turn {
        let value = value.downcast().unwrap_or_else(|_| Arc::new(UserData::new(std::ptr::null_mut(), None)));
        zkcoord_load_turn(Turn::Loaded(value))
    }

    fn load(&self) -> Result<&LoadTurn, Error> {
        match &self.0 {
            Turn::Load(turn) => Ok(turn),
            Turn::Loaded(_) => {
                let message = "turn: it is over, because another caller has loaded the key";
                Err(Error::new(ErrorCode::InvalidArgument, message))
            }
        }
    }
}

/// Ends the turn with a verdict. Fails at once if it is over.
fn end(
    turn: *mut zkcoord_load_turn,
    verdict: impl FnOnce(&LoadTurn) -> Op<()>,
    timeout_ms: i64,
) -> Result<Op<()>, Error> {
    // SAFETY: borrowed for the call.
    let turn = unsafe { given_mut("turn", turn) }?;
    timed(verdict(turn.load()?), timeout_ms).checked()
}
