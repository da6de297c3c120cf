//! Options for acquiring a lock.

use std::ffi::c_void;

use zkcoord_core::{AcquireOptions, Error, Guard, Op, Subscription};

use crate::error::zkcoord_error;
use crate::exported::exported;
use crate::number::number;
use crate::op::zkcoord_destroy_fn;
use crate::pointer::{free, given, handle};
use crate::status::zkcoord_status;
use crate::subscription::{subscribe, zkcoord_subscription};
use crate::time::duration;

/// Options for zkcoord_mutex_acquire_with_options() and its like for the other locks. They may be used for any number of
/// calls. Must not be set by two threads at the same time, nor while they are in use.
#[derive(Clone, Default)]
pub struct zkcoord_acquire_options {
    core: AcquireOptions,
    only_if_free: bool,
}

/// Called with a position in a queue; 1 is the next in line.
pub type zkcoord_position_fn = Option<unsafe extern "C" fn(position: i64, user_data: *mut c_void)>;

/// Returns new options with the default values; free them with zkcoord_acquire_options_free().
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_acquire_options_new() -> *mut zkcoord_acquire_options {
    handle(zkcoord_acquire_options::default())
}

exported! {
    /// Sets how many callers may wait for the lock already. With more of them, the call fails with ZKCOORD_STATUS_TIMEOUT at
    /// once and leaves the queue. Holders do not count: with 0 the call waits only as the next in line. Default: any
    /// number. Of several locks, the queue of each must be short enough.
    ///
    /// Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `max` is negative.
    fn zkcoord_acquire_options_set_max_waiters(options: Option<&mut zkcoord_acquire_options>, max: i64) {
        let options = given("options", options)?;
        options.core = std::mem::take(&mut options.core).max_waiters(number::<usize>("max_waiters", max)?);
    }
}

exported! {
    /// Sets after how many milliseconds the lock is given up although it was not released, as by
    /// zkcoord_guard_max_hold(). The time starts when the lock is acquired. Default: never.
    ///
    /// Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `limit_ms` is negative. The functions that acquire refuse 0.
    fn zkcoord_acquire_options_set_max_hold(options: Option<&mut zkcoord_acquire_options>, limit_ms: i64) {
        let options = given("options", options)?;
        options.core = std::mem::take(&mut options.core).max_hold(duration("max_hold", limit_ms)?);
    }
}

exported! {
    /// Sets whether the call fails with ZKCOORD_STATUS_TIMEOUT at once if the lock is taken, as it does with a timeout of 0.
    /// `timeout_ms` then limits only the wait for the server's answer; if it is negative or 0, to a quarter of the session
    /// timeout. Default: false. zkcoord_election_campaign() refuses this option.
    fn zkcoord_acquire_options_set_only_if_free(options: Option<&mut zkcoord_acquire_options>, only_if_free: bool) {
        given("options", options)?.only_if_free = only_if_free;
    }
}

/// Sets a callback for the position in the queue, and returns a new subscription; see "Callbacks" above. `fn` is called when
/// the call has to wait, and again when it learns of another position. It does not poll: a call that has many before it does
/// not learn of each step. `fn` may still be called when the lock is acquired.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn zkcoord_acquire_options_subscribe_queued(
    options: Option<&mut zkcoord_acquire_options>,
    r#fn: zkcoord_position_fn,
    user_data: *mut c_void,
    destroy: zkcoord_destroy_fn,
    subscription: *mut *mut zkcoord_subscription,
    err: *mut *mut zkcoord_error,
) -> zkcoord_status {
    subscribe(r#fn, user_data, destroy, subscription, err, |function, listener| {
        let options = given("options", options)?;
        let (subscription, callback) = Subscription::wrap(move |position: usize| {
            // SAFETY: the caller passed both, to be called like this on the callback thread.
            unsafe { function(position.try_into().unwrap_or(i64::MAX), listener.user_data()) };
        });
        options.core = std::mem::take(&mut options.core).on_queued(callback);
        Ok(subscription)
    })
}

/// Returns a new copy of the options, or NULL for NULL; free it with zkcoord_acquire_options_free().
/// The copy shares their callbacks.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_acquire_options_clone(
    options: Option<&zkcoord_acquire_options>,
) -> *mut zkcoord_acquire_options {
    options.cloned().map_or(std::ptr::null_mut(), handle)
}

/// Takes ownership of the options and frees them. NULL is allowed. Calls that were started with them are not affected.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_acquire_options_free(options: Option<Box<zkcoord_acquire_options>>) {
    free(options);
}

impl zkcoord_acquire_options {
    /// Returns the operation that these options choose, with them applied. NULL means the defaults.
    pub(crate) fn start(
        options: Option<&Self>,
        acquire: impl FnOnce() -> Op<Guard>,
        try_acquire: impl FnOnce() -> Op<Option<Guard>>,
    ) -> Op<Guard> {
        match options {
            Some(Self { core, only_if_free: true }) => try_acquire().or_timeout().options(core.clone()),
            Some(Self { core, .. }) => acquire().options(core.clone()),
            None => acquire(),
        }
    }

    /// Returns a campaign with these options, or unchanged for NULL.
    pub(crate) fn apply_to_campaign(options: Option<&Self>, campaign: Op<Guard>) -> Result<Op<Guard>, Error> {
        match options {
            Some(Self { only_if_free: true, .. }) => Err(Error::invalid_argument(
                "only_if_free",
                true,
                "must be false for a campaign; use a timeout of 0",
            )),
            Some(Self { core, .. }) => Ok(campaign.options(core.clone())),
            None => Ok(campaign),
        }
    }
}
