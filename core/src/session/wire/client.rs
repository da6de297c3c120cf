//! The requests of one connection, as thin wrappers around zookeeper-client.

use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use futures_util::TryFutureExt;
use zookeeper_client as zk;

use super::closing::Closing;
use super::convert::{acl_entries, create_mode, found, notification};
use super::error::Error;
use crate::runtime::OwnedTask;
use crate::session::protocol::{
    Acl, AclEntry, Children, Created, Entry, Fault, Found, LinkEnd, MultiFault, NodeAcl, NodeMode,
    Notification, Read, Write, Written,
};

/// The id and the password of a session, with which another connection can resume it.
#[derive(Debug)]
pub(crate) struct SessionKey(pub(super) zk::SessionInfo);

impl SessionKey {
    pub(crate) fn id(&self) -> i64 {
        self.0.id().0
    }
}

/// A handle to one connection.
#[derive(Clone, Debug)]
pub(crate) struct Client {
    zk: zk::Client,
    acls: Vec<zk::Acl>,
    closing: Arc<Closing>,
}

impl Client {
    pub(super) fn new(zk: zk::Client, acl: Acl, closing: Arc<Closing>) -> Client {
        Client { zk, acls: acl_entries(acl), closing }
    }

    /// Sends the request to close the session behind those in flight. Finishes only if the server confirms it.
    pub(crate) async fn close(&self) {
        self.closing.requested.notify_one();
        self.closing.confirmed.notified().await;
    }

    pub(crate) fn session(&self) -> SessionKey {
        SessionKey(self.zk.session().clone())
    }

    /// Returns the session timeout that the server granted.
    pub(crate) fn session_timeout(&self) -> Duration {
        self.zk.session_timeout()
    }

    /// Returns the chroot, which is `/` if there is none.
    pub(crate) fn chroot(&self) -> &str {
        self.zk.path()
    }

    /// Returns a handle whose paths are below another chroot, or `None` if zookeeper-client refuses that path.
    pub(crate) fn with_chroot(self, chroot: &str) -> Option<Client> {
        Some(Client { zk: self.zk.chroot(chroot).ok()?, ..self })
    }

    /// Returns a future for the state after the connection, which may have ended already.
    fn disconnected(&self) -> impl Future<Output = zk::SessionState> + use<> {
        let mut states = self.zk.state_watcher();
        async move {
            match states.peek_state() {
                // Treat any change as the end, because the watcher can miss a disconnect that is followed by a reconnect.
                zk::SessionState::SyncConnected | zk::SessionState::ConnectedReadOnly => {
                    states.changed().await
                }
                state => state,
            }
        }
    }

    /// Runs `requests`, but fails as soon as the connection ends. zookeeper-client fails only the requests that it has sent, and keeps
    /// the others for a reconnect that may never come.
    pub(crate) async fn while_connected<T>(
        &self,
        requests: impl Future<Output = Result<T, Error>>,
    ) -> Result<T, Error> {
        tokio::select! {
            biased;
            outcome = requests => outcome,
            _ = self.disconnected() => Err(zk::Error::ConnectionLoss.into()),
        }
    }

    /// Returns a future that completes when the connection has ended. It holds no handle that would keep the session open.
    pub(crate) fn ended(&self, task: OwnedTask) -> impl Future<Output = LinkEnd> + use<> {
        let (disconnected, states) = (self.disconnected(), self.zk.state_watcher());
        async move {
            let state = tokio::select! {
                state = disconnected => state,
                () = task.finished() => states.peek_state(),
            };
            match state {
                zk::SessionState::Expired => LinkEnd::Expired,
                zk::SessionState::Closed => LinkEnd::Closed,
                _ => LinkEnd::Disconnected,
            }
        }
    }

    pub(crate) async fn create(&self, path: &str, data: &[u8], mode: NodeMode) -> Result<Created, Error> {
        let (stat, sequence) = self.zk.create(path, data, &self.create_options(mode)).await?;
        let number = if mode.is_sequential() { sequence.to_string() } else { String::new() };
        Ok(Created { path: [path, &number].concat().into(), czxid: stat.czxid })
    }

