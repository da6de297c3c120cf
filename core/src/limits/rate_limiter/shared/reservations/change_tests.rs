//! Tests of the node's state while limits change, and while waiters give up.

use std::time::Duration;

use super::tests::{NOW, SECOND, at, boot, limit, offer, request};
use super::*;
use crate::error::ErrorCode;
use crate::ledger::Model;
use crate::limits::rate_limiter::shared::SlotStatus;
use crate::limits::rate_limiter::shared::configuration::{LONGEST_SLOT, MAX_STATE_AGE_TO_GRANT};
use crate::limits::rate_limiter::shared::limit::LimitChange;
use crate::limits::rate_limiter::shared::node::{LimiterNode, describe};
use crate::limits::rate_limiter::shared::request::WaitLimit;

const START: i64 = 1_700_000_000 * SECOND;
const HOUR_MS: u64 = 3_600_000;
const HOUR: i64 = 3600 * SECOND;

/// A node whose state is encoded and decoded again before each request.
struct Node {
    reservations: Reservations,
    now: i64,
}

impl Node {
    fn new() -> Node {
        Node { reservations: Reservations::default(), now: START }
    }

    fn try_send(&mut self, request: &Request) -> Result<RequestOutcome> {
        self.reservations = LimiterNode.decode("/limit", &LimiterNode.encode(&self.reservations)).unwrap();
        self.now += 1;
        Ok(self.reservations.apply(request, at(self.now), *NOW, boot())?.0)
    }

    fn send(&mut self, request: &Request) -> RequestOutcome {
        self.try_send(request).unwrap()
    }

    /// Returns the slots that a new client with this limit gets for `callers` callers.
    fn ask(&mut self, limit: Limit, callers: usize, wait_limit: WaitLimit) -> Vec<Slot> {
        let mut asked = Request { offer: offer(limit), ..request(&vec![1; callers], 20_000) };
        asked.demands.iter_mut().for_each(|demand| demand.wait_limit = wait_limit);
        self.send(&asked).slots
    }

    fn take(&mut self, limit: Limit, callers: usize) -> u64 {
        self.ask(limit, callers, WaitLimit::None).iter().map(|slot| slot.permits).sum()
    }

    fn give_back(&mut self, slot: Slot) {
        self.send(&Request { usages: vec![Usage { slot, until: None }], ..tool(Command::Report) });
    }

    fn update(&mut self, permits: Option<f64>, per: Option<Duration>, burst: Option<u64>) {
        self.send(&tool(Command::Update(LimitChange::new(permits, per, burst).unwrap())));
    }

    fn described(&self) -> String {
        describe(&LimiterNode.encode(&self.reservations)).unwrap_or_default()
    }
}

/// Returns a request as an administration tool would send it. The limit in the request must have no effect.
fn tool(command: Command) -> Request {
    Request::new(command, offer(limit(100, 1000, 100)))
}

fn hourly(permits: u64) -> Limit {
    limit(permits, HOUR_MS, permits)
}

#[test]
fn the_strictest_live_limit_applies_unless_an_update_has_set_another() {
    let mut node = Node::new();
    let offered = |node: &mut Node, permits, age: i64| {
        let made = BootInstant::from_micros(boot().as_micros() - age * SECOND);
        node.send(&Request { offer: Offer { limit: hourly(permits), made }, ..request(&[1], 20_000) });
        (node.reservations.limit().unwrap().permits, LimiterNode.expiry(&node.reservations).is_some())
    };
    assert_eq!(offered(&mut node, 100, 60), (100, true));
    assert_eq!(offered(&mut node, 50, 10), (50, true));
    assert_eq!(offered(&mut node, 100, 60), (50, true), "an old process");
    assert_eq!(offered(&mut node, 100, 5), (100, true), "a rollback");
    assert_eq!(offered(&mut node, 50, 10), (50, true), "a process that is not rolled back yet");
    assert_eq!(offered(&mut node, 100, 5), (50, true));
    node.now += 20 * SECOND;
    assert_eq!(offered(&mut node, 100, 25), (100, true), "that process is gone");
    node.update(Some(70.0), None, None);
    assert_eq!(offered(&mut node, 100, 60), (70, false), "the node is kept");
    node.now += SECOND;
    assert_eq!(offered(&mut node, 50, 0), (70, false), "a new program");
    node.update(None, None, None);
    assert_eq!(node.described(), "50 per 3600s");
    node.update(Some(50.0), None, None);
    assert_eq!(node.described(), "50 per 3600s by an update");
}

