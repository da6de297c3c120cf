//! Reads the gate, the total and the leases: step 2 of [acquiring permits](crate::locks::semaphore::attempt).
//!
//! No node can be inserted ahead of an existing one, so an old listing of the gate can only overstate the permits that are wanted.
//! A count therefore reads the gate again only if that may help a call. Whatever it learns of the gate must be older than its
//! listing of the leases. Otherwise it could miss a caller that moves from one to the other.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures_util::future::{OptionFuture, join3};
use parking_lot::Mutex;

use super::{Dispatcher, Key};
use crate::context::{Context, PerClient};
use crate::error::Error;
use crate::locks::queue::node_name::ContenderName;
use crate::locks::queue::{check_sequence, without_lookalikes};
use crate::locks::semaphore::count::{MAX_PERMITS_PER_ACQUIRE, StoredTotal, count_held, describe_mismatch};
use crate::locks::semaphore::request::Verdict;
use crate::path::ZnodePath;
use crate::session::{BatchedLink, Fault, Link, Refusal, Watch};
use crate::util::hash::FastSet;

/// A queue with more nodes than this is listed as rarely as possible.
pub(super) const LONG_QUEUE: usize = 100;

/// The most nodes of a long queue that are read one by one instead of listing it.
const MAX_PROBED: usize = 32;

/// What a count has to read, besides the leases.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Reads {
    /// No count is due.
    Nothing,
    /// The gate is read only if other clients may have left it.
    Leases,
    Gate,
    /// The gate is listed after the leases too, for the exact number of waiters.
    GateTwice,
}

/// The result of a count. It stays valid for the calls in its listing however old it is, because later callers leave room for them.
pub(super) struct Count {
    /// The nodes at the gate that are not the dispatcher's, with the permits that they want, if their names tell.
    pub(super) others: BTreeMap<Key, Option<usize>>,
    /// The number of permits that are held.
    pub(super) held: usize,
    /// The path of the lease, if the semaphore has one permit and that is held.
    pub(super) sole_lease: Option<String>,
    /// `false` if the directory of the leases is missing.
    pub(super) has_directory: bool,
    /// The names at the gate after the leases were listed, in sorted order, if [they were read](Reads::GateTwice).
    pub(super) later: Option<Vec<String>>,
}

impl Count {
    /// Returns the count for a node that was created together with the semaphore's directory.
    pub(super) fn of_new_semaphore(key: Key) -> Count {
        Count { others: [(key, None)].into(), held: 0, sole_lease: None, has_directory: false, later: None }
    }

    /// Notes that a node is the dispatcher's. Returns whether the listing has it.
    pub(super) fn adopt(&mut self, key: &Key) -> bool {
        self.others.remove(key).is_some()
    }
}

/// The own and the other numbers of permits of which the client has warned. They are not kept by path, because a program may have a
/// semaphore for each user.
struct Mismatches(Mutex<FastSet<(usize, usize)>>);

impl PerClient for Mismatches {
    fn for_client(_: &Context) -> Mismatches {
        Mismatches(Mutex::default())
    }
}

/// Why a count failed.
enum Failure {
    Fault(Fault),
    Fatal(Error),
}

impl From<Fault> for Failure {
    fn from(fault: Fault) -> Failure {
        Failure::Fault(fault)
    }
}

impl From<Error> for Failure {
    fn from(error: Error) -> Failure {
        Failure::Fatal(error)
    }
}

/// The names in the directory of the leases, and the watch on it. `None` if it is missing.
type Leases = Option<(Vec<String>, Option<Watch>)>;

impl Dispatcher {
    /// Replaces the count. Leaves none if that fails.
    pub(super) async fn count(&mut self, link: &Arc<BatchedLink>) {
        // Delete the nodes of this client's lost permits first, so that they are not counted as held.
        for answer in self.session.delete_lost_in(link, &self.layout.leases) {
            drop(answer.await);
        }
        let error = match self.read(link).await {
            Ok(count) => return self.count = Some(count),
            Err(Failure::Fault(Fault::Unknown | Fault::Gone)) => {
                return self.session.wait_reconnect(link).await;
            }
            // The gate's directory is missing, and so are its nodes.
            Err(Failure::Fault(Fault::Refused(Refusal::NoNode))) => return self.end_all(|| Verdict::Requeue),
            Err(Failure::Fault(fault)) => fault.into_error(&format!("reading {}", self.layout.path.as_str())),
            Err(Failure::Fatal(error)) => error,
        };
        self.end_all(|| Verdict::Failed(error.clone()));
    }

