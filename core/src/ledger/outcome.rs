//! The outcome of a write whose reply was lost.
//!
//! The dedupe record decides the outcome. The client writes the record again, on the same condition as the lost write, and reads
//! it (step 4 of `writer.rs`). If that write succeeds, the lost write is refused should it still arrive, over any session or
//! connection.
//!
//! If the record is missing, it does not follow that the write was not applied: the record may have been created or written, and
//! deleted since. The same holds if it cannot be read. Then the node itself may prove that the write was not applied, since the
//! write was conditional on a version:
//!
//! - The node still has this version, in the same incarnation (`czxid`): nothing was written since. A node that was missing
//!   and is missing counts as unchanged, too.
//! - The node has the next version, and its bytes are not those of the write: another client wrote that version.
//! - The write would have created both the node and the record, the record was missing at step 4, and the node was evidently created
//!   by another client. Any of these shows that: no child of the node was ever deleted; the node still has its initial data, which
//!   differs from the write's; or it began as a directory, since its marker is younger than the node (`session/link/containers.rs`).
//!
//! The first and the last proof only hold once the lost write can no longer be applied. A quorum sync does not ensure that: a
//! paused server may still have the write, and the session may return to that server (`session/orphans/late_creates.rs`). So
//! without a record, the client reads the node and, if it is unchanged, rewrites its old state on the condition of the lost
//! write. Like any write without a record, this can hit a node that was recreated between the read and the write.
//!
//! If the lost write was to create the node, each proof also requires that the node was not deleted since (`directory.rs`).
//!
//! The node alone never proves that the write *was* applied, because another client may have written the same bytes. The
//! outcome is then `INDETERMINATE`.

use std::sync::Arc;

use futures_util::future::{OptionFuture, join3};

use super::directory::ParentDeletions;
use super::node::{Node, WriterMemory};
use super::record::Records;
use super::record_format::decode_write_number;
use super::{Ledger, Model};
use crate::context::Context;
use crate::error::{Error, ErrorCode, Result};
use crate::op::Retry;
use crate::session::parents::{ParentsError, make_parents};
use crate::session::{Entry, Fault, Link, Refusal, Write};

/// The outcome of one write.
pub(super) enum WriteOutcome<M: Model> {
    /// The write was applied, and this is the node after it.
    Applied(Node<M>),
    /// The write was not applied. This is the current node, if it is known.
    NotApplied(Option<Node<M>>),
}

/// A write that was sent.
pub(super) struct SentWrite<M: Model> {
    /// The node that the write was conditional on.
    pub(super) before: Node<M>,
    /// The state to be written, and its bytes.
    pub(super) state: M::State,
    pub(super) data: Vec<u8>,
    /// The number that was written to the dedupe record.
    pub(super) number: u64,
    /// The path of the dedupe record. `None` if the ledger has none.
    pub(super) dedupe: Option<Arc<str>>,
    /// The version of the dedupe record that the write was conditional on. `None` if the write created it.
    pub(super) dedupe_version: Option<i32>,
    /// The parent's count of deleted children before the write. Set only if the write creates the node and the parent could be read.
    pub(super) deletions: Option<ParentDeletions>,
}

/// The result of the write that invalidates a lost write (step 4 of `writer.rs`), with the dedupe record and the node as read
/// afterwards.
struct Probe {
    written: Result<(), Fault>,
    /// `None` if the ledger has no dedupe record.
    dedupe: Option<Result<Entry, Fault>>,
    node: Result<Entry, Fault>,
}

/// What the dedupe record says about the lost write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Verdict {
    Applied,
    NotApplied,
    /// There was no record.
    Missing,
    /// The record cannot be read or written, or holds what this client did not write.
    Unreadable,
}

