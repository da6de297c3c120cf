use std::collections::BTreeMap;

use super::*;
use crate::limits::rate_limiter::shared::Offer;

/// What a client does at its next step.
enum Step {
    Draw,
    Read(Draw),
    Refill(Draw, u64, Box<RequestOutcome>, Box<(Reservations, Pool)>),
}

/// Lets clients take steps in a random order, at changing speeds. Returns the permits that they got.
///
/// A window often has room to hide a permit that is used twice. So this checks that the node counts each permit at its own moment.
fn interleave(seed: u64) -> u64 {
    let mut random = fastrand::Rng::with_seed(seed);
    let limit = Limit::new(random.choice([40, 100, 1000]).unwrap(), Duration::from_secs(1)).unwrap();
    let request = |wait_limit| Request {
        demands: vec![Demand { serial: 0, permits: 1, wait_limit, is_deferrable: false }],
        quota: 1,
        slot_length: 24_000,
        ..Request::new(Command::Reserve, Offer { limit, made: BootInstant::BOOT })
    };
    let at = |time| LeaderTimeRange { earliest: time - 2000, latest: time + 2000 };
    let (mut time, mut node, mut pool) = (1_000_000_000, Reservations::default(), Pool::default());
    node.apply(&request(WaitLimit::None), at(time), Instant::now(), BootInstant::now()).unwrap();
    let (mut undrawn, mut version, mut pace, mut granted) = (1, 0, 100, BTreeMap::<i64, u64>::new());
    let mut clients: Vec<_> = (0..random.usize(2..12)).map(|_| Step::Draw).collect();
    for step in 0..1500 {
        if step % 100 == 0 {
            pace = random.choice([100, 2000, 10_000]).unwrap();
        }
        time += random.i64(0..pace);
        let (index, mut slots) = (random.usize(..clients.len()), Vec::new());
        clients[index] = match std::mem::replace(&mut clients[index], Step::Draw) {
            Step::Draw => {
                undrawn += 1;
                Step::Read(Draw {
                    tickets: undrawn - 1..undrawn,
                    time,
                    round_trip: Duration::from_millis(10),
                })
            }
            Step::Read(draw) => {
                let request = request(if index % 2 == 0 { WaitLimit::Endless } else { WaitLimit::None });
                let snapshot =
                    Snapshot { node: node.clone(), pool: Pool::decode(&pool.encode()).unwrap(), undrawn };
                match snapshot.plan(&request, Some(&draw), at(time), Instant::now()).unwrap() {
                    Plan::Refill(outcome, state) => Step::Refill(draw, version, outcome.into(), state),
                    Plan::Answer(outcome) => {
                        slots = outcome.slots;
                        Step::Draw
                    }
                    Plan::Draw | Plan::Write => Step::Draw,
                }
            }
            Step::Refill(draw, read, ..) if read != version => Step::Read(draw),
            Step::Refill(_, _, outcome, state) => {
                ((node, pool), slots, version) = (*state, outcome.slots, version + 1);
                Step::Draw
            }
        };
        let window = &node.windows[0];
        slots
            .iter()
            .for_each(|slot| *granted.entry(window.round_up(slot.until)).or_default() += slot.permits);
        let counted: BTreeMap<_, _> = window.runs().map(|run| (run.moment, run.permits)).collect();
        for (moment, permits) in granted.range(time - window.length() / 2..) {
            assert!(
                counted.get(moment) >= Some(permits),
                "seed {seed}: {permits} until {moment} in {window:?}"
            );
        }
    }
    granted.values().sum()
}

#[test]
fn the_node_counts_every_permit_that_a_ticket_has_got() {
    let granted: u64 = (0..30).map(interleave).sum();
    assert!(granted > 5000, "{granted}");
}
