//! The addresses of a client's servers, and why each has failed in the current search for a connection.

use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use super::ConnectFault;
use crate::util::time::Instant;

/// The time for which a client keeps trying if no server knows its session: one address may be a load balancer for several.
const BALANCER_PATIENCE: Duration = Duration::from_secs(1);

/// The session timeouts for which a client waits for the other servers, if at least half are behind.
const MAJORITY_PATIENCE: u32 = 3;

/// The same if fewer are behind. That is far more often a stray server than a rebuilt ensemble.
const MINORITY_PATIENCE: u32 = 30;

/// One address of the server at this index of the connect string.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Candidate {
    pub(super) server: usize,
    pub(super) address: SocketAddr,
}

#[derive(Debug)]
pub(super) struct Addresses {
    servers: Vec<Resolved>,
    /// The address of the latest link.
    pub(super) last_used: Option<Candidate>,
    behind_since: Option<Instant>,
}

#[derive(Clone, Debug, Default)]
struct Resolved {
    /// The result of the last lookup that succeeded, with the latest fault of each address.
    faults: BTreeMap<SocketAddr, Option<ConnectFault>>,
    lookup_error: Option<String>,
}

impl Addresses {
    pub(super) fn new(servers: usize) -> Addresses {
        Addresses { servers: vec![Resolved::default(); servers], last_used: None, behind_since: None }
    }

    pub(super) fn of(&self, server: usize) -> Vec<Candidate> {
        self.servers[server].faults.keys().map(|&address| Candidate { server, address }).collect()
    }

    pub(super) fn has_several(&self) -> bool {
        self.faults().count() > 1
    }

    pub(super) fn note_lookup(&mut self, server: usize, found: io::Result<Vec<SocketAddr>>) {
        let Resolved { faults, lookup_error } = &mut self.servers[server];
        *lookup_error = found.as_ref().err().map(ToString::to_string);
        if let Ok(found) = found {
            *faults =
                found.iter().map(|address| (*address, faults.get(address).cloned().flatten())).collect();
        }
    }

    /// Returns whether the address has only now turned out to be behind.
    pub(super) fn note_fault(&mut self, candidate: Candidate, fault: ConnectFault, now: Instant) -> bool {
        let Some(latest) = self.servers[candidate.server].faults.get_mut(&candidate.address) else {
            return false;
        };
        let is_new = !is_behind(&latest.replace(fault)) && is_behind(latest);
        let any_is_behind = self.faults().any(is_behind);
        self.behind_since = any_is_behind.then(|| self.behind_since.unwrap_or(now));
        is_new
    }

    pub(super) fn clear_faults(&mut self) {
        self.servers.iter_mut().flat_map(|server| server.faults.values_mut()).for_each(|fault| *fault = None);
        self.behind_since = None;
    }

    /// Returns a refused login once every address has failed. Each server has a JAAS file and a principal of its own.
    pub(super) fn refusal(&self) -> Option<ConnectFault> {
        let is_resolving = |server: &Resolved| server.faults.is_empty() && server.lookup_error.is_none();
        if self.servers.iter().any(is_resolving) || self.faults().any(Option::is_none) {
            return None;
        }
        self.faults().flatten().find(|fault| matches!(fault, ConnectFault::NotAuthorized(_))).cloned()
    }

    /// Returns whether all other servers have refused the login.
    pub(super) fn others_refuse(&self, candidate: Candidate) -> bool {
        let is_refusal = |fault| matches!(fault, &Some(ConnectFault::NotAuthorized(_)));
        let mut servers = self.servers.iter().enumerate();
        servers.all(|(index, server)| index == candidate.server || server.faults.values().any(is_refusal))
    }

