//! The core's ranges and defaults of options.

use napi_derive::napi;
use zkcoord::ArgumentValue;

/// Core's `ranges::requirement`.
#[napi]
pub fn requirement(key: String) -> Option<&'static str> {
    zkcoord::ranges::requirement(&key)
}

/// Core's `defaults::all`, for a test: function, option, and the value as JSON.
#[napi]
pub fn defaults() -> Vec<(&'static str, String, String)> {
    let row = |(function, option, value)| match value {
        ArgumentValue::Duration(time) => (function, option, time.as_millis().to_string()),
        value => (function, option, value.to_string()),
    };
    zkcoord::defaults::all().into_iter().map(row).collect()
}
