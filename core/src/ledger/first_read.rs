//! The read before a client's first write to a node.
//!
//! Before writing to an existing node, a client must create its dedupe record and then read the node (step 6 of `writer.rs`).
//!
//! 1. Normally the node is read first, because it may belong to another program and must then get no child. The write is the third
//!    round trip.
//! 2. In a directory where ledger nodes were found lately (`known_directories.rs`), the record is created along with that first
//!    read, so the write is the second round trip. No quorum sync is needed, because the ensemble commits the create even if it
//!    refuses it for a missing parent.
//! 3. If that read shows another program's data, the record is deleted before any caller is answered, and the directory goes
//!    back to step 1.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join;

use super::directory::ParentDeletions;
use super::known_directories::KnownDirectories;
use super::node::{Node, WriterMemory};
use super::record::Records;
use super::{Ledger, Model};
use crate::context::Context;
use crate::error::Result;
use crate::session::{BatchedLink, Entry, Fault, Refusal, Session};
use crate::util::time::BootInstant;

/// A first read may skip its quorum sync if the link had one this recently, which bounds how far the server lags.
const RECENT_QUORUM_SYNC: Duration = Duration::from_secs(1);

/// How the node was read for a first write.
#[derive(Clone, Copy)]
pub(super) struct FirstRead {
    /// Whether the read went without a quorum sync.
    pub(super) is_stale: bool,
    pub(super) deletions: Option<ParentDeletions>,
}

/// The responses to the reads of the node and, if the write may need it, of its directory.
type Entries = Vec<Result<Entry, Fault>>;

impl<M: Model> Ledger<M> {
    /// Reads the node into `memory` before the first write. On entry, the dedupe record has a name but does not exist yet. This
    /// may create the record, or discard its name. Returns `None` if the caller has to read the node again.
    pub(super) async fn read_first(
        &self,
        context: &Context,
        session: &Arc<Session>,
        memory: &mut WriterMemory<M>,
    ) -> Result<Option<FirstRead>> {
        let Some(link) = session.linked_now() else { return Ok(None) };
        let paths = [self.path.as_str(), self.directory()];
        let paths = if Self::may_be_erased(&Node::Absent) { &paths[..] } else { &paths[..1] };
        let known = context.shared::<KnownDirectories>();
        let lacks_time = M::TIMED && context.server_time(session).is_none();
        let (entries, is_stale) = if known.guess(self.directory()) {
            (self.create_record_and_read(context, &link, paths, lacks_time, memory).await, false)
        } else {
            // Skip the quorum sync only if the leader's time is already known or not needed. Otherwise `fetch_leader_time` runs
            // next, and it needs an up-to-date read.
            let is_stale =
                M::STARTS_STALE && !lacks_time && link.was_quorum_synced_within(RECENT_QUORUM_SYNC);
            (link.get_grouped(paths, !is_stale).await, is_stale)
        };
        let mut entries = entries.into_iter();
        let node = entries.next().map_or(Err(Fault::Unknown), |entry| self.decode_node(entry));
        let is_ours = matches!(&node, Ok(Ok(Node::Present { state, .. })) if !M::is_foreign(state));
        match &node {
            Ok(Ok(node)) if is_ours && !node.may_be_container() => known.note_found(self.directory()),
            Ok(Ok(Node::Absent)) => {}
            _ => known.forget(self.directory()),
        }
        let record = memory.dedupe_version().and(memory.dedupe_path());
        if let Some(record) = record.clone().filter(|_| !is_ours) {
            self.give_up_dedupe(context, memory);
            // Ignore a failure: `give_up_dedupe` has already scheduled the record for deletion in the background.
            if link.delete_grouped(record.clone()).await.is_ok() {
                context.shared::<Records>().forget(&record);
            }
        }
        match (node, record) {
            (Ok(Ok(node)), Some(record)) if is_ours => {
                memory.cache_node(node);
                Self::clean_up_sibling_records(context, session, record, memory).await;
            }
            (Ok(Ok(node)), _) => memory.node = Some(node),
            // If a record was created and deleted again above, return the error now. Otherwise the caller would start over, and
            // could create another record. If no record was created, the caller's next read reports the error.
            (Ok(Err(bad_data)), Some(_)) => return Err(bad_data),
            (Err(refused @ Fault::Refused(_)), Some(_)) => return Err(self.read_error(refused)),
            (Err(Fault::Unknown), _) if memory.dedupe.is_none() => {
                session.wait_reconnect(&link).await;
                return Ok(None);
            }
            _ => return Ok(None),
        }
        let deletions = entries.next().and_then(Result::ok).map(ParentDeletions::of);
        Ok(Some(FirstRead { is_stale, deletions }))
    }

    /// Creates the dedupe record and reads `paths` in one round trip (step 2). The create stands in for a quorum sync, so the
    /// entries are returned only if it was committed: it succeeded, or failed with `NoNode`.
    async fn create_record_and_read(
        &self,
        context: &Context,
        link: &BatchedLink,
        paths: &[&str],
        learns_time: bool,
        memory: &mut WriterMemory<M>,
    ) -> Entries {
        let Some(record) = memory.dedupe_path() else { return Entries::new() };
        memory.number += 1;
        let content = context.shared::<Records>().content(memory.number);
        let (writes, sent) = (Self::dedupe_creation(&record, &content, learns_time), BootInstant::now());
        let (written, entries) = join(link.multi(&writes), link.get_all(paths)).await;
        match written.map_err(|failure| failure.fault) {
            Ok(written) => {
                memory.note_written(&written);
                context.clock().note(link, &written, sent);
            }
            Err(Fault::Refused(Refusal::NoNode)) => {}
            Err(Fault::Unknown) => {
                // Never use this record name again. The lost create may still be applied later, even after the ledger's node
                // has been recreated.
                self.give_up_dedupe(context, memory);
                return Entries::new();
            }
            Err(Fault::Refused(_) | Fault::Gone) => return Entries::new(),
        }
        entries.unwrap_or_else(|fault| vec![Err(fault)])
    }
}