#[test]
fn an_offer_stays_while_it_is_made_and_lapses_afterwards() {
    for canary in [1, 1000] {
        let mut node = Node::new();
        let stable = |node: &mut Node| {
            node.now += SECOND;
            let offer = Offer { limit: hourly(10), made: BootInstant::BOOT };
            node.send(&Request { offer, ..request(&[1], 20_000) }).reservations.limit().unwrap().permits
        };
        for _ in 0..5 {
            node.take(hourly(canary), 1);
            assert_eq!([(); 19].map(|()| stable(&mut node)), [canary.min(10); 19]);
        }
        assert_eq!(stable(&mut node), 10);
        node.update(Some(7.0), None, None);
        node.now += HOUR;
        assert_eq!(stable(&mut node), 7, "an update does not lapse");
    }
}

#[test]
fn two_limits_of_which_neither_is_stricter_are_both_kept_without_further_changes() {
    let (mut node, by_minute, by_second) = (Node::new(), limit(100, 60_000, 100), limit(10, 1000, 10));
    let older = |permits| Request {
        offer: Offer { limit: by_minute, made: BootInstant::BOOT },
        ..request(&[permits], 20_000)
    };
    node.take(by_second, 1);
    node.send(&older(1));
    assert_eq!(node.described(), "100 per 60s, burst 10");
    let epoch = node.reservations.epoch();
    for limit in [by_second, by_minute, by_second] {
        node.now += SECOND;
        node.send(&Request { offer: Offer { limit, made: BootInstant::BOOT }, ..request(&[1], 20_000) });
    }
    assert_eq!(node.reservations.epoch(), epoch);
    assert_eq!(node.send(&older(11)).refused, [], "a call beyond the common burst");
}

#[test]
fn the_permits_of_a_deploy_to_a_longer_period_count_once_the_old_processes_are_gone() {
    let (mut node, old, new) = (Node::new(), limit(10, 1000, 10), limit(600, 60_000, 600));
    let take = |node: &mut Node, limit, callers| {
        let offer = Offer { limit, made: BootInstant::BOOT };
        let mut asked = Request { offer, ..request(&vec![1; callers], 20_000) };
        asked.demands.iter_mut().for_each(|demand| demand.wait_limit = WaitLimit::None);
        node.send(&asked).slots.iter().map(|slot| slot.permits).sum::<u64>()
    };
    let mut granted = node.take(new, 1) + take(&mut node, old, 1);
    for _ in 0..25 {
        node.now += 2 * SECOND;
        granted += take(&mut node, new, 700);
    }
    assert!((590..=600).contains(&granted), "{granted}");
}

#[test]
fn a_limit_that_is_lowered_and_raised_has_exactly_the_permits_left_that_were_not_used() {
    for used in [3, 30, 100] {
        let mut node = Node::new();
        assert_eq!(node.take(hourly(100), used), used as u64);
        for low in [1, 3, 2] {
            assert_eq!(node.take(hourly(low), 5), 0);
            assert_eq!(node.take(hourly(100), 0), 0);
        }
        assert_eq!(node.take(hourly(100), 200), 100 - used as u64);
    }
}

