//! Translates between the types of `protocol/` and those of zookeeper-client.

use std::panic::AssertUnwindSafe;

use futures_util::FutureExt;
use zookeeper_client as zk;

use super::error::Error;
use crate::session::protocol::{
    Acl, AclEntry, Children, Entry, Fault, Found, NodeMode, Notification, Stat, WatchEvent, Written,
};

pub(super) fn acl_entries(acl: Acl) -> Vec<zk::Acl> {
    use zk::{AuthId, Permission};
    // The scheme "auth" stands for every identity that the session is authenticated as.
    let creator = || zk::Acl::new(Permission::ALL, AuthId::new("auth", ""));
    match acl {
        Acl::Open => vec![zk::Acl::new(Permission::ALL, AuthId::anyone())],
        Acl::Creator => vec![creator()],
        Acl::Read => vec![creator(), zk::Acl::new(Permission::READ, AuthId::anyone())],
    }
}

pub(super) fn create_mode(mode: NodeMode) -> zk::CreateMode {
    match mode {
        NodeMode::Persistent => zk::CreateMode::Persistent,
        NodeMode::Ephemeral => zk::CreateMode::Ephemeral,
        NodeMode::EphemeralSequential => zk::CreateMode::EphemeralSequential,
        NodeMode::Container => zk::CreateMode::Container,
    }
}

pub(super) fn found(result: zk::MultiReadResult) -> Result<Found, Fault> {
    match result {
        zk::MultiReadResult::Data { data, stat } => Ok(Found::Entry((data, stat).into())),
        zk::MultiReadResult::Children { children } => Ok(Found::Children(children)),
        zk::MultiReadResult::Error { err } => Err(Error::from(err).into()),
        // The response does not match the request.
        _ => Err(Fault::Unknown),
    }
}

pub(super) fn notification(watcher: zk::OneshotWatcher) -> Notification {
    // Treat a panic as the end of the link. The watcher may panic if zookeeper-client ends unexpectedly.
    let event = AssertUnwindSafe(watcher.changed()).catch_unwind();
    Box::pin(event.map(|event| match event.map(|event| event.event_type) {
        Ok(zk::EventType::NodeDeleted) => WatchEvent::Deleted,
        Ok(zk::EventType::Session) | Err(_) => WatchEvent::LinkEnded,
        Ok(_) => WatchEvent::Changed,
    }))
}

/// The permissions in the order of their bits.
const PERMISSIONS: [zk::Permission; 5] = {
    use zk::Permission;
    [Permission::READ, Permission::WRITE, Permission::CREATE, Permission::DELETE, Permission::ADMIN]
};

impl From<&AclEntry> for zk::Acl {
    fn from(entry: &AclEntry) -> zk::Acl {
        let granted = PERMISSIONS.into_iter().zip(0..).filter(|(_, bit)| entry.permissions >> bit & 1 == 1);
        let permission = granted.fold(zk::Permission::NONE, |all, (one, _)| all | one);
        zk::Acl::new(permission, zk::AuthId::new(&entry.scheme, &entry.id))
    }
}

impl From<&zk::Acl> for AclEntry {
    fn from(acl: &zk::Acl) -> AclEntry {
        let permissions = PERMISSIONS
            .into_iter()
            .zip(0..)
            .map(|(one, bit)| i32::from(acl.permission().has(one)) << bit)
            .sum();
        AclEntry { permissions, scheme: acl.scheme().to_owned(), id: acl.id().to_owned() }
    }
}

impl From<&zk::Stat> for Children {
    fn from(stat: &zk::Stat) -> Children {
        // The `cversion` that a client sees is `2 * created - current children`, in 32 bits (`DataNode.copyStat`).
        let deleted = stat.cversion.wrapping_sub(stat.num_children) as u32 / 2;
        let changed_last = stat.pzxid > stat.mzxid;
        Children { count: stat.num_children.max(0) as usize, deleted, changed_last, pzxid: stat.pzxid }
    }
}

impl From<&zk::Stat> for Stat {
    fn from(stat: &zk::Stat) -> Stat {
        let zk::Stat { version, czxid, mzxid, data_length, .. } = *stat;
        Stat { version, czxid, mzxid, data_length: data_length.max(0) as usize, children: stat.into() }
    }
}

impl From<(Vec<u8>, zk::Stat)> for Entry {
    fn from((data, stat): (Vec<u8>, zk::Stat)) -> Entry {
        let children = Children::from(&stat);
        let zk::Stat { version, czxid, mzxid, ctime, mtime, ephemeral_owner: owner, .. } = stat;
        Entry { data, version, czxid, mzxid, ctime, mtime, owner, acl_version: stat.aversion, children }
    }
}

impl From<zk::MultiWriteResult> for Written {
    fn from(result: zk::MultiWriteResult) -> Written {
        match result {
            zk::MultiWriteResult::Create { path, stat } => Written::Created { path, czxid: stat.czxid },
            zk::MultiWriteResult::SetData { stat } => {
                let children = Children::from(&stat);
                let zk::Stat { version, czxid, mzxid, mtime, .. } = stat;
                Written::Set { version, czxid, mzxid, mtime, children }
            }
            _ => Written::Other,
        }
    }
}
