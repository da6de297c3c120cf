//! The specification of the calls that read a lock's queue. They take no snapshot, so each part must be true at some time of the call.

use zkcoord::Contender;

use crate::stored::Node;

pub fn is_reader(node: &Node) -> bool {
    is_reader_name(&node.path)
}

pub fn is_reader_name(path: &str) -> bool {
    path.contains("__READ__") || path.contains("__rlock__")
}

fn sequence(path: &str) -> &str {
    &path[path.len() - 10..]
}

/// Returns the nodes that `node` has to wait for.
fn blockers<'a>(nodes: &'a [Node], node: &'a Node) -> impl Iterator<Item = &'a Node> {
    nodes.iter().filter(|other| {
        sequence(&other.path) < sequence(&node.path) && !(is_reader(other) && is_reader(node))
    })
}

fn node_of<'a>(nodes: &'a [Node], contender: &Contender) -> Option<&'a Node> {
    let node = nodes.iter().find(|node| {
        (&node.path, node.owner, is_reader(node))
            == (&contender.node, contender.session_id, contender.is_reader)
            && node.has_held(&contender.identity)
    });
    check!(ContenderExists, node.is_some(), "{contender:?}");
    node
}

fn check_role(nodes: &[Node], contender: &Contender) {
    let Some(node) = node_of(nodes, contender) else { return };
    let mut blockers = blockers(nodes, node);
    let is_right =
        if contender.is_holder { !blockers.any(|other| other.is_lasting) } else { blockers.next().is_some() };
    check!(ContenderHasItsRole, is_right, "{contender:?}");
}

fn check_complete(nodes: &[Node], listed: &[Contender]) {
    for node in nodes.iter().filter(|node| node.is_lasting) {
        check!(QueueIsComplete, listed.iter().any(|it| it.node == node.path), "{} is missing", node.path);
    }
}

pub fn check_queue(nodes: &[Node], listed: &[Contender]) {
    check_complete(nodes, listed);
    listed.iter().for_each(|contender| check_role(nodes, contender));
    check!(QueueIsInOrder, listed.is_sorted_by_key(|it| sequence(&it.node)), "{listed:?}");
}

pub fn check_semaphore(leases: &[Node], waiters: &[Node], listed: &[Contender]) {
    check_complete(leases, listed);
    check_complete(waiters, listed);
    for contender in listed {
        node_of(if contender.is_holder { leases } else { waiters }, contender);
    }
}

/// Checks the leader of an election, or the owner of a shard.
pub fn check_holder(nodes: &[Node], holder: Option<&Contender>) {
    let lasting = nodes.iter().find(|node| node.is_lasting).map(|node| &node.path);
    check!(
        HolderIsNamed,
        holder.map_or(lasting.is_none(), |it| it.is_holder),
        "{holder:?} despite {lasting:?}"
    );
    holder.inspect(|holder| check_role(nodes, holder));
}
