//! Groups: joining, listing, watching, and what they cost.

use std::sync::mpsc;
use std::time::{Duration, SystemTime};

use crate::support::{Sandbox, TIMEOUT, all_at_once, is_waiting, settle, started};
use zkcoord::{Client, Depth, ErrorCode, GroupWatch, Member, Membership, SweepOptions};
use zkcoord_testkit::{Op, Proxy, eventually};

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

fn next(watch: &GroupWatch) -> Vec<String> {
    shown(&watch.next().timeout(TIMEOUT).wait().unwrap())
}

/// Returns the number of requests since the last call, without pings and without the read of `settle`.
fn requests(client: &Client, proxy: &Proxy) -> usize {
    settle(client);
    let frames = proxy.frames();
    proxy.clear_frames();
    frames.iter().filter(|frame| frame.is_request(Op::Any) && !frame.is_request(Op::Ping)).count() - 1
}

#[test]
fn members_are_listed_in_the_order_of_joining_with_their_latest_data() {
    let sandbox = Sandbox::new();
    let (client, other) = (sandbox.client(), sandbox.client());
    assert!(listed(&client).is_empty());
    let memberships = [join(&client, "c", "1"), join(&other, "a", ""), join(&client, "b ü", "3")];
    assert_eq!(listed(&other), ["c=1", "a=", "b ü=3"]);

    memberships[0].update("4").wait().unwrap();
    assert_eq!(listed(&other), ["c=4", "a=", "b ü=3"]);
    let first = other.group("/group").members().wait().unwrap().remove(0);
    let (data, stat) = sandbox.observer.data(&sandbox.path("/group/c")).unwrap().unwrap();
    assert_eq!((data, first.session_id), (b"4".to_vec(), client.session_id().unwrap()));
    assert_eq!(first.since, SystemTime::UNIX_EPOCH + Duration::from_millis(stat.ctime as u64));
    assert!(memberships[0].is_joined() && memberships[0].rejoins() == 0);

    memberships[0].leave().wait().unwrap();
    assert_eq!(listed(&other), ["a=", "b ü=3"]);
    assert!(!memberships[0].is_joined());
    memberships[0].leave().wait().unwrap();
    assert_eq!(memberships[0].update("5").wait().unwrap_err().code(), ErrorCode::Closed);
    drop(memberships);
    sandbox.await_children("/group", 0);
}

#[test]
fn of_concurrent_updates_the_last_one_stays() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let membership = join(&client, "a", "");
    all_at_once((1..=100).map(|number| membership.update(number.to_string())).collect());
    assert_eq!(listed(&client), ["a=100"]);
}

#[test]
fn a_name_that_a_live_member_has_is_refused_or_waited_for() {
    let sandbox = Sandbox::new();
    let (client, other) = (sandbox.client(), sandbox.client());
    let first = join(&client, "a", "first");
    let refusal =
        |client: &Client| client.group("/group").join("a", "").timeout(Duration::ZERO).wait().unwrap_err();
    let (foreign, own) = (refusal(&other), refusal(&client));
    assert_eq!((foreign.code(), own.code()), (ErrorCode::Timeout, ErrorCode::Timeout));
    assert!(foreign.message().contains(&format!("{:#x}", client.session_id().unwrap())), "{foreign}");
    assert!(own.message().contains("a member of this client"), "{own}");
    assert_eq!(client.group("/group").join("a", "").wait().unwrap_err().code(), ErrorCode::WouldDeadlock);

    let mut waiting = other.group("/group").join("a", "second");
    assert!(is_waiting(&mut waiting));
    assert_eq!(listed(&other), ["a=first"]);
    assert_eq!(refusal(&other).message(), foreign.message());
    drop(first);
    let second = waiting.wait_for(TIMEOUT).unwrap().unwrap();
    assert_eq!(listed(&client), ["a=second"]);

    // The delete of a dropped membership must not hit the next one.
    drop(second);
    let _third = other.group("/group").join("a", "third").wait().unwrap();
    assert_eq!(listed(&client), ["a=third"]);
}