    /// Returns whether to give up the hope that some server still has the client's history.
    pub(super) fn is_rolled_back(&self, session_timeout: Duration, now: Instant) -> bool {
        let behind = self.faults().filter(|fault| is_behind(fault)).count();
        let knows_session = |fault| matches!(fault, &ConnectFault::Behind { knows_session: true });
        let patience = match self.servers.iter().map(Resolved::undecided).sum() {
            0 if self.faults().flatten().any(knows_session) => Duration::ZERO,
            0 => BALANCER_PATIENCE,
            others if behind >= others => session_timeout * MAJORITY_PATIENCE,
            _ => session_timeout * MINORITY_PATIENCE,
        };
        self.behind_since.is_some_and(|since| since + patience <= now)
    }

    /// Returns what the attempts have shown about a server that asking it would not, as a text that continues its name.
    pub(super) fn problem(&self, server: usize) -> Option<String> {
        let Resolved { faults, lookup_error } = &self.servers[server];
        let refused = faults.values().flatten().find_map(|fault| match fault {
            ConnectFault::Behind { .. } => Some("lacks changes that this client has seen".to_owned()),
            ConnectFault::NotAuthorized(why) => Some(format!("accepts no login: {why}")),
            _ => None,
        });
        refused.or_else(|| match lookup_error {
            Some(error) => Some(format!("cannot be resolved by DNS: {error}")),
            None => faults.is_empty().then(|| "cannot be resolved by DNS in time".to_owned()),
        })
    }

    fn faults(&self) -> impl Iterator<Item = &Option<ConnectFault>> {
        self.servers.iter().flat_map(|server| server.faults.values())
    }
}

impl Resolved {
    /// Returns the number of machines of this name that are not known to be behind. Its IPv4 and IPv6 addresses lead to the same ones.
    fn undecided(&self) -> usize {
        let in_family = |is_ipv4: bool| {
            let family: Vec<_> =
                self.faults.iter().filter(|(address, _)| address.is_ipv4() == is_ipv4).collect();
            (!family.is_empty()).then(|| family.iter().filter(|(_, fault)| !is_behind(fault)).count())
        };
        [true, false].into_iter().filter_map(in_family).min().unwrap_or(1)
    }
}

fn is_behind(fault: &Option<ConnectFault>) -> bool {
    matches!(fault, Some(ConnectFault::Behind { .. }))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn resolved(names: &[&[&str]]) -> Addresses {
        let mut addresses = Addresses::new(names.len());
        for (server, name) in names.iter().enumerate() {
            addresses.note_lookup(server, Ok(name.iter().map(|address| address.parse().unwrap()).collect()));
        }
        addresses
    }

    #[test]
    fn the_fewer_servers_are_behind_the_longer_a_client_waits_for_the_others() {
        let seconds = |names: &[&[&str]], behind, knows_session| {
            let (mut addresses, start) = (resolved(names), Instant::now());
            for server in 0..behind {
                addresses.note_fault(addresses.of(server)[0], ConnectFault::Behind { knows_session }, start);
            }
            (0..1000).find(|it| {
                addresses.is_rolled_back(Duration::from_secs(10), start + Duration::from_secs(*it))
            })
        };
        let three: &[&[&str]] = &[&["127.0.0.1:1"], &["127.0.0.2:1"], &["127.0.0.3:1"]];
        assert_eq!(
            [0, 1, 2, 3].map(|behind| seconds(three, behind, true)),
            [None, Some(300), Some(30), Some(0)]
        );
        assert_eq!(seconds(&[&["127.0.0.1:1", "[::1]:1"]], 1, false), Some(1));
        assert_eq!(seconds(&[&["127.0.0.1:1", "127.0.0.2:1", "127.0.0.3:1"]], 1, false), Some(300));
    }

    #[test]
    fn a_failed_lookup_keeps_the_last_addresses() {
        let mut addresses = resolved(&[&["127.0.0.1:1", "127.0.0.2:1"]]);
        addresses.note_lookup(0, Err(io::Error::other("no such name")));
        assert_eq!(addresses.of(0).len(), 2);
        assert_eq!(addresses.problem(0).unwrap(), "cannot be resolved by DNS: no such name");
        addresses.note_lookup(0, Ok(vec!["127.0.0.3:1".parse().unwrap()]));
        assert_eq!((addresses.of(0).len(), addresses.problem(0)), (1, None));
    }
}
