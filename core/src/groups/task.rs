//! Maintains the ephemeral node of one group membership.
//!
//! The node's name has no uuid, so only its owning session shows whose it is. Two memberships of one client could not tell their
//! nodes apart, so they take [turns](super::own_node::NameLock) for a name.
//!
//! 1. Wait until no other membership of this client is using the name.
//! 2. Create the node, then read and watch it in the same round trip. Over a later connection of the session, send a quorum sync
//!    first, and create the node only if it is missing. So a create whose response was lost needs no other care.
//! 3. If another session owns the node, wait until the watch fires, and go to 2.
//! 4. If the data is not what the caller wants, write it, on condition of the version that was read.
//! 5. Wait until the caller wants other data, and go to 4; or until the watch fires or the connection ends, and go to 2. So the member
//!    joins again after an expiry or a delete, and undoes what others, or a paused server, have written.
//! 6. When the caller leaves or gives up, read the node, and delete it if this session owns it. If an earlier session of this
//!    client may still own the node, wait until it no longer does. That session can be alive although it was reported as expired,
//!    because a deposed leader reports that for any session that it does not know. Then let the client's next membership use the
//!    name.
//! 7. A paused server may still apply a create whose response was lost (`session/orphans/late_creates.rs`). If there was one, watch for the node
//!    for as long as that can happen, and repeat step 6 whenever it exists.
//! 8. If the server is too slow to keep a lease, delete the node, and go to 2 once it has recovered (`session/slow_server.rs`).

use std::convert::Infallible;
use std::sync::Arc;

use futures_util::future::join;
use tokio::sync::{Mutex, OwnedMutexGuard};
use tokio::time::{sleep, timeout};

use super::own_node::OwnNode;
use crate::context::Context;
use crate::error::{Error, ErrorCode, Result};
use crate::op::Retry;
use crate::path::ZnodePath;
use crate::runtime::{restarted, spawn};
use crate::session::parents::{ParentsError, make_directory};
use crate::session::{
    Entry, Fault, Link, MAX_CREATE_DELAY, NodeMode, Refusal, Session, Supervisor, Watch, WatchEvent, Write,
};

impl OwnNode {
    /// Starts the task that keeps the node at `path`, until [`leave`](OwnNode::leave) is called.
    pub(super) fn start(
        context: Arc<Context>,
        directory: ZnodePath,
        path: ZnodePath,
        data: Arc<[u8]>,
    ) -> Arc<OwnNode> {
        let node = Arc::new(OwnNode::new(&context, directory, path, data.clone()));
        let task = Arc::new(Mutex::new(Task {
            node: node.clone(),
            supervisor: context.supervisor().clone(),
            context: Some(context),
            turn: None,
            session: None,
            earlier_sessions: Vec::new(),
            unanswered: None,
            czxid: None,
            update: 0,
            stored: data.clone(),
            data,
        }));
        spawn(restarted(move || {
            let task = task.clone();
            async move { task.lock().await.run().await }
        }));
        node
    }

    /// Deletes the node if `session` owns it (step 6). Returns the number of the link on which the server answered, or `None` if
    /// the session has ended.
    async fn delete(&self, session: &Session) -> Result<Option<u64>> {
        let path = self.path.as_str();
        loop {
            let Ok(link) = session.caught_up_link().await else { return Ok(None) };
            let deleted = match link.get(path).await {
                Ok(entry) if entry.owner == session.id() => {
                    let delete = [Write::Delete { path, version: Some(entry.version) }];
                    link.multi(&delete).await.map(drop).map_err(|fault| fault.fault)
                }
                read => read.map(drop),
            };
            match deleted {
                Ok(()) | Err(Fault::Refused(Refusal::NoNode)) => {
                    session.ephemerals().note_gone(path);
                    return Ok(Some(link.number()));
                }
                Err(Fault::Refused(Refusal::BadVersion)) => {}
                Err(Fault::Unknown) => session.wait_reconnect(&link).await,
                Err(Fault::Gone) => return Ok(None),
                Err(fault) => return Err(fault.into_error(&self.action("leaving"))),
            }
        }
    }

