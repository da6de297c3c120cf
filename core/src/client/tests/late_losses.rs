//! A lease whose end is reported late, with a real server.

#![allow(clippy::unwrap_used, reason = "a test that cannot set up has failed")]

use std::sync::mpsc;
use std::time::Duration;

use zkcoord_testkit::{Proxy, shared};

use super::panics::SERIAL_TESTS;
use crate::client::Client;
use crate::runtime::Runtime;
use crate::session::Loss;

const TIMEOUT: Duration = Duration::from_secs(20);

fn connect(proxy: &Proxy) -> Client {
    let hosts = format!("{}/late-losses-{}", proxy.address(), std::process::id());
    Client::builder(hosts).session_timeout(Duration::from_secs(2)).connect().wait().unwrap()
}

/// Blocks the thread that reports losses, until the result is dropped.
fn delay_reports() -> mpsc::Sender<()> {
    let (resume, resumed) = mpsc::channel::<()>();
    let busy = async move {
        let _resumed = resumed.recv_timeout(TIMEOUT);
    };
    Runtime::for_losses().unwrap().spawn(busy).unwrap();
    resume
}

/// Cuts the client off and sleeps for longer than any lease. It cannot poll the guard, because a check would declare the loss.
fn end_lease(client: &Client, proxy: &Proxy) {
    proxy.stall(true);
    std::thread::sleep(client.session_timeout().unwrap() * 5 / 8 + Duration::from_millis(50));
}

#[test]
fn a_guard_names_its_loss_as_soon_as_its_lease_has_ended() {
    let _alone = SERIAL_TESTS.lock();
    let proxy = Proxy::start(&shared().host(0)).unwrap();
    let client = connect(&proxy);
    let guard = client.mutex("/lock").acquire().timeout(TIMEOUT).wait().unwrap();
    let _resume = delay_reports();
    end_lease(&client, &proxy);
    assert!(guard.loss().unwrap().is_some());
}

#[test]
fn a_leader_whose_lease_has_just_ended_resigns_for_good() {
    let _alone = SERIAL_TESTS.lock();
    let proxy = Proxy::start(&shared().host(0)).unwrap();
    let client = connect(&proxy);
    let election = client.election("/leader");
    let guard = election.campaign().timeout(TIMEOUT).wait().unwrap();
    let resume = delay_reports();
    end_lease(&client, &proxy);
    assert!(election.resign() && !election.resign());
    // Make a request, whose response renews the lease if the session is still alive.
    proxy.stall(false);
    client.counter("/count").add(1).timeout(TIMEOUT).wait().unwrap();
    assert!(!election.is_leader());
    drop(resume);
    assert_eq!(guard.loss().unwrap(), Some(Loss::Resigned));
}
