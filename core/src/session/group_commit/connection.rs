//! A link together with its group commit: the connection that a session hands out.

use std::ops::Deref;
use std::sync::Arc;

use tokio::sync::oneshot;

use super::pending_create::{PendingCreate, Progress};
use super::tokens::Tokens;
use super::write::{Grouping, Member};
use super::{GroupCommit, sender};
use crate::path::ZnodePath;
use crate::session::link::Link;
use crate::session::protocol::{Fault, Names};
use crate::util::time::Instant;

/// Has all requests of a [`Link`], and those that go out together with the requests of other tasks.
#[derive(Debug)]
pub(crate) struct Connection {
    link: Arc<Link>,
    pub(super) group_commit: GroupCommit,
    pub(super) tokens: Tokens,
}

impl Deref for Connection {
    type Target = Arc<Link>;

    fn deref(&self) -> &Arc<Link> {
        &self.link
    }
}

impl Connection {
    /// Starts the group commit of a link. It ends with the link.
    pub(crate) fn start(link: Arc<Link>) -> Arc<Connection> {
        let (group_commit, tokens) = Default::default();
        let connection = Arc::new(Connection { link: link.clone(), group_commit, tokens });
        link.spawn(Box::pin(sender::run(connection.clone())));
        connection
    }

    /// Creates an ephemeral sequential node whose path begins with `prefix`, in one request with the writes of other tasks at
    /// this moment.
    pub(crate) fn create_grouped(&self, prefix: String, data: Arc<str>, grouping: Grouping) -> PendingCreate {
        let (reply, answer) = oneshot::channel();
        let progress = Arc::<Progress>::default();
        let create = Member::Create { prefix, data, grouping, lookups: 0, progress: progress.clone(), reply };
        match grouping {
            Grouping::Deferred => self.group_commit.defer(create, Instant::now()),
            Grouping::Separate | Grouping::Shared => self.group_commit.create(create),
        }
        PendingCreate::new(self.link.clone(), progress, answer)
    }

    /// Deletes a node, in one request with the writes of other tasks at this moment.
    pub(crate) async fn delete_grouped(&self, path: Arc<str>) -> Result<(), Fault> {
        self.queue_delete(path).await.unwrap_or_else(|_| Err(self.unsent_fault()))
    }

    /// Does the same as [`delete_grouped`](Connection::delete_grouped), also if nobody waits for the response.
    pub(crate) fn queue_delete(&self, path: Arc<str>) -> oneshot::Receiver<Result<(), Fault>> {
        let (reply, answer) = oneshot::channel();
        self.group_commit.write(Member::Delete { path, reply });
        answer
    }

    /// Lists the children of a node, after the writes that were requested before, in one request with the listings of
    /// other tasks.
    pub(crate) async fn children_grouped(&self, path: &ZnodePath) -> Result<Names, Fault> {
        self.group_commit.children(path.clone()).await.unwrap_or_else(|_| Err(self.unsent_fault()))
    }
}
