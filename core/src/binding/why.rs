//! The origins that a binding announces, and the question of the command line (`locks/why/`).

use crate::client::Client;
use crate::error::Result;
use crate::locks::Guard;
use crate::locks::why::{Origin, Site, question};
use crate::op::Op;
use crate::path::ZnodePath;

#[doc(hidden)]
impl Origin {
    /// Describes code at a `site`, on the thread or task with this `name`, inside the blocks and functions with these ids.
    pub fn new(site: String, name: &str, scopes: Vec<u64>) -> Origin {
        Origin {
            site: Site::Text(site),
            name: name.into(),
            runner: None,
            thread: None,
            blocks_thread: false,
            scopes: scopes.into(),
        }
    }

    /// Adds the ids of the code's task, or else of its thread, and of its thread. Pass no `runner` for a block that other code may end.
    #[must_use]
    pub fn run_by(self, runner: Option<u64>, thread: u64, blocks_thread: bool) -> Origin {
        Origin { runner, thread: Some(thread), blocks_thread, ..self }
    }

    /// Makes this the origin of the next acquire, job or block that starts on this thread.
    pub fn announce(self) {
        self.set_next();
    }

    /// Like [`announce`](Origin::announce), for a language whose threads are those of the system.
    pub fn announce_site(site: String) {
        Origin::set_next_site(site);
    }
}

#[doc(hidden)]
impl Guard {
    /// Records that the program has dropped the guard, which keeps its lock. Returns the place of its acquire, or an empty text.
    pub fn note_dropped(&self) -> String {
        let hold = self.hold().ok().inspect(|hold| hold.note_dropped());
        hold.and_then(|hold| hold.call()).map(|call| call.site()).unwrap_or_default()
    }
}

#[doc(hidden)]
impl Client {
    /// Asks the holder of a contender's node to explain itself. Returns its answer, or `None` if the node is gone. Check first that no
    /// waiter would take a write of the node for its deletion.
    pub fn ask_holder(&self, node: &str) -> Op<Option<Vec<u8>>> {
        self.context.op(ZnodePath::parse("node", node), |context, node, deadline| async move {
            context.bounded(deadline).answer(question::ask(&context, &node)).await
        })
    }

    /// Returns the connect string without its chroot, and the chroot, which is empty if there is none.
    pub fn servers_and_chroot(&self) -> Result<(String, String)> {
        let hosts = &self.context.get()?.options().hosts;
        let scheme = if hosts.tls { "tcp+tls://" } else { "" };
        let servers: Vec<_> = hosts.servers.iter().map(|server| format!("{scheme}{server}")).collect();
        Ok((servers.join(","), hosts.chroot.as_ref().map_or("", ZnodePath::as_str).to_owned()))
    }
}
