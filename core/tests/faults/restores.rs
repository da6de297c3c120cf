//! Servers that are behind what a client has seen: empty ones, and those restored from a backup.

use std::fs;
use std::net::TcpListener;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use crate::support::{OUTLASTING_SESSION, SHORT_SESSION, Sandbox, TIMEOUT, granted, started};
use zkcoord::{Client, Guard, Loss, State};
use zkcoord_testkit::{Frame, Observer, Op, Proxy, ZooKeeper, eventually};

/// Without preallocation, a transaction log is quick to copy.
fn start(nodes: usize) -> ZooKeeper {
    ZooKeeper::builder().nodes(nodes).java_option("-Dzookeeper.preAllocSize=64").start().unwrap()
}

fn back_up(servers: &ZooKeeper) {
    for data in (0..servers.nodes()).map(|node| servers.data_folder(node)) {
        let copied = Command::new("cp").arg("-R").args([&data, &data.with_extension("backup")]).status();
        assert!(copied.unwrap().success());
    }
}

fn restore(data: &Path) {
    fs::remove_dir_all(data).unwrap();
    fs::rename(data.with_extension("backup"), data).unwrap();
}

fn restart(servers: &ZooKeeper, change: impl Fn(&Path)) {
    let nodes = || 0..servers.nodes();
    nodes().for_each(|node| servers.kill(node).unwrap());
    nodes().for_each(|node| change(&servers.data_folder(node)));
    nodes().for_each(|node| servers.start_node(node).unwrap());
    servers.wait_ready(2 * TIMEOUT).unwrap();
}

/// If the servers do not know its session, the client accepts a restore after three session timeouts.
fn connect(servers: &ZooKeeper, session_timeout: Duration) -> Client {
    let builder = Client::builder(servers.hosts()).session_timeout(session_timeout);
    builder.connect_timeout(TIMEOUT).connect().wait().unwrap()
}

fn lock(client: &Client, path: &str) -> Guard {
    client.mutex(path).acquire().timeout(TIMEOUT).wait().unwrap()
}

fn await_other_session(client: &Client, old: i64) {
    assert!(eventually(TIMEOUT, || ![0, old].contains(&client.session_id().unwrap())));
}

#[test]
fn an_empty_server_in_the_list_is_refused_and_its_expired_is_not_believed() {
    let (sandbox, empty) = (Sandbox::new(), start(1));
    let guard = lock(&sandbox.client(), "/lock");
    for is_idle in [true, false] {
        let (real, stray) = (sandbox.proxy(), Proxy::start(&empty.host(0)).unwrap());
        stray.refuse(true);
        let client = sandbox.client_at(&format!("{},{}", real.address(), stray.address()));
        let session = client.session_id().unwrap();
        let waiting = started((!is_idle).then(|| client.mutex("/lock").acquire()));
        sandbox.await_children("/lock", 1 + waiting.len());

        stray.refuse(false);
        real.refuse(true);
        let probes =
            |frames: &[Frame]| frames.iter().filter(|frame| frame.is_reply(Op::CloseSession)).count();
        assert!(stray.wait_for(TIMEOUT, |frames| probes(frames) >= 3));
        assert_eq!(client.state().unwrap(), State::Suspended);
        real.refuse(false);

        for mut waiter in waiting {
            guard.release().wait().unwrap();
            assert!(granted(&mut waiter).token() > guard.token());
        }
        assert!(eventually(TIMEOUT, || client.state().unwrap() == State::Connected));
        assert_eq!(client.session_id().unwrap(), session);
    }
    assert_eq!(Observer::connect(&empty.hosts()).unwrap().children("/").unwrap().unwrap(), ["zookeeper"]);
}

#[test]
fn a_restore_loses_locks_drops_reserved_numbers_and_revives_no_released_lock() {
    let server = start(1);
    let (holder, releaser) = (connect(&server, 2 * TIMEOUT), connect(&server, OUTLASTING_SESSION));
    let (held, released) = (lock(&holder, "/held"), lock(&releaser, "/released"));
    back_up(&server);
    released.release().wait().unwrap();
    let (session, ids) = (holder.session_id().unwrap(), holder.counter("/ids").block(100));
    assert_eq!(ids.next().wait().unwrap(), 1);

    restart(&server, restore);
    assert_eq!(held.lost().timeout(TIMEOUT).wait().unwrap(), Loss::SessionGone);
    await_other_session(&holder, session);
    let other = connect(&server, SHORT_SESSION);
    assert_eq!(other.counter("/ids").reserve(50).wait().unwrap(), 1..=50);
    assert_eq!(ids.next().timeout(TIMEOUT).wait().unwrap(), 51);
    drop(lock(&other, "/released"));
}

