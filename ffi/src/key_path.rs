//! Paths for names that come from outside the program.

use std::ffi::c_char;

use crate::exported::exported;
use crate::text::{owned, slice, text};

exported! {
    /// Returns `base` with one more segment for each of the `count` keys; free it with zkcoord_text_free(). Every byte except
    /// letters, digits and "-._~" is percent-encoded, and so are the keys "." and "..". Different keys never give the same path,
    /// and all languages agree.
    ///
    /// Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `base` is invalid, if a key is empty or not UTF-8, or if the result exceeds
    /// 4,096 bytes.
    fn zkcoord_key_path(base: *const c_char, keys: *const *const c_char, count: usize) -> *mut c_char {
        // SAFETY: borrowed for the call.
        let (base, keys) = unsafe { (text("base", base)?, slice("keys", keys, count)?) };
        // SAFETY: borrowed for the call.
        let keys: Result<Vec<_>, _> = keys.iter().map(|&key| unsafe { text("keys", key) }).collect();
        owned(&zkcoord_core::key_path(base, keys?)?).into_raw()
    }
}