#[test]
fn a_cancelled_join_leaves_no_node() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.client_through(&proxy);
    let _stays = join(&client, "a", "");
    proxy.hold_replies(true);
    let joining = started([client.group("/group").join("b", "")]);
    sandbox.await_children("/group", 2);
    drop(joining);
    proxy.hold_replies(false);
    sandbox.await_children("/group", 1);
}

#[test]
fn bad_arguments_are_refused_without_a_request() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.client_through(&proxy);
    let membership = join(&client, "a", "");
    requests(&client, &proxy);
    let group = client.group("/group");
    for name in ["", "a/b", ".", "..", "a\n", "_zkcoord-sweep", &"x".repeat(5000)] {
        let error = group.join(name, "").wait().unwrap_err();
        assert_eq!(error.argument().map(|argument| argument.name()), Some("name"), "{error}");
    }
    let long = vec![7; 1_000_001];
    assert_eq!(group.join("b", &long).wait().unwrap_err().code(), ErrorCode::InvalidArgument);
    assert_eq!(membership.update(&long).wait().unwrap_err().code(), ErrorCode::InvalidArgument);
    assert_eq!(client.group("group").members().wait().unwrap_err().code(), ErrorCode::InvalidArgument);
    assert_eq!(requests(&client, &proxy), 0);

    membership.update(&long[1..]).wait().unwrap();
    assert!(group.members().wait().unwrap()[0].data == long[1..]);
}

#[test]
fn a_persistent_child_is_no_member_and_keeps_its_name() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    sandbox.observer.create_all(&sandbox.path("/group/settings")).unwrap();
    let _member = join(&client, "a", "");
    assert_eq!(listed(&client), ["a="]);
    assert_eq!(next(&client.group("/group").watch()), ["a="]);
    assert_eq!(client.group("/group").join("settings", "").wait().unwrap_err().code(), ErrorCode::BadData);
    assert_eq!(sandbox.children("/group"), ["a", "settings"]);
}

#[test]
fn what_the_acl_forbids_fails_and_changes_nothing() {
    const READ: i32 = 1;
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let membership = join(&client, "a", "1");
    sandbox.observer.set_permissions(&sandbox.path("/group/a"), READ).unwrap();
    assert_eq!(membership.update("2").wait().unwrap_err().code(), ErrorCode::NotAuthorized);
    assert!(membership.is_joined());
    // The next node has the data that was stored.
    sandbox.observer.delete(&sandbox.path("/group/a")).unwrap();
    assert!(eventually(TIMEOUT, || membership.rejoins() == 1));
    assert_eq!(listed(&client), ["a=1"]);

    sandbox.observer.set_permissions(&sandbox.path("/group"), READ).unwrap();
    assert_eq!(client.group("/group").join("b", "").wait().unwrap_err().code(), ErrorCode::NotAuthorized);
    assert_eq!(membership.leave().wait().unwrap_err().code(), ErrorCode::NotAuthorized);
}

#[test]
fn a_member_undoes_what_others_do_to_its_node() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let (first, _second) = (join(&client, "a", "1"), join(&client, "b", "2"));
    let (sender, changes) = mpsc::channel();
    let _subscription = first.on_change(move |is_joined| sender.send(is_joined).unwrap()).unwrap();
    sandbox.observer.set(&sandbox.path("/group/a"), b"other").unwrap();
    assert!(eventually(TIMEOUT, || listed(&client) == ["a=1", "b=2"]));
    assert_eq!(first.rejoins(), 0);

    sandbox.observer.delete(&sandbox.path("/group/a")).unwrap();
    assert!(eventually(TIMEOUT, || first.rejoins() == 1));
    assert_eq!(listed(&client), ["b=2", "a=1"]);
    first.leave().wait().unwrap();
    let changes: Vec<_> = std::iter::from_fn(|| changes.recv_timeout(TIMEOUT).ok()).collect();
    assert_eq!(changes, [true, false, true, false]);
}

