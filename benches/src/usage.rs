//! The requests and the processor time that a slice uses.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::time::Duration;

use crate::Result;

/// The unit of the times in `/proc/PID/stat` (`USER_HZ`, see proc(5)).
const TICK: Duration = Duration::from_millis(10);

/// The use since the processes were started, or between two readings.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Usage {
    /// The requests that the server received.
    pub(crate) requests: u64,
    /// The processor time of the contestant's processes.
    pub(crate) clients: Duration,
    /// The processor time of all servers.
    pub(crate) servers: Duration,
}

impl Usage {
    /// Asks the server at this address for its requests, and Linux for the times of these processes.
    pub(crate) fn read(address: &str, clients: &[u32], servers: &[u32]) -> Result<Usage> {
        let time_of = |pids: &[u32]| pids.iter().copied().map(processor_time).sum::<Result<Duration>>();
        Ok(Usage { requests: requests(address)?, clients: time_of(clients)?, servers: time_of(servers)? })
    }

    pub(crate) fn since(self, before: Usage) -> Usage {
        Usage {
            requests: self.requests - before.requests,
            clients: self.clients - before.clients,
            servers: self.servers - before.servers,
        }
    }
}

fn requests(address: &str) -> Result<u64> {
    let mut connection = TcpStream::connect(address)?;
    connection.write_all(b"srvr")?;
    let mut answer = String::new();
    connection.read_to_string(&mut answer)?;
    let received = answer.lines().find_map(|line| line.strip_prefix("Received: "));
    Ok(received.ok_or("the server does not count its requests")?.parse()?)
}

/// Returns the time of all threads that the process has had, in user mode and in the kernel.
fn processor_time(pid: u32) -> Result<Duration> {
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat"))?;
    // Fields 14 and 15. The second field is the name, which may contain blanks.
    let (_, from_third) = stat.rsplit_once(") ").ok_or("a process without a name")?;
    from_third.split(' ').skip(11).take(2).map(|ticks| Ok(TICK * ticks.parse::<u32>()?)).sum()
}
