//! Lets one client write the changes of many.
//!
//! A node accepts one conditional write in a round trip, and the servers must commit the refused ones too. So a crowd puts its changes
//! into a *queue*, a container below the node with the node's ACL:
//!
//! 1. A client *posts* its batch if it has just seen another's request, or was refused three times in a row. Otherwise it writes
//!    directly (`writer.rs`). `fairness.rs` says which direct writes also list the queue.
//! 2. One transaction marks the client's record as posted, on the condition of its version, and creates an ephemeral sequential
//!    *request*. Its name holds the record, the record's new version and the changes (`queue_request.rs`).
//! 3. The client *looks* once in a round trip. The owner of the oldest request combines at once. Any other does so after
//!    [`LOOKS_PER_BIT`] looks for each bit in the number of requests ahead of it, so a client that has stopped delays the others only briefly.
//! 4. To *combine*, a client applies the oldest requests to the node's state. One transaction writes the node on the condition of its
//!    version, deletes these requests, and writes the state before each into its owner's record, on the condition of the version in its
//!    name (`queue_combine.rs`).
//! 5. An owner that finds this *result* applies its changes to that state, which gives the outcomes for its callers.
//! 6. If its connection is lost or its request has vanished, a client *settles*: it writes its record on the conditions of steps 2 and 4,
//!    reads it, and deletes its request (`queue_settle.rs`). A result means that the batch was applied, and the client's own number that it
//!    never will be. Without a record, the outcome is `INDETERMINATE`.
//! 7. A request whose record refuses the result is deleted. Its owner writes directly until it has a new record.
//!
//! A record leaves each version once, so a batch is applied at most once. To other libraries, step 4 is an ordinary write, so the node
//! always holds the true state. The combiner holds no lock, and anybody may replace it.
//!
//! A request stays when its callers time out, because each withdrawal would make a combiner's transaction fail.
//!
//! Posting must not get around the node's ACL. So a client posts only after the server has accepted or checked a direct write of its own
//! under the same ACL, and each version of the ACL has its own queue.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join;
use tokio::time::sleep;

use super::cleanup::Cleanups;
use super::node::{Node, WriterMemory};
use super::queue_request::{Request, queue_name};
use super::record::Records;
use super::record_format::{PREFIX, decode_result, encode_posted};
use super::{Ledger, Model};
use crate::context::Context;
use crate::error::Result;
use crate::path::{ZnodePath, name_of};
use crate::session::{
    AclEntry, Entry, Fault, Found, LeaderTimeRange, Link, NodeAcl, NodeMode, Read, Refusal, Session, Write,
    Written,
};
use crate::util::time::BootInstant;

/// The looks before a client replaces the combiner, for each bit in the number of requests ahead of its own (step 3).
const LOOKS_PER_BIT: u32 = 3;

/// What a writer remembers of the queue.
#[derive(Debug, Default)]
pub(super) struct QueueMemory {
    /// If the next batch is to be posted, the version of the ACL under which this client has tried a direct write.
    pub(super) posts_under: Option<i32>,
    /// The node's ACL as last read.
    acl: Option<Box<NodeAcl>>,
}

/// The state before a request, and the leader's time at which the request was applied.
pub(super) type Served<M> = (<M as Model>::State, LeaderTimeRange);

/// One batch on its way through the queue.
pub(super) struct Posting<'a, M: Model> {
    pub(super) ledger: &'a Ledger<M>,
    pub(super) context: &'a Context,
    pub(super) session: &'a Arc<Session>,
    pub(super) memory: &'a mut WriterMemory<M>,
    pub(super) place: &'a Place,
    /// The requests of the last listing, oldest first.
    pub(super) requests: Vec<Request<M>>,
    /// The names of the requests that this client has failed to serve (step 7).
    pub(super) dropped: Vec<String>,
}

/// The nodes of a [`Posting`].
pub(super) struct Place {
    pub(super) queue: ZnodePath,
    pub(super) acl_version: i32,
    pub(super) record: Arc<str>,
    /// The version of the record while the request waits.
    pub(super) version: i32,
    /// The name of the request without its number.
    pub(super) prefix: String,
}

/// The responses to the reads of a look.
pub(super) struct Look {
    pub(super) names: Result<Vec<String>, Fault>,
    pub(super) record: Result<Entry, Fault>,
    pub(super) node: Result<Entry, Fault>,
}

/// The reason why a client stops waiting for its result.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Interruption {
    /// The response to the post was lost.
    PostInDoubt,
    /// The connection was lost, the client closes, or the node has changed so that nobody can combine.
    Withdrawn,
    /// The queue does not work for this client (step 7).
    Refused,
}

