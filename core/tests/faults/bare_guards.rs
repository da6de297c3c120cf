//! What a close does with guards that no block or function stands for.

use std::sync::mpsc;
use std::thread;
use std::time::{Duration, Instant};

use zkcoord::Closer;
use zkcoord::{Client, ErrorCode, Guard, Loss, unique_owner};
use zkcoord_testkit::{Frame, Op, shared};

use crate::support::{OUTLASTING_SESSION, Sandbox, TIMEOUT, granted, is_waiting};

const SHORT: Duration = Duration::from_millis(300);
/// A grace period that outlasts the test.
const LONG: Duration = Duration::from_secs(3600);

fn connect(sandbox: &Sandbox, grace: Duration) -> Client {
    let builder = Client::builder(format!("{}{}", shared().hosts(), sandbox.root));
    builder.grace_period(grace).connect().wait().unwrap()
}

/// Returns the result of `work` on a thread that lives until the second value is dropped.
fn on_live_thread<T: Send + 'static>(
    client: &Client,
    work: impl FnOnce(Client) -> T + Send + 'static,
) -> (T, mpsc::Sender<()>) {
    let (client, (sender, result), (life, ended)) = (client.clone(), mpsc::channel(), mpsc::channel());
    thread::spawn(move || {
        drop(sender.send(work(client)));
        ended.recv()
    });
    (result.recv().unwrap(), life)
}

fn nodes_left(sandbox: &Sandbox, guard: &Guard) -> usize {
    let exists = |node: &str| sandbox.observer.exists(&sandbox.path(node)).unwrap().is_some();
    guard.tokens().unwrap().iter().filter(|(node, _)| exists(node)).count()
}

const WAYS: [fn(Client) -> Guard; 8] = [
    |client| granted(&mut client.mutex("/lock").acquire()),
    |client| client.mutex("/lock").try_acquire().timeout(TIMEOUT).wait().unwrap().unwrap(),
    |client| granted(&mut client.mutex("/lock").handoff(3).acquire()),
    |client| granted(&mut client.reentrant_mutex("/lock").owned_by(1).acquire()),
    |client| granted(&mut client.rw_lock("/lock").write().acquire()),
    |client| granted(&mut client.semaphore("/slots", 2).acquire(2)),
    |client| granted(&mut client.multi_mutex(["/a", "/b"]).acquire()),
    |client| granted(&mut client.election("/leader").campaign()),
];

#[test]
fn a_close_waits_for_the_guard_of_another_thread() {
    for acquire in WAYS {
        let sandbox = Sandbox::new();
        let client = connect(&sandbox, LONG);
        let (guard, _life) = on_live_thread(&client, acquire);
        let mut closing = client.close();
        assert!(is_waiting(&mut closing), "{guard:?}");
        assert_eq!(guard.lost().timeout(TIMEOUT).wait().unwrap(), Loss::Resigned);
        guard.create("/checkpoint", "").timeout(TIMEOUT).wait().unwrap();
        assert_eq!(nodes_left(&sandbox, &guard), guard.tokens().unwrap().len());
        guard.release().wait().unwrap();
        closing.wait_for(TIMEOUT).unwrap().unwrap();
        assert_eq!(nodes_left(&sandbox, &guard), 0);
    }
}

#[test]
fn a_close_waits_for_a_turn_and_a_shard_that_were_never_started() {
    let sandbox = Sandbox::new();
    let client = connect(&sandbox, LONG);
    let (run, _life) = on_live_thread(&client, |client| client.once("/job").begin().wait().unwrap().unwrap());
    let mut closing = client.close();
    assert!(is_waiting(&mut closing));
    run.succeed().timeout(TIMEOUT).wait().unwrap();
    drop(run);
    closing.wait_for(TIMEOUT).unwrap().unwrap();

    let client = connect(&sandbox, LONG);
    let ((guard, _worker), _life) = on_live_thread(&client, |client| {
        let worker = client.shards("/shards", 1).worker().unwrap();
        (worker.next().timeout(TIMEOUT).wait().unwrap().unwrap().1, worker)
    });
    let mut closing = client.close();
    assert!(is_waiting(&mut closing));
    assert_eq!(nodes_left(&sandbox, &guard), 1);
    drop(guard);
    closing.wait_for(TIMEOUT).unwrap().unwrap();
}

