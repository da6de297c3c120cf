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
    /// The time of all processors of this machine, busy or not.
    pub(crate) machine: Duration,
    /// The part of it in which they had work and did not run, because the host of this virtual machine was busy.
    pub(crate) stolen: Duration,
}

impl Usage {
    /// Asks the server at this address for its requests, and Linux for the times of these processes.
    pub(crate) fn read(address: &str, clients: &[u32], servers: &[u32]) -> Result<Usage> {
        let time_of = |pids: &[u32]| pids.iter().copied().map(processor_time).sum::<Result<Duration>>();
        let (machine, stolen) = machine_times(&std::fs::read_to_string("/proc/stat")?)?;
        let (clients, servers) = (time_of(clients)?, time_of(servers)?);
        Ok(Usage { requests: requests(address)?, clients, servers, machine, stolen })
    }

    pub(crate) fn since(self, before: Usage) -> Usage {
        Usage {
            requests: self.requests - before.requests,
            clients: self.clients - before.clients,
            servers: self.servers - before.servers,
            machine: self.machine.saturating_sub(before.machine),
            stolen: self.stolen.saturating_sub(before.stolen),
        }
    }
}

fn requests(address: &str) -> Result<u64> {
    Ok(statistic(address, "Received: ")?.parse()?)
}

/// Returns the number of transactions that the server has logged and committed, which includes refused writes.
pub(crate) fn quorum_writes(address: &str) -> Result<u64> {
    Ok(u64::from_str_radix(&statistic(address, "Zxid: 0x")?, 16)?)
}

/// Returns the rest of the line that begins with `prefix` in the server's statistics.
fn statistic(address: &str, prefix: &str) -> Result<String> {
    let mut connection = TcpStream::connect(address)?;
    connection.write_all(b"srvr")?;
    let mut answer = String::new();
    connection.read_to_string(&mut answer)?;
    let value = answer.lines().find_map(|line| line.strip_prefix(prefix));
    Ok(value.ok_or_else(|| format!("the server's statistics have no line {prefix:?}"))?.into())
}

/// Returns the time of all threads that the process has had, in user mode and in the kernel.
fn processor_time(pid: u32) -> Result<Duration> {
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat"))?;
    // Fields 14 and 15. The second field is the name, which may contain blanks.
    let (_, from_third) = stat.rsplit_once(") ").ok_or("a process without a name")?;
    from_third.split(' ').skip(11).take(2).map(|ticks| Ok(TICK * ticks.parse::<u32>()?)).sum()
}

/// Returns the time of all processors, and the part of it that was stolen, from the text of `/proc/stat`.
fn machine_times(stat: &str) -> Result<(Duration, Duration)> {
    // The eighth figure is the stolen time. Those behind it are contained in the first two.
    let figures = stat.split_ascii_whitespace().skip(1).take(8);
    let ticks = figures.map(str::parse).collect::<std::result::Result<Vec<u64>, _>>()?;
    let stolen = ticks.get(7).ok_or("/proc/stat has no stolen time")?;
    Ok((TICK.mul_f64(ticks.iter().sum::<u64>() as f64), TICK.mul_f64(*stolen as f64)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_time_of_guests_is_not_counted_twice() {
        let times = machine_times("cpu  400 0 100 300 50 0 50 100 200 0\ncpu0 1 2 3").unwrap();
        assert_eq!(times, (Duration::from_secs(10), Duration::from_secs(1)));
        assert!(machine_times("cpu  400 0 100 300").is_err());
    }
}
