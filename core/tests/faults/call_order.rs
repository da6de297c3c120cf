//! The calls of one client are served in the order in which they started, whatever happens to their requests.

use std::sync::mpsc;
use std::time::Duration;

use crate::support::{
    SESSION, Sandbox, TIMEOUT, all_at_once, expire_while_cut_off, granted, settle, started, while_paused,
};
use zkcoord::{AcquireOptions, Client, ErrorCode, Guard, Op, State};
use zkcoord_testkit::{Op as Request, Proxy, eventually};

/// The number of calls for each lock.
const CALLS: u64 = 12;

/// The directory in which the calls for a lock queue, and a way to make the call with a number.
type Lock = (&'static str, fn(&Client, u64) -> Op<Guard>);

const LOCKS: [Lock; 7] = [
    ("/mutex", |client, _| client.mutex("/mutex").acquire()),
    ("/options", |client, _| {
        client.mutex("/options").acquire().options(AcquireOptions::new().on_queued(drop))
    }),
    ("/reentrant", |client, number| client.reentrant_mutex("/reentrant").owned_by(number + 1).acquire()),
    ("/rw", |client, number| match number % 2 {
        0 => client.rw_lock("/rw").write().acquire(),
        _ => client.rw_lock("/rw").read().acquire(),
    }),
    ("/semaphore/locks", |client, number| client.semaphore("/semaphore", 3).acquire(2 + number as usize % 2)),
    ("/multi/a", |client, _| client.multi_mutex(["/multi/a", "/multi/b"]).acquire()),
    ("/election", |client, _| client.election("/election").campaign()),
];

/// Calls that have started. Each drops its result at once, which releases a lock.
struct Calls {
    count: usize,
    served: mpsc::Receiver<zkcoord::Result<usize>>,
}

impl Calls {
    fn start<T: Send + 'static>(ops: impl Iterator<Item = Op<T>>) -> Calls {
        let (sender, served) = mpsc::channel();
        let mut count = 0;
        for op in ops {
            let sender = sender.clone();
            op.on_done(move |outcome| drop(sender.send(outcome.map(|_| count))));
            count += 1;
        }
        Calls { count, served }
    }

    #[track_caller]
    fn assert_in_order(self, what: &str) {
        let served: Vec<_> =
            (0..self.count).map(|_| self.served.recv_timeout(TIMEOUT).unwrap().unwrap()).collect();
        assert!(served.is_sorted(), "{what}: {served:?}");
    }
}

fn start_all(client: &Client) -> [Calls; LOCKS.len()] {
    LOCKS.map(|(_, acquire)| Calls::start((0..CALLS).map(|number| acquire(client, number))))
}

#[track_caller]
fn assert_all_in_order(sandbox: &Sandbox, calls: [Calls; LOCKS.len()]) {
    for ((directory, _), calls) in LOCKS.into_iter().zip(calls) {
        calls.assert_in_order(directory);
        sandbox.await_children(directory, 0);
    }
}

/// Returns a sandbox in which the directories of all locks exist, and a proxy for it.
fn with_directories() -> (Sandbox, Proxy) {
    let sandbox = Sandbox::new();
    LOCKS.iter().for_each(|(directory, _)| sandbox.observer.create_all(&sandbox.path(directory)).unwrap());
    let proxy = sandbox.proxy();
    (sandbox, proxy)
}

/// Returns a client that has no session until `proxy` passes on the replies.
fn connecting(sandbox: &Sandbox, proxy: &Proxy) -> Client {
    proxy.hold_replies(true);
    let builder = Client::builder(format!("{}{}", proxy.address(), sandbox.root));
    builder.session_timeout(SESSION).wait(false).connect().wait().unwrap()
}

fn disconnect(client: &Client, proxy: &Proxy) {
    proxy.refuse(true);
    assert!(eventually(TIMEOUT, || client.state().unwrap() == State::Suspended));
}

#[test]
fn every_kind_of_lock_keeps_the_order_on_a_new_path() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    assert_all_in_order(&sandbox, while_paused(&client, || start_all(&client)));
}

#[test]
fn the_messages_of_many_new_orders_stay_in_sequence() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let messages = |order| Calls::start((0..3).map(|_| client.mutex(format!("/orders/{order}")).acquire()));
    let orders: Vec<_> = while_paused(&client, || (0..120).map(messages).collect());
    orders.into_iter().for_each(|calls| calls.assert_in_order("an order"));
}

