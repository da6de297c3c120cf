//! One request of the [group commit](super) that writes.
//!
//! A `multi` has at most one create per directory, except for readers. All its members share one `czxid`, which is the fencing
//! token, and two exclusive holders must not share a token.
//!
//! Servers before 3.7.2 and 3.8.2 report the zxid of a `multi` only for containers and sets (ZOOKEEPER-4026). So a `multi`
//! without a container also creates, writes and deletes a probe node, which is never visible.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use super::Reply;
use super::batched_link::BatchedLink;
use super::missing_directories::{
    Search, guess_again, retry_after_refused_container, retry_after_wrong_guess,
};
use super::pending_create::CreateProgress;
use super::transaction::Transaction;
use crate::path::directory_of;
use crate::session::protocol::limits::{MAX_BYTES, MAX_MEMBERS};
use crate::session::protocol::{Created, Fault, NodeMode, Refusal, Write, Written};
use crate::util::uuids;

/// The size of a create in a `multi` without its path and its data.
const CREATE_OVERHEAD_BYTES: usize = 64;

/// Whether a create may share a transaction with other creates in the same directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Grouping {
    /// The create shares no transaction with another create in its directory, so its `czxid` is unique there.
    Separate,
    /// Like `Separate`, but the create may also be delayed by up to [`MAX_DEFERRAL`](super::MAX_DEFERRAL).
    Deferred,
    /// The create may share a transaction with other `Shared` creates. Their nodes then have the same `czxid`.
    Shared,
}

/// A create or delete that may be sent as one *member* of a `multi`, with the channel for its result.
#[derive(Debug)]
pub(super) enum GroupedWrite {
    /// Creates an ephemeral sequential node.
    Create {
        prefix: String,
        data: Arc<str>,
        grouping: Grouping,
        search: Search,
        progress: Arc<CreateProgress>,
        reply: Reply<Created>,
    },
    Delete {
        path: Arc<str>,
        reply: Reply<()>,
    },
}

/// Writes that go out in one request.
#[derive(Debug, Default)]
pub(super) struct WriteGroup {
    /// Directories that are created first, parents before their children. They are missing, as far as is known.
    pub(super) containers: Vec<String>,
    pub(super) members: Vec<GroupedWrite>,
}

/// The work that remains when a request is answered.
#[derive(Debug, Default)]
pub(super) struct FollowUp {
    /// The writes that go out again at once.
    pub(super) groups: Vec<WriteGroup>,
    /// The batches of transactions that go out at once.
    pub(super) transactions: Vec<Vec<Transaction>>,
    /// The creates whose directories may be missing.
    pub(super) parent_unknown: Vec<GroupedWrite>,
    /// The creates whose directories are missing, or assumed to be.
    pub(super) parent_missing: Vec<GroupedWrite>,
    /// The missing directories of `parent_missing`.
    pub(super) missing: HashSet<String>,
}

/// Divides writes into groups with at most one create per directory each, or several [shared](Grouping::Shared) ones. The
/// `missing` directories above a create are created in its group, or in one that goes out before.
pub(super) fn groups(writes: Vec<GroupedWrite>, mut missing: HashSet<String>) -> Vec<WriteGroup> {
    if writes.len() == 1 && missing.is_empty() {
        return vec![WriteGroup::of(writes)];
    }
    let mut directories = HashMap::with_capacity(writes.len());
    let split_off = writes.iter().map(|member| {
        let Some(directory) = member.directory() else { return false };
        let (is_known, are_shared) = directories.entry(directory).or_insert((false, true));
        // Once a create is split off, split off all later ones of its directory too, to keep their order.
        *are_shared &= matches!(member, GroupedWrite::Create { grouping: Grouping::Shared, .. });
        std::mem::replace(is_known, true) && !*are_shared
    });
    let split_off: Vec<bool> = split_off.collect();
    let mut groups = Vec::new();
    let members = Vec::with_capacity(writes.len().min(MAX_MEMBERS));
    let (mut group, mut alone, mut bytes) = (WriteGroup::of(members), Vec::new(), 0);
    for (member, is_split_off) in writes.into_iter().zip(split_off) {
        if is_split_off {
            alone.push(WriteGroup::of(vec![member]));
            continue;
        }
        if !missing.is_empty()
            && let Some(directory) = member.directory()
        {
            for container in ancestors_and_self(directory).filter_map(|container| missing.take(container)) {
                bytes += container.len() + CREATE_OVERHEAD_BYTES;
                group.containers.push(container);
            }
        }
        bytes += member.bytes();
        group.members.push(member);
        if group.len() >= MAX_MEMBERS || bytes > MAX_BYTES {
            groups.push(std::mem::take(&mut group));
            bytes = 0;
        }
    }
    groups.push(group);
    groups.extend(alone);
    groups.retain(|group| !group.members.is_empty());
    groups
}