#[test]
fn permits_whose_number_an_earlier_release_did_not_store_fill_a_raised_limit() {
    let text = format!(
        "zkcoord rate limiter 1: 1 permits per 3600000000 us, burst 1\nat most 1 in 3600000000 us: {}*0 +0*2\n",
        hourly(1).windows()[0].round_up(START)
    );
    let mut node = Node { reservations: LimiterNode.decode("/limit", text.as_bytes()).unwrap(), now: START };
    assert_eq!(node.take(hourly(100), 100), 0);
    node.now += HOUR + 20 * SECOND;
    assert_eq!(node.take(hourly(100), 100), 100);
}

#[test]
fn a_burst_that_is_spelled_out_is_no_change() {
    let mut node = Node::new();
    let slots = node.ask(hourly(2), 4, WaitLimit::Endless);
    let before = node.reservations.clone();
    node.take(hourly(2).with_burst(2).unwrap(), 1);
    assert_eq!(
        (&node.reservations.windows, node.reservations.paced_from),
        (&before.windows, before.paced_from)
    );
    assert!(slots.iter().all(|slot| slot.is_valid_in(node.reservations.epoch())));
}

#[test]
fn a_new_limit_frees_those_who_waited_for_a_slow_one() {
    let mut node = Node::new();
    node.ask(hourly(1), 30, WaitLimit::Endless);
    node.update(Some(10.0), None, None);
    assert_eq!(node.take(hourly(1), 10), 9);
}

#[test]
fn the_first_program_supplies_the_parts_that_updates_of_an_unused_limiter_did_not_name() {
    let program = limit(5, 3000, 4);
    let minute = Some(Duration::from_secs(60));
    for (permits, per, burst, named, completed) in [
        (Some(2.0), None, None, "permits 2", "2 per 3s, burst 4"),
        (Some(100.0), None, None, "permits 100", "100 per 3s, burst 4"),
        (Some(0.5), None, Some(1), "permits 0.5, burst 1", "1 per 6s"),
        (None, minute, None, "per 60s", "5 per 60s, burst 4"),
        (Some(9.0), minute, Some(9), "permits 9, per 60s, burst 9", "9 per 60s"),
    ] {
        let mut node = Node::new();
        node.update(permits, per, None);
        if burst.is_some() {
            node.update(None, None, burst);
        }
        assert_eq!(node.described(), format!("not in use, {named} by an update"));
        assert_eq!(node.take(program, 1), 1);
        assert_eq!(node.described(), format!("{completed} by an update"));
        node.update(None, None, None);
        assert_eq!(node.described(), "5 per 3s, burst 4");
    }
    let mut node = Node::new();
    node.update(Some(2.0), None, None);
    node.update(None, None, None);
    assert_eq!(node.reservations, Reservations::default());
}

#[test]
fn an_update_takes_the_values_that_a_new_limiter_takes() {
    let day = Duration::from_secs(86_400);
    for permits in [0.0, 1e-7, 0.01, 2.5, 999_999.5, 1e6, 1e6 + 1.0, f64::NAN] {
        for per in [Duration::from_millis(1), day, 31 * day] {
            let expected = Limit::new(1, per).unwrap().with_permits(permits);
            for given in [None, Some(per)] {
                let mut node = Node::new();
                node.take(Limit::new(1, per).unwrap(), 1);
                let before = node.reservations.clone();
                let change = LimitChange::new(Some(permits), given, None);
                let updated = change.and_then(|change| node.try_send(&tool(Command::Update(change))));
                match (updated, &expected) {
                    (Ok(_), Ok(limit)) => assert_eq!(node.reservations.limit(), Some(*limit)),
                    (Err(error), Err(_)) => {
                        assert_eq!(error.code(), ErrorCode::InvalidArgument);
                        assert!(error.message().starts_with("permits "), "{error}");
                        assert_eq!(node.reservations, before);
                    }
                    (updated, _) => panic!("{permits} per {per:?}: {updated:?}, not {expected:?}"),
                }
            }
        }
    }
}