#[test]
fn calls_before_the_first_connection_keep_their_order() {
    let (sandbox, proxy) = with_directories();
    let client = connecting(&sandbox, &proxy);
    let calls = start_all(&client);
    proxy.hold_replies(false);
    assert_all_in_order(&sandbox, calls);
}

#[test]
fn calls_during_a_reconnect_keep_their_order_and_create_one_node_each() {
    let (sandbox, proxy) = with_directories();
    let client = sandbox.client_through(&proxy);
    disconnect(&client, &proxy);
    let calls = start_all(&client);
    proxy.refuse(false);
    assert_all_in_order(&sandbox, calls);

    let _holder = granted(&mut client.mutex("/mutex").acquire());
    disconnect(&client, &proxy);
    let _waiting = started((0..CALLS).map(|_| client.mutex("/mutex").acquire()));
    proxy.clear_frames();
    proxy.refuse(false);
    sandbox.await_children("/mutex", 1 + CALLS as usize);
    settle(&client);
    let creates = proxy.frames().iter().filter(|frame| frame.is_request(Request::Create)).count();
    assert_eq!(creates, CALLS as usize);
}

#[test]
fn calls_keep_their_order_if_a_request_or_a_reply_is_lost() {
    for swallow in [Proxy::swallow_request, Proxy::swallow_reply] {
        let (sandbox, proxy) = with_directories();
        let client = sandbox.client_through(&proxy);
        let rule = swallow(&proxy, Request::Create, 5);
        assert_all_in_order(&sandbox, while_paused(&client, || start_all(&client)));
        assert_eq!(rule.fired(), 1);
    }
}

#[test]
fn calls_keep_their_order_if_the_session_expires_before_they_queue() {
    let (sandbox, proxy) = with_directories();
    let client = sandbox.client_through(&proxy);
    let mut calls = None;
    expire_while_cut_off(&client, &proxy, || calls = Some(start_all(&client)));
    assert_all_in_order(&sandbox, calls.unwrap());
}

#[test]
fn a_call_that_is_not_awaited_or_gives_up_holds_up_no_later_one() {
    let (sandbox, proxy) = with_directories();
    let client = sandbox.client_through(&proxy);
    let read = || client.rw_lock("/rw").read().acquire();
    disconnect(&client, &proxy);
    let _never_started = read();
    let [dropped, _never_awaited, mut timed_out, mut last] =
        started([read(), read(), read().timeout(Duration::from_millis(300)), read()]).try_into().unwrap();
    drop(dropped);
    assert_eq!(timed_out.wait_for(TIMEOUT).unwrap().unwrap_err().code(), ErrorCode::Timeout);
    proxy.refuse(false);
    let _guard = granted(&mut last);
    sandbox.await_children("/rw", 2);
}

#[test]
fn creates_do_not_wait_for_the_responses_to_earlier_ones() {
    let (sandbox, proxy) = with_directories();
    let client = sandbox.client_through(&proxy);
    let calls = while_paused(&client, || {
        proxy.hold_replies(true);
        Calls::start((0..CALLS).map(|_| client.mutex("/mutex").acquire()))
    });
    sandbox.await_children("/mutex", CALLS as usize);
    proxy.hold_replies(false);
    calls.assert_in_order("/mutex");
}

#[test]
fn the_waiters_of_a_limiter_keep_their_order_while_the_client_connects() {
    let (sandbox, proxy) = with_directories();
    let client = connecting(&sandbox, &proxy);
    let limiter = client.rate_limiter("/limiter", 20, Duration::from_millis(200));
    let start = || Calls::start((0..40).map(|_| limiter.acquire(1)));
    let calls = start();
    proxy.hold_replies(false);
    calls.assert_in_order("before the first connection");

    disconnect(&client, &proxy);
    let calls = start();
    proxy.refuse(false);
    calls.assert_in_order("during a reconnect");
}

#[test]
fn the_writes_of_a_guard_keep_their_order_during_a_reconnect() {
    let (sandbox, proxy) = with_directories();
    let client = sandbox.client_through(&proxy);
    let guard = granted(&mut client.mutex("/mutex").acquire());
    guard.create("/data", "").timeout(TIMEOUT).wait().unwrap();
    disconnect(&client, &proxy);
    // Each write fails unless it directly follows the one before it.
    let writes = started((0..40).map(|version| guard.set_data("/data", "", Some(version))));
    proxy.refuse(false);
    all_at_once(writes);
}