/// Sends one group of writes.
pub(super) async fn write(link: Arc<BatchedLink>, mut group: WriteGroup) -> FollowUp {
    group.drop_cancelled();
    if group.members.is_empty() {
        return FollowUp::default();
    }
    group.members.iter().for_each(GroupedWrite::note_sent);
    let has_guessed_directories = group.has_guessed_directories();
    if group.len() == 1 {
        return write_alone(&link, group.members.remove(0)).await;
    }
    let probe = ZxidProbe::for_group(&group);
    let outcome = link.multi(&probe.writes(&group)).await;
    match outcome {
        Ok(written) => {
            probe.answer(&link, group, written);
            FollowUp::default()
        }
        Err(fault) => match (fault.fault, fault.member) {
            (Fault::Refused(refusal), index) if has_guessed_directories => {
                retry_after_wrong_guess(group, index, &refusal)
            }
            (Fault::Refused(refusal), Some(index)) => match index.checked_sub(group.containers.len()) {
                Some(index) => retry_after_refused_member(group, probe.member_at(index), refusal),
                None => Box::pin(retry_after_refused_container(&link, group, index, &refusal)).await,
            },
            // The server did not say which member it refused, so retry the group in halves.
            (Fault::Refused(_), None) if group.members.len() > 1 => {
                FollowUp { groups: split_in_half(group.members), ..FollowUp::default() }
            }
            (fault, _) => {
                group.members.into_iter().for_each(|member| member.fail(fault.clone()));
                FollowUp::default()
            }
        },
    }
}

/// Sends a member in a request of its own.
async fn write_alone(link: &BatchedLink, member: GroupedWrite) -> FollowUp {
    let written = member.send_alone(link).await;
    if written.is_ok() {
        member.note_directory(link, 0);
    }
    member
        .answer_alone(written)
        .map_or_else(FollowUp::default, |create| guess_again(create, &Refusal::NoNode))
}

/// Handles the refusal of the member at `index`, and decides how to retry the rest of the group.
fn retry_after_refused_member(group: WriteGroup, index: usize, refusal: Refusal) -> FollowUp {
    let mut before = group.members;
    let mut behind = before.split_off(index.min(before.len() - 1));
    let refused = behind.remove(0);
    let (mut parent_unknown, mut repeated) = (Vec::new(), Vec::new());
    match (&refused, &refusal) {
        (GroupedWrite::Create { .. }, Refusal::NoNode) => parent_unknown.push(refused),
        // Retry this delete. The node was missing only because of an earlier delete in the same `multi`, which was not applied.
        (GroupedWrite::Delete { path, .. }, Refusal::NoNode)
            if before.iter().any(|member| member.deletes(path)) =>
        {
            repeated.push(refused);
        }
        _ => refused.fail(Fault::Refused(refusal.clone())),
    }
    if !group.containers.is_empty() {
        // Look the directories up again, because the refused `multi` has created none of them.
        parent_unknown.extend(before.into_iter().chain(repeated).chain(behind));
        return FollowUp { parent_unknown, ..FollowUp::default() };
    }
    if !parent_unknown.is_empty() {
        // Look up the directories of the later creates too, because they are often missing as well.
        let (creates, deletes): (Vec<_>, _) =
            behind.into_iter().partition(|member| member.directory().is_some());
        parent_unknown.extend(creates);
        before.extend(deletes);
        return FollowUp { groups: vec![WriteGroup::of(before)], parent_unknown, ..FollowUp::default() };
    }
    let mut groups = split_in_half(behind);
    groups.extend([WriteGroup::of(before), WriteGroup::of(repeated)]);
    FollowUp { groups, ..FollowUp::default() }
}

/// Returns two groups, each with half of the members.
fn split_in_half(mut members: Vec<GroupedWrite>) -> Vec<WriteGroup> {
    let half = members.split_off(members.len() / 2);
    vec![WriteGroup::of(members), WriteGroup::of(half)]
}

/// A temporary node that a `multi` creates, writes and deletes. The response to the write reveals the transaction's zxid, which
/// is the fencing token of the nodes that the `multi` creates.
struct ZxidProbe {
    path: String,
    /// The index of the member after which the probe's writes are inserted, or `None` if the group needs no probe.
    behind: Option<usize>,
}

impl ZxidProbe {
    /// The number of the probe's own writes.
    const WRITES: usize = 3;

    fn for_group(group: &WriteGroup) -> ZxidProbe {
        // A group with a container needs no probe, because every server reports the `czxid` of a container.
        let has_container = !group.containers.is_empty();
        let mut creates = group.members.iter().enumerate();
        let first = creates.find_map(|(index, member)| Some((index, member.directory()?)));
        match first.filter(|_| !has_container) {
            // Put the probe beside the first create, where this client is known to be allowed to create nodes.
            Some((index, directory)) => ZxidProbe {
                path: format!("{directory}/_zkcoord-{}", uuids::random().simple()),
                behind: Some(index),
            },
            None => ZxidProbe { path: String::new(), behind: None },
        }
    }

