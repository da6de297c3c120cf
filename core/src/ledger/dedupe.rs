//! The dedupe record of one ledger, as its writer uses it. `writer.rs` describes what it is for.

use std::sync::Arc;

use futures_util::future::{OptionFuture, join};

use super::cleanup::{clean_up, delete_expired_siblings_retrying};
use super::node::{Node, WriterMemory, conditional_writes};
use super::outcome::WriteOutcome;
use super::queue::QueueMemory;
use super::record::Records;
use super::{Ledger, Model};
use crate::context::Context;
use crate::error::{Error, ErrorCode, Result};
use crate::session::{Fault, Link, MultiFault, NodeMode, Refusal, Session, Write};
use crate::util::time::BootInstant;

impl<M: Model> Ledger<M> {
    /// Creates the dedupe record, then reads the node (step 6 of `writer.rs`). Also cleans up records that other clients have
    /// left.
    pub(super) async fn create_dedupe(
        &self,
        context: &Arc<Context>,
        session: &Arc<Session>,
        memory: &mut WriterMemory<M>,
    ) -> Result<()> {
        let (Some(path), Ok(link)) = (memory.dedupe_path(), session.link().await) else { return Ok(()) };
        memory.number += 1;
        let content = context.shared::<Records>().content(memory.number);
        let created = link.create(&path, &content, NodeMode::Persistent);
        let (created, node) = join(created, self.read_stale_node(&link)).await;
        match created {
            Ok(_) => {
                memory.set_dedupe_version(Some(0));
                if let Ok(node) = node {
                    memory.cache_node(node?);
                }
                Self::clean_up_sibling_records(context, session, path, memory).await;
            }
            // The record exists, but its version was forgotten, so read it again.
            Err(Fault::Refused(Refusal::NodeExists)) => self.reread_dedupe(&link, memory).await?,
            Err(Fault::Refused(Refusal::NoNode)) => {}
            Err(Fault::Refused(refusal)) => return Err(self.write_error(&refusal, true)),
            Err(Fault::Unknown) => {
                // Never use this record name again. The lost create may still be applied later, even after the ledger's node
                // has been recreated.
                self.give_up_dedupe(context, memory);
                session.wait_reconnect(&link).await;
            }
            Err(Fault::Gone) => {}
        }
        Ok(())
    }

    /// Looks for records that other clients have left beside this client's new `record`.
    pub(super) async fn clean_up_sibling_records(
        context: &Context,
        session: &Arc<Session>,
        record: Arc<str>,
        memory: &WriterMemory<M>,
    ) {
        let children = memory.node.as_ref().and_then(Node::children);
        if let Some(children) = children.filter(|children| children.count > 1) {
            Box::pin(clean_up(context, children, delete_expired_siblings_retrying(session.clone(), record)))
                .await;
        }
    }

    /// Learns the leader's time from the `mtime` of the dedupe record, by writing it. Creates the node itself if it is missing.
    pub(super) async fn fetch_leader_time(
        &self,
        context: &Context,
        session: &Arc<Session>,
        node: Node<M>,
        memory: &mut WriterMemory<M>,
    ) -> Result<()> {
        let state = self.state_of(&node);
        if let Node::Absent = node {
            // Create the node first, because the record needs a parent. This changes nothing: an empty node is equivalent to a
            // missing one.
            memory.node = match self.try_write(context, session, node, state, None, memory).await {
                Ok(WriteOutcome::Applied(node)) => Some(node),
                Ok(WriteOutcome::NotApplied(node)) => node,
                Err(error) if error.code() == ErrorCode::Indeterminate => None,
                Err(error) => return Err(error),
            };
            return Ok(());
        }
        let Some(path) = memory.dedupe_path() else {
            return Err(Error::internal(format!(
                "{} has no dedupe record to learn the time from",
                self.name()
            )));
        };
        // If there is no dedupe record yet, drop the cached node and read it again after the record is created. Until the node
        // has that child, another client could delete and recreate it unnoticed.
        memory.node = memory.dedupe_version().is_some().then_some(node);
        let Ok(link) = session.link().await else { return Ok(()) };
        memory.number += 1;
        let content = context.shared::<Records>().content(memory.number);
        let writes = match memory.dedupe_version() {
            None => Self::dedupe_creation(&path, &content, true),
            version => self.dedupe_writes(&path, version, &content)?,
        };
        let sent = BootInstant::now();
        let read = OptionFuture::from(memory.node.is_none().then(|| self.read_stale_node(&link)));
        let (written, read) = join(link.multi(&writes), read).await;
        match written {
            Ok(written) => {
                memory.note_written(&written);
                context.clock().note(&link, &written, sent);
                if let Some(Ok(node)) = read {
                    memory.cache_node(node?);
                }
            }
            Err(MultiFault { fault: Fault::Unknown, .. }) => {
                // Forget the record's version, since the write may have been applied. If the record exists, the next attempt
                // finds it.
                memory.set_dedupe_version(None);
                session.wait_reconnect(&link).await;
            }
            Err(MultiFault { fault: Fault::Gone, .. }) => {}
            Err(fault) => {
                memory.node = None;
                if memory.dedupe_version().is_some()
                    || fault.refusal().is_none_or(|(refusal, _)| *refusal != Refusal::NoNode)
                {
                    self.handle_refusal(context, &link, fault, 0, None, memory).await?;
                }
            }
        }
        Ok(())
    }

    /// Returns the writes that create the dedupe record. With `learns_time` they also set it, because only the response to a set
    /// contains the leader's time.
    pub(super) fn dedupe_creation<'a>(path: &'a str, content: &'a [u8], learns_time: bool) -> Vec<Write<'a>> {
        let create = Write::Create { path, data: content, mode: NodeMode::Persistent };
        let set = learns_time.then_some(Write::Set { path, data: content, version: Some(0) });
        std::iter::once(create).chain(set).collect()
    }

    /// Returns the writes that update the dedupe record if it is still at `version`, or that create it if `version` is `None`.
    pub(super) fn dedupe_writes<'a>(
        &self,
        path: &'a str,
        version: Option<i32>,
        content: &'a [u8],
    ) -> Result<Vec<Write<'a>>> {
        match version {
            None => Ok(Self::dedupe_creation(path, content, false)),
            Some(version) => {
                conditional_writes(path, content, version).ok_or_else(|| self.version_error(path))
            }
        }
    }

    /// Learns the version of the dedupe record.
    pub(super) async fn reread_dedupe(&self, link: &Link, memory: &mut WriterMemory<M>) -> Result<()> {
        let Some(path) = memory.dedupe_path() else { return Ok(()) };
        let version = match link.get(&path).await {
            Ok(entry) => Some(entry.version),
            Err(Fault::Refused(Refusal::NoNode) | Fault::Unknown | Fault::Gone) => None,
            Err(fault) => return Err(self.read_error(fault)),
        };
        memory.set_dedupe_version(version);
        Ok(())
    }

    /// Forgets the dedupe record, so that the next one gets another name.
    pub(super) fn give_up_dedupe(&self, context: &Context, memory: &mut WriterMemory<M>) {
        memory.queue = QueueMemory::default();
        if let Some(dedupe) = memory.dedupe.take() {
            context.shared::<Records>().release(&dedupe.path);
        }
    }
}
