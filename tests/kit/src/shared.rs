//! The servers that tests share. Under `zkcoord-testkit run` they are shared between processes too: nextest starts one for each test.

use std::process::Command;
use std::sync::OnceLock;

use crate::keeper::Keeper;
use crate::network::Network;
use crate::ports::Reservations;
use crate::zookeeper::Node;
use crate::{Builder, Certificates, Error, ZooKeeper, install};

// The value of each is `PORT SECURE_PORT PID`, followed by the folder of the certificates if there is one.
const PLAIN: &str = "ZKCOORD_TESTKIT_SERVER";
const TLS: &str = "ZKCOORD_TESTKIT_TLS_SERVER";

/// Returns the standalone server that all tests share, and starts it if necessary. No test may stop it.
///
/// # Panics
/// If the server does not start.
pub fn shared() -> &'static ZooKeeper {
    static SERVER: OnceLock<ZooKeeper> = OnceLock::new();
    SERVER.get_or_init(|| attach_or_start(PLAIN, ZooKeeper::builder()))
}

/// Like [`shared`], for a server [with TLS](Builder::tls).
pub fn shared_tls() -> &'static ZooKeeper {
    static SERVER: OnceLock<ZooKeeper> = OnceLock::new();
    SERVER.get_or_init(|| attach_or_start(TLS, ZooKeeper::builder().tls()))
}

impl ZooKeeper {
    /// Makes the first node the server that [`shared`] or [`shared_tls`] returns in the processes of `command`.
    pub fn share_with(&self, command: &mut Command) {
        let Some(pid) = self.pid(0) else { return };
        let node = format!("{} {} {pid}", self.ports[0], self.secure_ports[0]);
        match self.certificates() {
            Some(certificates) => command.env(TLS, format!("{node} {}", certificates.folder.display())),
            None => command.env(PLAIN, node),
        };
    }
}

fn attach_or_start(variable: &str, builder: Builder) -> ZooKeeper {
    // Unrelated tests would compete for the connections.
    let builder = builder.unlimited_connections();
    let server = install::given(variable).map_or_else(|| builder.start(), |value| attach(&value));
    server.unwrap_or_else(|error| panic!("{error}"))
}

fn attach(value: &str) -> Result<ZooKeeper, Error> {
    let (node, certificates) =
        parse(value).ok_or_else(|| Error::new(format!("{value:?} is no shared server")))?;
    let keeper = Keeper::start(&install::java()?, &[])?;
    ZooKeeper::new(keeper, vec![node], Reservations::default(), Network::default(), certificates, None)
}

fn parse(value: &str) -> Option<(Node, Option<Certificates>)> {
    let mut words = value.splitn(4, ' ');
    let node =
        Node::running(words.next()?.parse().ok()?, words.next()?.parse().ok()?, words.next()?.parse().ok()?);
    Some((node, words.next().map(|folder| Certificates { folder: folder.into() })))
}
