//! Watching a value.

use std::ffi::c_void;

use zkcoord_core::ValueWatch;

use super::stored::{zkcoord_stored, zkcoord_stored_fn};
use super::value::zkcoord_value;
use crate::error::zkcoord_error;
use crate::exported::exported;
use crate::op::{call_done, zkcoord_destroy_fn};
use crate::pointer::{free, given, handle};
use crate::status::zkcoord_status;
use crate::subscription::{subscribe, zkcoord_subscription};
use crate::time::timed;

/// Calls `fn` with the current content of the value, soon, and then with each new one, until the subscription is freed.
/// `fn` owns what it gets. A failure, such as ZKCOORD_STATUS_CLOSED, ends the calls. Otherwise as
/// zkcoord_counter_on_change().
#[unsafe(no_mangle)]
pub unsafe extern "C" fn zkcoord_value_on_change(
    value: Option<&zkcoord_value>,
    r#fn: zkcoord_stored_fn,
    user_data: *mut c_void,
    destroy: zkcoord_destroy_fn,
    subscription: *mut *mut zkcoord_subscription,
    err: *mut *mut zkcoord_error,
) -> zkcoord_status {
    subscribe(r#fn, user_data, destroy, subscription, err, |function, listener| {
        let value = &given("value", value)?.0;
        value.on_change(move |stored| call_done(function, stored, listener.user_data()))
    })
}

/// A watch that returns the contents of a value, one after another. It has at most one watch on the server.
pub struct zkcoord_value_watch(ValueWatch);

exported! {
    /// Creates a watch on the value, which it borrows for the call. Sends no request. Returns a new watch; free it with
    /// zkcoord_value_watch_free().
    fn zkcoord_value_watch_new(value: Option<&zkcoord_value>) -> *mut zkcoord_value_watch {
        let value = &given("value", value)?.0;
        value.path()?; // fails in a child of fork()
        handle(zkcoord_value_watch(value.watch()))
    }
}

exported! {
    /// Blocks until the bytes or the version differ from those of the previous call, and returns them as
    /// zkcoord_value_get() does. The first call returns at once. If contents change faster than they are requested, some are
    /// skipped, but never the latest one. Lost connections and the expiry of the session do not end the wait.
    ///
    /// Fails with ZKCOORD_STATUS_TIMEOUT if there was no change in time; the next call continues.
    fn zkcoord_value_watch_next(watch: Option<&zkcoord_value_watch>, timeout_ms: i64) -> *mut zkcoord_stored {
        timed(given("watch", watch)?.0.next(), timeout_ms)
    }
    /// `done` receives the content.
    async fn zkcoord_value_watch_next_async(done: zkcoord_stored_fn);
}

/// Takes ownership of the watch and frees it. NULL is allowed. The value is not affected.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_value_watch_free(watch: Option<Box<zkcoord_value_watch>>) {
    free(watch);
}
