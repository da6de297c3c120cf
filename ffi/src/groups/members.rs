//! The members of a group.

use std::ffi::{CString, c_char, c_void};

use zkcoord_core::Member;

use crate::error::zkcoord_error;
use crate::into_c::IntoC;
use crate::pointer::{free, handle};
use crate::status::zkcoord_status;
use crate::text::owned;
use crate::time::since_1970;

/// The live members of a group, in the order in which they joined. It does not change. The functions below return NULL or 0
/// if the index is out of range, and if the list is NULL. Names and data are valid until the list is freed.
pub struct zkcoord_members(Vec<ListedMember>);

/// A member as C gets it. Its data ends with a NUL.
struct ListedMember {
    name: CString,
    member: Member,
}

/// Called with the members of a group. The callee owns the list, which is NULL after a failure.
pub type zkcoord_members_fn = Option<
    unsafe extern "C" fn(
        status: zkcoord_status,
        members: *mut zkcoord_members,
        error: *const zkcoord_error,
        user_data: *mut c_void,
    ),
>;

/// Returns the number of members. Their indexes begin with 0.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_members_count(members: Option<&zkcoord_members>) -> usize {
    members.map_or(0, |members| members.0.len())
}

/// Returns the name with which the member joined. For a member of kazoo's parties it is the identifier.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_members_name(members: Option<&zkcoord_members>, index: usize) -> *const c_char {
    listed(members, index).map_or(std::ptr::null(), |listed| listed.name.as_ptr())
}

/// Returns the data with which the member joined, or that of its last update. A NUL follows it, so a text can be printed.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_members_data(members: Option<&zkcoord_members>, index: usize) -> *const u8 {
    listed(members, index).map_or(std::ptr::null(), |listed| listed.member.data.as_ptr())
}

/// Returns the number of bytes of the member's data, without the NUL that follows it.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_members_data_len(members: Option<&zkcoord_members>, index: usize) -> usize {
    listed(members, index).map_or(0, |listed| listed.member.data.len() - 1)
}

/// Returns the time at which the member joined, or joined again, in milliseconds since 1970 by the server's clock.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_members_since(members: Option<&zkcoord_members>, index: usize) -> i64 {
    listed(members, index).map_or(0, |listed| since_1970(listed.member.since))
}

/// Returns the session of the member's client.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_members_session_id(members: Option<&zkcoord_members>, index: usize) -> i64 {
    listed(members, index).map_or(0, |listed| listed.member.session_id)
}

/// Takes ownership of the list and frees it. NULL is allowed. The group is not affected.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_members_free(members: Option<Box<zkcoord_members>>) {
    free(members);
}

fn listed(members: Option<&zkcoord_members>, index: usize) -> Option<&ListedMember> {
    members.and_then(|members| members.0.get(index))
}

impl IntoC for Vec<Member> {
    type C = *mut zkcoord_members;

    fn into_c(self) -> *mut zkcoord_members {
        let convert = |mut member: Member| {
            member.data.push(0);
            ListedMember { name: owned(&member.name), member }
        };
        handle(zkcoord_members(self.into_iter().map(convert).collect()))
    }
}