#[test]
fn a_close_waits_for_the_guard_of_another_task_but_not_for_its_own() {
    let sandbox = Sandbox::new();
    let client = connect(&sandbox, LONG);
    let (mutex, own) = (client.mutex("/lock"), client.mutex("/own"));
    let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
    let guard = runtime.block_on(runtime.spawn(async move { mutex.acquire().await })).unwrap().unwrap();
    let closer = runtime.spawn(async move { (own.acquire().await.unwrap(), client.close()) });
    let (_own, mut closing) = runtime.block_on(closer).unwrap();
    assert!(is_waiting(&mut closing));
    drop(guard);
    closing.wait_for(TIMEOUT).unwrap().unwrap();
}

#[test]
fn the_guards_of_the_closer_and_of_an_ended_thread_go_at_once() {
    for acquire in WAYS {
        let sandbox = Sandbox::new();
        let client = connect(&sandbox, LONG);
        let (own, other) = (acquire(client.clone()), client.mutex("/ended"));
        let ended = thread::spawn(move || granted(&mut other.acquire())).join().unwrap();
        client.close().wait_for(TIMEOUT).unwrap().unwrap();
        for guard in [own, ended] {
            assert_eq!(nodes_left(&sandbox, &guard), 0);
            guard.release().wait().unwrap();
        }
    }
}

#[test]
fn a_guard_keeps_its_lock_beyond_the_grace_period_and_its_release_waits_for_the_delete() {
    for acquire in WAYS {
        let sandbox = Sandbox::new();
        let client = connect(&sandbox, SHORT);
        let ((guard, _life), began) = (on_live_thread(&client, acquire), Instant::now());
        client.close().wait_for(TIMEOUT).unwrap().unwrap();
        assert!(began.elapsed() >= SHORT);
        let answer = sandbox.client().ask_holder(guard.node()).timeout(TIMEOUT).wait().unwrap().unwrap();
        let answer = String::from_utf8(answer).unwrap();
        assert!(answer.contains("hold\tclosed\t") && answer.contains("bare_guards.rs:"), "{answer}");
        thread::sleep(SHORT);
        assert_eq!(nodes_left(&sandbox, &guard), guard.tokens().unwrap().len());
        let released = Instant::now();
        guard.release().wait().unwrap();
        assert!(nodes_left(&sandbox, &guard) == 0 || released.elapsed() >= Duration::from_secs(1));
    }
}

#[test]
fn only_one_release_after_a_close_waits_for_a_silent_server() {
    const GUARDS: u64 = 30;
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let builder = Client::builder(format!("{}{}", proxy.address(), sandbox.root));
    let client = builder.session_timeout(OUTLASTING_SESSION).grace_period(SHORT).connect().wait().unwrap();
    let (guards, _life) = on_live_thread(&client, |client| {
        Vec::from_iter((0..GUARDS).map(|it| granted(&mut client.mutex(format!("/lock{it}")).acquire())))
    });
    client.close().wait_for(TIMEOUT).unwrap().unwrap();
    proxy.stall(true);
    let began = Instant::now();
    for guard in &guards {
        guard.release().wait().unwrap();
    }
    assert!(began.elapsed() < Duration::from_secs(GUARDS / 2));
}

#[test]
fn a_parked_guard_is_freed_when_its_process_asks_again_and_its_release_fails() {
    for (way, asks_early) in (0..WAYS.len()).flat_map(|way| [(way, false), (way, true)]) {
        let (acquire, is_try) = (WAYS[way], way == 1);
        let sandbox = Sandbox::new();
        let (client, other) = (connect(&sandbox, SHORT), sandbox.client());
        let ((guard, _life), began) = (on_live_thread(&client, acquire), Instant::now());
        let mut closing = client.close();
        // A try would be refused during the grace period.
        let outcome = closing.wait_for(if asks_early && !is_try { Duration::ZERO } else { TIMEOUT });
        let _again = acquire(other);
        assert!(began.elapsed() >= SHORT);
        outcome.or_else(|| closing.wait_for(TIMEOUT)).unwrap().unwrap();
        let error = guard.release().wait().unwrap_err();
        assert_eq!(error.code(), ErrorCode::LockLost);
        assert!(error.to_string().contains("freed after the grace period"), "{error}");
    }
}

