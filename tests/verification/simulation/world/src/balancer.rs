//! One address for several servers. The balancer does not check their health.

use crate::{Host, with};

/// The port of the balancer. Those of the servers count from 1.
pub const PORT: usize = 2181;

/// The choice of a server for a new connection.
#[derive(Clone, Copy, Debug)]
pub enum Policy {
    Random,
    RoundRobin,
    /// Each host always gets the same one.
    Sticky,
}

pub(crate) struct Balancer {
    policy: Policy,
    rotation: Vec<usize>,
}

/// Sets the servers that get new connections. Round robin starts with the second.
pub fn rotate(policy: Policy, servers: impl IntoIterator<Item = usize>) {
    let rotation = servers.into_iter().collect();
    with(|world| world.balancer = Some(Balancer { policy, rotation }));
}

/// Returns the server to which a new connection of the current host leads.
pub fn route(port: usize) -> usize {
    if port != PORT {
        return port - 1;
    }
    let host = Host::current();
    crate::count("connections through the balancer");
    with(|world| {
        let Balancer { policy, rotation } = world.balancer.as_mut().expect("the run has a balancer");
        match policy {
            Policy::Random => rotation[fastrand::usize(..rotation.len())],
            Policy::Sticky => rotation[host.0 % rotation.len()],
            Policy::RoundRobin => {
                rotation.rotate_left(1);
                rotation[0]
            }
        }
    })
}
