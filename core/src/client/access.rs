//! Tests a client's permissions at a path, without changing anything.
//!
//! 1. Find the directory, or the nearest existing node above it: the first node would be created there.
//! 2. List it. Then test creating a node in it, and creating and deleting one, each in a `multi` whose last member checks a node
//!    that does not exist. The `multi` always fails, so nothing changes, and the member at which it fails shows whether the
//!    writes were permitted.
//! 3. Use the same trick to detect an overflowed sequence. Servers before 3.6 continue with negative numbers, and the node's Stat
//!    then looks as if the sequence had just started.

use crate::context::Context;
use crate::error::Result;
use crate::op::Retry;
use crate::path::ZnodePath;
use crate::session::{Fault, Link, MultiFault, NodeMode, Refusal, Write};
use crate::util::uuids;

/// The permissions of a client at a path. Returned by [`Client::access`](crate::Client::access).
///
/// # Examples
/// ```no_run
/// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
/// let access = client.access("/locks/report").await?;
/// for (action, permitted) in [("list", access.list), ("create", access.create), ("delete", access.delete)] {
///     println!("{action} in {}: {permitted:?}", access.nearest);
/// }
/// # Ok(()) }
/// ```
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Access {
    /// The path, or the nearest existing node above it. The other fields refer to this node.
    pub nearest: String,
    /// Permission to list its children.
    pub list: Result<()>,
    /// Permission to create a child.
    pub create: Result<()>,
    /// Permission to delete a child.
    pub delete: Result<()>,
    /// Permission to create a child that is a container, as missing parents are created.
    pub container: Result<()>,
    /// The number of the next sequential child: how many children were created so far. From 2,147,483,647 on the sequence of a
    /// lock's directory is used up. 0 if the client may not read the node, because ZooKeeper hides the number then, from 3.8.4
    /// and 3.9.2.
    pub next_number: u32,
}

/// The sign bit of a sequence number, which a node's Stat does not reveal.
const SEQUENCE_SIGN_BIT: u32 = 1 << 31;

/// Tests the permissions at `path`, and starts over if the connection is lost.
pub(crate) async fn access(context: &Context, path: &ZnodePath, retry: Retry) -> Result<Access> {
    let action = || format!("trying the permissions at {}", path.as_str());
    context.request(retry, action, |attempt| async move { try_permissions(&attempt.link, path).await }).await
}

async fn try_permissions(link: &Link, path: &ZnodePath) -> Result<Access, Fault> {
    let (nearest, mut next_number) = nearest(link, path).await?;
    let above = if nearest == "/" { "" } else { nearest };
    let name = uuids::random().simple();
    let (node, absent) = (format!("{above}/{name}"), format!("{above}/{name}-absent"));
    let create = |mode| Write::Create { path: &node, data: b"", mode };
    let delete = Write::Delete { path: &node, version: None };
    let verdict = |what: &str, outcome: Result<(), Fault>| match outcome {
        Err(Fault::Refused(refusal)) => Ok(Err(refusal.into_error(&format!("{what} {nearest}")))),
        outcome => outcome.map(Ok),
    };
    let dry_run = async |writes: Vec<Write<'_>>| dry_run(link, writes, &absent).await;
    let overflowed = next_number | SEQUENCE_SIGN_BIT;
    let negative = format!("{node}{:010}", overflowed.cast_signed());
    let sequence = vec![create(NodeMode::EphemeralSequential), Write::Check { path: &negative }];
    if dry_run(sequence).await.is_ok() {
        next_number = overflowed;
    }
    Ok(Access {
        nearest: nearest.to_owned(),
        list: verdict("listing", link.children(nearest).await.map(drop))?,
        create: verdict("creating a node in", dry_run(vec![create(NodeMode::Ephemeral)]).await)?,
        delete: verdict("deleting a node in", dry_run(vec![create(NodeMode::Persistent), delete]).await)?,
        container: verdict("creating a container in", dry_run(vec![create(NodeMode::Container)]).await)?,
        next_number,
    })
}

/// Returns the nearest existing node at or above `path`, and the sequence number of its next child (step 1).
async fn nearest<'a>(link: &Link, path: &'a ZnodePath) -> Result<(&'a str, u32), Fault> {
    let mut chain: Vec<_> = path.ancestors().collect();
    chain.push(path.as_str());
    for node in chain.into_iter().rev() {
        if let Some(number) = link.next_number(node).await? {
            return Ok((node, number));
        }
    }
    Ok(("/", link.next_number("/").await?.unwrap_or(0)))
}

/// Succeeds if the servers would have applied `writes`, without applying them (step 2).
async fn dry_run(link: &Link, mut writes: Vec<Write<'_>>, absent: &str) -> Result<(), Fault> {
    let last = writes.len();
    writes.push(Write::Check { path: absent });
    match link.uncounted_multi(&writes).await {
        Err(MultiFault { fault: Fault::Refused(Refusal::NoNode), member: Some(member) })
            if member == last =>
        {
            Ok(())
        }
        Err(refused) => Err(refused.fault),
        Ok(_) => Err(Fault::Refused(Refusal::Other(format!("{absent} exists unexpectedly; delete it")))),
    }
}
