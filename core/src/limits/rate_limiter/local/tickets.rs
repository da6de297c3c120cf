//! Serves many clients that each ask for a permit or two at a time.
//!
//! Of the clients that write a limiter's node, one succeeds in a round trip. An unconditional write always succeeds, so a crowd takes
//! its permits by such writes, from slots that one of them has booked for all:
//!
//! 1. A client that finds the node crowded (`scheduler/routing.rs`) creates two ephemeral children with the node's ACL: the *pool*,
//!    and then the *tickets*. It deletes them when draws become rare.
//! 2. A client *draws* by writing the tickets. Their new version is its ticket. In the same round trip it reads the node, and then
//!    the pool, which maps tickets to slots (`shared/pool.rs`). A pool that is younger than the ticket belongs to other tickets.
//! 3. If its ticket has an open slot, the client owns that slot as if it had booked it. If the pool begins after its ticket, it draws again.
//! 4. Otherwise it *refills* the pool. It frees the closed slots, and books its own permits and those of the next tickets. One
//!    transaction writes the node and the pool, each on the condition of its version. If that is refused, it goes back to step 3.
//! 5. A ticket cannot be given back. So a caller that may be too impatient for the queue reads before it draws.
//!
//! The node keeps its format and counts every slot, so clients that know nothing of tickets can share it.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join;
use tokio::sync::oneshot;

use crate::context::Context;
use crate::ledger::{Ledger, Model, conditional_writes};
use crate::limits::rate_limiter::shared::{Draw, LimiterNode, Plan, Pool, Request, RequestOutcome, Snapshot};
use crate::path::ZnodePath;
use crate::session::{Entry, Fault, Link, Refusal, Session, Write, Written};
use crate::util::time::{BootInstant, Instant};

/// The round trips after which a request gives up on tickets. Refills do not back off, so they must not go on for long.
const MAX_ROUND_TRIPS: usize = 10;

/// The interval at which the creator of the children looks whether they are still needed.
const IDLE_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The children are deleted if there is less than one draw in this many round trips. Conditional writes then rarely collide.
const IDLE_ROUND_TRIPS: u32 = 10;

/// The children are replaced after this many draws, long before a version overflows.
const MAX_DRAWS: i32 = 1 << 30;

/// The reason why a request was not served. It has reserved nothing that the client could use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Detour {
    /// The write was withdrawn, because the node is crowded.
    Crowded,
    /// The children are gone, or the connection is.
    NoTickets,
    /// Tickets do not work for this client at present.
    Unsuited,
}

impl From<Fault> for Detour {
    fn from(fault: Fault) -> Detour {
        match fault {
            Fault::Refused(Refusal::NoNode) | Fault::Unknown | Fault::Gone => Detour::NoTickets,
            // The ordinary write reports the error, if it is refused too.
            Fault::Refused(_) => Detour::Unsuited,
        }
    }
}

#[derive(Clone, Debug)]
struct Paths {
    node: String,
    pool: String,
    tickets: String,
}

/// One request that is served by tickets.
pub(super) struct Drawing<'a> {
    pub(super) context: &'a Context,
    pub(super) ledger: &'a Ledger<LimiterNode>,
    pub(super) path: &'a ZnodePath,
    pub(super) request: Request,
}