#[test]
fn permits_from_before_a_reset_free_no_others() {
    let mut node = Node::new();
    let before = node.ask(hourly(5), 5, WaitLimit::None)[0];
    node.send(&tool(Command::Reset));
    assert_eq!(node.take(hourly(5), 9), 5);
    node.give_back(before);
    assert_eq!(node.take(hourly(5), 9), 0);
}

#[test]
fn waiters_that_give_up_in_any_order_leave_nothing_behind() {
    let limits = [limit(1, 2000, 1), hourly(1), hourly(7), limit(60, 600_000, 1), limit(2, 10_000, 6)];
    for (seed, limit) in (0..50).zip(limits.into_iter().cycle()) {
        let mut node = Node::new();
        node.take(limit, 100);
        let free_from = node.reservations.free_from(1);
        let mut slots: Vec<_> = (0..30).flat_map(|_| node.ask(limit, 1, WaitLimit::Endless)).collect();
        assert!(slots.is_sorted_by(|before, next| before.from < next.from), "{slots:?}");
        fastrand::Rng::with_seed(seed).shuffle(&mut slots);
        slots.into_iter().for_each(|slot| node.give_back(slot));
        assert_eq!(node.reservations.free_from(1), free_from, "seed {seed}, {limit}");
    }
}

/// A client in the test below. It follows the scheduler's rules for using permits, and otherwise acts at random.
struct Client {
    limit: Limit,
    made: i64,
    /// When the client last read the node.
    seen: i64,
    /// The reserved slots, with one permit each.
    slots: Vec<Slot>,
    /// The permits that it has used, with the moment of use.
    used: Vec<(Slot, i64)>,
}

impl Client {
    fn use_permits(&mut self, rng: &mut fastrand::Rng, now: i64) {
        let may_use = |slot: &mut Slot| {
            now - self.seen < micros(MAX_STATE_AGE_TO_GRANT)
                && slot.due().is_none()
                && (slot.from..=slot.until).contains(&now)
        };
        let used = self.slots.extract_if(.., may_use).filter(|_| rng.u8(..8) > 0);
        self.used.extend(used.map(|slot| (Slot { status: SlotStatus::Certain, ..slot }, now)));
    }

    fn request(&mut self, rng: &mut fastrand::Rng, now: i64) -> Request {
        let demands: Vec<_> = (0..rng.usize(..4)).map(|_| rng.u64(1..=self.limit.burst)).collect();
        let slot_length = rng.i64(1..=micros(LONGEST_SLOT));
        let mut asked = request(if self.slots.len() < 20 { &demands } else { &[] }, slot_length);
        asked.offer = Offer {
            limit: self.limit,
            made: BootInstant::from_micros(boot().as_micros() - (now - self.made)),
        };
        asked.claims = self.slots.extract_if(.., |slot| slot.due().is_some_and(|due| due <= now)).collect();
        let gives_up = rng.u8(..10) == 0;
        let mut unused: Vec<_> = self.slots.extract_if(.., |slot| gives_up || slot.until < now).collect();
        while rng.u8(..6) == 0
            && let Some((settled, _)) = self.used.pop()
        {
            unused.push(settled);
        }
        asked.usages = unused.into_iter().map(|slot| Usage { slot, until: None }).collect();
        asked
    }
}

