//! Requests that are safe to repeat, when their response is lost.

use std::time::Duration;

use zkcoord::{Client, Depth, ErrorCode, Op, SweepOptions};
use zkcoord_testkit::Op as Request;

use crate::support::{Sandbox, TIMEOUT};

fn check<T: Send + 'static>(lost: Request, call: impl Fn(&Client) -> Op<T>) {
    let sandbox = Sandbox::new();
    let proxy = sandbox.proxy();
    let client = sandbox.client_through(&proxy);

    let rule = proxy.swallow_reply(lost, 1);
    call(&client).timeout(TIMEOUT).wait().unwrap();
    assert_eq!(rule.fired(), 1);

    let _rule = proxy.swallow_reply(lost, 1);
    let error = call(&client).timeout(Duration::ZERO).wait().map(drop).unwrap_err();
    assert_eq!(error.code(), ErrorCode::ConnectionLost, "{error}");
    assert!(error.message().contains("/node"), "{error}");
}

#[test]
fn a_request_is_repeated_unless_the_call_tries_once() {
    check(Request::GetData, |client| client.value("/node").get());
    check(Request::GetData, |client| client.counter("/node").get());
    check(Request::GetChildren, |client| client.group("/node").members());
    check(Request::Sync, |client| client.mutex("/node").inspect());
    check(Request::Sync, |client| client.inspect_all("/node", Depth::All));
    check(Request::SetData, |client| client.request_revoke("/node/lock-0000000001"));
    check(Request::GetData, |client| client.sweep("/node", SweepOptions::new()));
}
