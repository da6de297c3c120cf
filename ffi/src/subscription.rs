//! Callbacks that can be ended and waited for.

use std::ffi::c_void;
use std::sync::{Arc, Mutex};

use zkcoord_core::{Error, Subscription};

use crate::boundary::run;
use crate::callback::{Function, UserData};
use crate::error::zkcoord_error;
use crate::op::zkcoord_destroy_fn;
use crate::pointer::{free, given, handle};
use crate::status::zkcoord_status;
use crate::time::timeout;

/// The registration of a callback, until the subscription is freed or there is nothing more to report.
pub struct zkcoord_subscription {
    calls: Subscription,
}

/// Ends the calls, and blocks until a call in progress has returned. What `fn` uses may be freed then, except for a
/// `user_data` that has a `destroy`, which follows soon. The subscription must still be freed.
///
/// Returns ZKCOORD_STATUS_WOULD_DEADLOCK in `fn` itself, and ZKCOORD_STATUS_TIMEOUT if the call takes longer. No further
/// call begins in either case. Other callbacks may call this function.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_subscription_wait(
    subscription: Option<&zkcoord_subscription>,
    timeout_ms: i64,
) -> zkcoord_status {
    run(std::ptr::null_mut(), || given("subscription", subscription)?.calls.wait(timeout(timeout_ms)))
}

/// Takes ownership of the subscription, ends its calls and frees it. No call begins after this, and `user_data` is
/// destroyed. Does not wait for a call in progress, as zkcoord_subscription_wait() does. NULL is allowed. May be called
/// in the callback.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_subscription_free(subscription: Option<Box<zkcoord_subscription>>) {
    free(subscription);
}

/// The user data of a callback that has a subscription.
pub(crate) struct Listener {
    user_data: UserData,
    /// Locked until the caller has the subscription.
    registering: Arc<Mutex<()>>,
}

impl Listener {
    /// Returns the user data. Waits until the registration is over, because the callback may free its own subscription.
    pub(crate) fn user_data(&self) -> *mut c_void {
        drop(self.registering.lock());
        self.user_data.pointer()
    }

    /// Calls `function` once the registration is over, and destroys the user data.
    pub(crate) fn call(self, function: Function) {
        drop(self.registering.lock());
        self.user_data.call(function);
    }
}

/// Runs the body of an exported function that registers a callback with a subscription.
pub(crate) fn subscribe<F>(
    function: Option<F>,
    user_data: *mut c_void,
    destroy: zkcoord_destroy_fn,
    out: *mut *mut zkcoord_subscription,
    err: *mut *mut zkcoord_error,
    make: impl FnOnce(F, Listener) -> Result<Subscription, Error>,
) -> zkcoord_status {
    // Before anything can fail: from here on it is destroyed in any case.
    let user_data = UserData::new(user_data, destroy);
    if !out.is_null() {
        // SAFETY: the caller's pointer to a place for a subscription.
        unsafe { out.write(std::ptr::null_mut()) };
    }
    run(err, move || {
        let registering = Arc::new(Mutex::new(()));
        let _registering = registering.lock();
        let listener = Listener { user_data, registering: registering.clone() };
        let subscription = make(given("fn", function)?, listener)?;
        if out.is_null() {
            subscription.detach();
        } else {
            // SAFETY: as above.
            unsafe { out.write(handle(zkcoord_subscription { calls: subscription })) };
        }
        Ok(())
    })
}
