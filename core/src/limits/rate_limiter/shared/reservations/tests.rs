//! Tests of the node's state: what it reserves, and that no window ever has too many permits.

use std::sync::LazyLock;
use std::time::Duration;

use super::*;
use crate::error::ErrorCode;
use crate::ledger::Model;
use crate::limits::rate_limiter::shared::node::LimiterNode;
use crate::limits::rate_limiter::shared::request::{Demand, WaitLimit};

pub(super) const SECOND: i64 = 1_000_000;

/// The time on this machine's clocks, which stand still.
pub(super) static NOW: LazyLock<Instant> = LazyLock::new(Instant::now);

pub(super) fn boot() -> BootInstant {
    BootInstant::from_micros(100_000_000 * SECOND)
}

pub(super) fn limit(permits: u64, per_ms: u64, burst: u64) -> Limit {
    let limit = Limit::new(permits, Duration::from_millis(per_ms)).unwrap();
    if burst == permits { limit } else { limit.with_burst(burst).unwrap() }
}

pub(super) fn at(moment: i64) -> LeaderTimeRange {
    LeaderTimeRange { earliest: moment, latest: moment }
}

pub(super) fn offer(limit: Limit) -> Offer {
    Offer { limit, made: boot() }
}

/// The node of a limiter, and a client that asks.
struct Node {
    limit: Limit,
    reservations: Reservations,
}

impl Node {
    fn new(permits: u64, per_ms: u64, burst: u64) -> Node {
        let limit = limit(permits, per_ms, burst);
        let mut reservations = Reservations::default();
        reservations.offer(&offer(limit), at(0), boot());
        Node { limit, reservations }
    }

    fn reserve(&mut self, request: &Request, now: LeaderTimeRange) -> (Vec<Slot>, Vec<u64>) {
        let Bookings { slots, refused, .. } = self.reservations.reserve(&self.limit, request, now, *NOW);
        (slots, refused)
    }
}

pub(super) fn request(demands: &[u64], slot_length: i64) -> Request {
    let demands = demands.iter().enumerate();
    let demand = |(serial, permits): (usize, &u64)| Demand {
        serial: serial as u64,
        permits: *permits,
        wait_limit: WaitLimit::Endless,
        is_deferrable: false,
    };
    let read = Request::new(Command::Reserve, offer(limit(1, 1000, 1)));
    Request { demands: demands.map(demand).collect(), quota: u64::MAX, slot_length, ..read }
}

fn slots(slots: &[Slot]) -> Vec<(i64, i64, u64)> {
    slots.iter().map(|slot| (slot.from, slot.until, slot.permits)).collect()
}

#[test]
fn a_new_limiter_grants_a_burst_and_the_rest_evenly_from_a_window_later_on() {
    let mut node = Node::new(5, 1000, 5);
    let (granted, _) = node.reserve(&request(&[1; 7], 20_000), at(10 * SECOND));
    let next = 11 * SECOND + 20_000;
    let spread = [(next, next + 20_000, 1), (next + SECOND / 5, next + SECOND / 5 + 20_000, 1)];
    assert_eq!(slots(&granted), [&[(10 * SECOND, 10 * SECOND + 20_000, 5)][..], &spread].concat());
}

/// Checks the figures that docs/limits.md states.
#[test]
fn a_permit_counts_for_a_slot_and_a_200th_of_its_window_longer_than_it_was_used() {
    for (seconds, longest) in [(1, 25_000), (60, 1_300_000), (3600, 19 * SECOND), (86_400, 433 * SECOND)] {
        let per = seconds * SECOND;
        let longer = (0..100).map(|step| {
            let mut node = Node::new(1, seconds as u64 * 1000, 1);
            let used = 10 * per + per / 200 * step / 100;
            let slot_length = micros(node.limit.slot_length());
            node.reserve(&request(&[1], slot_length), at(used));
            node.reservations.free_from(1) - used - per
        });
        let longer = longer.max().unwrap();
        assert!(longer <= longest && longer > longest * 49 / 50, "{seconds} s: {longer}, not {longest}");
    }
}

#[test]
fn demands_that_would_be_met_too_late_are_refused_and_the_others_are_met() {
    let mut node = Node::new(5, 1000, 5);
    let mut asked = request(&[4, 2, 1], 20_000);
    asked.demands[1].wait_limit = WaitLimit::None;
    let (granted, refused) = node.reserve(&asked, at(10 * SECOND));
    assert_eq!(granted.iter().map(|slot| slot.permits).sum::<u64>(), 5);
    assert_eq!(refused, [1]);
    asked = request(&[1, 1], 20_000);
    asked.demands[0].wait_limit = WaitLimit::Until(*NOW + Duration::from_millis(500));
    asked.demands[1].wait_limit = WaitLimit::Until(*NOW + Duration::from_secs(500));
    let (granted, refused) = node.reserve(&asked, at(10 * SECOND));
    assert_eq!(slots(&granted), [(11 * SECOND + 20_000, 11 * SECOND + 40_000, 1)]);
    assert_eq!(refused, [0]);
}

