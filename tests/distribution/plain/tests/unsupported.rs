//! A feature that needs the patch fails at once, with an error that says so.

use zkcoord::{Client, ErrorCode};
use zkcoord_testkit::{Imitation, Proxy, shared};

use crate::support::{Sandbox, TIMEOUT};

/// Returns whether a client is refused because of `cause`, and told about the patch. A timeout has another code.
fn is_refused(hosts: String, cause: &str) -> bool {
    Client::builder(hosts).connect_timeout(TIMEOUT).connect().wait().is_err_and(|error| {
        let says = |words| error.message().contains(words);
        error.code() == ErrorCode::Unsupported && says(cause) && says("[patch.crates-io]")
    })
}

#[test]
fn a_child_of_fork_is_refused_and_its_parent_goes_on() {
    let (client, hosts) = (Sandbox::new().client(), shared().hosts());
    // SAFETY: The child uses only zkcoord, which supports fork(), and then ends without running the code of the parent.
    let child = unsafe { libc::fork() };
    if child == 0 {
        // SAFETY: It has no preconditions. The signal ends a child that hangs.
        unsafe { libc::alarm(120) };
        let is_refused = is_refused(hosts, "fork()");
        // SAFETY: It has no preconditions.
        unsafe { libc::_exit(i32::from(!is_refused)) };
    }
    let mut status = -1;
    // SAFETY: `status` outlives the call.
    assert_eq!(unsafe { libc::waitpid(child, &mut status, 0) }, child);
    assert_eq!(status, 0);
    assert_eq!(client.counter("/counter").add(1).timeout(TIMEOUT).wait().unwrap(), 1);
}

#[test]
fn a_server_like_keeper_is_refused() {
    let proxy = Proxy::start(&shared().host(0)).unwrap();
    proxy.imitate(Imitation::Keeper25);
    assert!(is_refused(proxy.address(), "create2"));
}

#[test]
fn a_server_that_closes_every_connection_at_a_container_is_refused() {
    const CREATE_CONTAINER: i32 = 19;
    let proxy = Proxy::start(&shared().host(0)).unwrap();
    proxy.close_at_operation(CREATE_CONTAINER);
    assert!(is_refused(proxy.address(), "create2"));
}
