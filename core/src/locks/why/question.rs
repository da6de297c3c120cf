//! Asks the holder of a node to explain itself (step 2).
//!
//! The write is conditional on the node's version, so that it erases no request to revoke the lock. Askers of the same node share
//! its mailbox, and start over if its creator deletes it.

use std::sync::Arc;

use parking_lot::Mutex;

use crate::context::{Attempt, Context};
use crate::error::Result;
use crate::op::Retry;
use crate::path::{ZnodePath, directory_of, split};
use crate::session::{Fault, Link, Refusal, Session, WatchEvent, Write};

/// The digits of the sequence number at the end of a contender's name.
const NUMBER_DIGITS: usize = 10;

/// Returns the path of the mailbox for a contender's node. The name sorts last for Curator, and go-zookeeper can parse it.
pub(super) fn mailbox_of(node: &str) -> String {
    let (directory, name) = split(node);
    // Every child of a semaphore's `leases` counts as a permit, so that mailbox is one level up.
    let directory = if name.contains("-lease-") { directory_of(directory) } else { directory };
    let number = name.get(name.len().saturating_sub(NUMBER_DIGITS)..).unwrap_or_default();
    format!("{directory}/_zkcoord-why-{number}-lock-999999999")
}

/// A mailbox. Dropping it deletes the node in the background, if this call may have created it.
struct Mailbox<'a> {
    context: &'a Context,
    path: String,
    creator: Mutex<Option<Arc<Session>>>,
}

impl Drop for Mailbox<'_> {
    fn drop(&mut self) {
        if let Some(session) = self.creator.get_mut().take() {
            let path = self.path.as_str().into();
            self.context.spawn(async move { session.delete(path).await });
        }
    }
}

/// Returns the answer of the holder of `node`, or `None` if the node is gone. It waits for as long as there is neither.
pub(crate) async fn ask(context: &Context, node: &ZnodePath) -> Result<Option<Vec<u8>>> {
    let mailbox = &Mailbox { context, path: mailbox_of(node.as_str()), creator: Mutex::default() };
    let ask = |Attempt { session, link, .. }| async move {
        loop {
            match ask_once(&session, &link, node.as_str(), mailbox).await {
                Ok(Some(answer)) => return Ok(Some(answer)),
                Err(Fault::Refused(Refusal::NoNode)) if link.next_number(node.as_str()).await?.is_none() => {
                    return Ok(None);
                }
                Ok(None) | Err(Fault::Refused(Refusal::NoNode | Refusal::BadVersion)) => {}
                Err(fault) => return Err(fault),
            }
        }
    };
    context.request(Retry::UntilDone, || format!("asking the holder of {}", node.as_str()), ask).await
}

/// Returns `None` if the question must be repeated, because a watch has ended without an answer.
async fn ask_once(
    session: &Arc<Session>,
    link: &Link,
    node: &str,
    mailbox: &Mailbox<'_>,
) -> std::result::Result<Option<Vec<u8>>, Fault> {
    // With the ACL of the holder's node, the holder may write the answer, and nobody else may read more than before.
    let acl = link.acl(node).await?;
    let earlier = mailbox.creator.lock().replace(session.clone());
    match link.create_ephemeral_with(&mailbox.path, &acl.entries).await {
        Ok(()) => {}
        Err(Fault::Refused(refusal)) => {
            *mailbox.creator.lock() = earlier;
            if refusal != Refusal::NodeExists {
                return Err(Fault::Refused(refusal));
            }
        }
        Err(fault) => return Err(fault),
    }
    let (_, mut answered) = link.watch(&mailbox.path).await?;
    let entry = link.get(node).await?;
    let write = Write::Set { path: node, data: &entry.data, version: Some(entry.version) };
    link.multi(&[write]).await.map_err(|refused| refused.fault)?;
    loop {
        // Watch the node too, because a short hold ends without an answer.
        let (_, mut released) = link.watch(node).await?;
        tokio::select! {
            biased;
            event = answered.wait() => {
                let answer = if event == WatchEvent::Changed { link.get(&mailbox.path).await?.data } else { Vec::new() };
                return Ok(Some(answer).filter(|answer| !answer.is_empty()));
            }
            _ = released.wait() => {}
        }
    }
}
