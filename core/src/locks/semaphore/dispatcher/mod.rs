//! The task that runs steps 2 to 6 of [acquiring permits](super::attempt) for all calls of one session at one semaphore. They
//! share each count, each transaction and all watches, so a thousand calls cost little more than their nodes.
//!
//! | file | step |
//! | --- | --- |
//! | `counting.rs` | 2: reading the gate, the total and the leases |
//! | `plan.rs` | 3 and 5: which calls get permits, wait, or give up |
//! | `transaction.rs` | 4 and 6: creating the permits |
//! | `watches.rs` | 5: waiting for a change |

mod counting;
mod plan;
mod transaction;
mod watches;

use std::collections::{BTreeMap, BTreeSet};
use std::future::poll_fn;
use std::sync::{Arc, Weak};
use std::task::{self, Poll};

use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::sync::oneshot;
use tokio::task::unconstrained;

use super::count::{Layout, StoredTotal};
use super::request::{Predecessor, Request, Standing, Verdict};
use super::tries::Tries;
use crate::context::Context;
use crate::locks::queue::node_name::ContenderName;
use crate::path::name_of;
use crate::session::{Session, Waiting};
use counting::{Count, LONG_QUEUE, Reads};
use watches::Watches;

/// What a call tells the dispatcher.
pub(super) enum Message {
    /// The create of its node has been sent, so a count that starts now will include it.
    Sent {
        needs_position: bool,
    },
    Arrived(Arrival),
    /// The call with this node has given up.
    Left(Arc<str>),
}

/// A call whose node is at the gate.
pub(super) struct Arrival {
    pub(super) node: Arc<str>,
    /// The `czxid` of the node.
    pub(super) token: u64,
    pub(super) request: Arc<Request>,
    pub(super) reply: oneshot::Sender<Verdict>,
    /// `true` if the semaphore's directory was created with the node.
    pub(super) is_new_semaphore: bool,
}

/// A node at the gate. Keys sort in the order of the queue.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Key {
    sequence: i32,
    name: Arc<str>,
}

impl Key {
    /// Returns the total that the node's name states.
    fn total(&self) -> Option<usize> {
        Some(ContenderName::parse(&self.name)?.permits_of_total()?.1)
    }

    fn of(node: &str) -> Key {
        let name = name_of(node);
        Key { sequence: ContenderName::parse(name).map_or(i32::MAX, |it| it.sequence), name: name.into() }
    }
}

struct Waiter {
    call: Arrival,
    /// `true` if the last listing of the gate has its node. Only then does the count apply to it.
    is_listed: bool,
    /// `true` once its node shows that it waits for more permits than are free.
    is_marked: bool,
}

pub(super) struct Dispatcher {
    /// Weak, so that a transaction with an unknown outcome does not keep a dropped client open.
    context: Weak<Context>,
    session: Arc<Session>,
    layout: Arc<Layout>,
    tries: Arc<Tries>,
    inbox: UnboundedReceiver<Message>,
    /// `true` once no call is left that could send a message.
    has_ended: bool,
    waiters: BTreeMap<Key, Waiter>,
    /// The waiters of which it is not known yet whether they will wait.
    undecided: BTreeSet<Key>,
    count: Option<Count>,
    /// What must be read before the dispatcher may wait.
    due: Reads,
    /// `true` if a call had to wait at the last count.
    is_blocked: bool,
    watches: Watches,
    /// The data of the semaphore's directory, once it has been read.
    stored: Option<StoredTotal>,
    /// `true` after a refused transaction, to find out which of its calls the refusal is about.
    serves_one: bool,
}

impl Dispatcher {
    /// Spawns a dispatcher, and returns its inbox. It runs until that is dropped, or the session is gone.
    pub(super) fn start(
        context: &Arc<Context>,
        session: Arc<Session>,
        layout: Arc<Layout>,
        tries: Arc<Tries>,
    ) -> UnboundedSender<Message> {
        let (sender, inbox) = unbounded_channel();
        let dispatcher = Dispatcher {
            context: Arc::downgrade(context),
            session,
            layout,
            tries,
            inbox,
            has_ended: false,
            waiters: BTreeMap::new(),
            undecided: BTreeSet::new(),
            count: None,
            due: Reads::Nothing,
            is_blocked: false,
            watches: Watches::default(),
            stored: None,
            serves_one: false,
        };
        context.spawn(dispatcher.run());
        sender
    }