impl From<Fault> for Interruption {
    fn from(fault: Fault) -> Interruption {
        match fault {
            Fault::Refused(_) => Interruption::Refused,
            Fault::Unknown | Fault::Gone => Interruption::Withdrawn,
        }
    }
}

impl<M: Model> Ledger<M> {
    /// Returns whether the queue has requests (step 1).
    pub(super) async fn has_requests(&self, link: &Link, acl_version: i32) -> bool {
        let Some(queue) = self.queue(acl_version) else { return false };
        let names = link.children(queue.as_str()).await.unwrap_or_default();
        !Request::parse_all(&self.model, names).is_empty()
    }

    fn queue(&self, acl_version: i32) -> Option<ZnodePath> {
        Some(self.path.join(&queue_name(&self.model.queue_format()?, acl_version)))
    }

    /// Posts the encoded `changes` of a batch, and waits for their result. Returns `None` if they were not applied, and never will be.
    ///
    /// # Errors
    /// `INDETERMINATE` if the outcome cannot be known.
    pub(super) async fn post(
        &self,
        context: &Context,
        session: &Arc<Session>,
        changes: &str,
        memory: &mut WriterMemory<M>,
    ) -> Result<Option<Served<M>>> {
        let records = context.shared::<Records>();
        let (Some(acl_version), Some(record), Some(before), Some(link)) = (
            memory.queue.posts_under.take().filter(|_| !records.is_closing()),
            memory.dedupe_path(),
            // Stay away from version -1, which no write can be conditional on.
            memory.dedupe_version().filter(|version| !(-3..0).contains(version)),
            session.linked_now(),
        ) else {
            return Ok(None);
        };
        // Let a close wait for this function, which needs the record.
        let _running = context.shared::<Cleanups>().register();
        let Some(queue) = self.queue(acl_version) else { return Ok(None) };
        let Some(acl) = self.queue_acl(&link, acl_version, memory).await else { return Ok(None) };
        let (record_id, version) = (&name_of(&record)[PREFIX.len()..], before.wrapping_add(1));
        let prefix = Request::<M>::prefix(record_id, version, records.keep_seconds(), changes);
        let place = &Place { queue, acl_version, record, version, prefix };
        records.note_possible_clear::<M>(&place.record);
        memory.number += 1;
        let mut posting = Posting {
            ledger: self,
            context,
            session,
            memory,
            place,
            requests: Vec::new(),
            dropped: Vec::new(),
        };
        let outcome = posting.run(&link, &acl.entries).await;
        memory.queue.acl = Some(acl);
        outcome
    }

    /// Takes the node's ACL out of `memory`, or reads it. Returns `None` if it does not have this version, or does not suit a queue.
    async fn queue_acl(
        &self,
        link: &Link,
        version: i32,
        memory: &mut WriterMemory<M>,
    ) -> Option<Box<NodeAcl>> {
        let acl = match memory.queue.acl.take().filter(|acl| acl.version == version) {
            Some(acl) => acl,
            None => Box::new(link.acl(self.path.as_str()).await.ok()?),
        };
        // Whoever can create a record and a request must be allowed to make the change, and to serve others.
        if !acl.entries.iter().all(AclEntry::writes_if_it_creates) {
            memory.forbid_posts();
            return None;
        }
        (acl.version == version).then_some(acl)
    }
}

