//! The options to connect with.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use crate::client::Client;
use crate::defaults;
use crate::error::{Error, ErrorCode, Result};
use crate::op::Op;
use crate::runtime::Runtime;
use crate::session::{Acl, ClientOptions};
use crate::session::{ConnectString, Supervisor, TlsCredentials, without_credentials};
use crate::session::{Sasl, Tls};

/// There is no default for a client that logs in. `open` would expose its nodes, and `creator` can keep a server from starting.
const ACL_NOT_NAMED: &str = "acl: must be named with auth or sasl, because a login alone protects no node. Choose \"creator\" to \
     admit only this user, \"read\" to let others read, or \"open\". With the first two, also set one value and keep it: a \
     server before 3.9.4 can fail to start if no persistent node has that ACL (ZOOKEEPER-4846)";

/// The options of a client, and the call that connects it. Returned by [`Client::builder`].
///
/// # Examples
/// ```no_run
/// use std::time::Duration;
/// use zkcoord::{Acl, Client};
///
/// # async fn example() -> zkcoord::Result<()> {
/// let client = Client::builder("zk1:2181,zk2:2181/app")
///     .session_timeout(Duration::from_secs(30))
///     .auth("digest", "report:secret")
///     .acl(Acl::Creator)
///     .connect()
///     .await?;
/// # Ok(()) }
/// ```
#[derive(Clone)]
#[must_use = "a builder does nothing until connect() is called and awaited"]
pub struct ClientBuilder {
    hosts: String,
    pub(crate) creates_chroot: bool,
    session_timeout: Duration,
    connect_timeout: Duration,
    grace_period: Option<Duration>,
    identity: Option<String>,
    auth: Vec<(String, Vec<u8>)>,
    sasl: Option<Sasl>,
    tls: Option<Tls>,
    acl: Option<Acl>,
    max_ephemeral_bytes: usize,
    wait: bool,
}

impl ClientBuilder {
    pub(crate) fn new(hosts: &str) -> ClientBuilder {
        ClientBuilder {
            hosts: hosts.to_owned(),
            creates_chroot: true,
            session_timeout: defaults::SESSION_TIMEOUT,
            connect_timeout: defaults::CONNECT_TIMEOUT,
            grace_period: None,
            identity: None,
            auth: Vec::new(),
            sasl: None,
            tls: None,
            acl: None,
            max_ephemeral_bytes: defaults::MAX_EPHEMERAL_BYTES,
            wait: defaults::WAIT,
        }
    }

    /// Sets how long the servers keep the session, and with it its locks, if they hear nothing from this client. They may
    /// grant less or more: see [`Client::session_timeout`]. Default 10 s; from 100 ms to 24 h.
    ///
    /// # Examples
    /// ```no_run
    /// # use std::time::Duration; use zkcoord::Client;
    /// # async fn example() -> zkcoord::Result<()> {
    /// let client = Client::builder("zk1:2181/app").session_timeout(Duration::from_secs(4)).connect().await?;
    /// # Ok(()) }
    /// ```
    pub fn session_timeout(mut self, timeout: Duration) -> ClientBuilder {
        self.session_timeout = timeout;
        self
    }

    /// Sets how long `connect` may take. Default 10 s.
    ///
    /// # Examples
    /// ```no_run
    /// # use std::time::Duration; use zkcoord::Client;
    /// # async fn example() -> zkcoord::Result<()> {
    /// let client = Client::builder("zk1:2181/app").connect_timeout(Duration::from_secs(3)).connect().await?;
    /// # Ok(()) }
    /// ```
    pub fn connect_timeout(mut self, timeout: Duration) -> ClientBuilder {
        self.connect_timeout = timeout;
        self
    }

    /// Sets how long a close or the exit of the process waits for code that runs under a lock, and how long a resigned guard keeps
    /// its lock. From 0 to 24 h; by default 3/8 of the session timeout. It never extends a lease or a
    /// [`max_hold`](crate::Guard::max_hold). A function that needs longer keeps its lock until it ends, or the process does.
    ///
    /// # Examples
    /// ```no_run
    /// # use std::time::Duration;
    /// let builder = zkcoord::Client::builder("localhost:2181").grace_period(Duration::from_secs(25));
    /// ```
    pub fn grace_period(mut self, period: Duration) -> ClientBuilder {
        self.grace_period = Some(period);
        self
    }

