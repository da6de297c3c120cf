//! The queue through which one client writes the changes of a crowd.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Barrier;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::scope;
use std::time::Duration;

use crate::support::{Sandbox, TIMEOUT, all_at_once, outcomes_at_once, started, while_paused};
use zkcoord::{Acl, Client, CounterFormat, Depth, ErrorCode, Op as Call, SweepOptions};
use zkcoord_testkit::{Op, Proxy, eventually, shared};

const QUEUE: &str = "/c/_zkcoord-queue1-i64-0";

/// The size of a crowd.
const CLIENTS: usize = 8;

fn add(client: &Client, n: i64) -> i64 {
    client.counter("/c").add(n).timeout(TIMEOUT).wait().unwrap()
}

fn value(sandbox: &Sandbox) -> i64 {
    i64::from_be_bytes(data(sandbox, "/c").unwrap().try_into().unwrap())
}

fn data(sandbox: &Sandbox, path: &str) -> Option<Vec<u8>> {
    sandbox.observer.data(&sandbox.path(path)).unwrap().map(|(data, _)| data)
}

fn create(sandbox: &Sandbox, path: &str, data: &[u8]) {
    sandbox.observer.create(&sandbox.path(path), data).unwrap();
}

/// Returns the part of a request's name that stands for the record of a client that has stopped.
fn stopped(number: usize) -> String {
    format!("{}-{number}", "ab".repeat(16))
}

fn record(number: usize) -> String {
    format!("/c/_zkcoord-{}", stopped(number))
}

/// Creates a counter at 0, with the records of five clients that have stopped.
fn crowded(sandbox: &Sandbox) {
    create(sandbox, "/c", &[0; 8]);
    (0..5)
        .for_each(|number| create(sandbox, &record(number), &[&[0; 8][..], &3600u32.to_be_bytes()].concat()));
}

/// Creates the request of a stopped client. `rest` is the part of its name between the record and the number.
fn leave_request(sandbox: &Sandbox, queue: &str, client: usize, rest: &str) {
    create(sandbox, &format!("{queue}/{}_{rest}_0000000000", stopped(client)), b"");
}

/// Makes a client post its next change, behind a stopped client's request to add 100.
fn invite(sandbox: &Sandbox, queue: &str, client: &Client) {
    assert_eq!(add(client, 0), 0);
    create(sandbox, queue, b"");
    leave_request(sandbox, queue, 0, "0_3600_a:100");
    // The first write shows the new child, and the second lists it.
    assert_eq!([add(client, 0), add(client, 0)], [0; 2]);
}

/// Returns an [invited](invite) client behind a proxy.
fn about_to_post(sandbox: &Sandbox) -> (Proxy, Client) {
    let proxy = sandbox.proxy();
    let client = sandbox.client_through(&proxy);
    crowded(sandbox);
    invite(sandbox, QUEUE, &client);
    (proxy, client)
}

/// Starts a change, and cuts its client off once the request is in the queue.
fn post_and_cut_off<T: Send + 'static>(proxy: &Proxy, change: Call<T>) -> Call<T> {
    let rule = proxy.swallow_reply(Op::Multi, 1);
    proxy.refuse_new();
    let mut change = started([change]);
    assert!(rule.wait_fired(TIMEOUT));
    change.remove(0)
}

/// Lets a client add 0 until it has served the queue.
fn serve(sandbox: &Sandbox, queue: &str, client: &Client) {
    assert!(eventually(TIMEOUT, || add(client, 0) >= 100));
    assert_eq!(sandbox.children(queue), [""; 0]);
}

fn close(client: &Client) {
    client.close().timeout(TIMEOUT).wait().unwrap();
}

/// Runs `work` on a thread for each of a crowd of clients, which are far enough from the server to compete. Closes them afterwards.
fn in_a_crowd<T: Send>(sandbox: &Sandbox, work: impl Fn(usize, &Client) -> T + Sync) -> Vec<T> {
    let (proxy, all) = (sandbox.proxy(), Barrier::new(CLIENTS));
    proxy.delay(Duration::from_millis(2));
    scope(|scope| {
        let run = |number| {
            let (client, work, all) = (sandbox.client_through(&proxy), &work, &all);
            scope.spawn(move || {
                all.wait();
                let result = work(number, &client);
                close(&client);
                result
            })
        };
        let threads: Vec<_> = (0..CLIENTS).map(run).collect();
        threads.into_iter().map(|thread| thread.join().unwrap()).collect()
    })
}

