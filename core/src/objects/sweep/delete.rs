//! Deletes a page of nodes, each only if it is the node that was read: step 4 of the sweep.
//!
//! A version check is not enough, because a recreated node may reach the same version and hold live data. So each node is first
//! pinned with a child. Unlike the pins of `ledger/pin.rs`, a sweep's pins are batched, are ephemeral, and all have the same
//! name, so that sweeps exclude each other.
//!
//! 1. Create an ephemeral child, the *pin*. Nobody else deletes it, so nobody else can delete the node. If another sweep has
//!    pinned the node, leave it to that one. A client's dedupe record needs no pin, because its name is never used again.
//! 2. Read the node, and compare its version and the transaction that created it.
//! 3. One transaction deletes the pin, the parts, and the node on condition of its version. The server refuses that if a client has written
//!    the node or created a child.
//! 4. Delete the pins of the nodes that are left. After a lost connection, delete all that belong to this session.

use std::sync::Arc;

use tokio::sync::{Mutex, oneshot};

use super::node::ExpiredNode;
use super::report::Kind;
use super::requests;
use crate::context::{Context, PerClient};
use crate::locks::queue::inspect::NODES_PER_READ;
use crate::once;
use crate::path::{SWEEP_PIN, name_of};
use crate::session::{BatchedLink, Fault, Link, NodeMode, Refusal, Session, Write};

/// A lock that lets only one sweep of a client have pins at a time, because two sweeps in one session could not tell their pins
/// apart.
#[derive(Default)]
struct PinLock(Arc<Mutex<()>>);

impl PerClient for PinLock {
    fn for_client(_: &Context) -> PinLock {
        PinLock::default()
    }
}

/// Deletes the nodes, and returns the outcome for each. The work continues if the future is dropped, so that no pin is left
/// behind.
pub(super) async fn delete(
    context: &Context,
    session: Arc<Session>,
    link: Arc<BatchedLink>,
    garbage: Arc<[ExpiredNode]>,
) -> Result<Vec<Result<(), Refusal>>, Fault> {
    let pinning = context.shared::<PinLock>().0.clone().lock_owned().await;
    let (reply, outcomes) = oneshot::channel();
    let _detached = context.spawn(async move {
        let _pinning = pinning;
        let pin =
            |node: &ExpiredNode| (node.kind != Kind::Record).then(|| format!("{}/{SWEEP_PIN}", node.path));
        let pins: Vec<_> = garbage.iter().map(pin).collect();
        let outcomes = pin_and_delete(&link, &garbage, &pins).await;
        let is_lost = outcomes.is_err();
        drop(reply.send(outcomes));
        if is_lost {
            let pins: Vec<_> = pins.iter().filter_map(Option::as_deref).collect();
            while let Ok(link) = session.quorum_synced_link().await
                && let Err(Fault::Unknown) = delete_own_pins(&session, &link, &pins).await
            {
                session.wait_reconnect(&link).await;
            }
        }
    });
    let ended = || Fault::Refused(Refusal::Other("the task that deletes nodes ended early".to_owned()));
    outcomes.await.unwrap_or_else(|_| Err(ended()))
}

async fn pin_and_delete(
    link: &Link,
    garbage: &[ExpiredNode],
    pins: &[Option<String>],
) -> Result<Vec<Result<(), Refusal>>, Fault> {
    let create = |path| Write::Create { path, data: b"", mode: NodeMode::Ephemeral };
    let creates: Vec<_> = pins.iter().map(|pin| Vec::from_iter(pin.as_deref().map(create))).collect();
    let mut outcomes = requests::write(link, &creates).await?;
    let pinned: Vec<_> =
        (0..pins.len()).filter(|index| pins[*index].is_some() && outcomes[*index].is_ok()).collect();

    let paths: Vec<_> = pinned.iter().map(|index| garbage[*index].path.as_str()).collect();
    let found = requests::read(link, &paths, NODES_PER_READ, |_, entry| (entry.czxid, entry.version)).await?;
    for (index, found) in pinned.iter().zip(found) {
        let ExpiredNode { czxid, version, .. } = garbage[*index];
        outcomes[*index] =
            found.and_then(|found| (found == (czxid, version)).then_some(()).ok_or(Refusal::BadVersion));
    }

    // Also check the `czxid` of a job's record. If the job was forgotten and has run again, the new record can have the same
    // version.
    let records =
        pinned.iter().flat_map(|index| garbage[*index].parts.iter().map(move |part| (*index, part)));
    let records: Vec<_> = records.filter(|(_, (path, ..))| name_of(path) == once::RECORD).collect();
    let paths: Vec<_> = records.iter().map(|(_, (path, ..))| path.as_str()).collect();
    let found = requests::read(link, &paths, NODES_PER_READ, |_, entry| entry.czxid).await?;
    for ((index, (.., czxid)), found) in records.into_iter().zip(found) {
        if outcomes[index].is_ok() && found != Ok(*czxid) {
            outcomes[index] = Err(Refusal::BadVersion);
        }
    }

    let unchanged: Vec<_> = (0..pins.len()).filter(|index| outcomes[*index].is_ok()).collect();
    for node in unchanged.iter().map(|index| &garbage[*index]).filter(|node| node.may_be_container()) {
        link.note_directory_delete(&node.path);
    }
    let deletes: Vec<_> =
        unchanged.iter().map(|&index| deletes(&garbage[index], pins[index].as_deref())).collect();
    for (index, deleted) in unchanged.into_iter().zip(requests::write(link, &deletes).await?) {
        outcomes[index] = deleted;
    }

    let left = pinned.into_iter().filter(|index| outcomes[*index].is_err());
    let left: Vec<_> = left.filter_map(|index| pins[index].as_deref()).map(|pin| vec![unpin(pin)]).collect();
    requests::write(link, &left).await?;
    Ok(outcomes)
}

/// Returns the transaction that deletes the pin, the node's parts and the node itself (step 3).
fn deletes<'a>(node: &'a ExpiredNode, pin: Option<&'a str>) -> Vec<Write<'a>> {
    let nodes =
        node.parts.iter().map(|(path, version, _)| (path, *version)).chain([(&node.path, node.version)]);
    let deletes = nodes.map(|(path, version)| Write::Delete { path, version: Some(version) });
    pin.map(unpin).into_iter().chain(deletes).collect()
}

fn unpin(path: &str) -> Write<'_> {
    Write::Delete { path, version: None }
}

/// Deletes the pins that belong to this session, after a lost connection (step 4).
async fn delete_own_pins(session: &Session, link: &Link, pins: &[&str]) -> Result<(), Fault> {
    let mut own = Vec::new();
    for (pin, owner) in
        pins.iter().zip(requests::read(link, pins, NODES_PER_READ, |_, entry| entry.owner).await?)
    {
        match owner == Ok(session.id()) {
            true => own.push(vec![unpin(pin)]),
            false => session.ephemerals().note_gone(pin),
        }
    }
    requests::write(link, &own).await.map(drop)
}
