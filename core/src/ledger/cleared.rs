//! Deletes a counter's node once no client needs its record.
//!
//! A record that is marked as posted may hold a result that its client has not read (`queue.rs`). Deleting it would make that client's
//! change `INDETERMINATE`. So the deletion of such a counter only *clears* the node, and the last client to leave deletes it:
//!
//! 1. Before a client that has posted or cleared deletes its record, it takes the mark off, and then reads the node. Of the clients that
//!    leave together, the last thus finds no mark.
//! 2. If the node is empty and has only records and queues, the client reads the records.
//! 3. If none is marked, one transaction deletes them all and the node, each on the condition of its version. The client's own record
//!    ties this transaction to the node that was read, as a pin does.
//!
//! A process that ends without a close leaves its mark, which must not keep the node for good. So a mark counts only for
//! [`IDLE_TIMEOUTS`] session timeouts. A client that is cut off for longer loses its result, as it would a lost response.

use futures_util::future::join;

use super::queue_request::is_queue;
use super::record::IDLE_TIMEOUTS;
use super::record_format::{has_posted, is_record};
use crate::path::{directory_of, name_of};
use crate::session::containers::MARKER_CHILD;
use crate::session::{Fault, Link, Refusal, Write};

/// The number of times that a client tries step 3, which fails if another client leaves at the same moment.
const MAX_ATTEMPTS: usize = 5;

/// A record or a queue that no client needs as long as it keeps its version.
#[derive(Debug)]
pub(crate) struct UnusedChild {
    path: String,
    version: Option<i32>,
}

impl UnusedChild {
    pub(crate) fn delete(&self) -> Write<'_> {
        Write::Delete { path: &self.path, version: self.version }
    }
}

/// Reads the records among these children of a node. Returns the children that exist, or `None` if a client may need one of them.
/// `own` is the path and the version of a record whose result this client has read. `recent` is a node that it has written lately, which
/// tells the servers' time.
pub(crate) async fn unused_children(
    link: &Link,
    paths: Vec<String>,
    own: Option<(&str, i32)>,
    recent: Option<&str>,
) -> Result<Option<Vec<UnusedChild>>, Fault> {
    let has_queue = paths.iter().any(|path| is_queue(name_of(path)));
    let entries = link.get_all(&paths.iter().map(String::as_str).collect::<Vec<_>>()).await?;
    let (mut unused, mut last_mark) = (Vec::new(), None);
    for (path, entry) in paths.into_iter().zip(entries) {
        let version = match entry {
            Ok(entry) if has_posted(&entry.data) && own != Some((&path, entry.version)) => {
                last_mark = last_mark.max(Some(entry.mtime));
                Some(entry.version)
            }
            Ok(entry) if is_queue(name_of(&path)) && entry.children.count > 0 => return Ok(None),
            Ok(entry) => Some(entry.version),
            Err(Fault::Refused(Refusal::NoNode)) => continue,
            // The record of another login cannot be read, so only the queue shows that it may hold a result.
            Err(Fault::Refused(_)) if has_queue => return Ok(None),
            Err(Fault::Refused(_)) => None,
            Err(lost) => return Err(lost),
        };
        unused.push(UnusedChild { path, version });
    }
    let Some(last_mark) = last_mark else { return Ok(Some(unused)) };
    let Some(recent) = recent else { return Ok(None) };
    let age = match link.get(recent).await {
        Err(Fault::Refused(_)) => return Ok(None),
        recent => recent?.mtime.saturating_sub(last_mark),
    };
    Ok((age > (link.session_timeout() * IDLE_TIMEOUTS).as_millis() as i64).then_some(unused))
}

/// Takes the mark off the client's `record` by writing `unmarked`, and deletes the node above it if that was cleared and nobody needs it.
pub(super) async fn delete_if_cleared(link: &Link, record: &str, unmarked: &[u8]) -> Result<(), Fault> {
    let (node, own) = (directory_of(record), link.get(record).await?);
    // Never overwrite the number of a write, whose outcome a closing client may still have to find out.
    let unmark = has_posted(&own.data).then_some(Write::Set {
        path: record,
        data: unmarked,
        version: Some(own.version),
    });
    let (_either, entry) = join(link.multi(unmark.as_slice()), link.get(node)).await;
    let entry = entry?;
    // Keep a node that somebody else has created empty. ZooKeeper takes the version -1 as "any version".
    if !entry.data.is_empty() || entry.version == -1 || entry.version == 0 && entry.czxid != own.czxid {
        return Ok(());
    }
    for _ in 0..MAX_ATTEMPTS {
        let names = link.children(node).await?;
        if !names.iter().all(|name| is_record(name) || is_queue(name)) {
            break;
        }
        let paths = names.iter().map(|name| format!("{node}/{name}")).collect();
        let children = unused_children(link, paths, None, Some(record)).await?;
        let Some(children) = children.filter(|children| children.iter().any(|child| child.path == record))
        else {
            break;
        };
        let mut writes: Vec<_> = children.iter().map(UnusedChild::delete).collect();
        writes.push(Write::Delete { path: node, version: Some(entry.version) });
        if names.iter().any(|name| name == MARKER_CHILD) {
            link.note_directory_delete(node);
        }
        match link.multi(&writes).await.map_err(|failure| failure.fault) {
            Err(Fault::Refused(Refusal::NoNode | Refusal::NotEmpty)) => {}
            outcome => return outcome.map(drop),
        }
    }
    Ok(())
}