    /// Waits until none of these sessions owns the node (step 6), or until the client is closed.
    ///
    /// Deleting the node would be unsafe: the old session may expire at any moment, and the delete could then hit a new member
    /// with the same name.
    async fn wait_until_not_owned(&self, supervisor: &Supervisor, sessions: &[i64]) {
        while let Ok(session) = supervisor.session().await {
            let Ok(link) = session.caught_up_link().await else { continue };
            let turn = session.watch_permit().await;
            let read = link.watch_entry(self.path.as_str()).await;
            drop(turn);
            match read {
                Ok((entry, mut watch)) if sessions.contains(&entry.owner) => {
                    watch.wait().await;
                }
                Err(Fault::Unknown) => session.wait_reconnect(&link).await,
                Err(Fault::Gone) => {}
                _ => return,
            }
        }
    }

    /// Deletes the node whenever a late create makes it appear, until the session ends or a server refuses (step 7).
    async fn delete_late_creates(&self, session: &Session) {
        while let Ok(link) = session.link().await {
            match link.watch_existence(self.path.as_str()).await {
                Ok((exists, mut watch)) => {
                    if exists {
                        let _turn = self.name.turn.lock().await;
                        let _refused = self.delete(session).await;
                    }
                    watch.wait().await;
                }
                Err(Fault::Unknown) => session.wait_reconnect(&link).await,
                Err(_) => return,
            }
        }
    }
}

/// The state of the task. It outlives a panic, after which the task goes on with step 2 or 6.
struct Task {
    node: Arc<OwnNode>,
    supervisor: Arc<Supervisor>,
    /// Keeps the client open, until step 6.
    context: Option<Arc<Context>>,
    turn: Option<OwnedMutexGuard<()>>,
    /// The session that may own the node.
    session: Option<Arc<Session>>,
    /// The ids of earlier sessions that may still own the node. This client considers them ended, but the servers may not.
    earlier_sessions: Vec<i64>,
    /// The number of the first link of `session` on which a create went unanswered. Such a create may still be applied (step 7).
    unanswered: Option<u64>,
    /// The transaction that created the member's last node.
    czxid: Option<i64>,
    /// The number of the latest update that the task has picked up from `wanted`. `data` is what the node should contain.
    update: u64,
    data: Arc<[u8]>,
    /// The data that was last stored in the node. `data` falls back to it if an update is refused.
    stored: Arc<[u8]>,
}

/// Why the task has stopped maintaining the node on the current link.
enum Stop {
    Fault(Fault),
    Refused(Error),
}

impl From<Fault> for Stop {
    fn from(fault: Fault) -> Stop {
        Stop::Fault(fault)
    }
}

impl Task {
    async fn run(&mut self) {
        let node = self.node.clone();
        let mut end = Ok(());
        if let Some(context) = self.context.clone() {
            let mut wanted = node.wanted.subscribe();
            tokio::select! {
                biased;
                _ = wanted.wait_for(|wanted| wanted.leaves) => {}
                Err(error) = self.stay_joined(&context) => end = Err(error),
            }
        }
        self.context = None;
        self.note_not_joined(None);
        let deleted = match &self.session {
            Some(session) => node.delete(session).await,
            None => Ok(None),
        };
        if let (Err(error), Some(_)) = (&deleted, self.czxid) {
            tracing::warn!(%error, "the member is listed until its session ends");
        }
        if let (Ok(None), Some(session)) = (&deleted, &self.session) {
            self.earlier_sessions.push(session.id());
        }
        if !self.earlier_sessions.is_empty() {
            node.wait_until_not_owned(&self.supervisor, &self.earlier_sessions).await;
        }
        // An unanswered create can still be applied only if it was sent on an earlier link than the delete above, because a
        // server handles the requests of one link in order.
        let may_come_late =
            matches!((self.unanswered, &deleted), (Some(sent), Ok(Some(told))) if sent != *told);
        self.turn = None;
        node.status.send_modify(|status| status.end = Some(end.and(deleted.map(drop))));
        if let Some(session) = self.session.take().filter(|_| may_come_late) {
            let _over = timeout(MAX_CREATE_DELAY, node.delete_late_creates(&session)).await;
        }
    }