#[test]
fn a_demand_for_many_permits_is_not_overtaken() {
    let mut node = Node::new(5, 1000, 5);
    node.reserve(&request(&[1], 20_000), at(10 * SECOND));
    let (granted, _) = node.reserve(&request(&[5, 1], 20_000), at(10 * SECOND));
    assert!(granted[0].permits == 5 && granted[0].from == 11 * SECOND + 20_000, "{granted:?}");
    assert!(granted[1].from > granted[0].until, "{granted:?}");
}

#[test]
fn others_get_the_place_of_a_permit_that_is_returned() {
    let mut node = Node::new(10, 1000, 10);
    let (granted, _) = node.reserve(&request(&[1; 13], 20_000), at(10 * SECOND));
    let last = *granted.last().unwrap();
    assert!(node.reservations.apply_usages(&[Usage { slot: last, until: None }], at(10 * SECOND)));
    let (next, _) = node.reserve(&request(&[1, 1], 20_000), at(10 * SECOND));
    assert_eq!([next[0].from, next[1].from], [last.from, last.from + SECOND / 10]);
}

#[test]
fn the_quota_bounds_permits_for_later_but_not_those_free_now() {
    let mut node = Node::new(100, 1000, 100);
    let mut asked = request(&[1; 150], 20_000);
    asked.quota = 10;
    let (granted, refused) = node.reserve(&asked, at(10 * SECOND));
    assert_eq!(granted.iter().map(|slot| slot.permits).collect::<Vec<_>>(), [&[100][..], &[1; 10]].concat());
    assert!(refused.is_empty());
}

#[test]
fn permits_free_now_or_soon_are_prefetched() {
    let mut node = Node::new(10, 1000, 10);
    let asked = |now, later| Request {
        prefetch_now: now,
        prefetch_later: later,
        horizon: SECOND / 8,
        ..request(&[], 20_000)
    };
    let mut prefetched = |now, later, moment| {
        let (granted, _) = node.reserve(&asked(now, later), at(moment));
        granted.iter().map(|slot| slot.permits).sum::<u64>()
    };
    assert_eq!(prefetched(4, 2, 10 * SECOND), 4);
    assert_eq!(prefetched(9, 2, 10 * SECOND), 6);
    assert_eq!(prefetched(9, 2, 10 * SECOND + SECOND / 2), 0);
    assert_eq!(
        prefetched(9, 2, 10 * SECOND + SECOND * 19 / 20),
        1,
        "the next one comes a tenth of a second later"
    );
}

#[test]
fn a_client_in_a_loop_reserves_what_became_free_since_its_last_turn() {
    let reserved = |seconds, clients, spare| {
        let mut node = Node::new(1000, 1000, 1000);
        node.reserve(&request(&[1000], 20_000), at(10 * SECOND));
        let since = *NOW - Duration::from_secs(seconds);
        let asked = Request { in_loop_since: Some(since), clients, spare, ..request(&[1], 20_000) };
        let (granted, _) = node.reserve(&asked, at(10 * SECOND + SECOND / 2));
        granted.iter().map(|slot| slot.permits).sum::<u64>()
    };
    assert_eq!([0, 15, 25].map(|spare| reserved(0, 1000, spare)), [21, 6, 1]);
    assert_eq!(reserved(60, 1, 0), 126, "an eighth of a window");
}

#[test]
fn clients_in_a_loop_reserve_fewer_permits_the_further_ahead_they_are() {
    let mut node = Node::new(200, 1000, 200);
    let asked = || Request { in_loop_since: Some(*NOW), clients: 50, ..request(&[1], 20_000) };
    let mut reserve =
        || node.reserve(&asked(), at(10 * SECOND)).0.iter().map(|slot| slot.permits).sum::<u64>();
    let reserved: Vec<_> = (0..200).map(|_| reserve()).collect();
    assert!(reserved.is_sorted_by(|before, next| before >= next), "{reserved:?}");
    assert_eq!((reserved[0], reserved[199]), (5, 1));
    assert!(reserved.contains(&3) && reserved.contains(&2), "{reserved:?}");
}