#[test]
fn a_detached_member_stays_until_its_client_is_closed() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    join(&client, "a", "").detach();
    let kept = join(&client, "b", "");
    let watch = client.group("/group").watch();
    assert_eq!(next(&watch), ["a=", "b="]);
    let mut waiting = watch.next();
    assert!(is_waiting(&mut waiting));

    client.close().wait().unwrap();
    sandbox.await_children("/group", 0);
    assert!(!kept.is_joined());
    assert_eq!(waiting.wait_for(TIMEOUT).unwrap().unwrap_err().code(), ErrorCode::Closed);
    assert_eq!(kept.update("1").wait().unwrap_err().code(), ErrorCode::Closed);
    kept.leave().wait().unwrap();
}

#[test]
fn a_watch_follows_the_group_from_before_its_directory_exists() {
    let sandbox = Sandbox::new();
    let (client, other) = (sandbox.client(), sandbox.client());
    let watch = client.group("/group").watch();
    assert!(next(&watch).is_empty());
    assert_eq!(watch.next().timeout(Duration::ZERO).wait().unwrap_err().code(), ErrorCode::Timeout);
    let (first, second) = (join(&other, "a", "1"), join(&other, "b", "2"));
    while next(&watch) != ["a=1", "b=2"] {}

    // A call that is cancelled loses no change.
    let mut cancelled = watch.next();
    assert!(is_waiting(&mut cancelled));
    first.update("3").wait().unwrap();
    settle(&client);
    drop(cancelled);
    assert_eq!(next(&watch), ["a=3", "b=2"]);

    // The names are the same before and after.
    first.leave().wait().unwrap();
    let first = join(&other, "a", "3");
    while next(&watch) != ["b=2", "a=3"] {}
    drop((first, second));
    while !next(&watch).is_empty() {}
}

#[test]
fn a_change_among_five_hundred_members_costs_a_watcher_at_most_two_requests() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let (watcher, members) = (sandbox.client_through(&proxy), sandbox.client());
    let group = members.group("/group");
    let _first = join(&members, "first", "");
    let _others = all_at_once((1..500).map(|number| group.join(format!("worker-{number}"), "")).collect());
    let watch = watcher.group("/group").watch();
    requests(&watcher, &proxy);
    assert_eq!(next(&watch).len(), 500);
    assert_eq!(requests(&watcher, &proxy), 502);

    let newcomer = join(&members, "new", "1");
    assert_eq!(next(&watch)[500], "new=1");
    assert_eq!(requests(&watcher, &proxy), 2);
    newcomer.update("2").wait().unwrap();
    assert_eq!(next(&watch)[500], "new=2");
    assert_eq!(requests(&watcher, &proxy), 1);
    newcomer.leave().wait().unwrap();
    assert_eq!(next(&watch).len(), 500);
    assert!(is_waiting(&mut watch.next()));
    assert!((1..=2).contains(&requests(&watcher, &proxy)));

    assert_eq!(listed(&watcher).len(), 500);
    assert_eq!(requests(&watcher, &proxy), 2 + 500_usize.div_ceil(15));
}

#[test]
fn a_group_is_listed_as_an_object_and_survives_a_sweep() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let _members = [join(&client, "a", "1"), join(&client, "0123456789abcdef0123456789abcdef", "")];
    let _deeper = client.group("/service/members").join("a", "").wait().unwrap();
    let objects = |path, depth| -> Vec<_> {
        let objects = client.inspect_all(path, depth).wait().unwrap();
        objects
            .iter()
            .map(|object| format!("{} {} {}", object.kind.name(), object.path, object.detail))
            .collect()
    };
    assert_eq!(objects("/", Depth::All), ["group /group 2 members", "group /service/members 1 member"]);
    assert_eq!(objects("/", Depth::Children), ["group /group 2 members", "directory /service 1 child"]);
    assert_eq!(objects("/service", Depth::Children), ["group /service/members 1 member"]);
    assert_eq!(objects("/group", Depth::Children), ["group /group 2 members"]);

    let report = client.sweep("/", SweepOptions::default().empty_directories(true)).wait().unwrap();
    assert_eq!((report.deleted, listed(&client).len()), (0, 2));
}
