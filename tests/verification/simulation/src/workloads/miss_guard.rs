//! Miss guards: one caller loads a missing key at a time, and a key is absent only for misses that are recent and not forgotten.

use std::sync::Arc;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use zkcoord::{ErrorCode, LoadTurn, Lookup, MissGuard, OnUnreachable, SharedLookup};
use zkcoord_world::sleep;

use super::Workload;
use super::span::{Clocks, Moment, Span, millis, value};
use crate::caller::Caller;
use crate::outages;
use crate::plan::Plan;
use crate::random::{chance, one_of};

/// The time for which a leader that was replaced may answer with misses that were forgotten.
const STALE: u64 = 1100;

pub struct MissGuards {
    clocks: Clocks,
    threshold: u32,
    window: u64,
    hold: u64,
    load_timeout: u64,
    /// The chance that a load finds its key.
    found: f64,
    keys: Vec<Mutex<History>>,
}

#[derive(Default)]
struct History {
    /// For each miss, the time from the beginning of its load to the end of its report.
    misses: Vec<Span>,
    forgets: Vec<Span>,
    /// For each load that found the key, the time from its beginning to the end of its report.
    finds: Vec<Span>,
    /// When the latest report of a hit, or the latest forget, began.
    cleared: Option<Moment>,
    /// The beginning of the latest load that had its turn.
    loading: Option<Moment>,
}

impl MissGuards {
    pub fn new(plan: &Plan) -> MissGuards {
        MissGuards {
            clocks: Clocks::of(plan),
            threshold: one_of(&[1, 2, 3]),
            window: one_of(&[1000, 10_000, 60_000]),
            hold: one_of(&[300, 5000, 30_000]),
            load_timeout: one_of(&[200, 3000, 60_000]),
            found: one_of(&[0.5, 0.2, 0.02]),
            keys: (0..one_of(&[1, 2, 10])).map(|_| Mutex::default()).collect(),
        }
    }

    fn guard(&self, caller: &Caller) -> MissGuard {
        let guard = caller.client.miss_guard("/misses").threshold(self.threshold);
        guard.window(millis(self.window)).hold(millis(self.hold))
    }

    async fn look_up(&self, caller: &Caller, key: usize) {
        let choice =
            one_of(&[OnUnreachable::Allow, OnUnreachable::Deny, OnUnreachable::Raise, OnUnreachable::Raise]);
        let guard = self
            .guard(caller)
            .load_timeout(millis(self.load_timeout))
            .share(chance(0.75))
            .on_unreachable(choice);
        let (what, began) = (format!("look up {key}, {choice:?}"), Moment::now());
        let lookup = match chance(0.5) {
            true => value(caller.call(&what, guard.begin_shared([key as u8])).await, &[]),
            false => {
                value(caller.call(&what, guard.begin([key as u8])).await, &[]).map(|lookup| match lookup {
                    Lookup::Absent => SharedLookup::Absent,
                    Lookup::Load(turn) => SharedLookup::Load(turn),
                })
            }
        };
        // The choice applies only while no server answers.
        let is_served = caller.is_calm_since(began.time);
        let choice = if is_served { OnUnreachable::Raise } else { choice };
        match (lookup, choice) {
            (Some(SharedLookup::Load(turn)), _) => {
                let is_exclusive = choice != OnUnreachable::Allow && !self.may_skip_lock(caller, key, began);
                self.load(caller, key, turn, is_exclusive).await
            }
            (Some(SharedLookup::Absent), OnUnreachable::Raise | OnUnreachable::Allow) => {
                self.check_absent(key, Span::since(began))
            }
            (Some(SharedLookup::Loaded(value)), _) => {
                let is_current = |&(of, loaded): &(usize, Moment)| of == key && loaded.time >= began.time;
                check!(
                    SharedValueIsCurrent,
                    value.downcast_ref().is_some_and(is_current),
                    "key {key}, lookup of {}",
                    Span::since(began)
                );
            }
            _ => {}
        }
    }

    /// Returns whether a lookup may have got its turn without the lock: after `load_timeout`, or by the signal of a hit or by two
    /// forgets. A fault can delay the signal for any time.
    fn may_skip_lock(&self, caller: &Caller, key: usize, began: Moment) -> bool {
        let (history, now) = (self.keys[key].lock(), Moment::now().time);
        let is_recent = |at: Moment| {
            began.time <= at.time + STALE + 4 * caller.plan.round_trip() || outages::overlap(at.time, now)
        };
        now >= began.time + self.load_timeout || history.cleared.is_some_and(is_recent)
    }

