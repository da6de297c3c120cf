//! A holder explains itself when `zkcoord why` asks.
//!
//! 1. Each acquire records its *origin*: the place in the program, the thread or task, and the enclosing blocks (`origin.rs`). The
//!    record stays in a table of the process until the call fails or its guard is released (`calls.rs`). That costs no request.
//! 2. The asker creates and watches an ephemeral *mailbox* beside the holder's node, and rewrites that node with the same bytes
//!    (`question.rs`).
//! 3. The holder's watch fires, and it reads its node again. If the version is new, it writes its holds of that node into the mailbox,
//!    with the waits that are *linked* to them (`answer.rs`, `link.rs`, `names.rs`). It never creates a node, so nothing is
//!    left behind.
//! 4. The command follows those waits to other holders, and looks for a cycle.
//!
//! Unasked, a wait that is linked to a hold of the same lock warns after a session timeout (`own_waits.rs`).

pub(crate) mod answer;
mod calls;
mod link;
mod names;
mod origin;
mod own_waits;
pub(crate) mod question;

pub(crate) use calls::{Call, Wanted};
pub use origin::Origin;
pub(crate) use origin::Site;
