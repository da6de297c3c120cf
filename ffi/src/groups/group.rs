//! Groups of live members.

use std::ffi::{c_char, c_void};

use zkcoord_core::{Group, GroupWatch};

use super::members::{zkcoord_members, zkcoord_members_fn};
use super::membership::{zkcoord_membership, zkcoord_membership_fn};
use crate::client::zkcoord_client;
use crate::error::zkcoord_error;
use crate::exported::exported;
use crate::op::{call_done, zkcoord_destroy_fn};
use crate::pointer::{free, given, handle};
use crate::status::zkcoord_status;
use crate::subscription::{subscribe, zkcoord_subscription};
use crate::text::{slice, text};
use crate::time::timed;

/// The live members below a path. It shares its path with Curator's GroupMember, and also lists the members of kazoo's Party.
pub struct zkcoord_group(Group);

exported! {
    /// Creates a group at `path`, an absolute znode path below the client's chroot. Sends no request. Borrows both for the
    /// call. Returns a new group; free it with zkcoord_group_free().
    ///
    /// Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `path` is invalid.
    fn zkcoord_group_new(client: Option<&zkcoord_client>, path: *const c_char) -> *mut zkcoord_group {
        let client = given("client", client)?;
        // SAFETY: borrowed for the call.
        let group = client.0.group(unsafe { text("path", path) }?);
        group.path()?;
        handle(zkcoord_group(group))
    }
}

exported! {
    /// Joins the group with a name and `len` bytes of data, at most 1,000,000. Borrows both for the call. If a live member has
    /// the name, blocks until it has left. Returns a new membership; free it with zkcoord_membership_free(), which leaves the
    /// group.
    ///
    /// Fails with ZKCOORD_STATUS_TIMEOUT if the name is not free in time, with ZKCOORD_STATUS_WOULD_DEADLOCK if there is no
    /// timeout and this client is that member, and with ZKCOORD_STATUS_BAD_DATA if a persistent node has the name. Fails with
    /// ZKCOORD_STATUS_INVALID_ARGUMENT if `name` is no valid name of a node, or starts with "_zkcoord".
    #[must_use]
    fn zkcoord_group_join(
        group: Option<&zkcoord_group>,
        name: *const c_char,
        data: *const u8,
        len: usize,
        timeout_ms: i64
    ) -> *mut zkcoord_membership {
        let group = &given("group", group)?.0;
        // SAFETY: borrowed for the call.
        let (name, data) = unsafe { (text("name", name)?, slice("data", data, len)?) };
        timed(group.join(name, data), timeout_ms)
    }
    /// `done` receives the new membership.
    async fn zkcoord_group_join_async(done: zkcoord_membership_fn);
}

exported! {
    /// Lists the members, and blocks for the server's answers. The list reflects every join, update and leave that was
    /// confirmed before the call. Returns a new list; free it with zkcoord_members_free(). Takes two round trips.
    ///
    /// Fails with ZKCOORD_STATUS_NOT_AUTHORIZED if the server refuses.
    fn zkcoord_group_members(group: Option<&zkcoord_group>, timeout_ms: i64) -> *mut zkcoord_members {
        timed(given("group", group)?.0.members(), timeout_ms)
    }
    /// `done` receives the new list.
    async fn zkcoord_group_members_async(done: zkcoord_members_fn);
}

/// Calls `fn` with the members, soon, and then after each change, until the subscription is freed. If they change faster than
/// `fn` returns, changes are merged, but the latest one is never missed. Lost connections and the expiry of the session do not
/// end the calls.
///
/// Returns a new subscription in `*subscription`, which may be NULL; free it with zkcoord_subscription_free(). Until
/// then it keeps the client's session open. See "Callbacks" above for `destroy`.
///
/// `fn` owns the list. A failure, such as ZKCOORD_STATUS_CLOSED or ZKCOORD_STATUS_NOT_AUTHORIZED, is passed to `fn` and ends
/// the calls.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn zkcoord_group_on_change(
    group: Option<&zkcoord_group>,
    r#fn: zkcoord_members_fn,
    user_data: *mut c_void,
    destroy: zkcoord_destroy_fn,
    subscription: *mut *mut zkcoord_subscription,
    err: *mut *mut zkcoord_error,
) -> zkcoord_status {
    subscribe(r#fn, user_data, destroy, subscription, err, |function, listener| {
        given("group", group)?.0.on_change(move |members| call_done(function, members, listener.user_data()))
    })
}

/// Takes ownership of the group and frees it. NULL is allowed. Its memberships and watches stay valid.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_group_free(group: Option<Box<zkcoord_group>>) {
    free(group);
}

/// A watch that returns the lists of members of a group, one after another. It has a watch on the server for the group and for
/// each member. A change costs at most two requests.
pub struct zkcoord_group_watch(GroupWatch);

exported! {
    /// Creates a watch on the members of the group, which it borrows for the call. Sends no request. Returns a new watch; free
    /// it with zkcoord_group_watch_free().
    fn zkcoord_group_watch_new(group: Option<&zkcoord_group>) -> *mut zkcoord_group_watch {
        let group = &given("group", group)?.0;
        group.path()?; // fails in a child of fork()
        handle(zkcoord_group_watch(group.watch()))
    }
}

exported! {
    /// Blocks until the members or their data differ from those of the previous call, and returns them as
    /// zkcoord_group_members() does. The first call returns them at once. If they change faster than they are requested,
    /// changes are merged, but the latest one is never missed.
    ///
    /// Fails with ZKCOORD_STATUS_TIMEOUT if nothing changes in time; the next call continues.
    fn zkcoord_group_watch_next(watch: Option<&zkcoord_group_watch>, timeout_ms: i64) -> *mut zkcoord_members {
        timed(given("watch", watch)?.0.next(), timeout_ms)
    }
    /// `done` receives the new list.
    async fn zkcoord_group_watch_next_async(done: zkcoord_members_fn);
}

/// Takes ownership of the watch and frees it. NULL is allowed. The group is not affected.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_group_watch_free(watch: Option<Box<zkcoord_group_watch>>) {
    free(watch);
}
