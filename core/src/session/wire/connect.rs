//! Opens one connection to one server, and makes the handshake.

use std::future::poll_fn;
use std::time::Duration;

use zookeeper_client as zk;

use super::client::{Client, SessionKey};
use super::error::Error;
use super::sasl::{Login, ask_for_login};
use super::spawner::capture_task;
use super::tls::TlsOptions;
use crate::runtime::OwnedTask;
use crate::session::protocol::Acl;

/// The settings of one connection.
pub(crate) struct Settings<'a> {
    /// The session to resume. Without one, a new session is opened.
    pub(crate) session: Option<&'a SessionKey>,
    pub(crate) session_timeout: Duration,
    /// The longest time for which the server may say nothing, during the handshake as on a live connection.
    pub(crate) longest_silence: Duration,
    /// Schemes with their credentials.
    pub(crate) auth: &'a [(String, Vec<u8>)],
    pub(crate) login: Option<&'a Login>,
    pub(crate) tls: Option<&'a TlsOptions>,
    /// The ACL of the nodes that are created.
    pub(crate) acl: Acl,
    /// Unless this is set, creates are those of ZooKeeper 3.4, and a persistent node is created in place of a container.
    pub(crate) has_containers: bool,
}

/// Connects to an endpoint like `tcp://10.0.0.1:2181`. Returns the client, and the task that does the work of the connection.
pub(crate) async fn connect(endpoint: &str, settings: &Settings<'_>) -> Result<(Client, OwnedTask), Error> {
    let mut connector = zk::Client::connector()
        .with_session_timeout(settings.session_timeout)
        .with_connection_timeout(settings.longest_silence)
        .with_fail_eagerly();
    for (scheme, credentials) in settings.auth {
        connector = connector.with_auth(scheme, credentials);
    }
    if settings.login.is_some() {
        connector = ask_for_login(connector);
    }
    if let Some(tls) = settings.tls {
        connector = tls.secure(connector);
    }
    if let Some(session) = settings.session {
        connector = connector.with_session(session.0.clone());
    }
    if !settings.has_containers {
        connector = connector.with_server_version(3, 4, 0);
    }
    let mut connecting = Box::pin(connector.connect(endpoint));
    let connecting = poll_fn(|cx| match settings.tls {
        Some(tls) => tls.scope(|| connecting.as_mut().poll(cx)),
        None => connecting.as_mut().poll(cx),
    });
    let (connected, task) = capture_task(connecting, settings.login).await;
    let client = Client::new(connected?, settings.acl, settings.has_containers);
    let no_task = || zk::Error::UnexpectedError("zookeeper-client spawned no task".into());
    Ok((client, task.ok_or_else(no_task)?))
}
