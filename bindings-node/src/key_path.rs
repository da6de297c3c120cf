//! Paths for names that come from outside the program.

use napi_derive::napi;

use crate::error::Outcome;

/// Core's `key_path`.
#[napi(catch_unwind)]
pub fn key_path(base: String, keys: Vec<String>) -> Outcome<String> {
    Outcome(zkcoord::key_path(base, keys))
}