/// Clients come and go with limits for the same period, wait, give up and settle, while a tool updates and resets the limiter.
#[test]
fn no_window_has_more_permits_than_the_highest_limit_in_force_during_it() {
    let mut all_used = 0;
    for seed in 0..120 {
        let mut rng = fastrand::Rng::with_seed(seed);
        let per_ms = [500, 5000, 60_000, HOUR_MS][seed as usize % 4];
        let per = per_ms as i64 * 1000;
        let any_limit = |rng: &mut fastrand::Rng| {
            let permits = [1, 2, 3, 10, 30][rng.usize(..5)];
            limit(permits, per_ms, if rng.u8(..4) == 0 { rng.u64(1..=permits) } else { permits })
        };
        let new = |limit| Client { limit, made: START, seen: 0, slots: Vec::new(), used: Vec::new() };
        let mut clients: Vec<_> = (0..4).map(|_| new(any_limit(&mut rng))).collect();
        let (mut node, mut limits, mut reset) = (Node::new(), Vec::new(), 0);
        for _ in 0..400 {
            // One time in three, jump to the start of the next slot, because random steps would usually skip over it.
            let slots = clients.iter().flat_map(|client| &client.slots);
            let next =
                slots.map(|slot| slot.due().unwrap_or(slot.from)).filter(|next| *next > node.now).min();
            node.now = next.filter(|_| rng.u8(..3) == 0).unwrap_or(node.now + rng.i64(0..per / 40));
            clients.iter_mut().for_each(|client| client.use_permits(&mut rng, node.now));
            let client = &mut clients[rng.usize(..4)];
            match rng.u8(..40) {
                0..=1 => (client.limit, client.made) = (any_limit(&mut rng), node.now),
                2 => node.update(Some(any_limit(&mut rng).permits as f64), Some(client.limit.per()), None),
                3..=4 => node.update(None, None, None),
                5 if node.now < START + per => {
                    node.send(&tool(Command::Reset));
                    reset = node.now + micros(LIMIT_CHANGE_GRACE);
                }
                _ => {
                    let RequestOutcome { slots, reservations, .. } =
                        node.send(&client.request(&mut rng, node.now));
                    let single = |slot: Slot| (0..slot.permits).map(move |_| Slot { permits: 1, ..slot });
                    client.slots.extend(slots.into_iter().flat_map(single));
                    client.slots.retain(|slot| slot.is_valid_in(reservations.epoch()));
                    client.seen = node.now;
                    client.use_permits(&mut rng, node.now);
                }
            }
            limits.push((node.now, node.reservations.limit().map_or(0, |limit| limit.max_permits())));
        }
        let used = clients.iter().flat_map(|client| &client.used).map(|(_, moment)| *moment);
        let mut used: Vec<_> = used.filter(|moment| *moment > reset).collect();
        used.sort_unstable();
        all_used += used.len();
        for (index, last) in used.iter().enumerate() {
            let in_window = index + 1 - used.partition_point(|moment| *moment <= last - per);
            // Include the limits of the preceding `LIMIT_CHANGE_GRACE`, because permits reserved under a higher limit stay usable
            // for that long.
            let first = limits
                .partition_point(|(since, _)| *since < last - per - micros(LIMIT_CHANGE_GRACE))
                .saturating_sub(1);
            let in_force = limits[first..].iter().take_while(|(since, _)| since <= last);
            let highest = in_force.map(|(_, permits)| *permits).max().unwrap();
            assert!(in_window as u64 <= highest, "seed {seed}: {in_window} instead of {highest}");
        }
    }
    assert!(all_used > 2000, "{all_used}");
}

fn pause(seconds: u64) -> Request {
    tool(Command::Pause { duration: Duration::from_secs(seconds), has_limit: false })
}

#[test]
fn a_pause_ends_on_time_whatever_the_limit_and_the_later_end_counts() {
    for limit in
        [limit(5, 1000, 5), limit(100, 60_000, 10), limit(1_000_000, 1000, 1_000_000), hourly(1_000_000)]
    {
        let mut node = Node::new();
        node.ask(limit, 3, WaitLimit::Endless);
        for (seconds, end) in [(8, 8), (7200, 7200), (1, 7200)] {
            node.send(&pause(seconds));
            let free_from = node.send(&tool(Command::Report)).reservations.free_from(1);
            let late = free_from - (START + end * SECOND);
            assert!((0..limit.length() / 200 + 10).contains(&late), "{limit}: {late} us late");
        }
        node.send(&tool(Command::Reset));
        assert_eq!(node.take(limit, 1), 1);
    }
}