impl<M: Model> Ledger<M> {
    /// Determines the outcome of a write after its connection was lost.
    ///
    /// # Errors
    /// `INDETERMINATE` if the outcome cannot be known.
    pub(super) async fn resolve_lost_write(
        &self,
        context: &Context,
        sent: SentWrite<M>,
        memory: &mut WriterMemory<M>,
    ) -> Result<WriteOutcome<M>> {
        let unchanged = self.model.encode(&self.state_of(&sent.before));
        // The lost write must be kept from being applied later. Rewriting the dedupe record normally does that, so start with
        // rewriting the node itself only if there is no record.
        let mut writes_node = sent.dedupe.is_none();
        loop {
            let session = context.session(Retry::UntilDone).await;
            let session = session.map_err(|_| self.indeterminate("the client was closed"))?;
            let Ok(link) = session.quorum_synced_link().await else { continue };
            if sent.dedupe.is_none() && sent.before.version().is_some() {
                // Read the node first, and rewrite it only if it is unchanged. Without a record, a recreated node with the same
                // version would be overwritten with the old state.
                let Ok(entry) = require_response(link.get(self.path.as_str()).await) else {
                    session.wait_reconnect(&link).await;
                    continue;
                };
                writes_node =
                    matches!(self.decode_node(entry), Ok(Ok(now)) if now.is_unchanged_since(&sent.before));
            }
            memory.number += 1;
            let content = context.shared::<Records>().content(memory.number);
            let mut writes = match writes_node {
                true => self.node_writes(&link, &sent.before, &unchanged)?,
                false => Vec::new(),
            };
            if let Some(path) = &sent.dedupe {
                writes.extend(self.dedupe_writes(path, sent.dedupe_version, &content)?);
            }
            let probe = probe(&link, self.path.as_str(), sent.dedupe.as_deref(), &writes);
            let deletions =
                OptionFuture::from(Self::may_be_erased(&sent.before).then(|| self.deletions(&link)));
            let marker = matches!(sent.before, Node::Absent).then(|| link.get(self.marker()));
            let (probe, marker, deletions) = join3(probe, OptionFuture::from(marker), deletions).await;
            let probe = probe.and_then(|probe| Ok((probe, marker.map(require_response).transpose()?)));
            let ((probe, marker), deletions) = match (probe, deletions.map(require_response).transpose()) {
                (Ok(probe), Ok(deletions)) => (probe, deletions),
                (Err(Fault::Unknown), _) | (_, Err(Fault::Unknown)) => {
                    session.wait_reconnect(&link).await;
                    continue;
                }
                _ => continue,
            };
            let is_written = probe.written.is_ok() && !writes.is_empty();
            let verdict = match &probe.dedupe {
                _ if writes_node && is_written => Verdict::NotApplied,
                Some(dedupe) => judge(sent.number, sent.dedupe_version, is_written, dedupe),
                None => Verdict::Missing,
            };
            let was_directory =
                matches!((&marker, &probe.node), (Some(Ok(marker)), Ok(node)) if marker.czxid > node.czxid);
            let now = self.decode_node(probe.node);
            let may_be_deleted = deletions.is_some_and(|now| now.is_err() || now.ok() != sent.deletions);
            // A lost write that creates the record can still be applied for as long as the record does not exist. That is the
            // case if our own create has just failed because the node is missing. Once the record exists, perhaps from an
            // earlier pass of this loop, the lost write must fail.
            let record_exists = is_written || matches!(probe.dedupe, Some(Ok(_)));
            let may_still_apply = sent.dedupe_version.is_none() && !record_exists;
            if verdict == Verdict::Missing && may_still_apply && !may_be_deleted {
                let was_absent = matches!(sent.before, Node::Absent);
                let is_absent = was_absent && matches!(now, Ok(Ok(Node::Absent)));
                match probe.written {
                    Err(Fault::Refused(Refusal::NoNode)) if writes_node && is_absent => {
                        // The parent directory is missing too, so create it and retry.
                        match make_parents(&link, &self.path).await {
                            Ok(()) | Err(ParentsError::Fault(_)) => continue,
                            Err(ParentsError::Refused(error)) => {
                                return Err(self.indeterminate(error.message()));
                            }
                        }
                    }
                    // Retry, and create the node too unless another client has created it since.
                    Err(Fault::Refused(Refusal::NoNode)) if !writes_node && was_absent => {
                        writes_node = is_absent;
                        continue;
                    }
                    Err(Fault::Refused(Refusal::NodeExists)) if writes_node && sent.dedupe.is_some() => {
                        writes_node = false;
                        continue;
                    }
                    _ => {}
                }
            }
            let is_settled = sent.dedupe.is_some() && verdict == Verdict::Missing && !may_still_apply;
            match probe.dedupe {
                Some(Ok(dedupe)) if verdict != Verdict::Unreadable => {
                    memory.set_dedupe_version(Some(dedupe.version));
                }
                _ => self.give_up_dedupe(context, memory),
            }
            return match (verdict, now) {
                (Verdict::Applied, _) => Ok(WriteOutcome::Applied(sent.before.after_write(sent.state, &[]))),
                _ if may_be_deleted => Err(self.indeterminate(
                    "the reply to the write that was to create it was lost, and it may have been deleted since",
                )),
                (Verdict::NotApplied, Ok(now)) => Ok(WriteOutcome::NotApplied(Some(now?))),
                (Verdict::NotApplied, Err(_)) => Ok(WriteOutcome::NotApplied(None)),
                (verdict, Ok(Ok(now))) if is_settled && was_directory || self.proves_not_applied(&now, &sent, verdict, is_settled) => {
                    Ok(WriteOutcome::NotApplied(Some(now)))
                }
                _ => Err(self.indeterminate(match self.is_deduped {
                    false => "the reply to a write was lost, and exactly_once is off",
                    true => "the reply to a write was lost, and this client's record below it is missing or cannot be read",
                })),
            };
        }
    }

