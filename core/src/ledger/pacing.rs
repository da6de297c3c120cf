//! The waits and reads between two writes. `batch_window.rs` and `fairness.rs` decide on them.

use std::time::Duration;

use futures_util::future::join;
use tokio::time::{sleep, timeout};

use super::batch_window::WindowEnd;
use super::fairness::{TurnRequest, Yield};
use super::node::{Node, WriterMemory};
use super::{Ledger, Model};
use crate::context::Context;
use crate::path::ZnodePath;
use crate::session::{Entry, Fault, Link, NodeMode, Session, Write};
use crate::util::random;
use crate::util::time::{BootInstant, Instant};

impl<M: Model> Ledger<M> {
    /// Waits briefly for `callers` more requests, so that they share the next write. See `batch_window.rs`.
    pub(super) async fn wait_for_callers(&self, writes: u32, callers: usize, took: Duration) {
        let window = &self.batch_window;
        let Some(length) = window.length(writes, callers, took, random::fraction()) else { return };
        let until = Instant::now() + length;
        let Some(filled) = self.pending.lock().wait_for(callers, until) else { return };
        window.record(match timeout(length, filled).await {
            Ok(_) if Instant::now() < until => WindowEnd::Filled,
            Ok(_) => WindowEnd::Late,
            Err(_) => WindowEnd::TimedOut,
        });
    }

    /// Lets other clients write first if it is their turn: see `fairness.rs`.
    pub(super) async fn yield_to_others(&self, context: &Context, memory: &mut WriterMemory<M>) {
        let Yield { rest, reads, pause } =
            memory.fairness.before_write(M::BACKS_OFF, BootInstant::now(), random::fraction());
        if !rest.is_zero() {
            sleep(rest).await;
        }
        let Ok(session) = context.connected_now() else { return };
        let before = memory.node.as_ref().and_then(Node::version);
        for _ in 0..reads {
            self.read_again(&session, memory).await;
            let now = memory.node.as_ref().and_then(Node::version);
            memory.fairness.note_change(now != before);
        }
        // Recompute the pause, because the reads may have revealed another request for a turn.
        let pause = if M::BACKS_OFF { memory.fairness.pause_before_write(BootInstant::now()) } else { pause };
        self.wait_and_read(&session, memory, pause).await;
    }

    /// Sleeps for `wait` and reads the node. Repeats that for as long as the read shows that another client has asked for a pause.
    async fn wait_and_read(&self, session: &Session, memory: &mut WriterMemory<M>, mut wait: Duration) {
        while !wait.is_zero() {
            sleep(wait).await;
            self.read_again(session, memory).await;
            wait = memory.fairness.pause_before_write(BootInstant::now());
        }
    }

    /// Reads the node if there is a connection.
    async fn read_again(&self, session: &Session, memory: &mut WriterMemory<M>) {
        if let Some(link) = session.linked_now()
            && let Ok(Ok(node)) = self.read_stale_node(&link).await
        {
            memory.cache_node(node);
        }
    }

    /// Prepares the retry of a refused write. If this client has been refused too often, it asks the other clients to pause and
    /// reads the node again (step 7 of `fairness.rs`). Otherwise it backs off, if its model uses back-off (step 6).
    pub(super) async fn prepare_retry(&self, session: &Session, memory: &mut WriterMemory<M>) {
        let version = memory.node.as_ref().and_then(Node::version).filter(|_| self.is_deduped);
        if let Some((version, link)) = version.zip(session.linked_now())
            && let Some(entry) = self.ask_for_turn(&link, version, memory).await
        {
            memory.node = None;
            if let Ok(Ok(node)) = self.decode_node(entry) {
                memory.cache_node(node);
            }
        } else if M::BACKS_OFF {
            let wait = memory.fairness.wait_after_refusal(BootInstant::now(), random::fraction());
            self.wait_and_read(session, memory, wait).await;
        }
    }

    /// Asks for a turn if one is due after a refused write, behind which the node had this `version`. Returns the node as read during
    /// that turn.
    pub(super) async fn ask_for_turn(
        &self,
        link: &Link,
        version: i32,
        memory: &mut WriterMemory<M>,
    ) -> Option<Result<Entry, Fault>> {
        let ask = memory.fairness.turn_request(version, BootInstant::now())?;
        Some(Box::pin(request_turn_and_read(link, &self.path, ask)).await)
    }
}

/// Asks the other clients for a turn, gives them time to notice, and reads the node. Ignores a failure of the request, since the
/// writer retries either way.
async fn request_turn_and_read(link: &Link, node: &ZnodePath, ask: TurnRequest) -> Result<Entry, Fault> {
    let path = node.child("_zkcoord-turn");
    let once = [
        Write::Create { path: &path, data: b"", mode: NodeMode::Persistent },
        Write::Delete { path: &path, version: None },
    ];
    let writes: Vec<_> = (0..ask.pause_exponent).flat_map(|_| once.clone()).collect();
    let read = async {
        sleep(ask.notice).await;
        link.get(node.as_str()).await
    };
    join(link.multi(&writes), read).await.1
}
