//! A member as others see it, and the listing of a group.

use std::sync::Arc;
use std::time::{Duration, SystemTime};

use futures_util::future::join;
use futures_util::stream::{self, StreamExt};

use crate::context::Context;
use crate::error::Result;
use crate::locks::queue::inspect::{MAX_IN_FLIGHT, NODES_PER_READ};
use crate::op::Retry;
use crate::path::{ZnodePath, name_of};
use crate::session::{Entry, Fault, Link, Refusal};

/// The name prefix of zkcoord's internal nodes, which are not listed as members.
pub(super) const RESERVED_PREFIX: &str = "_zkcoord";

/// The latest time that every binding can represent, in milliseconds since 1970. C++ clocks end in 2262.
const LAST_MILLIS: i64 = i64::MAX / 1_000_000 - 1;

/// A live member of a [`Group`](crate::Group).
///
/// # Examples
/// ```no_run
/// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
/// for member in client.group("/workers").members().await? {
///     println!("{} has been a member since {:?}", member.name, member.since);
/// }
/// # Ok(()) }
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Member {
    /// The name with which it joined. For a member of kazoo's parties it is the identifier, which several may have.
    pub name: String,
    /// The data with which it joined, or that of its last update.
    pub data: Vec<u8>,
    /// The time at which it joined, or joined again, by the server's clock.
    pub since: SystemTime,
    /// The session of its client.
    pub session_id: i64,
    /// The transaction that created its node. It is larger for a member that joined later.
    pub(crate) czxid: i64,
}

impl Member {
    /// Returns the member whose node has this name, or `None` if the node is not ephemeral.
    pub(super) fn of(node: &str, entry: Entry) -> Option<Member> {
        let Entry { data, czxid, ctime, owner, .. } = entry;
        let name = party_identifier(node, &data).unwrap_or(node).to_owned();
        let since =
            SystemTime::UNIX_EPOCH + Duration::from_millis(ctime.clamp(0, LAST_MILLIS).unsigned_abs());
        (owner != 0).then_some(Member { name, data, since, session_id: owner, czxid })
    }
}

/// Returns whether a child with this name belongs to zkcoord itself, such as that of a sweep.
pub(crate) fn is_reserved(name: &str) -> bool {
    name.starts_with(RESERVED_PREFIX)
}

/// Returns the identifier of a member of kazoo's `Party` or `ShallowParty`. It is the node's data, and the node's name is a uuid
/// followed by `__party__`, or by a hyphen and the identifier (`kazoo/recipe/party.py`).
fn party_identifier<'a>(node: &str, data: &'a [u8]) -> Option<&'a str> {
    let (uuid, rest) = node.split_at_checked(32)?;
    let identifier = str::from_utf8(data).ok().filter(|identifier| !identifier.is_empty())?;
    let is_party = rest == "__party__" || rest.strip_prefix('-') == Some(identifier);
    (is_party && uuid.bytes().all(|byte| byte.is_ascii_hexdigit())).then_some(identifier)
}

/// Returns the members in the order of their joining. Those of one transaction are ordered by name.
pub(super) fn in_order(mut members: Vec<Member>) -> Vec<Member> {
    members.sort_by(|a, b| (a.czxid, &a.name).cmp(&(b.czxid, &b.name)));
    members
}

/// Lists the members of the group at `path`.
pub(super) async fn list(context: &Context, path: &ZnodePath, retry: Retry) -> Result<Vec<Member>> {
    let action = || format!("listing the group {}", path.as_str());
    context
        .request(retry, action, |attempt| async move { read(&attempt.link, path).await })
        .await
        .map(in_order)
}

async fn read(link: &Arc<Link>, path: &ZnodePath) -> Result<Vec<Member>, Fault> {
    let (quorum_synced, names) =
        join(link.send_quorum_sync().await.answer(), link.children(path.as_str())).await;
    quorum_synced?;
    let mut names = match names {
        Err(Fault::Refused(Refusal::NoNode)) => Vec::new(),
        names => names?,
    };
    names.retain(|name| !is_reserved(name));
    names.sort_unstable();
    let nodes: Vec<_> = names.iter().map(|name| path.child(name)).collect();
    let nodes: Vec<_> = nodes.iter().map(String::as_str).collect();
    let reads: Vec<_> = nodes.chunks(NODES_PER_READ).map(|nodes| link.get_all(nodes)).collect();
    let mut reads = stream::iter(reads).buffered(MAX_IN_FLIGHT / NODES_PER_READ);
    let (mut members, mut unread) = (Vec::with_capacity(nodes.len()), nodes.iter());
    while let Some(entries) = reads.next().await {
        for (entry, node) in entries?.into_iter().zip(&mut unread) {
            match entry {
                Err(Fault::Refused(Refusal::NoNode)) => {}
                entry => members.extend(Member::of(name_of(node), entry?)),
            }
        }
    }
    Ok(members)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_nodes_of_parties_are_named_by_their_data() {
        let uuid = "0123456789abcdef0123456789abcdef";
        assert_eq!(party_identifier(&format!("{uuid}__party__"), b"web-1"), Some("web-1"));
        assert_eq!(party_identifier(&format!("{uuid}-web-1"), b"web-1"), Some("web-1"));
        assert_eq!(party_identifier(&format!("{uuid}-web-1"), b"idle"), None);
        assert_eq!(party_identifier(&format!("{uuid}__party__"), b""), None);
        assert_eq!(party_identifier(&format!("{uuid}__party__"), b"\xff"), None);
        assert_eq!(party_identifier(uuid, b"web-1"), None);
        assert_eq!(party_identifier(&format!("a{}__party__", "é".repeat(16)), b"web-1"), None);
    }
}
