//! Values that the callers of one client share, and loads that take too long.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;
use std::time::Duration;

use crate::support::misses::{KEY, contenders, misses, turn};
use crate::support::{DEADLINE, OUTLASTING_SESSION, Sandbox, TIMEOUT, is_waiting, settle};
use zkcoord::{ErrorCode, LoadTurn, Lookup, MissGuard, OnUnreachable, Op, SharedLookup, State};
use zkcoord_testkit::eventually;

fn begin(guard: &MissGuard) -> Op<SharedLookup> {
    guard.begin_shared(KEY).timeout(TIMEOUT)
}

fn loaded(lookup: &mut Op<SharedLookup>) -> u32 {
    match lookup.wait_for(TIMEOUT).unwrap().unwrap() {
        SharedLookup::Loaded(value) => *value.downcast_ref().unwrap(),
        other => panic!("{other:?}"),
    }
}

fn granted(lookup: &mut Op<SharedLookup>) -> LoadTurn {
    match lookup.wait_for(TIMEOUT).unwrap().unwrap() {
        SharedLookup::Load(turn) => turn,
        other => panic!("{other:?}"),
    }
}

#[test]
fn callers_that_wait_at_the_same_time_load_a_key_once() {
    let sandbox = Sandbox::new();
    let guard = sandbox.client().miss_guard("/misses");
    let loads = AtomicUsize::new(0);
    let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
    let all = (0..50).map(|_| {
        guard.load_shared(KEY, async || {
            // The others begin meanwhile.
            tokio::task::yield_now().await;
            assert!(eventually(TIMEOUT, || contenders(&sandbox) == 1));
            thread::sleep(Duration::from_millis(200));
            Ok::<_, zkcoord::Error>(Some(format!("load {}", loads.fetch_add(1, Ordering::Relaxed))))
        })
    });
    let values = runtime.block_on(futures_util::future::join_all(all));
    let values: Vec<_> = values.into_iter().map(|value| value.unwrap().unwrap()).collect();
    let loads = loads.into_inner();
    assert!(loads <= 2, "{loads} loads: {values:?}");
}

#[test]
fn a_shared_value_answers_only_lookups_that_began_before_its_load() {
    let sandbox = Sandbox::new();
    let guard = sandbox.client().miss_guard("/misses");
    let first = granted(&mut begin(&guard));
    let (mut next, mut waiting) = (begin(&guard), begin(&guard));
    assert!(is_waiting(&mut next) && is_waiting(&mut waiting));
    first.share(Arc::new(7_u32));
    assert!(
        is_waiting(&mut next) && is_waiting(&mut waiting),
        "the value may be older than their own writes"
    );
    first.report(true).wait().unwrap();
    let second = granted(&mut next);
    let mut late = begin(&guard);
    assert!(is_waiting(&mut late));
    second.share(Arc::new(8_u32));
    assert_eq!(loaded(&mut waiting), 8, "before the verdict");
    second.report(true).wait().unwrap();
    drop(granted(&mut late));
}

#[test]
fn a_holder_that_cannot_release_blocks_others_only_for_the_load_timeout() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let silent = sandbox.client_with(&proxy.address(), OUTLASTING_SESSION);
    let _turn = turn(&silent.miss_guard("/misses"), KEY);
    proxy.refuse(true);
    proxy.cut();
    let next = turn(&sandbox.client().miss_guard("/misses").load_timeout(Duration::from_millis(100)), KEY);
    assert!(eventually(TIMEOUT, || contenders(&sandbox) == 1), "the holder's node is still there");
    next.missed().wait().unwrap();
    assert_eq!(misses(&sandbox), 0);
    proxy.refuse(false);
}

#[test]
fn a_value_loaded_before_the_key_was_forgotten_is_not_shared_afterwards() {
    let sandbox = Sandbox::new();
    let guard = sandbox.client().miss_guard("/misses");
    let first = granted(&mut begin(&guard));
    sandbox.client().miss_guard("/misses").forget(KEY).timeout(TIMEOUT).wait().unwrap();
    let mut after = begin(&guard);
    assert!(is_waiting(&mut after));
    first.share(Arc::new(7_u32));
    first.report(true).wait().unwrap();
    drop(granted(&mut after));
}

#[test]
fn without_sharing_each_caller_loads_and_a_failed_load_is_not_shared() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let (shared, alone) = (client.miss_guard("/misses"), client.miss_guard("/misses").share(false));
    let first = granted(&mut begin(&shared));
    let mut waiting = begin(&alone);
    assert!(is_waiting(&mut waiting));
    first.share(Arc::new(7_u32));
    first.report(true).wait().unwrap();
    drop(granted(&mut waiting));
    let second = granted(&mut begin(&alone));
    let mut waiting = begin(&shared);
    assert!(is_waiting(&mut waiting));
    second.share(Arc::new(8_u32));
    // The load failed: there is no verdict.
    drop(second);
    drop(granted(&mut waiting));
}

