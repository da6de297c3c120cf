//! One group with Curator's `GroupMember` and kazoo's parties.

use std::time::Duration;

use crate::support::peer::Peer;
use crate::support::{Sandbox, TIMEOUT};
use zkcoord::{Depth, ErrorCode, GroupWatch, ObjectKind};
use zkcoord_testkit::{eventually, shared};

/// Waits until the watch shows these members.
fn await_members(watch: &GroupWatch, expected: &[&str]) {
    let show =
        |member: &zkcoord::Member| format!("{}={}", member.name, String::from_utf8_lossy(&member.data));
    while watch.next().timeout(TIMEOUT).wait().unwrap().iter().map(show).collect::<Vec<_>>() != expected {}
}

#[test]
fn members_of_curator_and_of_zkcoord_see_each_other() {
    let sandbox = Sandbox::new();
    let (client, path) = (sandbox.client(), sandbox.path("/group"));
    let mut curator = Peer::curator(&shared().hosts());
    let curator_sees = |curator: &mut Peer, expected: &str| {
        assert!(eventually(TIMEOUT, || curator.ask(&format!("members {path}")) == expected), "{expected}");
    };
    let group = client.group("/group");
    let (ours, watch) = (group.join("ours", "1").wait().unwrap(), group.watch());
    assert_eq!(curator.ask(&format!("join member {path} java 2")), "ok");
    await_members(&watch, &["ours=1", "java=2"]);
    curator_sees(&mut curator, "ok java=2 ours=1");
    assert_eq!(group.join("java", "").timeout(Duration::ZERO).wait().unwrap_err().code(), ErrorCode::Timeout);

    ours.update("3").wait().unwrap();
    assert_eq!(curator.ask(&format!("update {path} 4")), "ok");
    await_members(&watch, &["ours=3", "java=4"]);
    curator_sees(&mut curator, "ok java=4 ours=3");

    ours.leave().wait().unwrap();
    curator_sees(&mut curator, "ok java=4");
    assert_eq!(curator.ask(&format!("leave {path}")), "ok");
    await_members(&watch, &[]);
}

#[test]
fn the_members_of_kazoos_parties_are_listed_by_their_identifiers() {
    let sandbox = Sandbox::new();
    let (client, path) = (sandbox.client(), sandbox.path("/group"));
    let mut kazoo = Peer::kazoo(&shared().hosts());
    let group = client.group("/group");
    let watch = group.watch();
    assert_eq!(kazoo.ask(&format!("join shallow {path} flat-1")), "ok");
    assert_eq!(client.inspect_all("/", Depth::Children).wait().unwrap()[0].kind, ObjectKind::Group);
    let _ours = group.join("ours", "1").wait().unwrap();
    assert_eq!(kazoo.ask(&format!("join party {path} web-1")), "ok");
    await_members(&watch, &["flat-1=flat-1", "ours=1", "web-1=web-1"]);
    assert_eq!(group.members().wait().unwrap()[2].session_id, kazoo.session());
    // A party knows its members by the names of their nodes.
    assert_eq!(kazoo.ask(&format!("members {path}")), "ok web-1");

    assert_eq!(kazoo.ask(&format!("leave {path}")), "ok");
    await_members(&watch, &["flat-1=flat-1", "ours=1"]);
}
