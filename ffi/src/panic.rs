//! Panics, which must not unwind into C, and cancelled threads, which must not unwind out of Rust.

use std::any::Any;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::thread;

use zkcoord_core::{Error, ErrorCode};

use crate::owner::as_current_task;

/// Runs the body of an exported function that cannot fail. Returns `fallback` if it panics.
pub(crate) fn run_infallible<T>(fallback: T, body: impl FnOnce() -> T) -> T {
    uninterrupted(body).unwrap_or(fallback)
}

/// Runs the body of an exported function, and catches its panic. If another thread cancels this one meanwhile, it ends after the body.
pub(crate) fn uninterrupted<T>(body: impl FnOnce() -> T) -> thread::Result<T> {
    let _not_cancelled = cancellation::Disabled::new();
    catch_unwind(AssertUnwindSafe(|| as_current_task(body)))
}

/// `pthread_cancel()` unwinds a thread as soon as it waits for the system. Rust code ends the process if that happens in it.
///
/// cbindgen:ignore
#[cfg(all(unix, not(target_os = "android")))]
mod cancellation {
    use std::ffi::c_int;

    /// `PTHREAD_CANCEL_DISABLE`
    const DISABLE: c_int = if cfg!(target_vendor = "apple") { 0 } else { 1 };

    unsafe extern "C" {
        fn pthread_setcancelstate(state: c_int, previous: *mut c_int) -> c_int;
    }

    /// Disables the cancellation of the current thread until it is dropped.
    pub(super) struct Disabled {
        previous: c_int,
    }

    impl Disabled {
        pub(super) fn new() -> Disabled {
            let mut previous = DISABLE;
            // SAFETY: the state is a valid one, and `previous` outlives the call.
            unsafe { pthread_setcancelstate(DISABLE, &raw mut previous) };
            Disabled { previous }
        }
    }

    impl Drop for Disabled {
        fn drop(&mut self) {
            // SAFETY: the state is the one that the system returned. NULL is allowed.
            unsafe { pthread_setcancelstate(self.previous, std::ptr::null_mut()) };
        }
    }
}

/// Other systems do not cancel threads.
#[cfg(not(all(unix, not(target_os = "android"))))]
mod cancellation {
    pub(super) struct Disabled;

    impl Disabled {
        pub(super) fn new() -> Disabled {
            Disabled
        }
    }
}

/// Converts the payload of a panic into an `INTERNAL` error.
pub(crate) fn internal_error(panic: &(dyn Any + Send)) -> Error {
    let message = panic.downcast_ref::<&str>().copied();
    let message = message.or_else(|| panic.downcast_ref::<String>().map(String::as_str));
    Error::new(ErrorCode::Internal, format!("panic: {}", message.unwrap_or("without a message")))
}
