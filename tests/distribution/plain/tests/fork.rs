//! A child of fork() has none of its parent's threads, so it could not connect through the original `async-io`.

use zkcoord::Client;
use zkcoord_testkit::shared;

use crate::support::{Sandbox, TIMEOUT};

#[test]
fn a_child_of_fork_connects_and_its_parent_goes_on() {
    let sandbox = Sandbox::new();
    let (client, hosts) = (sandbox.client(), format!("{}{}", shared().hosts(), sandbox.root));
    // SAFETY: The child uses only zkcoord, which supports fork(), and then ends without running the code of the parent.
    let child = unsafe { libc::fork() };
    if child == 0 {
        // SAFETY: It has no preconditions. The signal ends a child that hangs.
        unsafe { libc::alarm(120) };
        let added = Client::connect(hosts).wait().and_then(|client| client.counter("/counter").add(1).wait());
        // SAFETY: It has no preconditions.
        unsafe { libc::_exit(i32::from(added.is_err())) };
    }
    let mut status = -1;
    // SAFETY: `status` outlives the call.
    assert_eq!(unsafe { libc::waitpid(child, &mut status, 0) }, child);
    assert_eq!(status, 0);
    assert_eq!(client.counter("/counter").add(1).timeout(TIMEOUT).wait().unwrap(), 2);
}
