//! Creates the nodes above a recipe's own nodes, and the chroot above them all.

use std::sync::Arc;
use std::time::Duration;

use super::Link;
use crate::error::{Error, ErrorCode};
use crate::path::ZnodePath;
use crate::session::protocol::{Fault, NodeMode, Refusal, Write};
use crate::session::wire::{self, Client, ErrorKind};

/// The pause before a retry if the chroot was reported missing but exists. It prevents a busy loop while somebody keeps deleting
/// the chroot.
const CHROOT_PAUSE: Duration = Duration::from_millis(20);

/// The name of the child that a new container gets and loses in one transaction.
const TRANSIENT_CHILD: &str = "_zkcoord-child";

/// The reason why the parent nodes could not be created.
#[derive(Debug)]
pub(crate) enum ParentsError {
    /// The connection or the session ended first.
    Fault(Fault),
    /// The server refused to create one of the nodes.
    Refused(Error),
}

impl ParentsError {
    fn new(fault: Fault, action: &str) -> ParentsError {
        match fault {
            Fault::Refused(refusal) => ParentsError::Refused(refusal.into_error(action)),
            fault => ParentsError::Fault(fault),
        }
    }
}

/// Creates `path` and its missing ancestors as container nodes, as Curator does. Each container gets a temporary child,
/// because a server only cleans up containers that have had a child, and the caller's own create may never succeed. Existing nodes
/// are left unchanged. A deleted chroot is created again.
pub(crate) async fn make_directory(link: &Link, path: &ZnodePath) -> Result<(), ParentsError> {
    let chain: Vec<&str> = path.ancestors().chain([path.as_str()]).collect();
    create_path_chain(link, &chain, NodeMode::Container).await
}

/// Creates every missing node above `path` as a persistent node, and writes it once (step 4 of `values/write.rs`).
pub(crate) async fn make_persistent_parents(link: &Link, path: &ZnodePath) -> Result<(), ParentsError> {
    match &path.ancestors().collect::<Vec<_>>()[..] {
        [] => make_chroot(link).await,
        chain => create_path_chain(link, chain, NodeMode::Persistent).await,
    }
}

/// Creates the missing nodes of `chain`, in which each path is the parent of the next.
async fn create_path_chain(link: &Link, chain: &[&str], mode: NodeMode) -> Result<(), ParentsError> {
    // Start at the bottom, because an ACL further up may refuse the create of a node even though it exists.
    let mut depth = chain.len() - 1;
    while depth < chain.len() {
        let (path, data) = (chain[depth], &b""[..]);
        let (child, create) = (format!("{path}/{TRANSIENT_CHILD}"), Write::Create { path, data, mode });
        let writes = match mode {
            NodeMode::Container => vec![
                create,
                Write::Create { path: &child, data, mode: NodeMode::Persistent },
                Write::Delete { path: &child, version: None },
            ],
            _ => vec![create, Write::Set { path, data, version: None }],
        };
        match Box::pin(link.multi(&writes)).await.map_err(|refused| refused.fault) {
            Ok(_) | Err(Fault::Refused(Refusal::NodeExists)) => depth += 1,
            Err(Fault::Refused(Refusal::NoNode)) if depth > 0 => depth -= 1,
            Err(Fault::Refused(Refusal::NoNode)) => make_chroot(link).await?,
            Err(Fault::Refused(Refusal::NotAuthorized)) if depth > 0 => {
                let message = format!(
                    "creating {path}: the ACL of its parent {} does not allow it; if several users share that parent, \
                     create it beforehand with an ACL for all of them, and otherwise check auth",
                    chain[depth - 1]
                );
                return Err(ParentsError::Refused(Error::new(ErrorCode::NotAuthorized, message)));
            }
            Err(fault) => return Err(ParentsError::new(fault, &format!("creating {path}"))),
        }
    }
    Ok(())
}

/// Creates every missing node above `path`, but not the node itself.
pub(crate) async fn make_parents(link: &Link, path: &ZnodePath) -> Result<(), ParentsError> {
    match path.parent() {
        Some(parent) => make_directory(link, &parent).await,
        None => make_chroot(link).await,
    }
}

/// Recreates the chroot of a running client, after a request failed because the chroot was deleted.
pub(crate) async fn make_chroot(link: &Link) -> Result<(), ParentsError> {
    let created =
        link.compound_request(async |client: Arc<Client>| match Client::clone(&client).with_chroot("/") {
            Some(unrooted) if client.chroot() != "/" => create_chroot(&unrooted, client.chroot()).await,
            _ => Ok(false),
        });
    match created.await {
        Ok(true) => tracing::warn!("the chroot was deleted; created it again"),
        Ok(false) => tokio::time::sleep(CHROOT_PAUSE).await,
        Err(fault) => return Err(ParentsError::new(fault, "creating the chroot, which was deleted")),
    }
    Ok(())
}

/// Creates the chroot of a new session if it is missing. ZooKeeper lets a client use a chroot that does not exist, and then
/// refuses every request. Returns the zxid of its last change, or 0 if that is not known.
///
/// It reads before it creates, because a client may be allowed to use the chroot but not to change its parent.
pub(crate) async fn find_or_create_chroot(
    client: &Client,
    chroot: &str,
    may_create: bool,
) -> Result<i64, wire::Error> {
    if let Some(zxid) = last_change(client, chroot).await? {
        return Ok(zxid);
    }
    if !may_create {
        tracing::warn!(chroot, "the chroot does not exist");
        return Ok(0);
    }
    create_chroot(client, chroot).await?;
    Ok(last_change(client, chroot).await?.unwrap_or(0))
}

/// Creates the chroot and the missing nodes above it. Returns `false` if it already exists.
async fn create_chroot(client: &Client, chroot: &str) -> Result<bool, wire::Error> {
    let Err(error) = client.create(chroot, b"", NodeMode::Persistent).await else { return Ok(true) };
    match error.kind() {
        ErrorKind::NodeExists => Ok(false),
        ErrorKind::NoNode => client.create_with_parents(chroot).await.map(|()| true),
        // Check whether the chroot exists anyway. The server checks permissions first, so it returns `NoAuth` even for an
        // existing node.
        ErrorKind::NoAuth => {
            client.sync(chroot).await?;
            if last_change(client, chroot).await?.is_some() { Ok(false) } else { Err(error) }
        }
        _ => Err(error),
    }
}

async fn last_change(client: &Client, path: &str) -> Result<Option<i64>, wire::Error> {
    match client.last_change(path).await {
        // Treat the node as existing, with an unknown zxid. Since 3.8.4 and 3.9.2, `exists` returns `NoAuth` for an existing
        // node that this client may not read.
        Err(error) if error.kind() == ErrorKind::NoAuth => Ok(Some(0)),
        found => found,
    }
}
