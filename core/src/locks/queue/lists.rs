//! The ways in which an attempt lists its directory.

use std::sync::Arc;

use super::{Interruption, LockAttempt, View};
use crate::path::name_of;
use crate::session::{Fault, Link, Names, Refusal, Session};

impl LockAttempt {
    /// Lists the directory now, on a server that knows of all that this session sent over earlier connections.
    pub(super) async fn list(&self, session: &Arc<Session>) -> Result<Names, Interruption> {
        loop {
            let link = session.settled_link().await.map_err(|_| Interruption::Requeue)?;
            match link.children_grouped(self.directory.as_str().to_owned()).await {
                Ok(names) => return Ok(names),
                Err(Fault::Unknown) => session.wait_reconnect(&link).await,
                Err(fault) => return Err(self.interruption(fault)),
            }
        }
    }

    /// Lists the directory after a lost connection, together with the other attempts of this client.
    pub(super) async fn look(&self, session: &Arc<Session>) -> Result<View, Interruption> {
        let (names, look) = session.look(&self.directory).await.map_err(|fault| self.interruption(fault))?;
        Ok(View { names, look: Some(look) })
    }

    /// Lists the directory before the lock counts as acquired, and renews the lease if it ran out.
    pub(super) async fn confirm(&self, session: &Arc<Session>) -> Result<Names, Interruption> {
        session.confirm().await.map_err(|_| Interruption::Requeue)?;
        self.list(session).await
    }

    /// Waits until the directory changes, unless one of these nodes is gone already. For nodes that this client may not read, and
    /// so cannot watch.
    pub(super) async fn await_change(&self, link: &Link, nodes: [&str; 2]) -> Result<(), Fault> {
        let (names, mut watch) = link.watch_children(self.directory.as_str()).await?;
        let exists = |node: &str| names.iter().any(|name| name == name_of(node));
        let must_wait = nodes.into_iter().all(exists);
        drop(names);
        if must_wait {
            watch.wait().await;
        }
        Ok(())
    }

    /// Returns what a failed list means for the attempt.
    pub(super) fn interruption(&self, fault: Fault) -> Interruption {
        match fault {
            // `NoNode`: the directory was deleted, and the own node with it.
            Fault::Gone | Fault::Unknown | Fault::Refused(Refusal::NoNode) => Interruption::Requeue,
            Fault::Refused(refusal) => {
                Interruption::Fatal(refusal.into_error(&format!("reading {}", self.directory.as_str())))
            }
        }
    }
}
