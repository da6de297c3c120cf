//! A change of a value whose request or response is lost gets its true outcome, or fails with `INDETERMINATE`.

use std::time::Duration;

use crate::support::{DEADLINE, Sandbox, TIMEOUT, expire_while_cut_off};
use zkcoord::ErrorCode::{self, Indeterminate, Timeout};
use zkcoord::{Client, Op, Value};
use zkcoord_testkit::{Op as Request, Proxy};

#[derive(Clone, Copy)]
enum Lost {
    Request,
    Reply,
}

/// The value "old" at version 0, whose client is connected through a proxy.
struct Case {
    sandbox: Sandbox,
    proxy: Proxy,
    client: Client,
    value: Value,
}

impl Case {
    fn new() -> Case {
        let sandbox = Sandbox::new();
        sandbox.observer.create(&sandbox.path("/v"), b"old").unwrap();
        let proxy = sandbox.proxy();
        let client = sandbox.client_through(&proxy);
        Case { value: client.value("/v"), sandbox, proxy, client }
    }

    /// Loses a message of the change. The client is connected again when `meanwhile` has returned.
    fn lose<T: Send + 'static>(
        &self,
        lost: Lost,
        mut op: Op<T>,
        meanwhile: impl FnOnce(),
    ) -> Result<T, ErrorCode> {
        let rule = match lost {
            Lost::Request => self.proxy.swallow_request(Request::Multi, 1),
            Lost::Reply => self.proxy.swallow_reply(Request::Multi, 1),
        };
        self.proxy.refuse_new();
        let early = op.wait_for(Duration::ZERO);
        assert!(rule.wait_fired(TIMEOUT));
        self.proxy.refuse(true);
        meanwhile();
        self.proxy.refuse(false);
        early.or_else(|| op.wait_for(TIMEOUT)).unwrap().map_err(|error| error.code())
    }

    fn write(&self, data: &str) {
        self.sandbox.observer.set(&self.sandbox.path("/v"), data.as_bytes()).unwrap();
    }

    fn assert_holds(&self, data: &str, version: i32) {
        let (found, stat) = self.sandbox.observer.data(&self.sandbox.path("/v")).unwrap().unwrap();
        assert_eq!((&found[..], stat.version), (data.as_bytes(), version));
    }
}

#[test]
fn a_set_is_applied_once_whichever_message_is_lost() {
    let case = Case::new();
    assert_eq!(case.lose(Lost::Request, case.value.set("a"), || {}), Ok(()));
    case.assert_holds("a", 1);
    assert_eq!(case.lose(Lost::Reply, case.value.set("b"), || {}), Ok(()));
    case.assert_holds("b", 2);
    assert_eq!(case.lose(Lost::Reply, case.client.value("/new").set("c"), || {}), Ok(()));
}

#[test]
fn a_lost_write_is_sent_again_in_the_next_session() {
    let case = Case::new();
    let expire = || expire_while_cut_off(&case.client, &case.proxy, || {});
    assert_eq!(case.lose(Lost::Request, case.value.compare_and_set(Some(0), "a"), expire), Ok(true));
    case.assert_holds("a", 1);
}

#[test]
fn a_lost_set_does_not_overwrite_a_later_write() {
    let case = Case::new();
    assert_eq!(case.lose(Lost::Reply, case.value.set("a"), || case.write("later")), Err(Indeterminate));
    case.assert_holds("later", 2);
}

#[test]
fn the_same_bytes_do_not_prove_that_a_compare_and_set_won() {
    let case = Case::new();
    let claim = case.value.compare_and_set(Some(0), "taken");
    assert_eq!(case.lose(Lost::Request, claim, || case.write("taken")), Err(Indeterminate));
    case.assert_holds("taken", 1);
}

#[test]
fn a_lost_change_is_not_repeated_on_the_next_node_at_its_path() {
    let case = Case::new();
    let (observer, path) = (&case.sandbox.observer, case.sandbox.path("/v"));
    let create = || observer.create(&path, b"old").unwrap();
    let replace = || {
        observer.delete(&path).unwrap();
        create();
    };
    assert_eq!(case.lose(Lost::Reply, case.value.compare_and_set(Some(0), "a"), replace), Err(Indeterminate));
    assert_eq!(case.lose(Lost::Reply, case.value.delete(None), create), Err(Indeterminate));
    case.assert_holds("old", 0);
}

#[test]
fn a_timeout_says_whether_the_write_was_sent() {
    let case = Case::new();
    let set = |data| case.value.set(data).timeout(DEADLINE).wait().map_err(|error| error.code());
    let _read = case.proxy.swallow_reply(Request::GetAcl, 1);
    case.proxy.refuse_new();
    assert_eq!(set("a"), Err(Timeout));
    case.proxy.cut();
    case.proxy.refuse(false);
    case.value.get().timeout(TIMEOUT).wait().unwrap();
    case.assert_holds("old", 0);
    let _write = case.proxy.swallow_reply(Request::Multi, 1);
    case.proxy.refuse_new();
    assert_eq!(set("b"), Err(Indeterminate));
    case.proxy.refuse(false);
}