fn version(sandbox: &Sandbox, path: &str) -> i32 {
    sandbox.observer.exists(&sandbox.path(path)).unwrap().unwrap().version
}

#[test]
fn a_crowd_sells_each_item_once_and_shares_its_writes() {
    for format in [CounterFormat::I64, CounterFormat::I32, CounterFormat::Text] {
        let sandbox = Sandbox::new();
        let stock = |client: &Client| client.counter("/c").format(format).min(0);
        let manager = sandbox.client();
        stock(&manager).set(200).timeout(TIMEOUT).wait().unwrap();
        close(&manager);
        let sold = in_a_crowd(&sandbox, |_, client| {
            let sell = || match stock(client).decrement().timeout(TIMEOUT).wait() {
                Err(error) if error.code() == ErrorCode::Overflow => None,
                left => Some(left.unwrap()),
            };
            Vec::from_iter(std::iter::from_fn(sell))
        });
        assert!(sold.iter().all(|own| own.is_sorted_by(|a, b| a > b)));
        let mut sold = sold.concat();
        sold.sort_unstable();
        assert_eq!(sold, Vec::from_iter(0..200));
        assert!(version(&sandbox, "/c") < 200, "no write has sold two items");
        let queue = format!("_zkcoord-queue1-{}-0", format.name());
        assert!(sandbox.children("/c").iter().all(|name| *name == queue), "only an empty container is left");
        assert_eq!(sandbox.children(&format!("/c/{queue}")), [""; 0]);
    }
}

#[test]
fn a_crowd_counts_each_event_once_and_keeps_the_max() {
    let sandbox = Sandbox::new();
    let counts = in_a_crowd(&sandbox, |_, client| {
        let events = client.window_counter("/c", Duration::from_secs(3600), 60).max(200);
        let add = || match events.add(1).timeout(TIMEOUT).wait() {
            Err(error) if error.code() == ErrorCode::Overflow => None,
            count => Some(count.unwrap()),
        };
        Vec::from_iter(std::iter::from_fn(add))
    });
    let mut counts = counts.concat();
    counts.sort_unstable();
    assert_eq!(counts, Vec::from_iter(1..=200));
    assert!(version(&sandbox, "/c") < 200, "no write has counted two events");
}

#[test]
fn an_expired_window_counter_goes_with_its_queue() {
    let sandbox = Sandbox::new();
    let (client, swept) = (sandbox.client(), sandbox.client());
    for (client, path) in [(&client, "/closed"), (&swept, "/swept")] {
        client.window_counter(path, Duration::from_millis(1), 1).add(1).timeout(TIMEOUT).wait().unwrap();
        create(&sandbox, &format!("{path}/_zkcoord-queue1-window-1000-1-0"), b"");
    }
    create(&sandbox, "/swept/other", b"");
    let count = || client.window_counter("/swept", Duration::from_millis(1), 1).count();
    assert!(eventually(TIMEOUT, || count().timeout(TIMEOUT).wait().unwrap() == 0));
    close(&swept);
    sandbox.observer.delete(&sandbox.path("/swept/other")).unwrap();
    let sweep = || client.sweep("/swept", SweepOptions::new()).timeout(TIMEOUT).wait().unwrap();
    assert!(eventually(TIMEOUT, || sweep().deleted == 1));
    close(&client);
    assert_eq!(sandbox.children(""), [""; 0]);
}

#[test]
fn every_kind_of_change_gets_its_own_outcome_from_the_queue() {
    let sandbox = Sandbox::new();
    let (_proxy, client) = about_to_post(&sandbox);
    let counter = client.counter("/c").max(150);
    let (sums, swaps, numbers) = while_paused(&client, || {
        let sums = started([counter.add(1), counter.add(1), counter.add(99), counter.add_saturating(99)]);
        let swaps = started([counter.compare_and_set(0, 1), counter.compare_and_set(150, 7)]);
        (sums, swaps, started([counter.reserve(3)]))
    });
    let sums = outcomes_at_once(sums).into_iter().map(|sum| sum.map_err(|error| error.code()));
    assert_eq!(Vec::from_iter(sums), [Ok(101), Ok(102), Err(ErrorCode::Overflow), Ok(150)]);
    assert_eq!((all_at_once(swaps), all_at_once(numbers).pop()), (vec![false, true], Some(8..=10)));
    assert_eq!(value(&sandbox), 10);
    let result = data(&sandbox, &record(0)).unwrap();
    assert_eq!(result[..13], [&[0; 8][..], &3600u32.to_be_bytes(), &[2]].concat());
    assert_eq!(result[29..], 0i64.to_be_bytes(), "the stopped client's result is the value before its add");
}