    fn writes<'a>(&'a self, group: &'a WriteGroup) -> Vec<Write<'a>> {
        let mut writes = Vec::with_capacity(group.len() + ZxidProbe::WRITES);
        writes.extend(group.container_writes());
        for (index, member) in group.members.iter().enumerate() {
            writes.push(member.write());
            if self.behind == Some(index) {
                let path = self.path.as_str();
                writes.push(Write::Create { path, data: b"", mode: NodeMode::Ephemeral });
                writes.push(Write::Set { path, data: b"", version: None });
                writes.push(Write::Delete { path, version: None });
            }
        }
        writes
    }

    /// Converts the `index` of a write in the `multi`, not counting the containers, to the index of a group member. The probe's
    /// writes are attributed to the member that precedes them.
    fn member_at(&self, index: usize) -> usize {
        match self.behind {
            Some(behind) if index > behind => index.saturating_sub(ZxidProbe::WRITES).max(behind),
            _ => index,
        }
    }

    /// Answers the members of a group that was applied.
    fn answer(&self, link: &BatchedLink, group: WriteGroup, mut written: Vec<Written>) {
        let of_container = match written.drain(..group.containers.len().min(written.len())).next() {
            Some(Written::Created { czxid: czxid @ 1.., .. }) => Some(czxid),
            _ => None,
        };
        let own = self.behind.map_or(0..0, |behind| behind + 1..behind + 1 + ZxidProbe::WRITES);
        let zxid = written.drain(own).find_map(|written| written.mzxid()).or(of_container);
        let mut containers = set_of(&group.containers);
        for (member, written) in group.members.into_iter().zip(written) {
            let levels = member.take_created_directories(&mut containers);
            member.answer(link, written, zxid, levels);
        }
    }
}

impl WriteGroup {
    pub(super) fn of(members: Vec<GroupedWrite>) -> WriteGroup {
        WriteGroup { containers: Vec::new(), members }
    }

    pub(super) fn len(&self) -> usize {
        self.containers.len() + self.members.len()
    }

    /// Returns whether the group creates directories that were only guessed to be missing, rather than looked up.
    fn has_guessed_directories(&self) -> bool {
        let is_first_try =
            |it: &GroupedWrite| matches!(it, GroupedWrite::Create { search, .. } if search.lookups == 0);
        !self.containers.is_empty() && self.members.iter().any(is_first_try)
    }

    /// Drops the cancelled creates, and the directories that only they needed. Those directories would leak, because most
    /// servers never delete a container that has had no child.
    fn drop_cancelled(&mut self) {
        self.members.retain(|member| !member.is_cancelled());
        if !self.containers.is_empty() {
            let needed: HashSet<_> = self
                .members
                .iter()
                .filter_map(GroupedWrite::directory)
                .flat_map(ancestors_and_self)
                .collect();
            self.containers.retain(|path| needed.contains(path.as_str()));
        }
    }

    /// Splits off a deferred create, to be sent alone. In a group it would need a [`ZxidProbe`], whose node uses up a sequence
    /// number. That gap would keep the lock from passing directly between this client's nodes (`locks/succession.rs`), which
    /// needs consecutive numbers.
    pub(super) fn take_deferred_create(&mut self) -> Option<WriteGroup> {
        let is_deferred = |member: &GroupedWrite| {
            matches!(member, GroupedWrite::Create { grouping: Grouping::Deferred, .. })
        };
        let index = self.members.iter().position(is_deferred)?;
        Some(WriteGroup::of(vec![self.members.remove(index)]))
    }

    fn container_writes(&self) -> impl Iterator<Item = Write<'_>> {
        self.containers.iter().map(|path| Write::Create { path, data: b"", mode: NodeMode::Container })
    }
}

impl GroupedWrite {
    /// Returns the directory of the node that it creates. `None` if it deletes a node.
    pub(super) fn directory(&self) -> Option<&str> {
        match self {
            GroupedWrite::Create { prefix, .. } => Some(directory_of(prefix)),
            GroupedWrite::Delete { .. } => None,
        }
    }

    /// Returns the directories that are assumed to be missing.
    pub(super) fn guessed_directories(&self) -> impl Iterator<Item = &str> {
        match self {
            GroupedWrite::Create { prefix, search, .. } if search.guess > 0 => {
                self_and_ancestors(directory_of(prefix)).take(search.guess.into())
            }
            _ => self_and_ancestors("").take(0),
        }
    }