    /// Creates an empty node with an open ACL, which every server accepts. Unlike the other methods, this sends the request
    /// immediately, even if the future is never polled.
    pub(crate) fn create_open<'a>(
        &'a self,
        path: &'a str,
        mode: NodeMode,
    ) -> impl Future<Output = Result<(), Error>> {
        let options = create_mode(mode).with_acls(zk::Acls::anyone_all());
        self.zk.create(path, b"", &options).map_ok(drop).map_err(Error::from)
    }

    /// Creates an empty ephemeral node with this ACL.
    pub(crate) async fn create_ephemeral_with(&self, path: &str, acl: &[AclEntry]) -> Result<(), Error> {
        let entries: Vec<_> = acl.iter().map(zk::Acl::from).collect();
        let options = create_mode(NodeMode::Ephemeral).with_acls(zk::Acls::new(&entries));
        Ok(self.zk.create(path, b"", &options).await.map(drop)?)
    }

    /// Creates a persistent node and the missing nodes above it.
    pub(crate) async fn create_with_parents(&self, path: &str) -> Result<(), Error> {
        Ok(self.zk.mkdir(path, &self.create_options(NodeMode::Persistent)).await?)
    }

    pub(crate) async fn delete(&self, path: &str) -> Result<(), Error> {
        Ok(self.zk.delete(path, None).await?)
    }

    pub(crate) async fn set(&self, path: &str, data: &[u8]) -> Result<(), Error> {
        Ok(self.zk.set_data(path, data, None).await.map(drop)?)
    }

    pub(crate) async fn multi(&self, writes: &[Write<'_>]) -> Result<Vec<Written>, MultiFault> {
        let mut writer = self.zk.new_multi_writer();
        for write in writes {
            match *write {
                Write::Create { path, data, mode } => {
                    writer.add_create(path, data, &self.create_options(mode))
                }
                Write::CreateContainer { path, acl } => {
                    let entries: Vec<_> = acl.iter().map(zk::Acl::from).collect();
                    let options = create_mode(NodeMode::Container).with_acls(zk::Acls::new(&entries));
                    writer.add_create(path, b"", &options)
                }
                Write::Set { path, data, version } => writer.add_set_data(path, data, version),
                Write::Delete { path, version } => writer.add_delete(path, version),
                Write::Check { path } => writer.add_check_version(path, -1),
                Write::CheckVersion { path, version } => writer.add_check_version(path, version),
            }?;
        }
        Ok(writer.commit().await?.into_iter().map(Written::from).collect())
    }

    pub(crate) async fn sync(&self, path: &str) -> Result<(), Error> {
        Ok(self.zk.sync(path).await?)
    }

    /// Returns what the Stat of a node says of its children, or `None` if the node is missing.
    pub(crate) async fn exists(&self, path: &str) -> Result<Option<Children>, Error> {
        Ok(self.zk.check_stat(path).await?.as_ref().map(Children::from))
    }

    /// Returns the zxid of the last change to a node or to its list of children, or `None` if the node is missing.
    pub(crate) async fn last_change(&self, path: &str) -> Result<Option<i64>, Error> {
        Ok(self.zk.check_stat(path).await?.map(|stat| stat.mzxid.max(stat.pzxid)))
    }

    pub(crate) async fn get(&self, path: &str) -> Result<Entry, Error> {
        Ok(self.zk.get_data(path).await?.into())
    }

    pub(crate) async fn acl(&self, path: &str) -> Result<NodeAcl, Error> {
        let (entries, stat) = self.zk.get_acl(path).await?;
        Ok(NodeAcl {
            entries: entries.iter().map(Into::into).collect(),
            version: stat.aversion,
            stat: (&stat).into(),
        })
    }

    pub(crate) async fn children(&self, path: &str) -> Result<Vec<String>, Error> {
        Ok(self.zk.list_children(path).await?)
    }

    pub(crate) async fn multi_read(&self, reads: &[Read<'_>]) -> Result<Vec<Result<Found, Fault>>, Error> {
        let mut reader = self.zk.new_multi_reader();
        for read in reads {
            match *read {
                Read::Data(path) => reader.add_get_data(path),
                Read::Children(path) => reader.add_get_children(path),
            }?;
        }
        Ok(reader.commit().await?.into_iter().map(found).collect())
    }

    pub(crate) async fn watch_existence(&self, path: &str) -> Result<(bool, Notification), Error> {
        let (stat, watcher) = self.zk.check_and_watch_stat(path).await?;
        Ok((stat.is_some(), notification(watcher)))
    }

    pub(crate) async fn watch_entry(&self, path: &str) -> Result<(Entry, Notification), Error> {
        let (data, stat, watcher) = self.zk.get_and_watch_data(path).await?;
        Ok(((data, stat).into(), notification(watcher)))
    }

    pub(crate) async fn watch_children(&self, path: &str) -> Result<(Vec<String>, Notification), Error> {
        let (names, watcher) = self.zk.list_and_watch_children(path).await?;
        Ok((names, notification(watcher)))
    }

    fn create_options(&self, mode: NodeMode) -> zk::CreateOptions<'_> {
        create_mode(mode).with_acls(zk::Acls::new(&self.acls))
    }
}