#[test]
fn a_node_is_read_as_it_was_written() {
    for (permits, per_ms, burst) in [(100, 1000, 100), (100, 1000, 7), (3, 86_400_000, 1000)] {
        let mut node = Node::new(permits, per_ms, burst);
        for moment in [10, 10, 11, 13] {
            node.reserve(&request(&[2, 1, 1], 20_000), at(1_700_000_000 * SECOND + moment * SECOND));
            let data = LimiterNode.encode(&node.reservations);
            let read = LimiterNode.decode("/limit", &data).unwrap();
            assert_eq!(LimiterNode.encode(&read), data, "{}", data.escape_ascii());
            assert_eq!(read.free_from(2), node.reservations.free_from(2));
        }
    }
    let mut node = Node::new(100, 1000, 100);
    node.reserve(&request(&[12], 20_000), at(1_700_000_000 * SECOND));
    let text = "zkcoord rate limiter 1: 100 permits per 1000000 us, burst 100\n\
                offered at 0: 100 permits per 1000000 us, burst 100\n\
                changed at 0, written at 0, paced from 0\n\
                at most 100 in 1000000 us: 1700000000020000*12\n";
    assert_eq!(String::from_utf8(LimiterNode.encode(&node.reservations)).unwrap(), text);
    assert_eq!(LimiterNode.decode("/limit", b"").unwrap(), Reservations::default());
}

#[test]
fn foreign_bytes_are_refused() {
    let good = String::from_utf8(LimiterNode.encode(&Node::new(100, 1000, 100).reservations)).unwrap();
    assert!(LimiterNode.decode("/limit", good.as_bytes()).is_ok());
    let line = "at most 100 in 1000000 us:";
    let cases = [
        "0".to_owned(),
        "\u{0}\u{0}".to_owned(),
        good.replace("limiter 1", "limiter 2"),
        good.replace("1: 100 permits", "1: 0 permits"),
        good.replace("per 1000000 us", "per 0 us"),
        good.replace("offered at 0", "offered at -1"),
        good.replace("written at 0", "written at soon"),
        good.replace(line, "at most 99 in 1000000 us:"),
        good.replace(line, &format!("{line} 5000*201")),
        good.replace(line, &format!("{line} 5000*1 +5000*0")),
        good.replace(line, &format!("{line} -5000*1")),
        good.replace(line, &format!("{line} +5000*1")),
        good.replace(line, &format!("{line} 10000*1 -5000*1")),
        good.replace(line, &format!("{line} 5001*1")),
        format!("{good}{good}"),
        good.trim_end().to_owned(),
    ];
    for data in cases {
        let error = LimiterNode.decode("/limit", data.as_bytes()).unwrap_err();
        assert_eq!(error.code(), ErrorCode::BadData, "{data}");
        assert!(error.message().contains("/limit") && error.message().len() < 200, "{error}");
    }
}

/// Clients with clocks of any accuracy reserve permits, use them at any moment of their slots or not at all, and report that now
/// or never.
#[test]
fn no_window_ever_has_too_many_permits() {
    for seed in 0..300 {
        let mut rng = fastrand::Rng::with_seed(seed);
        let permits = rng.u64(1..30);
        let limit = limit(permits, rng.u64(1..2000), rng.u64(1..2 * permits));
        let used = use_permits(&mut rng, &limit);
        assert_limit(&used, limit.max_permits(), limit.length(), seed);
    }
}

fn assert_limit(used: &[i64], max: u64, length: i64, seed: u64) {
    let max = max as usize;
    for group in used.windows(max + 1) {
        let span = group[max] - group[0];
        assert!(span >= length, "seed {seed}: {max} + 1 in {span} instead of {length}");
    }
}

/// Lets clients use permits, and returns the moments of use.
fn use_permits(rng: &mut fastrand::Rng, limit: &Limit) -> Vec<i64> {
    let mut reservations = Reservations::default();
    let (mut moment, mut used, mut usages) = (1_700_000_000 * SECOND, Vec::new(), Vec::new());
    let mut places: Vec<Slot> = Vec::new();
    for _ in 0..200 {
        moment += rng.i64(0..=limit.per / limit.permits as i64 * 3);
        let uncertainty = rng.i64(0..20_000);
        let now =
            LeaderTimeRange { earliest: moment - rng.i64(0..=uncertainty), latest: moment + uncertainty };
        let demands: Vec<_> = (0..rng.usize(0..5)).map(|_| rng.u64(1..=limit.burst)).collect();
        let mut asked = request(&demands, rng.i64(1..50_000));
        asked.offer = offer(*limit);
        asked.claims = places.extract_if(.., |_| rng.bool()).collect();
        asked.prefetch_now = rng.u64(0..5);
        asked.prefetch_later = rng.u64(0..5);
        asked.horizon = limit.length() / 8;
        asked.in_loop_since = rng.bool().then(|| *NOW - Duration::from_millis(rng.u64(0..1000)));
        let reported = usages.extract_if(.., |(known, _): &mut (i64, Usage)| *known <= moment && rng.bool());
        asked.usages = reported.map(|(_, usage)| usage).collect();
        reservations = LimiterNode.decode("/limit", &LimiterNode.encode(&reservations)).unwrap();
        let (RequestOutcome { mut slots, .. }, _) = reservations.apply(&asked, now, *NOW, boot()).unwrap();
        places.extend(slots.extract_if(.., |slot| slot.due().is_some()));
        for slot in slots {
            for _ in 0..slot.permits {
                // A permit cannot be used before it was granted.
                let is_used = rng.u8(0..4) > 0;
                let at = is_used.then_some(rng.i64(slot.from.max(moment)..=slot.until));
                used.extend(at);
                let usage = Usage { slot: Slot { permits: 1, ..slot }, until: at };
                usages.push((at.unwrap_or(slot.until + 1), usage));
            }
        }
    }
    used.sort_unstable();
    used
}

