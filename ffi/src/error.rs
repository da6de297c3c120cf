//! The error object, which holds the details of a failure.

use std::ffi::{CString, c_char};
use std::ptr;

use zkcoord_core::{ArgumentKind, Error};

use crate::pointer::free;
use crate::status::zkcoord_status;
use crate::text::owned;
use crate::time::milliseconds;

/// The details of a failure. Functions that can fail return it through their last argument; free it with
/// zkcoord_error_free().
pub struct zkcoord_error {
    pub(crate) status: zkcoord_status,
    pub(crate) message: CString,
    argument: Option<Argument>,
    is_unreachable: bool,
    retry_after_ms: Option<i64>,
}

/// The argument that an error is about.
struct Argument {
    name: CString,
    value: CString,
    is_out_of_range: bool,
}

/// Returns the status that the failed call returned; ZKCOORD_STATUS_OK for NULL.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_error_status(error: Option<&zkcoord_error>) -> zkcoord_status {
    error.map_or(zkcoord_status::Ok, |error| error.status)
}

/// Returns a message for people that says what happened; "" for NULL. Valid until the error is freed.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_error_message(error: Option<&zkcoord_error>) -> *const c_char {
    error.map_or(c"".as_ptr(), |error| error.message.as_ptr())
}

/// Returns the name of the argument that was refused with ZKCOORD_STATUS_INVALID_ARGUMENT, for example "permits"; NULL if the
/// mistake is not in a single argument, and for other errors. Valid until the error is freed.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_error_argument(error: Option<&zkcoord_error>) -> *const c_char {
    argument(error).map_or(ptr::null(), |argument| argument.name.as_ptr())
}

/// Returns the value of the argument of zkcoord_error_argument() as a text, for example "0" or "50 ms"; NULL if there is none.
/// Valid until the error is freed.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_error_argument_value(error: Option<&zkcoord_error>) -> *const c_char {
    argument(error).map_or(ptr::null(), |argument| argument.value.as_ptr())
}

/// Returns true if the argument of zkcoord_error_argument() is a number or a duration out of its range.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_error_is_out_of_range(error: Option<&zkcoord_error>) -> bool {
    argument(error).is_some_and(|argument| argument.is_out_of_range)
}

/// Returns true if the call failed because no server responded. After ZKCOORD_STATUS_TIMEOUT, that tells an outage from a lock that
/// is taken.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_error_is_unreachable(error: Option<&zkcoord_error>) -> bool {
    error.is_some_and(|error| error.is_unreachable)
}

/// Returns the milliseconds after which a rate limiter's permits are free if nobody else takes them. Only the
/// ZKCOORD_STATUS_TIMEOUT of a rate limiter has this time, and not during an outage. Returns -1 if there is none, and for NULL.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_error_retry_after_ms(error: Option<&zkcoord_error>) -> i64 {
    error.and_then(|error| error.retry_after_ms).unwrap_or(-1)
}

fn argument(error: Option<&zkcoord_error>) -> Option<&Argument> {
    error?.argument.as_ref()
}

/// Takes ownership of the error and frees it. NULL is allowed.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_error_free(error: Option<Box<zkcoord_error>>) {
    free(error);
}

impl From<Error> for zkcoord_error {
    fn from(error: Error) -> zkcoord_error {
        let argument = error.argument().map(|argument| Argument {
            name: owned(argument.name()),
            value: owned(&argument.value().to_string()),
            is_out_of_range: argument.kind() == ArgumentKind::Range,
        });
        zkcoord_error {
            status: error.code().into(),
            message: owned(error.message()),
            argument,
            is_unreachable: error.is_unreachable(),
            retry_after_ms: error.retry_after().map(milliseconds),
        }
    }
}
