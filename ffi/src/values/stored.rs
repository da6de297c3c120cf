//! The content of a value's node.

use std::ffi::c_void;

use zkcoord_core::Stored;

use crate::error::zkcoord_error;
use crate::into_c::IntoC;
use crate::pointer::{free, handle};
use crate::status::zkcoord_status;

/// The bytes of a value, with the version of its node. It does not change. NULL stands for a missing node.
pub struct zkcoord_stored {
    /// The bytes, and a NUL after them.
    data: Vec<u8>,
    version: i32,
}

/// Called with the content of a value. The callee owns `stored`, which is NULL if the node is missing, and after a failure.
pub type zkcoord_stored_fn = Option<
    unsafe extern "C" fn(
        status: zkcoord_status,
        stored: *mut zkcoord_stored,
        error: *const zkcoord_error,
        user_data: *mut c_void,
    ),
>;

/// Returns the bytes, which are valid until `stored` is freed; NULL for NULL. A NUL follows them, so that a text can be
/// used as a string.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_stored_data(stored: Option<&zkcoord_stored>) -> *const u8 {
    stored.map_or(std::ptr::null(), |stored| stored.data.as_ptr())
}

/// Returns the number of bytes, without that NUL; 0 for NULL.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_stored_len(stored: Option<&zkcoord_stored>) -> usize {
    stored.map_or(0, |stored| stored.data.len() - 1)
}

/// Returns the number of times that the node was written since it was created; -1 for NULL.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_stored_version(stored: Option<&zkcoord_stored>) -> i32 {
    stored.map_or(-1, |stored| stored.version)
}

/// Takes ownership of `stored` and frees it. NULL is allowed. The node is not affected.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_stored_free(stored: Option<Box<zkcoord_stored>>) {
    free(stored);
}

impl IntoC for Option<Stored> {
    type C = *mut zkcoord_stored;

    fn into_c(self) -> *mut zkcoord_stored {
        let Some(Stored { mut data, version, .. }) = self else { return std::ptr::null_mut() };
        data.push(0);
        handle(zkcoord_stored { data, version })
    }
}