    /// Loads a key. `is_exclusive` is false for a turn that may have been given without the lock.
    async fn load(&self, caller: &Caller, key: usize, turn: LoadTurn, is_exclusive: bool) {
        let (history, mut span) = (&self.keys[key], Span::begin());
        let is_exclusive = is_exclusive && turn.is_held();
        if is_exclusive {
            history.lock().loading = Some(span.began);
        }
        sleep(one_of(&[0, 10, 10, 150, 4000])).await;
        if is_exclusive && turn.is_held() {
            check!(OneLoadAtATime, history.lock().loading == Some(span.began), "key {key}, load of {span}");
        }
        if chance(0.12) {
            return if chance(0.5) { turn.abandon() } else { drop(turn) };
        }
        let (is_found, waits) = (chance(self.found), chance(0.5));
        let index = history.lock().misses.len();
        match is_found {
            true => {
                history.lock().cleared = Some(Moment::now());
                turn.share(Arc::new((key, span.began)));
            }
            false => history.lock().misses.push(span),
        }
        let op = match (waits, is_found) {
            (false, _) => turn.report(is_found),
            (true, true) => turn.found(),
            (true, false) => turn.missed(),
        };
        let outcome = caller.call(format!("report {key}, found: {is_found}"), op).await;
        let reported = Moment::now();
        // `report` returns within a second, and goes on in the background.
        if value(outcome, &[ErrorCode::Indeterminate]).is_some() && waits {
            span.ended = reported;
            match is_found {
                true => history.lock().finds.extend(is_exclusive.then_some(span)),
                false => history.lock().misses[index] = span,
            }
        }
    }

    /// Checks that a miss explains the answer: one that the lookup waited for, or the last of enough within the window.
    fn check_absent(&self, key: usize, lookup: Span) {
        let history = self.keys[key].lock();
        let explains = |miss: &Span| {
            let is_found =
                |find: &Span| miss.ended < find.began && find.ended.time + STALE < lookup.began.time;
            let is_held = lookup.began.time < miss.began.time + self.hold + self.clocks.error(self.hold);
            let in_window = |other: &&Span| {
                miss.began.time < other.ended.time + self.window + self.clocks.error(self.window)
            };
            let is_enough = || history.misses.iter().filter(in_window).count() >= self.threshold as usize;
            (lookup.began.time <= miss.ended.time + STALE || is_held && is_enough())
                && !history.was_forgotten(miss.began, lookup.began)
                && !history.finds.iter().any(is_found)
        };
        check!(
            AbsenceFollowsAMiss,
            history.misses.iter().rev().any(explains),
            "key {key}, lookup of {lookup}"
        );
    }
}

impl History {
    fn was_forgotten(&self, load: Moment, lookup: Moment) -> bool {
        self.forgets.iter().any(|forget| load < forget.began && forget.ended.time + STALE < lookup.time)
    }
}

impl Workload for MissGuards {
    fn step<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, ()> {
        async move {
            let (key, began) = (fastrand::usize(..self.keys.len()), Moment::now());
            if chance(0.9) {
                return self.look_up(caller, key).await;
            }
            self.keys[key].lock().cleared = Some(began);
            let outcome = caller.call(format!("forget {key}"), self.guard(caller).forget([key as u8])).await;
            if value(outcome, &[ErrorCode::Indeterminate]).is_some() {
                self.keys[key].lock().forgets.push(Span::since(began));
            }
        }
        .boxed()
    }

    fn settling_time(&self) -> u64 {
        self.window + self.hold + self.clocks.error(self.window)
    }

    /// Without faults, a key that was forgotten is loaded `threshold` times, and then absent.
    fn finish<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, ()> {
        async move {
            let guard = self.guard(caller).window(millis(60_000)).hold(millis(30_000));
            for key in 0..self.keys.len() as u8 {
                caller.expect("forget", guard.forget([key])).await;
                for misses in 0..=self.threshold {
                    let lookup = caller.expect("look up", guard.begin([key])).await;
                    check!(
                        KeyIsAbsentAtItsThreshold,
                        matches!(lookup, Lookup::Absent) == (misses == self.threshold),
                        "key {key} after {misses} of {} misses",
                        self.threshold
                    );
                    if let Lookup::Load(turn) = lookup {
                        caller.expect("missed", turn.missed()).await;
                    }
                }
            }
        }
        .boxed()
    }
}