#[test]
fn unused_permits_are_free_again_when_they_are_reported() {
    let mut node = Node::new(5, 1000, 5);
    let (granted, _) = node.reserve(&request(&[2; 2], 20_000), at(10 * SECOND));
    let unused = Usage { slot: Slot { permits: 3, ..granted[0] }, until: None };
    let mut asked = request(&[4], 20_000);
    asked.usages = vec![unused];
    asked.offer = offer(node.limit);
    let now = at(10 * SECOND + 30_000);
    let (reservation, changed) = node.reservations.apply(&asked, now, *NOW, boot()).unwrap();
    assert!(changed);
    assert_eq!(slots(&reservation.slots), [(10 * SECOND + 30_000, 10 * SECOND + 50_000, 4)]);
}

/// A small burst is enforced exactly, provided that the slots have the default length.
#[test]
fn a_small_burst_spreads_the_permits() {
    let mut node = Node::new(100, 1000, 10);
    let (granted, _) = node.reserve(&request(&[1; 35], 2000), at(10 * SECOND));
    let used = granted.iter().flat_map(|slot| (0..slot.permits).map(|_| slot.until));
    let used: Vec<_> = used.collect();
    for (first, last) in used.iter().zip(&used[10..]) {
        assert!(last - first >= 100_000, "{used:?}");
    }
    // Expect the burst, a gap of 100 ms, and then one permit every 10 ms. Allow 2 % more for the length of the slots.
    let ideal = 100_000 + 24 * 10_000;
    assert!(used[34] - used[0] <= ideal * 102 / 100, "{used:?}");
}

#[test]
fn a_queue_is_served_evenly_until_a_window_passes_without_one() {
    let mut node = Node::new(10, 1000, 10);
    let (granted, _) = node.reserve(&request(&[1; 30], 1000), at(10 * SECOND));
    let from: Vec<_> = granted.iter().skip(1).map(|slot| slot.from).collect();
    assert_eq!((granted[0].permits, from.len()), (10, 20));
    assert!(from.windows(2).all(|pair| pair[1] - pair[0] >= SECOND / 10), "{from:?}");
    assert!(from[19] - 10 * SECOND < 3 * SECOND, "{from:?}");
    // After half a second without callers, only the permits that accrued in that time are free, not a whole burst.
    let last = from[19];
    node.reservations.prune(last + SECOND / 2);
    assert_eq!(node.reservations.free_at(last + SECOND / 2 + 10_000), 5);
    node.reservations.prune(last + 2 * SECOND);
    assert_eq!(node.reservations.free_at(last + 2 * SECOND), 10);
}

#[test]
fn permits_of_a_few_milliseconds_share_a_slot_in_a_fast_limiter() {
    let mut node = Node::new(10_000, 1000, 10_000);
    node.reserve(&request(&[10_000], 1000), at(10 * SECOND));
    let (granted, _) = node.reserve(&request(&[1; 1000], 1000), at(10 * SECOND));
    assert!((20..=21).contains(&granted.len()), "{}", granted.len());
}

#[test]
fn a_leader_whose_clock_was_ahead_blocks_nobody() {
    let mut node = Node::new(2, 1000, 2);
    let day = 86_400 * SECOND;
    let ask = |node: &mut Node, permits: u64, now: i64| {
        let asked = Request { offer: offer(node.limit), ..request(&[permits], 20_000) };
        let outcome = node.reservations.apply(&asked, at(now), *NOW, boot()).unwrap();
        node.reservations = LimiterNode.decode("/limit", &LimiterNode.encode(&node.reservations)).unwrap();
        outcome.0.slots[0].from
    };
    let now = 1_700_000_000 * SECOND;
    assert_eq!(ask(&mut node, 2, now + day), now + day);
    let next = ask(&mut node, 1, now);
    assert!(next > now && next <= now + SECOND + 50_000, "{}", next - now);
    // The limiter is not blocked either when the leader's clock falls a day behind, or jumps a day ahead.
    let next = ask(&mut node, 1, now - day);
    assert!(next > now - day && next <= now - day + 2 * SECOND, "{}", next - now + day);
    assert_eq!(ask(&mut node, 2, now + day), now + day);
}