#[test]
fn a_pause_keeps_its_end_when_the_limit_changes() {
    let limits = [
        limit(5, 1000, 5),
        limit(9, 1000, 9),
        limit(600, 60_000, 10),
        limit(700, 60_000, 700),
        hourly(50_000),
    ];
    for (old, new) in limits.iter().flat_map(|old| limits.map(|new| (*old, new))) {
        for seconds in [30, 7200] {
            let mut node = Node::new();
            node.ask(old, 3, WaitLimit::Endless);
            node.send(&pause(seconds));
            assert_eq!(node.take(new, 1), 0);
            let state = node.send(&tool(Command::Report)).reservations;
            let late = state.free_from(1) - (START + seconds as i64 * SECOND);
            assert_eq!(state.limit(), Some(new));
            assert!(
                (0..(old.length() + new.length()) / 200 + 10).contains(&late),
                "{old} to {new}: {late} us late"
            );
        }
    }
}

#[test]
fn a_pause_of_a_full_limiter_with_a_queue_outlasts_a_change() {
    let (mut node, old) = (Node::new(), limit(60, 60_000, 60));
    assert_eq!(node.take(old, 60), 60);
    node.send(&pause(25));
    node.ask(old, 1, WaitLimit::Endless);
    node.update(Some(2.0), Some(Duration::from_secs(1)), None);
    assert!(node.reservations.free_from(1) >= START + 25 * SECOND);
}

#[test]
fn a_pause_needs_a_limit_whose_window_can_hold_it() {
    let mut node = Node::new();
    assert_eq!(node.try_send(&pause(1)).unwrap_err().code(), ErrorCode::InvalidArgument);
    node.take(limit(1, 31 * 24 * HOUR_MS, 1_000_000), 1);
    assert!(node.try_send(&pause(1)).unwrap_err().message().contains("before 1970"));
}

#[test]
fn unsettled_permits_can_be_freed_after_pauses_but_not_after_other_changes() {
    let larger = LimitChange::new(Some(6.0), None, None).unwrap();
    let commands = [(pause(1).command, 1), (Command::Update(larger), 0), (Command::Reset, 0)];
    for (command, freed) in commands {
        let mut node = Node::new();
        let slot = node.ask(hourly(5), 1, WaitLimit::None)[0];
        node.send(&tool(command));
        node.take(hourly(5), 1);
        node.send(&pause(1));
        let free = |node: &Node| node.reservations.free_at(START + HOUR / 2);
        let before = free(&node);
        node.give_back(Slot { status: SlotStatus::Unsettled, ..slot });
        assert_eq!(free(&node) - before, freed, "{command:?}");
    }
}

#[test]
fn an_excess_of_any_size_counts_for_one_window() {
    for excess in [5, 11, 5_000_000, u64::MAX] {
        let mut node = Node::new();
        node.send(&Request::new(Command::Charge(excess), offer(hourly(5))));
        node.now += HOUR - SECOND;
        assert_eq!(node.take(hourly(5), 1), 0);
        node.now += HOUR / 100;
        assert_eq!(node.take(hourly(5), 6), 5);
    }
}

#[test]
fn long_slots_keep_a_limit_that_is_combined_with_one_of_a_longer_period() {
    let (short, long) = (limit(1, 500, 1), limit(100, 2500, 100));
    let gap = |own: Limit| {
        let mut node = Node::new();
        node.take(long, 1);
        let older = Offer { limit: own, made: BootInstant::from_micros(boot().as_micros() - SECOND) };
        let asked = Request { offer: older, own_permits: own.max_permits(), ..request(&[1, 1], SECOND / 5) };
        let slots = node.send(&asked).slots;
        assert_eq!(node.reservations.limit(), Some(short.stricter(long)));
        slots[1].from - slots[0].until
    };
    assert!(gap(short) >= short.length(), "{}", gap(short));
    assert!(gap(short.stricter(long)) < short.length(), "a burst of the client's own is not counted in full");
}
