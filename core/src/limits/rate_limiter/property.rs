//! The property test for parsing a rate limiter's node and its pool; see `parsers/`.

use std::time::Duration;

use super::shared::{Command, Demand, Limit, LimitChange, LimiterNode, Offer, Request, WaitLimit, describe};
use crate::error::Result;
use crate::ledger::Model;
use crate::ledger::property::{self, NOW};
use crate::util::time::BootInstant;

/// Returns the requests of an old client, of a new one with another limit, of updates, and of a reset.
fn requests() -> [Request; 6] {
    let limit =
        Limit::new(10, Duration::from_secs(1)).and_then(|limit| limit.with_burst(3)).expect("a valid limit");
    let other = Limit::new(2, Duration::from_secs(60)).expect("a valid limit");
    let request = |command, limit, made| Request::new(command, Offer { limit, made });
    let take = |limit, made| {
        let demands = (0..4).map(|serial| Demand {
            serial,
            permits: 2,
            wait_limit: WaitLimit::Endless,
            is_deferrable: serial > 1,
        });
        Request { demands: demands.collect(), quota: 6, ..request(Command::Reserve, limit, made) }
    };
    let update = |permits, per| {
        let change = LimitChange::new(permits, per, None).expect("a valid change");
        request(Command::Update(change), limit, BootInstant::BOOT)
    };
    [
        take(limit, BootInstant::BOOT),
        take(other, BootInstant::now()),
        update(Some(2.5), None),
        update(None, Some(Duration::from_secs(7))),
        update(None, None),
        request(Command::Reset, limit, BootInstant::BOOT),
    ]
}

pub(crate) fn samples() -> Vec<Vec<u8>> {
    let mut state = LimiterNode.absent();
    let apply = |request: Request| {
        LimiterNode.apply(&mut state, &request, NOW).expect("a valid request");
        LimiterNode.encode(&state)
    };
    let first_release = "zkcoord rate limiter 1: 5 permits per 1000000 us, burst 5\n\
                         at most 5 in 1000000 us: 1790000000000000*2 +5000*3\n";
    requests().map(apply).into_iter().chain([first_release.into()]).collect()
}

pub(crate) fn check(data: &[u8]) -> Result<()> {
    let described = describe(data);
    property::check(&LimiterNode, data, &requests())?;
    assert!(described.is_some() || data.is_empty());
    let state = LimiterNode.decode("/a", data)?;
    assert!(state.free_from(2) <= state.all_free_from(2));
    assert!(state.free_at(NOW.latest) <= state.limit().map_or(0, |limit| limit.max_permits()));
    Ok(())
}

/// The property of the pool of tickets.
pub(crate) mod pool {
    use std::time::Duration;

    use super::{NOW, Result};
    use crate::limits::rate_limiter::shared::{
        Command, Demand, Draw, Limit, Offer, Plan, Pool, Request, Reservations, Snapshot, WaitLimit,
    };
    use crate::util::time::{BootInstant, Instant};

    /// Returns the plan of a client that has drawn `ticket` from this pool, beside a node with one permit.
    fn plan(pool: Pool, ticket: i64) -> Result<Plan> {
        let offer = Offer { limit: Limit::new(100, Duration::from_secs(1))?, made: BootInstant::BOOT };
        let demand = Demand { serial: 0, permits: 1, wait_limit: WaitLimit::Endless, is_deferrable: false };
        let request = Request { demands: vec![demand], quota: 1, ..Request::new(Command::Reserve, offer) };
        let mut node = Reservations::default();
        node.apply(&request, NOW, Instant::now(), BootInstant::now())?;
        let draw =
            Draw { tickets: ticket..ticket + 1, time: NOW.earliest, round_trip: Duration::from_millis(2) };
        Snapshot { node, pool, undrawn: ticket + 1 }.plan(&request, Some(&draw), NOW, Instant::now())
    }

    pub(crate) fn samples() -> Vec<Vec<u8>> {
        let Ok(Plan::Refill(_, state)) = plan(Pool::default(), 1) else {
            panic!("an empty pool is refilled")
        };
        vec![state.1.encode(), Pool::default().encode()]
    }

    pub(crate) fn check(data: &[u8]) -> Result<()> {
        let pool = Pool::decode(data)?;
        assert_eq!(Pool::decode(&pool.encode())?, pool);
        [1, 2, 100].into_iter().try_for_each(|ticket| plan(pool.clone(), ticket).map(drop))
    }
}
