//! The login of a connection, in the form that zookeeper-client takes.

use std::future::poll_fn;

pub(crate) use zkcoord_platform::sasl::{KerberosError, Login, Progress, Tickets, load_kerberos};
use zookeeper_client as zk;

/// Makes a connection begin with a SASL exchange. Its mechanism and its credentials come from [`with_login`].
pub(super) fn ask_for_login(connector: zk::Connector) -> zk::Connector {
    connector.with_sasl(zk::SaslOptions::digest_md5("", ""))
}

/// Polls a future of zookeeper-client with `login` installed as its SASL exchange. A login can be used for only one connection,
/// so zookeeper-client cannot reconnect by itself.
pub(super) async fn with_login<F: Future + Unpin>(login: Option<Login>, mut work: F) -> F::Output {
    let Some(login) = login else { return work.await };
    poll_fn(|cx| login.scope(|| std::pin::Pin::new(&mut work).poll(cx))).await
}
