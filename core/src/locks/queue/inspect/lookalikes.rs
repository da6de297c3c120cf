//! Children of a lock's directory that only look like contenders, such as the invoice `INV-0000000005`.
//!
//! A child that is named like a known library's node is always a contender, even if it is persistent. Any other name that ends in
//! a sequence number may belong to a home-made lock, which zkcoord must respect too. So that node is read, and counts as a
//! contender if it is ephemeral or unreadable.

use futures_util::{StreamExt, TryStreamExt, stream};

use super::{MAX_IN_FLIGHT, NODES_PER_READ};
use crate::locks::queue::node_name::ContenderName;
use crate::session::{Fault, Link, Refusal};

/// Returns whether the name ends in a sequence number but matches no known library, so that the node must be read to classify it.
fn has_unknown_naming(name: &str) -> bool {
    ContenderName::parse(name).is_some_and(|name| !name.is_known())
}

/// Removes the lookalikes from the children of `directory`. Sends no request unless a name is doubtful.
pub(crate) async fn without_lookalikes(
    link: &Link,
    directory: &str,
    mut names: Vec<String>,
) -> Result<Vec<String>, Fault> {
    let doubtful: Vec<_> = names.extract_if(.., |name| has_unknown_naming(name)).collect();
    let reads: Vec<_> =
        doubtful.chunks(NODES_PER_READ).map(|names| contenders(link, directory, names)).collect();
    names.extend(stream::iter(reads).buffered(MAX_IN_FLIGHT / NODES_PER_READ).try_concat().await?);
    Ok(names)
}

async fn contenders(link: &Link, directory: &str, names: &[String]) -> Result<Vec<String>, Fault> {
    let paths: Vec<_> = names.iter().map(|name| format!("{directory}/{name}")).collect();
    let paths: Vec<_> = paths.iter().map(String::as_str).collect();
    let mut contenders = Vec::new();
    for (name, entry) in names.iter().zip(link.get_all(&paths).await?) {
        match entry.map(|entry| entry.owner) {
            Ok(0) | Err(Fault::Refused(Refusal::NoNode)) => {}
            Ok(_) | Err(Fault::Refused(_)) => contenders.push(name.clone()),
            Err(fault) => return Err(fault),
        }
    }
    Ok(contenders)
}