    /// Removes the member's directory and its ancestors from the containers that were `created`, and returns how many there were.
    fn take_created_directories(&self, created: &mut HashSet<&str>) -> usize {
        let directory = if created.is_empty() { None } else { self.directory() };
        directory.map_or(0, |directory| {
            self_and_ancestors(directory).take_while(|path| created.remove(*path)).count()
        })
    }

    fn note_directory(&self, link: &BatchedLink, missing: usize) {
        if let Some(directory) = self.directory() {
            link.directories.lock().note(directory, missing);
        }
    }

    fn deletes(&self, node: &str) -> bool {
        matches!(self, GroupedWrite::Delete { path, .. } if **path == *node)
    }

    pub(super) fn write(&self) -> Write<'_> {
        match self {
            GroupedWrite::Create { prefix, data, .. } => {
                Write::Create { path: prefix, data: data.as_bytes(), mode: NodeMode::EphemeralSequential }
            }
            GroupedWrite::Delete { path, .. } => Write::Delete { path, version: None },
        }
    }

    fn bytes(&self) -> usize {
        match self {
            GroupedWrite::Create { prefix, data, .. } => prefix.len() + data.len() + CREATE_OVERHEAD_BYTES,
            GroupedWrite::Delete { path, .. } => path.len() + 16,
        }
    }

    pub(super) fn is_cancelled(&self) -> bool {
        match self {
            GroupedWrite::Create { progress, reply, .. } => progress.is_given_up() || reply.is_closed(),
            // A delete must be sent even if its caller no longer waits.
            GroupedWrite::Delete { .. } => false,
        }
    }

    pub(super) fn note_sent(&self) {
        if let GroupedWrite::Create { progress, .. } = self {
            progress.note_sent();
        }
    }

    /// Sends the member in a request of its own. Returns the node that it created.
    async fn send_alone(&self, link: &BatchedLink) -> Result<Option<Created>, Fault> {
        match self {
            GroupedWrite::Create { prefix, data, .. } => {
                link.create(prefix, data.as_bytes(), NodeMode::EphemeralSequential).await.map(Some)
            }
            GroupedWrite::Delete { path, .. } => link.delete(path).await.map(|()| None),
        }
    }

    /// Sends the outcome of `send_alone` to the member's caller. A create whose directory is missing is returned for a retry
    /// instead.
    fn answer_alone(self, written: Result<Option<Created>, Fault>) -> Option<GroupedWrite> {
        match (self, written) {
            (create @ GroupedWrite::Create { .. }, Err(Fault::Refused(Refusal::NoNode))) => {
                return Some(create);
            }
            (GroupedWrite::Create { reply, .. }, Ok(Some(created))) => drop(reply.send(Ok(created))),
            (GroupedWrite::Delete { reply, .. }, Ok(_)) => drop(reply.send(Ok(()))),
            (member, written) => member.fail(written.err().unwrap_or(Fault::Unknown)),
        }
        None
    }

    /// Answers a member of a `multi` that was applied. `zxid` is that of the transaction, if a write in it has reported it.
    /// `levels` is the number of directories that were created for the member.
    pub(super) fn answer(self, link: &BatchedLink, written: Written, zxid: Option<i64>, levels: usize) {
        let created = match written {
            Written::Created { path, .. } => zxid.map(|czxid| Created { path: path.into(), czxid }),
            _ => None,
        };
        self.note_directory(link, levels);
        match (self, created) {
            (GroupedWrite::Create { progress, reply, .. }, Some(created)) => {
                progress.note_made_levels(levels);
                drop(reply.send(Ok(created)));
            }
            (GroupedWrite::Delete { reply, .. }, _) => drop(reply.send(Ok(()))),
            // The response does not match the request. Report an unknown outcome, so that the caller checks whether its node exists.
            (create, _) => create.fail(Fault::Unknown),
        }
    }

    pub(super) fn fail(self, fault: Fault) {
        match self {
            GroupedWrite::Create { reply, .. } => drop(reply.send(Err(fault))),
            GroupedWrite::Delete { reply, .. } => drop(reply.send(Err(fault))),
        }
    }
}

/// Returns the paths of a directory's ancestors from the top down, and then its own.
pub(super) fn ancestors_and_self(directory: &str) -> impl Iterator<Item = &str> {
    let ancestors = directory.match_indices('/').skip(1).map(|(end, _)| &directory[..end]);
    ancestors.chain([directory])
}

/// Returns the path of a directory, and then those of its ancestors from the bottom up.
fn self_and_ancestors(directory: &str) -> impl Iterator<Item = &str> {
    std::iter::successors(Some(directory), |path| Some(directory_of(path)))
        .take_while(|path| !path.is_empty())
}

fn set_of(paths: &[String]) -> HashSet<&str> {
    paths.iter().map(String::as_str).collect()
}
