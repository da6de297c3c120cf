//! The settings of one run, drawn from its seed.

use zkcoord_memory_server::ensemble::{Config, Millis};
use zkcoord_world::balancer::Policy;

use crate::faults::Kind;
use crate::random::{chance, one_of, up_to};

#[derive(Clone, Debug)]
pub struct Plan {
    pub servers: Config,
    /// The longest time that a message takes between a host and a server, unless there is a fault.
    pub latency: Millis,
    /// The clients have the address of a load balancer instead of a list.
    pub balancer: Option<Policy>,
    pub session_timeout: Millis,
    pub has_chroot: bool,
    /// The clients authenticate, and keep others away from their nodes.
    pub has_acl: bool,
    /// Some steps sweep the whole tree, which must change nothing that the workload can see.
    pub has_sweeps: bool,
    pub hosts: usize,
    pub tasks: usize,
    /// The time for which the hosts work and faults happen.
    pub duration: Millis,
    /// The longest pause of a task between two steps.
    pub pause: Millis,
    /// The longest life of a program that ends by itself, as in a deploy.
    pub lifetime: Option<Millis>,
    /// A random subset, so that the frequent kinds do not drown the rare ones.
    pub faults: Vec<Kind>,
    pub has_correlated_faults: bool,
    /// The mean time between two faults.
    pub fault_interval: Millis,
}

impl Plan {
    /// Returns the chroot, or nothing.
    pub fn root(&self) -> &'static str {
        if self.has_chroot { "/app" } else { "" }
    }

    /// Returns the longest time that a write takes without a fault.
    pub fn round_trip(&self) -> Millis {
        2 * self.latency + 3 * self.servers.latency + self.servers.backlog + self.servers.log_delay + 2
    }

    /// Returns the clients' option `grace_period`.
    pub fn chosen_grace_period(&self) -> Option<Millis> {
        self.servers.seed.is_multiple_of(4).then_some(self.session_timeout * 3 / 2)
    }

    /// Returns the time that a function has to end in a planned stop.
    pub fn grace_period(&self) -> Millis {
        self.chosen_grace_period().unwrap_or(self.session_timeout * 3 / 8)
    }

    /// Returns the time after the last fault in which servers find each other, the sessions of dead hosts expire, and locks stop
    /// lingering.
    pub fn recovery(&self) -> Millis {
        self.servers.sync_limit * self.servers.tick + 4 * self.session_timeout + 10_000
    }

    pub fn random() -> Plan {
        let mut plan = Plan::with_independent_faults();
        // Drawn apart from the rest, so that the seeds which once failed keep their runs.
        let mut random = fastrand::Rng::with_seed(plan.servers.seed);
        if random.f64() < 0.3 {
            plan.has_correlated_faults = true;
            plan.faults = Kind::CORRELATED.into_iter().filter(|_| random.bool()).collect();
            plan.servers.report_phase = random.u64(..plan.servers.tick / 2);
            plan.fault_interval = plan.fault_interval.max(plan.session_timeout);
        }
        plan.has_sweeps = random.f64() < 0.25;
        let load = if plan.faults.is_empty() { 1.0 } else { random.f64() };
        if load < 0.5 {
            plan.servers.log_delay = random.u64(..=plan.session_timeout / 20);
        }
        if load < 0.3 {
            plan.servers.backlog = plan.servers.log_delay;
        }
        // Flapping matters only while commits are slower than reconnects. That would be too rare by chance.
        if random.f64() < 0.1 {
            (plan.faults, plan.has_correlated_faults) = (vec![Kind::FlapConnections], false);
            plan.servers.log_delay = random.u64(plan.session_timeout / 40..=plan.session_timeout / 20);
            // This draw keeps the runs of `seeds.txt` as they are.
            random.f64();
        }
        if random.f64() < 0.4 {
            plan.balancer = random.choice([Policy::Random, Policy::RoundRobin, Policy::Sticky]);
        }
        if !matches!(plan.faults[..], [] | [Kind::FlapConnections]) && random.f64() < 0.3 {
            plan.faults.push(Kind::DelayHandshakes);
        }
        plan
    }

    fn with_independent_faults() -> Plan {
        let tick = one_of(&[2000, 2000, 500]);
        let share = one_of(&[0.0, 0.15, 0.15, 0.3, 0.3, 0.6]);
        // The busier the tasks, the shorter the run, so that all runs cost about the same.
        let (pause, duration) = one_of(&[(30, 6000), (1000, 30_000), (5000, 60_000), (60_000, 300_000)]);
        let (hosts, tasks) = (fastrand::usize(1..=5), fastrand::usize(1..=4));
        let pause = pause * (hosts * tasks).div_ceil(3) as Millis;
        Plan {
            servers: Config {
                servers: one_of(&[3, 3, 5]),
                tick,
                report_phase: 0,
                sync_limit: one_of(&[2, 5, 5, 10]),
                latency: up_to(8),
                backlog: 0,
                log_delay: 0,
                backlog_end: duration,
                container_interval: one_of(&[60_000, 60_000, 1000]),
                container_pause: 6,
                quota: None,
                is_old: chance(0.5),
                seed: fastrand::u64(..),
            },
            // The first draw keeps the runs of `seeds.txt` as they are.
            latency: (chance(0.75), up_to(20)).1,
            balancer: None,
            session_timeout: tick * one_of(&[2, 5, 5, 15]),
            has_chroot: chance(0.3),
            has_acl: chance(0.1),
            has_sweeps: false,
            hosts,
            tasks,
            duration,
            pause,
            lifetime: chance(0.4).then(|| duration / up_to(20)),
            faults: Kind::INDEPENDENT.into_iter().filter(|_| chance(share)).collect(),
            has_correlated_faults: false,
            fault_interval: duration / (2 + up_to(30)),
        }
    }
}