#[test]
fn a_load_that_takes_too_long_lets_others_go_on_and_does_not_count() {
    let sandbox = Sandbox::new();
    let guard = |client: &zkcoord::Client| client.miss_guard("/misses").threshold(5);
    let (client, other) = (sandbox.client(), sandbox.client());
    let slow = turn(&guard(&client).load_timeout(DEADLINE), KEY);
    let (mut here, mut there) = (begin(&guard(&client)), begin(&guard(&other)));
    assert!(there.wait_for(Duration::ZERO).is_none());
    // The other client is ahead of the second lookup of this one, even if the slow turn has ended already.
    let key = format!("/misses/{}", sandbox.children("/misses")[0]);
    let is_of_other = |name: &String| {
        let stat = sandbox.observer.exists(&sandbox.path(&format!("{key}/{name}"))).unwrap();
        name.contains("-lock-")
            && stat.is_some_and(|stat| stat.ephemeral_owner == other.session_id().unwrap())
    };
    assert!(eventually(TIMEOUT, || sandbox.children(&key).iter().any(is_of_other)));
    assert!(is_waiting(&mut here));
    settle(&client);
    granted(&mut there).missed().wait().unwrap();
    assert!(matches!(here.wait_for(TIMEOUT).unwrap().unwrap(), SharedLookup::Absent), "by that miss");
    assert!(!slow.is_held());
    slow.report(false).wait().unwrap();
    assert_eq!(misses(&sandbox), 1);
    let error = client.miss_guard("/misses").load_timeout(Duration::ZERO).begin(KEY).wait().unwrap_err();
    assert!(error.message().contains("load_timeout"), "{error}");
}

#[test]
fn without_servers_a_guard_does_what_was_chosen() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.client_with(&proxy.address(), OUTLASTING_SESSION);
    let guard = |choice| client.miss_guard("/misses").on_unreachable(choice);
    proxy.refuse(true);
    proxy.cut();
    assert!(eventually(TIMEOUT, || client.state().unwrap() == State::Suspended));
    let at_once =
        |choice| guard(choice).begin(KEY).timeout(Duration::ZERO).wait().map_err(|error| error.code());
    assert_eq!(at_once(OnUnreachable::Raise).unwrap_err(), ErrorCode::ConnectionLost);
    assert!(matches!(at_once(OnUnreachable::Deny), Ok(Lookup::Absent)));
    assert!(matches!(at_once(OnUnreachable::Allow), Ok(Lookup::Load(_))));
    let patient = guard(OnUnreachable::Allow);
    for is_found in [true, false] {
        let first = granted(&mut begin(&patient));
        assert!(!first.is_held(), "others may load the key");
        let (mut next, mut waiting) = (begin(&patient), begin(&patient));
        assert!(is_waiting(&mut next));
        // Longer than it takes the servers for unreachable.
        assert!(waiting.wait_for(OUTLASTING_SESSION / 2).is_none());
        let conclude = |turn: LoadTurn, value: u32| {
            if is_found {
                turn.share(Arc::new(value));
            }
            turn.report(is_found).wait().unwrap();
        };
        conclude(first, 7);
        conclude(granted(&mut next), 8);
        match is_found {
            true => assert_eq!(loaded(&mut waiting), 8),
            false => assert!(matches!(waiting.wait_for(TIMEOUT).unwrap().unwrap(), SharedLookup::Absent)),
        }
    }
    proxy.refuse(false);
    assert!(eventually(TIMEOUT, || client.state().unwrap() == State::Connected));
    assert!(granted(&mut begin(&patient)).is_held());
}

#[test]
fn a_miss_from_an_outage_answers_no_lookup_that_begins_after_it() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.client_through(&proxy);
    let guard = client.miss_guard("/misses").on_unreachable(OnUnreachable::Allow);
    proxy.refuse(true);
    assert!(eventually(TIMEOUT, || client.state().unwrap() == State::Suspended));
    let slow = granted(&mut begin(&guard));
    assert!(!slow.is_held());
    proxy.refuse(false);
    assert!(eventually(TIMEOUT, || client.state().unwrap() == State::Connected));
    // The key exists now.
    guard.forget(KEY).timeout(TIMEOUT).wait().unwrap();
    let mut lookup = begin(&guard);
    assert!(is_waiting(&mut lookup));
    slow.missed().wait().unwrap();
    assert!(granted(&mut lookup).is_held());
}