    /// Sets the text by which others see this client in a queue, at most 1,024 bytes. Default `host:pid`.
    ///
    /// # Examples
    /// ```no_run
    /// # use zkcoord::Client;
    /// # async fn example() -> zkcoord::Result<()> {
    /// let client = Client::builder("zk1:2181/app").identity("report-worker-7").connect().await?;
    /// # Ok(()) }
    /// ```
    pub fn identity(mut self, identity: impl Into<String>) -> ClientBuilder {
        self.identity = Some(identity.into());
        self
    }

    /// Authenticates the client, for example with `("digest", "user:password")`. May be called several times.
    ///
    /// # Examples
    /// ```no_run
    /// # use zkcoord::Client;
    /// # async fn example() -> zkcoord::Result<()> {
    /// let client = Client::builder("zk1:2181/app").auth("digest", "report:secret").acl(zkcoord::Acl::Creator).connect().await?;
    /// # Ok(()) }
    /// ```
    pub fn auth(mut self, scheme: impl Into<String>, credentials: impl Into<Vec<u8>>) -> ClientBuilder {
        self.auth.push((scheme.into(), credentials.into()));
        self
    }

    /// Logs in by SASL on every connection: see [`Sasl`]. Servers without SASL are not used then.
    ///
    /// # Examples
    /// ```no_run
    /// # use zkcoord::{Client, Sasl};
    /// # async fn example() -> zkcoord::Result<()> {
    /// let client = Client::builder("zk1:2181/app").sasl(Sasl::kerberos("zookeeper", None)).acl(zkcoord::Acl::Creator).connect().await?;
    /// # Ok(()) }
    /// ```
    pub fn sasl(mut self, sasl: Sasl) -> ClientBuilder {
        self.sasl = Some(sasl);
        self
    }

    /// Encrypts all connections: see [`Tls`]. By default they are not encrypted, unless all servers in `hosts` begin with
    /// `tcp+tls://`, which is equivalent to [`Tls::new`].
    ///
    /// # Examples
    /// ```no_run
    /// # use zkcoord::Client;
    /// # async fn example() -> zkcoord::Result<()> {
    /// let client = Client::builder("zk1:2181/app").tls(zkcoord::Tls::new().ca("/etc/zk/ca.pem")).connect().await?;
    /// # Ok(()) }
    /// ```
    pub fn tls(mut self, tls: Tls) -> ClientBuilder {
        self.tls = Some(tls);
        self
    }

    /// Sets the permissions of the nodes that this client creates. With [`auth`](Self::auth) or [`sasl`](Self::sasl) it is required, and
    /// otherwise the default is [`Acl::Open`].
    ///
    /// Servers that are patched for CVE-2024-23944 send no events for nodes that a client cannot read, so change a lock's ACL only
    /// while it is free. From ZooKeeper 3.8.4 and 3.9.2 on, `zkcoord doctor` cannot report the sequence numbers of such a lock.
    ///
    /// # Examples
    /// ```no_run
    /// # use zkcoord::Client;
    /// # async fn example() -> zkcoord::Result<()> {
    /// let client = Client::builder("zk1:2181/app").auth("digest", "report:secret").acl(zkcoord::Acl::Read).connect().await?;
    /// # Ok(()) }
    /// ```
    pub fn acl(mut self, acl: Acl) -> ClientBuilder {
        self.acl = Some(acl);
        self
    }

    /// Sets how many bytes the paths of this client's ephemeral nodes may have in all. A call that needs one more node then fails with
    /// `QUOTA`. Each lock that is held or waited for takes its path, the chroot and about 60 bytes. Default 2,000,000, which is
    /// enough for 25,000 locks like `/locks/orders/4711`; from 1,024 to 2,147,483,647.
    ///
    /// The servers log the end of a session with all these paths, and **do not start again** if that record is longer than twice their
    /// `jute.maxbuffer`. So raise that setting on all servers first, and give at most 1.9 times its value here.
    ///
    /// Precisely, the limit is 95 % of `jute.maxbuffer` plus `zookeeper.jute.maxbuffer.extrasize`, which are equal by default. A server
    /// that exceeds it reports `Unreasonable length`. Any value is safe with `zookeeper.closeSessionTxn.enabled=false`.
    ///
    /// # Examples
    /// ```no_run
    /// # use zkcoord::Client;
    /// # async fn example() -> zkcoord::Result<()> {
    /// // All servers run with -Djute.maxbuffer=8388608.
    /// let client = Client::builder("zk1:2181/app").max_ephemeral_bytes(15_000_000).connect().await?;
    /// # Ok(()) }
    /// ```
    pub fn max_ephemeral_bytes(mut self, bytes: usize) -> ClientBuilder {
        self.max_ephemeral_bytes = bytes;
        self
    }

