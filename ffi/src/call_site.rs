//! The place of a call in the program, for `zkcoord why`.

use std::ffi::{CStr, c_char};

use zkcoord_core::Origin;

/// Sets the place that `zkcoord why` shows for the calling thread's next acquire, campaign or zkcoord_once_begin(). Without
/// it, that command shows only the thread. Call it as `zkcoord_set_call_site(__FILE__, __LINE__, __func__)`. The texts are
/// copied. `function` may be NULL; if `file` is, the call does nothing.
///
/// # Safety
/// The texts are NULL or end with NUL.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn zkcoord_set_call_site(file: *const c_char, line: i64, function: *const c_char) {
    // Convert lossily, because a place is only shown, and the name of a file need not be UTF-8.
    let [file, function] = [file, function].map(|text| {
        // SAFETY: the caller's promise.
        (!text.is_null()).then(|| unsafe { CStr::from_ptr(text) }.to_string_lossy())
    });
    let Some(file) = file else { return };
    Origin::announce_site(match function.filter(|function| !function.is_empty()) {
        Some(function) => format!("{file}:{line} in {function}"),
        None => format!("{file}:{line}"),
    });
}