impl<M: Model> Posting<'_, M> {
    async fn run(&mut self, link: &Link, acl: &[AclEntry]) -> Result<Option<Served<M>>> {
        let (place, round_trip_before) = (self.place, self.memory.fairness.round_trip());
        let request = place.queue.child(&place.prefix);
        let posted = encode_posted(self.context.shared::<Records>().keep_seconds());
        let mut creates_queue = false;
        let (created, sent, look) = loop {
            let before = Some(place.version.wrapping_sub(1));
            let mut writes = vec![Write::Set { path: &place.record, data: &posted, version: before }];
            writes
                .extend(creates_queue.then_some(Write::CreateContainer { path: place.queue.as_str(), acl }));
            writes.push(Write::Create { path: &request, data: b"", mode: NodeMode::EphemeralSequential });
            let sent = BootInstant::now();
            let (written, look) = join(link.multi(&writes), self.look(link)).await;
            let failure = match written {
                Ok(mut written) => {
                    self.context.clock().note(link, &written, sent);
                    self.memory.fairness.request_posted(sent, BootInstant::now());
                    let Some(Written::Created { path, .. }) = written.pop() else { break (None, sent, look) };
                    break (Some(path), sent, look);
                }
                Err(failure) => failure,
            };
            match (&failure.fault, failure.member) {
                (Fault::Refused(Refusal::NoNode | Refusal::NodeExists), Some(1..)) => {
                    creates_queue = !creates_queue;
                    continue;
                }
                (Fault::Unknown, _) => {
                    let outcome = self.settle(Interruption::PostInDoubt).await;
                    self.session.ephemerals().note_gone(&request);
                    return outcome;
                }
                // The direct write that follows deals with a record that is missing or has changed.
                (Fault::Gone | Fault::Refused(Refusal::NoNode | Refusal::BadVersion), _) => {}
                (Fault::Refused(_), _) => self.memory.forbid_posts(),
            }
            return Ok(None);
        };
        // Take the shorter of two round trips, so that one stall of the server does not slow down the looks after it.
        let interval = self.memory.fairness.round_trip().min(round_trip_before);
        let outcome = match self.wait(link, look, sent, interval).await {
            Ok(served) => Ok(Some(served)),
            Err(interruption) => self.settle(interruption).await,
        };
        self.session.ephemerals().note_gone(created.as_ref().unwrap_or(&request));
        outcome
    }

    /// Looks and combines until the record holds a result (steps 3 to 5). The first `look` was `sent` behind the post.
    async fn wait(
        &mut self,
        link: &Link,
        mut look: Look,
        mut sent: BootInstant,
        interval: Duration,
    ) -> Result<Served<M>, Interruption> {
        let (mut looks, mut has_seen_others) = (0, false);
        loop {
            let record = self.take_in(look)?;
            has_seen_others |= self.requests.iter().any(|request| !self.is_own(request));
            if let Some(served) = self.result_in(&record) {
                self.memory.queue.posts_under = has_seen_others.then_some(self.place.acl_version);
                return Ok(served);
            }
            let ahead = self.requests.iter().position(|request| self.is_own(request));
            let ahead = ahead.ok_or(Interruption::Refused)?;
            let can_combine = matches!(
                &self.memory.node,
                Some(Node::Present { state, acl_version, .. })
                    if *acl_version == self.place.acl_version && !M::is_foreign(state)
            );
            if !can_combine || self.context.shared::<Records>().is_closing() {
                return Err(Interruption::Withdrawn);
            }
            let pause = self.memory.fairness.pause_before_write(BootInstant::now());
            if pause.is_zero() && looks >= LOOKS_PER_BIT * (usize::BITS - ahead.leading_zeros()) {
                (looks, sent) = (0, BootInstant::now());
                look = self.combine(link).await?;
                continue;
            }
            let wait = BootInstant::now().until(sent + interval).max(pause);
            if !wait.is_zero() {
                sleep(wait).await;
            }
            (looks, sent) = (looks + 1, BootInstant::now());
            look = self.look(link).await;
        }
    }

    /// Reads the queue, the record and the node. They need not be of one moment.
    pub(super) async fn look(&self, link: &Link) -> Look {
        let Place { queue, record, .. } = self.place;
        let reads =
            [Read::Children(queue.as_str()), Read::Data(record), Read::Data(self.ledger.path.as_str())];
        let [names, record, node] = link.read_each(reads).await;
        Look {
            names: names.and_then(Found::children),
            record: record.and_then(Found::entry),
            node: node.and_then(Found::entry),
        }
    }

    /// Remembers the requests and the node that a look has found, and returns the record.
    pub(super) fn take_in(&mut self, Look { names, record, node }: Look) -> Result<Entry, Fault> {
        let names = match names {
            Err(lost @ (Fault::Unknown | Fault::Gone)) => return Err(lost),
            names => names.unwrap_or_default(),
        };
        self.requests = Request::parse_all(&self.ledger.model, names);
        self.requests.retain(|request| !self.dropped.contains(&request.name));
        self.memory.node = None;
        if let Ok(Ok(node)) = self.ledger.decode_node(node) {
            self.memory.cache_node(node);
        }
        record
    }

    pub(super) fn is_own(&self, request: &Request<M>) -> bool {
        request.name.starts_with(&self.place.prefix)
    }

    /// Returns the result if the record holds that of this request (step 5).
    pub(super) fn result_in(&mut self, record: &Entry) -> Option<Served<M>> {
        let is_fresh = record.version == self.place.version.wrapping_add(1);
        let (now, before) = decode_result(&record.data).filter(|_| is_fresh)?;
        let before = self.ledger.model.decode(self.ledger.path.as_str(), before).ok()?;
        self.memory.set_dedupe_version(Some(record.version));
        self.memory.fairness.request_served();
        Some((before, now))
    }
}