#[test]
fn a_change_counts_once_whichever_message_is_lost() {
    let (post, combining_write) = (1, 2);
    for nth in [post, combining_write] {
        for swallow in [Proxy::swallow_request, Proxy::swallow_reply] {
            let sandbox = Sandbox::new();
            let (proxy, client) = about_to_post(&sandbox);
            let rule = swallow(&proxy, Op::Multi, nth);
            assert_eq!(add(&client, 1) % 100, 1);
            assert_eq!(rule.fired(), 1);
            serve(&sandbox, QUEUE, &client);
            assert_eq!(value(&sandbox), 101);
        }
    }
}

#[test]
fn a_result_outlasts_the_session_of_its_client() {
    let sandbox = Sandbox::new();
    let (proxy, client) = about_to_post(&sandbox);
    let session = client.session_id().unwrap();
    let change = post_and_cut_off(&proxy, client.counter("/c").add(1));
    serve(&sandbox, QUEUE, &sandbox.client());
    shared().expire(session).unwrap();
    proxy.refuse(false);
    assert_eq!((all_at_once(vec![change]), value(&sandbox)), (vec![101], 101));
}

#[test]
fn a_posted_change_that_times_out_is_indeterminate_and_may_be_applied() {
    let sandbox = Sandbox::new();
    let (proxy, client) = about_to_post(&sandbox);
    let change = post_and_cut_off(&proxy, client.counter("/c").add(1).timeout(Duration::from_secs(3)));
    assert_eq!(change.wait().unwrap_err().code(), ErrorCode::Indeterminate);
    serve(&sandbox, QUEUE, &sandbox.client());
    assert_eq!(value(&sandbox), 101);
}

#[test]
fn a_posted_change_whose_record_another_program_deletes_is_indeterminate() {
    let sandbox = Sandbox::new();
    let (proxy, client) = about_to_post(&sandbox);
    let change = post_and_cut_off(&proxy, client.counter("/c").add(1));
    let is_own = |name: &String| !name.contains("abab") && !name.contains("queue");
    let own = sandbox.children("/c").into_iter().find(is_own).unwrap();
    serve(&sandbox, QUEUE, &sandbox.client());
    sandbox.observer.delete(&sandbox.path(&format!("/c/{own}"))).unwrap();
    proxy.refuse(false);
    assert_eq!(outcomes_at_once(vec![change]).remove(0).unwrap_err().code(), ErrorCode::Indeterminate);
    assert_eq!(add(&client, 0), 101, "it was not tried again");
}

#[test]
fn damaged_and_foreign_requests_are_not_applied_and_block_nobody() {
    let sandbox = Sandbox::new();
    let (_proxy, client) = about_to_post(&sandbox);
    let too_many = "0_3600_a:1000*1001";
    for rest in
        ["7_3600_a:1000", "-1_3600_a:1000", "0_3600_z:1000", "0_3600_a:1e3", "0_3600_", "0_a:1000", too_many]
    {
        leave_request(&sandbox, QUEUE, 1, rest);
    }
    leave_request(&sandbox, QUEUE, 99, "0_3600_a:1000");
    leave_request(&sandbox, QUEUE, 2, "0_3600_a:1000");
    create(&sandbox, &format!("{QUEUE}/{}_0_3600_a:1000_0000000000/undeletable", stopped(2)), b"");
    create(&sandbox, &format!("{QUEUE}/notes"), b"");
    assert_eq!([add(&client, 1), add(&client, 1), add(&client, 1)], [101, 102, 103]);
    assert_eq!((version(&sandbox, &record(1)), version(&sandbox, &record(2))), (0, 0));
}

#[test]
fn a_deletion_leaves_unread_results_and_the_last_client_removes_the_node() {
    let sandbox = Sandbox::new();
    let (proxy, client) = about_to_post(&sandbox);
    let change = post_and_cut_off(&proxy, client.counter("/c").add(1));
    let deleter = sandbox.client();
    serve(&sandbox, QUEUE, &deleter);
    // The stopped client comes back and leaves, and the server removes the empty queue.
    [&record(0), QUEUE].iter().for_each(|path| sandbox.observer.delete(&sandbox.path(path)).unwrap());
    deleter.counter("/c").delete().timeout(TIMEOUT).wait().unwrap();
    assert_eq!(deleter.counter("/c").default(7).get().timeout(TIMEOUT).wait().unwrap(), 7);
    close(&deleter);
    proxy.refuse(false);
    assert_eq!(all_at_once(vec![change]), [101]);
    assert_eq!(data(&sandbox, "/c"), Some(Vec::new()));
    close(&client);
    assert_eq!(sandbox.children(""), [""; 0]);
}

