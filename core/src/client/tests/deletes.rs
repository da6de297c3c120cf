//! Two deletes of one node that go out together, with a real server.

#![allow(clippy::unwrap_used, reason = "a test that cannot set up has failed")]

use std::time::Duration;

use futures_util::poll;
use zkcoord_testkit::{Observer, Op as Request, Proxy, shared};

use super::panics::SERIAL_TESTS;
use crate::client::Client;
use crate::op::Op;

/// A node is deleted twice when a call is cancelled while leaving the queue, because its background cleanup repeats the delete.
#[test]
fn the_second_of_two_deletes_waits_until_the_node_is_gone() {
    let _alone = SERIAL_TESTS.lock();
    let proxy = Proxy::start(&shared().host(0)).unwrap();
    let root = format!("/deletes-{}", std::process::id());
    let hosts = format!("{}{root}", proxy.address());
    let client = Client::builder(hosts).session_timeout(Duration::from_secs(20)).connect().wait().unwrap();
    let observer = Observer::connect(&shared().hosts()).unwrap();
    let context = client.context.get().unwrap().clone();
    let session = context.supervisor().session_now().unwrap();
    observer.create(&format!("{root}/node"), b"").unwrap();
    // The server refuses the transaction with both deletes, so each is sent separately. Drop the request of the first.
    let rule = proxy.swallow_request(Request::Delete, 1);
    let deleted = Op::new(context.runtime(), move |_| async move {
        let mut first = Box::pin(session.delete("/node".into()));
        assert!(poll!(first.as_mut()).is_pending());
        drop(first);
        Ok(session.delete("/node".into()).await)
    });
    deleted.wait().unwrap().unwrap();
    assert_eq!(rule.fired(), 1);
    assert_eq!(observer.exists(&format!("{root}/node")).unwrap(), None);
}