    async fn run(mut self) {
        let session = self.session.clone();
        let mut waiting = None;
        while let Ok(link) = session.caught_up_link().await {
            unconstrained(poll_fn(|cx| Poll::Ready(self.handle_events(cx)))).await;
            if self.has_ended {
                return;
            }
            let plan = self.plan();
            if !plan.served.is_empty() {
                match session.is_confirmed() {
                    true => Box::pin(self.take(&link, plan.served)).await,
                    false => Box::pin(self.confirm()).await,
                }
                continue;
            }
            let is_near = self.watch(&link, &plan);
            // Keep the lease renewed near the head of the queue, so that a grant need not wait for a heartbeat.
            waiting.take_if(|(_, was_near)| !self.is_blocked || *was_near != is_near);
            if self.is_blocked {
                let (waiting, _) = waiting.get_or_insert_with(|| (Waiting::new(&session), is_near));
                is_near.then(|| waiting.set_next_in_line());
            }
            if self.due > Reads::Nothing {
                Box::pin(self.count(&link)).await;
                // Let the calls that this count includes arrive first, so that they share a transaction.
                if self.count.as_ref().is_some_and(|count| count.others.len() > 1) {
                    tokio::task::yield_now().await;
                }
                continue;
            }
            tokio::select! {
                biased;
                () = poll_fn(|cx| if self.handle_events(cx) { Poll::Ready(()) } else { Poll::Pending }) => {}
                () = session.too_slow(), if is_near => self.end_all(|| Verdict::StepAside),
                () = session.gone() => return,
            }
        }
    }

    /// Renews the lease, because permits must not be granted without one.
    async fn confirm(&mut self) {
        let session = self.session.clone();
        tokio::select! {
            biased;
            _confirmed_or_gone = session.confirm() => {}
            () = session.too_slow() => self.end_all(|| Verdict::StepAside),
        }
    }

    /// Handles the messages and watch events that have arrived. Returns whether there were any.
    fn handle_events(&mut self, cx: &mut task::Context<'_>) -> bool {
        let mut has_news = self.handle_watches(cx);
        while !self.has_ended
            && let Poll::Ready(message) = self.inbox.poll_recv(cx)
        {
            has_news = true;
            match message {
                // Behind a call that waits, a new one must wait too, and needs no count.
                Some(Message::Sent { needs_position }) => {
                    if !self.is_blocked || needs_position && self.waiters.len() <= LONG_QUEUE {
                        self.due = self.due.max(Reads::Gate);
                    }
                }
                Some(Message::Arrived(call)) => self.add(call),
                Some(Message::Left(node)) => drop(self.remove(&Key::of(&node))),
                None => self.has_ended = true,
            }
        }
        has_news
    }

    fn add(&mut self, call: Arrival) {
        let key = Key::of(&call.node);
        if call.is_new_semaphore && self.count.is_none() && self.waiters.is_empty() {
            self.count = Some(Count::of_new_semaphore(key.clone()));
        }
        let is_listed = self.count.as_mut().is_some_and(|count| count.adopt(&key));
        match self.estimate(&key, &call.request).filter(|_| !is_listed) {
            Some(standing) => call.request.note_wait(standing.clone(), standing.ahead),
            None => drop(self.undecided.insert(key.clone())),
        }
        self.waiters.insert(key, Waiter { call, is_listed, is_marked: false });
    }

    /// Estimates the standing of a new call from that of this client's last waiter, if the call needs no exact one. If each call
    /// listed a long queue, the bytes would grow with the square of its length.
    fn estimate(&self, key: &Key, request: &Request) -> Option<Standing> {
        let (last, waiter) = self.waiters.range(..key).next_back().filter(|_| self.is_blocked)?;
        let Standing { held, ahead, .. } = waiter.call.request.standing()?;
        let ahead = ahead + key.sequence.abs_diff(last.sequence) as usize;
        let predecessor = Some(Predecessor::Own(waiter.call.request.identity.clone()));
        let is_enough = request.accepts(ahead) && (request.options.is_none() || ahead > LONG_QUEUE);
        is_enough.then_some(Standing { held, ahead, predecessor })
    }

    /// Forgets a waiter. The calls behind it may use its permits at once, because nobody else can grant them to it.
    fn remove(&mut self, key: &Key) -> Option<Arrival> {
        self.undecided.remove(key);
        self.waiters.remove(key).map(|waiter| waiter.call)
    }

    /// Tells a waiter its verdict. If the call has given up, a guard in the verdict is dropped, and so released.
    fn end(&mut self, key: &Key, verdict: Verdict) {
        drop(self.remove(key).map(|call| call.reply.send(verdict)));
    }

    fn end_all(&mut self, verdict: impl Fn() -> Verdict) {
        self.undecided.clear();
        for waiter in std::mem::take(&mut self.waiters).into_values() {
            drop(waiter.call.reply.send(verdict()));
        }
    }
}
