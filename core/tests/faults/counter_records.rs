//! The dedupe records of counters: none stays for ever, and none is part of a session. Nor do window counters whose events have
//! expired stay.

use std::time::Duration;

use crate::support::peer::Peer;
use crate::support::{IDLING_SESSION, Sandbox, TIMEOUT, program};
use zkcoord::Client;
use zkcoord_testkit::{eventually, shared};

fn add(client: &Client) -> i64 {
    client.counter("/c").add(1).timeout(TIMEOUT).wait().unwrap()
}

/// The records of a counter, sorted.
fn records(sandbox: &Sandbox) -> Vec<String> {
    let mut names = sandbox.children("/c");
    names.sort_unstable();
    names
}

#[test]
fn a_record_outlives_the_session_and_goes_with_the_client() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    assert_eq!(add(&client), 1);
    let before = records(&sandbox);
    assert_eq!(before.len(), 1);
    let record = sandbox.observer.exists(&sandbox.path(&format!("/c/{}", before[0]))).unwrap().unwrap();
    assert_eq!(record.ephemeral_owner, 0, "a record is no part of a session");
    let session = client.session_id().unwrap();
    shared().expire(session).unwrap();
    assert!(eventually(TIMEOUT, || ![0, session].contains(&client.session_id().unwrap())));
    assert_eq!(add(&client), 2);
    assert_eq!(records(&sandbox), before);
    client.close().timeout(TIMEOUT).wait().unwrap();
    assert_eq!(records(&sandbox), [""; 0]);
    let dropped = sandbox.client();
    assert_eq!(add(&dropped), 3);
    assert_eq!(records(&sandbox).len(), 1);
    drop(dropped);
    sandbox.await_children("/c", 0);
}

#[test]
fn the_record_of_an_idle_ledger_goes() {
    let sandbox = Sandbox::new();
    let hosts = format!("{}{}", shared().hosts(), sandbox.root);
    let client = Client::builder(hosts).session_timeout(IDLING_SESSION).connect().wait().unwrap();
    for value in 1..=2 {
        assert_eq!(add(&client), value);
        assert_eq!(sandbox.children("/c").len(), 1);
        sandbox.await_children("/c", 0);
    }
}

/// A process that was killed leaves a record, which is kept for an hour.
#[test]
fn the_record_of_a_killed_process_is_deleted_by_the_next_client_when_it_is_old() {
    let sandbox = Sandbox::new();
    let hosts = format!("{}{}", shared().hosts(), sandbox.root);
    let mut process = Peer::start(program("adder").arg(&hosts));
    assert_eq!(process.ask("race /c 1 5"), "ok 5");
    drop(process);
    let left = records(&sandbox);
    assert_eq!(left.len(), 1, "it was killed");
    let next = sandbox.client();
    assert_eq!(add(&next), 6);
    assert_eq!(records(&sandbox).len(), 2, "it is young");
    next.close().timeout(TIMEOUT).wait().unwrap();
    assert_eq!(records(&sandbox), left);
    // Other children are left alone, however old they are.
    for name in ["_zkcoord-lock", "someone-elses"] {
        sandbox.observer.create(&sandbox.path(&format!("/c/{name}")), &[0; 12]).unwrap();
    }
    let path = sandbox.path(&format!("/c/{}", left[0]));
    let (content, _) = sandbox.observer.data(&path).unwrap().unwrap();
    assert_eq!(content[8..], 3600u32.to_be_bytes());
    sandbox.observer.set(&path, &[&content[..8], &[0; 4]].concat()).unwrap();
    std::thread::sleep(Duration::from_millis(2));
    let next = sandbox.client();
    assert_eq!(add(&next), 7);
    sandbox.await_children("/c", 3);
    let names = records(&sandbox);
    assert!(!names.contains(&left[0]) && names.contains(&"someone-elses".to_owned()), "{names:?}");
}

#[test]
fn a_window_counter_stays_for_as_long_as_its_events_count() {
    let sandbox = Sandbox::new();
    let hosts = format!("{}{}", shared().hosts(), sandbox.root);
    let connect = || Client::builder(&hosts).session_timeout(IDLING_SESSION).connect().wait().unwrap();
    let client = connect();
    let hour = |client: &Client| client.window_counter("/hour", Duration::from_secs(3600), 60);
    assert_eq!(hour(&client).add(1).timeout(TIMEOUT).wait().unwrap(), 1);
    let moment = client.window_counter("/moment", Duration::from_millis(50), 1);
    moment.add(1).timeout(TIMEOUT).wait().unwrap();
    // A process that was killed has left a record there, which need not be kept any longer.
    let left = format!("/moment/_zkcoord-{}-7", "0123456789abcdef".repeat(2));
    sandbox.observer.create(&sandbox.path(&left), &[0; 12]).unwrap();
    assert!(eventually(TIMEOUT, || sandbox.observer.exists(&sandbox.path("/moment")).unwrap().is_none()));
    sandbox.await_children("/hour", 0);
    assert_eq!(moment.add(1).timeout(TIMEOUT).wait().unwrap(), 1, "it is created again");
    client.close().timeout(TIMEOUT).wait().unwrap();
    assert_eq!(hour(&connect()).count().timeout(TIMEOUT).wait().unwrap(), 1);
}