    async fn read(&mut self, link: &Link) -> Result<Count, Failure> {
        let (reads, departed) =
            (std::mem::replace(&mut self.due, Reads::Nothing), self.watches.take_departed());
        let Some(mut count) = self.count.take() else { return self.list(link, reads).await };
        for key in &departed {
            count.others.remove(key);
        }
        let Some(probed) = self.nodes_to_probe(&count).filter(|_| reads == Reads::Leases) else {
            return self.list(link, reads).await;
        };
        let paths: Vec<_> = probed.iter().map(|key| self.layout.gate.child(&key.name)).collect();
        let missing = link.missing(&paths.iter().map(String::as_str).collect::<Vec<_>>()).await?;
        for (key, _) in probed.iter().zip(&paths).filter(|(_, path)| missing.contains(*path)) {
            count.others.remove(key);
        }
        let leases = list_leases(link, &self.layout.leases, self.is_blocked).await?;
        Ok(self.counted(count.others, leases, None))
    }

    /// Returns the nodes of others that may keep a call from its permits, or `None` if it is better to list the gate.
    fn nodes_to_probe(&self, count: &Count) -> Option<Vec<Key>> {
        let front: Vec<_> =
            self.waiters.iter().take(self.layout.total.min(MAX_PERMITS_PER_ACQUIRE)).collect();
        if !self.undecided.is_empty() || front.iter().any(|(_, waiter)| !waiter.is_listed) {
            return None;
        }
        let (first, last) = (front.first()?.0, front.last()?.0);
        let probed: Vec<_> =
            count.others.range(..last).take(MAX_PROBED).map(|(key, _)| key.clone()).collect();
        let is_long = count.others.len() + self.waiters.len() > LONG_QUEUE;
        (probed.is_empty() || is_long && count.others.range(..first).nth(MAX_PROBED).is_none())
            .then_some(probed)
    }

    /// Lists the gate, reads the stored total unless the dispatcher has, and lists the leases.
    async fn list(&mut self, link: &Link, reads: Reads) -> Result<Count, Failure> {
        let (path, gate) = (&self.layout.path, self.layout.gate.as_str());
        let total = || async {
            match self.stored {
                Some(stored) => Ok(stored),
                None => StoredTotal::read(link, path).await,
            }
        };
        let leases = || list_leases(link, &self.layout.leases, self.is_blocked);
        let later = || OptionFuture::from((reads == Reads::GateTwice).then(|| link.children(gate)));
        let (names, pipelined) = link.children_before(gate, join3(total(), leases(), later())).await;
        let (stored, leases, later) = match pipelined {
            Some(results) => results,
            None => (total().await, leases().await, later().await),
        };
        // A lookalike never has leases, so it may be read after them.
        let names = without_lookalikes(link, gate, names?).await?;
        let (stored, leases, mut later) = (stored?, leases?, later.transpose()?);
        stored.check(path)?;
        self.stored = Some(stored);
        let (total, mut other_total) = (self.layout.total, stored.other_than(self.layout.total));
        let is_stored = matches!(stored, StoredTotal::Permits(_)) && other_total.is_none();
        let mut others = BTreeMap::new();
        for contender in names.iter().filter_map(|name| ContenderName::parse(name)) {
            check_sequence(&self.layout.gate, &contender)?;
            others.insert(
                Key { sequence: contender.sequence, name: contender.name.into() },
                contender.permits(total, is_stored),
            );
            other_total =
                other_total.or(contender.permits_of_total().map(|it| it.1).filter(|it| *it != total));
        }
        if let Some(other) = other_total
            && let Some(context) = self.context.upgrade()
            && context.shared::<Mismatches>().0.lock().insert((total, other))
        {
            tracing::warn!("{}", describe_mismatch(path, total, other));
        }
        later.iter_mut().for_each(|later| later.sort_unstable());
        let mut count = self.counted(others, leases, later);
        // All these waiters had their nodes before the listing was sent. So another program has deleted those that it lacks.
        let deleted: Vec<_> = self.waiters.keys().filter(|key| !count.adopt(key)).cloned().collect();
        deleted.iter().for_each(|key| self.end(key, Verdict::Requeue));
        self.waiters.values_mut().for_each(|waiter| waiter.is_listed = true);
        Ok(count)
    }

    fn counted(
        &mut self,
        others: BTreeMap<Key, Option<usize>>,
        leases: Leases,
        later: Option<Vec<String>>,
    ) -> Count {
        let (has_directory, (names, watch)) = (leases.is_some(), leases.unwrap_or_default());
        let held = count_held(&names);
        let is_sole = self.layout.total == 1 && held == 1 && names.len() == 1;
        let sole_lease = is_sole.then(|| self.layout.leases.child(&names[0]));
        self.watches.set_leases(watch);
        self.tries.note_free(self.layout.total.saturating_sub(held));
        Count { others, held, sole_lease, has_directory, later }
    }
}

/// Lists the leases, and watches them if a call `is_blocked`.
async fn list_leases(link: &Link, leases: &ZnodePath, is_blocked: bool) -> Result<Leases, Fault> {
    let listed = match is_blocked {
        true => link.watch_children(leases.as_str()).await.map(|(names, watch)| (names, Some(watch))),
        false => link.children(leases.as_str()).await.map(|names| (names, None)),
    };
    match listed {
        Ok(listed) => Ok(Some(listed)),
        Err(Fault::Refused(Refusal::NoNode)) => Ok(None),
        Err(fault) => Err(fault),
    }
}
