//! Tests that need both a real server and the client's internals.

mod deletes;
mod late_losses;
mod panics;
