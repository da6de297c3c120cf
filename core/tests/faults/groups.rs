//! Members and watchers of a group under lost messages and ended sessions.

use std::time::Duration;

use crate::support::{DEADLINE, Sandbox, TIMEOUT, expire_while_cut_off, is_waiting};
use zkcoord::{Client, ErrorCode, Member, Membership};
use zkcoord_testkit::{Op, eventually, shared};

fn join(client: &Client, name: &str, data: &str) -> Membership {
    client.group("/group").join(name, data).timeout(TIMEOUT).wait().unwrap()
}

fn shown(members: &[Member]) -> Vec<String> {
    members
        .iter()
        .map(|member| format!("{}={}", member.name, String::from_utf8_lossy(&member.data)))
        .collect()
}

fn listed(client: &Client) -> Vec<String> {
    shown(&client.group("/group").members().timeout(TIMEOUT).wait().unwrap())
}

#[test]
fn a_join_an_update_and_a_leave_survive_a_lost_request_or_response() {
    let sandbox = Sandbox::new();
    sandbox.observer.create_all(&sandbox.path("/group")).unwrap();
    let proxy = sandbox.proxy();
    let (client, other) = (sandbox.client_through(&proxy), sandbox.client());
    for is_applied in [true, false] {
        let lose = |op| if is_applied { proxy.swallow_reply(op, 1) } else { proxy.swallow_request(op, 1) };
        let rule = lose(Op::Create);
        let membership = join(&client, "a", "1");
        assert_eq!((rule.fired(), listed(&other)), (1, vec!["a=1".to_owned()]));
        let rule = lose(Op::Multi);
        membership.update("2").timeout(TIMEOUT).wait().unwrap();
        assert_eq!((rule.fired(), listed(&other)), (1, vec!["a=2".to_owned()]));
        assert_eq!(membership.rejoins(), 0);
        let rule = lose(Op::Multi);
        membership.leave().timeout(TIMEOUT).wait().unwrap();
        assert_eq!((rule.fired(), listed(&other).len()), (1, 0));
    }
}

#[test]
fn a_leave_whose_response_was_lost_spares_the_next_member_of_that_name() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let (client, other) = (sandbox.client_through(&proxy), sandbox.client());
    let first = join(&client, "a", "first");
    proxy.refuse_new();
    let rule = proxy.swallow_reply(Op::Multi, 1);
    let mut leaving = first.leave();
    assert!(is_waiting(&mut leaving) && rule.wait_fired(TIMEOUT));
    let second = join(&other, "a", "second");
    let before = other.group("/group").members().wait().unwrap();
    proxy.refuse(false);
    leaving.wait_for(TIMEOUT).unwrap().unwrap();
    assert_eq!((other.group("/group").members().wait().unwrap(), second.rejoins()), (before, 0));
}

#[test]
fn every_call_keeps_its_deadline_without_a_server_and_a_failed_join_leaves_no_node() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.client_through(&proxy);
    let (updated, left) = (join(&client, "a", "1"), join(&client, "b", ""));
    let group = client.group("/group");
    proxy.refuse_new();
    let rule = proxy.swallow_reply(Op::Create, 1);
    let joined = group.join("c", "").timeout(DEADLINE).wait().map(drop);
    assert!(rule.wait_fired(TIMEOUT) && eventually(TIMEOUT, || !updated.is_joined()));
    let short = Duration::from_millis(50);
    let outcomes = [
        joined,
        updated.update("2").timeout(short).wait(),
        left.leave().timeout(short).wait(),
        group.members().timeout(short).wait().map(drop),
        group.watch().next().timeout(short).wait().map(drop),
    ];
    assert_eq!(outcomes.map(|outcome| outcome.unwrap_err().code()), [ErrorCode::Timeout; 5]);
    let once = group.join("d", "").timeout(Duration::ZERO).wait();
    assert_eq!(once.unwrap_err().code(), ErrorCode::ConnectionLost);
    assert_eq!(sandbox.children("/group"), ["a", "b", "c"]);

    proxy.refuse(false);
    assert!(eventually(TIMEOUT, || listed(&client) == ["a=2"] && updated.is_joined()));
    assert_eq!(updated.rejoins(), 0);
}

#[test]
fn after_an_expiry_a_member_joins_again_when_its_name_is_free_and_a_watch_catches_up() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let (client, other) = (sandbox.client_through(&proxy), sandbox.client());
    let (free, taken, stays) = (join(&client, "a", "1"), join(&client, "b", "2"), join(&other, "c", "3"));
    free.update("4").wait().unwrap();
    let watch = client.group("/group").watch();
    assert_eq!(shown(&watch.next().wait().unwrap()), ["a=4", "b=2", "c=3"]);
    let mut rival = None;
    expire_while_cut_off(&client, &proxy, || {
        stays.update("5").wait().unwrap();
        rival = Some(join(&other, "b", "rival"));
    });
    while shown(&watch.next().timeout(TIMEOUT).wait().unwrap()) != ["c=5", "b=rival", "a=4"] {}
    assert!(eventually(TIMEOUT, || free.is_joined() && free.rejoins() == 1));
    let mut updating = taken.update("6");
    assert!(is_waiting(&mut updating) && !taken.is_joined());

    drop(rival);
    updating.wait_for(TIMEOUT).unwrap().unwrap();
    assert_eq!(listed(&other), ["c=5", "a=4", "b=6"]);
    assert!(taken.is_joined() && taken.rejoins() == 1);
}

/// A leader that was replaced calls a session expired that it has never heard of. Here the proxy ends it for the client alone.
#[test]
fn a_leave_waits_for_the_node_of_a_session_that_has_ended_only_for_its_client() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let (client, other) = (sandbox.client_through(&proxy), sandbox.client());
    let (before, after) = (join(&client, "a", "1"), join(&client, "b", "2"));
    let session = client.session_id().unwrap();
    proxy.refuse(true);
    let mut leaving_before = before.leave();
    assert!(is_waiting(&mut leaving_before));
    proxy.renew_sessions();
    proxy.refuse(false);
    assert!(eventually(TIMEOUT, || client.session_id().is_ok_and(|id| id != 0 && id != session)));
    assert_eq!(listed(&client), ["a=1", "b=2"]);
    let mut leaving_after = after.leave();
    assert_eq!((is_waiting(&mut leaving_before), is_waiting(&mut leaving_after)), (true, true));

    shared().expire(session).unwrap();
    leaving_before.wait_for(TIMEOUT).unwrap().unwrap();
    leaving_after.wait_for(TIMEOUT).unwrap().unwrap();
    assert!(listed(&other).is_empty());
}

#[test]
fn a_watch_goes_on_after_a_lost_response() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let (client, other) = (sandbox.client_through(&proxy), sandbox.client());
    let watch = client.group("/group").watch();
    let mut memberships = Vec::new();
    for (name, op) in [("a", Op::GetChildren), ("b", Op::GetData), ("c", Op::GetChildren)] {
        let rule = proxy.swallow_reply(op, 1);
        memberships.push(join(&other, name, ""));
        assert_eq!(watch.next().timeout(TIMEOUT).wait().unwrap().len(), memberships.len());
        assert_eq!(rule.fired(), 1);
    }
}
