//! Writes to ZooKeeper that take effect only while a lock is held.
//!
//! 1. One `multi` checks that the lock's node exists, and makes the write. The server applies both or neither, in the order
//!    of all transactions: once the lock is granted to the next holder, the node is gone and the write is refused.
//! 2. If the lock's node is gone, the write fails with `LOCK_LOST`, and nothing was written. It also fails once a loss has been
//!    reported, even if the node still exists. A holder that has resigned may still write, because the next holder waits for its
//!    node.
//! 3. If the connection is lost, the write may have been applied. It fails with `INDETERMINATE` and is not tried again.
//! 4. The writes of one guard are sent in order (`write_order.rs`). A set or a create waits for no response first, so it reaches the
//!    server even if its caller is cancelled a moment later.
//! 5. A delete first reads the node (`values/node.rs`), after the guard's earlier writes to that subtree have ended. It skips
//!    that wait if those writes cannot change the kind of the node. A delete that may need several transactions holds back later
//!    writes until it ends.

use std::sync::Arc;

use crate::error::{Error, ErrorCode, Result};
use crate::locks::held::hold::Hold;
use crate::locks::held::write_order::Ticket;
use crate::op::Deadline;
use crate::path::ZnodePath;
use crate::session::{
    Fault, Link, Loss, MultiFault, NodeMode, Refusal, Session, TrackedNode, Write, check_data,
};
use crate::values::{Attempt, Node, UNMARKED};

/// A write that takes effect only while a lock is held.
#[derive(Debug)]
pub(crate) enum GuardedWrite {
    Set { data: Vec<u8>, version: Option<i32> },
    Create { data: Vec<u8> },
    Delete { version: Option<i32> },
}

impl GuardedWrite {
    fn request<'a>(&'a self, path: &'a str) -> Write<'a> {
        match self {
            GuardedWrite::Set { data, version } => Write::Set { path, data, version: *version },
            GuardedWrite::Create { data } => Write::Create { path, data, mode: NodeMode::Persistent },
            GuardedWrite::Delete { version } => Write::Delete { path, version: *version },
        }
    }

    /// Checks that the data fits in a request.
    pub(crate) fn check(&self) -> Result<()> {
        match self {
            GuardedWrite::Set { data, .. } | GuardedWrite::Create { data } => check_data(data),
            GuardedWrite::Delete { .. } => Ok(()),
        }
    }

    fn version(&self) -> Option<i32> {
        match self {
            GuardedWrite::Set { version, .. } | GuardedWrite::Delete { version } => *version,
            GuardedWrite::Create { .. } => None,
        }
    }
}

