//! Deletes *orphans*: ephemeral nodes of this client that no guard or waiting call owns.
//!
//! The servers delete an ephemeral node only when its session ends. Until then, an orphan would block every contender of its lock.
//!
//! | file | the orphan | appears when | is deleted |
//! | --- | --- | --- | --- |
//! | `lost_nodes.rs` | the node of a lost lock | the lease ends, `max_hold` passes or the holder resigns, and the session survives | once its code has ended, and its loss handlers have returned or the grace period is over |
//! | `late_creates.rs` | a node whose create was given up | a paused server applies the create after all | after the next reconnection |
//! | `closed_session.rs` | every node of a closed client | the session must outlast the close, for running code | at once, or when that code ends |
//!
//! The session keeps the lists of the first two (`session/orphan_lists.rs`).

pub(super) mod closed_session;
mod late_creates;
mod lost_nodes;
