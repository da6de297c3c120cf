//! Independent transactions that share one `multi`, such as the writes of different counters.
//!
//! Each transaction is still applied whole or not at all. If the server refuses one, its caller gets the refusal and the others are sent
//! again (step 3 of the [group commit](super)). They never share a request with the writes of locks, so a conflict cannot reorder a queue.

use std::sync::Arc;

use tokio::sync::oneshot;

use super::batched_link::BatchedLink;
use super::write::FollowUp;
use crate::session::protocol::limits::{MAX_BYTES, MAX_MEMBERS};
use crate::session::protocol::{AclEntry, Fault, MultiFault, NodeMode, Write, Written};

type Outcome = Result<Vec<Written>, MultiFault>;

/// Writes that are applied together. They are sent even if the caller has stopped waiting.
#[derive(Debug)]
pub(super) struct Transaction {
    writes: Vec<OwnedWrite>,
    reply: oneshot::Sender<Outcome>,
}

impl Transaction {
    pub(super) fn new(writes: &[Write<'_>]) -> (Transaction, oneshot::Receiver<Outcome>) {
        let (reply, answer) = oneshot::channel();
        (Transaction { writes: writes.iter().map(OwnedWrite::new).collect(), reply }, answer)
    }

    fn writes(&self) -> impl Iterator<Item = Write<'_>> {
        self.writes.iter().map(OwnedWrite::borrowed)
    }

    fn answer(self, outcome: Outcome) {
        drop(self.reply.send(outcome));
    }
}

/// Divides transactions into batches that fit in one request each.
pub(super) fn batches(transactions: Vec<Transaction>) -> Vec<Vec<Transaction>> {
    let mut batches: Vec<Vec<Transaction>> = Vec::new();
    let (mut members, mut bytes) = (0, 0);
    for transaction in transactions {
        let size: usize = transaction.writes().map(|write| write.bytes()).sum();
        (members, bytes) = (members + transaction.writes.len(), bytes + size);
        match batches.last_mut() {
            Some(batch) if members <= MAX_MEMBERS && bytes <= MAX_BYTES => batch.push(transaction),
            _ => {
                (members, bytes) = (transaction.writes.len(), size);
                batches.push(vec![transaction]);
            }
        }
    }
    batches
}

/// Sends one batch.
pub(super) async fn commit(link: Arc<BatchedLink>, mut batch: Vec<Transaction>) -> FollowUp {
    let writes: Vec<_> = batch.iter().flat_map(Transaction::writes).collect();
    let MultiFault { fault, member } = match link.multi(&writes).await {
        Ok(written) => {
            let mut written = written.into_iter();
            for transaction in batch {
                let own = written.by_ref().take(transaction.writes.len()).collect();
                transaction.answer(Ok(own));
            }
            return FollowUp::default();
        }
        Err(fault) => fault,
    };
    let mut before = Vec::new();
    match (&fault, member.and_then(|member| locate(&batch, member))) {
        (Fault::Refused(_), Some((index, member))) => {
            before.extend(batch.drain(..index));
            batch.remove(0).answer(Err(MultiFault { fault, member: Some(member) }));
        }
        // The server did not say which member it refused, so retry the batch in halves.
        (Fault::Refused(_), None) if batch.len() > 1 => {}
        _ => batch.drain(..).for_each(|it| it.answer(Err(MultiFault::whole(fault.clone())))),
    }
    let last = batch.split_off(batch.len() / 2);
    let transactions = [before, batch, last].into_iter().filter(|batch| !batch.is_empty()).collect();
    FollowUp { transactions, ..FollowUp::default() }
}

/// Returns the index of the transaction that contains a member of the `multi`, and the member's index within it.
fn locate(batch: &[Transaction], member: usize) -> Option<(usize, usize)> {
    let lengths = batch.iter().map(|transaction| transaction.writes.len()).enumerate();
    lengths.flat_map(|(index, length)| (0..length).map(move |within| (index, within))).nth(member)
}

/// A [`Write`] that owns its path and data.
#[derive(Debug)]
enum OwnedWrite {
    Create(Box<str>, Box<[u8]>, NodeMode),
    CreateContainer(Box<str>, Box<[AclEntry]>),
    Set(Box<str>, Box<[u8]>, Option<i32>),
    Delete(Box<str>, Option<i32>),
    Check(Box<str>),
    CheckVersion(Box<str>, i32),
}

impl OwnedWrite {
    fn new(write: &Write<'_>) -> OwnedWrite {
        match *write {
            Write::Create { path, data, mode } => OwnedWrite::Create(path.into(), data.into(), mode),
            Write::CreateContainer { path, acl } => OwnedWrite::CreateContainer(path.into(), acl.into()),
            Write::Set { path, data, version } => OwnedWrite::Set(path.into(), data.into(), version),
            Write::Delete { path, version } => OwnedWrite::Delete(path.into(), version),
            Write::Check { path } => OwnedWrite::Check(path.into()),
            Write::CheckVersion { path, version } => OwnedWrite::CheckVersion(path.into(), version),
        }
    }

    fn borrowed(&self) -> Write<'_> {
        match self {
            OwnedWrite::Create(path, data, mode) => Write::Create { path, data, mode: *mode },
            OwnedWrite::CreateContainer(path, acl) => Write::CreateContainer { path, acl },
            OwnedWrite::Set(path, data, version) => Write::Set { path, data, version: *version },
            OwnedWrite::Delete(path, version) => Write::Delete { path, version: *version },
            OwnedWrite::Check(path) => Write::Check { path },
            OwnedWrite::CheckVersion(path, version) => Write::CheckVersion { path, version: *version },
        }
    }
}
