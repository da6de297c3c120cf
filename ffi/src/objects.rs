//! The objects that are stored below a path.

use std::ffi::{CString, c_char, c_void};
use std::time::SystemTime;

use zkcoord_core::{Depth, ObjectInfo};

use crate::client::zkcoord_client;
use crate::error::zkcoord_error;
use crate::exported::exported;
use crate::into_c::IntoC;
use crate::pointer::{free, given, handle};
use crate::status::zkcoord_status;
use crate::text::{owned, text};
use crate::time::{milliseconds, timed};

/// The result of zkcoord_client_inspect_all(): locks, counters and other objects, sorted by path. It does not change. The
/// functions below return NULL or 0 if the index is out of range, and if the list is NULL. Texts are valid until the list
/// is freed.
pub struct zkcoord_objects(Vec<FoundObject>);

/// An object with its texts as C gets them.
struct FoundObject {
    object: ObjectInfo,
    path: CString,
    kind: CString,
    holder: Option<CString>,
    detail: CString,
}

/// Called when zkcoord_client_inspect_all_async() has completed. The callee owns the list, which is NULL after a failure.
pub type zkcoord_objects_fn = Option<
    unsafe extern "C" fn(
        status: zkcoord_status,
        objects: *mut zkcoord_objects,
        error: *const zkcoord_error,
        user_data: *mut c_void,
    ),
>;

exported! {
    /// Lists the locks, counters and other objects at `path` and below it, whichever library made them: everything if
    /// `recursive`, otherwise only the children of `path` and the directories among them. `path` may be "/". Blocks until
    /// the server has answered, once for each level of nodes. Locks that nobody holds are not listed, because the servers
    /// delete them. Returns a new list; free it with zkcoord_objects_free().
    fn zkcoord_client_inspect_all(
        client: Option<&zkcoord_client>,
        path: *const c_char,
        recursive: bool,
        timeout_ms: i64
    ) -> *mut zkcoord_objects {
        let client = given("client", client)?;
        // SAFETY: borrowed for the call.
        let path = unsafe { text("path", path) }?;
        let depth = if recursive { Depth::All } else { Depth::Children };
        timed(client.0.inspect_all(path, depth), timeout_ms)
    }
    /// `done` receives the new list.
    async fn zkcoord_client_inspect_all_async(done: zkcoord_objects_fn);
}

/// Returns the number of objects. Their indexes begin with 0.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_objects_count(objects: Option<&zkcoord_objects>) -> usize {
    objects.map_or(0, |objects| objects.0.len())
}

/// Returns the path to make the object with, below the client's chroot.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_objects_path(objects: Option<&zkcoord_objects>, index: usize) -> *const c_char {
    found(objects, index).map_or(std::ptr::null(), |found| found.path.as_ptr())
}

/// Returns the kind of the object: "mutex", "rw_lock", "semaphore", "election", "group", "once", "counter", "striped_counter",
/// "shards", "window_counter", "rate_limiter", "miss_guard" or "value". "directory" is a plain node with children, and
/// "unreadable" a node that the client may not read.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_objects_kind(objects: Option<&zkcoord_objects>, index: usize) -> *const c_char {
    found(objects, index).map_or(std::ptr::null(), |found| found.kind.as_ptr())
}

/// Returns the text by which the client that holds the object identifies itself: of several, the first in the queue. For a
/// job it is the client that runs it. NULL if there is none.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_objects_holder(objects: Option<&zkcoord_objects>, index: usize) -> *const c_char {
    let holder = found(objects, index).and_then(|found| found.holder.as_ref());
    holder.map_or(std::ptr::null(), |holder| holder.as_ptr())
}

/// Returns the time at which the holder queued, or at which the last run of a job began, in milliseconds since 1970 by the
/// server's clock. 0 if there is none.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_objects_since(objects: Option<&zkcoord_objects>, index: usize) -> i64 {
    let since = found(objects, index).and_then(|found| found.object.since);
    since.and_then(|since| since.duration_since(SystemTime::UNIX_EPOCH).ok()).map_or(0, milliseconds)
}

/// Returns the number of callers that wait.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_objects_waiters(objects: Option<&zkcoord_objects>, index: usize) -> usize {
    found(objects, index).map_or(0, |found| found.object.waiters)
}

/// Returns more for people, such as the value of a counter or the limit of a rate limiter. May be empty.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_objects_detail(objects: Option<&zkcoord_objects>, index: usize) -> *const c_char {
    found(objects, index).map_or(std::ptr::null(), |found| found.detail.as_ptr())
}

/// Takes ownership of the list and frees it. NULL is allowed. The objects are not affected.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_objects_free(objects: Option<Box<zkcoord_objects>>) {
    free(objects);
}

fn found(objects: Option<&zkcoord_objects>, index: usize) -> Option<&FoundObject> {
    objects.and_then(|objects| objects.0.get(index))
}

impl IntoC for Vec<ObjectInfo> {
    type C = *mut zkcoord_objects;

    fn into_c(self) -> *mut zkcoord_objects {
        handle(zkcoord_objects(self.into_iter().map(FoundObject::from).collect()))
    }
}

impl From<ObjectInfo> for FoundObject {
    fn from(object: ObjectInfo) -> FoundObject {
        FoundObject {
            path: owned(&object.path),
            kind: owned(object.kind.name()),
            holder: object.holder.as_deref().map(owned),
            detail: owned(&object.detail),
            object,
        }
    }
}
