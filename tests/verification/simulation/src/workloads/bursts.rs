//! A slow response lets a client bunch the permits of a small burst, but only until it has had enough fast ones.

use futures_util::future::join_all;
use zkcoord_memory_server::ensemble::Millis;
use zkcoord_world::{network, sleep};

use super::limits::Limit;
use super::permits::{Permits, Transfer};
use super::span::{Moment, Span};
use crate::caller::Caller;

pub const LIMIT: Limit = Limit { permits: 20, per: 500, burst: Some(1) };

/// Each response shortens a client's slots by 1/32, so this many take the longest slot below an eighth of the period.
const FAST_RESPONSES: usize = 70;

/// Stages responses with this delay and then fast ones. Returns the grants of a crowd of waiters after that.
pub async fn grants_after_slow_responses(caller: &Caller, delay: Millis) -> Permits {
    let (limiter, host) = (LIMIT.limiter(caller, "/limits/recovered"), caller.host);
    let acquire = async || {
        caller.expect("acquire", limiter.acquire(1)).await;
        Transfer { host, permits: 1, span: Span::since(Moment::now()) }
    };
    // With a burst of 1, a client prefetches nothing, so each call needs a response.
    for (delay, calls) in [(0, 1), (delay, 2), (0, FAST_RESPONSES)] {
        network::delay_responses([delay]);
        for _ in 0..calls {
            acquire().await;
        }
    }
    // While the host is paused, the waiters' permits pile up for as long as their slots last.
    tokio::spawn(async move {
        sleep(LIMIT.per / 5).await;
        host.pause();
        sleep(delay).await;
        host.resume();
    });
    Permits { grants: join_all((0..2 * LIMIT.permits).map(|_| acquire())).await, ..Permits::default() }
}
