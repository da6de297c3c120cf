//! Decides which calls get permits, wait, or give up: steps 3 and 5 of [acquiring permits](crate::locks::semaphore::attempt).
//!
//! A try, or a call with `max_waiters`, must not fail only because others are ahead: they may be passing, and a count may see
//! their permits twice. So it stays *undecided* until one of these is certain:
//!
//! 1. Too few permits are free, even without those that are wanted ahead.
//! 2. The first caller at the gate waits for more permits than are free. It *marks* its node to show that, by rewriting its data.
//!    A caller that wants one permit, as Curator's always do, need not: it waits only while none is free.

use super::counting::{Count, Reads};
use super::{Dispatcher, Key};
use crate::locks::semaphore::count::MAX_PERMITS_PER_ACQUIRE;
use crate::locks::semaphore::request::{Predecessor, Standing, Verdict};

/// The number of waiting calls that learn their position from each count. The others would cost time in a long queue.
const REPORTED: usize = 2;

#[derive(Default)]
pub(super) struct Plan {
    /// The calls that get their permits in the next transaction.
    pub(super) served: Vec<Key>,
    /// The first call that has to wait.
    pub(super) blocked: Option<Key>,
}

/// The contenders ahead of a call.
struct Ahead {
    total: usize,
    contenders: usize,
    /// The permits that are held, and those that the contenders may take.
    claimed: usize,
    /// The permits that are held, and those that the contenders will probably get without a wait.
    expected: usize,
    /// The number of contenders that have to wait.
    waiters: usize,
    /// `true` if the first contender waits for permits.
    is_first_waiting: bool,
    last: Option<Predecessor>,
}

impl Ahead {
    fn has_room_for(&self, wanted: usize) -> bool {
        self.claimed.saturating_add(wanted) <= self.total
    }

    /// Adds a contender. `wanted` is `None` if it may take any number of permits.
    fn add(&mut self, contender: Predecessor, wanted: Option<usize>, has_left: bool) {
        self.contenders += 1;
        self.claimed = self.claimed.saturating_add(wanted.unwrap_or(self.total));
        self.last = Some(contender);
        match self.expected.saturating_add(wanted.unwrap_or(1)) {
            _ if has_left => {}
            expected if self.waiters == 0 && expected <= self.total => self.expected = expected,
            _ => self.waiters += 1,
        }
    }
}

impl Dispatcher {
    /// Applies the count to the waiters, and ends those that give up.
    pub(super) fn plan(&mut self) -> Plan {
        let Some(count) = self.count.take() else {
            self.is_blocked &= !self.waiters.is_empty();
            self.due = self.due.max(if self.waiters.is_empty() { Reads::Nothing } else { Reads::Gate });
            return Plan::default();
        };
        let (plan, ended) = self.walk(&count);
        self.count = Some(count);
        ended.into_iter().for_each(|(key, verdict)| self.end(&key, verdict));
        // A waiter that the count does not apply to yet was queued behind one that had to wait.
        self.is_blocked = plan.blocked.is_some() || self.is_blocked && self.waiters.len() > plan.served.len();
        plan
    }

    /// Goes through the queue from its head, as far as there is something to decide.
    fn walk(&mut self, count: &Count) -> (Plan, Vec<(Key, Verdict)>) {
        let (total, held) = (self.layout.total, count.held);
        let mut ahead = Ahead {
            total,
            contenders: 0,
            claimed: held,
            expected: held,
            waiters: 0,
            is_first_waiting: false,
            last: None,
        };
        let (mut plan, mut ended, mut others) = (Plan::default(), Vec::new(), count.others.iter().peekable());
        let (mut room, mut unserved, mut is_exact) = (MAX_PERMITS_PER_ACQUIRE, 0, true);
        for (key, waiter) in &self.waiters {
            if unserved >= REPORTED && self.undecided.last().is_none_or(|last| last < key) {
                break;
            }
            while let Some((other, wanted)) = others.next_if(|(other, _)| *other < key) {
                let has_left =
                    |later: &Vec<String>| later.binary_search_by(|it| it.as_str().cmp(&other.name)).is_err();
                ahead.is_first_waiting |= ahead.contenders == 0
                    && (self.watches.is_marked(other) || other.total().is_some_and(|total| held >= total));
                ahead.add(
                    Predecessor::Other(other.name.clone()),
                    *wanted,
                    count.later.as_ref().is_some_and(has_left),
                );
                is_exact = count.later.is_some();
            }
            let request = &waiter.call.request;
            if !waiter.is_listed {
                if plan.blocked.is_none() || self.undecided.contains(key) {
                    self.due = self.due.max(Reads::Gate);
                }
                unserved += 1;
                continue;
            }
            if ahead.has_room_for(request.wanted) {
                let Some(left) = room.checked_sub(request.wanted) else { break };
                room = if self.serves_one { 0 } else { left };
                plan.served.push(key.clone());
            } else {
                let standing = Standing { held, ahead: ahead.contenders, predecessor: ahead.last.clone() };
                request.note_wait(standing, ahead.waiters);
                let is_certain = held + request.wanted > total || ahead.is_first_waiting;
                if request.accepts(ahead.waiters) {
                    self.undecided.remove(key);
                } else if is_certain && request.is_try {
                    ended.push((key.clone(), Verdict::Refused { held }));
                    continue;
                } else if is_certain && self.undecided.contains(key) {
                    let subject = self.layout.subject(request.wanted);
                    let error =
                        request.options.as_ref().and_then(|it| it.check(ahead.waiters, &subject).err());
                    if let Some(error) = error.filter(|_| is_exact) {
                        ended.push((key.clone(), Verdict::Failed(error)));
                        continue;
                    }
                    self.due = Reads::GateTwice;
                }
                ahead.is_first_waiting |= ahead.contenders == 0;
                plan.blocked.get_or_insert_with(|| key.clone());
                unserved += 1;
            }
            ahead.add(Predecessor::Own(request.identity.clone()), Some(request.wanted), false);
        }
        let free = total.saturating_sub(ahead.claimed);
        let free = others.try_fold(free, |free, (_, wanted)| free.checked_sub(wanted.unwrap_or(total)));
        self.tries.set_permits_short(free.is_none_or(|free| free == 0));
        (plan, ended)
    }
}