    /// Returns whether the node proves that a write was not applied. `is_settled` says that the write cannot be applied any more.
    fn proves_not_applied(
        &self,
        now: &Node<M>,
        sent: &SentWrite<M>,
        verdict: Verdict,
        is_settled: bool,
    ) -> bool {
        let before = &sent.before;
        let is_foreign = || self.model.encode(&self.state_of(now)) != sent.data;
        let created_dedupe = sent.dedupe.is_some() && sent.dedupe_version.is_none();
        let is_missing = verdict == Verdict::Missing;
        let is_created_by_another =
            || now.has_no_deleted_children() || now.version() == Some(0) && is_foreign();
        now.is_one_write_after(before) && is_foreign()
            || is_settled && now.is_unchanged_since(before)
            || is_settled && created_dedupe && is_missing && is_created_by_another()
    }

    pub(super) fn indeterminate(&self, why: &str) -> Error {
        let message = format!("{}: {why}; it may or may not have been applied", self.name());
        Error::new(ErrorCode::Indeterminate, message)
    }
}

/// Sends the writes of step 4 over one link, followed by reads of the record and the node. Fails with [`Fault::Unknown`] or
/// [`Fault::Gone`] if the link or the session was lost first.
async fn probe(link: &Link, node: &str, dedupe: Option<&str>, writes: &[Write<'_>]) -> Result<Probe, Fault> {
    let write = async {
        match writes {
            [] => Ok(()),
            writes => link.multi(writes).await.map(drop).map_err(|fault| fault.fault),
        }
    };
    let read_dedupe = OptionFuture::from(dedupe.map(|dedupe| link.get(dedupe)));
    let (written, dedupe, node) = join3(write, read_dedupe, link.get(node)).await;
    let written = require_response(written)?;
    Ok(Probe { written, dedupe: dedupe.map(require_response).transpose()?, node: require_response(node)? })
}

/// Decides the outcome of the lost write from the dedupe record, as read after the write of step 4. This works because every
/// write of the record is conditional on its version, and carries a larger number than all before it.
fn judge(
    sent_number: u64,
    dedupe_version: Option<i32>,
    is_written: bool,
    dedupe: &Result<Entry, Fault>,
) -> Verdict {
    if is_written && dedupe_version.is_some() {
        return Verdict::NotApplied;
    }
    let dedupe = match dedupe {
        Ok(dedupe) => dedupe,
        Err(Fault::Refused(Refusal::NoNode)) => return Verdict::Missing,
        Err(_) => return Verdict::Unreadable,
    };
    let Some(number) = decode_write_number(&dedupe.data) else { return Verdict::Unreadable };
    match dedupe_version {
        _ if number == sent_number => Verdict::Applied,
        // The lost write can no longer succeed, because another write changed the record first: an earlier attempt to
        // invalidate it, or an older write that arrived late.
        Some(version) if number > sent_number || dedupe.version != version => Verdict::NotApplied,
        // The record is unchanged, so the invalidating write was refused for a reason other than its version. That proves nothing.
        Some(_) => Verdict::Unreadable,
        // The record already existed, so the lost write, which was to create it, was refused.
        None if number < sent_number => Verdict::NotApplied,
        // The invalidating write created the record, so the record was missing until then.
        None => Verdict::Missing,
    }
}

/// Moves a lost connection or session to the outer `Result`. The inner `Result` is the server's response, which may be a refusal.
fn require_response<T>(outcome: Result<T, Fault>) -> Result<Result<T, Fault>, Fault> {
    match outcome {
        Err(fault @ (Fault::Unknown | Fault::Gone)) => Err(fault),
        answer => Ok(answer),
    }
}