#[test]
fn a_deletion_removes_the_old_results_of_killed_clients() {
    let (sandbox, session) = (Sandbox::new(), Duration::from_secs(2));
    crowded(&sandbox);
    create(&sandbox, &record(5), &[&[0; 8][..], &3600u32.to_be_bytes(), &[2; 25]].concat());
    std::thread::sleep(session * 4 + Duration::from_millis(100));
    let deleter = sandbox.client_with(&shared().hosts(), session);
    deleter.counter("/c").delete().timeout(TIMEOUT).wait().unwrap();
    assert_eq!(sandbox.children(""), [""; 0]);
}

#[test]
fn workers_of_which_the_last_deletes_the_counter_leave_nothing() {
    let sandbox = Sandbox::new();
    let counts = in_a_crowd(&sandbox, |_, client| {
        let counts = Vec::from_iter((0..25).map(|_| add(client, 1)));
        if counts.contains(&(25 * CLIENTS as i64)) {
            client.counter("/c").delete().timeout(TIMEOUT).wait().unwrap();
        }
        counts
    });
    let mut counts = counts.concat();
    counts.sort_unstable();
    assert_eq!(counts, Vec::from_iter(1..=25 * CLIENTS as i64));
    assert_eq!(sandbox.children(""), [""; 0]);
}

#[test]
fn other_changes_make_progress_beside_a_crowd() {
    let (sandbox, is_done) = (Sandbox::new(), AtomicBool::new(false));
    in_a_crowd(&sandbox, |number, client| {
        let counter = client.counter("/c");
        if number > 0 {
            while !is_done.load(Ordering::Relaxed) {
                add(client, 1);
            }
            return;
        }
        let outcome = catch_unwind(AssertUnwindSafe(|| {
            assert!(eventually(TIMEOUT, || !sandbox.children(QUEUE).is_empty()));
            counter.set(1 << 40).timeout(TIMEOUT).wait().unwrap();
            assert!(counter.get_and_set(1 << 50).timeout(TIMEOUT).wait().unwrap() >= 1 << 40);
            assert!(!counter.compare_and_set(0, 1).timeout(TIMEOUT).wait().unwrap());
            assert!(*counter.reserve(10).timeout(TIMEOUT).wait().unwrap().start() > 1 << 50);
            assert!(counter.block(10).next().timeout(TIMEOUT).wait().unwrap() > 1 << 50);
            counter.delete().timeout(TIMEOUT).wait().unwrap();
            assert!(add(client, 1) < 1 << 40);
        }));
        is_done.store(true, Ordering::Relaxed);
        outcome.unwrap();
    });
}

#[test]
fn a_close_finds_out_what_became_of_a_posted_change() {
    let sandbox = Sandbox::new();
    let (proxy, client) = about_to_post(&sandbox);
    // With these ahead of it, the client waits for 21 round trips before it combines.
    (100..200).for_each(|client| leave_request(&sandbox, QUEUE, client, "0_3600_a:0"));
    proxy.delay(Duration::from_millis(10));
    let change = started([client.counter("/c").add(1)]);
    sandbox.await_children(QUEUE, 102);
    close(&client);
    match outcomes_at_once(change).remove(0) {
        Ok(sum) => assert_eq!(sum, value(&sandbox)),
        Err(error) => assert_eq!((error.code(), value(&sandbox)), (ErrorCode::Closed, 0), "{error}"),
    }
}

#[test]
fn a_client_that_may_no_longer_write_cannot_post() {
    let sandbox = Sandbox::new();
    let (_proxy, client) = about_to_post(&sandbox);
    assert_eq!(add(&client, 1), 101);
    leave_request(&sandbox, QUEUE, 1, "0_3600_a:100");
    let all_but_write = 29;
    sandbox.observer.set_permissions(&sandbox.path("/c"), all_but_write).unwrap();
    let error = client.counter("/c").add(1).timeout(TIMEOUT).wait().unwrap_err();
    assert_eq!((error.code(), value(&sandbox)), (ErrorCode::NotAuthorized, 101));
    assert_eq!(sandbox.children(QUEUE).len(), 1, "it has withdrawn its request");
}