impl Drawing<'_> {
    /// Returns the outcome, and the last ticket that was drawn. `creates` tells whether to create the children if they are missing.
    pub(super) async fn run(
        self,
        creates: bool,
        reads_first: bool,
    ) -> Result<(RequestOutcome, Option<i64>), Detour> {
        // An idle ledger must write first, or nobody might delete the node when it expires.
        let session =
            self.context.connected_now().ok().filter(|_| !self.ledger.is_idle()).ok_or(Detour::NoTickets)?;
        // Stay on one link. Another one may have another leader, whose times cannot be compared with that of a draw.
        let link = session.linked_now().ok_or(Detour::NoTickets)?;
        let [pool, tickets] = ["_zkcoord-pool", "_zkcoord-tickets"].map(|name| self.path.child(name));
        let paths = Paths { node: self.path.as_str().to_owned(), pool, tickets };
        if creates && link.next_number(&paths.tickets).await?.is_none() {
            let (creating, created) = oneshot::channel();
            self.context.spawn(own_children(session.clone(), paths.clone(), creating));
            let _ended = created.await;
        }
        let (mut draw, mut refill) = (None, None);
        for round in 0..MAX_ROUND_TRIPS {
            let decided = Instant::now();
            let read = read(&link, &paths);
            let [node, pool, tickets] = match refill.take() {
                Some((outcome, state, versions)) => {
                    match join(write(&link, &paths, state, versions), read).await {
                        (Ok(()), read) => {
                            let _pause = read.map(|[node, ..]| self.ledger.note_read(&node, true));
                            let ticket = draw.map(|(draw, _): (Draw, _)| draw.tickets.end);
                            return Ok((RequestOutcome { decided, ..outcome }, ticket));
                        }
                        (Err(Fault::Refused(Refusal::BadVersion)), read) => read?,
                        (Err(fault), _) => return Err(fault.into()),
                    }
                }
                None if reads_first && round == 0 => {
                    let (synced, read) = join(link.send_quorum_sync().await.answer(), read).await;
                    synced.and(read)?
                }
                None => match join(self.draw(&link, &paths), read).await {
                    // Another client has created the pool, and is about to create the tickets.
                    (Err(Detour::NoTickets), _) if creates && round < 2 => continue,
                    (drawn, read) => {
                        draw = Some(drawn?);
                        read?
                    }
                },
            };
            if draw.as_ref().is_some_and(|(_, czxid)| pool.czxid > *czxid) {
                return Err(Detour::NoTickets);
            }
            let now = self.context.clock().now_over(link.number()).ok_or(Detour::NoTickets)?;
            let pause = self.ledger.note_read(&node, false);
            let plan = Pool::decode(&pool.data).and_then(|pool| {
                let node = LimiterNode.decode(&paths.node, &node.data)?;
                let snapshot = Snapshot { node, pool, undrawn: i64::from(tickets.version) + 1 };
                snapshot.plan(&self.request, draw.as_ref().map(|(draw, _)| draw), now, decided)
            });
            match plan {
                Ok(Plan::Answer(outcome)) => return Ok((outcome, draw.map(|(draw, _)| draw.tickets.end))),
                Ok(Plan::Draw) => {}
                // A distant client has asked for a turn to write the node.
                Ok(Plan::Refill(..)) if !pause.is_zero() => tokio::time::sleep(pause).await,
                Ok(Plan::Refill(outcome, state)) => {
                    let data = [LimiterNode.encode(&state.0), state.1.encode()];
                    refill = Some((outcome, data, [node.version, pool.version]));
                }
                Ok(Plan::Write) | Err(_) => break,
            }
        }
        Err(Detour::Unsuited)
    }

    /// Draws a ticket for each demand (step 2). Also returns the transaction that created the tickets.
    async fn draw(&self, link: &Link, paths: &Paths) -> Result<(Draw, i64), Detour> {
        let writes =
            vec![Write::Set { path: &paths.tickets, data: b"", version: None }; self.request.demands.len()];
        let sent = BootInstant::now();
        let written = link.multi(&writes).await.map_err(|failure| failure.fault)?;
        self.context.clock().note(link, &written, sent);
        let Some(&Written::Set { version: first @ 1..MAX_DRAWS, czxid, mtime, .. }) = written.first() else {
            return Err(Detour::Unsuited);
        };
        let tickets = i64::from(first)..i64::from(first) + writes.len() as i64;
        Ok((
            Draw { tickets, time: mtime.saturating_mul(1000), round_trip: sent.until(BootInstant::now()) },
            czxid,
        ))
    }
}

/// Reads the node, the pool and the tickets. The node comes first: every refill changes it, so its version also guards against a pool
/// that was replaced after this read, and has reached the same version.
async fn read(link: &Link, paths: &Paths) -> Result<[Entry; 3], Fault> {
    let entries = link.get_all(&[&paths.node, &paths.pool, &paths.tickets]).await?;
    entries.into_iter().collect::<Result<Vec<_>, _>>()?.try_into().map_err(|_| Fault::Unknown)
}

/// Writes the node and the pool, if they are still at these versions (step 4).
async fn write(
    link: &Link,
    paths: &Paths,
    [node, pool]: [Vec<u8>; 2],
    versions: [i32; 2],
) -> Result<(), Fault> {
    let writes = conditional_writes(&paths.node, &node, versions[0]).zip(conditional_writes(
        &paths.pool,
        &pool,
        versions[1],
    ));
    let (node, pool) = writes.ok_or_else(|| Fault::Refused(Refusal::Other("a version is -1".into())))?;
    link.multi(&[node, pool].concat()).await.map(drop).map_err(|failure| failure.fault)
}

/// Creates the children unless another client does, drops `creating`, and deletes them once they are idle (step 1).
async fn own_children(session: Arc<Session>, paths: Paths, creating: oneshot::Sender<()>) {
    let Some(link) = session.linked_now() else { return };
    let Ok(acl) = link.acl(&paths.node).await else { return };
    let sent = Instant::now();
    let created = match link.create_ephemeral_with(&paths.pool, &acl.entries).await {
        Ok(()) => link.create_ephemeral_with(&paths.tickets, &acl.entries).await,
        Err(Fault::Refused(_) | Fault::Gone) => return,
        lost => lost,
    };
    let round_trip = sent.elapsed() / 2;
    drop((creating, link));
    let mut before = 0;
    while created.is_ok() {
        tokio::time::sleep(IDLE_CHECK_INTERVAL).await;
        let Some(link) = session.linked_now() else { break };
        let Ok(Entry { version: drawn @ 0..MAX_DRAWS, .. }) = link.get(&paths.tickets).await else { break };
        let draws = drawn.abs_diff(std::mem::replace(&mut before, drawn));
        if (round_trip * IDLE_ROUND_TRIPS).saturating_mul(draws) < IDLE_CHECK_INTERVAL {
            break;
        }
    }
    session.delete_own(&paths.tickets).await;
    session.delete_own(&paths.pool).await;
}