#[test]
fn a_freed_guard_costs_later_calls_no_request() {
    let sandbox = Sandbox::new();
    let (client, proxy) = (connect(&sandbox, SHORT), sandbox.proxy());
    let (_guard, _life) = on_live_thread(&client, WAYS[0]);
    client.close().wait_for(TIMEOUT).unwrap().unwrap();
    let other = sandbox.client_through(&proxy);
    WAYS[0](other.clone()).release().wait().unwrap();
    proxy.clear_frames();
    let _again = WAYS[0](other);
    let frames = proxy.frames();
    let is_write =
        |frame: &&Frame| [Op::Create, Op::Delete, Op::Multi].into_iter().any(|op| frame.is_request(op));
    assert_eq!(frames.iter().filter(is_write).count(), 1, "{frames:?}");
}

#[test]
fn the_release_of_a_kept_guard_fails_if_its_node_was_deleted() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.client_through(&proxy);
    let guard = WAYS[0](client.clone());
    guard.note_scoped();
    client.close().wait_for(TIMEOUT).unwrap().unwrap();
    sandbox.observer.delete(&sandbox.path(guard.node())).unwrap();
    // Nothing else keeps the session.
    assert!(proxy.wait_for(TIMEOUT, |frames| frames.iter().any(|it| it.is_request(Op::CloseSession))));
    let error = guard.release().wait().unwrap_err();
    assert!(error.code() == ErrorCode::LockLost && error.message().contains("deleted"), "{error}");
}

#[test]
fn a_parked_guard_is_freed_only_for_the_same_lock_whatever_the_chroot() {
    let (sandbox, elsewhere) = (Sandbox::new(), Sandbox::new());
    let client = connect(&sandbox, SHORT);
    let (guard, _life) = on_live_thread(&client, WAYS[0]);
    client.close().wait_for(TIMEOUT).unwrap().unwrap();
    drop(WAYS[0](elsewhere.client()));
    assert_eq!(nodes_left(&sandbox, &guard), 1);
    let without_chroot = Client::connect(shared().hosts()).wait().unwrap();
    assert!(
        without_chroot.mutex(sandbox.path("/lock")).try_acquire().timeout(TIMEOUT).wait().unwrap().is_some()
    );
}

#[test]
fn a_call_that_can_share_the_lock_frees_a_guard_only_if_it_has_to_wait() {
    let read: fn(Client) -> Guard = |client| granted(&mut client.rw_lock("/lock").read().acquire());
    let permit: fn(Client) -> Guard = |client| granted(&mut client.semaphore("/slots", 2).acquire(1));
    let sandbox = Sandbox::new();
    let client = connect(&sandbox, SHORT);
    let kept = [read, permit].map(|acquire| on_live_thread(&client, acquire));
    let other = connect(&sandbox, Duration::from_secs(3));
    client.close().wait_for(TIMEOUT).unwrap().unwrap();
    for (acquire, (guard, _)) in [read, permit].iter().zip(&kept) {
        acquire(other.clone()).release().wait().unwrap();
        assert_eq!(nodes_left(&sandbox, guard), 1, "{guard:?}");
    }
    // A writer of another process makes the next read wait for the kept one.
    let writer = sandbox.path("/lock/_c_6b2ff3c8-0a5b-4f4c-9d39-0b1f0d1e2a3b-__WRIT__0000000001");
    sandbox.observer.create_ephemeral(&writer, b"").unwrap();
    let mut reading = other.rw_lock("/lock").read().acquire();
    assert!(is_waiting(&mut reading));
    assert!(zkcoord_testkit::eventually(TIMEOUT, || nodes_left(&sandbox, &kept[0].0) == 0));
}

