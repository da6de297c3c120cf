//! The names of a value's children.

use std::ffi::{CString, c_char, c_void};

use crate::error::zkcoord_error;
use crate::into_c::IntoC;
use crate::pointer::{free, handle};
use crate::status::zkcoord_status;
use crate::text::owned;

/// The result of zkcoord_value_children(): sorted names. It does not change.
pub struct zkcoord_children(Vec<CString>);

/// Called when zkcoord_value_children_async() has completed. The callee owns the list, which is NULL after a failure.
pub type zkcoord_children_fn = Option<
    unsafe extern "C" fn(
        status: zkcoord_status,
        children: *mut zkcoord_children,
        error: *const zkcoord_error,
        user_data: *mut c_void,
    ),
>;

/// Returns the number of names; 0 for NULL. Their indexes begin with 0.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_children_count(children: Option<&zkcoord_children>) -> usize {
    children.map_or(0, |children| children.0.len())
}

/// Returns a name, which is valid until the list is freed; NULL if the index is out of range, and for NULL.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_children_name(children: Option<&zkcoord_children>, index: usize) -> *const c_char {
    children.and_then(|children| children.0.get(index)).map_or(std::ptr::null(), |name| name.as_ptr())
}

/// Takes ownership of the list and frees it. NULL is allowed. The nodes are not affected.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_children_free(children: Option<Box<zkcoord_children>>) {
    free(children);
}

impl IntoC for Vec<String> {
    type C = *mut zkcoord_children;

    fn into_c(self) -> *mut zkcoord_children {
        handle(zkcoord_children(self.iter().map(|name| owned(name)).collect()))
    }
}