    /// Keeps the member in the group (steps 1 to 5). Fails if the client is closed, or if the first join is refused.
    async fn stay_joined(&mut self, context: &Context) -> Result<Infallible> {
        if self.turn.is_none() {
            self.turn = Some(self.node.name.turn.clone().lock_owned().await);
            *self.node.name.holder.lock() = Arc::downgrade(&self.node);
        }
        loop {
            let session = context.session(Retry::UntilDone).await?;
            let Ok(link) = session.caught_up_link().await else { continue };
            let last = self.session.replace(session.clone()).map(|last| last.id());
            let is_new = last != Some(session.id());
            if is_new {
                self.earlier_sessions.extend(last);
                self.unanswered = None;
            }
            let stop = tokio::select! {
                biased;
                Err(stop) = self.stay_joined_on_link(&session, &link, is_new) => Some(stop),
                () = session.too_slow() => None,
            };
            self.note_not_joined(None);
            let Some(stop) = stop else {
                let _refused = self.node.delete(&session).await;
                let _confirmed_or_gone = session.confirm().await;
                continue;
            };
            let error = match stop {
                Stop::Fault(Fault::Gone) => continue,
                Stop::Fault(Fault::Unknown) => {
                    session.wait_reconnect(&link).await;
                    continue;
                }
                Stop::Fault(fault) => fault.into_error(&self.node.action("joining")),
                Stop::Refused(error) => error,
            };
            if self.czxid.is_none() {
                return Err(error);
            }
            tracing::warn!(%error, "a member cannot join again; it keeps trying");
            self.note_refused(error);
            tokio::select! {
                () = sleep(session.timeout() / 2) => {}
                _ = link.ended() => {}
            }
        }
    }

    /// Keeps the member in the group for as long as one link lasts (steps 2 to 5).
    async fn stay_joined_on_link(
        &mut self,
        session: &Session,
        link: &Link,
        mut is_missing: bool,
    ) -> Result<Infallible, Stop> {
        let node = self.node.clone();
        loop {
            let Some((entry, mut watch)) = self.read(session, link, is_missing).await? else {
                session.ephemerals().note_gone(node.path.as_str());
                self.note_not_joined(None);
                is_missing = true;
                continue;
            };
            let event = if entry.owner == session.id() {
                session.ephemerals().note_found(&node.directory, node.name(), &[node.name().to_owned()]);
                self.sync_data(link, &entry, &mut watch).await?
            } else {
                session.ephemerals().note_gone(node.path.as_str());
                if entry.owner == 0 {
                    let message = format!("{}: a persistent node has that name", node.action("joining"));
                    return Err(Stop::Refused(Error::new(ErrorCode::BadData, message)));
                }
                self.note_not_joined(Some(entry.owner));
                watch.wait().await
            };
            is_missing = match event {
                WatchEvent::Changed => false,
                WatchEvent::Deleted => true,
                WatchEvent::LinkEnded => return Err(Fault::Unknown.into()),
            };
            if is_missing {
                self.note_not_joined(None);
            }
        }
    }

