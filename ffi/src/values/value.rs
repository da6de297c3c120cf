//! The value.

use std::ffi::c_char;

use zkcoord_core::Value;

use super::children::{zkcoord_children, zkcoord_children_fn};
use super::stored::{zkcoord_stored, zkcoord_stored_fn};
use crate::client::zkcoord_client;
use crate::exported::exported;
use crate::op::{zkcoord_bool_fn, zkcoord_done_fn};
use crate::pointer::{free, given, handle};
use crate::text::{slice, text};
use crate::time::timed;

/// The bytes in the node at a path. The node holds nothing else, so other clients of ZooKeeper can share it.
///
/// A change fails with ZKCOORD_STATUS_INDETERMINATE if it was sent and its outcome cannot be found out in time. After any
/// other failure but ZKCOORD_STATUS_CANCELLED, and after false, it was not applied and will not be. All functions that ask
/// a server block for its answer, and fail with ZKCOORD_STATUS_NOT_AUTHORIZED or ZKCOORD_STATUS_QUOTA if it refuses.
pub struct zkcoord_value(pub(super) Value);

exported! {
    /// Creates a value at `path`, an absolute znode path below the client's chroot. Sends no request. Borrows both for
    /// the call. Returns a new value; free it with zkcoord_value_free().
    ///
    /// Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `path` is invalid.
    fn zkcoord_value_new(client: Option<&zkcoord_client>, path: *const c_char) -> *mut zkcoord_value {
        let client = given("client", client)?;
        // SAFETY: borrowed for the call.
        let value = client.0.value(unsafe { text("path", path) }?);
        value.path()?;
        handle(zkcoord_value(value))
    }
}

exported! {
    /// Reads the value, with every change that was acknowledged before the call. Returns NULL if the node is missing, and
    /// otherwise its content; free that with zkcoord_stored_free().
    fn zkcoord_value_get(value: Option<&zkcoord_value>, timeout_ms: i64) -> *mut zkcoord_stored {
        timed(given("value", value)?.0.get(), timeout_ms)
    }
    /// `done` receives the content.
    async fn zkcoord_value_get_async(done: zkcoord_stored_fn);
}

exported! {
    /// Reads the value as the connected server has it, which may lag. Otherwise as zkcoord_value_get().
    fn zkcoord_value_get_stale(value: Option<&zkcoord_value>, timeout_ms: i64) -> *mut zkcoord_stored {
        timed(given("value", value)?.0.get_stale(), timeout_ms)
    }
    /// `done` receives the content.
    async fn zkcoord_value_get_stale_async(done: zkcoord_stored_fn);
}

exported! {
    /// Lists the node's children; none if it is missing. Returns a new list; free it with zkcoord_children_free().
    fn zkcoord_value_children(value: Option<&zkcoord_value>, timeout_ms: i64) -> *mut zkcoord_children {
        timed(given("value", value)?.0.children(), timeout_ms)
    }
    /// `done` receives the new list.
    async fn zkcoord_value_children_async(done: zkcoord_children_fn);
}

exported! {
    /// Sets the value to the `len` bytes at `data`, which it borrows for the call. Creates the node, and those above it, if
    /// they are missing.
    ///
    /// Fails with ZKCOORD_STATUS_INVALID_ARGUMENT for more than 1,000,000 bytes; nothing is sent then.
    fn zkcoord_value_set(value: Option<&zkcoord_value>, data: *const u8, len: usize, timeout_ms: i64) {
        let value = given("value", value)?;
        // SAFETY: borrowed for the call.
        timed(value.0.set(unsafe { slice("data", data, len) }?), timeout_ms)
    }
    async fn zkcoord_value_set_async(done: zkcoord_done_fn);
}

exported! {
    /// Sets the value if the node is at `version`, and stores in `*out` whether it was. With -1 it creates the node if that
    /// is missing. Otherwise as zkcoord_value_set().
    fn zkcoord_value_compare_and_set(
        value: Option<&zkcoord_value>,
        version: i32,
        data: *const u8,
        len: usize,
        timeout_ms: i64
    ) -> bool {
        let value = given("value", value)?;
        // SAFETY: borrowed for the call.
        timed(value.0.compare_and_set(Some(version), unsafe { slice("data", data, len) }?), timeout_ms)
    }
    /// `done` receives whether the value was set.
    async fn zkcoord_value_compare_and_set_async(done: zkcoord_bool_fn);
}

exported! {
    /// Deletes the node, and stores in `*out` whether it did: false if the node is missing or not at `version`. -1 stands for
    /// any version.
    ///
    /// Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if the node has children.
    fn zkcoord_value_delete(value: Option<&zkcoord_value>, version: i32, timeout_ms: i64) -> bool {
        timed(given("value", value)?.0.delete(Some(version)), timeout_ms)
    }
    /// `done` receives whether the node was deleted.
    async fn zkcoord_value_delete_async(done: zkcoord_bool_fn);
}

/// Takes ownership of the value and frees it. NULL is allowed. The node is not affected.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_value_free(value: Option<Box<zkcoord_value>>) {
    free(value);
}
