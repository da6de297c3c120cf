//! The identity of a single lock.

use std::time::Duration;

use zkcoord::{ErrorCode, Op, Queue};

use crate::support::{DEADLINE, Sandbox, TIMEOUT, all_at_once, granted, started};

fn identities(inspect: Op<Queue>) -> Vec<String> {
    inspect.timeout(TIMEOUT).wait().unwrap().iter().map(|contender| contender.identity.clone()).collect()
}

#[test]
fn a_timeout_names_the_identity_of_the_lock_before() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let _guard = client.mutex("/lock").identity("deploy 4711").acquire().wait().unwrap();
    let error = client.mutex("/lock").identity("backup").acquire().timeout(DEADLINE).wait().unwrap_err();
    assert!(error.message().contains("held by deploy 4711"), "{error}");
}

#[test]
fn a_node_passes_only_to_a_mutex_with_its_identity() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let mutex =
        |identity| client.mutex("/lock").handoff(5).linger(Duration::from_secs(3600)).identity(identity);
    let token = mutex("first").acquire().wait().unwrap().token();
    let kept = mutex("first").acquire().wait().unwrap();
    assert_eq!(kept.token(), token);
    let mut waiting = started([mutex("second").acquire()]);
    sandbox.await_children("/lock", 2);
    assert_eq!(identities(mutex("").inspect()), ["first", "second"]);
    drop(kept);
    let guard = granted(&mut waiting[0]);
    assert!(guard.token() > token);
    assert_eq!(identities(mutex("").inspect()), ["second"]);
}

#[test]
fn a_downgraded_lock_has_the_identity() {
    let sandbox = Sandbox::new();
    let lock = sandbox.client().rw_lock("/lock").owned_by(7).identity("import");
    let _writing = lock.write().acquire().wait().unwrap();
    let _reading = lock.read().acquire().wait().unwrap();
    assert_eq!(identities(lock.read().inspect()), ["import", "import"]);
}

#[test]
fn permits_that_are_created_together_have_their_own_identities() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let semaphore = client.semaphore("/permits", 3);
    let all = semaphore.acquire(3).wait().unwrap();
    let waiting = started(["a", "b", "c"].map(|identity| semaphore.clone().identity(identity).acquire(1)));
    sandbox.await_children("/permits/locks", 3);
    drop(all);
    let _guards = all_at_once(waiting);
    sandbox.await_children("/permits/locks", 0);
    let mut holders = identities(semaphore.inspect());
    holders.sort();
    assert_eq!(holders, ["a", "b", "c"]);
}

#[test]
fn an_invalid_identity_or_name_fails_every_operation() {
    let client = Sandbox::new().client();
    let long = "x".repeat(1025);
    for (argument, operation) in [
        ("identity", client.mutex("/lock").identity("__REVOKE__").acquire()),
        ("identity", client.multi_mutex(["/lock"]).identity(&long).acquire()),
        ("identity", client.election("/lock").identity("unlock").campaign()),
        ("name", client.semaphore("/lock", 1).name(&long).acquire(1)),
        ("path", client.mutex("lock").name(&long).acquire()),
    ] {
        let error = operation.wait().unwrap_err();
        assert_eq!(error.code(), ErrorCode::InvalidArgument);
        assert!(error.message().starts_with(argument), "{error}");
    }
}