#[test]
fn a_guard_that_is_granted_during_a_close_keeps_its_lock_too() {
    let sandbox = Sandbox::new();
    let client = connect(&sandbox, Duration::from_secs(3));
    let block = granted(&mut client.mutex("/block").acquire());
    block.start_block(unique_owner(), unique_owner()).unwrap();
    let mut closing = client.close();
    assert!(closing.wait_for(Duration::ZERO).is_none());
    let (guard, _life) = on_live_thread(&client, WAYS[0]);
    drop(block);
    closing.wait_for(TIMEOUT).unwrap().unwrap();
    thread::sleep(SHORT);
    assert_eq!(nodes_left(&sandbox, &guard), 1);
    guard.release().wait().unwrap();
    sandbox.await_children("/lock", 0);
}

#[test]
fn a_guard_is_told_to_stop_only_after_the_blocks() {
    let sandbox = Sandbox::new();
    let client = connect(&sandbox, LONG);
    let (guard, _life) = on_live_thread(&client, WAYS[0]);
    let block = granted(&mut client.mutex("/block").acquire());
    block.start_block(unique_owner(), unique_owner()).unwrap();
    let mut closing = client.close();
    assert!(is_waiting(&mut closing));
    assert!(!block.is_held() && guard.is_held());
    drop(block);
    assert_eq!(guard.lost().timeout(TIMEOUT).wait().unwrap(), Loss::Resigned);
    drop(guard);
    closing.wait_for(TIMEOUT).unwrap().unwrap();
}

#[test]
fn a_guard_that_is_told_late_has_a_whole_grace_period_to_stop() {
    const GRACE: Duration = Duration::from_secs(6);
    let sandbox = Sandbox::new();
    let client = connect(&sandbox, GRACE);
    let (guard, _life) = on_live_thread(&client, WAYS[0]);
    let block = granted(&mut client.mutex("/block").acquire());
    block.start_block(unique_owner(), unique_owner()).unwrap();
    let (began, mut closing) = (Instant::now(), client.close());
    assert!(is_waiting(&mut closing));
    assert_eq!(guard.lost().timeout(TIMEOUT).wait().unwrap(), Loss::Resigned);
    drop(block);
    let mut again = sandbox.client().mutex("/lock").acquire();
    assert!(again.wait_for(Duration::ZERO).is_none());
    thread::sleep((GRACE + SHORT).saturating_sub(began.elapsed()));
    guard.create("/checkpoint", "").timeout(TIMEOUT).wait().unwrap();
    drop(guard);
    closing.wait_for(TIMEOUT).unwrap().unwrap();
}

#[test]
fn a_guard_keeps_its_lock_if_the_close_returns_earlier() {
    let interrupt = |client: &Client| {
        let mut closer = Closer::current();
        (closer.follows_signal, closer.blocks_thread) = (true, true);
        client.close_as(closer)
    };
    for is_interrupted in [true, false] {
        let sandbox = Sandbox::new();
        let client = connect(&sandbox, LONG);
        let acquire = |client: Client| granted(&mut client.multi_mutex(["/a", "/b"]).acquire());
        let ((guard, _life), mut closing) = match is_interrupted {
            true => ((acquire(client.clone()), mpsc::channel().0), interrupt(&client)),
            false => (on_live_thread(&client, acquire), client.close().timeout(SHORT)),
        };
        let _may_time_out = closing.wait_for(TIMEOUT).unwrap();
        thread::sleep(SHORT * 3);
        assert_eq!(nodes_left(&sandbox, &guard), 2);
        guard.release().wait().unwrap();
        sandbox.await_children("/a", 0);
        sandbox.await_children("/b", 0);
    }
}

#[test]
fn a_guard_stays_held_under_a_function_that_is_not_told_to_stop() {
    let sandbox = Sandbox::new();
    let client = connect(&sandbox, LONG);
    let ((outer, inner), _life) = on_live_thread(&client, |client| {
        let outer = granted(&mut client.mutex("/outer").acquire());
        outer.start_function(unique_owner(), false).unwrap();
        (outer, granted(&mut client.mutex("/inner").acquire()))
    });
    let mut closing = client.close();
    assert!(is_waiting(&mut closing));
    assert!(inner.is_held());
    drop((inner, outer));
    closing.wait_for(TIMEOUT).unwrap().unwrap();
}