#[test]
fn nobody_uses_a_queue_whose_requests_could_not_be_deleted() {
    let (sandbox, queue) = (Sandbox::new(), "/c/_zkcoord-queue1-i64-1");
    crowded(&sandbox);
    let all_but_delete = 23;
    sandbox.observer.set_permissions(&sandbox.path("/c"), all_but_delete).unwrap();
    let client = sandbox.client();
    invite(&sandbox, queue, &client);
    assert_eq!([add(&client, 1), add(&client, 1)], [1, 2]);
}

#[test]
fn a_queue_is_as_private_as_its_counter() {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    proxy.delay(Duration::from_millis(2));
    let connect = |acl| {
        let builder = Client::builder(format!("{}{}", proxy.address(), sandbox.root));
        builder.auth("digest", "shop:secret").acl(acl).connect().wait().unwrap()
    };
    assert_eq!(add(&connect(Acl::Read), 0), 0);
    // These would give their own nodes an open ACL.
    let clients = Vec::from_iter((0..CLIENTS).map(|_| connect(Acl::Open)));
    let intrusion = sandbox.path(&format!("{QUEUE}/intruder"));
    let not_authorized = Some(-102);
    assert!(eventually(TIMEOUT, || {
        all_at_once(clients.iter().map(|client| client.counter("/c").add(1)).collect());
        sandbox.observer.create(&intrusion, b"").unwrap_err().code() == not_authorized
    }));
}

#[test]
fn clients_with_private_records_and_different_logins_lose_no_add() {
    let sandbox = Sandbox::new();
    create(&sandbox, "/c", &[0; 8]);
    let proxy = sandbox.proxy();
    proxy.delay(Duration::from_millis(2));
    let work = |login| {
        let builder = Client::builder(format!("{}{}", proxy.address(), sandbox.root));
        let client =
            builder.auth("digest", format!("{login}:secret")).acl(Acl::Creator).connect().wait().unwrap();
        Vec::from_iter((0..10).map(|_| add(&client, 1)))
    };
    let mut sums: Vec<_> = scope(|scope| {
        let threads = Vec::from_iter((0..CLIENTS).map(|number| scope.spawn(move || work(number % 3))));
        threads.into_iter().flat_map(|thread| thread.join().unwrap()).collect()
    });
    sums.sort_unstable();
    assert_eq!(sums, Vec::from_iter(1..=10 * CLIENTS as i64));
}

#[test]
fn a_lone_writer_lists_the_queue_once_in_64_writes() {
    let sandbox = Sandbox::new();
    crowded(&sandbox);
    let proxy = sandbox.proxy();
    let client = sandbox.client_through(&proxy);
    add(&client, 1);
    // Wait for the listing with which the client looks for old records.
    let count = |op| proxy.frames().iter().filter(|frame| frame.is_request(op)).count();
    assert!(eventually(TIMEOUT, || count(Op::GetChildren) == 1));
    proxy.clear_frames();
    assert_eq!((0..128).map(|_| add(&client, 1)).max(), Some(129));
    assert_eq!((count(Op::Multi), count(Op::GetChildren)), (128, 2));
}

#[test]
fn a_listing_shows_a_counter_without_its_queue() {
    let sandbox = Sandbox::new();
    let (proxy, client) = about_to_post(&sandbox);
    let _change = post_and_cut_off(&proxy, client.counter("/c").add(1));
    for depth in [Depth::Children, Depth::All] {
        let objects = sandbox.client().inspect_all("/c", depth).timeout(TIMEOUT).wait().unwrap();
        assert_eq!(Vec::from_iter(objects.iter().map(|it| (&*it.path, it.kind.name()))), [("/c", "counter")]);
    }
}

#[test]
fn a_sweep_deletes_the_old_records_of_killed_clients_that_had_posted() {
    let sandbox = Sandbox::new();
    create(&sandbox, "/c", &[0; 8]);
    let formats: [&[u8]; 3] = [&[2], &[2; 25], &[3]];
    for (number, rest) in formats.into_iter().enumerate() {
        create(&sandbox, &record(number), &[&[0; 12], rest].concat());
    }
    let client = sandbox.client();
    assert!(eventually(TIMEOUT, || {
        client.sweep("/c", SweepOptions::new()).timeout(TIMEOUT).wait().unwrap();
        sandbox.children("/c") == [format!("_zkcoord-{}", stopped(2))]
    }));
}
