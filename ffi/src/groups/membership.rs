//! A member that this client has in a group.

use std::ffi::{CString, c_char, c_void};

use zkcoord_core::Membership;

use crate::error::zkcoord_error;
use crate::exported::exported;
use crate::into_c::IntoC;
use crate::op::{zkcoord_destroy_fn, zkcoord_done_fn};
use crate::panic::run_infallible;
use crate::pointer::{free, given, handle};
use crate::status::zkcoord_status;
use crate::subscription::{subscribe, zkcoord_subscription};
use crate::text::{owned, slice};
use crate::time::timed;

/// A member that this client has in a group. If the session expires, or somebody deletes the member's node, it joins again by
/// itself: with its latest data, as the last in the order, and as soon as its name is free.
///
/// A membership excludes nobody from any work. A process that was paused can be out before it learns of it, so work that only
/// one may do needs a lock.
pub struct zkcoord_membership {
    membership: Membership,
    name: CString,
}

/// Called when zkcoord_group_join_async() has completed. The callee owns the membership, which is NULL after a failure.
pub type zkcoord_membership_fn = Option<
    unsafe extern "C" fn(
        status: zkcoord_status,
        membership: *mut zkcoord_membership,
        error: *const zkcoord_error,
        user_data: *mut c_void,
    ),
>;

/// Called with whether a member is in its group.
pub type zkcoord_joined_fn = Option<unsafe extern "C" fn(is_joined: bool, user_data: *mut c_void)>;

/// Returns the name of the member, which is valid until the membership is freed; NULL for NULL.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_membership_name(membership: Option<&zkcoord_membership>) -> *const c_char {
    membership.map_or(std::ptr::null(), |own| own.name.as_ptr())
}

/// Returns whether the member is in the group, as far as this client knows. False while there is no connection, while the
/// member is out, after it has left, for NULL, and in a child of fork(). Sends no request.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_membership_is_joined(membership: Option<&zkcoord_membership>) -> bool {
    run_infallible(false, || membership.is_some_and(|own| own.membership.is_joined()))
}

/// Returns how often the member was out of the group and has joined again; 0 for NULL. A lost connection that the session
/// survives does not count. Sends no request.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_membership_rejoins(membership: Option<&zkcoord_membership>) -> u64 {
    run_infallible(0, || membership.map_or(0, |own| own.membership.rejoins()))
}

/// Calls `fn` with the result of zkcoord_membership_is_joined(), soon, and then at each change of it, until the subscription is
/// freed or the member has left. No change is skipped.
///
/// Returns a new subscription in `*subscription`, which may be NULL; free it with zkcoord_subscription_free(). See "Callbacks"
/// above for `destroy`.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn zkcoord_membership_on_change(
    membership: Option<&zkcoord_membership>,
    r#fn: zkcoord_joined_fn,
    user_data: *mut c_void,
    destroy: zkcoord_destroy_fn,
    subscription: *mut *mut zkcoord_subscription,
    err: *mut *mut zkcoord_error,
) -> zkcoord_status {
    subscribe(r#fn, user_data, destroy, subscription, err, |function, listener| {
        given("membership", membership)?.membership.on_change(move |is_joined| {
            // SAFETY: the caller passed both, to be called like this on the callback thread.
            unsafe { function(is_joined, listener.user_data()) };
        })
    })
}

exported! {
    /// Replaces the member's data by `len` bytes, at most 1,000,000, and blocks until the server has stored them. Borrows
    /// `data` for the call. The member keeps its place in the order. While it is out, this waits until it has joined again.
    ///
    /// Fails with ZKCOORD_STATUS_TIMEOUT if they are not stored in time; the update goes on in the background. Fails with
    /// ZKCOORD_STATUS_NOT_AUTHORIZED or ZKCOORD_STATUS_QUOTA if the server refuses, and the member keeps its data. Fails with
    /// ZKCOORD_STATUS_CLOSED after the member has left.
    fn zkcoord_membership_update(
        membership: Option<&zkcoord_membership>,
        data: *const u8,
        len: usize,
        timeout_ms: i64
    ) {
        let membership = &given("membership", membership)?.membership;
        // SAFETY: borrowed for the call.
        timed(membership.update(unsafe { slice("data", data, len) }?), timeout_ms)
    }
    async fn zkcoord_membership_update_async(done: zkcoord_done_fn);
}

exported! {
    /// Leaves the group, and blocks until the server has confirmed it. May be called again. The membership must still be freed.
    ///
    /// Fails with ZKCOORD_STATUS_TIMEOUT if the server does not confirm it in time; the member leaves in the background.
    fn zkcoord_membership_leave(membership: Option<&zkcoord_membership>, timeout_ms: i64) {
        timed(given("membership", membership)?.membership.leave(), timeout_ms)
    }
    async fn zkcoord_membership_leave_async(done: zkcoord_done_fn);
}

/// Takes ownership of the membership and frees it. The member leaves the group in the background. NULL is allowed.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_membership_free(membership: Option<Box<zkcoord_membership>>) {
    free(membership);
}

impl IntoC for Membership {
    type C = *mut zkcoord_membership;

    fn into_c(self) -> *mut zkcoord_membership {
        handle(zkcoord_membership { name: owned(self.name()), membership: self })
    }
}
