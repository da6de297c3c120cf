//! Configures and starts servers.

use std::fs;
use std::time::Duration;

use crate::certificates::Certificates;
use crate::keeper::Keeper;
use crate::network::Network;
use crate::ports::Reservations;
use crate::sasl::{Mechanism, SaslFiles};
use crate::zookeeper::Node;
use crate::{Error, ZooKeeper, install};

const START_TIMEOUT: Duration = Duration::from_secs(60);

/// The configuration of servers that are to be started; see [`ZooKeeper::builder`].
#[derive(Debug, Clone)]
#[must_use]
pub struct Builder {
    nodes: usize,
    observers: usize,
    partitionable: bool,
    tick_time: Duration,
    properties: Vec<(String, String)>,
    java_options: Vec<String>,
    variables: Vec<(String, String)>,
    tls: bool,
    sasl: Option<Mechanism>,
}

impl Builder {
    /// Sets the number of servers: 1 (standalone, the default) or more (a quorum).
    pub fn nodes(mut self, nodes: usize) -> Self {
        self.nodes = nodes;
        self
    }

    /// Makes so many of the nodes, the last ones, observers: they serve clients, and do not vote.
    pub fn observers(mut self, observers: usize) -> Self {
        self.observers = observers;
        self
    }

    /// Leads the links between the servers through relays, so that a test can [partition](ZooKeeper::partition) them.
    pub fn partitionable(mut self) -> Self {
        self.partitionable = true;
        self
    }

    /// Sets ZooKeeper's `tickTime`, 250 ms by default. The shortest session timeout is two ticks.
    pub fn tick_time(mut self, tick_time: Duration) -> Self {
        self.tick_time = tick_time;
        self
    }

    /// Adds a line to `zoo.cfg`, which overrides the kit's own line for that key.
    pub fn property(mut self, key: &str, value: &str) -> Self {
        self.properties.push((key.into(), value.into()));
        self
    }

    /// Lifts the limit of 60 connections from one address, for a server whose clients stand for many machines.
    pub fn unlimited_connections(self) -> Self {
        self.property("maxClientCnxns", "0")
    }

    /// Adds an option of the Java virtual machine, such as `-Dzookeeper.forceSync=yes`. It overrides the kit's own.
    pub fn java_option(mut self, option: &str) -> Self {
        self.java_options.push(option.into());
        self
    }

    /// Adds a variable to the environment of the servers.
    pub fn variable(mut self, name: &str, value: &str) -> Self {
        self.variables.push((name.into(), value.into()));
        self
    }

    /// Adds a port for TLS to each server, with [certificates](ZooKeeper::certificates). On this port clients need a
    /// certificate, which is ZooKeeper's default.
    pub fn tls(mut self) -> Self {
        self.tls = true;
        self
    }

    /// Makes the servers demand a login by SASL, from ZooKeeper 3.6 on. For Kerberos, a KDC is started too.
    pub fn sasl(mut self, mechanism: Mechanism) -> Self {
        self.sasl = Some(mechanism);
        self
    }

    /// Starts the servers and returns when they are ready.
    pub fn start(self) -> Result<ZooKeeper, Error> {
        // A program that does not use the kit may take a port before the server binds it.
        let mut result = self.try_start();
        for _ in 0..2 {
            match &result {
                Err(error) if error.to_string().contains("BindException") => result = self.try_start(),
                _ => break,
            }
        }
        result
    }

    fn try_start(&self) -> Result<ZooKeeper, Error> {
        if self.nodes == 0 {
            return Err(Error::new("a ZooKeeper needs at least one node"));
        }
        let mut keeper = Keeper::start(&install::java()?, &self.variables)?;
        let mut reservations = Reservations::default();
        let all =
            (0..self.nodes).map(|_| Ports::reserve(&mut reservations)).collect::<Result<Vec<_>, _>>()?;
        let certificates = match self.tls {
            true => Some(Certificates::create(&keeper.folder().join("tls"))?),
            false => None,
        };
        let sasl = self
            .sasl
            .map(|mechanism| SaslFiles::create(mechanism, &mut keeper, &mut reservations))
            .transpose()?;
        let mut java_options = sasl.as_ref().map_or_else(Vec::new, SaslFiles::java_options);
        java_options.extend_from_slice(&self.java_options);
        let (mut nodes, mut network) = (Vec::new(), Network::default());
        for node in 0..self.nodes {
            // The ports by which this node knows the others.
            let mut all = all.clone();
            for other in (0..self.nodes).filter(|other| self.partitionable && *other != node) {
                all[other].quorum = network.relay(node, other, all[other].quorum)?;
            }
            let config = keeper.folder().join(format!("{node}.cfg"));
            let data = keeper.folder().join(format!("{node}.data"));
            fs::create_dir(&data)?;
            fs::write(data.join("myid"), (node + 1).to_string())?;
            fs::write(&config, self.config(&data.display().to_string(), node, &all, certificates.as_ref()))?;
            let arguments = install::arguments(&config, self.nodes > 1, &java_options)?;
            nodes.push(Node::new(all[node].client, all[node].secure, arguments));
        }
        let zookeeper = ZooKeeper::new(keeper, nodes, reservations, network, certificates, sasl)?;
        for node in 0..self.nodes {
            zookeeper.start_node(node)?;
        }
        zookeeper.wait_ready(START_TIMEOUT)?;
        Ok(zookeeper)
    }

    fn config(&self, data: &str, node: usize, all: &[Ports], tls: Option<&Certificates>) -> String {
        let mut lines = vec![
            format!("tickTime={}", self.tick_time.as_millis()),
            format!("dataDir={data}"),
            format!("clientPort={}", all[node].client),
            "clientPortAddress=127.0.0.1".into(),
            "maxSessionTimeout=60000".into(),
            "initLimit=20".into(),
            "syncLimit=10".into(),
            "admin.enableServer=false".into(),
            "4lw.commands.whitelist=*".into(),
        ];
        if all.len() > 1 {
            for (number, ports) in (1..).zip(all) {
                let role = if number + self.observers > all.len() { ":observer" } else { "" };
                lines.push(format!("server.{number}=127.0.0.1:{}:{}{role}", ports.quorum, ports.election));
            }
        }
        if let Some(certificates) = tls {
            lines.push(format!("secureClientPort={}", all[node].secure));
            lines.extend(certificates.properties());
        }
        // Of two lines with the same key the last one counts.
        lines.extend(self.properties.iter().map(|(key, value)| format!("{key}={value}")));
        lines.join("\n") + "\n"
    }
}

impl Default for Builder {
    fn default() -> Self {
        Self {
            nodes: 1,
            observers: 0,
            partitionable: false,
            tick_time: Duration::from_millis(250),
            properties: Vec::new(),
            java_options: Vec::new(),
            variables: Vec::new(),
            tls: false,
            sasl: None,
        }
    }
}

/// The ports of a node.
#[derive(Clone)]
struct Ports {
    client: u16,
    secure: u16,
    quorum: u16,
    election: u16,
}

impl Ports {
    fn reserve(ports: &mut Reservations) -> Result<Self, Error> {
        let (client, secure) = (ports.reserve()?, ports.reserve()?);
        Ok(Self { client, secure, quorum: ports.reserve()?, election: ports.reserve()? })
    }
}