/// Writes `path` if the nodes of all `holds` exist, and no unplanned loss was reported.
///
/// # Errors
/// Those of [`Guard::set_data`](crate::Guard::set_data).
pub(crate) async fn run(
    session: &Arc<Session>,
    holds: &[Arc<Hold>],
    path: &ZnodePath,
    write: GuardedWrite,
    ticket: Ticket,
    deadline: Deadline,
) -> Result<()> {
    let path = path.as_str();
    let lost = |node: usize| {
        let node = holds.get(node).map_or("", |hold| hold.held_node().node());
        Error::new(ErrorCode::LockLost, format!("lock {node} is gone; {path} was not written"))
    };
    let timed_out =
        || Error::unanswered(format!("{path} was not written: no server responded within the timeout"));
    let not_connected =
        || Error::new(ErrorCode::ConnectionLost, format!("{path} was not written: not connected"));
    let unknown = |why: &str| {
        Err(Error::new(ErrorCode::Indeterminate, format!("{path} may or may not be written: {why}")))
    };
    let checks: Vec<_> = holds.iter().map(|hold| Write::Check { path: hold.held_node().node() }).collect();
    let request = write.request(path);
    let mut reads = matches!(write, GuardedWrite::Delete { .. });
    // Set a time limit even for a call that tries only once, because an overloaded server can throttle its request indefinitely.
    let end = deadline.with_timeout_if_once(session.timeout());
    let (link, fault) = loop {
        let link = match deadline.is_once() {
            // Check for an expired session explicitly. A hold that has resigned keeps the state `Resigned` when its session ends,
            // so `check_writable` would not notice.
            true if session.is_gone() => return Err(lost(0)),
            true => session.linked_now().ok_or_else(not_connected)?,
            false => deadline
                .run(session.link_within_lease())
                .await
                .ok_or_else(timed_out)?
                .ok_or_else(|| lost(0))?,
        };
        let prepare = async {
            let mut read = Ok(Node::unread(path));
            if reads {
                read = read_in_order(&link, path, &ticket).await;
            }
            ticket.wait_for_turn().await;
            if link.has_ended() { Err(Fault::Unknown) } else { read }
        };
        let read = end.run(prepare).await.ok_or_else(timed_out)?;
        // Check again, because the lock may have been lost while this write waited for a connection.
        holds.iter().try_for_each(|hold| hold.check_writable())?;
        let node = match read {
            Ok(node) => node,
            Err(Fault::Unknown) if deadline.is_once() => return Err(not_connected()),
            Err(Fault::Unknown) => {
                deadline.run(session.wait_reconnect(&link)).await.ok_or_else(timed_out)?;
                continue;
            }
            Err(fault) => break (link, MultiFault::whole(fault)),
        };
        let apply = node.apply(&link, &checks, &request);
        let outcome = match node.is_plain() {
            true => end.run(ticket.send_and_pass_turn(apply)).await,
            false => end.run(apply).await,
        };
        match outcome {
            None => return unknown("the timeout passed before the server answered"),
            Some(Ok(Attempt::Applied)) => return Ok(()),
            Some(Ok(Attempt::Unmarked)) => return unknown(UNMARKED),
            // Fail instead of retrying. Another client has changed the node, and a retry would come after the guard's later
            // writes.
            Some(Ok(Attempt::ReadAgain(refusal))) if node.is_plain() && !ticket.reclaim_turn() => {
                return Err(refused(&refusal, path, None));
            }
            Some(Ok(Attempt::ReadAgain(_))) => reads = true,
            Some(Err(fault)) => break (link, fault),
        }
    };
    match (fault.refusal(), &fault.fault) {
        (Some((Refusal::NoNode, member)), _) if member < holds.len() => {
            // Report the loss now: the node may have no watch yet, and the guard must not look held after this error.
            holds[member].held_node().give_up(Loss::NodeDeleted);
            Err(lost(member))
        }
        (_, Fault::Gone) => Err(lost(0)),
        (Some((refusal, _)), _) => Err(refused(refusal, path, write.version())),
        (None, _) => {
            // End the link, so that the caller's next write waits for a new one.
            link.cut();
            unknown("the connection was lost before the server answered")
        }
    }
}

/// Reads the node as it will be after the guard's earlier writes (step 5).
async fn read_in_order<'a>(link: &Arc<Link>, path: &'a str, ticket: &Ticket) -> Result<Node<'a>, Fault> {
    // If possible, predict the effect of the earlier writes instead of waiting for them. When a program deletes many trees at
    // once, waiting would cost two round trips per tree.
    if let Some((is_written, children)) = ticket.pending_changes()
        && let Some(node) = Node::read_if_allowed(link, path).await?.after(is_written, children)
    {
        return Ok(node);
    }
    ticket.wait_for_subtree().await;
    Node::read_if_allowed(link, path).await
}

fn refused(refusal: &Refusal, path: &str, version: Option<i32>) -> Error {
    match refusal {
        Refusal::NoNode => {
            Error::invalid_argument("path", path, "there is no such node, or no parent to create it in")
        }
        Refusal::NodeExists => Error::invalid_argument("path", path, "there is such a node already"),
        Refusal::NotEmpty => Error::invalid_argument("path", path, "the node has children"),
        Refusal::BadVersion => {
            let version = version.unwrap_or(-1);
            Error::invalid_argument("version", version, format!("{path} is at another version"))
        }
        refusal => refusal.clone().into_error(&format!("writing {path}")),
    }
}
