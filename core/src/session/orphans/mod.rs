//! Deletes *orphans*: ephemeral nodes of this client that no guard or waiting call owns.
//!
//! The servers delete an ephemeral node only when its session ends. Until then, an orphan would block every contender of its lock.
//!
//! | file | the orphan | appears when | is deleted |
//! | --- | --- | --- | --- |
//! | `lost_nodes.rs` | the node of a lost lock | the lease ends, `max_hold` passes or the holder resigns, and the session survives | once the holder has been told, and its loss handlers have returned or the grace period is over |
//! | `late_creates.rs` | a node whose create was given up | a paused server applies the create after all | after the next reconnection |
//! | `leftovers.rs` | every node of the previous session | the connection to ClickHouse Keeper is lost, which cannot resume a session | by the next session; a held node only after its release or the end of its lease |
//!
//! The session keeps the lists for the first two (`session/orphan_lists.rs`). Leftovers outlive their session, so the supervisor's
//! task keeps them.

mod late_creates;
pub(super) mod leftovers;
mod lost_nodes;
