//! A link: one connection of one session, and the requests that are made over it.
//!
//! zookeeper-client can reconnect by itself, but its way of doing so is of no use here. It queues requests without limit or
//! deadline while it is disconnected, waits exponentially long between attempts, re-sends watches in a way that can keep it
//! from ever reconnecting (over 128 KiB of paths), and reports the loss late or not at all. So a
//! `zookeeper_client::Client` is used for one connection only. At its first sign of trouble the link ends, its task is
//! aborted, and the supervisor makes a new link for the same session (`connect.rs`).

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use arc_swap::ArcSwapOption;
use tokio::sync::{OnceCell, watch};
use tokio::task::{AbortHandle, JoinHandle};
use tokio::time::MissedTickBehavior;
use zookeeper_client as zk;

use super::ephemerals::Ephemerals;
use super::fault::Fault;
use super::fences::Fences;
use super::group_commit::GroupCommit;
use super::group_sender;
use super::hexadecimal;
use super::lease::Lease;
use super::multi_read::MultiRead;
use super::options::ClientOptions;
use super::throttling::Throttling;
use super::tokens::Tokens;
use super::traffic::{CHECKS_PER_TIMEOUT, Checks, Flow, Traffic};
use super::unlistable::FailedListings;
use crate::runtime::{Task, guarded, spawn};

/// The reason why a link can no longer be used.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LinkEnd {
    /// The connection was lost. The session may still live.
    Disconnected,
    /// The server said that the session has ended.
    Expired,
    /// This client ended the session.
    Closed,
}

/// One connection of one session, and the requests that can be made over it.
#[derive(Debug)]
pub(crate) struct Link {
    /// Unique among the links of a process.
    number: u64,
    /// Removed in order to close the session: zookeeper-client closes it when its last handle is dropped.
    pub(super) client: ArcSwapOption<zk::Client>,
    session: zk::SessionInfo,
    pub(super) session_timeout: Duration,
    pub(super) lease: Arc<Lease>,
    pub(super) ephemerals: Arc<Ephemerals>,
    pub(super) acls: Vec<zk::Acl>,
    has_containers: bool,
    pub(super) traffic: Traffic,
    pub(super) throttling: Throttling,
    pub(super) multi_read: MultiRead,
    pub(super) tokens: Tokens,
    pub(super) failed_listings: FailedListings,
    pub(super) group_commit: GroupCommit,
    /// Set once the server has answered a fence; see [`Link::fence`].
    pub(super) fenced: OnceCell<()>,
    pub(super) fences: Fences,
    client_task: AbortHandle,
    pub(super) end: watch::Sender<Option<LinkEnd>>,
}

impl Link {
    /// Makes a link of a connected client and of the task in which that client does its work.
    pub(super) fn start(
        client: zk::Client,
        client_task: JoinHandle<()>,
        lease: Arc<Lease>,
        ephemerals: Arc<Ephemerals>,
        options: &ClientOptions,
    ) -> Arc<Link> {
        static NEXT_NUMBER: AtomicU64 = AtomicU64::new(0);
        // Taken before the link can be closed: the closed link has no client to take it from.
        let states = client.state_watcher();
        let link = Arc::new(Link {
            number: NEXT_NUMBER.fetch_add(1, Ordering::Relaxed),
            session: client.session().clone(),
            session_timeout: client.session_timeout(),
            lease,
            ephemerals,
            acls: options.acl.to_zookeeper(),
            has_containers: !options.creates.is_plain(),
            traffic: Traffic::default(),
            throttling: Throttling::default(),
            multi_read: MultiRead::new(client.session_id().0, options.multi_read_refused.clone()),
            tokens: Tokens::default(),
            failed_listings: options.failed_listings.clone(),
            group_commit: GroupCommit::default(),
            fenced: OnceCell::new(),
            fences: Fences::default(),
            client_task: client_task.abort_handle(),
            end: watch::Sender::new(None),
            client: ArcSwapOption::from_pointee(client),
        });
        link.clone().spawn(Box::pin(link.clone().supervise(client_task, states)));
        link.clone().spawn(Box::pin(group_sender::run(link.clone())));
        link
    }

    /// Spawns a task without which the link is of no use: if it panics, the link ends.
    pub(crate) fn spawn(self: Arc<Link>, task: Task) {
        let on_panic = move || {
            self.cut();
            self.group_commit.close();
        };
        spawn(guarded(task, Box::new(on_panic)));
    }

    pub(crate) fn number(&self) -> u64 {
        self.number
    }

    pub(crate) fn session_id(&self) -> i64 {
        self.session.id().0
    }

    /// Returns the id and the password of the session, with which another link can resume it.
    pub(super) fn session(&self) -> &zk::SessionInfo {
        &self.session
    }