/// Restores a server while a client has reserved numbers. Once the client has noticed, another one writes until the server looks
/// caught up.
fn restore_with_a_second_writer(backup_has_session: bool, other_addresses: &str) {
    let server = start(1);
    let proxy = Proxy::start(&server.host(0)).unwrap();
    if !backup_has_session {
        back_up(&server);
    }
    let builder = Client::builder(proxy.address() + other_addresses).session_timeout(SHORT_SESSION);
    let client = builder.connect_timeout(TIMEOUT).connect().wait().unwrap();
    let released = lock(&client, "/released");
    if backup_has_session {
        back_up(&server);
    }
    released.release().wait().unwrap();
    let (session, ids) = (client.session_id().unwrap(), client.counter("/ids").block(100));
    assert_eq!(ids.next().wait().unwrap(), 1);

    restart(&server, restore);
    let handshakes = |frames: &[Frame]| frames.iter().filter(|frame| frame.is_reply(Op::Connect)).count();
    proxy.clear_frames();
    assert!(eventually(TIMEOUT, || handshakes(&proxy.frames()) >= 4
        || ![0, session].contains(&client.session_id().unwrap())));
    let other = connect(&server, SHORT_SESSION);
    (0..50).for_each(|_| _ = other.counter("/ids").add(1).wait().unwrap());
    drop(lock(&other, "/released"));
    await_other_session(&client, session);
    assert_eq!(ids.next().timeout(TIMEOUT).wait().unwrap(), 51);
}

#[test]
fn a_second_writer_does_not_hide_a_restore() {
    restore_with_a_second_writer(true, "");
}

#[test]
fn a_second_writer_does_not_hide_a_restore_from_before_the_session() {
    restore_with_a_second_writer(false, "");
}

#[test]
fn a_second_writer_does_not_hide_a_restore_while_the_client_waits_for_a_silent_address() {
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    restore_with_a_second_writer(true, &format!(",{}", silent.local_addr().unwrap()));
}

/// The procedure of docs/runbook.md for a single server.
#[test]
fn a_client_recovers_at_an_emptied_server_whose_renamed_snapshot_keeps_tokens_growing() {
    let server = start(1);
    let client = connect(&server, SHORT_SESSION);
    let token = (0..200).map(|_| lock(&client, "/lock").token()).max().unwrap();
    restart(&server, |data| fs::remove_dir_all(data).unwrap());
    // The probes of the waiting client have used up to 180 zxids.
    assert!(lock(&client, "/lock").token() < token);
    assert_eq!(client.counter("/kept").add(7).wait().unwrap(), 7);
    client.close().wait().unwrap();

    restart(&server, |_| {});
    restart(&server, |data| {
        let names = fs::read_dir(data).unwrap().map(|file| file.unwrap().file_name().into_string().unwrap());
        let zxids = names.filter_map(|name| u64::from_str_radix(name.strip_prefix("snapshot.")?, 16).ok());
        let snapshot = |zxid: u64| data.join(format!("snapshot.{zxid:x}"));
        fs::rename(snapshot(zxids.max().unwrap()), snapshot(((token >> 32) + 1) << 32)).unwrap();
    });
    let client = connect(&server, SHORT_SESSION);
    assert!(lock(&client, "/lock").token() > token);
    assert_eq!(client.counter("/kept").get().wait().unwrap(), 7);
}

/// The procedure of docs/runbook.md for an ensemble.
#[test]
fn a_raised_epoch_keeps_tokens_growing_and_does_not_hide_the_restore() {
    let raise_epoch = |data: &Path, epoch: u64| {
        for file in ["acceptedEpoch", "currentEpoch"] {
            fs::write(data.join(file), format!("{epoch}\n")).unwrap();
        }
    };
    let servers = start(2);
    let client = connect(&servers, 2 * TIMEOUT);
    let (session, counter) = (client.session_id().unwrap(), client.counter("/counter"));
    counter.add(1).wait().unwrap();
    back_up(&servers);
    // As after many elections.
    restart(&servers, |data| raise_epoch(data, 20));
    assert_eq!(counter.add(10).timeout(TIMEOUT).wait().unwrap(), 11);
    assert_eq!(client.session_id().unwrap(), session, "a restart is no restore");
    let token = lock(&client, "/lock").token();

    restart(&servers, |data| {
        restore(data);
        raise_epoch(data, (token >> 32) + 1);
    });
    await_other_session(&client, session);
    assert!(lock(&client, "/lock").token() > token);
    assert_eq!(counter.add(1).wait().unwrap(), 2);
}

#[test]
fn a_served_schedule_repeats_no_run_when_its_record_is_lost() {
    let server = start(1);
    back_up(&server);
    let proxy = Proxy::start(&server.host(0)).unwrap();
    let builder = Client::builder(proxy.address()).session_timeout(SHORT_SESSION);
    let client = builder.connect_timeout(TIMEOUT).connect().wait().unwrap();
    let job = client.once("/job").schedule("0 0 29 2 *");
    job.begin().wait().unwrap().unwrap().succeed().wait().unwrap();
    proxy.clear_frames();
    let _serving = job.run_loop().unwrap();
    assert!(
        proxy.wait_for(TIMEOUT, |frames| frames.iter().filter(|it| it.is_reply(Op::GetData)).count() >= 3)
    );

    restart(&server, restore);
    // The replica stores its schedule if it decides to wait, and the history if it starts a run.
    let observer = Observer::connect(&server.hosts()).unwrap();
    let exists = |name| observer.data(&format!("/job/record.{name}")).unwrap().is_some();
    assert!(eventually(TIMEOUT, || exists("schedules") || exists("history")));
    assert!(!exists("history"));
}
