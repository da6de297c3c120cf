//! The origins of acquires and functions, for `zkcoord why`.

use napi_derive::napi;

/// Announces the origin of this thread's next acquire or function. It has no runner, because JavaScript has no tasks.
#[napi(catch_unwind)]
pub fn set_origin(site: String, name: String, scopes: Vec<f64>) {
    zkcoord::Origin::new(site, &name, scopes.into_iter().map(|scope| scope as u64).collect()).announce();
}
