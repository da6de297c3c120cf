//! A real load balancer, which `.ci/setup.sh haproxy` unpacks.

use std::fs;
use std::io::{Read, Write};
use std::os::unix::net::UnixStream;
use std::time::Duration;

use crate::keeper::Keeper;
use crate::ports::Reservations;
use crate::{Error, eventually, install};

const NAME: &str = "haproxy";
const START_TIMEOUT: Duration = Duration::from_secs(30);

/// An HAProxy that sends each connection to a random server. Like a Kubernetes service whose endpoints are out of date, it neither
/// checks the servers nor retries a connection. It ends when it is dropped.
pub struct HaProxy {
    keeper: Keeper,
    address: String,
    _ports: Reservations,
}

impl HaProxy {
    /// Starts it on a free port of the loopback interface, with all `servers` in rotation.
    pub fn start(servers: &[String]) -> Result<Self, Error> {
        let (mut keeper, mut ports) = (Keeper::start(&install::java()?, &[])?, Reservations::default());
        let address = format!("127.0.0.1:{}", ports.reserve()?);
        let mut config = format!(
            "global\n maxconn 2000\n stats socket unix@admin level admin\n\
             listen zookeeper\n bind {address}\n balance random(1)\n retries 0\n\
             timeout connect 5s\n timeout client 1m\n timeout server 1m\n"
        );
        config.extend(
            servers.iter().enumerate().map(|(index, at)| format!(" server s{index} {at} weight 100\n")),
        );
        fs::write(keeper.folder().join("haproxy.cfg"), config)?;
        let script =
            format!("PATH={:?}/bin:$PATH:/usr/sbin\nexec haproxy -db -f haproxy.cfg", install::BUILD);
        keeper.start_script(NAME, &script)?;
        let started = Self { keeper, address, _ports: ports };
        if eventually(START_TIMEOUT, || started.set_rotation(0, true).is_ok()) {
            return Ok(started);
        }
        Err(Error::new(format!(
            "HAProxy did not start; run `.ci/setup.sh haproxy`:\n{}",
            started.keeper.log(NAME)
        )))
    }

    /// Returns the address for clients.
    #[must_use]
    pub fn address(&self) -> String {
        self.address.clone()
    }

    /// Sets whether the server with this index gets new connections. It keeps those that it has.
    pub fn set_rotation(&self, server: usize, on: bool) -> Result<(), Error> {
        let mut socket = UnixStream::connect(self.keeper.folder().join("admin"))?;
        let state = if on { "ready" } else { "maint" };
        socket.write_all(format!("set server zookeeper/s{server} state {state}\n").as_bytes())?;
        let mut refusal = String::new();
        socket.read_to_string(&mut refusal)?;
        if refusal.trim().is_empty() { Ok(()) } else { Err(Error::new(refusal)) }
    }
}

impl std::fmt::Debug for HaProxy {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("HaProxy").field("address", &self.address).finish_non_exhaustive()
    }
}