    /// Reads and watches the node, after creating it if `create` is set (step 2). Returns `None` if the node is missing.
    async fn read(
        &mut self,
        session: &Session,
        link: &Link,
        create: bool,
    ) -> Result<Option<(Entry, Watch)>, Stop> {
        let node = self.node.clone();
        let path = node.path.as_str();
        // Hold the watch permit during the create too, to bound the number of creates in flight. The session's `Ephemerals`
        // budget undercounts pending creates whose names differ only in a trailing number.
        let turn = session.watch_permit().await;
        let (created, read) = if create {
            self.take_update();
            self.unanswered.get_or_insert(link.number());
            let creating = link.create(path, &self.data, NodeMode::Ephemeral);
            let (created, read) = join(creating, link.watch_entry(path)).await;
            if !matches!(created, Err(Fault::Unknown)) {
                self.unanswered.take_if(|sent| *sent == link.number());
            }
            (created.map(drop), read)
        } else {
            (Ok(()), link.watch_entry(path).await)
        };
        drop(turn);
        match created {
            Ok(()) | Err(Fault::Refused(Refusal::NodeExists)) => {}
            Err(Fault::Refused(Refusal::NoNode)) => match make_directory(link, &node.directory).await {
                Ok(()) => {}
                Err(ParentsError::Fault(fault)) => return Err(fault.into()),
                Err(ParentsError::Refused(error)) => return Err(Stop::Refused(error)),
            },
            Err(fault) => return Err(fault.into()),
        }
        match read {
            Err(Fault::Refused(Refusal::NoNode)) => Ok(None),
            read => Ok(Some(read?)),
        }
    }

    /// Keeps the data of the member's node equal to the data that the user wants, until the node's watch fires (steps 4 and 5).
    async fn sync_data(
        &mut self,
        link: &Link,
        entry: &Entry,
        watch: &mut Watch,
    ) -> Result<WatchEvent, Fault> {
        let node = self.node.clone();
        let mut wanted = node.wanted.subscribe();
        loop {
            self.take_update();
            if entry.data != *self.data {
                let set =
                    [Write::Set { path: node.path.as_str(), data: &self.data, version: Some(entry.version) }];
                let written = link.multi(&set).await.map_err(|fault| fault.fault);
                match written {
                    Ok(_) => self.note_stored(entry),
                    Err(Fault::Refused(Refusal::BadVersion | Refusal::NoNode)) => {}
                    Err(Fault::Refused(refusal)) => {
                        self.stored = entry.data.as_slice().into();
                        self.note_refused(refusal.into_error(&node.action("updating the data in")));
                        continue;
                    }
                    Err(fault) => return Err(fault),
                }
                return Ok(watch.wait().await);
            }
            self.note_stored(entry);
            tokio::select! {
                biased;
                event = watch.wait() => return Ok(event),
                _ = wanted.changed() => {}
            }
        }
    }

    fn take_update(&mut self) {
        let wanted = self.node.wanted.borrow();
        if wanted.update > self.update {
            (self.update, self.data) = (wanted.update, wanted.data.clone());
        }
    }

    /// Notes that the node of `entry` is this member's, and has the wanted data.
    fn note_stored(&mut self, entry: &Entry) {
        let last = self.czxid.replace(entry.czxid);
        let is_new = last != Some(entry.czxid);
        if is_new && last.is_some() {
            tracing::warn!(
                node = self.node.path.as_str(),
                "a member was out of its group, and has joined again"
            );
        }
        self.earlier_sessions.clear();
        self.stored = self.data.clone();
        self.node.status.send_modify(|status| {
            status.set_joined(true);
            status.joins += u64::from(is_new);
            status.taken_by = None;
            if status.refused.as_ref().is_none_or(|(refused, _)| *refused < self.update) {
                status.stored = self.update;
            }
        });
    }

    /// Fails the pending updates with `error`, and reverts to the data that was last stored.
    fn note_refused(&mut self, error: Error) {
        self.data = self.stored.clone();
        self.node.status.send_modify(|status| status.refused = Some((self.update, error)));
    }

    /// Marks the member as not joined, because it is out of the group or may be.
    fn note_not_joined(&self, taken_by: Option<i64>) {
        self.node.status.send_modify(|status| {
            status.set_joined(false);
            status.taken_by = taken_by;
        });
    }
}