    /// Sets whether [`connect`](ClientBuilder::connect) waits for a server. Default `true`.
    ///
    /// With `false`, a program can start during an outage. `connect` only checks the options and the files of [`Tls`], and the client is
    /// [`Suspended`](crate::State::Suspended) until a server answers. Its calls wait for that within their own timeouts, or follow their
    /// [`OnUnreachable`](crate::OnUnreachable). It tries for ever, also if the servers refuse it, and logs why after the connect timeout.
    ///
    /// # Examples
    /// ```no_run
    /// # use zkcoord::Client;
    /// # async fn example() -> zkcoord::Result<()> {
    /// let client = Client::builder("zk1:2181/app").wait(false).connect().await?;
    /// # Ok(()) }
    /// ```
    pub fn wait(mut self, wait: bool) -> ClientBuilder {
        self.wait = wait;
        self
    }

    /// Connects, and creates a missing chroot.
    ///
    /// # Errors
    /// `INVALID_ARGUMENT` for invalid options, and for files of [`Tls`] that cannot be used; `CONNECTION_LOST` if no server
    /// answers within the connect timeout, or TLS fails with all of them; `NOT_AUTHORIZED` if the servers refuse the
    /// authentication or the chroot; `UNSUPPORTED` for a server before ZooKeeper 3.5, for TLS in a build without it, and
    /// for Kerberos where it is not installed.
    ///
    /// # Cancel safety
    /// Safe: a session that was being opened ends by its timeout.
    ///
    /// # Examples
    /// ```no_run
    /// # use zkcoord::Client;
    /// # async fn example() -> zkcoord::Result<()> {
    /// let client = Client::builder("zk1:2181/app").connect().await?;
    /// # Ok(()) }
    /// ```
    pub fn connect(self) -> Op<Client> {
        Op::attempt(|| {
            let wait = self.wait;
            let (options, runtime) = self.check().and_then(|options| Ok((options, Runtime::get()?)))?;
            Ok(Op::new(&runtime, move |deadline| async move {
                let late = || Error::unanswered("timed out connecting");
                let supervisor = deadline.run(Supervisor::start(options, wait)).await.ok_or_else(late)??;
                Ok(Client::new(supervisor))
            }))
        })
    }

    fn check(self) -> Result<ClientOptions> {
        let hosts = ConnectString::parse(&self.hosts, self.tls.is_some())?;
        let credentials = hosts.tls.then(|| TlsCredentials::new(self.tls.unwrap_or_default())).transpose()?;
        let options = ClientOptions {
            hosts,
            creates_chroot: self.creates_chroot,
            session_timeout: self.session_timeout,
            connect_timeout: self.connect_timeout,
            grace_period: self.grace_period,
            identity: self.identity.unwrap_or_else(ClientOptions::default_identity).into(),
            auth: self.auth,
            sasl: self.sasl,
            tls: credentials.map(Arc::new),
            acl: self.acl.unwrap_or(Acl::Open),
            max_ephemeral_bytes: self.max_ephemeral_bytes,
        };
        options.check()?;
        if self.acl.is_none() && (!options.auth.is_empty() || options.sasl.is_some()) {
            return Err(Error::new(ErrorCode::InvalidArgument, ACL_NOT_NAMED));
        }
        Ok(options)
    }
}

impl fmt::Debug for ClientBuilder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // Omit `auth`, to keep passwords out of logs.
        f.debug_struct("ClientBuilder")
            .field("hosts", &without_credentials(&self.hosts))
            .field("session_timeout", &self.session_timeout)
            .field("connect_timeout", &self.connect_timeout)
            .field("grace_period", &self.grace_period)
            .field("identity", &self.identity)
            .field("sasl", &self.sasl)
            .field("tls", &self.tls)
            .field("acl", &self.acl)
            .field("max_ephemeral_bytes", &self.max_ephemeral_bytes)
            .field("wait", &self.wait)
            .finish_non_exhaustive()
    }
}