    /// Returns the session timeout that the server granted for this link.
    pub(crate) fn session_timeout(&self) -> Duration {
        self.session_timeout
    }

    pub(super) fn group_commit(&self) -> &GroupCommit {
        &self.group_commit
    }

    /// Returns the ACL of the nodes that this client creates.
    pub(super) fn acls(&self) -> &[zk::Acl] {
        &self.acls
    }

    /// Returns whether the servers have containers, and creates with a Stat; see `create_support.rs`. Otherwise missing parents are
    /// persistent nodes.
    pub(crate) fn has_containers(&self) -> bool {
        self.has_containers
    }

    pub(crate) fn lease(&self) -> &Arc<Lease> {
        &self.lease
    }

    pub(crate) fn has_ended(&self) -> bool {
        self.end.borrow().is_some()
    }

    /// Waits until the link has ended, and returns the reason.
    pub(crate) async fn ended(&self) -> LinkEnd {
        let mut end = self.end.subscribe();
        let end = end.wait_for(Option::is_some).await;
        end.ok().and_then(|end| *end).unwrap_or(LinkEnd::Closed)
    }

    /// Ends the link. Requests under way fail with [`Fault::Unknown`].
    pub(crate) fn cut(&self) {
        self.finish(LinkEnd::Disconnected);
    }

    /// Ends the link because zookeeper-client panicked at an answer of the server, which the request then never gets. Our
    /// transport lets no such answer through; the original one does.
    #[cold]
    pub(super) fn distrust(&self) -> Fault {
        tracing::warn!(
            session = %hexadecimal(self.session_id()),
            "an answer that cannot be decoded; the connection is cut"
        );
        self.cut();
        Fault::Unknown
    }

    /// Closes the session, so that the server deletes its ephemeral nodes. Returns when the close request is sent.
    pub(crate) async fn close(&self) {
        drop(self.client.swap(None));
        self.ended().await;
    }

    /// Publishes the end of the link, then aborts the client's task. Only the first end counts. A watcher must look at the
    /// end before it waits, because zookeeper-client panics in a wait on a client whose task is gone.
    fn finish(&self, end: LinkEnd) {
        let first = self.end.send_if_modified(|current| {
            let first = current.is_none();
            current.get_or_insert(end);
            first
        });
        if first {
            self.client.store(None);
            self.client_task.abort();
        }
    }

    /// Ends the link when the state of its client changes, when the client stops, or when a request stays unanswered.
    async fn supervise(self: Arc<Link>, mut task: JoinHandle<()>, mut states: zk::StateWatcher) {
        let interval = self.lease.shortest_timeout() / CHECKS_PER_TIMEOUT;
        let mut traffic_check = tokio::time::interval(interval.max(Duration::from_millis(1)));
        // A process that was stopped makes no checks in quick succession.
        traffic_check.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut checks = Checks::default();
        let mut probe: Option<JoinHandle<_>> = None;
        let mut ended = self.end.subscribe();
        let end = loop {
            tokio::select! {
                // States flap and coalesce, so any change means that the connection was lost for a while.
                state = states.changed() => break match state {
                    zk::SessionState::Expired => LinkEnd::Expired,
                    zk::SessionState::Closed => LinkEnd::Closed,
                    _ => LinkEnd::Disconnected,
                },
                _ = &mut task => break match states.peek_state() {
                    zk::SessionState::Expired => LinkEnd::Expired,
                    zk::SessionState::Closed => LinkEnd::Closed,
                    _ => LinkEnd::Disconnected,
                },
                _ = ended.wait_for(Option::is_some) => return,
                // A 3.8.0 follower can leave a request unanswered while it still answers pings, probably because of
                // ZOOKEEPER-4537. A new connection helps.
                _ = traffic_check.tick() => match self.check(&mut checks) {
                    Flow::Normal => {}
                    Flow::Unknown if probe.as_ref().is_none_or(JoinHandle::is_finished) => {
                        let link = self.clone();
                        probe = Some(spawn(async move { drop(link.sync("/").await) }));
                    }
                    Flow::Unknown => {}
                    Flow::Stuck => break LinkEnd::Disconnected,
                },
            }
        };
        tracing::debug!(session = %hexadecimal(self.session_id()), ?end, "link ended");
        self.finish(end);
    }

    /// Makes the checks that are due at regular intervals.
    fn check(&self, checks: &mut Checks) -> Flow {
        self.lease.note_run();
        self.traffic.check(checks)
    }

    /// Returns the fault of a request that could no longer be sent.
    pub(super) fn unsent_fault(&self) -> Fault {
        match *self.end.borrow() {
            Some(LinkEnd::Disconnected) => Fault::Unknown,
            // A link without a client and without an end is being closed.
            Some(LinkEnd::Expired | LinkEnd::Closed) | None => Fault::Gone,
        }
    }
}
